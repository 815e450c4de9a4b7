"""The search by views steps aside if rewards, or a sample that is not due, can steer a node."""

import re

import pytest

from poqi_checker.poqi_protocol.results.cache import notice_edits
from poqi_checker.poqi_protocol.search_by_views.premises import broken_premise
from poqi_checker.poqi_protocol.search_by_views.reward_flow import find_steering_reward
from poqi_core import Config
from poqi_core.protocols import published, rules
from tests.checker.helpers.edited_functions import edit, run_source
from tests.checker.helpers.safeguards import obstacle_to_views
from tests.checker.helpers.unsafe_edits import before_counting

pytestmark = pytest.mark.slow  # Reads the source of all rules.

HELPERS = """
def is_rich(node):
    return node.state.rewards[node.primary] >= 4

def needed(node):
    if is_rich(node):
        return 2
    return 3

def pay(node, amount):
    node.record_reward(node.primary, amount)

def obey(node, reward):
    if reward > 9:
        _decide(node, 0)
"""

STEERING = [
    "if node.state.rewards[node.primary] == 4:\n    _decide(node, 0)",
    "if node.reward > 1000:\n    return None",
    "if is_rich(node):\n    return None",
    "if len(log.commits) >= needed(node):\n    _decide(node, 0)",
    "least = 2 if int(node.reward) % 5 else 3\nmore = least + 1\nif more > 3:\n    return None",
    "if most_honest(range(4), node.state.rewards) == node.id:\n    node.send(message)",
    "obey(node, reward=node.reward)",
    "node.log = log._replace(agreed=node.reward > 3)",
    "node.state = node.state._replace(rewards=(), decided=node.reward > 3)",
    "node.send(ViewChange(node.id, 1, node.reward > 3, Fraction(0)))",
    "node.reward > 3 and _decide(node, 0)",
    "if getattr(node.state, 'rewards')[0] > 3:\n    return None",
    "match node.state:\n    case NodeState(rewards=(4, *_)):\n        return None",
    "match 0:\n    case 0 if is_rich(node):\n        pass\n    case _:\n        _decide(node, 0)",
    "for _ in 'ab':\n    node.send(message)\n    if is_rich(node):\n        break\nreturn None",
    "rich = []\nrich.append(is_rich(node))\nif any(rich):\n    return None",
    "rich = {}\nrich[0] = is_rich(node)\nif rich[0]:\n    return None",
    "def inner():\n    return is_rich(node)\nif inner():\n    return None",
    "if is_rich(node):\n    node.outputs.clear()",
    "if resolve_conflict(node.config, None, node.state.rewards, 0):\n    return None",
    "if (mine := node.reward) is None:\n    pass\nnode.send(message, only=int(mine))",
]

HARMLESS = [
    "pay(node, min(node.reward + 1, 10))",
    "if is_rich(node):\n    node.applies(Clause.REWARD)\n    pay(node, 0)",
    "table = [*node.state.rewards]\ntable[0] += 1\n"
    "node.state = node.state._replace(rewards=tuple(table))",
    "node.send(ViewChange(node.id, 1, True, 2 * node.reward))",
    "node.send(ViewChange(node.id, 1, True, reward=node.reward))",
    "print('rewards', node.state.rewards)",
    "if is_rich(node):\n    print(f'{node.reward}')",
    "assert node.reward >= 0",
    "if not isinstance(node.reward, Fraction):\n    return None",
]


def find_line() -> str | None:
    notice_edits()
    return find_steering_reward()


@pytest.fixture(autouse=True)
def _helpers(monkeypatch) -> None:
    names = {**vars(published), "__name__": "__main__"}
    run_source(HELPERS, names)
    for name in re.findall(r"def (\w+)", HELPERS):
        monkeypatch.setattr(published, name, names[name], raising=False)


def test_the_shipped_rules_let_no_reward_steer() -> None:
    assert find_line() is None


@pytest.mark.parametrize("lines", STEERING + HARMLESS)
def test_the_flow_of_rewards_is_followed(lines: str, monkeypatch) -> None:
    before_counting(monkeypatch, "commit", lines)
    assert (find_line() is not None) == (lines in STEERING)


@pytest.mark.parametrize(
    ("module", "function", "old", "new"),
    [
        (published, "rewarded", "reward + EARNED", "min(reward + 2, Fraction(5))"),
        (published, "reward_primary", "if earns:", "if earns and not is_rich(node):"),
        (published, "_reject_if_outvoted", "bit_count()", "bit_count() - 1"),
        (rules, "are_experts", "51 *", "67 *"),
    ],
)
def test_thresholds_and_earnings_keep_the_views(module, function, old, new, monkeypatch) -> None:
    edit(monkeypatch, module, function, old, new)
    notice_edits()
    assert obstacle_to_views(Config(4, 1, samples=1)) is None


def test_a_smaller_quorum_for_a_rich_primary_is_named_with_its_line(monkeypatch) -> None:
    edit(monkeypatch, published, "_count_commit", "node.config.quorum", "needed(node)")
    notice_edits()
    line = published._count_commit.__code__.co_filename
    assert obstacle_to_views(Config(4, 1, samples=4)) == (
        f"with these rules, rewards may steer a node within a view ({line}, line 9)"
    )


@pytest.mark.parametrize(("body", "steers"), [("node.reward > 3", True), ("node.id > 3", False)])
def test_a_function_without_a_source_is_judged_by_its_names(body, steers, monkeypatch) -> None:
    monkeypatch.setattr(
        published, "is_rich", eval(f"lambda node: {body}", {"__name__": "__main__"})
    )
    before_counting(monkeypatch, "commit", "if is_rich(node):\n    return None")
    assert (find_line() is not None) == steers


@pytest.mark.parametrize(
    "condition",
    [
        "event.index == state.sample + 1 and state.prediction is not None",
        "event.index == state.sample + 2 and state.log.objected and event.prediction == 1",
        "event.index < state.sample and state.log.committed",
    ],
)
def test_a_node_must_ignore_a_sample_for_which_it_does_not_wait(condition, monkeypatch) -> None:
    old = "    elif event.index != state.sample:"
    new = f"    elif {condition}:\n        node.applies(Clause.SAMPLE)\n"
    edit(monkeypatch, published, "_take_sample", old, new + old)
    notice_edits()
    assert "for which it does not wait" in broken_premise(Config(4, 1, samples=3))
