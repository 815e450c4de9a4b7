"""After a decision: sign the labels, and count decisions and outvoted models."""

import time
from collections import Counter
from collections.abc import Collection, Iterator
from functools import partial
from statistics import median

from poqi_cluster.members.proof_of_change import state_to_sign
from poqi_cluster.monitoring.metrics import Counts
from poqi_cluster.network.message_format import StateFrame, packed
from poqi_cluster.node.answers_for_clients import ClientAnswers
from poqi_cluster.node.core_and_journal import CoreAndJournal, DecidedBatch
from poqi_cluster.node.deciding_again import decide_again
from poqi_cluster.requests import RequestPool
from poqi_core import Config
from poqi_core.messages.prediction import ABSTAINS, labels_of
from poqi_core.protocols.ties import is_tie

_MOST_DISTANCE = 5
"""Outlier threshold for numeric answers.

Take the distance of each model's answer from the decided number.  A model counts as outvoted if its
distance is more than ``_MOST_DISTANCE`` times the median of these distances.
"""


def ties_of(config: Config, decision: DecidedBatch) -> set[int]:
    """Return the numbers of the inputs whose vote was tied.

    The same models could give such an input another label next time.
    """
    answers = [labels_of(signed.label) for signed in decision.evidence]
    if answers.count(answers[0]) == config.nodes:
        return set()  # Fast path for the usual case: all nodes agree.
    columns = enumerate(zip(*answers, strict=True), decision.sample)
    return {
        sample
        for sample, said in columns
        if sample in decision.labels and is_tie(config, said, decision.labels[sample])
    }


def _far_from_others(node: int, decision: DecidedBatch) -> Iterator[bool]:
    """Yield, for each numeric answer of ``node``, whether it is far from the decided number.

    Far means more than ``_MOST_DISTANCE`` times the median distance between a model's answer and
    the decided number.  A minority of the models can hardly shift this median.
    """
    said = [labels_of(signed.label) for signed in decision.evidence]
    own = next((labels_of(one.label) for one in decision.evidence if one.node == node), ())
    for sample, (number, *all_numbers) in enumerate(zip(own, *said, strict=False), decision.sample):
        decided = decision.labels.get(sample)
        if number != ABSTAINS and decided is not None:
            distances = (abs(other - decided) for other in all_numbers if other != ABSTAINS)
            yield abs(number - decided) > _MOST_DISTANCE * median(distances)


def _answering(decision: DecidedBatch) -> Counter[bytes]:
    """Count, for each request name, the models that answered at least one input of the request."""
    answers, begins, found = (
        [labels_of(one.label) for one in decision.evidence],
        0,
        Counter[bytes](),
    )
    for part in decision.parts:
        ends = begins + part.inputs
        found[part.request] = sum(
            any(one != ABSTAINS for one in said[begins:ends]) for said in answers
        )
        begins = ends
    return found


class AfterDecision:
    """Handler that updates a node's counters and signs the labels after each decision.

    Attributes:
        counts: the counters of the node since its start.
        has_voted: True if the node's own model had a label for at least one decided input of the
            latest batch.
        latest: the time of the latest decision, or of the start.
    """

    def __init__(
        self, number: int, peers: Collection[int], requests: RequestPool, answers: ClientAnswers
    ) -> None:
        self._number, self._peers = number, peers
        self._requests, self._answers = requests, answers
        self.counts = Counts()
        self.has_voted = True
        self.latest = time.monotonic()

    def continue_from(self, before: "AfterDecision") -> None:
        """Carry over the counters from ``before``, the previous epoch's handler."""
        self.counts, self.has_voted, self.latest = before.counts, before.has_voted, before.latest

    def count_and_sign(self, core: CoreAndJournal, decision: DecidedBatch) -> None:
        """Update the counters after a decision, and send the signed labels to the peers.

        The peers need this node's signature to answer their own clients.  If models abstained and
        some inputs of a request got no label, the request is retried, within the limits of
        :func:`.decide_again`.
        """
        self._count(core.config, decision)
        sample, evidence, parts, labels = decision
        if not parts:
            return
        sources = self._requests.sources(parts)
        extra = [state_to_sign(StateFrame.of(core.state))] if core.change_decision else []
        answer = self._answers.sign(sample, parts, labels, ties_of(core.config, decision), extra)
        data = packed(answer)
        lacking = any(ABSTAINS in labels_of(signed.label) for signed in evidence)
        answering = _answering(decision) if lacking else Counter()
        final = []
        for name, said in answer.answers[: len(parts)]:
            answered = answering[name] >= core.config.nodes_needed
            is_tried_again = (
                lacking
                and None in said
                and decide_again(self._requests, name, len(said), answered=answered)
            )
            if not is_tried_again and self._requests.decide(name, len(said)):
                final.append(name)
        is_whole = not lacking and len(evidence) > len(self._peers)
        self._answers.remember(answer, final, is_whole=is_whole)
        for peer in self._peers:
            core.send((peer,), data, at_once=peer in sources)
        core.after_flush.append(partial(self._answers.add_signature, self._number, answer))

    def _count(self, config: Config, decision: DecidedBatch) -> None:
        sample, evidence, _, labels = decision
        self.counts.decisions += 1
        self.latest = time.monotonic()
        self.counts.labels += len(labels)
        self.counts.undecided += len(labels_of(evidence[0].label)) - len(labels)
        own = next((labels_of(one.label) for one in evidence if one.node == self._number), ())
        if not own and not self._requests.model_queue.has_answered:
            own = (ABSTAINS,) * len(labels)  # The model failed, so the node has not voted.
        votes = [(label, labels[one]) for one, label in enumerate(own, sample) if one in labels]
        abstained = sum(label == ABSTAINS for label, _ in votes)
        self.counts.abstained += abstained
        differs = (label not in (ABSTAINS, decided) for label, decided in votes)
        is_far = _far_from_others(self._number, decision)
        self.counts.outvoted += sum(is_far if config.decides_numbers else differs)
        if votes:
            self.has_voted = abstained < len(votes)
