"""An arbitrary value is any value of its declared type, and an example has that type."""

from typing import NamedTuple

import pytest

from poqi_checker.poqi_protocol.conformance.arbitrary import Arbitrary
from poqi_checker.poqi_protocol.conformance.examples import Examples, NoExampleError
from poqi_checker.poqi_protocol.conformance.formulas import Formulas
from poqi_checker.symbolic.solver import Solver
from poqi_checker.symbolic.terms import and_, eq
from poqi_core.messages.message_types import BallotChange, DecisionProof


@pytest.mark.parametrize("name", ["proofs", "changes", "collected", "answered", "early", "other"])
@pytest.mark.parametrize("item", [DecisionProof, BallotChange])
def test_a_tuple_can_have_any_length_and_items_whatever_its_name(name: str, item: type) -> None:
    executor = Formulas(4).executor
    items = Arbitrary(executor).of(NamedTuple("Message", [(name, tuple[item, ...])])).fields[name]
    nodes = [executor.subscript(items, at).fields["node"] for at in (0, 1)]
    is_odd = and_(eq(executor.length(items), 9), eq(nodes[0], 7), eq(nodes[1], 7))
    assert Solver(True, 10**8).model(is_odd)


def example_of(hint):
    executor = Formulas(2).executor
    inputs = Arbitrary(executor)
    return Examples(executor, inputs).real(inputs.of(hint), Solver(True, 10**8).model(True))


@pytest.mark.parametrize(
    ("hint", "value"),
    [
        (frozenset[int], frozenset()),
        (str, ""),
        (tuple[str, ...], ("", "")),
        (tuple[int, float], (0, 1.0)),
    ],
)
def test_an_example_has_its_declared_type(hint, value) -> None:
    assert repr(example_of(hint)) == repr(value)


def test_there_is_no_example_of_an_unknown_type() -> None:
    with pytest.raises(NoExampleError):
        example_of(complex)
