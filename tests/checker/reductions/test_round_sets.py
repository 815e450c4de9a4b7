"""The judge of written edits reaches what a search of single states reaches, in tiny cases."""

import inspect
from collections import Counter
from dataclasses import replace
from itertools import count
from random import Random

import pytest

from poqi_checker.instance import Instance
from poqi_core.protocols import published
from poqi_core.readings import PAPER
from poqi_core.runs.faults_and_networks import CRASH, FAULTS, SILENCE
from tests.checker.helpers.edit_trials import reach_plainly
from tests.checker.helpers.edited_functions import edit
from tests.checker.helpers.plain_rounds import PlainRounds
from tests.checker.helpers.round_sets import Reached, TooLargeError, reach_by_round_sets
from tests.checker.helpers.written_edits import VOTE, applied, write_edits
from tests.checker.reductions.test_plain_search_in_rounds import TIMERS, case_of, draw_case
from tests.soaking import scaled, seed_range


def compare(case: Instance, most: int = 20_000) -> Reached | None:
    """Assert that the three searches agree; return None if ``case`` has too many states."""
    single = PlainRounds(case, most)
    if not single.complete:
        return None
    reached = Reached(single.records, single.stuck, single.is_cut)
    assert reach_by_round_sets(case) == reached, case
    assert reach_plainly(case) == reached, case
    return reached


def test_a_run_is_cut_if_only_some_nodes_leave_the_bounds() -> None:
    # A crashed node is never cut.
    assert compare(case_of("?AA", replace(PAPER, timeout="vote"), 1, fault=CRASH, views=1)).is_cut
    assert not compare(case_of("AA?", faults=1, fault=SILENCE, views=1)).is_cut


@pytest.mark.slow
def test_a_lie_that_is_only_answered_is_tried(monkeypatch) -> None:
    case = case_of("BB?", faults=1, views=1, adversary_labels=1)
    before = compare(case)
    edit(monkeypatch, published, "on_prediction", "Reason.NOT_FOR_THIS_NODE", f"node.send({VOTE})")
    assert compare(case).records > before.records


@pytest.mark.slow
def test_a_lie_that_is_only_recorded_gives_runs_without_end(monkeypatch) -> None:
    recorded = "return node.emit(Conflicted(0, 0))"
    edit(monkeypatch, published, "on_view_change", "return Reason.NOT_A_VALIDATOR", recorded)
    case = case_of("?A", views=1, adversary_labels=1)
    assert any(len(record.conflicts) > 1 for (record,) in PlainRounds(case, 200).records)
    with pytest.raises(TooLargeError):
        reach_by_round_sets(case, most=5_000)


@pytest.mark.slow
def test_a_timeout_that_only_sends_expires_if_that_is_news(monkeypatch) -> None:
    edit(monkeypatch, published, "_vote_against_primary", "node.send(vote,", "dict(vote=vote,")
    edit(monkeypatch, published, "on_time_out", "Reason.DUPLICATE", f"node.send({VOTE})")
    assert compare(case_of("?AA", TIMERS, 1, fault=SILENCE, views=1)).is_cut
    assert compare(case_of("?A?", TIMERS, 1, fault=SILENCE, views=1)).stuck


@pytest.mark.slow
@pytest.mark.parametrize("fault", FAULTS.values(), ids=FAULTS)
def test_drawn_cases_and_readings(fault) -> None:
    seeds, met = seed_range(ci=2, soak=150), Counter()
    for seed in count(seeds.start):
        case = draw_case(Random(f"judge {fault.name} {seed}"), fault)
        if reached := compare(case, scaled(ci=700, soak=4_000)):
            met.update(cases=1, cut=reached.is_cut, uncut=not reached.is_cut)
        if met["cases"] >= len(seeds) and met["cut"] and met["uncut"]:
            break
        assert seed < seeds.start + 100 * len(seeds), met


@pytest.mark.slow
def test_drawn_edits() -> None:
    edits, met = list(write_edits(inspect.getsource(published))), Counter()
    cases = [
        case_of("?B", TIMERS, views=2, adversary_labels=1),
        case_of("AA?", TIMERS, 1, views=1, fault=SILENCE),
        case_of("BB?", faults=1, views=1, adversary_labels=1),
    ]
    for seed in seed_range(ci=2, soak=200):
        with applied(Random(seed).choice(edits)):
            for case in cases:
                try:
                    PlainRounds(case, 800)
                except AssertionError, IndexError:  # A rule raises, since its guard is gone.
                    continue
                met[compare(case, 800) is not None] += 1
    assert met[True] > met[False]
