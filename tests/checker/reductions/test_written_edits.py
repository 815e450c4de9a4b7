"""Under each edit that a program writes, the checker agrees with an independent search.

The plain search reaches the same records, and no method lets a property hold that the other search
violates.  That search has the checker's lists of lies and timers, so the edits that outdate these
have another judge.  CI tries a seeded sample of the edits, and the soak tries all.
"""

import inspect
from collections.abc import Callable, Sequence
from pathlib import Path
from random import Random
from tempfile import TemporaryDirectory

import pytest

from poqi_checker.poqi_protocol.adversary import byzantine
from poqi_checker.poqi_protocol.all_nodes.node_events import NodeEvents
from poqi_checker.poqi_protocol.plain_search_in_rounds import engine as plain_engine
from poqi_checker.poqi_protocol.planner import read_fields, searches
from poqi_core.properties import property_named
from poqi_core.protocols import published
from tests.checker.helpers import edit_trials, list_trials
from tests.checker.helpers.added_parts import copy_with_added_parts
from tests.checker.helpers.echo_repair import copy_with_repair
from tests.checker.helpers.edit_trials import (
    DIFFERING,
    NOT_FINISHED,
    SAME,
    SMALL,
    list_edits_of_repair,
    list_holding,
    run_with_repair,
    try_case,
    try_edit,
    worst_outcome,
)
from tests.checker.helpers.written_edits import KINDS, KINDS_BEYOND_LISTS, Edit, write_edits
from tests.soaking import scaled

pytestmark = pytest.mark.slow

EDITS = {edit.name: edit for edit in write_edits(inspect.getsource(published))}


def _list_kinds(edits: Sequence[Edit]) -> list[str]:
    return [kind for kind in KINDS | KINDS_BEYOND_LISTS if any(one.kind == kind for one in edits)]


def draw_names(edits: Sequence[Edit], count: int) -> list[str]:
    """Return the names of ``count`` edits of different kinds; in a soak, of all edits."""
    kinds = ([edit.name for edit in edits if edit.kind == kind] for kind in _list_kinds(edits))
    drawn = [Random(0).choice(names) for names in kinds]
    return scaled(ci=Random(0).sample(drawn, count), soak=[edit.name for edit in edits])


def read_rules(copy_core: Callable[[Path], None]) -> str:
    with TemporaryDirectory() as folder:
        copy_core(Path(folder))
        return Path(folder, "poqi_core", "protocols", "published.py").read_text(encoding="utf-8")


@pytest.mark.parametrize("name", draw_names(list(EDITS.values()), 4))
def test_an_edit_of_the_published_rules(name: str) -> None:
    trials = try_edit(EDITS[name])
    assert worst_outcome(trials) != DIFFERING, trials


@pytest.mark.parametrize("name", draw_names(list_edits_of_repair(read_rules(copy_with_repair)), 2))
def test_an_edit_of_a_repair_with_new_messages(name: str, tmp_path: Path) -> None:
    copy_with_repair(tmp_path)
    ended = run_with_repair(tmp_path, "-m", edit_trials.__name__, name, capture_output=True)
    assert ended.returncode == 0, ended.stdout + ended.stderr
    assert ended.stdout.startswith(name)


@pytest.mark.parametrize(
    "name", draw_names(list_trials.list_edits(read_rules(copy_with_added_parts)), 3)
)
def test_an_edit_that_outdates_a_list_of_lies_or_timers(name: str, tmp_path: Path) -> None:
    copy_with_added_parts(tmp_path)
    ended = run_with_repair(tmp_path, "-m", list_trials.__name__, name, capture_output=True)
    assert ended.returncode == 0, ended.stdout + ended.stderr
    assert ended.stdout.startswith(name)
    assert NOT_FINISHED not in ended.stdout


def test_a_field_that_is_not_watched_is_noticed(monkeypatch) -> None:
    edits = list_trials.list_edits(inspect.getsource(published))
    edit = next(one for one in edits if one.name == "on_commit:ignored-field:1:obeys-reward")
    monkeypatch.setattr(read_fields, "list_open_fields", lambda _: {})
    assert "agreement holds by the plain search" in list_trials.try_edit(edit).faults


def test_a_search_that_drops_answered_lies_is_noticed(monkeypatch) -> None:
    edit, lies = EDITS["on_view_change:answers:1"], NodeEvents.lies
    assert worst_outcome(try_edit(edit, SMALL[1:2], ())) == SAME

    def list_changing(events, state, signed):
        return (lie for lie in lies(events, state, signed) if events.rules.changes(state, lie))

    monkeypatch.setattr(NodeEvents, "lies", list_changing)
    (trial,) = try_edit(edit, SMALL[1:2], ())
    assert (trial.outcome, "the plain search lacks" in trial.why) == (DIFFERING, True)


def test_a_search_that_renames_labels_is_noticed(monkeypatch) -> None:
    edit = EDITS["_count_commit:by-order:1:lowest"]
    assert worst_outcome(try_edit(edit, SMALL[:1], ())) == SAME
    monkeypatch.setattr(searches, "with_true_symmetry", lambda question: question)
    _, trial = try_edit(edit, SMALL[:1], ())
    assert "unanimity holds by the plain search" in trial.why


def test_a_search_without_accepted_abstentions_is_noticed(monkeypatch) -> None:
    edit = EDITS["on_commit:accepts:1:obeys-final--1"]
    assert worst_outcome(try_edit(edit, SMALL[:1], ())) == SAME
    monkeypatch.setattr(byzantine, "list_lies_without_labels", lambda *_: [])
    (trial,) = try_edit(edit, SMALL[:1], ())
    assert (trial.outcome, "the plain search lacks" in trial.why) == (DIFFERING, True)


def test_a_false_holds_is_noticed(monkeypatch) -> None:
    assert try_case(SMALL[0]).outcome == SAME
    monkeypatch.setattr(plain_engine, "list_violations", lambda *_: ())
    trial = try_case(SMALL[0])
    assert (trial.outcome, "termination holds" in trial.why) == (DIFFERING, True)


def test_each_method_is_asked() -> None:
    holding = list_holding(SMALL[0], [property_named("integrity")])
    assert len(set(holding)) == 8
