"""How a torch loop calls a network on the arguments of a batch, judging by its ``forward``."""

from collections.abc import Callable, Collection, Mapping, Sequence
from contextlib import suppress
from inspect import Parameter, Signature

from poqi_common.type_hints import signature_of
from poqi_common.words import listed
from poqi_ensembles.models.data_sets.collation import Arguments, usual_keys
from poqi_ensembles.models.model import NetworkCall
from poqi_runner.errors import setting

_BY_NAME = (Parameter.POSITIONAL_OR_KEYWORD, Parameter.KEYWORD_ONLY)

_SINGLE = (Parameter.POSITIONAL_ONLY, *_BY_NAME)


class ForwardSignature:
    """The parameters of a network's ``forward``."""

    def __init__(self, forward: Callable[[object], object]) -> None:
        self._signature: Signature | None = None
        with suppress(TypeError, ValueError):  # A scripted network has none.
            self._signature = signature_of(forward)

    @property
    def parameters(self) -> tuple[str, ...]:
        """The parameters that can be passed by their names, in their order."""
        parameters = self._signature.parameters.values() if self._signature else ()
        return tuple(parameter.name for parameter in parameters if parameter.kind in _BY_NAME)

    def takes_more_than(self, count: int) -> bool:
        """Return whether the network can take further inputs beside ``count`` of them.

        A parameter with another default than None, such as a flag, is no input.
        """
        if self._signature is None:
            return True
        parameters = self._signature.parameters.values()
        inputs = [one for one in parameters if one.default is None or one.default is one.empty]
        return len(inputs) > count or any(one.kind not in _SINGLE for one in parameters)

    def check_keys(self, keys: Collection[str]) -> None:
        """Check that a dict with these keys has one input, the usual ones, or the parameters.

        Raises:
            ValueError: it has not.
        """
        names = [key for key in keys if key in self.parameters]
        has_parameters = bool(names) and self._takes(NetworkCall((), dict.fromkeys(names)))
        if len(keys) > 1 and not usual_keys(keys) and not has_parameters:
            raise ValueError(
                f"the items have the keys {listed([*map(str, keys)])}, and it is unclear which the "
                f"network takes; name them with {setting('usecols')}"
            )

    def usual_call(
        self, given: NetworkCall, fields: Sequence[str] = (), *, are_named: bool = False
    ) -> NetworkCall:
        """Pass by name what the network names, and of the others as many as it takes.

        ``given`` has the arguments, and the spare parts that the network names.  ``fields`` are
        the names that the arguments have in a named tuple.  Keys that ``are_named`` by the user
        also go to ``**kwargs``.
        """
        first, *further = given.positional
        if isinstance(first, Mapping):
            named = {key: first[key] for key in first if key in self.parameters}
            all_keys = NetworkCall((), {**first, **given.named})
            wants_all = not named or (are_named and not further)
            if len(first) > 1 and wants_all and self._takes(all_keys):
                return all_keys
            others = (*(first[key] for key in first if key not in named), *further)
        else:
            others, named = self._split_fields(given.positional, fields)
        named = {**given.named, **named}
        calls = (NetworkCall(others[:count], named) for count in range(len(others), -1, -1))
        fitting = (call for call in calls if (call.positional or named) and self._takes(call))
        return next(fitting, NetworkCall(others[:1], named))

    def _split_fields(
        self, arguments: Arguments, fields: Sequence[str]
    ) -> tuple[Arguments, dict[str, object]]:
        """Keep arguments in their places, up to the first that is a parameter in another place."""
        places = {name: place for place, name in enumerate(self.parameters)}
        moved = [place for place, name in enumerate(fields) if places.get(name, place) != place]
        if not moved:
            return arguments, {}
        later = dict(zip(fields[moved[0] :], arguments[moved[0] :], strict=True))
        return arguments[: moved[0]], {name: later[name] for name in later if name in places}

    def other_call(self, given: NetworkCall) -> NetworkCall:
        """Pass a dict as one argument, or a list as several.

        Raises:
            TypeError: the input is neither.
        """
        first = given.positional[0]
        if isinstance(first, Mapping):
            return NetworkCall((first,), given.named)
        if isinstance(first, list | tuple):
            return NetworkCall(tuple(first), given.named)
        raise TypeError("the input is neither a dict nor a list")

    def _takes(self, call: NetworkCall) -> bool:
        if self._signature is None:
            return True
        try:
            self._signature.bind(*call.positional, **call.named)
        except TypeError:
            return False
        return True
