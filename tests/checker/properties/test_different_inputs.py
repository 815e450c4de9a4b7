"""Nodes never compute a label from predictions for two different inputs.

A lying leader can give nodes different inputs for the same sample, here a cat and a dog.  Every run
is explored, with everything that the leader can sign about either input.
"""

from dataclasses import dataclass
from functools import cached_property
from typing import cast

import pytest

from poqi_checker.budget import Budget
from poqi_checker.engine.reduced_search import MacroSteps
from poqi_checker.engine.search import Search
from poqi_checker.engine.transition_table import Tables
from poqi_checker.instance import Instance, Pattern, parse_patterns
from poqi_checker.poqi_protocol.all_nodes.observers import RecordObserver
from poqi_checker.poqi_protocol.all_nodes.system import PoqiSystem
from poqi_checker.question import Question
from poqi_core import HARDENED
from poqi_core.history import Facet
from poqi_core.messages import valid_evidence
from poqi_core.messages.prediction import Batch, LabelOrBatch
from poqi_core.properties import Predicted, Property, Records, Violation, property_named

CAT, DOG = 1, 2
"""The hashes of two inputs."""


@dataclass(frozen=True)
class TwoInputs(Instance):
    """An instance in which nodes 1 and 2 get a cat, node 3 gets a dog, and node 0 lies."""

    @cached_property
    def answers(self) -> tuple[LabelOrBatch, ...]:
        """The predictions that node 0 can sign: label B for the input ``CAT`` or ``DOG``."""
        return Batch(CAT, (1,)), Batch(DOG, (1,))


def _mixture(records: Records, predicted: Predicted) -> Violation | None:
    for node, record in records.items():
        for _, evidence in record.evidence:
            answers = [signed.label for signed in evidence]
            shown = {answer.digest for answer in answers if isinstance(answer, Batch)}
            if len(shown) > 1:
                return Violation("a label follows from what was said of different inputs", (node,))
    return None


ONE_INPUT = Property("one-input", "evidence is about one input", Facet.EVIDENCE, _mixture)


def violated(*properties: Property) -> set[str]:
    """Return the names of the properties that some run violates."""
    question = Question(4, 1, HARDENED, predictions=parse_patterns("?AAA"), ballots=1)
    (plain,) = question.instances()
    row = (None, Batch(CAT, (0,)), Batch(CAT, (0,)), Batch(DOG, (0,)))
    instance = TwoInputs(plain.config, cast("tuple[Pattern, ...]", (row,)), plain.views)
    observer = RecordObserver(instance, properties)
    tables, told = Tables(PoqiSystem(instance, name_signers=False)), list[object]()
    until_one = Budget(is_settled=lambda: bool(told))
    found = Search(MacroSteps(tables, observer)).explore(until_one, {}, on_violation=told.append)
    assert found.complete or told
    assert observer.could_fail == {entry.name for entry in properties}
    return set(found.counterexamples)


def test_a_decision_follows_from_predictions_for_one_input() -> None:
    agreement = property_named("agreement"), property_named("evidence-agreement")
    assert violated(ONE_INPUT, *agreement) == set()


@pytest.mark.slow  # Runs a search.
def test_without_the_hash_of_the_input_a_liar_mixes_predictions(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(valid_evidence, "same_inputs", lambda one, other: True)
    assert violated(ONE_INPUT) == {"one-input"}
