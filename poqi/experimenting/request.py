"""What a user asks of an experiment.  The command and the function build the same record."""

import os
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from functools import cache
from pathlib import Path

from poqi.arguments.values import (
    MOST_SEEDS,
    check_integer,
    check_optional_integer,
    check_workers,
    unwrap_scalar,
)
from poqi.checking.loading import run_file
from poqi.evaluating.named_functions import FileRunner, NamedFunction, parse_function
from poqi.evaluating.source import AnswerSource
from poqi_common.arguments import spell_argument
from poqi_common.core_edits import name_with_edits
from poqi_common.errors import CommandError
from poqi_core.readings import PROFILES
from poqi_ensembles.experiments.design import Design, Titled, as_list, attackers_of, methods_of
from poqi_ensembles.experiments.draws import LIARS, ORDER, VARIABLES
from poqi_ensembles.experiments.inside import UNCHANGED, inside
from poqi_ensembles.experiments.methods import AnyMethod, find_protocol, is_unchanged

DEFAULT_METHODS = ("hardened", "majority", "weighted_average", "median")
DEFAULT_ATTACKS = ("random", "adaptive")


@dataclass(frozen=True, kw_only=True)
class ExperimentRequest:
    """Methods under attacks, on some answers.

    The record checks all that needs neither the answers nor the user's Python files.

    Attributes:
        methods: as :func:`list_items` returns them: names, ``FILE.py:NAME`` or objects.
        attacks: likewise.
        liars: as :func:`list_choices` returns them; None for 0 to f liars.
        faults: f, the number of liars that the protocols tolerate; None for the default.
        seeds: the number of runs of an attack that draws lots.
        vary: what each seed draws besides: ``order``, ``liars`` or both.
        sizes: as :func:`list_sizes` returns them; None for one experiment with all models.
        store: the folder for finished runs; None for PoQI's cache folder.
        workers: the number of processes; None for one for each core.
        simulate: True to let each node of a protocol take every step.
        costs: True to measure messages, bytes and delays, for which the nodes take every step.
        unchanged: the commit, or the copy of ``poqi_core``, for methods such as
            ``unchanged:paper``; None for the last commit.
    """

    source: AnswerSource = field(default_factory=AnswerSource)
    methods: tuple[object, ...] = DEFAULT_METHODS
    attacks: tuple[object, ...] = DEFAULT_ATTACKS
    liars: tuple[object, ...] | None = None
    faults: int | None = None
    seeds: int = 1
    vary: tuple[str, ...] = ()
    sizes: tuple[int, ...] | None = None
    store: Path | None = None
    workers: int | None = None
    simulate: bool = False
    costs: bool = False
    unchanged: str | None = None

    def __post_init__(self) -> None:
        """Check the values.

        Raises:
            CommandError, DataError: one of them is invalid.
        """
        object.__setattr__(self, "faults", check_optional_integer("faults", self.faults, 0))
        object.__setattr__(self, "seeds", check_integer("seeds", self.seeds, 1, MOST_SEEDS))
        object.__setattr__(self, "workers", check_workers(self.workers))
        self._check_vary()
        object.__setattr__(self, "vary", tuple(one for one in VARIABLES if one in self.vary))
        for items, check in (self.methods, methods_of), (self.attacks, attackers_of):
            outside_files = [item for item in items if not _find_function(item)]
            if outside_files or not items:
                check(outside_files)

    def _check_vary(self) -> None:
        vary = spell_argument("vary")
        for given in self.vary:
            if given not in VARIABLES:
                raise CommandError(f"{vary} takes {ORDER}, {LIARS} or both, not {given!r:.80}")
        if self.vary and self.seeds == 1:
            raise CommandError(
                f"{vary} draws anew for each seed, but there is only one; add "
                f"{spell_argument('seeds', 5)}"
            )
        if LIARS in self.vary and any(isinstance(one, tuple) and one for one in self.liars or ()):
            raise CommandError(
                f"{spell_argument('liars')} names models, but {vary} draws which ones lie; give "
                f"only their number, such as {spell_argument('liars', 2)}"
            )

    def load_design(self) -> Design:
        """Run each Python file once, and return the design; its liars need the models' names.

        Raises:
            CommandError, DataError: a file fails, or lacks what is named.
        """
        load = cache(run_file)
        methods = methods_of([_load_item(item, load) for item in self.methods])
        attackers = attackers_of([_load_item(item, load) for item in self.attacks])
        if self.unchanged is not None and not any(map(is_unchanged, methods)):
            raise CommandError(
                f"no method runs on the rules of {spell_argument('unchanged', self.unchanged)}; "
                f"name one such as {UNCHANGED}paper"
            )
        _check_titles(methods)
        return Design(methods, attackers, placements=(), seeds=self.seeds)

    def list_rules_in_files(self) -> list[str | None]:
        """Return for each method ``FILE.py:NAME``, without its profile; None if it has no file."""
        named = map(_find_function, self.methods)
        return [one and f"{split_profile(one.file)[1]}:{one.name}" for one in named]


def _check_titles(methods: Sequence[AnyMethod]) -> None:
    """Refuse a title that another method gets too, once it is called edited."""
    titles = {method.title for method in methods}
    for method in methods:
        protocol, marked = find_protocol(method), name_with_edits(method.title, True)
        if protocol and (protocol.edits or protocol.unchanged) and marked in titles:
            raise CommandError(f"two methods would be called {marked}; give one another title")


def list_items(given: object) -> tuple[object, ...]:
    """Return the methods or attacks in a list or a dict by title; anything else is the only one."""
    if isinstance(given, Mapping):
        return tuple(Titled(str(title), item) for title, item in given.items())
    return tuple(as_list(given))


def list_choices(given: object) -> tuple[object, ...]:
    """Return the choices of liars, each as a number or as a tuple of names and numbers.

    ``given`` is one choice or a list of choices.  A list of names alone is one choice.
    """
    choices = list(map(unwrap_scalar, as_list(unwrap_scalar(given))))
    if choices and all(isinstance(choice, str) for choice in choices):
        return (tuple(choices),)
    return tuple(
        tuple(as_list(choice)) if isinstance(choice, Iterable) else choice for choice in choices
    )


def list_sizes(given: object) -> tuple[int, ...]:
    """Return one or several numbers of nodes in rising order.

    Raises:
        CommandError: there is none, or one is no such number.
    """
    sizes = {check_integer("sizes", size, 1) for size in as_list(unwrap_scalar(given))}
    if not sizes:
        raise CommandError(f"{spell_argument('sizes')} needs at least one number of nodes")
    return tuple(sorted(sizes))


def split_profile(file: str) -> tuple[str | None, str]:
    """Split ``PROFILE+FILE.py`` in two; the profile is None for the name of a file alone.

    Both parts can have a plus sign, as ``quorum=2f+1`` has, so the file that exists decides.
    """
    splits = [(file[:at], file[at + 1 :]) for at, sign in enumerate(file) if sign == "+"]
    splits = [
        split for split in splits if split[0].split(",")[0].removeprefix(UNCHANGED) in PROFILES
    ]
    for profile, path in (None, file), *splits:
        if os.path.isfile(path):  # noqa: PTH113 - It never raises.
            return profile, path
    return splits[0] if splits else (None, file)


def _find_function(item: object) -> NamedFunction | None:
    return parse_function(item.item if isinstance(item, Titled) else item)


def _load_item(item: object, run: FileRunner) -> object:
    """Replace ``FILE.py:NAME`` by what it names, with NAME as its title unless it has one."""
    named = _find_function(item)
    if named is None:
        return item
    profile, file = split_profile(named.file)
    function = NamedFunction(file, named.name).load(run)
    if profile is None:
        loaded = Titled(named.name, function)
    else:
        loaded = Titled(f"{profile}+{named.name}", inside(profile, function))
    return loaded._replace(title=item.title) if isinstance(item, Titled) else loaded
