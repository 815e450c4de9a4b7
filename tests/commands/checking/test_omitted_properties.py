"""Validity and termination keep their lines, and the advice about them leads to a verdict.

See ``planner.omitted``, ``follow_ups`` and ``question_warnings``.
"""

import re

import pytest

import poqi
from poqi.checking.question_warnings import find_warnings
from poqi.comparing.comparison import Comparison
from poqi.main import main
from poqi.replaying.fate import find_fate
from poqi_checker.poqi_protocol.planner.omitted import judge_omitted
from poqi_checker.question import Question, properties_named
from poqi_core.readings import PROFILES
from tests.checker.helpers.check_command import refusal, report

HARDENED = "-n 4 -f 1 --profile hardened --samples 1"
PROOF = f"  poqi check {HARDENED} --network partially-synchronous --property termination\n"


@pytest.fixture
def check(capsys, monkeypatch):
    monkeypatch.setenv("COLUMNS", "1000")

    def run(options: str, seconds: float = 1e-9):
        main(["check", *options.split(), "--workers", "1", "--max-seconds", str(seconds)])
        return capsys.readouterr()

    return run


@pytest.mark.slow
@pytest.mark.parametrize(
    ("options", "word"),
    [
        ({"network": "rounds"}, "holds"),
        ({"network": "lossy", "losses": 1}, "not checked"),
        ({"profile": "hardened", "network": "rounds"}, "vacuous"),
        ({"profile": "synchronous", "network": "lossy", "losses": 1}, "not checked"),
    ],
)
def test_table_python_and_compare_say_the_same_of_validity(options, word) -> None:
    result = poqi.check(4, 1, predictions="AAAA", max_seconds=0, **options)
    assert re.search(rf"^validity +{word}  ", str(result), re.M)
    assert result.descriptions["validity"].startswith(word)
    assert ("validity" in result.not_checked) == (word == "not checked")
    assert ("validity" in result.verdicts) == (word != "not checked")
    flags = " ".join(f"--{name} {value}" for name, value in options.items())
    fields = report(f"-n 4 -f 1 --predictions AAAA --max-seconds 1e-9 {flags}")
    table = Comparison(fields, fields).as_text(is_verbose=False).partition("\nproperty ")[2]
    row = table.splitlines()[1]
    assert re.split("  +", row) == ["validity", word, word]


@pytest.mark.slow
@pytest.mark.parametrize("network", ["rounds", "lossy --losses 1", "lossy --partition 0,1/2,3"])
def test_termination_in_rounds_with_a_liar_is_left_to_the_proof(network, check) -> None:
    out, err = check(f"{HARDENED} --network {network}")
    assert re.search(r"^termination +not checked +too many lies", out, re.M)
    assert (f"for a verdict on termination under partial synchrony:\n{PROOF}" in out, err) == (
        True,
        "",
    )
    out, err = check(f"{HARDENED} --network {network} --property termination")
    assert re.findall(r"  poqi .*\n", out) == [PROOF]
    assert "hours with a Byzantine node; a proof answers with --network partially-synchr" in err
    assert ("without --losses and --partition" in err) == (network != "rounds")


@pytest.mark.slow_after_first
@pytest.mark.parametrize(
    "options", ["--fault crash", "--faulty-nodes none", "--adversary-evidence 1"]
)
def test_termination_with_few_lies_is_searched_without_a_warning(options, check) -> None:
    out, err = check(f"{HARDENED} --network rounds {options}")
    assert re.search(r"^termination +undetermined", out, re.M)
    assert "partially-synchronous" not in out + err


@pytest.mark.slow
@pytest.mark.parametrize(
    ("views", "rules", "options"),
    [
        (
            4,
            {"profile": "hardened"},
            "--profile hardened --samples 1 --network partially-synchronous",
        ),
        (
            1,
            {"readings": {"timeout": "vote"}},
            "--reading timeout=vote --samples 1 --network rounds",
        ),
    ],
)
def test_a_replay_suggests_a_check_that_can_have_a_verdict(views, rules, options) -> None:
    found = poqi.check(4, 1, "termination", predictions="?AAA", network="rounds", views=views)
    *_, advice = find_fate(found.counterexample.trace, None, **rules).describe()
    assert advice.endswith(f"  poqi check -n 4 -f 1 {options} --property termination")


@pytest.mark.slow
def test_no_verdict_is_promised_where_termination_has_no_proof(check) -> None:
    out, _ = check("-n 3 -f 1 --samples 1 --profile hardened")
    assert re.search(r"^termination +not checked", out, re.M)
    assert "a quorum is 3 nodes" in out
    assert "to try termination in random runs under partial synchrony:" in out
    _, err = check("-n 3 -f 1 --samples 1 --profile hardened --property termination")
    assert "a quorum is 3 nodes" in err


@pytest.mark.parametrize("network", ["asynchronous", "rounds"])
@pytest.mark.parametrize(
    ("nodes", "faults", "quorum"), [(6, 2, 5), (5, 2, 4), (9, 3, 7), (11, 3, 0)]
)
def test_too_few_honest_nodes_are_blamed_before_the_network(nodes, faults, quorum, network) -> None:
    asked, rules = properties_named(["termination"]), PROFILES["hardened"]
    *_, warning = find_warnings(Question(nodes, faults, rules, network, properties=asked))
    *_, omitted = judge_omitted(Question(nodes, faults, rules, network))
    for text in warning, omitted.reason:
        assert (f"a quorum is {quorum} nodes" in text) == bool(quorum)
        assert (network in text) != bool(quorum)


@pytest.mark.slow
def test_the_advice_for_an_asynchronous_crash_keeps_the_violation_of_a_crash(monkeypatch) -> None:
    monkeypatch.setenv("COLUMNS", "1000")
    question = "-n 4 -f 1 --samples 2 --property decided-validity --first"
    advice = refusal(f"{question} --network asynchronous --fault crash")
    assert "use --network rounds, or leave out --fault crash" in advice
    assert "--fault none" not in advice
    for options in "--network rounds --fault crash", "--network asynchronous":
        assert report(f"{question} {options}")["verdict"] == "violated"


@pytest.mark.slow
def test_one_lost_message_breaks_agreement_of_synchronous_beside_another_violation() -> None:
    question = "-n 4 -f 1 --samples 2 --profile synchronous --network lossy --losses 1"
    results = report(f"{question} --property evidence-agreement,agreement --first")["results"]
    assert [result["verdict"] for result in results] == ["violated", "violated"]
