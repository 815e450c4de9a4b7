"""What an experiment compares: the user's methods, attacks and liars, checked and with titles."""

import re
from collections.abc import Iterable, Iterator, Mapping, Sequence
from numbers import Integral
from typing import NamedTuple

from poqi_common.terminal import printable
from poqi_common.words import counted, inflected
from poqi_core.readings import PROFILES, ReadingError, with_changes
from poqi_ensembles.experiments.inside import UNCHANGED, RuleInside
from poqi_ensembles.experiments.lying import ADAPTIVE, Attacker
from poqi_ensembles.experiments.methods import (
    AnyMethod,
    BaselineMethod,
    FunctionMethod,
    InsideMethod,
    ProtocolMethod,
)
from poqi_ensembles.experiments.user_code import ExperimentError
from poqi_ensembles.reading.models import matching
from poqi_runner.simulation.attacks import ATTACKS, Attack
from poqi_runner.voting.baselines import BASELINES

_SEPARATOR = re.compile(r"[,\s]+")


class Design(NamedTuple):
    """The runs of an experiment: each method under each attack, for each choice of liars.

    Attributes:
        placements: the choices of liars, each with their numbers in ascending order.
        seeds: how often a run is made if its attack has seeds.
        first_seed: the number of the first of them.
    """

    methods: Sequence[AnyMethod]
    attackers: Sequence[Attacker]
    placements: Sequence[tuple[int, ...]]
    seeds: int
    first_seed: int = 0


class Titled(NamedTuple):
    """A method or an attack in a list, with a title in place of its own name."""

    title: str
    item: object


def methods_of(given: object) -> list[AnyMethod]:
    """Return the methods for a name or a function, or a list of them.

    Raises:
        ExperimentError: there is none, or one is unknown.
    """
    return [_method(title, item) for title, item in _titled(given, "method")]


def attackers_of(given: object) -> list[Attacker]:
    """Return the attacks for a name, a class or a function, or a list of them.

    Raises:
        ExperimentError: there is none, or one is unknown.
    """
    return [_attacker(title, item) for title, item in _titled(given, "attack")]


def _method(title: str, given: object) -> AnyMethod:
    if callable(given):
        return FunctionMethod(title, given)
    if isinstance(given, RuleInside):
        protocol = _parse_protocol(title, given.profile.strip())
        if protocol.readings.agree_on == "label":
            raise ExperimentError(
                f"the method {title}: with agree_on=label, nodes agree on no votes"
            )
        return InsideMethod(title, protocol, given.rule)
    text = given.strip() if isinstance(given, str) else ""
    if (name := re.sub("[- ]", "_", text)) in BASELINES:
        return BaselineMethod(title, name)
    if _SEPARATOR.split(text)[0].removeprefix(UNCHANGED) not in PROFILES:
        if text.startswith(UNCHANGED):
            raise ExperimentError(
                f"the method {title}: {UNCHANGED} stands directly before a profile "
                f"({', '.join(PROFILES)}), as in {UNCHANGED}paper; other methods run no protocol"
            )
        raise ExperimentError(
            f"there is no method {given!r:.80}; name a profile ({', '.join(PROFILES)}), a baseline "
            f"({', '.join(BASELINES)}), a function as FILE.py:NAME, or a rule inside a protocol as "
            "hardened+FILE.py:NAME"
        )
    return _parse_protocol(title, text)


def _parse_protocol(title: str, text: str) -> ProtocolMethod:
    """Return the protocol for a profile, with any readings after it."""
    own = text.removeprefix(UNCHANGED)
    profile, *changes = _SEPARATOR.split(own)
    values = dict(change.split("=", 1) for change in changes if "=" in change)
    if len(values) < len(changes):
        raise ExperimentError(
            f"the method {title}: after its profile, write each reading once, as NAME=VALUE"
        )
    try:
        readings = with_changes(PROFILES[profile], values)
    except ReadingError as error:
        raise ExperimentError(
            f"the method {title}: {error}; poqi paper readings lists all readings"
        ) from None
    if readings.outcome == "median":
        raise ExperimentError(f"the method {title} decides numbers, but these answers are classes")
    return ProtocolMethod(title, readings, profile, "" if own == text else own)


def _attacker(title: str, given: object) -> Attacker:
    if isinstance(given, type) and issubclass(given, Attack):
        return Attacker(title, kind=given)
    if isinstance(given, Attack):
        raise ExperimentError(
            f"the attack {title} has its liars already; give its class, so that each run makes one"
        )
    if callable(given):
        return Attacker(title, function=given)
    if not isinstance(given, str) or given not in (*ATTACKS, ADAPTIVE):
        raise ExperimentError(
            f"there is no attack {given!r:.80}; name one of {', '.join([*ATTACKS, ADAPTIVE])}, or "
            "a function or a subclass of poqi.Attack as FILE.py:NAME"
        )
    return Attacker(title, kind=ATTACKS.get(given))


def _titled(given: object, noun: str) -> Iterator[tuple[str, object]]:
    """Yield each item with a title of one line that no other has."""
    items = [
        item if isinstance(item, Titled) else (name_item(item), item) for item in as_list(given)
    ]
    if not items:
        raise ExperimentError(f"an experiment needs at least one {noun}")
    taken = set()
    for name, item in items:
        title = name = one_line(name)
        number = 1
        while title in taken:
            number += 1
            title = f"{name} ({number})"
        taken.add(title)
        yield title, item


def name_item(item: object) -> str:
    """Return the title of a method or an attack that the user has given none."""
    if isinstance(item, str):
        return item
    if isinstance(item, RuleInside):
        return f"{item.profile}+{name_item(item.rule)}"
    named = getattr(item, "func", item)  # A partial has the name of its function.
    return str(getattr(named, "__name__", type(named).__name__))


def one_line(name: str) -> str:
    """Return a user's name for something without line breaks and control characters."""
    return printable(" ".join(name.split()))


def as_list(given: object) -> list[object]:
    """Return the items of a collection, or a list of the one item that ``given`` is."""
    is_single = isinstance(given, str) or callable(given)
    return [*given] if isinstance(given, Iterable) and not is_single else [given]


def placements_of(
    choices: Sequence[object], names: Sequence[str], aliases: Mapping[str, str]
) -> list[tuple[int, ...]]:
    """Return the choices of liars.  A number means the last models, and a list names them.

    Raises:
        DataError: there is no choice, a model does not exist, or none stays honest.
    """
    if not choices:
        raise ExperimentError("an experiment needs at least one number of liars, such as 0")
    return [*dict.fromkeys(_placement(choice, names, aliases) for choice in choices)]


def _placement(choice: object, names: Sequence[str], aliases: Mapping[str, str]) -> tuple[int, ...]:
    nodes = len(names)
    if not isinstance(choice, Iterable):
        return (*range(nodes - _number_below(nodes, choice, "number of liars"), nodes),)
    liars: list[int] = []
    for model in as_list(choice):
        if not isinstance(model, str):
            liars.append(_number_below(nodes, model, "number of a model"))
        elif model in names:
            liars.append(names.index(model))
        else:
            liars += map(names.index, matching(model, names, aliases))
    if len({*liars}) < len(liars):
        raise ExperimentError(
            f"the liars {as_list(choice)!r:.80} have a model twice; leave one out"
        )
    if len(liars) == nodes:
        everyone = inflected(nodes, "the only model lies", f"all {nodes:,} models lie")
        raise ExperimentError(f"{everyone}, so none is left to decide; leave one out")
    return (*sorted(liars),)


def _number_below(nodes: int, given: object, what: str) -> int:
    if isinstance(given, bool) or not isinstance(given, Integral) or not 0 <= int(given) < nodes:
        raise ExperimentError(
            f"with {counted(nodes, 'model')}, a {what} is a whole number from 0 to {nodes - 1}, "
            f"not {given!r:.80}"
        )
    return int(given)
