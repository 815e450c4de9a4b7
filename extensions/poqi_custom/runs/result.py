"""Verdicts on a custom protocol, merged across searches, with reasons, notes and scope."""

from collections.abc import Hashable, Iterable, Mapping, Sequence
from dataclasses import dataclass, replace
from typing import NamedTuple

from poqi_checker.budget import Budget, Resource
from poqi_checker.system import Exploration
from poqi_checker.verdict import Verdict, in_one_line
from poqi_common.words import counted, joined
from poqi_custom.network.channels import CAPACITY, NetworkKind
from poqi_custom.network.words import SingleValues
from poqi_custom.processes.errors import NO_ERROR
from poqi_custom.processes.lint import VACUOUS
from poqi_custom.runs.coverage import Coverage
from poqi_traces.custom.trace import ToldRun

BEYOND = "some run leaves the bounds; what happens beyond was not explored"
"""Note on verdicts that hold only within the bounds of the search."""

LEAVES_BOUNDS = "some run leaves the bounds"
"""Reason for an undetermined verdict when a violation could lie beyond the bounds."""

NEEDS_CAPACITY = (
    f"a channel gets more than the default capacity of {CAPACITY} messages; state a bound with "
    "Protocol(..., capacity=N)"
)
"""Reason for an undetermined verdict if a limit that the user has not chosen has left out runs."""

TIME_STANDS_STILL = "in some run the messages never cease, so that a timer waits forever"
"""Reason for an undetermined verdict if synchrony leaves a run no fair way to go on."""

NOT_REPEATED = "a run diverges on live objects"
"""Reason for an undetermined verdict if a search has not seen all that a step depends on."""

NOT_COPIED = "a copy lacks some state"
"""Reason for an undetermined verdict if the search has a blind spot (:mod:`.blind_spots`)."""

_REPLACED = "one part or certificate replaced by another that it can have"
_INVENTED = "a number above or below all honest ones"
_MEMBER = "any other member of an enum"
_MOST_FIELDS = 8
_BUILT = "a certificate that is empty or built from single signatures"


@dataclass(frozen=True)
class ModelResult:
    """The verdict on one property of a custom protocol; true only if the property holds.

    Attributes:
        run: a shortest counterexample; None if none is known.  For a ``sometimes`` property that
            holds, it is the run that reaches the state.
        reason: why the property is undetermined, holds only vacuously, or is violated without a
            counterexample; otherwise None.
    """

    name: str
    verdict: Verdict
    run: ToldRun | None = None
    reason: str | None = None

    @staticmethod
    def of_search(
        name: str, run: ToldRun | None, *, complete: bool, unknown: str | None = None
    ) -> ModelResult:
        """Return the verdict on a property after a search.

        Args:
            name: the name of the property.
            run: a counterexample; None if none was found.
            complete: whether the search visited all states.
            unknown: the reason why even a complete search might miss a violation; None if a
                complete search is conclusive.
        """
        if run is not None:
            return ModelResult(name, Verdict.VIOLATED, run)
        if not complete:
            return ModelResult(name, Verdict.UNDETERMINED)
        verdict = Verdict.HOLDS if unknown is None else Verdict.UNDETERMINED
        return ModelResult(name, verdict, reason=unknown)

    @property
    def vacuous(self) -> bool:
        """Whether the property holds only because nothing in any run could have broken it."""
        return self.verdict is Verdict.HOLDS and self.reason in VACUOUS

    @property
    def verdict_as_text(self) -> str:
        """The verdict with its reason, such as "undetermined, since some run leaves the bounds"."""
        verdict = "holds (vacuous)" if self.vacuous else self.verdict.value
        return verdict if self.reason is None else f"{verdict}, since {self.reason}"

    @property
    def length(self) -> int:
        """The number of steps in ``run``; 0 if there is none."""
        return 0 if self.run is None else len(self.run.steps)

    def __bool__(self) -> bool:
        return self.verdict is Verdict.HOLDS


class FoundRun(ModelResult):
    """What random runs have found.  It is always true, since None stands for no find."""

    def __bool__(self) -> bool:
        return True


class SimulatedFindings(NamedTuple):
    """The result of random runs; true only if they reached the one ``sometimes`` that was asked.

    Attributes:
        violation: the first violation, or the run that reaches that property; None if neither.
        runs: the number of runs.
    """

    violation: ModelResult | None
    runs: int

    def __bool__(self) -> bool:
        return self.violation is not None and self.violation.verdict is Verdict.HOLDS

    def __repr__(self) -> str:
        if self.violation is None:
            return in_one_line(self, {f"no find in {self.runs:,} runs": Verdict.UNDETERMINED})
        return in_one_line(self, {self.violation.name: self.violation.verdict})


@dataclass(frozen=True, repr=False)
class Findings:
    """The verdicts on all properties of a custom protocol, and the size of the search.

    It is true only if every property holds.

    Attributes:
        states: the number of distinct states visited.  The ``reduced`` engine visits fewer.
        transitions: the number of steps from these states.
        depth: the maximum distance of a state from an initial state, in steps.
        complete: whether the search finished, so that the verdicts are final.
        covered: how far the search got.  Every run with fewer than ``covered`` steps was checked,
            even if the search did not finish.
        exhausted: the resource that ran out before the search could finish; None if none did.
        notes: caveats about the verdicts, such as that some run leaves the bounds.
        instances: the number of choices of faulty processes, each of which is searched separately.
        finished: the number of instances whose search finished.
        scope: a sentence that describes the runs covered by the verdicts.
        messages: the messages that were sent in some run.
        scope_rows: the parts of ``scope`` as ``(name, text)``; empty if it has none.
        is_proved: whether a proof has answered in place of a search.
        leaves_bounds: whether some run leaves the bounds, or overfills a channel.
        has_whole_lies: whether the verdicts had to be limited to liars that repeat whole messages.
        remarks: those ``notes`` that are on likely mistakes, such as a timer without an effect.
        coverage: what the check of a :class:`.Protocol` has covered; None for a ``System``, or if
            copies of the processes lack some state.
        needs_capacity: whether the default ``capacity`` has cut a run short, or has dropped one of
            its messages.  The search then gives no ``holds``.
    """

    results: tuple[ModelResult, ...]
    states: int
    transitions: int
    depth: int
    complete: bool
    covered: int
    exhausted: Resource | None
    notes: tuple[str, ...] = ()
    instances: int = 1
    finished: int = 1
    scope: str = "every run of the system"
    messages: tuple[Hashable, ...] = ()
    scope_rows: tuple[tuple[str, str], ...] = ()
    is_proved: bool = False
    leaves_bounds: bool = False
    has_whole_lies: bool = False
    remarks: tuple[str, ...] = ()
    coverage: Coverage | None = None
    needs_capacity: bool = False

    @staticmethod
    def of[Event: Hashable](
        results: Iterable[ModelResult],
        explored: Exploration[Event],
        budget: Budget,
        remarks: Sequence[str],
        messages: tuple[Hashable, ...] = (),
        overflow: str | None = None,
    ) -> Findings:
        """Return the findings of a single search; ``overflow`` says that a channel was too full."""
        return Findings(
            tuple(results),
            explored.states,
            explored.transitions,
            explored.depth,
            explored.complete,
            explored.covered,
            budget.exhausted,
            (*remarks, *filter(None, [overflow, BEYOND if explored.beyond else None])),
            finished=int(explored.complete and budget.exhausted is not Resource.VIOLATION),
            messages=messages,
            leaves_bounds=explored.beyond or overflow is not None,
            remarks=tuple(remarks),
        )

    @property
    def verdict(self) -> Verdict:
        """The worst verdict on any property: violated, else undetermined, else holds."""
        return Verdict.of_all(result.verdict for result in self.results)

    @property
    def coverage_as_text(self) -> tuple[str, ...]:
        """What was covered if a property is undetermined, and which lines were never executed."""
        if self.coverage is None or self.exhausted is Resource.VIOLATION:
            return ()
        is_undetermined = any(one.verdict is Verdict.UNDETERMINED for one in self.results)
        return tuple(self.coverage.statements(is_undetermined=is_undetermined))

    def without_proofs(self, reason: str | None = None) -> Findings:
        """Return a copy for an unfinished search, with each "holds" replaced by "undetermined".

        ``reason`` says why these properties are undetermined.
        """
        results = [
            replace(one, verdict=Verdict.UNDETERMINED, reason=reason)
            if one.verdict is Verdict.HOLDS
            else one
            for one in self.results
        ]
        return replace(self, results=tuple(results), complete=False)

    def for_want_of_capacity(self) -> Findings:
        """Return a copy in which all is undetermined that no run settles (``needs_capacity``)."""
        results = [
            one
            if one.verdict is Verdict.VIOLATED
            else ModelResult(one.name, Verdict.UNDETERMINED, reason=NEEDS_CAPACITY)
            for one in self.results
        ]
        return replace(self, results=tuple(results), needs_capacity=True)

    def __bool__(self) -> bool:
        return self.verdict is Verdict.HOLDS

    def __repr__(self) -> str:
        verdicts = {result.name: result.verdict for result in self.results}
        words = {result.name: result.verdict_as_text.partition(",")[0] for result in self.results}
        return in_one_line(self, verdicts, words)

    def __str__(self) -> str:
        lines = []
        for result in self.results:
            lines.append(f"{result.name}: {result.verdict_as_text}")
            if result.run is not None:
                lines.append(str(result.run))
        counts = f"{counted(self.states, 'state')}, {counted(self.transitions, 'transition')}"
        stopped = "" if self.exhausted is None else f"; ran out of {self.exhausted.value}"
        notes = [f"note: {note}" for note in self.notes]
        return "\n".join([*lines, *notes, *self.coverage_as_text, counts + stopped])


def merged(parts: Sequence[Findings]) -> Findings:
    """Merge the findings of several searches, keeping each property's shortest counterexample."""
    results: dict[str, ModelResult] = {}
    order = (Verdict.VIOLATED, Verdict.UNDETERMINED, Verdict.HOLDS)

    def rank(result: ModelResult) -> tuple[int, int, bool]:
        # A property holds vacuously only if it does so for every choice of faulty processes.
        is_vacuous = result.verdict is Verdict.HOLDS and result.reason is not None
        return order.index(result.verdict), result.length, is_vacuous

    for result in (result for part in parts for result in part.results):
        if rank(result) < rank(results.setdefault(result.name, result)):
            results[result.name] = result
    found = Findings(
        tuple(results.values()),
        sum(part.states for part in parts),
        sum(part.transitions for part in parts),
        max(part.depth for part in parts),
        all(part.complete for part in parts),
        min(part.covered for part in parts),
        next((part.exhausted for part in parts if part.exhausted is not None), None),
        tuple(dict.fromkeys(note for part in parts for note in part.notes)),
        instances=sum(part.instances for part in parts),
        finished=sum(part.finished for part in parts),
        messages=tuple(message for part in parts for message in part.messages),
        leaves_bounds=any(part.leaves_bounds for part in parts),
    )
    return found.for_want_of_capacity() if any(part.needs_capacity for part in parts) else found


def results_if_complete(
    properties: Sequence[str], violated: Mapping[str, ToldRun]
) -> tuple[ModelResult, ...]:
    """Return the verdicts if the counterexamples in ``violated`` are all there are."""
    return tuple(
        ModelResult.of_search(name, violated.get(name), complete=True)
        for name in dict.fromkeys((*violated.keys() & {NO_ERROR}, *properties))
    )


class SearchedLies(NamedTuple):
    """The lies with which every run was searched.

    Attributes:
        assembles: whether liars replace one part of a message.
        builds: whether they build certificates from single signatures, and empty ones.
        invents: whether they claim numbers above and below all honest ones.
        are_signed, have_numbers: whether any message has a signature, or a number.
        has_random_runs: whether random runs have tried the other lies.
        has_members, tries_members: whether an enum has members that a field lacks, and whether
            liars say those.
        single_values: the fields in which honest processes have only one value.
    """

    assembles: bool
    builds: bool
    invents: bool
    are_signed: bool
    have_numbers: bool
    has_random_runs: bool
    has_members: bool
    tries_members: bool
    single_values: SingleValues

    def _sorts(self, *, are_searched: bool) -> list[str]:
        sorts = {_REPLACED: self.assembles}
        if self.have_numbers:
            sorts[_INVENTED] = self.invents
        if self.has_members:
            sorts[_MEMBER] = self.tries_members
        if self.are_signed:
            sorts[_BUILT] = self.builds
        return [words for words, is_searched in sorts.items() if is_searched == are_searched]

    @property
    def searched(self) -> str:
        """What liars do in every run, as a clause."""
        if not self.assembles:
            return "sending only whole messages of some run, also under their own signature"
        changes = ", or with ".join(self._sorts(are_searched=True))
        return f"sending any message of any run, also with {changes}, but forging no signature"

    @property
    def lacking(self) -> str:
        """In which fields liars had no second value, or only a guess; empty if there are none."""

        def listed(names: Sequence[str]) -> str:
            more = len(names) - _MOST_FIELDS
            return joined([*names[:_MOST_FIELDS], *([f"{more} more"] if more > 0 else [])])

        kept, guessed = self.single_values
        clauses = [f"no second value for {listed(kept)}"] if kept else []
        clauses += [f"only a few other texts for {listed(guessed)}"] if guessed else []
        return f"the search had {', and '.join(clauses)}" if clauses else ""

    @property
    def left_to_random_runs(self) -> str:
        """What liars do only in random runs, as a clause; empty if there were none."""
        if not self.has_random_runs:
            return ""
        others = [it for it in self._sorts(are_searched=False) if it != _REPLACED]
        changes = ["several replaced parts" if self.assembles else "replaced parts", *others]
        return f"lies with {', or with '.join(changes)}"


class SearchScope(NamedTuple):
    """Which runs were searched, in parts; a part is empty if it does not apply."""

    processes: str
    liars: str
    crashes: str
    network: str
    bounds: str
    at_random: str
    left_out: str
    lacking: str

    @property
    def sentence(self) -> str:
        """All parts in one sentence."""
        at_random = self.at_random and f"only random runs tried {self.at_random}"
        left_out = self.left_out and f"states leave out {self.left_out}"
        parts = (
            self.liars,
            self.lacking,
            self.crashes,
            self.network,
            self.bounds,
            left_out,
            at_random,
        )
        return "; ".join([f"every run of {self.processes}", *filter(None, parts)])

    @property
    def rows(self) -> tuple[tuple[str, str], ...]:
        """The parts as ``(name, text)``, for a table."""
        return (
            ("protocol", self.processes),
            ("network", self.network),
            ("faults", "; ".join(filter(None, (self.liars, self.crashes))) or "none"),
            *([("lies", self.lacking)] if self.lacking else []),
            ("bounds", self.bounds and "runs that satisfy within"),
            *([("left out", self.left_out)] if self.left_out else []),
            ("random only", self.at_random),
        )


def scope_of_search(
    processes: int,
    crashes: int,
    liars: int,
    network: NetworkKind,
    *,
    restarts: bool,
    has_bounds: bool,
    lies: SearchedLies,
    mid_step: bool = False,
    honest: Sequence[str] = (),
    left_out: Sequence[str] = (),
) -> SearchScope:
    """Say which runs were searched.

    ``crashes`` and ``liars`` are the maximum numbers of crashing and lying processes.
    ``mid_step`` says whether a crash can interrupt a step.  ``honest`` names the classes whose
    processes never lie, and ``left_out`` the attributes that are not part of the states.
    """
    who = f", but no {' or '.join(honest)}," if honest else ""
    lying = f"up to {liars} of them{who} {'lies' if liars == 1 else 'lie'}, {lies.searched}"
    if restarts:
        crashing = "crashes and restarts" if crashes == 1 else "crash and restart"
    else:
        crashing = "crashes for good" if crashes == 1 else "crash for good"
    if mid_step:
        crashing += ", also while sending"
    else:
        crashing += ", but a crash never cuts a step short (see mid_step_crashes=True)"
    return SearchScope(
        processes="1 process" if processes == 1 else f"{processes} processes",
        liars=lying if liars else "",
        crashes=f"up to {crashes} {crashing}" if crashes else "",
        network=str(network),
        bounds="within the bounds" if has_bounds else "",
        at_random=lies.left_to_random_runs if liars else "",
        left_out=", ".join(left_out),
        lacking=lies.lacking if liars else "",
    )
