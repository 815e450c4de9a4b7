"""Look for a case without a faulty node that ended before a change of the rules, and is stuck now.

Nodes that never decide keep every safety property, so such a change can look like a repair.  The
verdict on termination does not show it if a faulty node could already stop the nodes.
"""

import time
from collections.abc import Callable, Container, Iterable, Iterator
from dataclasses import dataclass, replace
from itertools import chain, combinations, zip_longest

from poqi.checking.requests import QuestionRequest
from poqi.checking.spelling import spell_check
from poqi_checker.instance import canonical_patterns, count_canonical_patterns, pattern_text
from poqi_checker.question import Question
from poqi_common.words import counted

TerminationCheck = Callable[[QuestionRequest, float], str]
"""A function that returns the verdict on one case, within so many seconds."""

_WORK, _WORK_TO_BEGIN = 5_000, 16
"""The work of all checks, about ten seconds, and what each check costs beside its search."""

_MOST_SECONDS = 15.0
"""A time limit as well, since edited rules or many nodes can make a single check far longer."""


@dataclass(frozen=True)
class DeadlockSearch:
    """What the cases without a faulty node have shown.

    Attributes:
        cases: how many there are, up to the names of labels: those of one sample, and each of
            these followed by a unanimous sample.
        undetermined: how many of the ``tried`` ones lack a verdict.
        predictions: the first case in which termination held before and is violated now.
        command: the check that shows its run.
    """

    cases: int
    tried: int = 0
    undetermined: int = 0
    predictions: str | None = None
    command: str | None = None

    def as_lines(self) -> list[str]:
        """Return the finding for the answer of ``poqi compare``."""
        cases = counted(self.cases, "fault-free case")
        tried = f"Tried {self.tried} of {cases} (rounds; 1 sample, or a unanimous second)"
        if self.predictions is not None:
            return [
                "Your rules may only stop the nodes: they get stuck without any fault.",
                f"{tried}: with predictions {self.predictions}, termination held before and is "
                "violated now.",
                f"  {self.command}",
            ]
        if self.tried == self.undetermined:
            return [f"{tried}: it is undetermined whether your rules only stop the nodes."]
        which = f"{self.undetermined} undetermined, and no other" if self.undetermined else "none"
        return [f"{tried}: {which} has lost termination."]


def find_new_deadlock(
    asked: QuestionRequest, before: TerminationCheck, after: TerminationCheck, seconds: float
) -> DeadlockSearch:
    """Try cases with the size and labels of ``asked``, until the work or ``seconds`` end."""
    deadline = time.monotonic() + min(seconds, _MOST_SECONDS)
    nodes, labels = asked.nodes, _count_labels(asked)
    protocol = QuestionRequest(
        nodes, asked.faults, ("termination",), asked.profile, asked.readings, "rounds"
    )
    found = DeadlockSearch(2 * count_canonical_patterns(nodes, labels))
    # Within a round, a search visits each set of senders that a node can have counted.
    checks_left = _WORK / (_WORK_TO_BEGIN + 2**nodes)
    always_stuck: set[str] = set()
    for predictions in _add_second_samples(list_cases(nodes, labels), always_stuck):
        if checks_left <= 0 or time.monotonic() >= deadline:
            break
        case = replace(protocol, predictions=predictions)
        verdicts = [after(case, deadline - time.monotonic())]
        if verdicts == ["violated"]:
            verdicts.append(before(replace(case, readings=()), deadline - time.monotonic()))
        checks_left -= len(verdicts)
        undetermined = found.undetermined + ("undetermined" in verdicts)
        found = replace(found, tried=found.tried + 1, undetermined=undetermined)
        if verdicts == ["violated", "holds"]:
            return replace(found, predictions=predictions, command=spell_check(case))
        if verdicts == ["violated", "violated"]:
            always_stuck.add(predictions)
    return found


def _add_second_samples(cases: Iterable[str], always_stuck: Container[str]) -> Iterator[str]:
    """Yield ``cases``, and then each with a unanimous second sample.

    The paper settles a conflict only when a later sample is decided, so a case that is stuck under
    both rules says nothing.  If the caller has put it into ``always_stuck``, its longer form comes
    at once.
    """
    later = []
    for case in cases:
        yield case
        longer = f"{case},{'A' * len(case)}"
        if case in always_stuck:
            yield longer
        else:
            later.append(longer)
    yield from later


def _count_labels(asked: QuestionRequest) -> int:
    """Return the number of labels; stated predictions can raise it, but not lower it."""
    named = {letter for letter in asked.predictions or "" if letter.isalpha()}
    return asked.labels or max(Question.labels, len(named))


def list_cases(nodes: int, labels: int) -> Iterator[str]:
    """Yield the predictions of each case, up to the names of labels.

    The work may end early, and a changed threshold shows only with some sizes of the majority.  So
    these sizes take turns: AAAA, BAAA, BBAA, ABAA, and so on.
    """
    least_majority = -(-nodes // labels)
    by_size = (
        _with_dissenters(nodes, labels, count) for count in range(nodes - least_majority + 1)
    )
    seen = set()
    for predictions in filter(None, chain.from_iterable(zip_longest(*by_size))):
        shape = tuple(map(predictions.index, predictions))
        if shape not in seen:
            seen.add(shape)
            yield predictions


def _with_dissenters(nodes: int, labels: int, count: int) -> Iterator[str]:
    """Yield the predictions in which ``count`` nodes have another label than A."""
    for dissenters in combinations(range(nodes), count):
        majority = tuple(node for node in range(nodes) if node not in dissenters)
        for others in canonical_patterns(nodes, majority, labels - 1):
            yield pattern_text(tuple(0 if label is None else label + 1 for label in others))
