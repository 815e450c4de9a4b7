"""The vote on a table is the rule of the core, and says how many liars each answer withstands."""

import pickle
from collections import Counter
from io import BytesIO, StringIO
from itertools import combinations, combinations_with_replacement, product

import numpy as np
import pandas as pd
import pytest

import poqi
from poqi.main import main
from poqi_core.protocols.plurality import plurality
from poqi_ensembles.agreement.vote import vote_on
from poqi_runner.votes import NodeAnswers, SparseVotes
from poqi_runner.voting.rules import Rules


def agreed(votes, scores=None, *, is_sparse=False, **rules):
    """Vote on an array of labels, with -1 for a missing vote; as a list, they are shuffled."""
    answers = NodeAnswers(np.asarray(votes), (), (), ())
    if is_sparse:
        model, sample = np.nonzero(votes >= 0)
        order = np.lexsort((np.random.default_rng(0).random(len(model)), model))
        model, sample = model[order], sample[order]
        listed = SparseVotes(sample, model, votes[model, sample], votes.shape)
        answers = answers._replace(votes=listed)
    if scores is not None:
        answers = answers._replace(scores=lambda some: scores[:, some])
    return vote_on(answers, Rules(**rules))


def by_the_core(votes, scores, faults, min_support, independent):
    rewards = [1] * len(votes)
    for sample, labels in enumerate(votes.T.tolist()):
        support = max(min_support, 1 + ((len(labels) - 1) // 3 if faults is None else faults))
        sums = None if scores is None else dict(enumerate(scores[:, sample].sum(axis=0)))
        winner = plurality(labels, support, rewards, sums)
        if winner is None:
            yield -1, "undecided"
            continue
        yield winner.label, "tie-break" if winner.is_tie else "consensus"
        if not winner.is_tie and not independent:
            rewards = [
                own + (one == winner.label) for own, one in zip(rewards, labels, strict=True)
            ]


@pytest.mark.slow_after_first
@pytest.mark.parametrize("seed", range(40))
def test_a_table_is_decided_by_the_rule_of_the_core_in_any_order_of_the_models(seed: int) -> None:
    random = np.random.default_rng(seed)
    nodes, classes = random.integers(1, 13), random.choice([2, 3, 5, 200])
    samples = 80 if seed else 140_000 // nodes  # Rewards are carried over several blocks.
    votes = random.choice(random.integers(classes, size=4), size=(nodes, samples))
    votes[random.random(votes.shape) < random.choice([0, 0.2, 0.7])] = -1
    scores = random.integers(3, size=(nodes, samples, classes)) / 4 if seed % 3 == 1 else None
    rules = {
        "faults": [None, None, 0, (nodes - 1) // 3][seed % 4],
        "min_support": min(nodes, random.choice([1, 1, 3])),
        "independent": seed % 5 == 1,
    }
    wanted = [*by_the_core(votes, scores, **rules)]
    order = random.permutation(nodes)
    for result in (
        agreed(votes, scores, **rules),
        agreed(votes[order], None if scores is None else scores[order], is_sparse=True, **rules),
    ):
        assert [*zip(result.labels.tolist(), result.decided_by, strict=True)] == wanted
        assert result.tied.tolist() == [rule == "tie-break" for _, rule in wanted]


@pytest.mark.slow  # Simulates nodes.
@pytest.mark.parametrize("nodes", [1, 2, 4, 5, 7])
def test_nodes_that_exchange_all_messages_decide_the_same(nodes: int, tmp_path, capsys) -> None:
    votes = np.random.default_rng(nodes).integers(-1, 3, size=(nodes, 60))
    for node, own in enumerate(np.vstack([np.eye(4)[:3], np.full(4, 0.25)])[votes]):
        np.save(tmp_path / f"node{node}.npy", own)
    files = [*map(str, sorted(tmp_path.iterdir()))]
    options = "--profile", "hardened", "--network", "asynchronous", "--save-labels", "-"
    assert main(["evaluate", "--outputs", *files, *options]) == 0
    printed = capsys.readouterr()
    assert "network asynchronous" in printed.err
    decided, result = pd.read_csv(StringIO(printed.out)), poqi.agree(votes, missing=-1)
    assert decided["agreed_label"].fillna(-1).tolist() == result.labels.tolist()
    assert (*decided["decided_by"],) == result.decided_by


def possible_winners(labels, faults, is_weighted):
    """Return the labels that some scores, rewards or weights let win; None if none passes."""
    counts = Counter(label for label in labels if label >= 0)
    needed = 1 + ((len(labels) - 1) // 3 if faults is None else faults)
    most = 0 if is_weighted else max(counts.values(), default=0)
    return {label for label, count in counts.items() if count >= max(needed, most)} or {None}


def withstands(labels, liars, faults, is_weighted):
    """Return whether no ``liars`` models, voting or not, can change the winner."""
    winners = possible_winners(labels, faults, is_weighted)
    honest = set(combinations(labels, len(labels) - liars))
    lies = combinations_with_replacement(range(-1, 4), liars)
    return all(
        possible_winners(kept + lie, faults, is_weighted) == winners
        for kept, lie in product(honest, lies)
    )


@pytest.mark.parametrize("is_weighted", [False, True])
@pytest.mark.parametrize(("nodes", "faults"), [(3, None), (5, 0), (7, None), (7, 1)])
def test_an_answer_withstands_all_lies_of_so_many_liars(nodes, faults, is_weighted) -> None:
    rows = [*combinations_with_replacement(range(-1, 3), nodes)]
    weights = range(1, nodes + 1) if is_weighted else None
    result = poqi.agree(np.array(rows).T, missing=-1, faults=faults, weights=weights)
    assert (result.holds_if_one_lies == (result.liars_withstood >= 1)).all()
    for labels, label, liars in zip(rows, result.labels, result.liars_withstood, strict=True):
        winners = possible_winners(labels, faults, is_weighted)
        assert (None if label < 0 else label) in winners
        if label < 0 or len(winners) > 1:
            assert liars == 0, labels
            continue
        assert withstands(labels, liars, faults, is_weighted), labels
        assert not withstands(labels, liars + 1, faults, is_weighted), labels


def test_five_votes_beat_four_in_any_order() -> None:
    for row in ("xxxxyyyyyz", "zyyyyyxxxx"):
        assert poqi.agree([[one] for one in row]).answers.tolist() == ["y"]
    assert poqi.agree([["x"], ["y"], ["y"], ["y"]], faults=0).answers.tolist() == ["y"]


def by_model(*rows: str) -> dict[str, list[str | None]]:
    """Return the votes of each model, from a text for each sample with a dash for no vote."""
    columns = enumerate(zip(*rows, strict=True))
    return {f"m{node}": [None if vote == "-" else vote for vote in own] for node, own in columns}


def test_models_that_abstain_do_not_lower_f() -> None:
    votes = by_model("aa-----", "a------", "abcd---", "-------", "aaaaaaa")
    for given in votes, pd.DataFrame(votes):
        result = poqi.agree(given, kind="votes")
        assert (result.faults, result.answers.tolist()) == (2, [None, None, None, None, "a"])
    assert result.cast.tolist() == [2, 1, 4, 0, 7]
    assert "An answer needs 3 votes, with f = 2 for 7 nodes." in repr(result)
    assert "3 are undecided, as no answer has enough votes; faults=0 takes" in repr(result)
    assert "1 is undecided, as it has no votes." in repr(result)
    assert "2 have the answer of only one node." in repr(poqi.agree(votes, faults=0))
    assert "faults=0" not in repr(poqi.agree(votes, min_support=4))


def test_models_that_abstain_leave_no_number_and_no_tag_to_a_liar() -> None:
    prices = poqi.agree([[3.2, None], [3.1, None], [3.3, 20.0], [99.0, 1e6]], kind="numbers")
    assert prices.undecided.tolist() == [1]
    tags = [[{"cat"}, None]] * 3 + [[{"cat"}, {"evil"}]]
    assert poqi.agree(tags).answers.tolist() == [{"cat"}, set()]


CROWD = ("aab---------", "---aaa------", "------b-----", "-------bbba-", "a----------a")


def long_table(votes: dict[str, list]) -> pd.DataFrame:
    table = pd.DataFrame(votes).reset_index(names="task")
    return table.melt("task", var_name="worker", value_name="label").dropna()


def test_in_a_crowd_f_follows_from_the_votes_of_each_sample() -> None:
    votes, keys = by_model(*CROWD), {"sample": "task", "model": "worker"}
    result = poqi.agree(long_table(votes), **keys, answer="label")
    assert dict(zip(result.samples, result.answers, strict=True)) == dict(enumerate("aabba"))
    assert result.faults is None
    assert "The nodes are a crowd" in repr(result)
    assert "1 has the answer of only one node." in repr(result)
    numbers = long_table(votes).assign(label=2.5)
    assert not poqi.agree(numbers, **keys, number="label").undecided.size
    assert poqi.agree(votes).undecided.size == 5, "a list has a place for each sample"


def test_liars_cannot_turn_a_full_table_into_a_crowd_by_adding_samples() -> None:
    votes = by_model(
        "aaaaaaaaaa", "aaaaaaaaaa", "aaaaaa----", *["-------bb-", "--------bb", "-------b-b"] * 20
    )
    table = long_table(votes)
    result = poqi.agree(table, sample="task", model="worker", answer="label")
    assert (result.faults, {*result.answers}) == (3, {"a", None})


@pytest.mark.parametrize("each", [1, 3])
def test_a_crowd_keeps_its_samples_if_all_voters_share_a_test_question(each: int) -> None:
    rows = [(f"t{vote // each}", f"w{vote % 30}", "cat") for vote in range(200 * each)]
    rows += [("test", f"w{worker}", "dog") for worker in range(30)]
    table = pd.DataFrame(rows, columns=["task", "worker", "label"])
    result = poqi.agree(table, sample="task", model="worker", answer="label")
    assert (result.is_crowd, result.answers.tolist()) == (True, ["cat"] * 200 + ["dog"])


def test_given_weights_that_lose_to_f_are_mentioned() -> None:
    votes = {"expert": ["cat"], "ann": ["dog"], "bob": ["dog"], "joe": ["dog"]}
    weights = {"expert": 100, "ann": 1, "bob": 1, "joe": 1}
    assert "1 went against the weights" in repr(poqi.agree(votes, weights=weights))
    assert "faults=0 follows them" in repr(poqi.agree(votes, weights=weights))
    assert poqi.agree(votes, weights=weights, faults=0).answers.tolist() == ["cat"]


def test_probabilities_break_a_tie_but_never_beat_a_majority() -> None:
    for_one = np.array([[0.45, 0.45], [0.45, 0.45], [0.99, 0.45], [0.99, 0.99]])
    result = poqi.agree(np.stack([1 - for_one, for_one], axis=2))
    assert result.labels.tolist() == [1, 0]


def test_a_list_of_votes_gives_the_same_result_as_their_array() -> None:
    random = np.random.default_rng(0)
    votes = np.where(random.random((30, 200)) < 0.3, np.arange(200) % 3, -1)
    votes[7] = random.integers(3, size=200)
    dense, sparse = agreed(votes), agreed(votes, is_sparse=True)
    assert (repr(sparse), sparse.svg()) == (repr(dense), dense.svg())
    assert sparse.predictions.tolist() == votes.tolist()
    assert sparse.reliability.tolist() == dense.reliability.tolist()
    assert [*sparse.to_frame()] == [name for name in dense.to_frame() if "node" not in name]
    assert "and 10 more" in repr(dense)


@pytest.mark.parametrize("profile", ["hardened", "paper"])
def test_a_result_can_be_pickled(profile: str) -> None:
    result = poqi.agree([[0, 1], [0, 1], [0, 2], [1, 1]], profile=profile)
    loaded = pickle.loads(pickle.dumps(result))
    assert (repr(loaded), dict(loaded.histories)) == (repr(result), dict(result.histories))


def test_a_result_of_an_earlier_release_loads_and_can_be_built() -> None:
    fields = {
        "labels": np.array([1]),
        "predictions": np.array([[1], [1]]),
        "histories": {},
        "disagreements": np.array([]),
        "faulty": (),
        "decided_by": ("consensus",),
    }
    # A pickle names the class, and then sets the attributes of an empty object.
    empty = b"\x80\x02cpoqi.agreed_labels\nAgreement\n)\x81"
    stored = empty + pickle.dumps(fields, 2)[2:-1] + b"b."
    result = poqi.load_result(BytesIO(stored))
    assert repr(result).startswith("2 nodes agree on 1 of 1 sample;")
    assert result.predictions.tolist() == [[1], [1]]


THREE_OPINIONS = {"ann": ["cat", "cat"], "bob": ["dog", "cat"], "eve": ["fox", "dog"]}


def test_three_different_answers_are_no_agreement() -> None:
    result = poqi.agree(THREE_OPINIONS)
    assert result.support.tolist() == [1, 2]
    assert result.tied.tolist() == [True, False]
    assert repr(result).startswith("3 nodes agree on 1 of 2 samples; ")
    assert "1 is a tie that got a label, but not by the number of votes." in repr(result)


def test_a_sample_without_enough_votes_stays_undecided() -> None:
    result = poqi.agree(THREE_OPINIONS, min_support=2)
    assert result.answers.tolist() == [None, "cat"]
    assert result.labels.tolist() == [-1, 0]
    with pytest.raises(ValueError, match="min_support must be from 1 to 3"):
        poqi.agree(THREE_OPINIONS, min_support=4)


def test_samples_that_are_independent_do_not_depend_on_their_order() -> None:
    votes = np.random.default_rng(0).integers(3, size=(4, 50))
    together = poqi.agree(votes, independent=True)
    backwards = poqi.agree(votes[:, ::-1], independent=True)
    assert together.labels.tolist() == backwards.labels[::-1].tolist()
    in_turn = poqi.agree(votes)
    differing = in_turn.labels != together.labels
    assert differing.any()
    assert in_turn.tied[differing].all(), "only ties depend on what came before"


def test_a_long_table_keeps_the_order_of_its_samples() -> None:
    rows = [("q", "ann"), ("b", "bob"), ("b", "eve"), ("z", "bob"), ("a", "bob"), ("a", "ann")]
    table = {"task": [row[0] for row in rows], "worker": [row[1] for row in rows], "label": "x"}
    schema = {"sample": "task", "model": "worker", "answer": "label"}
    assert poqi.agree(pd.DataFrame(table), schema=schema).samples == ("q", "b", "z", "a")
