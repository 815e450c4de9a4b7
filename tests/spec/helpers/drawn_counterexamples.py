"""Counterexamples to small random questions, as users get them from ``check`` and ``simulate``."""

from random import Random

import poqi
from poqi_checker.question import Question
from poqi_checker.separate_views import obstacle_in_readings
from poqi_core.config import Config, ConfigError
from poqi_core.messages.prediction import Batch
from poqi_core.readings import PROFILES, REGISTER, with_changes
from poqi_traces import Trace
from tests.soaking import scaled


def draw_readings(random: Random, profile: str) -> dict[str, str]:
    """Draw other answers for up to three readings, which leave the profile its protocol."""
    entries = [entry for entry in REGISTER if entry.name != "agree_on"]
    while True:
        changes = {one.name: random.choice([*one.answers]) for one in random.sample(entries, 3)}
        try:
            config = Config(3, 1, with_changes(PROFILES[profile], changes))
        except ConfigError:
            continue
        if config.readings != PROFILES[profile]:
            return changes


def has_batches(trace: Trace) -> bool:
    """Return whether the nodes of a random run sign batches, as real ones do; TLA+ lacks these."""
    events = (delivery.event for delivery in trace.run.deliveries)
    return any(isinstance(getattr(event, "prediction", None), Batch) for event in events)


def draw_counterexample(seed: int, profile: str, network: str, fault: str, method: str) -> Trace:
    """Ask random questions until one has a violation, and return a counterexample of some length.

    ``method`` is ``simulate``, or an engine of ``check``.
    """
    random = Random(f"{seed} {profile} {network} {fault} {method}")
    is_repair = PROFILES[profile].agree_on != "label"
    for _ in range(100):
        nodes = random.choice((3, 4)) if method == "simulate" else 3
        faulty = None if fault == "none" else random.randrange(nodes)
        predictions = [
            "".join("?" if node == faulty else random.choice("AAB") for node in range(nodes))
            for _ in range(2 if method in ("simulate", "auto") else 1)
        ]
        readings = draw_readings(random, profile) | ({"support": "1"} if is_repair else {})
        rules = with_changes(PROFILES[profile], readings)
        if method == "views" and obstacle_in_readings(
            Question(nodes, 1, rules, network="asynchronous", samples=1)
        ):
            continue
        options = {"profile": profile, "readings": readings, "network": network, "fault": fault}
        options |= {"predictions": predictions}
        if network == "lossy":
            others = ",".join(map(str, range(1, nodes)))
            partition = f"0/{others}@rounds={random.randint(1, 3)}"
            options |= random.choice(({"losses": 1}, {"losses": 2}, {"partition": partition}))
        faults = 1 if fault == "byzantine" else random.randint(0, 1)
        if method == "simulate":
            result = poqi.simulate(nodes, faults, runs=10, seed=random.randrange(1000), **options)
        else:
            result = poqi.check(nodes, faults, engine=method, max_states=2000, **options)
        traces = [one.trace for name, one in result.counterexamples.items() if name != "validity"]
        traces = [trace for trace in traces if 6 <= trace.steps <= scaled(ci=50, soak=200)]
        traces = [trace for trace in traces if not has_batches(trace)]
        if traces:
            return max(traces, key=lambda one: (one.violation.property != "termination", one.steps))
    raise AssertionError("no drawn question has a violation")
