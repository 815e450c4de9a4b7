"""The model checker may replace probability vectors by labels, without changing any result.

The label of a vector is its argmax.  The protocol only compares labels, and averages vectors with
the same label.  So a step gives the same result whether vectors are replaced before the step or
after it.

This requires that an average of vectors with the same argmax has that argmax too.  That holds for
real numbers, but in floating point two almost equal probabilities can tie in the average.  So the
average inherits the label of the vectors, regardless of its own argmax.
"""

import math
from collections.abc import Sequence
from dataclasses import replace
from random import Random

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from poqi_core import Config, NodeState, Softmax, initial, label_of, step
from poqi_core.messages.events import Event, Received, Sample
from poqi_core.messages.message_types import Commit, Message, NodePrediction, Prepare
from poqi_core.messages.prediction import combine, label_or_batch_of
from poqi_core.node.counted_messages import Tally
from poqi_core.node.step_outputs import Output, Send
from tests.core.helpers.core_strategies import RandomEvents, configs
from tests.soaking import scaled


def abstract_message(message: Message) -> Message:
    """Return the message with labels instead of vectors."""
    match message:
        case NodePrediction():
            return replace(message, prediction=label_of(message.prediction))
        case Prepare() | Commit():
            return replace(message, final=label_of(message.final))
        case _:
            return message


def abstract_event(event: Event) -> Event:
    match event:
        case Received(sender, message):
            return Received(sender, abstract_message(message))
        case Sample(index, prediction):
            return Sample(index, label_or_batch_of(prediction))
        case _:
            return event


def abstract_output(output: Output) -> Output:
    if isinstance(output, Send):
        return Send(output.recipients, abstract_message(output.message))
    return output


def abstract_tallies(tallies: tuple[Tally, ...]) -> tuple[Tally, ...]:
    return tuple(tally._replace(final=label_of(tally.final)) for tally in tallies)


def abstract(state: NodeState) -> NodeState:
    log = state.log
    return state._replace(
        prediction=None if state.prediction is None else label_or_batch_of(state.prediction),
        log=log._replace(
            collected=tuple(map(label_of, log.collected)),
            prepares=abstract_tallies(log.prepares),
            commits=abstract_tallies(log.commits),
        ),
        early=tuple(Received(kept.sender, abstract_message(kept.message)) for kept in state.early),
    )


@pytest.mark.slow  # Tries many drawn inputs.
@settings(max_examples=scaled(ci=50, soak=300))
@given(config=configs(), seed=st.integers(0, 2**32 - 1), length=st.integers(1, 60))
def test_law_labels_before_a_step_or_after_it(config: Config, seed: int, length: int) -> None:
    random = Random(seed)
    random_events = RandomEvents(random, config, vectors=True)
    state = initial(config, random.randrange(config.nodes), random.randrange(4))
    labelled = state
    for _ in range(length):
        event = random_events.event(state)
        state, outputs = step(config, state, event)
        labelled, labelled_outputs = step(config, labelled, abstract_event(event))
        assert abstract(state) == labelled
        assert tuple(map(abstract_output, outputs)) == labelled_outputs


def softmax_of(vector: Sequence[float]) -> Softmax:
    """Return ``vector`` with its argmax as the label; on a tie, the lowest class."""
    return Softmax(vector.index(max(vector)), tuple(vector))


@pytest.mark.slow  # Tries many drawn inputs.
@given(
    st.integers(0, 3),
    st.lists(st.lists(st.integers(0, 50), min_size=4, max_size=4), min_size=1, max_size=6),
)
def test_the_average_has_its_maximum_where_all_vectors_have_it(
    common: int, vectors: list[list[int]]
) -> None:
    """All values are multiples of the number of vectors, so the average has no rounding error."""
    for vector in vectors:
        vector[common] = 51
    exact = [softmax_of([float(entry * len(vectors)) for entry in vector]) for vector in vectors]
    combined = combine(exact)
    assert isinstance(combined, Softmax)
    assert combined.vector == tuple(map(sum, zip(*vectors, strict=True)))
    assert softmax_of(combined.vector).label == combined.label == common


def _neighbours(values: list[float]) -> list[Softmax]:
    """Return a two-class vector for each of ``values``: the value, and the next larger float."""
    return [softmax_of((value, math.nextafter(value, 1))) for value in values]


def test_in_floating_point_neighbouring_values_can_tie_and_the_label_stays() -> None:
    predictions = _neighbours([0.18, 0.73, 0.98])
    assert {prediction.label for prediction in predictions} == {1}
    combined = combine(predictions)
    assert isinstance(combined, Softmax)
    assert combined.vector[0] == combined.vector[1]
    assert softmax_of(combined.vector).label == 0
    assert combined.label == 1


def test_the_average_of_three_vectors() -> None:
    predictions = [softmax_of(v) for v in ([0.5, 0.25, 0.25], [1.0, 0.0, 0.0], [0.75, 0.0, 0.25])]
    assert combine(predictions) == Softmax(0, (0.75, 0.25 / 3, 0.5 / 3))


def test_bare_labels_combine_to_themselves() -> None:
    assert combine([2, 2, 2]) == 2
