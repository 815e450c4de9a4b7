"""How the fields in old pickles become those of today's classes."""

from collections import UserDict
from collections.abc import Callable, Mapping
from dataclasses import MISSING, fields
from typing import TYPE_CHECKING, Never

from poqi.checking.api import CheckResult
from poqi_checker.poqi_protocol.results.verdicts import PropertyResult
from poqi_checker.question import Question
from poqi_core.messages.message_types import LABEL_MESSAGES, UNNAMED, LabelMessage
from poqi_core.node.reasons_to_ignore import Reason
from poqi_core.properties import EVERY_PROPERTY, PARTICIPATION, VALIDITY, Property
from poqi_core.readings import REGISTER, Readings, Value
from poqi_ensembles.findings.findings import VoteFindings
from poqi_ensembles.kinds.outputs import LoadedAnswers
from poqi_ensembles.models.inputs.input_set import InputSet
from poqi_ensembles.models.result import AskedModels
from poqi_traces.commands import FORMER_ENGINES
from poqi_traces.trace import Trace, name_since_0_10

if TYPE_CHECKING:
    from _typeshed import DataclassInstance

    from poqi_runner.simulation.run import NodeRun

type State = dict[str, object]
type Migration = Callable[[Never, Never], None]
"""Fills a new, empty object from the state that a pickle has for it."""

_LATER_READINGS = "conflict_rule", "name_sample", "other_view", "reward", "own_vote"
"""The readings that were put in before ``agree_on``, in the order of the releases."""

_MALFORMED_UP_TO_0_19 = "it names a node, view, sample or label that does not exist"


def _fill(record: DataclassInstance, state: State) -> None:
    """Set the stored fields.  Only a default that a factory makes is not in the class."""
    for field in fields(record):
        if field.default_factory is not MISSING:
            vars(record)[field.name] = field.default_factory()
    vars(record).update(state)


def _message(message: LabelMessage, stored: list[object]) -> None:
    # Up to 0.8, messages had no sample.
    for name, value in zip(message.__slots__, (*stored, UNNAMED), strict=False):
        object.__setattr__(message, name, value)


def _readings(readings: Readings, stored: list[Value]) -> None:
    # The values come in order, and that of agree_on shows how many stand before it.
    names = [field.name for field in fields(readings)]
    (protocols,) = (entry.answers for entry in REGISTER if entry.name == "agree_on")
    for later in _LATER_READINGS:
        if stored[names.index(later)] in protocols:
            names.remove(later)
    given = dict(zip(names, stored, strict=False))
    for field in fields(readings):
        object.__setattr__(readings, field.name, given.get(field.name, field.default))


def _property(stored: Property) -> Property:
    """Return today's form of one of PoQI's properties, and a user's own as it is."""
    if (stored.name, stored.of_signed) == (VALIDITY.name, VALIDITY.of_lost):  # Up to 0.9.
        return PARTICIPATION
    if any(callable(part) and part.__module__ != Property.__module__ for part in stored):
        return stored
    key = stored.name, stored.violation
    return next((one for one in EVERY_PROPERTY if (one.name, one.violation) == key), stored)


def _question(question: Question, state: State) -> None:
    question.__setstate__(state)
    current = map(_property, question.properties)
    vars(question)["properties"] = tuple(entry.for_protocol(question.config) for entry in current)


def _verdict(result: PropertyResult, state: State) -> None:
    _fill(result, state)
    # Up to 0.8, a result has an engine in place of its method.
    if engine := str(state.get("engine") or state.get("stored_engine") or ""):
        vars(result)["engine"] = FORMER_ENGINES.get(engine, engine)
    # Each release since 0.10 stores one of these fields.
    if result.run is not None and not state.keys() & {"stored_engine", "premises_only_tested"}:
        vars(result)["name"] = name_since_0_10(result.name, result.run.config.readings.agree_on)


def _trace(trace: Trace, state: State) -> None:
    vars(trace).update({"unknown_settings": state.pop("gone", {})}, **state)
    if trace.breach is not None and "own_property" not in state:  # Up to 0.9.
        name = name_since_0_10(trace.breach.property, trace.run.config.readings.agree_on)
        vars(trace).update(breach=trace.breach._replace(property=name), own_property=None)
    trace.__post_init__()


def _check(result: CheckResult, state: State) -> None:
    # A verdict takes the name to which its trace has migrated.
    _fill(result, state)
    names = {
        name: run.trace.violation.property
        for name, run in result.counterexamples.items()
        if isinstance(run.trace, Trace)
    }
    for field in "verdicts", "counterexamples":
        entries = getattr(result, field).items()
        vars(result)[field] = {names.get(name, name): entry for name, entry in entries}


def _vote(findings: VoteFindings, state: State) -> None:
    _fill(findings, {"votes": state.get("predictions"), **state})


MIGRATIONS: Mapping[type, Migration] = {
    **dict.fromkeys(LABEL_MESSAGES, _message),
    **dict.fromkeys((AskedModels, InputSet, LoadedAnswers), _fill),
    CheckResult: _check,
    PropertyResult: _verdict,
    Question: _question,
    Readings: _readings,
    Trace: _trace,
    VoteFindings: _vote,
}
"""A class whose fields have changed -> its migration, which also serves its subclasses."""


def find_reason(words: str) -> Reason:
    """Return the reason to ignore an event, which a pickle holds by its words."""
    return Reason.MALFORMED if words == _MALFORMED_UP_TO_0_19 else Reason(words)


class HistoriesOfRuns(UserDict[int, object]):
    """Node number -> its decisions, for which 0.2 has stored the runs of the nodes."""

    def __setstate__(self, state: Mapping[str, Mapping[int, NodeRun]]) -> None:
        self.data = {node: run.history for node, run in state["_runs"].items()}

    def __reduce__(self) -> tuple[object, ...]:
        return dict, (self.data,)


class NoSearch:
    """Gives False for ``UnreachedLines.is_searched``, in whose place was another search's size."""

    def __new__(cls, *size: int) -> bool:  # type: ignore[misc]
        """Drop the size, as that search was not the one behind the verdict."""
        return False
