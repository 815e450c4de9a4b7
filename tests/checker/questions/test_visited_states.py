"""Each verdict names its method, and the states that this method has visited."""

from dataclasses import replace

import pytest

from poqi_checker.answer import answer
from poqi_checker.budget import Limits
from poqi_checker.poqi_protocol.compositional import alone
from poqi_checker.poqi_protocol.results.verdicts import CheckMethod, PropertyResult
from poqi_checker.verdict import Verdict
from tests.checker.helpers.partial_answers import asked

FIRST = Limits(shortest_work=0)


def test_every_method_has_a_name_that_fits_a_table() -> None:
    for method in CheckMethod:
        assert 0 < len(PropertyResult("agreement", Verdict.HOLDS, method=method).method_name) <= 24


@pytest.mark.slow  # Runs a search.
@pytest.mark.parametrize(
    ("question", "method"),
    [
        (asked(), CheckMethod.SINGLE_VIEWS),
        (asked(case="?AAB"), CheckMethod.COMPOSED),
        (asked("termination", case="AAAA"), CheckMethod.COMPOSED),
        (asked(nodes=2, faults=0, engine="reduced"), CheckMethod.REDUCED),
        (asked(nodes=2, faults=0, engine="full"), CheckMethod.FULL),
    ],
    ids=lambda value: getattr(value, "name", ""),
)
def test_a_single_verdict_has_all_states_of_its_answer(question, method) -> None:
    found = answer(question, FIRST)
    (result,) = found.results
    assert (result.method, result.states) == (method, found.states)
    assert found.states > 0
    assert found.is_at_once == (method is CheckMethod.SINGLE_VIEWS)


def test_a_verdict_lacks_the_states_of_other_searches() -> None:
    together = asked("validity,agreement,termination", nodes=2, faults=0, engine="reduced")
    apart = [answer(together.about([entry]), FIRST).states for entry in together.properties]
    found = answer(together, FIRST)
    assert [result.states for result in found.results] == [None, *apart[1:]]
    assert found.states == sum(apart)


@pytest.mark.slow  # Runs a search.
def test_the_states_of_one_node_are_those_that_it_met_also_from_the_cache(monkeypatch, tmp_path):
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path))
    met, goes_on = [], alone._NodeAlone.goes_on
    monkeypatch.setattr(alone, "_RANDOM_VIEWS", 0)
    monkeypatch.setattr(
        alone._NodeAlone, "goes_on", lambda node, here: met.append(here) or goes_on(node, here)
    )
    question = asked("integrity", samples=2)
    for _ in range(2):
        alone.finishes_samples_once.cache_clear()
        (result,) = answer(question, replace(FIRST, states=1)).results
        assert (bool(result), result.method, result.states) == (
            True,
            CheckMethod.ONE_NODE,
            len(met),
        )


@pytest.mark.slow  # Runs a search.
def test_the_states_within_a_view_count_once_for_all_cases_and_in_every_check() -> None:
    question = asked("view-consistency", byzantine=(), labels=2)
    first, again = answer(question, FIRST), answer(question, FIRST)
    assert first.shared_states == again.shared_states > 0
    apart = [replace(question, predictions=case.predicted) for case in question.instances()]
    assert first.shared_states < sum(answer(one, FIRST).shared_states for one in apart)
