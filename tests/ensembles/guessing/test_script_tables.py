"""Neither the columns that a script adds nor the quality of the models change a reading."""

from random import Random

import pytest

from tests.ensembles.helpers.bystanders import Outcome
from tests.ensembles.helpers.script_tables import QUALITIES, draw, judge
from tests.soaking import scaled, seed_range

pytestmark = pytest.mark.slow

READ_BEFORE = """
0 1 2 6 7 8 9 12 13 14 15 16 21 25 27 31 33 35 37 38 39 41 42 44 46 47 48 50 54 60 63 64 65 68 70 71
72 73 74 75 76 79 81 82 83 86 88 91 92 93 96 97 99 100 101 103 105 106 108 115
"""
"""The seeds below 120 whose tables release 0.19.0 or 0.20.0 reads rightly."""


def test_tables_that_a_release_reads_rightly_keep_their_figures_and_get_no_warning(tmp_path):
    for seed in READ_BEFORE.split()[: scaled(ci=20, soak=None)]:
        script = draw(int(seed))
        assert judge(script, tmp_path / seed) == (Outcome.RIGHT, []), script


@pytest.mark.parametrize(
    ("seeds", "kind"),
    [
        ((598, 639, 909), "names of classes beside scores are no voters"),
        ((792, 878, 1094), "nor are numbers that agree beside a probability"),
        ((1152,), "a batch is no sample in a table of all models"),
        ((527, 1177), "the true labels do not vote as class_name"),
        ((819, 891, 1220), "the rows of batches are no crowd"),
        ((1259, 1294), "a second batch is no copy of the first"),
        ((256, 1013), "a perfect model is no computed majority"),
        ((5097, 5133), "dozens of models on three samples are not the first offer"),
        ((5125, 5395), "a second prediction does not replace one on which the models agree"),
        ((5487,), "a probability and a confidence are no classes, whichever is greater"),
        ((5002, 5110), "a prediction is offered alone before it is taken for a tag"),
    ],
    ids=lambda given: "" if isinstance(given, tuple) else given,
)
def test_columns_that_happen_to_agree_mislead_no_guess(seeds, kind, tmp_path):
    for seed in seeds:
        outcome, said = judge(draw(seed), tmp_path / str(seed))
        assert (outcome, said) == (Outcome.RIGHT, []) or outcome is Outcome.ASKED, (kind, seed)


def test_added_columns_bring_no_warning_to_a_right_reading(tmp_path):
    right = 0
    for seed in seed_range(ci=40, soak=1_000, first=120):
        script = draw(seed)
        outcome, said = judge(script, tmp_path / str(seed))
        right += outcome is Outcome.RIGHT
        if outcome is Outcome.RIGHT and said:
            _, without = judge(script._replace(extras=()), tmp_path / f"{seed} without")
            assert {one[:40] for one in said} <= {one[:40] for one in without}, script
    assert right > 10


def check_all_qualities(script, folder):
    for quality in QUALITIES:
        outcome, said = judge(script._replace(quality=quality), folder / f"{script.seed} {quality}")
        # Two classes that are right in 60 % hardly agree, so nothing may show where they are.
        is_faint = quality == "weak" and script.classes == 2 and outcome is Outcome.REFUSED
        assert outcome in (Outcome.RIGHT, Outcome.ASKED) or is_faint, (script, quality, said)


@pytest.mark.each_value
@pytest.mark.parametrize("order", ["shuffled", "by class", "in turn"])
@pytest.mark.parametrize("answer", ["index", "species", "label", "species_id"])
def test_votes_are_read_or_offered_first_however_good_they_are(answer, order, tmp_path):
    for seed in seed_range(ci=1, soak=60, first=len(answer + order)):
        random = Random(-seed)
        script = draw(
            seed,
            answers="votes",
            layout=random.choice(["files", "files", "long"]),
            labels=random.choice(["none", "beside", "file"]),
            answer=answer,
            order=order,
            samples=random.choice([100, 200]),
            has_words=answer == "species",
            extras=("confidence",),
        )
        check_all_qualities(script, tmp_path)


@pytest.mark.each_value
@pytest.mark.parametrize("order", ["shuffled", "by class", "in turn"])
@pytest.mark.parametrize("layout", ["files", "wide"])
def test_probabilities_that_happen_to_add_up_are_those_of_samples(layout, order, tmp_path):
    for seed in seed_range(ci=1, soak=60, first=len(layout + order)):
        fixed = {"answers": "probability", "labels": "none", "samples": 200, "noise": 0.004}
        script = draw(seed, layout=layout, order=order, answer="target", extras=(), **fixed)
        check_all_qualities(script, tmp_path)


def test_usual_layouts_are_read_however_good_the_models_are(tmp_path):
    for seed in seed_range(ci=2, soak=300):
        check_all_qualities(draw(seed, extras=()), tmp_path)


@pytest.mark.parametrize("labels", ["none", "named"])
def test_another_task_never_takes_the_place_of_unanimous_answers(labels, tmp_path):
    for seed in seed_range(ci=1, soak=60):
        fixed = {"layout": "files", "answers": "votes", "has_words": True, "samples": 100}
        check_all_qualities(draw(seed, labels=labels, extras=("task",), **fixed), tmp_path)
