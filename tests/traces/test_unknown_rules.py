"""A trace of edited rules is never explained by other rules."""

import json
import re
from dataclasses import replace
from html import unescape
from pathlib import Path

import pytest

import poqi_traces
from poqi.main import main
from poqi_core import Config
from poqi_core.protocols import plurality
from poqi_core.protocols.rules import Thresholds
from poqi_traces.itf.file import from_text
from poqi_traces.text.run import PLAIN
from poqi_traces.text.selection import Selection
from tests.checker.helpers.edited_functions import edit

EXAMPLES = Path(__file__).parents[2] / "traces" / "examples"
NAMES = sorted(path.name for path in EXAMPLES.glob("*.itf.json"))
FLAW = "timely-liar.itf.json"

MARKUP = r"(?s)<details><summary>What the words mean.*?</details>|<[^>]*>"
"""Tags, and the glossary, which also explains the words of the first difference."""

BY_RULES = re.compile(
    r"quorum (of|\d)|\d of \d+ (view|pre|commit|change)|primary of view \d+ and|waits for|leads\b|"
    r"reject it|and needs \d|lied, so|lied: |with most votes|; sends |^ +sends ",
    re.M,
)


def as_edited(name):
    return replace(poqi_traces.read(EXAMPLES / name), edited_rules=("protocols/rules.py",))


def show_in_every_way(trace):
    """Return all texts of a trace, without the first difference of the reader's replay."""
    node = trace.run.honest[0]
    selections = Selection(trace, node, None), Selection(trace, None, trace.steps)
    texts = [
        poqi_traces.show(trace, style=PLAIN._replace(width=10_000)),
        *(one.text(PLAIN) for one in selections),
        *(json.dumps(one.fields()) for one in selections),
        *(re.sub(MARKUP, " ", draw(trace)) for draw in (poqi_traces.svg, poqi_traces.html)),
    ]
    caveat = r"and your rules (?:act|are).*?Thresholds"
    return [re.sub(caveat, "", " ".join(unescape(text).split())) for text in texts]


@pytest.mark.slow
@pytest.mark.parametrize("name", [FLAW, *(name for name in NAMES if name != FLAW)])
def test_what_is_shown_does_not_depend_on_the_readers_rules(name, monkeypatch):
    shown = show_in_every_way(as_edited(name))
    assert "(edited)" in shown[0]
    assert not BY_RULES.search(shown[0].partition("recorded by")[2].partition("promised:")[0])
    for threshold in "quorum", "objections_needed", "evidence_size", "broadcast_rounds":
        monkeypatch.setattr(Config, threshold, 77)
    monkeypatch.setattr(Config, "primary", lambda config, view: (view + 1) % config.nodes)
    monkeypatch.setattr(Config, "leader", lambda config, sample, ballot: 2)
    assert show_in_every_way(as_edited(name)) == shown


def test_the_file_still_tells_every_step_and_decision():
    trace = as_edited(FLAW)
    text = " ".join(poqi_traces.show(trace).split())
    assert "It is a run of paper (edited), and your rules are not the same." in text
    assert "has 1 view-change vote, from node" in text
    assert len(poqi_traces.story(trace)) == trace.steps
    for record in trace.snapshots[-1].records.values():
        for sample, label in record.history:
            assert f"DECIDES {'AB'[label]} for sample {sample};" in text
    assert "Messages carry no sample number" not in text


def test_no_step_is_called_needless_or_given_a_message_that_it_may_not_have_sent():
    known = poqi_traces.story(poqi_traces.read(EXAMPLES / FLAW))
    assert any(step.sent for step in known)
    assert not all(step.needed for step in known)
    assert {(step.needed, step.sent) for step in poqi_traces.story(as_edited(FLAW))} == {(True, ())}


@pytest.mark.slow
def test_only_the_very_same_edit_explains_a_trace(monkeypatch):
    monkeypatch.setattr(Thresholds, "rejects", lambda self, votes: votes * 2 >= self.nodes)
    own = poqi_traces.record(poqi_traces.read(EXAMPLES / FLAW).run, "agreement")
    own = from_text(poqi_traces.write(own))
    assert own.digest_of_edits
    for trace in own, replace(own, digest_of_edits=""):
        assert "of 2 view-change votes" in poqi_traces.show(trace)
    assert "of 2 view-change" not in poqi_traces.show(replace(own, digest_of_edits="another"))


@pytest.mark.slow
def test_a_readers_edit_does_not_explain_a_shipped_run_that_it_would_change(monkeypatch):
    monkeypatch.setattr(Thresholds, "rejects", lambda self, votes: votes >= 3)
    text = poqi_traces.show(poqi_traces.read(EXAMPLES / FLAW))
    assert "has 1 view-change vote," in " ".join(text.split())
    assert "of 3" not in text


@pytest.mark.slow
def test_a_step_gives_no_reason_for_the_label_of_an_edited_outcome(monkeypatch):
    def tell():
        run = poqi_traces.read(EXAMPLES / "lock-none.itf.json").run
        return " ".join(poqi_traces.show(poqi_traces.record(run, None)).split())

    assert "the label with most votes" in tell()
    edit(
        monkeypatch,
        plurality,
        "plurality",
        "counts = Counter(labels)",
        "counts = Counter([*labels])",
    )
    assert re.search(r"DECIDES \w for sample 0;", tell())
    assert "most votes" not in tell()


def write_with(path, old, new, *, is_edited=True, name=FLAW):
    trace = as_edited(name) if is_edited else poqi_traces.read(EXAMPLES / name)
    text = poqi_traces.write(trace)
    assert old in text
    path.write_text(text.replace(old, new))
    return str(path)


@pytest.mark.slow
@pytest.mark.parametrize("tag", ["Commit", "Sample", "Received", "PrePrepare", "ViewChange"])
def test_a_type_that_an_edit_has_added_is_shown_as_the_file_has_it(tag, tmp_path, capsys):
    file = write_with(tmp_path / "run.itf.json", f'"tag": "{tag}"', '"tag": "Added"')
    assert main(["show", file]) == 0
    text = " ".join(capsys.readouterr().out.split())
    assert re.search(r"Added\(\w+=\d", text)
    assert "run of paper (edited)" in text
    drawings = ["--svg", str(tmp_path / "run.svg"), "--html", str(tmp_path / "run.html")]
    for options in ["--json"], ["--node", "3"], ["--node", "0"], ["--step", "20"], drawings:
        assert main(["show", file, *options]) == 0
    for command in "blame", "trace replay", "trace shrink", "trace replay --reading reward=set":
        assert main([*command.split(), file]) in (0, 1, 2), capsys.readouterr().err


def test_without_an_edit_an_unknown_type_is_damage(tmp_path, capsys):
    file = write_with(tmp_path / "run.itf.json", '"Commit"', '"Added"', is_edited=False)
    assert main(["show", file]) == 2
    assert "not a trace of PoQI" in " ".join(capsys.readouterr().err.split())


def test_states_that_cannot_be_read_are_blamed_on_the_edit(tmp_path, capsys):
    file = write_with(tmp_path / "run.itf.json", '"decided": false', '"decided": "never"')
    assert main(["show", file]) == 2
    error = " ".join(capsys.readouterr().err.split())
    assert "is a run of edited rules (protocols/rules.py); it says that agreement is vio" in error
