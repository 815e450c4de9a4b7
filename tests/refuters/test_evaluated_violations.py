"""Where the simulation gave up nothing, the checker does not deny a violation in an evaluation.

The verdicts are those of :mod:`poqi_runner.simulation.verdicts`.
"""

import random
from collections import Counter

import pytest

import poqi
from poqi_runner.simulation.attacks import ATTACKS
from tests.soaking import in_soak, scaled, seed_range

pytestmark = pytest.mark.slow

PROPERTIES = "agreement", "integrity", "total-order", "termination"
READINGS = [
    "collect=1",
    "conflict_after=1",
    "conflict_rule=group",
    "decide=obey",
    "name_sample=yes",
    "quorum=majority",
    "stop_after_decision=no",
    "timeout=vote",
]


def evaluate(samples: list[str], **arguments) -> poqi.Evaluation:
    """Evaluate predictions in the checker's notation, in which ``?`` is a liar."""
    liars = [node for node, label in enumerate(samples[0]) if label == "?"]
    columns = zip(*(sample.replace("?", "A") for sample in samples), strict=True)
    votes = {f"m{node}": [*own] for node, own in enumerate(columns)}
    return poqi.evaluate(votes, faulty_nodes=liars, classes=[*"ABC"], **arguments)


@pytest.mark.parametrize("nodes", [4, *in_soak(5)])
def test_the_checker_confirms_each_kind_of_violation(nodes: int) -> None:
    confirmed = Counter()
    for seed in seed_range(ci=34, soak=2_000):
        draw = random.Random(f"{nodes} {seed}")
        faults = draw.choice((0, 1, 1))
        liars = draw.sample(range(nodes), faults * (draw.random() < 0.8))
        samples = [
            "".join("?" if node in liars else draw.choice("AAABBC") for node in range(nodes))
            for _ in range(2)
        ]
        rules = {
            "faults": faults,
            "profile": draw.choice(("paper", "literal", "experiments")),
            "readings": draw.sample(READINGS, draw.randint(0, 3)),
            # With a quorum of one, the two kinds of rounds are known to differ; see the next test.
            "network": draw.choice(("rounds", "asynchronous")) if faults else "asynchronous",
        }
        attack = draw.choice([*ATTACKS]) if liars else None
        result = evaluate(samples, attack=attack, seed=seed, **rules)
        for name in () if result.interventions else PROPERTIES:
            kind = name, rules["network"], bool(liars)
            if result.violations[name] and confirmed[kind] < scaled(ci=1, soak=20):
                checked = poqi.check(
                    nodes, properties=name, predictions=samples, max_states=20_000, **rules
                )
                assert checked.verdicts[name] != "holds", (samples, rules, attack, seed)
                confirmed[kind] += checked.verdicts[name] == "violated"
    names, networks, lying = map(set, zip(*+confirmed, strict=True))
    assert (names, len(networks), len(lying)) == ({*PROPERTIES}, 2, 2)


def test_a_run_in_the_order_of_sending_need_not_be_one_of_lock_step_rounds() -> None:
    """The simulation holds the next sample back until all nodes are idle; the checker does not."""
    samples, rules = ["ACBA", "BACC"], {"faults": 0, "profile": "literal"}
    result = evaluate(samples, network="rounds", **rules)
    assert (result.interventions, result.violations["integrity"]) == ([], [1])
    for network, verdict in ("rounds", "holds"), ("asynchronous", "violated"):
        checked = poqi.check(
            4, properties="integrity", predictions=samples, network=network, **rules
        )
        assert checked.verdicts["integrity"] == verdict
