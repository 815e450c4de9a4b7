"""Give up a sample on which the published protocol is stuck.

Nodes give up samples only when the protocol is simulated on a data set.  The paper has no such
rule.
"""

from poqi_core.messages.events import NextSample
from poqi_core.node.node_in_step import Node, begin_sample
from poqi_core.node.reasons_to_ignore import Reason
from poqi_core.node.rule_names import Clause
from poqi_core.node.step_outputs import Undecided
from poqi_core.protocols.published import reward_primary

_MOST_SAMPLES = 1 << 16
"""Maximum number of samples that a ``NextSample`` event may skip; a larger jump is ignored.

The limit bounds the time that one step can take.  It applies only if ``config.samples`` is None.
"""


def on_next_sample(node: Node, event: NextSample) -> Reason | None:
    """Give up all samples before ``event.index``, and wait for sample ``event.index``.

    Returns:
        The reason if the node ignores the event, or else None.
    """
    state, samples = node.state, node.config.samples
    if event.index > (state.sample + _MOST_SAMPLES if samples is None else samples):
        return Reason.MALFORMED
    untouched = state.prediction is None and not state.decided
    waits = event.index == state.sample and untouched and event.view > state.view
    if not waits and (event.index <= state.sample or event.view < state.view):
        return Reason.STALE
    node.applies(Clause.NEXT_SAMPLE)
    if node.log.heard:
        reward_primary(node)
    for sample in range(state.sample + state.decided, event.index):
        node.emit(Undecided(sample))
    begin_sample(node, event.index, event.view)
    return None
