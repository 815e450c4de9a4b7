"""A column of predicted classes votes or is offered first, unlike one that only sounds so."""

import re
from ast import literal_eval

import numpy as np
import pandas as pd
import pytest

import poqi
from tests.ensembles.helpers.bystanders import Outcome
from tests.ensembles.helpers.prediction_tables import MEASURES, draw, draw_votes, judge, make_tables
from tests.ensembles.helpers.read_files import offered_for, vote_and_warnings, vote_on
from tests.soaking import seed_range

MODELS = ("ann", "bob", "dan", "eve")
ROWS = np.arange(120)
IDS = [f"x{row}.png" for row in ROWS]
TRUE = np.random.default_rng(0).permutation(ROWS % 3)
VOTES = [(TRUE + (model == ROWS % 10)) % 3 for model in range(4)]
WORDS = np.array(["cat", "dog", "fox"])
FAILED = {"layout": "own", "truth": "label", "has_failed": True, "has_words": True, "classes": 3}


def check_is_found(drawn, folder):
    outcome, said = judge(drawn, make_tables(drawn), folder / str(drawn.seed))
    assert outcome in (Outcome.RIGHT, Outcome.ASKED), (drawn, said)


@pytest.mark.slow
@pytest.mark.each_value
@pytest.mark.parametrize("layout", ["files", "own", "wide", "long"])
@pytest.mark.parametrize("measures", MEASURES[::-1], ids=",".join)
def test_no_measure_takes_the_place_of_a_prediction(measures, layout, tmp_path):
    for seed in seed_range(ci=1, soak=40, first=10 * len("".join(measures) + layout)):
        check_is_found(draw(seed, layout=layout, measures=measures), tmp_path)


@pytest.mark.slow
@pytest.mark.parametrize("measures", [(), ("conf",), ("prob", "threshold")], ids=",".join)
def test_a_model_that_always_gives_one_class_keeps_that_vote(measures, tmp_path):
    for seed in seed_range(ci=1, soak=40):
        check_is_found(draw(seed, measures=measures, **FAILED), tmp_path)


@pytest.mark.slow
def test_predictions_are_offered_beside_thresholds_in_a_table_of_any_length(tmp_path):
    fixed = {"layout": "long", "measures": ("prob", "threshold"), "name": "churn_prediction"}
    check_is_found(draw(0, classes=2, samples=11_000, has_failed=False, **fixed), tmp_path)


@pytest.mark.slow
@pytest.mark.filterwarnings("ignore:bert. (agrees with the others|right no more often)")
def test_the_offer_for_a_failed_model_has_the_true_labels(tmp_path):
    drawn = draw(1, **FAILED, name="pred", measures=(), samples=200)
    folder, (true, votes) = tmp_path / "runs", draw_votes(drawn)
    judge(drawn, make_tables(drawn), folder)
    with pytest.raises(ValueError, match="the answers may be in bert_pred, which the") as question:
        poqi.evaluate(folder)
    schema = literal_eval(re.findall("^schema=(.*)", str(question.value), re.M)[0])
    vote = poqi.evaluate(folder, schema=schema, profile="hardened").vote
    right = np.asarray(vote.predictions) == vote.truth
    assert right.tolist() == (votes == true).tolist()


def draw_scores(model):
    rest = np.random.default_rng(model).dirichlet(np.ones(3), len(ROWS))
    return (0.6 * np.eye(3)[VOTES[model]] + 0.4 * rest).round(4)


def draw_chance(model):
    return 0.6 * (VOTES[model] == 1) + 0.4 * np.random.default_rng(model).random(len(ROWS))


def list_scores(model):
    return dict(zip(WORDS, draw_scores(model).T, strict=True))


NO_PREDICTIONS = {
    "prediction_time": lambda model: 20 + ROWS % 7 + (model == ROWS % 5),
    "predicted_on": lambda model: [f"2024-05-0{1 + row // 50} 10:0{model}" for row in ROWS],
    "prediction_id": lambda model: ROWS + 1000 * model,
    "prediction_run": lambda model: f"run-{model}",
    "prediction_correct": lambda model: VOTES[model] == TRUE,
    "num_predictions": lambda model: 3,
    "pred_no_tta": lambda model: WORDS[(VOTES[model] + (ROWS % 9 == 0)) % 3],
}


def list_votes(tables):
    return np.asarray(vote_on(tables).predictions).tolist()


def lay_out(layout, columns_of, **others):
    tables = {
        name: pd.DataFrame({"id": IDS, **columns_of(n), **{k: of(n) for k, of in others.items()}})
        for n, name in enumerate(MODELS)
    }
    stacked = pd.concat(table.assign(model=name) for name, table in tables.items())
    return stacked.reset_index(drop=True) if layout == "long" else tables


@pytest.mark.slow_after_first
@pytest.mark.each_value
@pytest.mark.parametrize("layout", ["files", "long"])
@pytest.mark.parametrize("name", NO_PREDICTIONS)
def test_what_only_sounds_like_a_prediction_brings_no_question(name, layout):
    vote, said = vote_and_warnings(lay_out(layout, list_scores, **{name: NO_PREDICTIONS[name]}))
    assert np.array_equal(vote.predictions, VOTES)
    assert [name in one for one in said] == [True] * (name == "pred_no_tta")


@pytest.mark.slow_after_first
@pytest.mark.parametrize("name", [*NO_PREDICTIONS][:-1])
def test_what_only_sounds_like_a_prediction_is_never_offered_before_one(name):
    tables = lay_out("files", lambda n: {name: NO_PREDICTIONS[name](n), "pred": WORDS[VOTES[n]]})
    try:
        vote = vote_on(tables)
    except ValueError:
        vote = vote_on(tables, schema=offered_for(tables)[0])
    assert np.array_equal(vote.predictions, VOTES)


@pytest.mark.slow_after_first
@pytest.mark.parametrize(
    "columns_of",
    [
        lambda model: {"pred": VOTES[model] + 1},
        lambda model: {"pred": np.array([7, 3, 5])[VOTES[model]]},
        lambda model: {"pred_is_pet": VOTES[model] < 2},
        lambda model: {"pred": WORDS[VOTES[model]], "pred_raw": WORDS[VOTES[model - 1]]},
        lambda model: {f"top{k}_pred": WORDS[(VOTES[model] + k - 1) % 3] for k in (1, 2, 3)},
    ],
    ids=["from 1", "other numbers", "coarser", "a second one", "ranks"],
)
def test_scores_that_a_prediction_repeats_under_any_naming_vote(columns_of):
    tables = lay_out("files", lambda model: list_scores(model) | columns_of(model))
    assert list_votes(tables) == np.array(VOTES).tolist()


@pytest.mark.slow
def test_a_prediction_that_names_another_class_than_the_best_score_is_doubted():
    other = {model: WORDS[(own + 1) % 3] for model, own in enumerate(VOTES)}
    tables = lay_out("files", lambda model: list_scores(model) | {"bert_pred": other[model]})
    assert offered_for(tables, "bert_pred differ")[0]["answer"] == "bert_pred"


def test_decisions_at_another_threshold_are_offered_before_their_probability():
    tables = lay_out("files", lambda n: {"prob": draw_chance(n), "pred": draw_chance(n) > 0.25})
    decisions, guess = offered_for(tables, "the decisions in pred differ")
    assert (decisions["answer"], guess["scores"]) == ("pred", "prob")
    assert np.array_equal(vote_on(tables, schema=guess).predictions, np.array(VOTES) == 1)


@pytest.mark.slow
def test_a_prediction_votes_if_rounded_scores_tie():
    def columns_of(model):
        scores = np.where((ROWS % 8 == 0)[:, np.newaxis], 1 / 3, draw_scores(model)).round(2)
        return dict(zip(WORDS, scores.T, strict=True)) | {"pred": WORDS[VOTES[model]]}

    assert vote_on(lay_out("files", columns_of)).classes == (*WORDS,)


@pytest.mark.slow
@pytest.mark.filterwarnings("ignore:.*has only one model")
@pytest.mark.parametrize("names", [WORDS, np.arange(3)], ids=["words", "numbers"])
def test_the_true_labels_beside_the_scores_of_one_model_bring_no_question(names, tmp_path):
    scores = dict(zip(WORDS, 0.1 + 0.7 * np.eye(3)[VOTES[0]].T, strict=True))
    pd.DataFrame({**scores, "label": names[TRUE]}).to_csv(tmp_path / "net.csv", index=False)
    assert poqi.evaluate(tmp_path, profile="hardened").accuracy["poqi"] == 0.9


@pytest.mark.parametrize("names", [WORDS, np.arange(3)], ids=["words", "numbers"])
def test_true_labels_in_two_columns_beside_the_models_bring_no_question(names, tmp_path):
    votes = dict(zip(MODELS, names[VOTES], strict=True))
    table = pd.DataFrame({"id": IDS, "label": names[TRUE], "label_name": WORDS[TRUE], **votes})
    table.to_csv(tmp_path / "all.csv", index=False)
    assert poqi.evaluate(tmp_path, profile="hardened").accuracy["nodes"] == [0.9] * 4


def test_the_prediction_of_an_ensemble_brings_no_question():
    chances = {f"{name}_prob": draw_chance(model) for model, name in enumerate(MODELS)}
    table = pd.DataFrame({"id": IDS, **chances, "pred": (TRUE == 1).astype(int)})
    assert list_votes(table) == (np.array(VOTES) == 1).tolist()


@pytest.mark.slow
def test_an_offer_that_takes_the_models_for_samples_comes_last(tmp_path):
    drawn = draw(0, layout="long", measures=("prob", "threshold"), classes=2, has_failed=False)
    question = judge(drawn, make_tables(drawn), tmp_path / "runs")[1]
    samples = re.findall(r"^schema=.*'sample': (\[.*?\]|'\w+')", question, re.M)
    assert ["model" in one for one in samples] == [False] * (len(samples) - 1) + [True]


@pytest.mark.slow_after_first
@pytest.mark.parametrize(
    "printed", ["tensor([{}])", "tensor([{}.], device='cuda:0')", "array([{}])"]
)
def test_classes_that_are_printed_as_lists_of_one_number_vote(printed, tmp_path):
    for name, votes in zip(MODELS, VOTES, strict=True):
        cells = {"label": map(printed.format, TRUE), "pred": map(printed.format, votes)}
        pd.DataFrame({"image": IDS, **cells}).to_csv(tmp_path / f"{name}.csv", index=False)
    vote = poqi.evaluate(tmp_path, profile="hardened").vote
    assert (np.asarray(vote.predictions) == vote.truth).mean(axis=1).tolist() == [0.9] * 4


@pytest.mark.slow
def test_printed_probabilities_stay_scores_although_most_are_rounded_to_0_or_1(tmp_path):
    for name, votes in zip(MODELS, VOTES, strict=True):
        chances = np.where(ROWS == 77, 0.3, votes == 1)
        cells = [f"tensor([{one}])" for one in chances]
        pd.DataFrame({"image": IDS, "prob": cells}).to_csv(tmp_path / f"{name}.csv", index=False)
    assert list_votes(tmp_path) == ((np.array(VOTES) == 1) & (ROWS != 77)).tolist()
