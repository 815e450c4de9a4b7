"""Without liars, ``planner.one_label`` judges termination as a search of all cases does."""

from dataclasses import replace
from random import Random

import pytest

from poqi_checker.answer import answer
from poqi_checker.budget import Budget, Limits
from poqi_checker.poqi_protocol.all_nodes.engine import explore
from poqi_checker.poqi_protocol.planner import one_label
from poqi_checker.poqi_protocol.results.verdicts import CheckMethod
from poqi_core.protocols import hardened
from poqi_core.readings import HARDENED, SYNCHRONOUS
from poqi_core.runs.faults_and_networks import BYZANTINE, CRASH, NONE, SILENCE
from tests.checker.helpers.edited_functions import edit
from tests.checker.helpers.partial_answers import asked, begun, still_open, verdicts
from tests.checker.helpers.single_methods import covers
from tests.soaking import seed_range

HONEST = {"names": "termination", "readings": HARDENED, "network": "rounds", "fault": NONE}
LIMITS = Limits(shortest_work=0, shrinks=False)


@pytest.mark.parametrize(
    "change",
    [
        {"names": "agreement"},
        {"readings": SYNCHRONOUS},
        {"network": "asynchronous", "ballots": 1},
        {"fault": BYZANTINE},
        {"case": "AAAB"},
        {"labels": 1},
        {"engine": "reduced"},
    ],
)
def test_other_questions_keep_their_labels(change) -> None:
    assert covers("one label", asked(**HONEST))
    assert not covers("one label", asked(**HONEST | change))


def test_an_outcome_that_cannot_be_counted_is_left_to_the_search() -> None:
    partial = begun(asked(**HONEST | {"readings": replace(HARDENED, outcome="vote")}))
    assert "every outcome ends its sample" in one_label.by_one_label(partial, partial.question)
    assert still_open(partial) == "termination"


@pytest.mark.slow
@pytest.mark.parametrize("seed", seed_range(ci=3, soak=30))
def test_labels_change_no_state_of_the_ballots(seed) -> None:
    random = Random(seed)
    readings = replace(HARDENED, lock=random.choice(["highest", "none"]))
    options = [{"fault": SILENCE}, {"fault": NONE}, {"nodes": 3, "network": "lossy", "losses": 1}]
    question = asked(**HONEST | {"readings": readings, "labels": 3} | options[seed % 3])
    drawn = random.choice([case for case in question.instances() if 1 in case.predicted[0]])
    unanimous = question.instance((tuple(label and 0 for label in drawn.predicted[0]),))
    (mixed,), (plain,) = (
        explore(question, case, [question.properties], Budget(), {}) for case in (drawn, unanimous)
    )
    assert (mixed.states, mixed.findings) == (plain.states, plain.findings)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("options", "verdict"),
    [
        ({"fault": CRASH, "byzantine": (0,)}, "holds"),
        ({"fault": SILENCE, "ballots": 1}, "undetermined"),
        ({"fault": SILENCE, "readings": replace(HARDENED, timeout="none")}, "violated"),
    ],
)
def test_the_search_of_all_cases_has_the_same_verdict(options, verdict) -> None:
    partial = begun(asked(**HONEST | options))
    one_label.by_one_label(partial, partial.question)
    plain = answer(replace(partial.question, engine="reduced"), LIMITS)
    assert verdicts(partial.found) == verdicts(plain) == verdict
    assert (partial.found.methods == {CheckMethod.ONE_LABEL}) == (verdict == "holds")


@pytest.mark.slow
def test_a_leader_who_refuses_mixed_evidence_gets_no_holds(monkeypatch) -> None:
    is_mixed = "len({one.label for one in evidence}) > 1"
    edit(monkeypatch, hardened, "_propose_if_enough", "not is_valid", f"{is_mixed} or not is_valid")
    question = asked(**HONEST, nodes=2, faults=0, ballots=1)
    assert not covers("one label", question)
    assert not answer(question, LIMITS)
