"""``--network ordered``: its verdicts, its counterexamples, its limit, and what refuses it."""

import shlex
from collections import defaultdict
from pathlib import Path

import pytest

import poqi
import poqi_traces
from poqi.main import main
from poqi_checker.poqi_protocol import ordered_search
from poqi_checker.poqi_protocol.adversary import ordered_runs
from poqi_checker.poqi_protocol.adversary.ordered_runs import up_to_ordered_violation
from poqi_checker.poqi_protocol.planner import common_order
from poqi_checker.poqi_protocol.results.counterexamples import CheckerError
from poqi_core.history import Facet
from poqi_core.properties import Property, Violation
from poqi_traces.common_order import find_disorder
from tests.checker.helpers.check_command import report
from tests.soaking import in_soak

EXAMPLES = Path(__file__).parents[3] / "traces" / "examples"
NAMED = "-n 4 -f 1 --network ordered --samples 2 --reading name_sample=yes --property agreement"
THREE = "-n 3 -f 1 --network ordered --samples 2"


@pytest.fixture
def run(tmp_path, monkeypatch, capsys):
    monkeypatch.chdir(tmp_path)

    def run(command: str) -> tuple[int, str]:
        status = main(shlex.split(command))
        printed = capsys.readouterr()
        return status, " ".join((printed.out + printed.err).replace("\\\n", "").split())

    return run


@pytest.mark.parametrize(
    "command",
    [
        "check -n 4 -f 1 --profile hardened",
        "check -n 4 -f 1 --profile synchronous",
        "check -n 4 -f 1 --fault crash",
        "check -n 4 -f 1 --reading other_view=vote",
        "check -n 4 -f 1 --property agreement,blame-soundness",
        "check -n 4 -f 1 --property participation",
        "check -n 4 -f 1 --engine plain",
        "check -n 3-4 -f 1",
        "simulate -n 4 -f 1 --fault crash",
        "compare -n 4 -f 1 --reading name_sample=yes",
        "explore -n 4 -f 1",
        "evaluate",
    ],
)
def test_what_cannot_serve_the_network_names_rounds(command: str, run) -> None:
    status, text = run(f"{command} --network ordered")
    assert status == 2
    assert "rounds" in text.partition("ordered")[2]


def test_one_liar_among_four_breaks_agreement_with_named_samples(run) -> None:
    status, text = run(f"check {NAMED} --trace out.json")
    assert status == 1
    assert (
        "each lie reaches all nodes, and all nodes handle a round's messages in one order" in text
    )
    assert "a node counts its own commit as soon as it sends it: own_vote=sent" in text
    trace = poqi_traces.read("out.json")
    assert (trace.run.network, find_disorder(trace.run)) == ("rounds", None)
    assert "lock-step rounds in a common order" in trace.origin.scope
    recipients = defaultdict(set)
    for node, event, _ in trace.run.deliveries:
        if getattr(event, "sender", None) in trace.byzantine:
            recipients[event].add(node)
    assert {frozenset(nodes) for nodes in recipients.values()} == {frozenset(trace.run.honest)}


def test_a_counterexample_without_the_order_is_our_fault() -> None:
    trace = poqi_traces.read(EXAMPLES / "lying-primary.itf.json")
    with pytest.raises(CheckerError, match="has no common order"):
        up_to_ordered_violation(trace.run, trace.violated_property)


@pytest.mark.slow
def test_with_three_nodes_only_a_holds_carries_over_from_rounds() -> None:
    found = report(f"{THREE} --property validity,agreement,integrity,total-order,termination")
    assert [(one["verdict"], one["method"], one["vacuous"]) for one in found["results"]] == [
        ("holds", "assumed", False),
        ("holds", "ordered search", False),
        ("holds", "proof from the text", False),
        ("holds", "single views", False),
        ("violated", "random run", False),
    ]
    assert found["instances_finished"] == found["instances"] == 3 * 2**3
    assert "leaves out a lie that changes no node at once, and postpones" in found["scope"]
    assert report(f"{THREE} --network rounds --property agreement --first")["verdict"] == "violated"


@pytest.mark.slow
def test_vacuous_carries_over() -> None:
    (result,) = report("-n 4 -f 1 --samples 1 --network ordered --property integrity")["results"]
    assert (result["vacuous"], result["method"]) == (True, "single views")
    assert "--network ordered" in result["command"]


@pytest.mark.slow
def test_a_holds_that_no_ordered_run_tests_is_vacuous() -> None:
    def are_apart(records) -> bool:
        return len({len(record.outcomes) for record in records.values()}) > 1

    entry = Property("apart", "never fails", Facet.OUTCOMES, lambda *_: None, occurs=are_apart)
    options = {"predictions": "AAA", "readings": ["own_vote=returned"], "properties": [entry]}
    assert "vacuous" not in str(poqi.check(3, 1, network="rounds", **options))
    assert "vacuous" in str(poqi.check(3, 1, network="ordered", **options))


@pytest.mark.slow
def test_a_property_that_fails_at_the_start_has_a_run_without_steps() -> None:
    entry = Property("never", "fails", Facet.HISTORY, lambda *_: Violation("it fails", ()))
    result = poqi.check(3, 1, network="ordered", properties=[entry], samples=1)
    assert result.counterexamples["never"].trace.steps == 0


@pytest.mark.slow
def test_the_default_limit_and_the_command_without_it(run, monkeypatch) -> None:
    monkeypatch.setattr(common_order, "USUAL_WORK", 10_000)
    command = f"check {THREE} --property agreement"
    status, text = run(command)
    assert status == 3
    assert "the default limit on work was reached" in text
    hint = text.partition("without a limit: poqi ")[2].partition(" 1 undetermined")[0]
    assert run(hint.partition(" --verbose has")[0])[0] == 0
    assert run(f"{command} --max-states 100000")[0] == 0
    status, text = run(f"{command} --max-states 100")
    assert (status, "the state limit was reached" in text, hint in text) == (3, True, True)


@pytest.mark.slow
def test_a_deadlock_without_a_trace_gives_no_holds(monkeypatch, tmp_path) -> None:
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path))
    for module in ordered_runs, ordered_search:
        monkeypatch.setattr(module, "fits_a_trace", lambda run, entry: False)
    options = "-n 3 -f 1 --network ordered --predictions ?CC --property termination"
    (result,) = report(options)["results"]
    assert result["verdict"] == "undetermined"
    assert "a deadlock that no trace" in result["reason"]


NAMES, TIMERS, RETURNS = "name_sample=yes", "timeout=vote", "own_vote=returned"
TWO, ALL = "agreement,total-order", "agreement,total-order,integrity"


@pytest.mark.slow
@pytest.mark.parametrize(
    ("size", "profile", "readings", "names"),
    [
        ((3, 1), "paper", [NAMES, TIMERS], "agreement"),
        ((3, 1), "literal", [], ALL),
        ((4, 1), "paper", [], TWO),
        ((4, 1), "literal", [RETURNS], "agreement"),
        ((4, 1), "experiments", [RETURNS], "agreement"),
        ((5, 1), "paper", [NAMES], TWO),
        ((5, 2), "paper", [NAMES, TIMERS], "agreement"),
        *in_soak(
            ((4, 1), "paper", [NAMES, TIMERS], "agreement"),
            ((5, 1), "paper", [], TWO),
            ((5, 1), "paper", [NAMES, TIMERS], TWO),
            *(
                (size, profile, readings, names)
                for size in [(3, 1), (4, 1), (5, 1), (5, 2)]
                for profile, names in [("literal", ALL), ("experiments", TWO)]
                for readings in ([], [NAMES])
            ),
        ),
    ],
)
def test_the_violations_of_small_clusters(size, profile, readings, names) -> None:
    properties = [*names.split(","), "termination"]
    options = {"profile": profile, "readings": readings, "properties": properties}
    result = poqi.check(*size, network="ordered", samples=2, **options)
    for name in properties:
        assert find_disorder(result.counterexamples[name].trace.run) is None


@pytest.mark.slow
@pytest.mark.parametrize(
    ("command", "status"),
    [
        (f"simulate {NAMED} --seed 0 --runs 100 --workers 1", 1),
        (
            "simulate -n 4 -f 1 --samples 1 --network ordered --fault silence "
            "--seed 0 --runs 20 --workers 1",
            1,
        ),
        ("check -n 4 -f 1 --network ordered --property agreement", 1),
    ],
)
def test_every_saved_run_keeps_the_order(command: str, status: int, run) -> None:
    ended, text = run(f"{command} --trace out.json")
    assert (ended, "shrink" in text, "messages in one order" in text) == (status, False, True)
    assert find_disorder(poqi_traces.read("out.json").run) is None
