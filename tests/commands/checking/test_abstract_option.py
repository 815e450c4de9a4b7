"""``--abstract`` and ``abstract=``: what they imply, and what they refuse."""

import pytest

import poqi
from poqi_checker.question import Question
from poqi_core.properties import property_named


@pytest.mark.slow_after_first
@pytest.mark.parametrize(
    ("arguments", "error"),
    [
        ({"abstract": "reward"}, "a state has no field 'reward'; choose from rewards, heard"),
        ({"abstract": "rewards,view"}, "the search reads the field 'view'"),
        ({"network": "asynchronous"}, "abstract needs network='rounds'"),
        ({"engine": "reduced"}, "abstract needs engine='plain', not reduced"),
        ({"profile": "hardened"}, "abstract applies only to the published protocol"),
        ({"abstract": "sample", "samples": 2}, "covers any number of samples; leave out samples"),
        ({"abstract": "sample", "properties": "unanimity"}, "cannot check unanimity; choose from"),
    ],
)
def test_what_is_refused(arguments: dict, error: str) -> None:
    with pytest.raises(ValueError, match=error):
        poqi.check(4, 1, **{"abstract": "rewards"} | arguments)


def test_any_sample_refuses_a_users_property_under_the_name_of_one_that_it_covers() -> None:
    mine = property_named("agreement")._replace(violation=lambda records, predicted: None)
    with pytest.raises(ValueError, match="cannot check agreement"):
        Question(3, 1, network="rounds", engine="plain", properties=(mine,), abstract=("sample",))


@pytest.mark.slow
def test_it_implies_rounds_and_the_scope_names_it() -> None:
    result = poqi.check(
        4, 1, "termination", fault="silence", samples=1, abstract=["rewards", "heard"]
    )
    assert result.verdicts == {"termination": "violated"}
    assert "lock-step rounds" in result.scope
    assert "any possible value of heard and rewards" in result.scope


@pytest.mark.slow
def test_the_shipped_rules_hold_for_no_number_of_samples_but_one() -> None:
    options = {"predictions": "AAA?", "fault": "silence", "abstract": "sample"}
    result = poqi.check(4, 1, "agreement,total-order", **options)
    assert set(result.verdicts.values()) == {"undetermined"}
    assert "any number of samples" in result.scope


@pytest.mark.slow
def test_a_violation_in_any_sample_is_a_real_run() -> None:
    result = poqi.check(4, 1, "termination", predictions="AAB?", fault="silence", abstract="sample")
    assert result.verdicts == {"termination": "violated"}
    assert result.counterexample is not None
