"""Trace files of a user's own protocol: header, format version, reading and writing.

Like PoQI's traces, they use the Informal Trace Format, but with different variables.
"""

from collections.abc import Iterator, Mapping
from types import MappingProxyType
from typing import NamedTuple

from poqi_core.version import too_new_error
from poqi_traces.files.json_values import AnyValue, Json, decode, encode, parse, written
from poqi_traces.own_protocols.own_run import OwnTrace, ToldRun, ToldStep
from poqi_traces.trace import TraceError

OWN = "own-protocol"
"""The field of ``#meta`` that marks a trace of a user's own protocol."""

SCHEMA = 1
"""The version of this file format."""


class _Header(NamedTuple):
    """Header of a trace file: its format, the protocol, and the violated property.

    The file stores the header under the JSON keys ``#meta`` and ``own-protocol``.
    """

    schema: int
    version: str
    protocol: str
    command: str
    violated: str | None
    resting: bool = False
    scope: str = ""


class _State(NamedTuple):
    """A state in the file: the state of each process, and the step that led to it.

    The initial state has None in place of a step.
    """

    step: ToldStep | None
    processes: Mapping[str, str]
    values: Mapping[str, AnyValue] = MappingProxyType({})


def write_own(trace: OwnTrace) -> str:
    """Return ``trace`` as the text of a trace file."""
    header = _Header(
        SCHEMA,
        trace.version,
        trace.protocol,
        trace.command,
        trace.violated,
        trace.run.resting,
        trace.scope,
    )
    meta: Json = {
        "format": "ITF",
        "description": f"Created by PoQI: {trace.headline}",
        OWN: {**_encoded(header), "schema": SCHEMA},
    }
    return written(meta, _states(trace.run), len(trace.run.steps) if trace.run.for_ever else None)


def _encoded(record: _Header | _State) -> dict[str, Json]:
    encoded = encode(type(record), record)
    assert isinstance(encoded, dict)
    return encoded


def _states(run: ToldRun) -> Iterator[_State]:
    now = dict(run.begins)
    values = iter(run.values)
    yield _State(None, dict(now), next(values, {}))
    for step in run.every:
        now[step.process] = step.state
        yield _State(step, dict(now), next(values, {}))


def own_from_text(text: str) -> OwnTrace | None:
    """Parse a trace file of a user's own protocol; None if it is any other trace.

    Raises:
        TraceError: the file is damaged, or has a newer format.
    """
    document = parse(text)
    meta = document.get("#meta") if isinstance(document, dict) else None
    found = meta.get(OWN) if isinstance(meta, dict) else None
    if not isinstance(document, dict) or not isinstance(found, dict):
        return None
    if found.get("schema") != SCHEMA:
        raise TraceError(too_new_error(found.get("schema"), SCHEMA, found.get("version")))
    header = decode(_Header, found, f"#meta.{OWN}")
    states = document.get("states")
    if not isinstance(states, list) or not states:
        raise TraceError("states: there must be at least one")
    told = [decode(_State, state, f"states[{at}]") for at, state in enumerate(states)]
    steps = [state.step for state in told[1:] if state.step is not None]
    if len(steps) < len(states) - 1:
        raise TraceError("states: every state but the initial one must have a step")
    loop = document.get("loop")
    end = loop if isinstance(loop, int) and 0 <= loop <= len(steps) else len(steps)
    begins, final = (tuple(told[at].processes.items()) for at in (0, end))
    values = tuple(state.values for state in told) if any(one.values for one in told) else ()
    run = ToldRun((), tuple(steps[:end]), final, tuple(steps[end:]), begins, header.resting, values)
    return OwnTrace(
        run, header.violated, header.protocol, header.command, header.version, header.scope
    )
