"""A lasting partition without a quorum makes properties of decisions vacuous, and only that."""

from dataclasses import replace
from random import Random

import pytest

from poqi_checker.answer import answer
from poqi_checker.poqi_protocol.adversary.inputs import draw_instance
from poqi_checker.poqi_protocol.adversary.simulation import run_of
from poqi_checker.poqi_protocol.planner import vacuous
from poqi_checker.poqi_protocol.planner.conclusion import conclude
from poqi_checker.poqi_protocol.results.verdicts import CheckMethod
from poqi_core.properties import Violation, property_named
from poqi_core.readings import HARDENED, PAPER, SYNCHRONOUS
from poqi_core.runs.faults_and_networks import (
    BYZANTINE,
    CRASH,
    FAULTS,
    NONE,
    SILENCE,
    parse_partition,
)
from tests.checker.helpers.partial_answers import asked, begun, holding
from tests.checker.helpers.safeguards import with_safeguards
from tests.soaking import scaled, seed_range


def split(groups: str, fault=NONE, names="agreement", readings=HARDENED, **options):
    partition = parse_partition(groups)
    nodes = sum(map(len, partition.groups))
    return asked(
        names, readings, nodes, network="lossy", partition=partition, fault=fault, **options
    )


def find_decision(records, _):
    has_ended = any(record.history or record.undecided for record in records.values())
    return Violation("a node has finished a sample", ()) if has_ended else None


NOBODY_DECIDES = property_named("agreement")._replace(violation=find_decision, pairwise=False)


@pytest.mark.parametrize(
    ("question", "is_vacuous"),
    [
        (split("0/1,2"), True),
        (split("0/1,2,3"), False),
        (split("0,1/2,3@rounds=0-9"), False),
        (split("0,1/2,3", CRASH), True),
        (split("0/1,2,3", CRASH, byzantine=(1,)), False),
        (split("0,1/2,3", BYZANTINE), False),
        (split("0,1/2/3", BYZANTINE, byzantine=(0,)), True),
        (split("0,1/2/3", BYZANTINE, case="AA?B"), False),
        (split("0/1/2/3", BYZANTINE), True),
        (split("0/1,2,3", SILENCE), False),
        (split("0/1,2,3", SILENCE, byzantine=(1,)), True),
        (split("0/1,2,3,4", SILENCE, faults=2), True),
        (split("0/1,2", readings=SYNCHRONOUS), False),
        (split("0/1,2", readings=PAPER), False),
        (split("0/1,2", names="termination"), False),
        (split("0/1/2", BYZANTINE, "blame-soundness"), False),
        (split("0/1,2", engine="plain"), False),
        (replace(split("0/1,2"), properties=(NOBODY_DECIDES,)), False),
    ],
)
def test_a_group_has_its_running_nodes_and_all_liars(question, is_vacuous) -> None:
    assert vacuous.is_vacuous(question, question.properties[0]) == is_vacuous


@pytest.mark.parametrize("name", ["agreement", "integrity", "total-order", "evidence-agreement"])
def test_the_reason_is_the_partition_and_not_the_one_sample(name) -> None:
    (result,) = answer(split("0/1,2", names=name)).results
    assert result.vacuous
    assert result.reason.endswith("no group of the partition has a quorum of 3")


@pytest.mark.slow
@pytest.mark.parametrize(
    ("groups", "method", "is_noted"),
    [
        ("0,1/2,3", CheckMethod.PROOF, True),
        ("0/1,2,3", CheckMethod.PROOF, False),
        ("0,1/2,3", CheckMethod.FULL, False),
    ],
)
def test_edited_rules_get_their_proof_and_a_caveat(groups, method, is_noted, monkeypatch) -> None:
    with_safeguards(monkeypatch, are_rules_edited=True)
    question = split(groups)
    assert not vacuous.is_vacuous(question, question.properties[0])
    partial = begun(question)
    partial.take([holding("agreement", method=method)])
    assert ("perhaps vacuously" in str(conclude(partial).results[0].reason)) == is_noted


@pytest.mark.slow
@pytest.mark.parametrize("fault", FAULTS.values(), ids=FAULTS)
def test_no_random_run_decides_where_agreement_is_called_vacuous(fault) -> None:
    met = set()
    for random in map(Random, seed_range(ci=100, soak=2_000)):
        nodes = random.randint(3, scaled(ci=5, soak=7))
        signs = ["/", *random.choices(",,/", k=nodes - 2)]
        groups = "".join(
            map("{}{}".format, random.sample(range(nodes), nodes), [*signs, ""], strict=False)
        )
        faulty = None if fault == NONE else random.choice([None, (random.randrange(nodes),)])
        question = split(groups, fault, byzantine=faulty, ballots=nodes)
        run = run_of(question, draw_instance(question, random), [NOBODY_DECIDES], random)
        met.add((vacuous.is_vacuous(question, question.properties[0]), bool(run.violated)))
    assert (True, True) not in met
    assert (True, False) in met
    assert (False, True) in met


@pytest.mark.slow
def test_a_liar_completes_the_quorum_of_a_group_that_it_is_not_in() -> None:
    question = split("0,1/2,3", BYZANTINE, case="AAA?")
    instance = question.instance(question.predictions)
    seeds = seed_range(ci=1_000, soak=5_000)
    assert any(run_of(question, instance, [NOBODY_DECIDES], Random(one)).violated for one in seeds)
    assert not vacuous.is_vacuous(question, question.properties[0])
