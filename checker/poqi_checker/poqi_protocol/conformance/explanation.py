"""A step that a proof does not allow, and what the conformance check proves, in words."""

from typing import NamedTuple

from poqi_checker.poqi_protocol.conformance.check import (
    LONGEST_BATCH,
    MOST_NODES,
    has_other_outcome,
    outcome_config,
    partial_outcome,
    proved_config,
    read_rewards,
    retry_config,
    smallest_config,
)
from poqi_checker.poqi_protocol.conformance.shipped import is_proved_as_shipped, list_shipped_proofs
from poqi_checker.poqi_protocol.results.verdicts import ForbiddenStep
from poqi_common.words import joined
from poqi_core.config import Config
from poqi_core.node.state import initial
from poqi_core.readings import HARDENED
from poqi_core.runs.run import Delivery, Run
from poqi_traces.text.steps import delivery_in_words


class Premise(NamedTuple):
    """Something that a verdict rests on, with the N that it is about; None if it is about any."""

    subject: str
    nodes: int | None = None


def step_in_words(step: ForbiddenStep) -> str:
    """Say what the node does, and list the events that lead there, one on each line."""
    config = step.config
    start = step.start
    does = f"with N={config.nodes} and f={config.faults}, node {start.node} {step.reason}"
    if not (step.events and step.is_confirmed):
        return does
    # Any sender may be faulty, so none is marked as such; one may not even exist.
    run = Run(config, "asynchronous", start.view, tuple(range(config.nodes + 1)), (), ())
    events = [
        f"  {number}. {delivery_in_words(Delivery(start.node, event), run)}"
        for number, event in enumerate(step.events, 1)
    ]
    if len(set(start.rewards)) > 1:
        does += f", with the rewards {', '.join(map(str, start.rewards))}"
    if start == initial(config, start.node, start.view, start.sample, start.rewards):
        return "\n".join(
            [f"{does}, in the last of these steps from sample {start.sample}:", *events]
        )
    log = start.ballots if config.has_ballots else start.broadcast
    return "\n".join([f"{does}, from a state that no run may reach:", f"  {log}", *events])


def proved_of_the_code(config: Config) -> str:
    """Say what the conformance check has proved on behalf of ``config``, for which N."""
    steps = proved_config(config)
    is_other = has_other_outcome(config)
    outcome = None if is_other else outcome_config(config)
    rounds = "ballots" if config.has_ballots else "rounds"
    is_same = outcome is not None and outcome.nodes == steps.nodes
    what = "every step and outcome" if is_same else "every step"
    proved = f"{what} at N={steps.nodes}, for all {rounds}, samples and labels, and any buffer"
    if outcome is not None and not is_same:
        proved += f"; every outcome at N={outcome.nodes}"
    if is_other:
        is_total = partial_outcome(config) is None
        if not is_total and read_rewards(config):
            proved += ", as long as each node has a reward"
        proved += "; that the edited outcome is pure"
        proved += " and ends each sample and view once" if is_total else ""
    small = smallest_config(steps)
    at_small = []
    if retry_config(steps).nodes < steps.nodes:
        at_small.append("the retries from the buffer")
    if outcome is not None:
        at_small.append(f"the outcome of a batch of up to {LONGEST_BATCH} inputs")
    if at_small:
        proved += f"; {joined(at_small)} at N={small.nodes}"
    return proved


def sizes_of_certificate(config: Config) -> str:
    """Say at which N and f the code is proved on which a certificate for ``config`` rests."""
    if is_proved_as_shipped(config):
        proofs, by_whom = list_shipped_proofs(config), " by PoQI's test suite"
        if config.readings == HARDENED:  # Ballots need a proof of their own to terminate.
            by_whom = f", its termination at N=4 f=1,{by_whom}"
    else:
        proofs, by_whom = [proved_config(config, with_buffer=False)], ""
    *sizes, asked = (f"N={one.nodes} f={one.faults}" for one in (*proofs, config))
    other_size = ""
    if asked not in sizes:
        more = "; poqi check can prove the steps there" if config.nodes <= MOST_NODES else ""
        other_size = f" (at {asked}, this answer checks only how many votes each rule needs{more})"
    return f"at {joined(sizes)}{by_whom}{other_size}"


def is_proved_at_its_size(config: Config) -> bool:
    """Return whether the steps are proved at the N of ``config``, and not at a smaller one."""
    return proved_config(config).nodes >= config.nodes


def only_tested_of_the_code(config: Config) -> Premise:
    """Return what the conformance check leaves to tests."""
    outcome = None if has_other_outcome(config) else outcome_config(config)
    parts = []
    if not is_proved_at_its_size(config):
        parts += ["handle messages", "count quorums"]
    elif retry_config(config).nodes < config.nodes:
        parts.append("handle messages that arrive early")
    if outcome is None or outcome.nodes < config.nodes:
        parts.append("compute the label from the votes")
    elif parts or smallest_config(config).nodes < config.nodes:
        parts.append("decide several inputs together")
    else:
        return Premise(f"how nodes decide more than {LONGEST_BATCH} inputs together")
    return Premise(f"how nodes {joined(parts)}", config.nodes)
