"""What the last releases have pickled and cached is reused, without any warning."""

import pickle
import sys
from dataclasses import replace
from pathlib import Path
from zipfile import ZipFile

import pytest

import poqi
import poqi_traces
from poqi.main import main
from poqi_checker.answer import answer
from poqi_core.runs.possible_events import DepartureError
from poqi_ensembles.models.cache.reads import Dependencies
from tests.released.keep_work import questions

HERE = Path(__file__).parent
RELEASE_0_9, RELEASE_0_10 = "0c69ca82", "838adc8a"

pytestmark = pytest.mark.filterwarnings("error")


def unpickled(release: str, name: str):
    with ZipFile(HERE / release / "work.zip") as archive:
        return poqi.load_result(archive.open(f"{name}.pickle"))


@pytest.mark.slow  # Runs models.
@pytest.mark.parametrize("release", [RELEASE_0_9, RELEASE_0_10])
def test_stored_and_pickled_answers_open(release, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(sys, "path", [*sys.path])
    with ZipFile(HERE / release / "work.zip") as archive:
        archive.extractall()
    kept = [question for question in questions() if Path(question[0]).exists()]
    assert len(kept) == (3 if release == RELEASE_0_9 else 4)
    for cache, model, inputs in kept:
        stored = unpickled(release, f"asked-{cache}")
        assert stored.truth == poqi.agree(stored).answers.tolist() == [0, 0, 1, 1]
        assert poqi.agree(cache).answers.tolist() == stored.truth
        asked = poqi.ask({"model": model}, inputs, cache=cache)
        assert asked.truth == poqi.agree(asked).answers.tolist() == stored.truth, cache


@pytest.mark.parametrize(
    ("file", "counts"),
    [
        ("ensembles/poqi_ensembles/models/ask.py", False),
        ("cluster/poqi_cluster/language_model.py", False),
        ("runner/poqi_runner/paper/networks.py", True),
        ("my_poqi_ensembles/models/features.py", True),
    ],
)
def test_answers_outlast_a_change_of_the_code_that_calls_models(file, counts, tmp_path):
    gone = str(tmp_path / file)
    change = Dependencies({}).change_since({"files": {gone: [1, 2, 3]}})
    assert change == (gone if counts else "")


def test_a_stamp_without_a_digest_tells_whether_its_file_has_changed(tmp_path):
    file = tmp_path / "weights.txt"
    file.write_text("1")
    status = file.stat()
    stamp = [status.st_size, status.st_mtime_ns, status.st_ctime_ns]
    note = {"files": {str(file): stamp}}
    assert Dependencies({}).change_since(note) == ""
    file.write_text("22")
    assert Dependencies({}).change_since(note) == str(file)


def test_a_pickled_violation_of_validity_is_one_of_participation(tmp_path):
    check = unpickled(RELEASE_0_9, "check")
    for result in check, pickle.loads(pickle.dumps(check)):
        assert result.verdicts == {"participation": "violated"}
        trace = result.counterexamples["participation"].trace
        assert len(poqi_traces.replay(trace)) == trace.steps
    check.counterexample.save(tmp_path / "run.json")
    assert main(["trace", "replay", str(tmp_path / "run.json")]) == 0
    (result,) = unpickled(RELEASE_0_9, "answer").results
    assert poqi_traces.record(result.run, result.name).violation.property == "participation"


@pytest.mark.parametrize(
    ("release", "name", "holds"),
    [(RELEASE_0_9, "participation", False), (RELEASE_0_10, "validity", True)],
)
def test_a_pickled_question_asks_what_it_has_asked(release, name, holds):
    (result,) = answer(unpickled(release, "question")).results
    (stored,) = unpickled(release, "answer").results
    assert (result.name, bool(result)) == (stored.name, bool(stored)) == (name, holds)


def test_a_violation_of_todays_validity_keeps_its_name():
    lossy = {"network": "lossy", "losses": 1, "predictions": "AAAA", "fault": "none"}
    result = pickle.loads(pickle.dumps(poqi.check(4, 1, "validity", **lossy)))
    assert result.verdicts == {"validity": "violated"}
    assert poqi_traces.replay(result.counterexample.trace)
    (old,) = unpickled(RELEASE_0_9, "answer").results
    assert pickle.loads(pickle.dumps(replace(old, name="validity"))).name == "validity"


@pytest.mark.parametrize(
    ("name", "reason"),
    [("ballots", "only used up the ballots"), ("echo", "endless messages keep a timer waiting")],
)
def test_a_run_whose_verdict_was_corrected_says_so(name, reason, capsys, monkeypatch):
    monkeypatch.chdir(HERE / RELEASE_0_9)
    monkeypatch.setattr(sys, "dont_write_bytecode", True)
    protocol = ["--protocol", "echo.py"] if name == "echo" else []
    assert main(["trace", "replay", f"{name}.itf.json", *protocol]) == 3
    said = " ".join(capsys.readouterr().out.split())
    assert reason in said
    assert "that verdict was corrected" in said
    assert "for today's verdict, check again: poqi check" in said


def test_a_run_that_can_go_on_has_no_corrected_verdict():
    trace = poqi_traces.read(HERE / RELEASE_0_9 / "ballots.itf.json")
    run = replace(trace.run, deliveries=trace.run.deliveries[:-1])
    with pytest.raises(DepartureError, match="in the replay termination is not violated here"):
        poqi_traces.replay(replace(trace, run=run, snapshots=trace.snapshots[:-1]))
