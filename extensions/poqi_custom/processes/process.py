"""The ``Process`` base class for a custom protocol: send, sign, choose, timers, record."""

from collections.abc import Callable, Collection, Hashable, Iterable, Sequence
from functools import partial
from typing import NamedTuple, cast

from poqi_checker.system import ModelError
from poqi_custom.processes.attributes import frozen_message
from poqi_custom.processes.freeze import freeze
from poqi_custom.processes.thaw import thaw


class Packet(NamedTuple):
    """A message with its sender and its recipients.

    Attributes:
        message: the message, made immutable by :func:`.freeze`.
    """

    sender: int
    to: tuple[int, ...]
    message: Hashable


class Signed(NamedTuple):
    """A value with the signature of a process, as :meth:`Process.sign` returns it.

    Attributes:
        signer: the number of the process that has signed.
    """

    signer: int
    value: object


class Turn:
    """One call of a process's method, with its effects, such as the messages that it sends.

    Attributes:
        me: the number of the process.
        chosen: an ``(index, number of options)`` pair for each call of :meth:`Process.choose`.  For
            example, ``(0, 3)`` means that the call returned the first of three options.
        options: the value that each of these calls returned.
        on_send: if set, it is called with the process before each message is sent.
    """

    on_send: Callable[[Process], object] | None = None

    def __init__(self, me: int, kinds: Sequence[type[Process]], script: Sequence[int] = ()) -> None:
        self.me, self.kinds = me, kinds
        self.sent: list[Packet] = []
        self.recorded: list[tuple[Hashable, ...]] = []
        self.chosen: list[tuple[int, int]] = []
        self.options: list[object] = []
        self._script = script
        """Indices of the options that successive calls of :meth:`Process.choose` return.

        Any further calls return their first option.
        """

    def pick(self, options: Sequence[object]) -> int:
        """Return the index of the option that the next call of :meth:`Process.choose` returns."""
        place = len(self.chosen)
        return self._script[place] % len(options) if place < len(self._script) else 0

    def next_script(self) -> list[int]:
        """Return the options for the next call of the same method; empty after the last."""
        chosen = list(self.chosen)
        while chosen and chosen[-1][0] + 1 == chosen[-1][1]:
            chosen.pop()
        return [option for option, _ in chosen[:-1]] + [option + 1 for option, _ in chosen[-1:]]


class Process:
    """The base class for the processes of a custom protocol.

    The methods of a process are:

    - ``start(self)`` sets the initial attributes,
    - ``receive(self, sender, message)`` handles a message,
    - methods decorated with :func:`timer` can run at any time.

    By default, messages can be delayed and duplicated.  So a process that must answer only once has
    to remember that it has answered.
    """

    keeps: Collection[str] = ()
    """Names of the attributes that the process keeps on disk, so that they survive a restart."""

    leaves_out: Collection[str] = ()
    """Paths of the attributes that are not part of the state, such as ``"raft.transport.lock"``.

    Such an object is not copied, so all runs share it.  No result may depend on what it holds.
    """

    crashed: bool = False
    """True if the process has crashed permanently; properties can read this attribute."""

    _turn: Turn
    _is_process = True

    def start(self) -> None:
        """Set the initial attributes, and optionally send messages."""

    def restart(self) -> None:
        """Recover from a crash; override this method to add your own recovery steps.

        After a crash, the checker runs ``start`` again and restores the attributes in ``keeps``.
        Then it calls this method.
        """

    @property
    def me(self) -> int:
        """The number of this process, from 0."""
        return self._turn.me

    @property
    def everybody(self) -> tuple[int, ...]:
        """The numbers of all processes."""
        return tuple(range(len(self._turn.kinds)))

    @property
    def others(self) -> tuple[int, ...]:
        """The numbers of all processes but this one."""
        return tuple(one for one in self.everybody if one != self.me)

    def every(self, kind: type[Process]) -> tuple[int, ...]:
        """Return the numbers of all processes of the class ``kind``."""
        return tuple(one for one in self.everybody if issubclass(self._turn.kinds[one], kind))

    def send(self, to: int | Iterable[int], message: object) -> None:
        """Send ``message`` to the process with the number ``to``, or to several processes."""
        if isinstance(to, type):
            raise ModelError(f"{message!r} is sent to a class; write self.every({to.__name__})")
        is_one = isinstance(to, str) or not isinstance(to, Iterable)
        recipients = {cast("int", to)} if is_one else set(cast("Iterable[int]", to))
        strangers = recipients.difference(self.everybody)
        if strangers:
            raise ModelError(
                f"{message!r} is sent to {strangers.pop()!r}, but no process has that number; "
                "write self.send(to, message)"
            )
        turn = self._turn
        packet = Packet(turn.me, tuple(sorted(recipients)), frozen_message(message))
        if turn.on_send is not None:
            turn.on_send(self)
        turn.sent.append(packet)

    def sign(self, value: object) -> Signed:
        """Return ``value`` with the signature of this process, to be sent in a message.

        A liar can pass the result on once it was sent to anybody in the same run.  Before that, a
        liar can only sign the value with its own name.
        """
        return Signed(self.me, thaw(freeze(value)))

    def record(self, *event: object) -> None:
        """Append an event to the history shared by all processes.

        The rules in ``Protocol(history=...)`` are checked against this history.
        """
        self._turn.recorded.append(cast("tuple[Hashable, ...]", freeze(event)))

    def choose[Option](self, *options: Option) -> Option:
        """Return one of ``options`` nondeterministically; the checker tries each of them."""
        if not options:
            raise ModelError("self.choose() has nothing to choose from")
        turn = self._turn
        option = turn.pick(options)
        turn.chosen.append((option, len(options)))
        turn.options.append(options[option])
        return options[option]


def timer[Method](
    method: Method | None = None, *, request: bool = False, optional: bool = False, **times: object
) -> Method:
    """Mark a method as a timer, which can run at any time; use as the decorator ``@timer``.

    A timer models a timeout, or with ``@timer(request=True)`` something that comes from outside,
    such as a user's request.  The two differ only in a ``synchronous`` protocol: there a timeout
    waits for the messages on their way, and a request does not.

    Liveness assumes that each timer runs again and again (weak fairness).  A request that may never
    come is written ``@timer(request=True, optional=True)``.

    Raises:
        ModelError: the decorator was given a duration, which timers do not have, or a timeout is
            declared optional.
    """
    for name, value in ("request", request), ("optional", optional):
        if not isinstance(value, bool):
            raise ModelError(f"{name} must be True or False, not {value!r}")
    if optional and not request:
        raise ModelError(
            "only a request can be optional; write @timer(request=True, optional=True)"
        )
    if method is None and not times:
        return cast("Method", partial(timer, request=request, optional=optional))
    if not callable(method):
        raise ModelError(
            "@timer takes no duration, as a timer can expire at any moment; write it without "
            "arguments, or with request=True"
        )
    method.__dict__.update(is_timer=True, is_request=request, is_optional=optional)
    return method


def timer_methods(kind: type[Process]) -> tuple[str, ...]:
    """Return the names of the methods that are decorated with :func:`timer`."""
    return tuple(
        name for name in dir(kind) if getattr(getattr(kind, name, None), "is_timer", False)
    )


def is_timeout(kind: type[Process], name: str) -> bool:
    """Return whether ``name`` is a timer but not a request, and so can wait for messages."""
    method = getattr(kind, name, None)
    return getattr(method, "is_timer", False) and not getattr(method, "is_request", False)


def is_optional(kind: type[Process], name: str) -> bool:
    """Return whether the timer ``name`` is declared as a request that may never come."""
    return getattr(getattr(kind, name, None), "is_optional", False)


def initial_attributes(one: Process) -> dict[str, object]:
    """Return the attributes of a process before ``start`` is called."""
    # Real processes share no memory.  So lists, sets and dictionaries of the class count as
    # attributes of the process, and each process gets its own copies.
    of_class = {
        name: value
        for kind in reversed(type(one).__mro__)
        for name, value in vars(kind).items()
        if isinstance(value, list | set | dict)
        and name not in ("keeps", "leaves_out")
        and not name.startswith("__")
    }
    return of_class | vars(one)
