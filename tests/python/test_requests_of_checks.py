"""The command and the function of a check build the same request, which checks its own values."""

import shlex
import warnings
from contextlib import redirect_stderr
from dataclasses import replace
from decimal import Decimal
from fractions import Fraction
from io import StringIO

import numpy as np
import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

import poqi
from poqi.arguments.nodes import list_members, list_nodes
from poqi.checking import api
from poqi.checking.members import MembershipChange, read_membership_change
from poqi.checking.requests import (
    PaperComparisonRequest,
    RuleComparisonRequest,
)
from poqi.checking.spelling import spell_command
from poqi.command_line.dispatch import arguments_of
from poqi.commands.simulate import read_request
from poqi.comparing.baseline import open_both_rules
from poqi.main import main
from poqi.options.search import read_check
from poqi_common.errors import CommandError
from poqi_core.properties import property_named
from tests.soaking import scaled

READERS = {"check": read_check, "simulate": read_request}


class StoppedError(Exception):
    """Carries a request out of its function, before any work."""


def call(command: str, *arguments, **named):
    """Return the request of ``poqi.check`` or ``poqi.simulate``."""

    def stop(request, *_, **__):
        raise StoppedError(request)

    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(api, {"check": "search", "simulate": "try_random_runs"}[command], stop)
        with pytest.raises(StoppedError) as stopped:
            getattr(poqi, command)(*arguments, **named)
    return stopped.value.args[0]


def type_in(line: str):
    """Return the request of a command, which is given without the word ``poqi``."""
    command, *words = shlex.split(line)
    return READERS[command](arguments_of(command, words))


def choices(*pairs: tuple[object, str]):
    """Draw the value of an argument, with the options that a user would type for it."""
    return st.sampled_from(pairs)


def numbers(flag: str, least: int = 1):
    kinds = st.sampled_from([int, float, np.int64, np.array])
    return st.builds(
        lambda kind, number: (kind(number), f"{flag} {number}"), kinds, st.integers(least, 3)
    )


QUESTION = {
    "properties": choices(
        ("agreement", "--property agreement"),
        (["agreement", "integrity"], "--property 'agreement, integrity'"),
        (property_named("unanimity"), "--property unanimity"),
    ),
    "profile": choices(*((name, f"--profile {name}") for name in ("literal", "hardened"))),
    "readings": choices(
        ({"check_final": False}, "--reading check_final=no"),
        (["quorum=majority", "decide=obey"], "--reading quorum=majority --reading decide=obey"),
    ),
    "network": choices(*((name, f"--network {name}") for name in ("asynchronous", "rounds"))),
    "predictions": choices((["?AAB", "?ABB"], "--predictions ?AAB,?ABB")),
    "labels": numbers("--labels"),
    "faulty_nodes": choices(
        ([0], "--faulty-nodes 0"), (np.arange(2), "--faulty-nodes 0,1"), ((), "--faulty-nodes none")
    ),
    "fault": choices(("silence", "--fault silence"), (None, "")),
    "samples": numbers("--samples"),
    "views": numbers("--views"),
    "ballots": numbers("--ballots"),
    "adversary_labels": numbers("--adversary-labels"),
    "adversary_evidence": numbers("--adversary-evidence"),
    "max_seconds": choices((Fraction(1, 4), "--max-seconds 0.25"), (5, "--max-seconds 5")),
    "workers": numbers("--workers") | choices((None, "")),
}
ARGUMENTS = {
    "check": QUESTION
    | {
        "first": choices((np.True_, "--first"), (False, "")),
        "max_states": numbers("--max-states"),
        "max_memory": numbers("--max-memory"),
        "engine": choices(("plain", "--engine plain"), ("auto", "")),
    },
    "simulate": QUESTION
    | {
        "runs": numbers("--runs"),
        "seed": numbers("--seed", 0),
        "first_run": numbers("--first-run", 0),
    },
}


def check_both_ways(command: str, named: dict, options: str) -> None:
    """Fail unless both ways refuse the values, or give one request that its command repeats."""
    line = f"{command} -n 4 -f 1 {options}"
    try:
        with warnings.catch_warnings(action="error"):
            request = call(command, 4, 1, **{"workers": None, **named})
    except ValueError, UserWarning:
        with redirect_stderr(StringIO()):
            assert main(shlex.split(line)) == 2
    else:
        assert type_in(line) == request
        engine = getattr(request, "engine", "auto")
        stated = request
        if getattr(request, "members", None) is None:
            stated = replace(request, question=request.question.without_defaults(engine))
        assert type_in(spell_command(request).removeprefix("poqi ")) == stated


@pytest.mark.slow
@pytest.mark.parametrize("command", ARGUMENTS)
@settings(max_examples=scaled(ci=10, soak=40))
@given(data=st.data())
def test_drawn_arguments_give_one_request_both_ways(command: str, data) -> None:
    names = data.draw(st.sets(st.sampled_from(sorted(ARGUMENTS[command])), max_size=5))
    drawn = {name: data.draw(ARGUMENTS[command][name]) for name in sorted(names)}
    named = {name: value for name, (value, _) in drawn.items()}
    check_both_ways(command, named, " ".join(words for _, words in drawn.values()))


@pytest.mark.parametrize(
    ("named", "options"),
    [
        (
            {"network": "lossy", "losses": 2, "partition": "0,1/2,3"},
            "--network lossy --losses 2 --partition 0,1/2,3",
        ),
        (
            {"profile": "hardened", "members": [0, 1, 2, "new"], "stolen": 1, "ballots": 2},
            "--profile hardened --members 0,1,2,new --stolen 1 --ballots 2",
        ),
    ],
)
def test_arguments_that_need_each_other_give_one_request_both_ways(named, options) -> None:
    call("check", 4, 1, **named)
    check_both_ways("check", named, options)


@pytest.mark.parametrize(
    "number", [int, bool, float, np.int8, np.float32, np.bool_, np.array, Fraction, Decimal]
)
def test_a_number_counts_whatever_its_type(number) -> None:
    request = call("check", 4, number(1), max_seconds=number(1), faulty_nodes=[number(0)])
    assert repr(request) == repr(
        type_in("check -n4 -f1 --max-seconds 1 --faulty-nodes 0 --workers 1")
    )


@pytest.mark.parametrize("value", [False, np.False_, np.array(False), "no"])
def test_a_reading_takes_a_truth_value_of_any_type(value) -> None:
    request = call("check", 4, 1, readings={"check_final": value}, max_states=2**53 + 1)
    assert request.question.readings == ("check_final=no",)
    assert request.search.max_states == 2**53 + 1


MEMBERS = {"profile": "hardened", "members": "0,1,2,new"}


@pytest.mark.parametrize(
    ("command", "named", "message"),
    [
        ("check", {"views": 1.5}, "views: invalid int value: '1.5'"),
        ("check", {"losses": "x"}, "losses: invalid int value"),
        ("check", {"network": "fast"}, "network: invalid choice: 'fast'"),
        ("check", {"engine": "rounds"}, "engine: invalid choice: 'rounds'"),
        ("check", {"profile": "hardend"}, "there is no profile 'hardend'"),
        ("check", {"max_states": 0}, "max_states: must be at least 1"),
        ("check", {"max_seconds": "x"}, "max_seconds: invalid seconds value: 'x'"),
        ("check", {"max_seconds": float("nan")}, "max_seconds: must be more than 0"),
        ("check", {"faulty_nodes": [0, "x"]}, "faulty_nodes '0,x' is not a list of nodes"),
        ("check", {"partition": "x"}, "partition: "),
        ("check", {"stolen": [1]}, "stolen applies only to a membership change"),
        ("check", {"profile": "synchronous", "ballots": 1}, "ballots applies .*; leave it out"),
        ("check", {"members": "0,1"}, "members needs profile='hardened'"),
        ("check", MEMBERS | {"members": "0,x"}, r"'x' is not .* members=\[0, 1, 2, 'new'\] "),
        ("check", MEMBERS | {"network": "rounds"}, "network cannot be used together with members"),
        ("check", MEMBERS | {"engine": "views"}, "the engine views can check only PoQI's"),
        ("simulate", {"runs": 0}, "runs: must be at least 1"),
        ("simulate", {"first_run": -1}, "first_run: must be at least 0"),
        ("simulate", {"workers": 0}, "workers: must be at least 1"),
        ("simulate", {"network": "lossy"}, "say how many messages network='lossy' .*: losses=1"),
        ("simulate", {"profile": "hardened", "views": 1}, "views applies only to the published"),
    ],
)
def test_a_request_refuses_a_wrong_value_by_the_name_of_its_argument(command, named, message):
    with pytest.raises(ValueError, match=f"^{message}"):
        call(command, 4, 1, **named)


def test_a_membership_change_takes_the_usual_network_but_not_dask() -> None:
    assert call("check", 4, 1, network="asynchronous", **MEMBERS).members == (0, 1, 2, None)
    with pytest.raises(CommandError, match="dask cannot be used together with members"):
        type_in("check -n 4 -f 1 --profile hardened --members 0,1 --dask file")


@pytest.mark.parametrize(
    ("options", "network", "engine"),
    [
        ("--profile synchronous", "rounds", "auto"),
        ("--profile synchronous --network lossy --losses 1", "lossy", "auto"),
        ("--engine fast", "asynchronous", "fast"),
    ],
)
def test_a_check_fills_in_what_the_user_has_left_open(options, network, engine) -> None:
    question = type_in(f"check -n 4 -f 1 {options}").build_question()
    assert (question.network, question.engine) == (network, engine)


def test_a_text_or_any_container_lists_nodes() -> None:
    givens = None, "none", [], 2, "0,2", iter([0, 2.0])
    assert [list_nodes("stolen", given) for given in givens] == [None, (), (), (2,), (0, 2), (0, 2)]
    assert list_members(np.array(["1", "new"])) == (1, None)


def test_no_command_has_a_users_property_or_a_limit_of_no_time() -> None:
    mine = property_named("agreement")._replace(name="mine")
    assert spell_command(call("check", 4, 1, mine)) == ""
    command = spell_command(call("check", 4, 1, max_seconds=0))
    assert command == "poqi check -n 4 -f 1 --samples 2 --network rounds --workers 1"


@pytest.mark.parametrize(
    "stored",
    [
        MembershipChange(4, 1, (0, 1, 2, None), (3,), (), 2).name,
        "poqi check --profile hardened -n4 -f 1 --members=0,1,2,new --first --byzantine 3 "
        "--stolen none --trace out.json --ballots=2",
        "poqi check --members 0,1,2,new --nodes 4 --faulty 1 --byzantine 3 --stolen none "
        "--ballots 2",
    ],
)
def test_a_trace_of_any_release_tells_its_membership_change(stored: str) -> None:
    assert read_membership_change(stored) == MembershipChange(4, 1, (0, 1, 2, None), (3,), (), 2)


@pytest.mark.parametrize(
    ("stored", "error"),
    [("--members 0 -n 4", "it lacks -f"), ("--members 0 -n 17 -f 1", "more than 16 nodes")],
)
def test_a_damaged_trace_tells_no_membership_change(stored: str, error: str) -> None:
    with pytest.raises(CommandError, match=error):
        read_membership_change(stored)


def test_the_unchanged_rules_lack_the_readings_and_share_the_time() -> None:
    typed = "-n 4 --reading quorum=majority -f 1 --reading=decide=obey --max-seconds 6"
    request = RuleComparisonRequest(type_in(f"check {typed}"), (*typed.split(), "--json"))
    with open_both_rules(request, 3) as (old, new):
        added = "--samples 2 --network rounds --max-seconds 2.0"
        assert " ".join(old.options) == f"-n 4 -f 1 --max-seconds 6 {added}"
        assert " ".join(new.options) == f"{typed} {added}"
        assert old.defaults == new.defaults == ["samples", "network"]
    with pytest.raises(CommandError, match="trace is not supported"):
        RuleComparisonRequest(type_in("check -n 4 -f 1 --trace out.json"), ())


@pytest.mark.parametrize(
    ("nodes", "faults", "size"),
    [(None, None, (4, 1)), (None, 0, (4, 0)), (None, 3, (10, 3)), (5, None, (5, 1))],
)
def test_the_paper_is_compared_with_the_fewest_nodes_for_its_quorum(nodes, faults, size) -> None:
    assert PaperComparisonRequest(nodes, faults).size == size


@pytest.mark.parametrize("command", READERS)
@pytest.mark.parametrize("names", [(), ("safe",), ("safe", "live")])
def test_a_file_is_asked_for_the_named_properties_or_for_all(command, names):
    options = "".join(f" --property {name}" for name in names)
    request = type_in(f"{command} election.py --trace run.json{options}")
    assert (request.file, request.properties) == ("election.py", names)
    assert str(request.trace) == "run.json"
