"""An attack within small bounds replaces one that shrinking cannot make short."""

from dataclasses import replace

import pytest

import poqi
import poqi_traces
from poqi_checker.answer import answer
from poqi_checker.budget import Budget, Limits, Resource
from poqi_checker.poqi_protocol.planner import small_bounds
from poqi_checker.poqi_protocol.planner.small_bounds import within_small_bounds
from poqi_core.readings import HARDENED
from tests.checker.helpers.partial_answers import asked
from tests.selection import as_slow
from tests.soaking import in_soak

pytestmark = pytest.mark.filterwarnings("ignore:2 nodes are faulty")

TOO_MANY_LIARS = asked(readings=HARDENED, byzantine=(0, 1))


def first_answer(question):
    """Return the answer with the first counterexample, which is only shrunk."""
    return answer(question, Limits(shortest_work=0))


@pytest.mark.slow
@pytest.mark.parametrize("question", [TOO_MANY_LIARS, *as_slow(asked(samples=2))])
def test_the_run_gets_shorter_than_shrinking_makes_it(question) -> None:
    known = first_answer(question)
    (shorter,) = within_small_bounds(question, known, Budget()).results
    assert shorter.steps < known.results[0].steps


@pytest.mark.slow  # Runs a search.
def test_a_run_within_one_view_stays() -> None:
    question = asked(nodes=5)
    known = first_answer(question)
    assert within_small_bounds(question, known, Budget()) == known


@pytest.mark.slow
def test_a_run_stays_if_it_is_a_shortest_one_or_the_time_is_up() -> None:
    known = first_answer(TOO_MANY_LIARS)
    assert within_small_bounds(TOO_MANY_LIARS, known, Budget(seconds=-1)) == known
    shortest = replace(known, results=(replace(known.results[0], shortest=True),))
    assert within_small_bounds(TOO_MANY_LIARS, shortest, Budget()) == shortest


def test_ctrl_c_keeps_the_known_run(monkeypatch) -> None:
    def interrupt(*_):
        raise KeyboardInterrupt

    known, budget = first_answer(TOO_MANY_LIARS), Budget()
    monkeypatch.setattr(small_bounds, "run_of", interrupt)
    assert within_small_bounds(TOO_MANY_LIARS, known, budget) == known
    assert budget.exhausted is Resource.CTRL_C


@pytest.mark.slow  # Runs a search.
@pytest.mark.parametrize(
    ("nodes", "options", "most"),
    [
        (4, {"samples": 2}, 35),
        (4, {"profile": "hardened", "faulty_nodes": (0, 1)}, 14),
        (7, {"samples": 2}, 110),
        *in_soak((7, {"samples": 2, "network": "rounds"}, 110)),
    ],
)
def test_the_run_is_short_and_belongs_to_the_question(nodes: int, options: dict, most: int) -> None:
    options = {"samples": 1, "network": "asynchronous"} | options
    trace = poqi.check(nodes, (nodes - 1) // 3, "agreement", **options).counterexample.trace
    assert len(poqi_traces.replay(trace)) <= most
    assert trace.run.faulty == options.get("faulty_nodes", trace.run.faulty)
    # The small bounds must not stay in the run, or it could not be continued.
    assert trace.run.ballots > 1 if "profile" in options else trace.run.views == nodes
