"""How a torch loop calls a network on the arguments of a batch, judging by its ``forward``."""

from collections.abc import Callable, Collection, Mapping
from contextlib import suppress
from inspect import Signature, signature
from typing import NamedTuple

from poqi_common.words import listed
from poqi_runner.errors import setting
from poqi_runner.models.data_sets.collation import Arguments, usual_keys


class NetworkCall(NamedTuple):
    """The positional and the named arguments of one call."""

    positional: Arguments
    named: Mapping[str, object] = {}


class ForwardSignature:
    """The parameters of a network's ``forward``."""

    def __init__(self, forward: Callable[[object], object]) -> None:
        self._signature: Signature | None = None
        with suppress(TypeError, ValueError):  # A scripted network has none.
            self._signature = signature(forward)

    def check_keys(self, keys: Collection[str]) -> None:
        """Check that a dict with these keys has one input, the usual ones, or the parameters.

        Raises:
            ValueError: it has not.
        """
        if len(keys) > 1 and not usual_keys(keys) and not self._parameters_among(keys):
            raise ValueError(
                f"the items have the keys {listed([*map(str, keys)])}, and it is unclear which the "
                f"network takes; name them with {setting('usecols')}"
            )

    def usual_call(self, arguments: Arguments) -> NetworkCall:
        """Pass as many arguments as the network takes, and those in a dict by their names."""
        first = arguments[0]
        if isinstance(first, Mapping):
            if names := self._parameters_among(first):
                return NetworkCall((), {name: first[name] for name in names})
            if len(first) > 1 and self._takes(NetworkCall((), first)):
                return NetworkCall((), first)
            arguments = (*first.values(),)
        calls = (NetworkCall(arguments[:count]) for count in range(len(arguments), 1, -1))
        return next(filter(self._takes, calls), NetworkCall(arguments[:1]))

    def other_call(self, arguments: Arguments) -> NetworkCall:
        """Pass a dict as one argument, or a list as several.

        Raises:
            TypeError: the input is neither.
        """
        first = arguments[0]
        if isinstance(first, Mapping):
            return NetworkCall((first,))
        if isinstance(first, list | tuple):
            return NetworkCall((*first,))
        raise TypeError("the input is neither a dict nor a list")

    def _parameters_among(self, keys: Collection[str]) -> list[str]:
        """Return the keys that are parameters; none unless they are enough for a call."""
        names = [key for key in keys if self._signature and key in self._signature.parameters]
        return names if self._takes(NetworkCall((), dict.fromkeys(names))) else []

    def _takes(self, call: NetworkCall) -> bool:
        if self._signature is None:
            return True
        try:
            self._signature.bind(*call.positional, **call.named)
        except TypeError:
            return False
        return True
