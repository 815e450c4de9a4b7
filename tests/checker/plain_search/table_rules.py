"""Put a few rules in place of the published protocol, so that a test shows all that a node does.

A node is in a numbered *phase*, at first 0.  Its *table* has rules, separated by semicolons::

    0 sample -> 1 send ab; 1 c -> early; 1 x -> 2 decide 7; 2 added -> ignored

A rule names a phase, an event and the next phase.  The node ignores an event without a rule, except
that it always takes its sample.

- ``a`` to ``d`` are messages, which go to all other nodes; ``x`` to ``z`` are the lies.
- ``short`` and ``long`` are the timers of known length, which always run.
- ``added`` is a timer of unknown length, and ``end`` the end of a round.  ``added_end`` is an added
  timer of the class ``RoundEnded``.  These run in the phases that have a rule for them.
- The phases from 10 on are in view 1, those from 20 on in view 2.  Unless a test asks for more
  views, phase 10 is beyond the bounds.

The phase is stored in the rewards, so the record of a decision depends on the next state.
"""

import re
from collections.abc import Iterable
from fractions import Fraction

from poqi_checker.instance import Instance
from poqi_checker.poqi_protocol.plain_search_in_rounds import engine as plain_engine
from poqi_checker.poqi_protocol.plain_search_in_rounds.engine import PlainSearchEngine
from poqi_checker.poqi_protocol.plain_search_in_rounds.search import PlainSearchInRounds
from poqi_core.history import EVERY_FACET, Record
from poqi_core.messages.events import (
    BallotTimeOut,
    CollectionClosed,
    Event,
    Received,
    RoundEnded,
    Sample,
    TimeOut,
    Timers,
)
from poqi_core.messages.message_types import Commit
from poqi_core.node.node_in_step import Node, take_sample
from poqi_core.node.reasons_to_ignore import Reason
from poqi_core.node.rule_names import Clause
from poqi_core.node.state import NodeState
from poqi_core.node.step_outputs import Decided, DecisionRule
from poqi_core.protocols import published
from poqi_core.protocols.rules import EARNED
from poqi_core.runs.lock_step_rounds import NodeInRound, RoundRules
from tests.checker.helpers import plain_rounds
from tests.checker.reductions.test_plain_search_in_rounds import case_of

LETTERS, LIES = "abcdxyz", "xyz"

TIMERS = {
    "short": CollectionClosed(0),
    "long": TimeOut(0),
    "added": BallotTimeOut(0, 0),
    "added_end": RoundEnded(0, 1),
    "end": RoundEnded(0, 0),
}

_RULE = re.compile(r"(\d+) (\w+) -> (\d+|early|ignored)(?: send (\w+))?(?: decide (\d+))?")


def phase_of(state: NodeState) -> int:
    return int(state.rewards[0] - EARNED)


def in_phase(state: NodeState, phase: int) -> NodeState:
    return state._replace(view=phase // 10, rewards=(Fraction(EARNED + phase), *state.rewards[1:]))


def message(sender: int, letter: str) -> Received:
    return Received(sender, Commit(sender, LETTERS.index(letter), 0, 0, Fraction(EARNED)))


def name_of(event: Event) -> str:
    if isinstance(event, Received):
        return LETTERS[event.message.label]
    if isinstance(event, Sample):
        return "sample"
    return next(name for name, timer in TIMERS.items() if timer == event)


class _Tables:
    """The functions of a protocol, for nodes that follow their tables."""

    def __init__(self, tables: Iterable[str]) -> None:
        self.rules = {}
        for node, table in enumerate(tables):
            for rule in filter(None, table.split("; ")):
                phase, event, *action = _RULE.fullmatch(rule).groups()
                self.rules[node, int(phase), event] = action

    def on_event(self, node: Node, event: Event) -> Reason | None:
        key = node.id, phase_of(node.state), name_of(event)
        after, letters, label = self.rules.get(key, ("ignored", None, None))
        if not after.isdigit():
            return Reason.EARLY if after == "early" else Reason.NOT_BINDING
        node.applies(Clause.CONSENSUS)
        node.state = in_phase(node.state, int(after))
        for letter in letters or "":
            node.send(message(node.id, letter).message)
        if label:
            node.emit(Decided(0, int(label), 0, DecisionRule.CONSENSUS))
        return None

    def on_sample(self, node: Node, event: Sample) -> Reason | None:
        return take_sample(node, event) or self.on_event(node, event)

    def on_message(self, node: Node, sender: int, sent: Commit) -> Reason | None:
        return self.on_event(node, Received(sender, sent))

    def timers(self, _, state: NodeState) -> Timers:
        place = state.node, phase_of(state)
        running = {name: timer for name, timer in TIMERS.items() if (*place, name) in self.rules}
        added = [running[name] for name in ("added", "added_end") if name in running]
        if "end" in running:  # The timeout then has no known length, as it shares its field.
            return Timers(TIMERS["short"], (TIMERS["long"], added), running["end"])
        return Timers(TIMERS["short"], TIMERS["long"], added)


def follow(monkeypatch, pattern: str, *tables: str, **options) -> Instance:
    """Let the nodes follow their ``tables``, in the order of the ``pattern``; return the case."""
    case, protocol = case_of(pattern, **{"views": 1} | options), _Tables(tables)
    heeded = sorted({event for _, _, event in protocol.rules}.intersection(LIES))
    lies = [(message(liar, letter), ()) for liar in case.byzantine[-1:] for letter in heeded]
    monkeypatch.setattr(published, "on_sample", protocol.on_sample)
    monkeypatch.setattr(published, "on_message", protocol.on_message)
    monkeypatch.setattr(published, "on_timer", protocol.on_event)
    monkeypatch.setattr(published, "timers", protocol.timers)
    for search in plain_engine, plain_rounds:
        monkeypatch.setattr(search, "byzantine_messages", lambda _: lies)
    return case


def build_search(case: Instance) -> PlainSearchInRounds:
    return PlainSearchEngine().build_search(case, EVERY_FACET)


def list_decisions(combinations: Iterable[Iterable[Record]]) -> set[tuple[int, ...]]:
    """Return the decided labels in each combination of records, node after node."""
    return {
        tuple(entry.label for record in records for entry in record.history)
        for records in combinations
    }


def state_in(rules: RoundRules, phase: int, place: int = 0) -> int:
    """Return the number of a node's state in ``phase``, before its sample."""
    state = in_phase(rules.states.values[rules.start[place].state], phase)
    return rules.number_state(state) if hasattr(rules, "steps") else rules.states.number(state)


def event_named(rules: RoundRules, name: str) -> int:
    """Return the number of a timer, the sample, or a message of node 1."""
    other = {"sample": Sample(0, 0), **TIMERS}
    return rules.events.number(other.get(name) or message(1, name))


def node_in(rules: RoundRules, phase: int, due="", uncertain="", place=0, **fields) -> NodeInRound:
    """Return a node in ``phase``, with the events of these names, which spaces separate."""
    events = (
        frozenset(event_named(rules, one) for one in some.split()) for some in (due, uncertain)
    )
    return NodeInRound(state_in(rules, phase, place), *events, **fields)
