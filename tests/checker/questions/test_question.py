"""Tests of the instances that a question covers, and of errors for contradictory questions.

An instance says which nodes are faulty, and which label each honest node predicts.
"""

import re
from dataclasses import replace
from itertools import chain, combinations, islice, permutations, product
from math import comb

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from poqi_checker.instance import (
    MOST_LABELS,
    Pattern,
    canonical_patterns,
    count_canonical_patterns,
    parse_patterns,
    pattern_text,
)
from poqi_checker.question import Question
from poqi_core.config import ConfigError
from poqi_core.readings import HARDENED, PAPER, PROFILES, with_changes
from poqi_core.runs.faults_and_networks import NONE, PARTIALLY_SYNCHRONOUS, SILENCE
from tests.checker.helpers.check_command import refusal
from tests.checker.helpers.partial_answers import asked

SMALL = st.integers(1, 4)


def renamings(pattern: Pattern, groups: list[int]) -> set[Pattern]:
    """Return all patterns obtained from ``pattern`` by permuting labels within each group.

    ``groups`` lists the group sizes: (2, 1) stands for labels 0 and 1, and label 2 alone.
    """
    labels = iter(range(sum(groups)))
    orders = [permutations(list(islice(labels, group))) for group in groups]
    names = [list(chain.from_iterable(order)) for order in product(*orders)]
    return {tuple(None if label is None else name[label] for label in pattern) for name in names}


@pytest.mark.slow  # Tries many drawn inputs.
@settings(max_examples=60)
@given(nodes=st.integers(1, 5), groups=st.lists(st.integers(1, 3), max_size=2), data=st.data())
def test_each_pattern_up_to_renaming_labels_comes_once(
    nodes: int, groups: list[int], data: st.DataObject
) -> None:
    placement = tuple(
        sorted(data.draw(st.sets(st.integers(0, nodes - 1), max_size=nodes - 1), label="faulty"))
    )
    found = list(canonical_patterns(nodes, placement, *groups))
    labels = range(sum(groups))
    every = product(*([None] if node in placement else labels for node in range(nodes)))
    alike = [renamings(pattern, groups) for pattern in found]
    assert set().union(*alike) == set(every)
    assert sum(map(len, alike)) == len(set().union(*alike))
    assert len(found) == count_canonical_patterns(nodes - len(placement), *groups)
    assert found == sorted(found, key=lambda pattern: [label or 0 for label in pattern])
    for pattern in found:
        assert tuple(node for node, label in enumerate(pattern) if label is None) == placement


@pytest.mark.slow  # Runs a search.
@settings(max_examples=60)
@given(nodes=SMALL, faults=st.integers(0, 3), labels=SMALL, samples=st.integers(1, 2))
def test_the_instances_are_as_many_as_the_formula_says(
    nodes: int, faults: int, labels: int, samples: int
) -> None:
    if faults >= nodes:
        return
    question = Question(nodes, faults, labels=labels, samples=samples, network="asynchronous")
    swept = list(question.instances())
    assert len(set(swept)) == len(swept) == question.instances_count
    assert {instance.byzantine for instance in swept} == set(combinations(range(nodes), faults))
    none = Question(
        nodes, faults, labels=labels, samples=samples, byzantine=(), network="asynchronous"
    )
    assert len(list(none.instances())) == none.instances_count


def test_labels_are_renamed_in_all_samples_together_where_messages_name_no_sample() -> None:
    """For the published protocol, the checker must not rename labels in each sample separately.

    Messages name no sample, so a node can compare a label from one sample with a label from
    another.  For example, "AAB, then AAA" and "AAB, then BBB" are different instances, and the
    checker must cover both.
    """
    published = Question(3, 0, samples=2, byzantine=(), network="asynchronous")
    swept = {instance.predicted for instance in published.instances()}
    assert {((0, 0, 1), (0, 0, 0)), ((0, 0, 1), (1, 1, 1))} <= swept
    assert len(swept) == published.instances_count == 2**6 // 2
    by_views = replace(PROFILES["hardened"], outcome="vote")
    repaired = Question(3, 0, by_views, samples=2, byzantine=(), network="asynchronous")
    assert ((0, 0, 1), (1, 1, 1)) not in {instance.predicted for instance in repaired.instances()}
    assert repaired.instances_count == (2**3 // 2) ** 2


def test_the_order_of_labels_is_swept_if_the_lowest_wins_a_tie() -> None:
    """If liars alone can support a label, they get the lowest one for themselves."""
    for support, labels in (("f+1", (0, 1)), (1, (1, 2))):
        question = Question(
            4,
            1,
            replace(PROFILES["hardened"], support=support),
            byzantine=(0,),
            network="asynchronous",
            samples=1,
        )
        swept = {instance.predicted[0][1:] for instance in question.instances()}
        assert swept == set(product(labels, repeat=3))


def test_four_nodes_one_faulty_two_labels_make_sixteen_instances() -> None:
    """Any of the four nodes can be faulty, and the other three predict AAB, ABA, ABB or AAA.

    AAA comes last, because nodes that disagree are more likely to violate a property.
    """
    question = Question(4, 1, network="asynchronous", samples=1)
    patterns = tuple(instance.predicted[0] for instance in question.instances())
    assert patterns[:4] == parse_patterns("?AAB,?ABA,?ABB,?AAA")
    assert len(patterns) == len(set(patterns)) == comb(4, 1) * 4


def test_the_primary_of_the_first_view_is_the_first_to_be_faulty() -> None:
    assert Question(4, 1, start_view=6, network="asynchronous", samples=1).placements == (
        (2,),
        (3,),
        (0,),
        (1,),
    )


def test_the_adversary_has_a_label_more_than_the_honest_nodes_use() -> None:
    for text, labels in ("?AAA", 2), ("?AAB", 3), ("?ABD", 5):
        (instance,) = Question(
            4, 1, predictions=parse_patterns(text), network="asynchronous"
        ).instances()
        assert instance.labels == labels


def test_a_sample_has_no_more_views_than_lead_to_a_conflict() -> None:
    assert Question(4, 1, network="asynchronous", samples=1).views_a_sample == 4
    assert Question(4, 1, views=2, network="asynchronous", samples=1).views_a_sample == 2
    assert Question(4, 1, views=9, network="asynchronous", samples=1).views_a_sample == 4


@pytest.mark.slow  # Tries many drawn inputs.
@given(st.lists(st.lists(st.sampled_from([None, *range(MOST_LABELS)]), min_size=1), min_size=1))
def test_a_pattern_reads_as_it_is_written(rows: list[list[int | None]]) -> None:
    patterns = tuple(tuple(row) for row in rows)
    assert parse_patterns(",".join(map(pattern_text, patterns))) == patterns


@pytest.mark.parametrize(
    ("text", "place"), [("?AxB", 3), ("?aAB", 2), ("AAU", 3), ("A B", 2), ("AA,A1", 2)]
)
def test_an_invalid_character_is_reported_with_its_place(text: str, place: int) -> None:
    line = refusal(f"-n 4 -f 1 --predictions '{text}'")
    assert re.search(f"at place {place} of pattern .* is not a label", line)


@pytest.mark.slow_after_first
@pytest.mark.parametrize(
    ("options", "message"),
    [
        ("--labels 0", "labels must be at least 1, not 0"),
        ("--labels 21", "labels must be at most 20, not 21"),
        ("--samples 0", "samples must be at least 1, not 0"),
        ("--views 0", "views must be at least 1, not 0"),
        ("--faulty-nodes 4", "Byzantine node 4 does not exist; the nodes are 0 to 3"),
        ("--faulty-nodes=-1", "Byzantine node -1 does not exist; the nodes are 0 to 3"),
        ("--faulty-nodes 1,1", "--faulty-nodes names a node twice"),
        ("--faulty-nodes 0,1,2,3", "every node is Byzantine, so there is nothing to check"),
        ("--predictions ?AA", "pattern ?AA has 3 letters for 4 nodes"),
        ("--predictions ????", "pattern ???? has no honest node"),
        ("--predictions ?AAB,?AAB --samples 1", "there are 2 patterns for 1 sample;"),
        ("--predictions ?AAB,A?AB", "patterns ?AAB and A?AB have ? for different nodes"),
        (
            "--predictions ?AAB --faulty-nodes 1",
            "pattern ?AAB marks [0] as faulty, but --faulty-nodes names [1]",
        ),
        ("-n 20 --labels 3 --samples 2", "more than 100,000 combinations of predictions"),
        (
            "--fault crash --network asynchronous",
            "--fault crash is not searched in an asynchronous network",
        ),
        ("--fault none --faulty-nodes 0", "no node is faulty"),
        ("--fault silence --adversary-labels 2", "leave them out with --fault silence"),
        ("--fault silence --adversary-evidence 2", "leave them out with --fault silence"),
        ("--fault silence --property blame-soundness", "blame-soundness needs Byzantine nodes"),
        ("--profile hardened --network partially-synchronous --fault crash", "imitate every crash"),
        ("--engine views --fault silence", "the search by views cannot be used"),
        ("--engine views --property blame-soundness", "cannot check blame-soundness"),
    ],
)
def test_contradicting_options_are_refused_with_a_remedy(options: str, message: str) -> None:
    size = "-f 1" if options.startswith("-n ") else "-n 4 -f 1"
    assert message in refusal(f"{size} {options}")


def test_no_view_comes_before_view_0() -> None:
    with pytest.raises(ValueError, match=r"^start view must be at least 0, not -1$"):
        Question(4, 1, start_view=-1, network="asynchronous", samples=1)


@pytest.mark.parametrize(("nodes", "faults"), [(0, 0), (4, 4), (4, -1)])
def test_nodes_and_faults_must_make_a_configuration(nodes: int, faults: int) -> None:
    with pytest.raises(ConfigError):
        Question(nodes, faults, network="asynchronous", samples=1)


def test_a_question_that_spans_too_many_views_is_refused_before_it_fills_the_memory() -> None:
    many = with_changes(PAPER, {"conflict_after": "1000000"})
    line = refusal("-n 4 -f 1 --samples 1 --network asynchronous --reading conflict_after=1000000")
    assert "spans 1000000 views, more than 1000; lower --views or --samples" in line
    assert (
        Question(4, 1, readings=many, views=3, network="asynchronous", samples=1).views_a_sample
        == 3
    )


def test_without_a_fault_no_node_is_faulty() -> None:
    assert Question(4, 1, fault=NONE, network="asynchronous", samples=1).placements == ((),)


@pytest.mark.parametrize(
    ("names", "options", "networks", "ballots"),
    [
        ("agreement", {"drawn": True}, ["asynchronous"], 6),
        ("agreement,termination", {}, ["asynchronous", PARTIALLY_SYNCHRONOUS], 2),
        ("agreement,termination", {"drawn": True}, ["asynchronous"] * 2, 2),
        ("agreement,termination", {"nodes": 11}, ["asynchronous"] * 2, 2),
        (
            "agreement,termination",
            {"drawn": True, "network": PARTIALLY_SYNCHRONOUS, "fault": SILENCE},
            ["asynchronous", PARTIALLY_SYNCHRONOUS],
            6,
        ),
    ],
)
def test_the_network_and_the_ballots_that_properties_need(names, options, networks, ballots):
    question = asked(names, HARDENED, **options)
    assert [question.about([entry]).network for entry in question.properties] == networks
    assert question.ballots_a_sample == ballots


@pytest.mark.parametrize(
    ("options", "has_termination"),
    [
        ({}, True),
        ({"nodes": 11}, False),
        ({"network": "rounds"}, False),
        ({"network": "rounds", "adversary_evidence": 1}, True),
        ({"network": PARTIALLY_SYNCHRONOUS}, True),
        ({"readings": PAPER, "engine": "views"}, True),
        ({"readings": PAPER, "engine": "views", "views": 1}, False),
    ],
)
def test_termination_is_a_default_where_it_can_be_settled(options, has_termination) -> None:
    usual = {"nodes": 4, "faults": 1, "readings": HARDENED, "network": "asynchronous", "samples": 1}
    question = Question(**usual | options)
    assert ("termination" in [entry.name for entry in question.properties]) == has_termination
