"""Commands never overwrite a file that PoQI did not write, and ``-`` means a standard stream."""

import os
import subprocess
import sys
from pathlib import Path

import pytest

from poqi.main import main

CHECK = ["check", "-n", "4", "-f", "1", "--predictions", "?AAB", "--views", "1"]
CHECK += ["--reading", "check_final=no", "--property", "decided-validity"]
SIMULATE = ["simulate", "-n", "4", "-f", "1", "--runs", "4", "--seed", "1"]
Capture = pytest.CaptureFixture[str]


@pytest.fixture
def trace(tmp_path: Path) -> str:
    path = tmp_path / "out.itf.json"
    assert main([*CHECK, "--trace", str(path)]) == 1
    return str(path)


def test_a_command_replaces_its_own_output_and_no_other_file(
    tmp_path: Path, trace: str, capsys: Capture
) -> None:
    """A command can replace its own earlier output, but not a file with the user's notes.

    The new file has the usual permissions, which the umask sets.
    """
    before = os.umask(0o027)
    for command, option in (
        (CHECK, "--trace"),
        (SIMULATE, "--trace"),
        (["trace", "shrink", trace], "--output"),
        (["show", trace], "--html"),
        (["show", trace], "--svg"),
        (["show", trace], "--png"),
        (["evaluate", "--samples", "10"], "--save-labels"),
    ):
        path = tmp_path / "written"
        path.unlink(missing_ok=True)
        first = main([*command, option, str(path)])
        assert main([*command, option, str(path)]) == first
        assert path.stat().st_mode & 0o777 == 0o640
        path.write_text("my own notes on PoQI")
        assert main([*command, option, str(path)]) == 2
        assert "overwrites only its own traces and reports" in capsys.readouterr().err
        assert path.read_text() == "my own notes on PoQI"
    os.umask(before)


def test_an_answer_whose_file_cannot_be_written_is_printed(capsys: Capture) -> None:
    assert main([*CHECK, "--trace", "/dev/full"]) == 4
    printed = capsys.readouterr()
    assert "decided-validity  violated" in printed.out
    assert printed.err == "poqi check: cannot write /dev/full: No space left on device\n"


def test_an_earlier_counterexample_is_called_that(trace: str, capsys: Capture) -> None:
    holds = [word.replace("?AAB", "AAAA") for word in CHECK]
    assert main([*holds, "--trace", trace]) == 0
    assert "no counterexample was found; " in capsys.readouterr().err


@pytest.mark.parametrize("closed", [">&-", "2>&-"])
def test_a_verdict_needs_no_open_streams(closed: str) -> None:
    command = f'"{sys.executable}" -m poqi {" ".join(CHECK)} {closed}'.replace("?", "\\?")
    ran = subprocess.run(command, shell=True, capture_output=True, text=True)
    assert ran.returncode == 1
    assert "error" not in ran.stderr


def test_a_trace_file_can_be_a_standard_stream() -> None:
    def poqi(*arguments: str, given: bytes = b"") -> "subprocess.CompletedProcess[bytes]":
        command = [sys.executable, "-m", "poqi", *arguments]
        return subprocess.run(command, input=given, capture_output=True, check=False)

    checked = poqi(*CHECK, "--trace", "-")
    assert b"decided-validity  violated" in checked.stderr
    shrunk = poqi("trace", "shrink", "-", given=checked.stdout)
    for reader in (["trace", "replay"], ["blame"], ["show"]):
        assert poqi(*reader, "-", given=shrunk.stdout).returncode == 0
    assert poqi("show", "--svg", "-", "-", given=checked.stdout).stdout.startswith(b"<svg")
