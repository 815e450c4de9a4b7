"""The run in which a node goes ahead is a run in lock-step rounds, with or without its shortcut."""

from random import Random

import pytest
from soaking import seed_range

from poqi_checker.instance import parse_patterns
from poqi_checker.poqi_protocol.analyses.attacks import AttackPlan, play
from poqi_checker.poqi_protocol.analyses.running_ahead import RunAhead
from poqi_core import Config
from poqi_core.messages.events import Received
from poqi_core.messages.message_types import Prepare
from poqi_core.node.step_outputs import Send
from poqi_core.runs.possible_events import Execution


def drawn(seed: int, samples: int) -> tuple[Config, tuple, int]:
    """Draw a size, the answers of models that are mostly right, and a start view."""
    random = Random(seed)
    nodes, faults = [(4, 1), (7, 2), (7, 1), (5, 1), (6, 1), (7, 3)][seed % 6]
    liars = random.sample(range(nodes), faults)
    predicted = []
    for _ in range(samples):
        usual, errors = random.randrange(3), random.choice((0, 0, 0.2, 0.7))
        row = [random.randrange(4) if random.random() < errors else usual for _ in range(nodes)]
        predicted.append(tuple(None if node in liars else row[node] for node in range(nodes)))
    return Config(nodes, faults), tuple(predicted), random.randrange(nodes)


@pytest.mark.parametrize("seed", seed_range(ci=4, soak=300))
def test_each_step_is_possible_in_rounds_and_liars_relay_only_what_was_sent(seed: int) -> None:
    config, predicted, view = drawn(seed, 5)
    run = play(config, AttackPlan(predicted, 0, 0, view, runs_ahead=True)).run
    execution, sent_in = Execution(run), {}
    for delivery in run.deliveries:
        outputs, event = execution.perform(delivery).outputs, delivery.event
        sent = [(delivery.node, one.message) for one in outputs if isinstance(one, Send)]
        if isinstance(event, Received):
            sent.append((event.sender, event.message))
        for sender, message in sent:
            if isinstance(message, Prepare) and sender == message.primary:
                sent_in.setdefault(message, delivery.round)
            elif isinstance(message, Prepare) and sender in run.faulty:
                assert sent_in[message] < delivery.round
    decided = {node: dict(record.history) for node, record in execution.records.items()}
    assert decided == RunAhead(config, predicted, view).decisions()


@pytest.mark.slow
@pytest.mark.parametrize("seed", seed_range(ci=5, soak=80))
def test_repeated_outcomes_give_the_decisions_of_the_plain_run(seed: int) -> None:
    config, predicted, view = drawn(seed, 120)
    plain = RunAhead(config, predicted, view)
    assert sum(1 for _ in plain.steps())
    assert RunAhead(config, predicted, view).decisions() == plain.decided
    assert min(map(len, plain.decided.values())) > 100, "the run does not get stuck"


def test_after_one_split_a_node_gives_each_sample_the_label_of_the_one_before() -> None:
    predicted = parse_patterns(",".join(["?AAB", *["?BBB", "?CCC", "?AAA"] * 4]))
    decided = RunAhead(Config(4, 1), predicted, 0).decisions()
    assert [*decided[3].values()] == [0, *[0, 1, 2] * 4]
    assert [*decided[1].values()][:12] == [0, 1, 2] * 4
