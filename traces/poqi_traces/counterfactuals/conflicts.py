"""Why nodes decide a conflict sample differently.

The conflict rule has three inputs: the proposals that a node has heard, its table of rewards, and
the primary of its next decision.  An input is the cause if all nodes decide alike once they share
it, whichever node's value they get.
"""

from collections.abc import Iterable, Iterator, Sequence
from enum import Enum
from fractions import Fraction
from typing import NamedTuple

from poqi_core.config import Config
from poqi_core.messages.prediction import Label
from poqi_core.node.state import Conflict
from poqi_core.node.step_outputs import Decided, DecisionRule, RewardsSoFar
from poqi_core.protocols.published import resolve_conflict
from poqi_core.runs.possible_events import ExecutedStep


class RuleInput(Enum):
    """An input of the conflict rule; the value is its field in :class:`Resolution`."""

    PROPOSALS = "proposals"
    REWARDS = "rewards"
    PRIMARY = "view"


class Resolution(NamedTuple):
    """A node's decision of a conflict sample, with the inputs of the rule.

    Attributes:
        proposals: for each node, the label heard from it, or None.  Empty if the node has declared
            the conflict and decided it in one step, so that no state shows them.
    """

    node: int
    sample: int
    label: Label
    proposals: tuple[Label | None, ...]
    rewards: tuple[Fraction, ...]
    view: int

    def recompute(self, config: Config) -> Label | None:
        """Apply the conflict rule to the inputs."""
        conflict = Conflict(self.sample, self.proposals)
        result = resolve_conflict(config, conflict, self.rewards, self.view)
        return result.label if isinstance(result, Decided) else None


def find_resolutions(steps: Iterable[ExecutedStep]) -> Iterator[Resolution]:
    """Yield each decision of a conflict sample in the published protocol."""
    for step in steps:
        for place, output in enumerate(step.outputs):
            if isinstance(output, Decided) and output.rule is not DecisionRule.CONSENSUS:
                # A node that keeps early messages can go on to other views in the same step.
                later = (one for one in step.outputs[place:] if isinstance(one, RewardsSoFar))
                rewards = next(later, step.after).rewards
                proposals = dict(step.before.conflicts).get(output.sample, ())
                yield Resolution(
                    step.delivery.node, output.sample, output.label, proposals, rewards, output.view
                )


def can_be_tested(config: Config, resolutions: Iterable[Resolution]) -> bool:
    """Return whether the known inputs give the label of each node."""
    return all(own.proposals and own.recompute(config) == own.label for own in resolutions)


def find_decisive_proposer(config: Config, resolutions: Sequence[Resolution]) -> int | None:
    """Return a node whose proposal alone causes the disagreement; None if there is none."""

    def with_proposal(proposer: int, label: Label | None) -> Iterator[Resolution]:
        for own in resolutions:
            before, after = own.proposals[:proposer], own.proposals[proposer + 1 :]
            yield own._replace(proposals=(*before, label, *after))

    for proposer in range(config.nodes):
        heard = {own.proposals[proposer] for own in resolutions} - {None}
        if heard and all(_agree(config, with_proposal(proposer, label)) for label in heard):
            return proposer
    return None


def find_decisive_input(config: Config, resolutions: Sequence[Resolution]) -> RuleInput | None:
    """Return an input that alone causes the disagreement; None if it takes several."""
    for rule_input in RuleInput:
        field = rule_input.value
        values = {getattr(own, field) for own in resolutions}
        shared = ([own._replace(**{field: value}) for own in resolutions] for value in values)
        if all(_agree(config, changed) for changed in shared):
            return rule_input
    return None


def _agree(config: Config, resolutions: Iterable[Resolution]) -> bool:
    return len({own.recompute(config) for own in resolutions}) == 1
