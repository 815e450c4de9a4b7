"""Put one question to several nodes, and stop waiting once their answers are enough."""

import math
from collections import deque
from collections.abc import Callable, Collection, Iterable
from dataclasses import dataclass, field
from queue import Empty, SimpleQueue
from threading import Thread
from time import monotonic

from poqi_cluster.errors import ClusterError


@dataclass
class Answers[Node, Answer]:
    """What became of a question at each node that was asked.

    Attributes:
        found: the answers.
        failed: the errors of nodes that have refused, cannot be reached or gave a wrong answer.
        silent: the nodes that were not waited for.
    """

    found: dict[Node, Answer] = field(default_factory=dict)
    failed: dict[Node, ClusterError | ValueError] = field(default_factory=dict)
    silent: list[Node] = field(default_factory=list)


def ask_nodes[Node, Answer](
    nodes: Iterable[Node],
    ask: Callable[[Node], Answer],
    patience: Callable[[Collection[Answer]], float] = lambda found: math.inf,
    *,
    head_start: float = 0.0,
) -> Answers[Node, Answer]:
    """Call ``ask`` for each node in a thread of its own.

    Args:
        nodes: the nodes, in the order in which they are asked.
        ask: asks one node.  It must end in time by itself, and may go on after this function.
        patience: given the answers so far, the seconds for which the others are still waited for.
            Unless that is 0, they also get as long again as these answers have taken.
        head_start: the seconds after which the next node is asked, if no node has answered since.
    """
    waiting, answers = deque(nodes), Answers[Node, Answer]()
    outcomes = SimpleQueue[tuple[Node, Answer | Exception]]()

    def report(node: Node) -> None:
        try:
            outcomes.put((node, ask(node)))
        except Exception as error:
            outcomes.put((node, error))

    began, ends = monotonic(), math.inf
    while waiting or answers.silent:
        if waiting:
            answers.silent.append(waiting.popleft())
            Thread(target=report, args=answers.silent[-1:], daemon=True).start()
        if waiting and not head_start:
            continue
        left = min(ends - monotonic(), head_start if waiting else math.inf)
        try:
            node, outcome = outcomes.get(timeout=max(left, 0) if left < math.inf else None)
        except Empty:
            if monotonic() < ends:
                continue
            break
        answers.silent.remove(node)
        if isinstance(outcome, ClusterError | ValueError):
            answers.failed[node] = outcome
        elif isinstance(outcome, Exception):
            raise outcome
        else:
            answers.found[node] = outcome
            seconds, now = patience(answers.found.values()), monotonic()
            if not seconds:
                break
            ends = min(ends, now + max(seconds, now - began))
    return answers


def at_each[Node](nodes: Iterable[Node], work: Callable[[Node], object]) -> None:
    """Call ``work`` for all nodes at once, wait for all, and raise the first error if any."""
    for error in ask_nodes(nodes, work).failed.values():
        raise error
