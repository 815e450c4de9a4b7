"""Read and write trace files: their header and maximum size.

Files are in the Informal Trace Format (ADR-015 of Apalache): an object with ``#meta``, ``vars`` and
``states``.  Each state has the fields of :class:`~poqi_traces.trace.Snapshot`, and :class:`Header`
holds the rest of the run.  ``docs/reference/trace-format.md`` describes the format.
"""

import json
from collections.abc import Callable, Mapping, Sequence
from dataclasses import replace
from os import PathLike
from pathlib import Path
from typing import BinaryIO, NamedTuple

from poqi_common.file_kinds import MARK
from poqi_common.utf8 import NotUtf8Error, decode_utf8
from poqi_common.words import first_of
from poqi_core.config import Config
from poqi_core.messages.prediction import Label
from poqi_core.node.state import NodeState, awaited_sample
from poqi_core.properties import IN_TRACES
from poqi_core.readings import PROFILES, ReadingError, Readings, with_changes
from poqi_core.runs.faults_and_networks import (
    FAULTS,
    NETWORKS,
    Fault,
    check_network,
    parse_partition,
)
from poqi_core.runs.run import Excerpt, Loop, Names, Run
from poqi_core.version import too_new_error
from poqi_traces.common_order import Order
from poqi_traces.custom.trace import OWN, OwnTrace, own_from_text
from poqi_traces.itf.codec import (
    Json,
    as_line,
    decode,
    encode,
    has_too_many_containers,
    outline,
    parse,
    reading_added_types,
    unexpected,
    written,
)
from poqi_traces.itf.migrations import (
    ADDED_TYPES,
    NOT_READINGS,
    OLDEST,
    SCHEMA,
    FormerConfig,
    schema_for,
    upgraded,
)
from poqi_traces.text.titles import headline
from poqi_traces.text.words import parse_pattern, pattern
from poqi_traces.trace import Breach, Origin, Snapshot, Trace, TraceError, stored_property

LARGEST_FILE = 32 * 1024 * 1024
"""The maximum size of a trace file to read, in bytes."""

_BYTES_IN_A_STATE = 900
"""Bytes per node state that are assumed when deciding whether a run is too large for a trace file.

Real states are at least this large, so a run that would fit is never rejected.
"""

MOST_NODES = 1_000
"""The maximum number of nodes in a trace file."""

_MOST_SAMPLES = 2**31
"""The most samples of an evaluation from which a trace file can have an excerpt."""

_ADR = "https://apalache-mc.org/docs/adr/015adr-trace.html"
_HEADER = "#meta.poqi"
_LATER_READINGS = {
    "outcome": "vote",
    "conflict_rule": "threshold",
    "name_sample": "no",
    "other_view": "ignore",
    "reward": "add",
    "own_vote": "sent",
}
"""Reading name -> default, for readings unknown to release 0.2.0.  Files omit these defaults so
that 0.2.0 can replay the run.  So a file that lacks one means the default, whatever its profile."""
_LONGEST_SETTING = 100
"""The maximum combined length of an unknown setting's name and value, in characters."""


class _EditedTypesError(TraceError):
    """The states of edited rules cannot be read, which need not mean that the file is damaged."""


class ExcerptSamples(NamedTuple):
    """The first sample of a run that is cut out of an evaluation, and the one that is judged."""

    first: int
    judged: int


class Header(NamedTuple):
    """The object ``#meta.poqi`` of a trace file (``docs/reference/trace-format.md``)."""

    schema: int
    version: str
    violated: Breach | None
    profile: str
    readings: Mapping[str, str]
    nodes: int
    faults: int
    samples: int | None
    keep_early: bool
    network: str
    start_view: int
    views: int | None
    ballots: int | None
    predictions: tuple[str, ...]
    byzantine: tuple[int, ...]
    scope: str
    command: str
    fault: str
    losses: int
    partition: str | None
    proofs: int
    truth: tuple[tuple[int, Label], ...] = ()
    names: Names | None = None
    promise: str | None = None
    loop: Loop | None = None
    excerpt: ExcerptSamples | None = None
    order: Order | None = None
    edited_rules: tuple[str, ...] = ()
    digest_of_edits: str = ""
    later_steps: int = 0


def is_too_large(run: Run) -> bool:
    """Return whether a trace file with ``run`` is sure to exceed :data:`LARGEST_FILE`."""
    size = _BYTES_IN_A_STATE + 8 * run.config.nodes
    return (1 + len(run.deliveries)) * len(run.honest) * size > LARGEST_FILE


def write(trace: Trace) -> str:
    """Return ``trace`` as the text of a trace file, with one state per line.

    Raises:
        TraceError: the run has a nonzero start sample or custom start rewards, which the format
            can express only for an excerpt.
    """
    header = _header_of(trace)
    stored = _with_start(_run_without_deliveries(header)[0], header, trace.snapshots[0].nodes)
    # The header does not say whether samples come early: a reader sees that in the states.
    if stored != replace(trace.run, deliveries=(), allows_early_samples=False):
        raise TraceError("a trace file cannot hold a run that begins in the middle")
    fields = json.loads(json.dumps(encode(Header, header)), object_hook=_with_json_number)
    for name, default in Header._field_defaults.items():
        if getattr(header, name) == default:
            del fields[name]
    meta: Json = {
        "format": "ITF",
        "format-description": _ADR,
        "description": f"{MARK}: {headline(trace)}",
        "poqi": fields,
    }
    return written(meta, trace.snapshots)


def write_readable(trace: Trace) -> str | None:
    """Return what :func:`write` does; None if :func:`read` would refuse that for its size."""
    text = write(trace)
    return None if len(text) > LARGEST_FILE or has_too_many_containers(text) else text


def _with_json_number(value: dict[str, Json]) -> Json:
    """Return the number 1 for ``{"#bigint": "1"}``, and any other object unchanged."""
    return int(str(value["#bigint"])) if "#bigint" in value else value


def _header_of(trace: Trace) -> Header:
    run, config, origin = trace.run, trace.run.config, trace.origin
    breach = trace.breach
    if breach is not None:  # The words of a user's property can be any text.
        breach = Breach(as_line(breach.property), as_line(breach.conjunct), breach.nodes)
    return Header(
        schema=schema_for(trace),
        version=origin.version,
        violated=breach,
        profile=origin.profile,
        readings={
            **{
                name: str(value)
                for name, value in config.readings.items()
                if _LATER_READINGS.get(name) != value
            },
            **{
                name: value
                for name, value in trace.unknown_settings.items()
                if name not in NOT_READINGS
            },
        },
        nodes=config.nodes,
        faults=config.faults,
        samples=config.samples,
        keep_early=config.keep_early,
        network=run.network,
        start_view=run.start_view,
        views=run.views,
        ballots=run.ballots,
        predictions=tuple(pattern(predicted, config.nodes) for predicted in run.predicted),
        byzantine=run.faulty,
        scope=origin.scope,
        command=origin.command,
        fault=run.fault.name,
        losses=run.losses,
        partition=trace.unknown_settings.get("partition")
        if run.partition is None
        else run.partition.text(),
        proofs=config.proofs,
        truth=run.truth,
        names=run.names,
        loop=run.loop,
        excerpt=run.excerpt and ExcerptSamples(run.start_sample, run.excerpt.sample),
        promise=None if trace.own_property is None else as_line(trace.own_property.meaning),
        order=trace.recorded_order,
        edited_rules=trace.edited_rules,
        digest_of_edits=trace.digest_of_edits,
        later_steps=trace.later_steps,
    )


def read(path: str | PathLike[str]) -> Trace:
    """Read the trace file ``path``.

    Raises:
        TraceError: the file cannot be opened, is too large, or is not a trace of PoQI.
    """
    try:
        with Path(path).open("rb") as stream:
            return read_stream(stream, str(path))
    except OSError as error:
        raise TraceError(f"cannot read {path}: {error.strerror}") from None


def read_stream(stream: BinaryIO, name: str) -> Trace:
    """Read a trace from ``stream``.

    At most :data:`LARGEST_FILE` bytes are read.  ``name`` is the name of the file in error
    messages.

    Raises:
        TraceError: the file is too large, or not a trace of PoQI.
        OSError: the stream cannot be read.
    """
    return _read(stream, name, from_text)


def read_any(stream: BinaryIO, name: str) -> Trace | OwnTrace:
    """Read a trace of PoQI, or of a custom protocol, from ``stream``.

    At most :data:`LARGEST_FILE` bytes are read.  ``name`` is the name of the file in error
    messages.

    Raises:
        TraceError: the file is too large, or not a trace.
        OSError: the stream cannot be read.
    """
    return _read(
        stream, name, lambda text: (OWN in text and own_from_text(text)) or from_text(text)
    )


def _read[AnyTrace: Trace | OwnTrace](
    stream: BinaryIO, name: str, read_text: Callable[[str], AnyTrace]
) -> AnyTrace:
    """Read the text of ``stream``, and convert it with ``read_text``.  Errors name the file."""
    data = stream.read(LARGEST_FILE + 1)
    if len(data) > LARGEST_FILE:
        raise TraceError(
            f"{name} is larger than {LARGEST_FILE // 2**20} MiB, the limit for a trace file"
        )
    try:
        return read_text(decode_utf8(data))
    except NotUtf8Error as error:
        raise TraceError(f"{name} is not a trace file: {error}") from None
    except _EditedTypesError as error:
        raise TraceError(f"{name} is {error}") from None
    except TraceError as error:
        raise TraceError(f"{name} is not a trace of PoQI: {error}") from None


def from_text(text: str) -> Trace:
    """Parse the text of a trace file.

    Raises:
        TraceError: the text is not a trace, or has a newer format; the message names the location.
    """
    document = parse(text)
    if not isinstance(document, dict):
        raise unexpected("the file", "an object", document)
    document = upgraded(document, _schema(document))
    for name in ("vars", "states"):
        if name not in document:
            raise TraceError(f"the file: the field {name!r} is missing")
    header = decode(Header, _header(document), _HEADER)
    run, unknown = _run_without_deliveries(header)
    if type(document.get("loop")) is int:
        unknown["loop"] = str(document["loop"])
    states = document["states"]
    if not isinstance(states, list) or not states:
        raise unexpected("states", "a list with at least one state", states)
    snapshots, added = _read_states(states, header)
    if added:
        unknown[ADDED_TYPES] = first_of(sorted(added), 3)
    for at, snapshot in enumerate(snapshots):
        _check(snapshot, snapshots[0], header.nodes, f"states[{at}]")
    deliveries = tuple(shot.delivery for shot in snapshots[1:] if shot.delivery is not None)
    if snapshots[0].delivery is not None or len(deliveries) < len(snapshots) - 1:
        raise TraceError("states: every state but the initial one must have a delivery")
    origin = Origin(header.version, header.profile, header.scope, header.command)
    own = None
    if header.violated is not None and header.promise is not None:
        own = stored_property(header.violated.property, header.promise)
    run = replace(_with_start(run, header, snapshots[0].nodes), deliveries=deliveries)
    if not 0 <= header.later_steps <= (0 if header.violated is None else len(deliveries)):
        raise TraceError(f"{_HEADER}.later_steps: it must count steps after a violation")
    rest = header.order, header.edited_rules, header.digest_of_edits, header.later_steps
    return Trace(run, header.violated, origin, snapshots, unknown, own, *rest)


def _read_states(states: Sequence[Json], header: Header) -> tuple[tuple[Snapshot, ...], set[str]]:
    """Return the states, and the names of the types in them that only edited rules have.

    Raises:
        TraceError: the states do not fit the types of the present rules.
    """
    snapshots = (decode(Snapshot, state, f"states[{at}]") for at, state in enumerate(states))
    if not header.edited_rules:
        return tuple(snapshots), set()
    try:
        with reading_added_types() as added:
            return tuple(snapshots), added
    except TraceError as error:
        breach = header.violated
        found = "" if breach is None else f"; it says that {breach.property} is violated"
        raise _EditedTypesError(
            f"a run of edited rules ({first_of(header.edited_rules, 3)}){found}.  Its states do "
            f"not fit the types of your poqi_core, so read it with that edit: {error}"
        ) from None


def _with_start(run: Run, header: Header, states: Mapping[int, NodeState]) -> Run:
    """Let the nodes of an excerpt begin in ``states``; any other run stays as it is.

    Raises:
        TraceError: an evaluation cannot have begun the excerpt so.
    """
    if header.excerpt is None:
        return run
    first, judged = header.excerpt
    if not 0 <= first <= judged < first + len(run.predicted) <= _MOST_SAMPLES:
        raise TraceError(f"{_HEADER}.excerpt: the judged sample must be one of the predictions")
    if (*states,) != run.running:
        raise TraceError("states[0].nodes: there must be a state for each honest node")
    for node, state in states.items():
        if state.node != node or awaited_sample(state) != first or min(state.rewards) < 0:
            raise TraceError(
                f"states[0].nodes[{node}]: it must be the state of node {node}, which waits for "
                f"sample {first} and knows no negative reward"
            )
    return replace(run, start_sample=first, excerpt=Excerpt(judged, (*states.values(),)))


def _check(snapshot: Snapshot, first: Snapshot, nodes: int, place: str) -> None:
    """Check that ``snapshot`` has the same nodes as the initial snapshot ``first``.

    Also check that each per-node list, such as the rewards, has exactly ``nodes`` entries.
    """
    delivery, states, records = snapshot
    if states.keys() != first.nodes.keys() or records.keys() != first.records.keys():
        raise TraceError(f"{place}: its nodes differ from those of the initial state")
    if delivery is not None and delivery.node not in states:
        raise TraceError(f"{place}.delivery.node: node {delivery.node} has no state")
    for node, state in states.items():
        by_node = [state.rewards, *(conflict.labels for conflict in state.conflicts)]
        if state.heard:
            by_node.append(state.heard)
        if any(len(items) != nodes for items in by_node):
            raise TraceError(f"{place}.nodes[{node}]: a list must have one entry for each node")


def _header(document: dict[str, Json]) -> Json:
    """Return the object ``#meta.poqi``; None if it is missing."""
    meta = document.get("#meta")
    return meta.get("poqi") if isinstance(meta, dict) else None


def _schema(document: dict[str, Json]) -> int:
    """Return the format number of ``document``.

    Raises:
        TraceError: this version of PoQI cannot read the format; the message says which version can.
    """
    header, meta = _header(document), document.get("#meta")
    if isinstance(meta, dict) and OWN in meta:
        raise TraceError("it is a run of a custom protocol; see it with poqi show")
    if not isinstance(header, dict):
        raise TraceError("it was written by another program")
    schema = header.get("schema")
    if type(schema) is not int or schema < OLDEST:
        raise TraceError(
            f"it has format {outline(schema)}, which no release wrote; record it "
            f"again with the command in its field {_HEADER}.command"
        )
    if schema > SCHEMA:
        raise TraceError(too_new_error(schema, SCHEMA, header.get("version")))
    return schema


def _run_without_deliveries(header: Header) -> tuple[Run, dict[str, str]]:
    """Build the run that ``header`` describes, and return ``(run, unknown)``.

    The run has no events yet, because they are not in the header.  ``unknown`` maps name to value
    for each setting in the header that this version of PoQI does not recognise.

    Raises:
        TraceError: parts of the header contradict each other.
    """
    if header.nodes > MOST_NODES:
        raise unexpected(f"{_HEADER}.nodes", f"at most {MOST_NODES}", header.nodes)
    if header.start_view < 0:
        raise unexpected(f"{_HEADER}.start_view", "at least 0", header.start_view)
    readings, unknown = _readings(header)
    partition = None
    if header.partition is not None:
        try:
            partition = parse_partition(header.partition)
        except ValueError:
            unknown["partition"] = header.partition
    for name, value, known in (
        ("profile", header.profile, PROFILES),
        ("network", header.network, NETWORKS),
        ("fault", header.fault, FAULTS),
    ):
        if value not in known:
            unknown[name] = value
    if header.violated is not None and header.promise is None:
        if header.violated.property not in [entry.name for entry in IN_TRACES]:
            unknown["property"] = header.violated.property
    for name, value in unknown.items():
        if len(name) + len(value) > _LONGEST_SETTING:
            raise unexpected(f"{_HEADER}: {outline(name)}", "a short name", value)
    try:
        patterns = [parse_pattern(text) for text in header.predictions]
        settings = header.nodes, header.faults, readings, header.samples, header.keep_early
        config = Config(*settings, header.proofs)
        if unknown:
            config = FormerConfig(*settings, header.proofs, tuple(unknown.items()))
    except ValueError as error:
        raise TraceError(f"{_HEADER}: {error}") from None
    reason = check_network(header.network, header.losses, partition, header.nodes)
    if reason is not None:
        raise TraceError(f"{_HEADER}: {reason}")
    predicted = _predicted_by_honest(header, patterns)
    run = Run(
        config,
        header.network,
        header.start_view,
        tuple(predicted[0]),
        predicted,
        (),
        header.views,
        header.ballots,
        FAULTS.get(header.fault) or Fault(header.fault, "faulty", "of an earlier version"),
        header.losses,
        partition,
        truth=header.truth,
        names=header.names,
        loop=header.loop,
    )
    return run, unknown


def _predicted_by_honest(
    header: Header, patterns: Sequence[Sequence[Label | None]]
) -> tuple[dict[int, Label], ...]:
    """Return for each sample the label that each honest node predicts.

    Raises:
        TraceError: the patterns contradict the rest of the header.
    """
    byzantine = set(header.byzantine)
    faulty = [node in byzantine for node in range(header.nodes)]
    if (
        all(faulty)
        or header.samples not in (None, len(patterns))
        or not patterns
        or any([label is None for label in labels] != faulty for labels in patterns)
    ):
        raise TraceError(
            f"{_HEADER}.predictions: there must be a pattern for each sample, with ? for the nodes "
            "in byzantine and a letter for every other node"
        )
    return tuple(
        {node: label for node, label in enumerate(labels) if label is not None}
        for labels in patterns
    )


def _readings(header: Header) -> tuple[Readings, dict[str, str]]:
    """Parse the readings in ``header``, and return ``(readings, unknown)``.

    ``unknown`` maps name to value for each reading that this version of PoQI does not recognise.
    """
    readings, unknown = PROFILES.get(header.profile, Readings()), dict[str, str]()
    for name, value in {**_LATER_READINGS, **header.readings}.items():
        try:
            readings = with_changes(readings, {name: value})
        except ReadingError:
            unknown[name] = value
    return readings, unknown
