"""Nodes still agree if members are replaced between two samples.

One node may learn of the change late, and replaced members keep voting with their old keys.
"""

import pytest

from poqi.main import main
from poqi_checker.model import Model
from poqi_core import initial
from poqi_custom import membership
from poqi_custom.membership import (
    PROPERTIES,
    ChangingMembers,
    member_changes,
)
from tests.soaking import in_soak

LAST_REPLACED = (0, 1, 2, None)


def broken(system, name):
    """Return a run that violates the property ``name``, as text."""
    (found,) = Model(system, PROPERTIES).only([name]).check("reduced").results
    assert found.verdict.value == "violated"
    return str(found.run)


@pytest.mark.slow  # Runs a search.
def test_a_replaced_liar_that_keeps_voting_breaks_nothing(capsys):
    asked = "check --profile hardened -n 4 -f 1 --members 0,1,2,new --faulty-nodes 3"
    assert main(asked.split()) == 0
    told = capsys.readouterr().out
    assert "agreement           holds" in told
    assert "node 3 Byzantine before the change" in told


@pytest.mark.parametrize(
    "change",
    [
        "-n 2 -f 0 --members 0,1 --ballots 2",
        *in_soak(
            "-n 3 -f 0 --members 0,1,2 --ballots 2",
            "-n 4 -f 1 --members 0,1,2,new",
            "-n 4 -f 1 --members 0,new,2,3",
        ),
    ],
)
def test_a_change_is_safe_whoever_lies_and_in_whichever_ballot_it_is_decided(change):
    assert main(f"check --profile hardened {change}".split()) == 0


@pytest.mark.slow  # Runs a search.
def test_a_stolen_old_key_deceives_a_node_that_is_late():
    """Agreement breaks if a liar uses a stolen old key on a node that is still in the old epoch.

    The liar, node 0, steals node 1's old key, and so can sign for two nodes.  With the lagging
    node's own signature, that makes three: a quorum in the old epoch.
    """
    (change,) = member_changes(4, 1, LAST_REPLACED, byzantine=(0,), stolen=(1,))
    run = broken(ChangingMembers(change), "agreement")
    assert run.index("sends its old key to the liars") < run.index("label B: no membership change")


@pytest.mark.slow  # Runs a search.
def test_rewards_that_do_not_follow_their_node_are_noticed(monkeypatch):
    """The checker must notice if rewards go to the wrong nodes after a membership change.

    Node 0 leaves and the others are renumbered.  The injected bug leaves the list of rewards in its
    old order.
    """

    def by_place(state, config, node, stays):
        return initial(config, node, state.view, state.sample, state.rewards[: config.nodes])

    monkeypatch.setattr(membership.new_members, "next_epoch", by_place)
    (change,) = member_changes(4, 1, (1, 2, 3, None), byzantine=(3,))
    broken(ChangingMembers(change), "rewards-stay")


@pytest.mark.slow  # Runs a search.
def test_old_keys_that_count_in_the_new_epoch_split_the_nodes():
    """If nodes accept signatures from the old epoch in the new one, they can disagree."""

    class AnyEpoch(ChangingMembers):
        def accepts(self, event):
            return True

    (change,) = member_changes(4, 1, LAST_REPLACED, byzantine=(1,))
    assert "in the new epoch" in broken(AnyEpoch(change), "evidence-agreement")
