"""Drawn runs and excerpts that are cut at a drawn place, and claim a deadlock there."""

from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path
from random import Random
from tempfile import TemporaryDirectory

import numpy as np

import poqi
import poqi_traces
from poqi_core.config import Config
from poqi_core.messages.events import Crash, NextSample, Received, Sample
from poqi_core.messages.message_types import PrePrepare
from poqi_core.node.step_outputs import Send
from poqi_core.properties import property_named
from poqi_core.protocols.running_timers import time_out
from poqi_core.readings import PROFILES
from poqi_core.runs.faults_and_networks import CRASH, SILENCE, Partition
from poqi_core.runs.run import Delivery, Run
from poqi_traces.poqi_run import PoqiRun
from poqi_traces.trace import Breach, Trace

TERMINATION = property_named("termination")


def draw_run(random: Random, profile: str, network: str, *extras: str) -> Run:
    """Draw a run to its end; ``extras`` can have ``crash`` and ``keeps``."""
    nodes, samples = random.randint(2, 4), random.randint(1, 2)
    config = Config(
        nodes, random.randint(0, 1), PROFILES[profile], samples, keep_early=False, proofs=0
    )
    faulty = 1 if "crash" in extras else random.randint(0, 1)
    honest = tuple(sorted(random.sample(range(nodes), nodes - faulty)))
    predicted = tuple({one: random.choice((0, 0, 1)) for one in honest} for _ in range(samples))
    run = Run(replace(config, keep_early="keeps" in extras), network, 0, honest, predicted, ())
    run = replace(run, views=random.randint(1, nodes), ballots=random.randint(1, 3))
    run = replace(run, fault=CRASH if "crash" in extras else SILENCE)
    if network == "lossy" and random.random() < 0.7:
        run = replace(run, losses=random.randint(1, 4))
    elif network == "lossy":
        run = replace(
            run, partition=Partition(((0,), (*range(1, nodes),)), 1, random.randint(1, 4))
        )
    ongoing = PoqiRun(run, [])
    while ongoing.length < 60 and (steps := list(_draw_candidates(random, ongoing))):
        ongoing.take(random.choice(steps))
    return replace(run, deliveries=tuple(step.delivery for step in ongoing.executed_steps))


def _draw_candidates(random: Random, ongoing: PoqiRun) -> Iterator[Delivery]:
    run, rounds = ongoing.run, ongoing.rounds
    steps = [*ongoing.honest_steps()]
    if rounds is not None and random.random() < 0.6:
        # These include the messages that may be lost, or whose sender has crashed.
        due = (Delivery(node, event, rounds.number) for node, event, _ in rounds.due())
        steps += (one for one in due if ongoing.effect(one)[0] != ongoing.states[one.node])
    if rounds is not None and run.fault.crashes and random.random() < 0.3:
        steps.append(Delivery(run.faulty[0], Crash(), rounds.number))
    for step in steps:
        if step.node in run.faulty and isinstance(step.event, Sample):
            step = step._replace(event=Sample(step.event.index, random.randint(0, 1)))
        if run.is_within_limits(ongoing.states[step.node]):
            yield step


def draw_excerpts(random: Random, profile: str, *readings: str) -> Iterator[Run]:
    """Yield the runs of some later samples in an evaluation of four models, of which one lies."""
    votes = np.array([random.choices(range(3), (3, 1, 1), k=12) for _ in range(4)])
    evaluation = poqi.evaluate(
        {f"model{number}": own for number, own in enumerate(votes)},
        faulty_nodes=[random.randrange(4)],
        profile=profile,
        readings=readings,
        seed=random.randrange(1000),
    )
    for sample in random.sample(range(1, 12), 4):
        with TemporaryDirectory() as folder:
            evaluation.explain(sample).save(file := Path(folder, "run.json"))
            run = poqi_traces.read(file).run
        if not any(isinstance(step.event, NextSample) for step in run.deliveries):
            yield run


def name_ending(ongoing: PoqiRun) -> str:
    """Return how a replay judges the claim of a deadlock: ``stuck ...``, or why there is none."""
    config, states = ongoing.run.config, ongoing.states
    if ongoing.violated():
        for node in ongoing.run.honest:
            if _changes(ongoing, Delivery(node, time_out(config, states[node]))):
                return "stuck beside a timer"
        if ongoing.run.excerpt is not None:
            if any(_changes(ongoing, one) for one in _list_honest_messages(ongoing)):
                return "stuck beside a duplicate"
        return "stuck"
    if ongoing.violation(TERMINATION) is None:
        return "decided"
    reasons = {_name_step(ongoing, step) for step in ongoing.honest_steps()}
    return " and ".join(sorted(reasons)) or "bound"


def _changes(ongoing: PoqiRun, step: Delivery) -> bool:
    return ongoing.effect(step)[0] != ongoing.states[step.node]


def _list_honest_messages(ongoing: PoqiRun) -> list[Delivery]:
    steps, honest = (step.delivery for step in ongoing.executed_steps), ongoing.run.honest
    return [one for one in steps if isinstance(one.event, Received) and one.event.sender in honest]


def _name_step(ongoing: PoqiRun, step: Delivery) -> str:
    if step.node in ongoing.run.faulty:
        return "faulty node"
    if isinstance(step.event, Sample):
        return "sample"
    if not isinstance(step.event, Received):
        if _changes(ongoing, step):
            return "timer"
        return "repetition after silence" if _is_silent_before(ongoing, step) else "repetition"
    if step.event in ongoing.effect(step)[0].early:
        return "early message"
    return "proposal" if isinstance(step.event.message, PrePrepare) else "message"


def _is_silent_before(ongoing: PoqiRun, step: Delivery) -> bool:
    """Return whether ``step`` is not due yet, nothing is on its way, and no partition will end."""
    last = (one for one in ongoing.executed_steps if one.delivery.round == ongoing.last_round)
    has_sent = any(isinstance(output, Send) for one in last for output in one.outputs)
    return step.round > ongoing.last_round and not has_sent and ongoing.run.partition is None


def list_cuts(random: Random, setting: str) -> Iterator[tuple[str, Run]]:
    """Draw from a setting such as ``paper lossy``, and yield each cut with its ending."""
    profile, network, *extras = setting.split()
    if network == "excerpt":
        runs = list(draw_excerpts(random, profile, *extras))
    else:
        runs = [draw_run(random, profile, network, *extras)]
    for run in runs:
        ongoing = PoqiRun.for_trying(run, TERMINATION, counts_open_samples=True)
        for length, step in enumerate(run.deliveries, 1):
            ongoing.perform(step)
            yield name_ending(ongoing), replace(run, deliveries=run.deliveries[:length])


def claim_deadlock(run: Run) -> Trace:
    """Record a run, and claim that it ends in a deadlock."""
    claim = Breach("termination", "no honest step is left", run.honest)
    return replace(poqi_traces.record(run, None), breach=claim)


def draw_cut(seed: int, setting: str, ending: str) -> Trace:
    """Draw runs until one has places with this ending, and cut it at one of them."""
    random = Random(f"{seed} {setting} {ending}")
    for _ in range(2000):
        cuts = [run for name, run in list_cuts(random, setting) if name == ending]
        if cuts := [run for run in cuts if len(run.deliveries) >= 5]:
            return claim_deadlock(random.choice(cuts))
    raise AssertionError(f"no drawn run has the ending {ending}")
