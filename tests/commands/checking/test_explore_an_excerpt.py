"""``poqi explore`` goes on from the states with which a part of an evaluation begins."""

import json

import poqi_traces
from tests.core.runs.test_excerpts import cut_out
from tests.traces.helpers.served_explorer import exploring


def test_an_explored_run_is_still_an_excerpt(tmp_path) -> None:
    file = tmp_path / "excerpt.itf.json"
    run = cut_out("?AAB")
    file.write_text(poqi_traces.write(poqi_traces.record(run, None)))
    with exploring(str(file)) as explorer:
        saved = json.loads(explorer.file("0"))
    assert saved["#meta"]["poqi"]["excerpt"] == [{"first": 2, "judged": 2}]
