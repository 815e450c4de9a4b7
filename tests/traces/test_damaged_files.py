"""Damaged files get a one-line error and the right exit status, without a traceback or a hang.

Mutated files go through the command line, as users would pass them.
"""

import json
import os
import random
import re
import sys
import threading
import time
from io import BytesIO
from pathlib import Path

import pytest

import poqi_traces
from poqi.main import main
from poqi_core.version import __version__
from poqi_traces import LARGEST_FILE
from tests.soaking import seed_range
from tests.traces.helpers.trace_runs import at_random, by_name

Json = dict[str, "Json"] | list["Json"] | str | float | None

SLOWEST = 10.0
"""The limit on CPU time for each file, in seconds."""

NASTY: list[Json] = [
    None,
    True,
    [],
    {},
    [[]],
    *(0, 1, 2, -1, 7, 10**19, -(10**18), 2**63),
    *("", "0", "A", "1/3", "x" * 5000, "\x1b[2J", "\ud800", "é"),
    {"#bigint": "9" * 900},
    {"#bigint": "-1"},
    {"#map": []},
    {"tag": "NextSample", "value": {"index": 10**18, "view": 10**18}},
    {"tag": "TimeOut", "value": {"view": -5}},
    {"tag": "Label", "value": {"label": -1}},
    {"tag": "Sample", "value": {"index": -1, "prediction": -1}},
    {"tag": "Softmax", "value": {"label": 5, "vector": []}},
    {"tag": "Softmax", "value": {"label": 0, "vector": ["1e308", "1e308"]}},
]


def _with_another_part(value: Json, chance: random.Random) -> Json:
    """Replace, remove or repeat one part of ``value``."""
    if isinstance(value, dict) and value and chance.random() < 0.9:
        name = chance.choice(list(value))
        rest = {other: value[other] for other in value if other != name}
        return (
            rest
            if chance.random() < 0.1
            else {**value, name: _with_another_part(value[name], chance)}
        )
    if isinstance(value, list) and value and chance.random() < 0.9:
        at = chance.randrange(len(value))
        changed = [_with_another_part(value[at], chance)] * chance.choice((0, 1, 1, 1, 1, 2))
        return [*value[:at], *changed, *value[at + 1 :]]
    return chance.choice(NASTY)


def _with_another_piece(data: bytes, chance: random.Random) -> bytes:
    """Delete a random piece of a file, such as one digit, or replace it with other bytes."""
    start, elsewhere = chance.randrange(len(data)), chance.randrange(len(data))
    end = chance.choice((start, start + 1, start + 1, start + chance.randrange(40), len(data)))
    pieces = (b"", b"7", b"-", b"e9", b'"', b"\xff", b"[" * 3000, b'{"a":' * 3000)
    return data[:start] + chance.choice((*pieces, data[elsewhere:][:50])) + data[end:]


def _with_another_number(text: str, chance: random.Random) -> str:
    """Add one to a number in a state. The file stays readable, and its replay departs from it."""
    number = chance.choice(list(re.finditer(r'(?<="#bigint": ")\d+', text)))
    return text[: number.start()] + str(int(number[0]) + 1) + text[number.end() :]


@pytest.mark.slow  # Runs a search.
def test_mutated_files(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    names = ("forged final", "two words", "two words with vectors")
    traces = [*(by_name()[name].trace() for name in names), at_random()["total-order"].trace()]
    texts = [poqi_traces.write(trace) for trace in traces]
    path, drawn = tmp_path / "mutated.itf.json", str(tmp_path / "drawn")
    commands = (
        *(["show"], ["show", "--json"], ["show", "--svg", drawn], ["show", "--html", drawn]),
        *(["blame"], ["trace", "shrink", "-o", drawn], ["trace", "replay"]),
    )
    statuses = dict.fromkeys((0, 1, 2), 0)
    for seed in seed_range(ci=250, soak=2_000):
        chance = random.Random(seed)
        text = chance.choices(texts, [6, 10, 8, 1])[0]
        kind = chance.random()
        if kind < 0.35:
            path.write_bytes(_with_another_piece(text.encode(), chance))
        elif kind < 0.55:
            path.write_text(_with_another_number(text, chance))
        else:
            path.write_text(json.dumps(_with_another_part(json.loads(text), chance)))
        started = time.process_time()
        Path(drawn).unlink(missing_ok=True)  # No command replaces a file of another kind.
        status = main([*chance.choice(commands), str(path)])
        assert time.process_time() - started < SLOWEST, seed
        out, err = capsys.readouterr()
        statuses[status] += 1
        assert "Traceback" not in out + err, seed
        assert "\x1b" not in out + err, seed
        if status == 2:
            assert (out, err[:5], err.count("\n")) == ("", "poqi ", 1), seed
            assert len(err) < 2000, seed
    assert all(times > 2 for times in statuses.values()), statuses


@pytest.mark.slow_after_first
@pytest.mark.parametrize(
    ("place", "value", "complaint"),
    [
        ("#meta/poqi/schema", 1, "it has format 1, which no release wrote; record"),
        (
            "#meta/poqi/schema",
            9,
            f"it has format 9, and PoQI {__version__} knows formats up to 8; a newer",
        ),
        ("#meta/poqi/violated", "agreement", "violated: expected a list of at most one item, fou"),
        ("#meta/poqi/nodes", 10**9, "#meta.poqi.nodes: expected at most 1000, found 1000000000"),
        ("#meta/poqi/nodes", 5, "#meta.poqi.predictions: there must be a pattern for each sample"),
        ("#meta/poqi/start_view", -1, "#meta.poqi.start_view: expected at least 0, found -1"),
        (
            "#meta/poqi/readings/collect",
            "9" * 999,
            "'collect': expected a short name, fo",
        ),
        ("#meta/poqi/faults", 4, "#meta.poqi: f must be from 0 to 3, not 4"),
        ("#meta/poqi/predictions", [], "there must be a pattern for each sample"),
        ("#meta/poqi/predictions", ["?aaa"], "#meta.poqi: a pattern is made of A to Z, _, ?"),
        ("#meta/poqi/predictions", ["A?AA"], "with ? for the nodes in byzantine"),
        ("#meta/poqi/samples", [2], "there must be a pattern for each sample"),
        ("#meta/poqi/losses", 3, "#meta.poqi: only the network lossy takes losses"),
        ("#meta/poqi/command", "\x1b]0;", "#meta.poqi.command: expected a line of text, found"),
        ("states", [], "states: expected a list with at least one state, found []"),
        *(
            ("#meta/poqi/predictions", [pattern], "a pattern is made of A to Z")
            for pattern in ("?aab", "A B", "(1", "(01)", "A(-0)", "()", f"({'9' * 19})")
        ),
        ("states", [7], "states[0]: expected an object, found 7"),
        ("states/2/delivery", [], "states: every state but the initial one must have a delivery"),
        ("states/1/nodes", {"#map": [[1]]}, "states[1].nodes: expected a list of pairs, found [1]"),
    ],
)
def test_what_does_not_fit_is_refused_with_its_place(
    place: str, value: Json, complaint: str
) -> None:
    document: Json = json.loads(poqi_traces.write(by_name()["two words"].trace()))
    *path, last = place.split("/")
    inner = document
    for step in path:
        inner = inner[int(step)] if isinstance(inner, list) else _object(inner)[step]
    _object(inner)[last] = value
    with pytest.raises(poqi_traces.TraceError) as caught:
        poqi_traces.read_stream(BytesIO(json.dumps(document).encode()), "the trace")
    assert complaint in str(caught.value)


def _object(value: Json) -> dict[str, Json]:
    assert isinstance(value, dict)
    return value


@pytest.mark.slow  # Runs a search.
@pytest.mark.parametrize(
    ("data", "complaint"),
    [
        (b"", "it is not valid JSON, or truncated"),
        (b"\xff\xfe\x00", "is not a trace file: it is not UTF-8 text"),
        (
            b'{"#meta": {"format": "ITF"',
            "it is not valid JSON, or truncated: Expecting ',' delimiter",
        ),
        (b"[" * 200_000, "it is nested too deeply for a trace"),
        (b"[" + b"[]," * 3_000_000 + b"[]]", "too many lists and objects for a trace"),
        (b"9" * 1_000_000, "a number of 1000000 digits is too long"),
        (b"1e999999999", "the file: expected an object, found inf"),
        (b'{"vars": [], "vars": []}', "a field occurs twice in the object {'vars': []}"),
        (b'{"#meta": {}, "vars": ["x"], "states": [{"x": 1}]}', "written by another program"),
        (b" " * LARGEST_FILE + b"1", "is larger than 32 MiB, the limit for a trace file"),
        (b" " * (LARGEST_FILE - 1) + b"1", "the file: expected an object, found 1"),
    ],
    ids=range(11),
)
def test_a_file_that_is_no_trace_is_refused_in_one_line(
    data: bytes, complaint: str, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    path = tmp_path / "some.itf.json"
    path.write_bytes(data)
    assert complaint in refused(path, capsys)


def refused(path: Path, capsys: pytest.CaptureFixture[str]) -> str:
    started = time.process_time()
    assert main(["trace", "replay", str(path)]) == 2
    assert time.process_time() - started < SLOWEST
    out, err = capsys.readouterr()
    assert (out, err.count("\n")) == ("", 1)
    assert err.startswith("poqi trace replay: ")
    return err


@pytest.mark.slow
def test_what_is_no_file_of_a_sensible_size_is_refused(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    huge = tmp_path / "huge.itf.json"
    with huge.open("wb") as stream:
        stream.truncate(50 * 2**30)
    assert "is larger than 32 MiB" in refused(huge, capsys)
    assert "nowhere: No such file or directory" in refused(tmp_path / "nowhere", capsys)
    assert f"cannot read {tmp_path}: Is a directory" in refused(tmp_path, capsys)
    endless = Path("/dev/zero")
    assert not endless.exists() or "/dev/zero is larger than" in refused(endless, capsys)


@pytest.mark.skipif(sys.platform == "win32", reason="there are no named pipes")
def test_a_pipe_is_read(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    path = tmp_path / "pipe"
    os.mkfifo(path)
    text = poqi_traces.write(by_name()["two words"].trace())
    writer = threading.Thread(target=path.write_text, args=(text,))
    writer.start()
    assert main(["trace", "replay", str(path)]) == 0
    writer.join()
    assert "the protocol takes the same 2 steps" in capsys.readouterr().out
