"""Tests of the output of ``poqi show``, ``blame``, ``trace replay`` and ``trace shrink``."""

import io
import json
import subprocess
import sys
from dataclasses import replace
from fractions import Fraction
from pathlib import Path

import pytest

import poqi_traces
from poqi.main import main
from poqi_common.file_kinds import sealed
from poqi_core.config import Config
from poqi_core.messages.events import Received, Sample
from poqi_core.messages.message_types import Commit, ViewChange
from poqi_core.messages.prediction import Batch
from poqi_core.readings import HARDENED, PAPER
from poqi_core.runs.possible_events import Execution
from poqi_core.runs.run import Delivery, Run

GOLDEN = Path(__file__).parents[2] / "traces" / "golden"
TRACE = GOLDEN / "forged_final.itf.json"


def edited(tmp_path: Path, old: str, new: str) -> Path:
    text = TRACE.read_text(encoding="utf-8")
    assert old in text
    path = tmp_path / "edited.itf.json"
    path.write_text(text.replace(old, new), encoding="utf-8")
    return path


@pytest.fixture
def harmless_run(tmp_path: Path) -> str:
    """Return the path of a trace in which node 1 votes against the primary, and then commits."""
    deliveries = (
        Delivery(3, Sample(0, 0)),
        Delivery(3, Received(1, ViewChange(1, 1, True, Fraction(0)))),
        Delivery(3, Received(1, Commit(1, 0, 0, 0, Fraction(0)))),
    )
    config = Config(4, 1, PAPER, samples=1)
    run = Run(config, "asynchronous", 0, (0, 3), ({0: 0, 3: 0},), deliveries)
    path = tmp_path / "walk.itf.json"
    path.write_text(poqi_traces.write(poqi_traces.record(run, None)), encoding="utf-8")
    return str(path)


@pytest.mark.parametrize("command", ["trace shrink", "explore"])
def test_replay_refuses_a_trace_that_departs_from_the_core(
    command: str,
    tmp_path: Path,
    monkeypatch: pytest.MonkeyPatch,
    capsys: pytest.CaptureFixture[str],
) -> None:
    monkeypatch.chdir(tmp_path)
    path = edited(tmp_path, '"check_final": "no"', '"check_final": "yes"')
    assert main([*command.split(), str(path)]) == 1
    out, err = capsys.readouterr()
    assert out == ""
    assert f"{path} differs from the protocol at step 5: " in err
    assert err.count("\n") == 1
    assert list(tmp_path.iterdir()) == [path], "nothing is made of it"


@pytest.mark.slow_after_first
@pytest.mark.parametrize(
    "command", ["show", "show --json", "show --html -", "show --svg -", "blame", "blame --json"]
)
def test_show_describes_a_trace_that_departs_from_the_core(
    command: str, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    path = edited(tmp_path, '"check_final": "no"', '"check_final": "yes"')
    assert main([*command.split(), str(path)]) == 0
    out = capsys.readouterr().out
    if "--json" in command:
        assert json.loads(out)["departure"]["step"] == 5
    else:
        assert "acts differently from step 5 on" in out.replace("\u00a0", " ")


class TestShow:
    @pytest.mark.slow
    def test_a_trace_is_shown_to_a_person(
        self, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
    ) -> None:
        """The output is coloured if it goes to a terminal with colours enabled."""
        monkeypatch.delenv("COLUMNS", raising=False)
        monkeypatch.delenv("NO_COLOR", raising=False)
        plain = (GOLDEN / "forged_final.txt").read_text(encoding="utf-8")
        assert main(["show", str(TRACE)]) == 0
        assert capsys.readouterr().out == plain
        monkeypatch.setattr("sys.stdout.isatty", lambda: True)
        assert main(["show", str(TRACE)]) == 0
        painted = capsys.readouterr().out
        assert "\x1b[31m   3  node 0 (Byzantine) -> node 1: pre-prepare A, view 0\x1b[0m" in painted
        for sequence in ("\x1b[31m", "\x1b[1m", "\x1b[2m", "\x1b[0m"):
            painted = painted.replace(sequence, "")
        assert painted == plain
        monkeypatch.setenv("NO_COLOR", "1")
        assert main(["show", str(TRACE)]) == 0
        assert capsys.readouterr().out == plain

    def test_scope_and_command_are_shown_where_they_are_known(
        self, tmp_path: Path, capsys: pytest.CaptureFixture[str]
    ) -> None:
        path = edited(tmp_path, '"scope": ""', '"scope": "Checked for one sample."')
        text = path.read_text(encoding="utf-8")
        path.write_text(text.replace('"command": ""', '"command": "poqi check -n 4"'))
        assert main(["show", str(path)]) == 0
        out = capsys.readouterr().out
        assert "  found by    poqi check -n 4 --samples 1 --network asynchronous\n" in out
        assert "\n\nChecked for one sample.\n\n   1  " in out

    @pytest.mark.slow
    @pytest.mark.parametrize("labels", [(0, 0, 0, 0), (0, 1, 2, 3)])
    def test_a_large_batch_is_told_in_few_lines(self, labels: tuple[int, ...]) -> None:
        """A batch of 50 inputs is summarised, without repeating each step for every input.

        The test covers a batch in which all inputs get a label, and one in which none does.
        """
        many, nodes = 50, range(4)
        predicted = (dict(enumerate(labels)),) * many
        run = Run(Config(4, 1, HARDENED), "asynchronous", 0, (*nodes,), predicted, ())
        execution = Execution(run)
        deliveries = [Delivery(node, Sample(0, Batch(0, (labels[node],) * many))) for node in nodes]
        for delivery in deliveries:
            execution.perform(delivery)
        while heard := next(
            (step for step in execution.honest_steps() if isinstance(step.event, Received)), None
        ):
            execution.perform(heard)
            deliveries.append(heard)
        assert all(state.sample >= many for state in execution.states.values())
        trace = poqi_traces.record(replace(run, deliveries=tuple(deliveries)), None)
        assert len(poqi_traces.show(trace).splitlines()) < 250

    def test_json_has_every_step(self, capsys: pytest.CaptureFixture[str]) -> None:
        assert main(["show", "--json", str(TRACE)]) == 0
        told = json.loads(capsys.readouterr().out)
        assert [step["number"] for step in told["steps"] if not step["needed"]] == [10]
        assert told["steps"][10] == {
            "number": 11,
            "round": 0,
            "node": 2,
            "byzantine": 0,
            "what": "node 0 (Byzantine) -> node 2: commit A with final decision C, view 0",
            "changes": [
                "DECIDES C for sample 0 on a quorum of commits (3)",
                "has finished its last sample",
                "reward of node 0: 1 -> 2",
            ],
            "sent": [],
            "needed": True,
        }
        assert told["reason"] == (
            "node 2 decided label C for sample 0, which no honest node predicted"
        )

    @pytest.mark.slow  # Runs a search.
    def test_a_page_and_a_picture_are_written(
        self, tmp_path: Path, capsys: pytest.CaptureFixture[str]
    ) -> None:
        trace = poqi_traces.read(TRACE)
        for option, draw in (("--html", poqi_traces.html), ("--svg", poqi_traces.svg)):
            for more in ([], ["--all"]):
                path = tmp_path / option
                assert main(["show", option, str(path), *more, str(TRACE)]) == 0
                assert path.read_bytes() == sealed(draw(trace, everything=bool(more)).encode())
                assert capsys.readouterr().out.endswith(f"11 steps; drawn in {path}\n")
        assert main(["show", "--html", str(tmp_path / "no" / "out.html"), str(TRACE)]) == 2
        assert capsys.readouterr().err.startswith("poqi show: cannot write ")


class TestBlame:
    def test_who_lied_is_named_with_the_messages_that_prove_it(
        self, harmless_run: str, capsys: pytest.CaptureFixture[str]
    ) -> None:
        assert main(["blame", harmless_run]) == 0
        assert capsys.readouterr().out == (
            "this run convicts node 1\n"
            "\n"
            "node 1 agreed with the primary and voted against it in one view "
            "(vote-against-own-agreement)\n"
            "  step   2  view-change against the primary of view 0 -> node 3\n"
            "  step   3  commit A, view 0 -> node 3\n"
            "\n"
            "Node 2 sent nothing, and a slow network looks the same.\n"
            "\n"
            "It is proof only if every message is signed, which the paper leaves open.\n"
        )
        assert main(["blame", "--json", harmless_run]) == 0
        told = json.loads(capsys.readouterr().out)
        assert (told["faulty"], told["accused"]) == ([1, 2], [1])
        assert told["proofs"][0]["misbehaviour"] == "vote-against-own-agreement"
        assert told["proofs"][0]["messages"][1] == {"step": 3, "message": "commit A, view 0"}

    def test_where_nobody_is_convicted_the_protocol_is_at_fault(
        self, capsys: pytest.CaptureFixture[str]
    ) -> None:
        assert main(["blame", str(GOLDEN / "two_words_with_vectors.itf.json")]) == 0
        assert capsys.readouterr().out == (
            "this violation of agreement convicts nobody\n"
            "Node 0 lied: it conveyed two different decisions in one view.  These readings do not "
            "prove it, as an honest node may do the same unless stop_after_decision = yes.\n"
            "So the protocol is at fault.\n"
        )


class TestReplay:
    def test_a_violation_is_confirmed_with_the_conjunct_that_broke(
        self, capsys: pytest.CaptureFixture[str]
    ) -> None:
        assert main(["trace", "replay", str(TRACE)]) == 0
        assert capsys.readouterr().out == (
            f"{TRACE}: the protocol takes the same 11 steps\n"
            "decided-validity is violated: "
            "node 2 decided label C for sample 0, which no honest node predicted\n"
        )

    def test_a_run_without_a_violation_claims_nothing(
        self, harmless_run: str, capsys: pytest.CaptureFixture[str]
    ) -> None:
        assert main(["trace", "replay", harmless_run]) == 0
        assert "the trace shows no violation" in capsys.readouterr().out

    def test_an_edited_file_departs_at_a_step(
        self, tmp_path: Path, capsys: pytest.CaptureFixture[str]
    ) -> None:
        path = edited(tmp_path, '"senders": {"#bigint": "6"}', '"senders": {"#bigint": "14"}')
        assert main(["trace", "replay", str(path)]) == 0
        assert capsys.readouterr().out == (
            f"{path} differs from the protocol at step 9: "
            "the field log.commits[0].senders in the state of node 2 "
            "is 14 in the file and 6 in the replay\n"
            "the run still violates decided-validity, after 11 steps\n"
            "node 2 decided label C for sample 0, which no honest node predicted\n"
            "it was edited, or the protocol has changed since it was recorded\n"
        )

    def test_the_standard_input_is_a_file_as_well(
        self, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
    ) -> None:
        monkeypatch.setattr(sys, "stdin", io.TextIOWrapper(io.BytesIO(TRACE.read_bytes())))
        assert main(["trace", "replay", "-"]) == 0
        assert capsys.readouterr().out.startswith("-: the protocol takes the same 11 steps\n")
        monkeypatch.setattr(sys, "stdin", io.TextIOWrapper(io.BytesIO(b"[")))
        assert main(["trace", "replay", "-"]) == 2
        assert "the standard input is not a trace" in capsys.readouterr().err

    @pytest.mark.slow  # Starts other programs.
    def test_a_name_that_the_terminal_cannot_show_is_escaped(self, tmp_path: Path) -> None:
        path = tmp_path / "\udcff.itf.json"
        try:
            path.write_bytes(TRACE.read_bytes())
        except OSError, UnicodeError:
            pytest.skip("the file system takes no such name")
        command = [sys.executable, "-m", "poqi", "trace", "replay", str(path)]
        assert (
            b"\\udcff.itf.json: the protocol" in subprocess.run(command, capture_output=True).stdout
        )


class TestShrink:
    @pytest.mark.slow  # Runs a search.
    def test_what_is_left_is_written_and_shrinking_it_changes_nothing(
        self, tmp_path: Path, capsys: pytest.CaptureFixture[str]
    ) -> None:
        short, again = tmp_path / "short.itf.json", tmp_path / "again.itf.json"
        assert main(["trace", "shrink", str(TRACE), "-o", str(short)]) == 0
        assert capsys.readouterr().out == (
            f"{TRACE}: decided-validity is violated in 10 steps instead of 11\n"
        )
        assert main(["trace", "replay", str(short)]) == 0
        assert main(["trace", "shrink", str(short), "-o", str(again)]) == 0
        assert again.read_bytes() == short.read_bytes()
        capsys.readouterr()
        assert main(["trace", "shrink", str(TRACE)]) == 0
        out, err = capsys.readouterr()
        assert out == short.read_text(encoding="utf-8")
        assert "in 10 steps instead of 11" in err

    def test_a_run_without_a_violation_cannot_be_shrunk(
        self, harmless_run: str, capsys: pytest.CaptureFixture[str]
    ) -> None:
        assert main(["trace", "shrink", harmless_run]) == 2
        assert "cannot be shrunk: the trace shows no violation" in capsys.readouterr().err
