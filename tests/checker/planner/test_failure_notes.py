"""The notes say once what kept a property undetermined, and which reductions were off."""

import pytest

from poqi_checker.poqi_protocol.planner import notes
from poqi_checker.poqi_protocol.planner.notes import failure_notes
from poqi_checker.poqi_protocol.planner.proof import NOT_COVERED
from poqi_checker.poqi_protocol.results.verdicts import Obstacle, PropertyResult
from poqi_checker.poqi_protocol.search_of_evidence.engine import SAMPLES_INTERACT
from poqi_checker.verdict import Verdict
from poqi_core.readings import HARDENED
from tests.checker.helpers.partial_answers import STEP, asked, found, holding

ERRS = "with N=4 and f=1, node 0 errs"
NO_PROOF = "the proof does not cover these rules, so no property can hold"


@pytest.fixture(autouse=True)
def symmetric_rules(monkeypatch) -> None:
    monkeypatch.setattr(notes, "compares_labels", lambda config: True)


def undetermined(name: str, **fields) -> PropertyResult:
    return PropertyResult(name, Verdict.UNDETERMINED, **fields)


def test_an_obstacle_is_named_once_unless_a_verdict_makes_it_needless() -> None:
    obstacles = Obstacle("a proof", "it is large"), Obstacle("a search", "it is large")
    results = (
        undetermined("agreement", obstacles=obstacles),
        undetermined("integrity", obstacles=obstacles),
        undetermined("unanimity", obstacles=obstacles, reason="too large", cited="it is large"),
        holding("total-order", obstacles=obstacles),
    )
    assert [*failure_notes(asked(), found(asked(), results=results))] == [
        "a proof and a search cannot settle agreement and integrity: it is large"
    ]


@pytest.mark.parametrize("reason", [NOT_COVERED, SAMPLES_INTERACT, "views leak"])
def test_an_obstacle_that_a_note_on_the_rules_explains_gets_no_second_one(reason, rules) -> None:
    rules.obstacle = "views leak"
    result = undetermined("agreement", obstacles=(Obstacle("a method", reason),))
    step = STEP if reason == NOT_COVERED else None
    answer = found(asked(), results=(result,), states=1, forbidden_step=step)
    assert sum(reason in note for note in failure_notes(asked(), answer)) == 1


@pytest.mark.parametrize(
    ("fields", "expected"),
    [
        ({"missed_duty": STEP}, [f"the proof of termination fails: {ERRS}"]),
        ({"missed_duty": STEP, "forbidden_step": STEP}, [NO_PROOF, ERRS]),
        (
            {"forbidden_step": STEP, "results": (undetermined("agreement"), holding("integrity"))},
            [f"{NO_PROOF} by it", ERRS],
        ),
    ],
)
def test_a_refuted_step_is_shown_once(fields, expected) -> None:
    question = asked(readings=HARDENED)
    *shown, remedy = failure_notes(question, found(question, **fields))
    assert shown == expected
    assert "if the step is meant, there is no proof, and poqi simulate" in remedy


@pytest.mark.parametrize("field", ["missed_duty", "forbidden_step"])
@pytest.mark.parametrize(
    ("is_confirmed", "verdict"), [(False, Verdict.UNDETERMINED), (True, Verdict.VIOLATED)]
)
def test_only_a_real_step_without_a_counterexample_gets_that_remedy(field, is_confirmed, verdict):
    question = asked(readings=HARDENED)
    step = STEP._replace(is_confirmed=is_confirmed)
    answer = found(question, results=(PropertyResult("agreement", verdict),), **{field: step})
    assert list(failure_notes(question, answer))[-1].endswith(ERRS)


@pytest.mark.parametrize(
    ("reason", "states", "count"), [(SAMPLES_INTERACT, 1, 1), (SAMPLES_INTERACT, 0, 0), ("", 1, 0)]
)
def test_samples_that_interact_are_noted_if_a_search_followed(reason, states, count) -> None:
    result = holding("agreement", obstacles=(Obstacle("the search of evidence", reason),))
    said = failure_notes(asked(), found(asked(), results=(result,), states=states))
    assert ["explored together" in note for note in said] == [True] * count


@pytest.mark.parametrize(
    ("options", "states", "has_numba", "is_advised"),
    [
        ({"engine": "plain"}, 200_000, False, True),
        ({"engine": "plain"}, 199_999, False, False),
        ({"engine": "plain"}, 200_000, True, False),
        ({"engine": "plain", "network": "rounds"}, 200_000, False, False),
        ({"engine": "reduced"}, 200_000, False, False),
    ],
)
def test_a_search_that_would_gain_from_numba_says_so(
    options, states, has_numba, is_advised, monkeypatch
) -> None:
    monkeypatch.setattr(notes, "find_spec", lambda name: object() if has_numba else None)
    question = asked(**options)
    text = " ".join(failure_notes(question, found(question, states=states)))
    assert ("numba>=" in text) == is_advised
