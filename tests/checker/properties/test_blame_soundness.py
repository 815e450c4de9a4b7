"""Tests of ``blame-soundness``: honest nodes never sign messages that prove them faulty.

Some questions have only one honest node.  One is enough, because faulty nodes can send it
everything that honest nodes could send.
"""

import pytest

from poqi_checker.answer import answer
from poqi_checker.budget import Budget
from poqi_checker.engine.reduced_search import MacroSteps
from poqi_checker.engine.search import Search
from poqi_checker.engine.transition_table import Tables
from poqi_checker.instance import parse_patterns
from poqi_checker.poqi_protocol.all_nodes.observers import SignedObserver
from poqi_checker.poqi_protocol.all_nodes.system import PoqiSystem
from poqi_checker.question import Question
from poqi_core.config import Config
from poqi_core.misbehaviour import MISBEHAVIOURS, SignedMessages, convictions
from poqi_core.properties import BLAME_SOUNDNESS, Property, Violation
from poqi_core.readings import PROFILES
from tests.soaking import in_soak


def question(
    profile: str,
    nodes: int,
    faults: int,
    pattern: str | None,
    *,
    views: int | None = None,
    ballots: int | None = None,
) -> Question:
    return Question(
        nodes,
        faults,
        readings=PROFILES[profile],
        predictions=None if pattern is None else parse_patterns(pattern),
        views=views,
        ballots=ballots,
        properties=(BLAME_SOUNDNESS,),
        network="asynchronous",
        samples=1,
    )


@pytest.mark.slow  # Runs a search.
@pytest.mark.parametrize(
    "asked",
    [
        question("paper", 3, 1, None),
        question("literal", 3, 0, "A??", views=1),
        question("literal", 3, 1, "?A?", views=1),
        question("literal", 3, 1, "AA?", views=1),
        question("hardened", 3, 0, "A??", ballots=1),
        *in_soak(question("paper", 4, 1, None), question("hardened", 4, 1, "A???", ballots=1)),
    ],
)
def test_no_honest_node_is_convicted_in_any_run(asked: Question) -> None:
    (result,) = answer(asked).results
    assert result.verdict.value == "holds"


def careless(name: str) -> Property:
    """Return the property ``blame-soundness`` with a deliberate bug that convicts honest nodes.

    The misbehaviour ``name``, such as ``double-decision``, counts as proof of a fault even under
    readings that allow it.
    """
    misbehaviours = [
        misbehaviour._replace(readings={}) if misbehaviour.name == name else misbehaviour
        for misbehaviour in MISBEHAVIOURS
    ]

    def of_signed(config: Config, signed: SignedMessages) -> Violation | None:
        for node, misbehaviour, _ in convictions(config, signed, misbehaviours):
            return Violation(misbehaviour.name, (node,))
        return None

    return BLAME_SOUNDNESS._replace(of_signed=of_signed)


def test_misbehaviour_that_ignores_the_readings_convicts_an_honest_node() -> None:
    """With the profile ``literal``, an honest primary can send two different decisions in a view.

    If two decisions count as a proof of a fault, the checker finds a run that convicts an honest
    primary.
    """
    instance = next(question("literal", 3, 0, "A??", views=1).instances())
    tables = Tables(PoqiSystem(instance, name_signers=False, shows_sends=True))
    network = MacroSteps(tables, SignedObserver(instance, careless("double-decision")))
    found = Search(network).explore(Budget(), {})
    assert BLAME_SOUNDNESS.name in found.counterexamples
