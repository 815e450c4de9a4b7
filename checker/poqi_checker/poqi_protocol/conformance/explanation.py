"""A step that a proof does not allow, and the bounds of the check, in words."""

from poqi_checker.poqi_protocol.conformance.ballot_events import BALLOTS
from poqi_checker.poqi_protocol.conformance.exploration import VALUES_OF_UNKNOWN_FIELDS
from poqi_checker.poqi_protocol.conformance.link import MOST_NODES, explored_config
from poqi_checker.poqi_protocol.conformance.unknown_fields import unknown_fields
from poqi_checker.poqi_protocol.results.verdicts import ForbiddenStep
from poqi_common.words import joined
from poqi_core.config import Config
from poqi_core.runs.run import Delivery, Run
from poqi_traces.text.steps import delivery_in_words


def step_in_words(step: ForbiddenStep) -> str:
    """Say what the node does, and list the events that lead there, one on each line."""
    config, start = step.config, step.start
    does = f"with N={config.nodes} and f={config.faults}, node {start.node} {step.reason}"
    if not step.events:
        return does
    # Any sender may be faulty, so none is marked as such; one may not even exist.
    run = Run(config, "asynchronous", start.view, tuple(range(config.nodes + 1)), (), ())
    events = [
        f"  {number}. {delivery_in_words(Delivery(start.node, event), run)}"
        for number, event in enumerate(step.events, 1)
    ]
    return "\n".join([f"{does}, in the last of these steps from sample {start.sample}:", *events])


def bounds_in_words(config: Config) -> str:
    """Say how far one node is explored on behalf of ``config``."""
    explored = explored_config(config)
    bounds = "3 labels" if config.has_broadcast else f"{BALLOTS} ballots and 2 sets of evidence"
    size = f"N={explored.nodes}, f={explored.faults}"
    if config.nodes > MOST_NODES:
        size += f" (at N={config.nodes} only the thresholds)"
    if fields := [f"`{field}`" for field in unknown_fields()]:
        size += (
            f", and with up to {VALUES_OF_UNKNOWN_FIELDS} values in each state of what the proof "
            f"does not know: {joined(fields)}"
        )
    return f"one node in every state within {bounds}, with peers counted by symmetry, at {size}"
