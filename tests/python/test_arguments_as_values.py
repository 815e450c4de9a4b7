"""An argument reaches its function as a value, though a call is also written as a command."""

from decimal import Decimal
from fractions import Fraction

import numpy as np
import pandas as pd
import pytest

import poqi
from poqi.arguments.calls import CommandCall
from poqi.checking.search import add_search_options

TRUTH = ["dog", "cat", "fox", "dog"]
VOTES = {"ann": TRUTH, "bob": TRUTH, "eve": TRUTH, "joe": ["dog", "fox", "cat", "dog"]}


def parsed(**given):
    return CommandCall("check", add_search_options).parse(given)


@pytest.mark.parametrize(
    "number", [int, bool, float, np.int8, np.float32, np.bool_, np.array, Fraction, Decimal]
)
def test_a_number_counts_whatever_its_type(number):
    found = parsed(faults=number(1), max_seconds=number(1), faulty_nodes=[number(0), number(1)])
    assert (found.faulty, found.max_seconds, found.byzantine) == (1, 1.0, "0,1")


@pytest.mark.parametrize("faults", [1.5, np.float32(0.5), Fraction(1, 2), float("nan")])
def test_a_fraction_is_not_rounded(faults):
    assert parsed(max_seconds=Fraction(1, 4)).max_seconds == 0.25
    with pytest.raises(ValueError, match=r"^faults: invalid int value"):
        poqi.certify(VOTES, TRUTH, faults)


@pytest.mark.parametrize("value", [False, np.False_, np.array(False), "no"])
def test_a_reading_takes_a_truth_value_of_any_type(value):
    assert parsed(readings={"check_final": value}).reading == ["check_final=no"]


def test_names_and_numbers_reach_a_certificate():
    svc, forest = "SVC(C=1, gamma=2)", "forest, deep"
    table = pd.DataFrame({**VOTES, svc: TRUTH, forest: TRUTH, "None": TRUTH})
    lists = {"exclude": np.array([forest]), "faulty_nodes": iter([svc])}
    found = poqi.certify(table, "None", np.array(1), workers=1, **lists)
    assert (found.nodes, found.faults, found.faulty_nodes) == (5, 1, (svc,))
    chosen = [svc, "ann", "joe"]
    assert poqi.robustness(table, "None", nodes=chosen).names == (*chosen,)


def test_no_time_is_a_limit_in_any_type():
    limit = np.int64(0)
    assert poqi.check(4, True, "agreement", predictions="?AAB", max_seconds=limit).holds is None


@pytest.mark.filterwarnings("error")
def test_few_models_are_no_reason_for_a_warning():
    assert poqi.robustness(VOTES, TRUTH).faults == 1
    chosen = ["ann", "bob", "joe"]
    assert poqi.robustness(pd.DataFrame(VOTES), TRUTH, usecols=chosen).names == (*chosen,)


@pytest.mark.parametrize(
    ("message", "rewritten"),
    [
        ("add --max-seconds 5, not --ray", "add max_seconds=5, not --ray"),
        ("take --engine fast, or leave out --engine", "take engine='fast', or leave out engine"),
        ("-f is wrong with --reading lock=none", "faults is wrong with readings='lock=none'"),
    ],
)
def test_a_warning_names_arguments_and_the_line_of_the_call(message, rewritten):
    call = CommandCall("check", add_search_options)
    call.parse({"faults": 1, "max_seconds": None, "engine": "auto", "readings": ()})
    assert call.command == "poqi check --faulty=1"
    with pytest.warns(UserWarning, match=f"^{rewritten}$") as caught:
        call.warn(message)
    assert caught[0].filename == __file__


def test_an_empty_list_is_none_only_for_nodes_and_a_large_number_keeps_its_digits():
    found = parsed(faulty_nodes=[], predictions=[], max_states=2**53 + 1, first=True)
    assert (found.byzantine, found.predictions) == ("none", "")
    assert (found.max_states, found.first) == (2**53 + 1, True)
    with pytest.raises(ValueError, match="hardend"):
        parsed(profile="hardend")
