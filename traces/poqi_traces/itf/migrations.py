"""Upgrade trace files from older formats to the current one.

The rest of this package knows only the current format.  Releases write the formats 2 and 5 to 8.

A run that was recorded with an option that no longer exists cannot be replayed, but it can be
shown.  It is shown with the thresholds that its nodes used, such as the size of a quorum, even if
the current ones differ.
"""

from collections.abc import Callable, Iterator, Mapping
from dataclasses import dataclass, fields, replace
from functools import cached_property
from itertools import pairwise

from poqi_core.config import Config
from poqi_core.messages.events import Received
from poqi_core.runs.faults_and_networks import PARTIALLY_SYNCHRONOUS
from poqi_core.version import __version__
from poqi_traces.itf.codec import Json
from poqi_traces.trace import Trace, name_since_0_10

REMOVED_READINGS: Mapping[str, str] = {
    "commit_to": "all",
    "prepare_once": "yes",
    "first_preprepare_only": "yes",
    "prepare_needs_preprepare": "yes",
    "latch": "yes",
    "late_messages": "no",
    "wrong_view": "ignore",
    "predictions_to": "primary",
    "reward": "accumulate",
    "q": "1",
    "reward_start": "1",
    "combine": "average",
    "tie": "lowest",
    "expert_label": "heard",
    "evidence_size": "N-f",
    "evidence_distinct": "yes",
    "absent": "silent",
    "ballot_leader": "rotates",
    "lock_proof": "yes",
    "ballot_changes": "quorum",
    "commit_late": "no",
    "decision_proof": "yes",
    "broadcast_rounds": "f+1",
    "broadcast_signatures": "growing",
    "relay_second": "yes",
}
"""Removed ``--reading`` option -> the value that PoQI now always uses."""

REMOVED_FROM_LITERAL: Mapping[str, str] = {
    "commit_to": "primary",
    "prepare_once": "no",
    "first_preprepare_only": "no",
    "prepare_needs_preprepare": "no",
    "latch": "no",
    "wrong_view": "vote",
    "predictions_to": "all",
    "reward": "assign",
    "reward_start": "0",
    "tie": "free",
    "expert_label": "told",
}
"""The values that removed options had in the profile ``literal``.

Only values that differ from :data:`REMOVED_READINGS` are listed.
"""

RENAMED_ANSWERS: Mapping[tuple[str, str], str] = {
    ("collect", "own"): "1",
    ("support", "f+1-absent"): "f+1",
}
"""``(reading, old value)`` -> new value, for renamed values of ``--reading`` options.

For example, ``collect=own`` is now called ``collect=1``.
"""

# ``loop`` is the step at which the cycle of a lasso begins.
ADDED_TYPES = "added types"
"""The entry of ``Trace.unknown_settings`` that lists the types which only edited rules have."""

NOT_READINGS = frozenset(
    {"profile", "network", "fault", "partition", "property", "loop", ADDED_TYPES}
)
"""The settings in ``Trace.unknown_settings`` that are not ``--reading`` options."""


def unknown_settings_error(unknown: Mapping[str, str]) -> str:
    """Return the error message for a run with settings that this version of PoQI does not have."""
    named = " and ".join(f"{name}={value}" for name, value in unknown.items())
    return f"PoQI {__version__} does not have {named}"


QUORUM = "quorum in the file"
"""The key for the recorded quorum size in :attr:`FormerConfig.unknown_settings`."""


@dataclass(frozen=True)
class FormerConfig(Config):
    """The parameters of a run of another version of PoQI, which may have used other thresholds.

    Attributes:
        unknown_settings: ``(name, recorded value)`` pairs for settings that this version of PoQI
            does not know, and for thresholds that it computes differently.
    """

    unknown_settings: tuple[tuple[str, str], ...] = ()

    def _count(self, reading: str, usual: int) -> int:
        """Return the recorded value of the threshold ``reading``, or ``usual`` if there is none."""
        answer = dict(self.unknown_settings).get(reading, "")
        return int(answer) if answer.isdecimal() else usual

    @cached_property
    def quorum(self) -> int:
        """The number of identical messages in a quorum."""
        return self._count(QUORUM, super().quorum)

    @cached_property
    def evidence_size(self) -> int:
        """The minimum number of signed predictions in valid evidence."""
        return self._count("evidence_size", super().evidence_size)

    @cached_property
    def broadcast_rounds(self) -> int:
        """The number of rounds in which predictions were broadcast."""
        return self._count("broadcast_rounds", super().broadcast_rounds)

    @cached_property
    def ballot_changes(self) -> int:
        """The number of ballot-change messages that a new leader needs before it proposes.

        The number is 0 with ``--reading lock=none``.
        """
        usual = super().ballot_changes  # 0 if leaders ignore locks
        return self._count("ballot_changes", usual) if usual else 0

    def leader(self, sample: int, ballot: int) -> int:
        """Return the leader of a ballot."""
        is_fixed = ("ballot_leader", "fixed") in self.unknown_settings
        return super().leader(sample, 0 if is_fixed else ballot)


def with_its_quorum(trace: Trace) -> Trace:
    """Return ``trace`` with the quorum size inferred from its commits.

    A trace without commits is returned unchanged.
    """
    counted, config = min(_quorums(trace), default=None), trace.run.config
    if counted in (None, config.quorum):
        return trace
    unknown = (*getattr(config, "unknown_settings", ()), (QUORUM, str(counted)))
    known = {field.name: getattr(config, field.name) for field in fields(Config) if field.init}
    return replace(
        trace,
        run=replace(trace.run, config=FormerConfig(**known, unknown_settings=unknown)),
    )


def _quorums(trace: Trace) -> Iterator[int]:
    """Yield, for each commit in the trace, the number of identical prepares that triggered it."""
    for last, (delivery, nodes, _) in pairwise(trace.snapshots):
        assert delivery is not None, "all but the initial state have one"
        before, after = last.nodes[delivery.node], nodes[delivery.node]
        lock = after.ballots.lock
        if lock is not None and lock != before.ballots.lock:
            yield lock.signers.bit_count()
        committed = set(after.log.committed) - set(before.log.committed)
        if committed:
            senders = 0 if after.log.prepared == before.log.prepared else 1 << delivery.node
            if isinstance(delivery.event, Received):
                senders |= 1 << delivery.event.sender
            for tally in before.log.prepares:
                senders |= tally.senders if tally.final_label in committed else 0
            yield senders.bit_count()


SCHEMA = 8
"""The number of the current format."""

OLDEST = 2
"""The number of the oldest format that PoQI reads.  No release has written an older one."""

_Object = dict[str, Json]


def schema_for(trace: Trace) -> int:
    """Return the oldest format that says what ``trace`` means, so that older releases read it."""
    if trace.later_steps:
        return 8
    if trace.run.excerpt is not None:
        return 7
    if trace.run.network == PARTIALLY_SYNCHRONOUS:
        return 6
    is_validity = trace.breach is not None and trace.breach.property == "validity"
    return 6 if is_validity and not trace.run.config.uses_evidence else 5


def upgraded(document: _Object, schema: int) -> _Object:
    """Convert ``document``, a trace file of format ``schema``, to the current format."""
    for version, upgrade in _STEPS.items():  # Formats 7 and 8 only add a field.
        if version >= schema:
            document = upgrade(document)
    return document


def _to_3(document: _Object) -> _Object:
    """Convert format 2 to 3: wrap each predicted label in an object with the tag ``Label``.

    The header also gets defaults for the settings ``fault``, ``losses`` and ``partition``.
    """
    header = {"fault": "byzantine", "losses": 0, "partition": [], **_header(document)}
    return _with_header({name: _each(document[name], _tag_labels) for name in document}, header)


def _tag_labels(value: _Object) -> _Object:
    """Add the tag ``Label`` to the labels in ``prediction``, ``final`` and ``collected``.

    Format 3 needs the tag because these fields can hold either a label or a softmax vector.
    """
    for name in ("prediction", "final", "collected"):
        if name in value:
            given = value[name]
            value[name] = [*map(_label, given)] if isinstance(given, list) else _label(given)
    return value


def _label(value: Json) -> Json:
    """Tag a bare label as ``Label``; return an already tagged softmax vector unchanged."""
    is_number = type(value) is int or (isinstance(value, dict) and "#bigint" in value)
    return {"tag": "Label", "value": {"label": value}} if is_number else value


def _to_4(document: _Object) -> _Object:
    """Convert format 3 to 4: rename the field ``act`` to ``delivery``."""
    states = document.get("states")
    if isinstance(states, list):
        renamed = [_renamed(state) if isinstance(state, dict) else state for state in states]
        document = {**document, "states": renamed}
    return document


def _renamed(state: _Object) -> _Object:
    return {"delivery" if name == "act" else name: state[name] for name in state}


def _to_5(document: _Object) -> _Object:
    """Convert format 4 to 5: store each ``BallotChange`` in full, and drop obsolete settings.

    An obsolete setting is kept if its value differs from the profile's default.
    """
    header = {"proofs": 0, **_header(document)}
    readings = header.get("readings")
    if isinstance(readings, dict):
        usual = REMOVED_READINGS
        if header.get("profile") == "literal":
            usual = {**usual, **REMOVED_FROM_LITERAL}
        header["readings"] = {
            name: RENAMED_ANSWERS.get((name, str(value)), value)
            for name, value in readings.items()
            if value != usual.get(name) and name != "authentication"
        }
    ballot_changes: dict[tuple[str, str], Json] = {}
    states = _each(document.get("states"), lambda value: _convert_message(value, ballot_changes))
    prepared: dict[str, list[Json]] = {}
    states = _each(states, lambda value: _convert_state(value, ballot_changes, prepared))
    return _with_header({**document, "states": states}, header)


def _convert_message(value: _Object, ballot_changes: dict[tuple[str, str], Json]) -> _Object:
    """Convert a signed prediction from format 4 to 5, and return any other object unchanged.

    Args:
        value: the object.  If it is a ballot change, it is also added to ``ballot_changes``.
        ballot_changes: ``(node, new ballot)`` -> message, for the ballot changes seen so far.
    """
    if value.keys() == {"node", "sample", "label"}:
        value["label"] = _label(value["label"])
    if value.keys() == {"node", "sample", "ballot", "lock"}:
        ballot_changes[str(value["node"]), str(value["ballot"])] = value
    return value


def _convert_state(
    value: _Object, ballot_changes: Mapping[tuple[str, str], Json], prepared: dict[str, list[Json]]
) -> _Object:
    """Convert the state of a node from format 4 to 5, and return any other object unchanged.

    Args:
        value: the object.
        ballot_changes: ``(node, new ballot)`` -> message, for every ballot change in the file.
            Used to expand the abbreviated ballot changes in a state of format 4.
        prepared: node -> the evidence that it had prepared in its previous state.  Updated in
            place.
    """
    ballots = value.get("ballots")
    if not isinstance(ballots, dict) or "candidates" not in ballots:
        return value
    ballot, node = ballots.get("ballot"), str(value.get("node"))
    candidates, changes = ballots["candidates"], ballots.get("changes")
    if isinstance(candidates, list):
        own = [one for one in candidates if isinstance(one, dict) and one.get("ballot") == ballot]
        before = prepared.get(node, [])
        # Format 5 has only the evidence that the node prepared last.
        own.sort(key=lambda one: (one not in before, before[-1:] == [one]))
        ballots["candidate"], prepared[node] = [*own[-1:]], [*own]
    if isinstance(changes, list):
        change: Json = {
            **{name: value.get(name) for name in ("node", "sample")},
            **{name: ballots.get(name) for name in ("ballot", "lock")},
        }
        known = {**ballot_changes, (node, str(ballot)): change}
        ballots["changes"] = [_whole_change(one, str(ballot), known) for one in changes]
    return value


def _whole_change(change: Json, ballot: str, known: Mapping[tuple[str, str], Json]) -> Json:
    """Expand an abbreviated ballot change of format 4 to the full message.

    Args:
        change: the abbreviation: the sender, and the ballot of its lock.
        ballot: the ballot that the sender has entered.
        known: ``(node, new ballot)`` -> message, for every ballot change in the file.
    """
    if not isinstance(change, dict) or "lock" in change:
        return change
    whole = known.get((str(change.get("node")), ballot))
    has_lock = change.get("ballot") not in (-1, {"#bigint": "-1"})
    return {**whole, "lock": []} if isinstance(whole, dict) and not has_lock else whole


def _to_6(document: _Object) -> _Object:
    """Convert format 5 to 6: the published protocol's ``validity`` was ``participation``."""
    header = _header(document)
    violated, readings = header.get("violated"), header.get("readings")
    agree_on = readings.get("agree_on", "label") if isinstance(readings, dict) else "label"

    def renamed(value: _Object) -> _Object:
        name = value.get("property")
        if not isinstance(name, str):
            return value
        return {**value, "property": name_since_0_10(name, agree_on)}

    if violated is None:
        return document
    return _with_header(document, {**header, "violated": _each(violated, renamed)})


_STEPS: Mapping[int, Callable[[_Object], _Object]] = {2: _to_3, 3: _to_4, 4: _to_5, 5: _to_6}


def _each(value: Json, change: Callable[[_Object], _Object]) -> Json:
    """Apply ``change`` to every JSON object nested in ``value``, innermost first."""
    if isinstance(value, dict):
        return change({name: _each(item, change) for name, item in value.items()})
    if isinstance(value, list):
        return [_each(item, change) for item in value]
    return value


def _header(document: _Object) -> _Object:
    """Return the object ``#meta.poqi``."""
    meta = document.get("#meta")
    header = meta.get("poqi") if isinstance(meta, dict) else None
    assert isinstance(header, dict), "the version was read from it"
    return header


def _with_header(document: _Object, header: _Object) -> _Object:
    meta = document["#meta"]
    assert isinstance(meta, dict)
    return {**document, "#meta": {**meta, "poqi": header}}
