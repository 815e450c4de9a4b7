"""``poqi check --save`` and ``poqi.check(save=...)`` for PoQI's own questions."""

import json
import signal
import subprocess
import sys

import pytest

import poqi
from poqi.checking import saving_notes
from poqi.main import main
from poqi_checker.poqi_protocol.planner import parallel
from tests.checker.helpers.check_command import refusal, report

SMALL = "-n 3 -f 1 --fault silence --views 1 --samples 1 --network rounds --engine plain"
SAFETY = f"{SMALL} --property agreement"


def without_notes(answer: dict) -> dict:
    return {name: answer[name] for name in answer.keys() - {"notes", "seconds"}}


@pytest.mark.slow
def test_the_same_command_goes_on_and_says_how_many_cases_it_has_found(tmp_path) -> None:
    whole = report(SAFETY)
    first = report(f"{SAFETY} --save {tmp_path} --max-states {whole['states'] // 2}")
    done = first["instances_finished"]
    assert (first["verdict"], 0 < done < 6) == ("undetermined", True)
    assert first["notes"][-1] == (
        f"found 0 finished cases in {tmp_path}, and saved {done} more; the same command goes on "
        "from there"
    )
    second = report(f"{SAFETY} --save {tmp_path}")
    assert second["notes"] == [
        f"found {done} finished cases in {tmp_path}, and saved {6 - done} more"
    ]
    assert without_notes(second) == without_notes(whole)


@pytest.mark.slow
def test_a_check_that_saves_nothing_promises_progress_only_after_ctrl_c(
    monkeypatch, tmp_path
) -> None:
    def interrupt(*_) -> None:
        raise KeyboardInterrupt

    def promises(options: str) -> bool:
        return report(f"{SAFETY} {options}")["notes"][-1].endswith("goes on from there")

    assert promises(f"--save {tmp_path}/some --max-states {report(SAFETY)['states'] // 2}")
    assert not promises(f"--save {tmp_path}/some --max-states 1")
    monkeypatch.setattr(parallel, "answer_instance", interrupt)
    assert promises(f"--save {tmp_path}/some")
    assert not promises(f"--save {tmp_path}/none")


@pytest.mark.slow
def test_the_function_shares_the_folder_of_the_command(tmp_path) -> None:
    report(f"{SAFETY} --save {tmp_path}")
    asked = {"fault": "silence", "samples": 1, "network": "rounds", "engine": "plain"}
    result = poqi.check(3, 1, "agreement", views=1, save=str(tmp_path), **asked)
    assert "note: found 6 finished cases" in str(result)
    with pytest.raises(ValueError, match="views is 1 there, and 2 here"):
        poqi.check(3, 1, "agreement", views=2, save=tmp_path, **asked)
    with pytest.raises(ValueError, match="save must be the path of a folder, not True"):
        poqi.check(3, 1, save=True)
    min(tmp_path.iterdir()).write_text("{")
    with pytest.warns(UserWarning, match="is damaged") as warnings:
        poqi.check(3, 1, "agreement", views=1, save=tmp_path, **asked)
    assert warnings[0].filename == __file__


@pytest.mark.slow
def test_the_default_check_goes_on_from_its_folder(tmp_path) -> None:
    whole = report("-n 2 -f 1 --reading quorum=majority")
    first = report(f"-n 2 -f 1 --reading quorum=majority --save {tmp_path}")
    second = report(f"-n 2 -f 1 --reading quorum=majority --save {tmp_path}")
    assert without_notes(whole) == without_notes(first) == without_notes(second)
    assert second["notes"][-1].endswith("and saved 0 more")
    assert not second["notes"][-1].startswith("found 0")


def test_what_cannot_be_saved_is_refused(tmp_path) -> None:
    (file := tmp_path / "file").write_text("mine")
    assert "it is a file; name another folder" in refusal(f"{SAFETY} --save {file}")
    assert "cannot be saved" in refusal(f"{SAFETY} --save {file}/below")
    members = "-n 4 -f 1 --profile hardened --members 0,1,2,new"
    assert "--save cannot be used together with --members" in refusal(f"{members} --save {file}")
    assert file.read_text() == "mine"


@pytest.mark.slow_after_first
@pytest.mark.parametrize(
    ("seconds", "options", "is_named"),
    [
        (0, "--max-states 5", True),
        (60, "--max-states 5", False),
        (0, "", False),
        (0, "--max-states 1 --predictions ?AB", False),
    ],
)
def test_a_long_search_that_is_stopped_names_the_option(
    seconds, options, is_named, monkeypatch, capsys
) -> None:
    monkeypatch.setattr(saving_notes, "LONG_SEARCH", seconds)
    main(["check", *SAFETY.split(), *options.split(), "--workers", "1"])
    assert ("with --save FOLDER" in capsys.readouterr().out) is is_named


KILLED_IN_A_WRITE = """
import os, signal, sys
from poqi.main import main
from poqi_checker.poqi_protocol.results import saved_cases
from poqi_common import fileio

writes = []

def flush_file(descriptor):
    writes.append(descriptor)
    if len(writes) == 5:
        os.ftruncate(descriptor, 100)
        os.kill(os.getpid(), signal.SIGKILL)

fileio.flush_file, saved_cases.SECONDS_BETWEEN_FILES = flush_file, 0
main(sys.argv[1:])
"""


@pytest.mark.slow  # Starts another program.
def test_a_kill_during_a_write_loses_only_that_case(tmp_path, capsys) -> None:
    words = ["check", *SMALL.split(), "--workers", "1", "--save", str(tmp_path), "--json"]
    killed = subprocess.run([sys.executable, "-c", KILLED_IN_A_WRITE, *words], check=False)
    assert killed.returncode == -signal.SIGKILL
    assert 100 in [file.stat().st_size for file in tmp_path.iterdir()]
    main(words)
    out, err = capsys.readouterr()
    assert "damaged" not in err
    assert json.loads(out)["notes"][-1].startswith("found 3 finished cases")
    verdicts = [(one["property"], one["description"]) for one in json.loads(out)["results"]]
    assert verdicts == [(one["property"], one["description"]) for one in report(SMALL)["results"]]
