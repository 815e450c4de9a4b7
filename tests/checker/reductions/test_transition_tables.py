"""With transition tables, the checker counts as many states and steps as without a cache.

The checker calls the protocol's code once per node state and event, and caches the result.  The
plain search in this file calls the code at every step.
"""

from dataclasses import replace
from typing import NamedTuple

import pytest

from poqi_checker.budget import Budget
from poqi_checker.engine.plain_search import Interleavings
from poqi_checker.engine.search import Search
from poqi_checker.engine.transition_table import Tables
from poqi_checker.instance import Instance, parse_patterns
from poqi_checker.poqi_protocol.adversary.byzantine import label_messages
from poqi_checker.poqi_protocol.all_nodes.observers import RecordObserver
from poqi_checker.poqi_protocol.all_nodes.system import PoqiSystem
from poqi_checker.question import Question
from poqi_core.history import EVERY_FACET, Record, extend_record
from poqi_core.messages.events import CollectionClosed, Event, Received, Sample, TimeOut
from poqi_core.node.state import NodeState, initial
from poqi_core.node.step_outputs import Send
from poqi_core.properties import Property
from poqi_core.readings import LITERAL, PAPER, Readings
from poqi_core.step import step
from tests.selection import as_slow


class Sent(NamedTuple):
    recipient: int
    received: Received


type World = tuple[tuple[NodeState, ...], tuple[Record, ...], frozenset[Sent]]
"""The state and the record of each honest node, and all messages that they have sent."""


def offered(instance: Instance, node: int) -> list[Event]:
    """Return the events that can happen at ``node`` even if no honest node has sent a message."""
    views = range(instance.start_view, instance.last_view + 1)
    labels = [predicted[node] for predicted in instance.predicted_by_honest]
    return [
        *(Sample(index, label) for index, label in enumerate(labels)),
        *(TimeOut(view) for view in views),
        *(CollectionClosed(view) for view in views),
        *label_messages(instance),
    ]


def explore(instance: Instance) -> tuple[int, int]:
    """Return ``(reachable states, steps that change a node)``, counted without a cache."""
    honest, config = instance.honest, instance.config
    start: World = (
        tuple(initial(config, node, instance.start_view) for node in honest),
        tuple(Record() for _ in honest),
        frozenset(),
    )
    always = {node: offered(instance, node) for node in honest}
    visited, queue, steps = {start}, [start], 0
    for states, records, sent in queue:
        for place, node in enumerate(honest):
            before = states[place]
            if before.view - before.opened >= instance.views:
                continue
            arriving = [message.received for message in sent if message.recipient == node]
            for event in [*always[node], *arriving]:
                after, outputs = step(config, before, event)
                if after == before:
                    continue
                steps += 1
                record = extend_record(records[place], outputs, after, EVERY_FACET)
                following = (
                    (*states[:place], after, *states[place + 1 :]),
                    (*records[:place], record, *records[place + 1 :]),
                    sent.union(
                        Sent(recipient, Received(node, output.message))
                        for output in outputs
                        if isinstance(output, Send)
                        for recipient in output.recipients
                    ),
                )
                if following not in visited:
                    visited.add(following)
                    queue.append(following)
    return len(visited), steps


NEVER = Property(
    "never",
    "an exploration that waits for its violation goes on to the end",
    EVERY_FACET,
    lambda records, predicted: None,
)


@pytest.mark.slow_after_first
@pytest.mark.parametrize(
    ("patterns", "readings", "views"),
    [
        ("ABA", PAPER, 2),
        ("AAA", PAPER, 1),
        ("AAB", LITERAL, 1),
        *as_slow(  # With a liar, the search is long.
            ("A?", replace(PAPER, check_final="no"), 2),
            ("?A,?A", PAPER, 1),
            ("?AB", PAPER, 1),
            ("A?B", replace(PAPER, timeout="vote"), 1),
        ),
    ],
)
def test_a_search_without_tables_counts_the_same_states_and_steps(
    patterns: str, readings: Readings, views: int
) -> None:
    predictions = parse_patterns(patterns)
    question = Question(
        len(predictions[0]),
        1,
        readings,
        predictions=predictions,
        samples=len(predictions),
        views=views,
        network="asynchronous",
    )
    (instance,) = question.instances()
    network = Interleavings(Tables(PoqiSystem(instance)), RecordObserver(instance, [NEVER]))
    explored = Search(network).explore(Budget(), {})
    assert explored.complete
    assert (explored.states, explored.transitions) == explore(instance)
    assert explored.states > 10
