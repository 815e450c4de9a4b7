"""Commands never overwrite a user's file, an input or a trace, and ``-`` is a standard stream."""

import argparse
import os
import shutil
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

import pytest

import poqi_common.output
from poqi.commands import COMMANDS, module_of
from poqi.main import main
from poqi_common.errors import CommandError
from poqi_common.file_kinds import MARK, FileKind
from poqi_common.output import check_writable, protecting, write_result

GROUP = "-n 4 -f 1 --network asynchronous"
CHECK = f"check {GROUP} --predictions ?AAB --views 1".split()
CHECK += ["--reading", "check_final=no", "--property", "decided-validity"]
SIMULATE = f"simulate {GROUP} --samples 1 --runs 4 --seed 1".split()
STORED = Path(__file__).parents[2] / "traces/golden/forged_final.itf.json"
LABELS = "sample,agreed_label,decided_by\n0,{},consensus\n"
Capture = pytest.CaptureFixture[str]


@pytest.fixture
def trace(tmp_path: Path) -> str:
    path = tmp_path / "out.itf.json"
    assert main([*CHECK, "--trace", str(path)]) == 1
    return str(path)


@pytest.mark.slow  # Starts worker processes.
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


@pytest.mark.slow
def test_an_answer_whose_file_cannot_be_written_is_printed(capsys: Capture) -> None:
    assert main([*CHECK, "--trace", "/dev/full"]) == 4
    printed = capsys.readouterr()
    assert "decided-validity  violated" in printed.out
    assert printed.err == "poqi check: cannot write /dev/full: No space left on device\n"


@pytest.mark.slow  # Runs a search.
def test_an_earlier_counterexample_is_called_that(trace: str, capsys: Capture) -> None:
    holds = [word.replace("?AAB", "AAAA") for word in CHECK]
    assert main([*holds, "--trace", trace]) == 0
    assert "no counterexample was found; " in capsys.readouterr().err


@pytest.mark.slow  # Starts other programs.
@pytest.mark.parametrize("closed", [">&-", "2>&-"])
def test_a_verdict_needs_no_open_streams(closed: str) -> None:
    command = f'"{sys.executable}" -m poqi {" ".join(CHECK)} {closed}'.replace("?", "\\?")
    ran = subprocess.run(command, shell=True, capture_output=True, text=True)
    assert ran.returncode == 1
    assert "error" not in ran.stderr


@pytest.mark.slow  # Starts other programs.
def test_a_trace_file_can_be_a_standard_stream() -> None:
    def poqi(*arguments: str, given: bytes = b"") -> subprocess.CompletedProcess[bytes]:
        command = [sys.executable, "-m", "poqi", *arguments]
        return subprocess.run(command, input=given, capture_output=True, check=False)

    checked = poqi(*CHECK, "--trace", "-")
    assert b"decided-validity  violated" in checked.stderr
    shrunk = poqi("trace", "shrink", "-", given=checked.stdout)
    for reader in (["trace", "replay"], ["blame"], ["show"]):
        assert poqi(*reader, "-", given=shrunk.stdout).returncode == 0
    assert poqi("show", "--svg", "-", "-", given=checked.stdout).stdout.startswith(b"<svg")


READ_ONLY = {"--inputs", "--outputs", "--labels", "--sample-names", "--known", "--weights"}
READ_ONLY |= {"--since", "--file", "--input", "--member", "--proof"}
"""The options whose files are only read.  Every other option for a file is taken to write it."""

NEEDED = {
    "certify": "-f 1",
    "certify --trace": "-f 1 --witness 0",
    "check": "-n 4 -f 1",
    "cluster audit": "lab",
    "cluster classify": "lab --text good",
    "cluster history": "lab",
    "cluster prove": "lab.cert --cluster lab",
    "evaluate --trace": "--explain 0",
    "paper outputs": "--weights a.safetensors",
    "paper train": "--network resnet20",
    "show": "run.itf.json",
    "simulate": "-n 4 -f 1",
    "trace shrink": "run.itf.json",
}
"""A command, or a command with an option -> the other words that it needs."""

ENDINGS = (".json", ".html", ".csv", ".npz")
"""Endings of file names, of which each option accepts one."""


def file_options(name: str) -> list[str]:
    """Return the options of a command that name a file, and not a folder."""
    parser = argparse.ArgumentParser()
    module_of(name).configure(parser)
    return [
        action.option_strings[-1]
        for action in parser._actions
        if action.option_strings
        and action.type is Path
        and action.metavar not in ("DIR", "FOLDER", "CLUSTER")
    ]


def writers() -> Iterator[tuple[str, str, list[str]]]:
    """Yield ``(command, option, words)`` for each output; its file follows the words."""
    for name in COMMANDS:
        for option in sorted({*file_options(name)} - READ_ONLY):
            needed = NEEDED.get(f"{name} {option}", NEEDED.get(name, ""))
            yield name, option, [*name.split(), *needed.split(), option]
    yield "cluster backup", "FILE", ["cluster", "backup", "lab"]


def writes_a_trace(name: str, option: str) -> bool:
    return option == "--trace" or name == "trace shrink"


def is_refused(commands: list[list[str]], reason: str, capsys: Capture) -> bool:
    """Return whether a command is refused for ``reason``; those before it may fail for another."""
    for command in commands:
        status, printed = main(command), capsys.readouterr()
        assert (status, printed.out) == (2, ""), command
        if reason in printed.err:
            return True
    return False


@pytest.fixture
def recorded(tmp_path: Path, monkeypatch) -> bytes:
    """Return the content of the trace ``run.itf.json`` in the working folder."""
    monkeypatch.chdir(tmp_path)
    return Path(shutil.copy(STORED, "run.itf.json")).read_bytes()


def test_no_option_replaces_a_trace_by_another_kind_of_file(recorded: bytes, capsys) -> None:
    files = [Path(shutil.copy("run.itf.json", f"kept{ending}")) for ending in ENDINGS]
    tried = [*writers()]
    assert {("show", "--svg"), ("experiment", "--save")} <= {one[:2] for one in tried}
    for name, option, words in tried:
        if not writes_a_trace(name, option) and name != "paper train":  # That one only reads it.
            assert is_refused([[*words, str(file)] for file in files], "is a trace", capsys), words
    assert {file.read_bytes() for file in files} == {recorded}


@pytest.mark.slow
def test_every_option_for_a_trace_replaces_a_trace(recorded: bytes, monkeypatch, capsys) -> None:
    """Each command is stopped as soon as it has accepted the file."""
    check = poqi_common.output.find_addition

    def stop(*arguments) -> None:
        assert check(*arguments) is None
        raise CommandError("the file was accepted")

    monkeypatch.setattr(poqi_common.output, "find_addition", stop)
    for name, option, words in writers():
        if writes_a_trace(name, option) and name != "compare":
            assert main([*words, "run.itf.json"]) == 2
            assert "the file was accepted" in capsys.readouterr().err, words


@pytest.mark.slow
def test_no_option_replaces_an_input(recorded: bytes, capsys) -> None:
    """The inputs have PoQI's mark, as a table of agreed labels has that serves as true labels."""
    files = [Path(f"input{ending}") for ending in ENDINGS]
    for file in files:
        file.write_text(MARK)
    for name, _, words in writers():
        for reader in sorted({*file_options(name)} & READ_ONLY):
            if (words[-1], reader) == ("--html", "--outputs"):
                continue  # A page is never read as a model.
            commands = [[*words, str(file), reader, str(file)] for file in files]
            assert is_refused(commands, "the command also reads", capsys), (words, reader)
    assert {file.read_text() for file in files} == {MARK}


def test_a_file_is_known_under_any_path(recorded: bytes, capsys: Capture) -> None:
    (labels := Path("labels.csv")).write_text(MARK)
    Path("inner").mkdir()
    Path("soft.csv").symlink_to(labels)
    Path("hard.csv").hardlink_to(labels)
    for path in str(labels.resolve()), "inner/../labels.csv", "soft.csv", "hard.csv":
        command = ["evaluate", f"--labels={labels}", "--save-labels", path]
        assert is_refused([command], "the command also reads", capsys), path
    assert labels.read_text() == MARK


def test_a_trace_or_a_backup_replaces_no_other_file_in_a_folder_of_inputs(recorded, capsys) -> None:
    Path("lab").mkdir()
    (kept := Path("lab/kept.csv")).write_text(MARK)
    for command in "certify -f 1 --witness 0 --outputs lab --trace", "cluster backup lab":
        assert main([*command.split(), str(kept)]) == 2
        assert "in a folder that the command reads" in capsys.readouterr().err
    assert kept.read_text() == MARK


def test_two_outputs_never_share_a_file(recorded: bytes, capsys) -> None:
    Path("link.html").symlink_to("new.html")
    command = ["show", "run.itf.json", "--svg", "link.html", "--html", "new.html"]
    assert is_refused([command], "also reads or writes it", capsys)
    assert not Path("new.html").exists()


@pytest.mark.slow
def test_a_trace_can_be_shortened_in_place(trace: str) -> None:
    assert main(["trace", "shrink", trace, "-o", trace]) == 0
    assert main(["trace", "replay", trace]) == 0


def test_a_file_is_protected_only_while_its_command_runs(recorded: bytes) -> None:
    (labels := Path("labels.csv")).write_text(LABELS.format("old"))
    with protecting([labels, labels]), pytest.raises(CommandError, match="also reads"):
        write_result(labels, LABELS.format("new"))
    write_result(labels, LABELS.format("new"))
    assert labels.read_text() == LABELS.format("new")


def test_a_file_that_appears_during_a_command_is_not_replaced(recorded: bytes) -> None:
    check_writable(report := Path("report.html"))
    shutil.copy("run.itf.json", report)
    with pytest.raises(CommandError, match="is a trace"):
        write_result(report, MARK)
    assert report.read_bytes() == recorded


def test_a_folder_of_inputs_takes_a_new_trace_and_a_report_again(recorded: bytes) -> None:
    (folder := Path("lab")).mkdir()
    with protecting([folder]):
        write_result(folder / "new.json", recorded)
        for text in "first", "second":
            write_result(folder / "labels.csv", LABELS.format(text))
    assert (folder / "new.json").read_bytes() == recorded
    assert (folder / "labels.csv").read_text() == LABELS.format("second")


def test_nothing_is_lost_in_a_device_that_is_named_twice() -> None:
    with protecting([null := Path(os.devnull), null]):
        check_writable(null, FileKind.BACKUP)


def test_an_empty_file_takes_a_result_unless_it_is_an_input(recorded: bytes) -> None:
    (empty := Path("empty")).touch()
    with protecting([empty, empty]), pytest.raises(CommandError, match="also reads"):
        write_result(empty, recorded)
    with protecting([Path()]):
        with pytest.raises(CommandError, match="in a folder"):
            check_writable(empty, FileKind.BACKUP)
        for content in recorded, b"report":
            empty.write_bytes(b"")
            write_result(empty, content)
            assert empty.read_bytes() == content


@pytest.mark.slow
def test_redirected_standard_output_gets_the_result_after_what_it_has(recorded, capfd) -> None:
    assert main(["show", "run.itf.json", "--svg", "run.svg"]) == 0
    for name in "/dev/stdout", "/dev/fd/1":
        capfd.readouterr()
        print("earlier")
        assert main(["show", "run.itf.json", "--svg", name]) == 0
        assert capfd.readouterr().out == "earlier\n" + Path("run.svg").read_text()
        assert main(["show", "run.itf.json", "--svg", name, "--html", "-"]) == 2
