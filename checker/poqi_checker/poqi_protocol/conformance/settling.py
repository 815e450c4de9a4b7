"""What must follow once a node has settled on evidence, in both repaired protocols.

The checker takes the labels from ``compute_outcome``, and treats each sample by itself.  So a node
must report exactly that outcome, report nothing before, and begin the next sample afresh.
"""

from collections.abc import Sequence

from poqi_checker.poqi_protocol.conformance.exploration import NotAllowedError
from poqi_checker.poqi_protocol.conformance.unknown_fields import known_part
from poqi_core.config import Config
from poqi_core.history import EVERY_FACET, Record, extend_record
from poqi_core.messages.message_types import Evidence
from poqi_core.node.state import NodeState, initial
from poqi_core.node.step_outputs import AppliedRule, Output, RewardsSoFar, Send, Settled, Undecided
from poqi_core.protocols.outcome_from_evidence import compute_outcome


class Settling:
    """The check of the steps in which one node finishes a sample."""

    def __init__(self, config: Config) -> None:
        self._config = config
        self._expected: dict[tuple[int, Evidence], tuple[list[Output], NodeState]] = {}

    def evidence_of(
        self, before: NodeState, after: NodeState, outputs: Sequence[Output]
    ) -> Evidence | None:
        """Return the evidence on which a step settles; None if the step stays in its sample.

        Raises:
            NotAllowedError: the results or the next state do not follow from the evidence.
        """
        results = [output for output in outputs if _is_result(output, after)]
        if not results:
            return None
        if not isinstance(results[0], Settled):
            raise NotAllowedError(f"reports {results[0]} before it has settled on evidence")
        evidence = results[0].evidence
        key = before.sample, evidence  # View and rewards do not change within a sample.
        if key not in self._expected:
            self._expected[key] = self._after_settling(before, evidence)
        expected, fresh = self._expected[key]
        if results != expected:
            raise NotAllowedError("reports other results than those that follow from its evidence")
        check_state(after, fresh._replace(proofs=after.proofs, answered=after.answered))
        return evidence

    def _after_settling(
        self, before: NodeState, evidence: Evidence
    ) -> tuple[list[Output], NodeState]:
        config, sample = self._config, before.sample
        facts, rewards, view = compute_outcome(
            config, before.view, before.rewards, sample, evidence
        )
        fresh = initial(config, before.node, view, sample + 1, rewards)
        results = [fact for fact in facts if _is_result(fact, fresh)]
        return [Settled(sample, evidence), *results], fresh


def _is_result(output: Output, after: NodeState) -> bool:
    """Return whether a property can see ``output``; it cannot see a line for a log, for example."""
    if isinstance(output, AppliedRule | Send):
        return False
    is_recorded = extend_record(Record(), [output], after, EVERY_FACET) != Record()
    return is_recorded or isinstance(output, Undecided | RewardsSoFar)


def check_state(found: NodeState, expected: NodeState) -> None:
    """Check that a step has led to the state ``expected``, apart from unknown fields.

    Raises:
        NotAllowedError: it has not; the text names the first field that differs.
    """
    expected = known_part(expected)
    if found != expected:
        for name, value, wanted in zip(found._fields, found, expected, strict=True):
            if value != wanted:
                raise NotAllowedError(f"sets `{name}` to {value}, where the proof needs {wanted}")
