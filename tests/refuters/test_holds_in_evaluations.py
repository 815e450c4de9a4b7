"""If a check says that a property holds, no attack of an evaluation violates it.

That includes edited rules.  The edits here keep agreement, and all but one keep termination.
"""

from itertools import product

import numpy as np
import pytest

import poqi
from poqi_core import Config
from poqi_core.protocols import hardened
from poqi_runner.simulation.attacks import ATTACKS
from tests.checker.helpers.edited_functions import edit
from tests.soaking import scaled

pytestmark = pytest.mark.filterwarnings("ignore::UserWarning")

TELLS_NOBODY = hardened, "_decide", "    node.send(proof)\n", ""
LEADER_TELLS = (*TELLS_NOBODY[:3], "    if _leader(node) == node.id:\n        node.send(proof)\n")
NOTES_NO_ANSWER = hardened, "_send_missed_proofs", "if answered != latest:", "if False:"
ANSWERS_NOBODY = hardened, "_send_missed_proofs", "for proof in missed:", "for proof in ():"

RULES = {
    "late nodes must ask, and no answer is noted": ("hardened", [TELLS_NOBODY, NOTES_NO_ANSWER]),
    "late nodes must ask": ("hardened", [TELLS_NOBODY]),
    "only the leader tells": ("hardened", [LEADER_TELLS]),
    "hardened": ("hardened", []),
    "synchronous": ("synchronous", []),
}


def apply(monkeypatch, name: str) -> str:
    profile, edits = RULES[name]
    for one in edits:
        edit(monkeypatch, *one)
    return profile


def find_violations(profile: str, random: np.random.Generator) -> set[str]:
    """Evaluate split votes under each attack and network, and beside a crashed node."""
    nodes = int(random.choice(scaled(ci=[4], soak=[4, 5, 7])))
    votes = random.integers(3, size=(nodes, nodes))  # Each node leads one sample.
    faulty = random.permutation(nodes)[: (nodes - 1) // 3].tolist()
    faults = [{"faulty_nodes": faulty, "attack": attack} for attack in ATTACKS]
    networks = ["rounds", "asynchronous"] if profile == "hardened" else ["rounds"]
    violated = set()
    for fault, network in product([*faults, {"crashed_nodes": faulty}], networks):
        result = poqi.evaluate(
            dict(zip("abcdefg", votes, strict=False)),
            profile=profile,
            network=network,
            seed=int(random.integers(1_000)),
            **fault,
        )
        violated |= {name for name, samples in result.violations.items() if samples}
    return violated


@pytest.mark.slow_after_first
@pytest.mark.parametrize("name", RULES)
def test_no_attack_violates_a_property_of_these_rules(name, trials, monkeypatch) -> None:
    profile = apply(monkeypatch, name)
    for random in trials(1):
        assert find_violations(profile, random) == set()


@pytest.mark.slow  # Runs a proof.
@pytest.mark.parametrize("name", [*RULES][:1])
def test_the_check_says_that_such_rules_hold(name, monkeypatch) -> None:
    profile = apply(monkeypatch, name)
    assert poqi.check(4, 1, ["agreement", "termination"], profile=profile, workers=1).holds


def test_a_node_that_is_left_behind_breaks_no_agreement_in_later_ties(monkeypatch) -> None:
    """Only termination fails: the node that missed a reward must not break ties by older ones."""
    edit(monkeypatch, *TELLS_NOBODY)
    edit(monkeypatch, *ANSWERS_NOBODY)
    votes = dict(zip("abcd", np.random.default_rng(0).integers(2, size=(4, 12)), strict=True))
    result = poqi.evaluate(votes, profile="hardened", faulty_nodes=[0], attack="random")
    assert {name for name, samples in result.violations.items() if samples} == {"termination"}
    assert len({node.rewards for node in result.vote.run.honest}) == 1


@pytest.mark.slow  # Runs a proof.
def test_a_mistake_that_needs_the_kept_proofs_gets_no_holds(monkeypatch) -> None:
    """A node settles on the evidence of its oldest proof, if it is node 1."""
    stale = "settle(node, (state.proofs or [proof])[0].evidence if node.id == 1 else evidence)"
    edit(monkeypatch, hardened, "_decide", "settle(node, evidence)", stale)
    assert "agreement" in find_violations("hardened", np.random.default_rng(0))
    checked = poqi.check(4, 1, "agreement", profile="hardened", samples=2, workers=1)
    assert checked.verdicts["agreement"] != "holds"


@pytest.mark.slow  # Plays random runs.
@pytest.mark.parametrize("default", [{"keep_early": False}], ids=str)
def test_termination_is_not_proved_of_other_nodes_than_the_default(default, monkeypatch) -> None:
    complete = Config.__post_init__

    def with_other_default(config) -> None:
        vars(config).update({key: default[key] for key in default if vars(config)[key] is None})
        complete(config)

    monkeypatch.setattr(Config, "__post_init__", with_other_default)
    checked = poqi.check(4, 1, "termination", profile="hardened", workers=1)
    assert checked.verdicts["termination"] != "holds"
