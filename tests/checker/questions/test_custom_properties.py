"""A user's property of PoQI gets a true verdict, whatever it reads of nodes and predictions."""

from collections import Counter
from dataclasses import replace
from itertools import product
from random import Random

import pytest

from poqi_checker.answer import answer
from poqi_checker.budget import Limits
from poqi_checker.instance import QuestionError, parse_patterns
from poqi_checker.poqi_protocol.adversary.simulation import random_run
from poqi_checker.question import Question
from poqi_core.history import Facet, Record
from poqi_core.properties import Predicted, Property, Records, Violation, property_named
from poqi_core.readings import HARDENED, PAPER, PROFILES, SYNCHRONOUS
from tests.soaking import seed_range


def never(condition, facets: Facet = Facet.HISTORY, **options) -> Property:
    """Return the property that ``condition(records, predicted)`` is never true."""

    def violation(records: Records, predicted: Predicted) -> Violation | None:
        return Violation("it happened", tuple(records)) if condition(records, predicted) else None

    return Property("mine", "it never happens", facets, violation, **options)


def verdict(question: Question) -> str:
    return answer(question).verdict.value


def decided(record: Record) -> list[int]:
    return [label for _, label in record.history]


def condition_on_a_node(random: Random, node: int):
    label = random.randrange(2)
    return random.choice(
        [
            lambda record, row: bool(record.history),
            lambda record, row: not record.history,
            lambda record, row: label in decided(record),
            lambda record, row: row[node] in decided(record),
            lambda record, row: any(one != row[node] for one in decided(record)),
            lambda record, row: any([*row.values()].count(one) > 1 for one in decided(record)),
            lambda record, row: any(left.label is None for left in record.outcomes),
        ]
    )


def random_question(random: Random) -> Question:
    """Draw a small question whose property is about one to all nodes, by their numbers."""
    pattern = random.choice(["?AB", "A?B", "BA?", "?BB", "ABA", "AAA"])
    readings = random.choice([PAPER, replace(PAPER, quorum="majority"), PROFILES["experiments"]])
    honest = [node for node, sign in enumerate(pattern) if sign != "?"]
    chosen = random.sample(honest, random.randint(1, len(honest)))
    conditions = {node: condition_on_a_node(random, node) for node in chosen}
    entry = never(
        lambda records, predicted: all(
            condition(records[node], predicted[0]) for node, condition in conditions.items()
        ),
        Facet.HISTORY | Facet.OUTCOMES,
        when_stuck=random.random() < 0.25,
    )
    return Question(
        3,
        1,
        readings,
        network=random.choice(["asynchronous", "rounds"]),
        predictions=parse_patterns(pattern),
        views=random.choice([1, 1, 3]) if "?" not in pattern else 1,
        adversary_labels=2,
        properties=(entry,),
    )


@pytest.mark.slow  # Runs a search.
def test_random_properties_get_the_verdict_of_the_full_search() -> None:
    seeds = seed_range(ci=10, soak=60)
    verdicts = Counter[str]()
    for seed in seeds:
        question = random_question(Random(seed))
        # Without this work for a shortest run, a longer random run may come first.
        (found,) = answer(question, Limits(shortest_work=10**10)).results
        (full,) = answer(replace(question, engine="plain")).results
        assert (found.verdict, found.steps) == (full.verdict, full.steps), seed
        verdicts[found.verdict.value] += 1
    assert min(verdicts["holds"], verdicts["violated"]) >= len(seeds) // 5


def test_a_property_of_three_nodes_sees_all_of_them() -> None:
    three_labels = never(
        lambda records, _: len({one for record in records.values() for one in decided(record)}) > 2
    )
    question = Question(
        4,
        1,
        PROFILES["experiments"],
        predictions=parse_patterns("?ABC"),
        views=1,
        properties=(three_labels,),
        network="asynchronous",
    )
    assert answer(question).results[0].steps == 3


@pytest.mark.slow
def test_a_property_that_names_a_label_is_checked_for_all_predictions() -> None:
    all_decide_b = never(lambda records, _: all(decided(one) == [1] for one in records.values()))
    question = Question(
        3, 0, byzantine=(), views=1, properties=(all_decide_b,), network="asynchronous", samples=1
    )
    assert {instance.predicted[0] for instance in question.instances()} == {
        *product((0, 1), repeat=3)
    }
    assert verdict(question) == "violated"


@pytest.mark.slow
@pytest.mark.parametrize(
    ("readings", "network"), [(HARDENED, "asynchronous"), (SYNCHRONOUS, "rounds")]
)
@pytest.mark.parametrize("of_evidence", [False, True])
def test_no_proof_of_agreement_answers_for_a_custom_property(
    readings, network: str, of_evidence: bool
) -> None:
    one_is_ahead = never(
        lambda records, _: bool(records[1].history) and not records[0].history,
        of_evidence=of_evidence,
    )
    patterns = parse_patterns("AA")
    question = Question(
        2, 0, readings, network, predictions=patterns, properties=(one_is_ahead,), samples=1
    )
    assert verdict(question) == "violated"


@pytest.mark.slow
def test_properties_of_the_same_name_do_not_share_results() -> None:
    question = Question(4, 1, predictions=parse_patterns("AAA?"), views=1, network="asynchronous")
    harmless = never(lambda records, _: False, pairwise=True)
    somebody = never(lambda records, _: any(map(decided, records.values())), pairwise=True)
    assert verdict(replace(question, properties=(harmless,))) == "holds"
    assert verdict(replace(question, properties=(somebody,))) == "violated"
    with pytest.raises(QuestionError, match="two properties are called 'mine'"):
        replace(question, properties=(harmless, somebody))


def test_a_declared_property_of_the_end_is_not_taken_for_termination() -> None:
    somebody = never(
        lambda records, _: any(map(decided, records.values())), when_stuck=True, pairwise=True
    )
    question = Question(
        3, 0, predictions=parse_patterns("AAA"), properties=(somebody,), network="asynchronous"
    )
    assert verdict(question) == "violated"


def test_only_a_declared_property_can_have_the_engine_composed() -> None:
    undeclared = property_named("agreement")._replace(pairwise=False)
    with pytest.raises(QuestionError, match="not declared pairwise"):
        Question(4, 1, engine="views", properties=(undeclared,), network="asynchronous", samples=1)


def test_a_random_run_shows_a_property_all_nodes() -> None:
    all_decide = never(lambda records, _: sum(len(one.history) for one in records.values()) == 4)
    patterns = parse_patterns("AAAA")
    question = Question(
        4,
        1,
        predictions=patterns,
        properties=(all_decide,),
        drawn=True,
        network="asynchronous",
        samples=1,
    )
    assert random_run(question, 0, 0).violated == {"mine"}


def somebody_rejects(read):
    return lambda records, _: any(
        left.label is None for record in records.values() for left in read(record)
    )


def despite_errors(record: Record):
    try:
        return record.outcomes
    except Exception:
        return ()


@pytest.mark.slow  # Runs a search.
@pytest.mark.parametrize(
    "read", [lambda record: record.outcomes, lambda record: record[2], despite_errors]
)
@pytest.mark.parametrize(
    "options",
    [{"engine": "plain"}, {"network": "rounds"}, {"predictions": parse_patterns("AB?,AB?")}],
)
@pytest.mark.parametrize("pairwise", [False, True])
def test_an_undeclared_part_of_a_record_is_read_all_the_same(read, options, pairwise) -> None:
    options = {"predictions": parse_patterns("AB?"), "network": "asynchronous", **options}
    entry = never(somebody_rejects(read), Facet.HISTORY, pairwise=pairwise)
    assert (
        verdict(Question(3, 1, properties=(entry,), views=1, adversary_labels=1, **options))
        == "violated"
    )


@pytest.mark.slow  # Runs a search.
@pytest.mark.parametrize("workers", [1, 2])
def test_a_true_property_of_undeclared_rewards_holds(workers: int) -> None:
    unpaid = never(
        lambda records, _: any(one.history and not one.rewards for one in records.values())
    )
    question = Question(
        2, 0, byzantine=(), views=1, properties=(unpaid,), network="asynchronous", samples=1
    )
    assert answer(question, Limits(workers=workers)).verdict.value == "holds"


@pytest.mark.slow  # Runs a search.
def test_the_outcomes_of_evidence_show_undeclared_rewards() -> None:
    paid = never(lambda records, _: any(one.rewards for one in records.values()), pairwise=True)
    assert (
        verdict(Question(4, 1, HARDENED, byzantine=(), properties=(paid,), samples=1)) == "violated"
    )
