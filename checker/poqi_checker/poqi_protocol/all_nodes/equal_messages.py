"""Whether a search of rounds loses a run by keeping only one of several equal messages.

The searches store the messages of a round as a set, since a node that answers every lie could send
any number of copies.  ``RoundRules.doubled`` has each message of which the search has dropped a
copy.  That loses nothing if no node that has acted on the message ever acts on it again.  This
module tries just that, in the states that the search has reached.
"""

from collections import defaultdict
from collections.abc import Mapping

from poqi_core.messages.events import Received
from poqi_core.node.state import NodeState
from poqi_core.node.step_outputs import Output, Send
from poqi_core.runs.lock_step_rounds import RoundRules
from poqi_traces.effects import results_in


def find_counted_copy(rules: RoundRules) -> str | None:
    """Return the class of a doubled message whose second copy has an effect; None if none has."""
    if not rules.doubled:
        return None
    later = defaultdict(list)
    for state, after in rules.transitions():
        later[state].append(after)
    tried: set[int] = set()
    while left := sorted(rules.doubled - tried):
        tried.update(left)
        for event, answers in _list_first_copies(rules, set(left)).items():
            for answer, states in answers.items():
                if any(
                    _acts_again(rules, state, event, answer)
                    for state in _list_reachable(later, states)
                ):
                    received = rules.events.values[event]
                    assert isinstance(received, Received)
                    return type(received.message).__name__
    return None


def _list_first_copies(
    rules: RoundRules, events: set[int]
) -> dict[int, dict[frozenset[int], set[int]]]:
    """Return event -> what a node sends when it acts on the event -> the node's next states."""
    found: dict[int, dict[frozenset[int], set[int]]] = defaultdict(lambda: defaultdict(set))
    for state, event, effect in rules.list_effects():
        if event in events and (effect.state != state or results_in(effect.outputs)):
            found[event][effect.sent].add(effect.state)
    return found


def _list_reachable(later: Mapping[int, list[int]], states: set[int]) -> list[int]:
    queue, reached = sorted(states), set(states)
    for state in queue:
        for after in later.get(state, ()):
            if after not in reached:
                reached.add(after)
                queue.append(after)
    return queue


def _acts_again(rules: RoundRules, state: int, event: int, answer: frozenset[int]) -> bool:
    """Return whether a copy does more than repeat the ``answer``, which is then doubled itself."""
    # An abstract search also numbers the forks within a step, at which nothing arrives.
    if not (isinstance(rules.states.values[state], NodeState) and rules.is_within_limits(state)):
        return False
    effect = rules.effect(state, event)
    rules.note_doubled(effect.sent & answer)
    return effect.state != state or not effect.sent <= answer or _records(effect.outputs)


def _records(outputs: tuple[Output, ...]) -> bool:
    return any(not isinstance(result, Send) for result in results_in(outputs))
