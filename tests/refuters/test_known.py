"""Refute what a vote with known samples promises, with liars who know these samples."""

import numpy as np
import pandas as pd
import pytest

import poqi


@pytest.mark.slow  # Runs whole votes.
@pytest.mark.filterwarnings("ignore:.*only by chance")
@pytest.mark.filterwarnings("ignore:.*the same outputs")  # Colluding liars answer alike.
def test_an_honest_model_gave_each_answer_if_at_most_f_of_the_remaining_lie(trials) -> None:
    checked = 0
    for random in trials(25):
        models, samples = int(random.integers(4, 16)), int(random.integers(25, 80))
        truth, is_crowd = random.integers(3, size=samples), random.random() < 0.3
        guesses = random.integers(3, size=(models, samples))
        votes = np.where(random.random(guesses.shape) < random.random((models, 1)), truth, guesses)
        answers = random.random(votes.shape) < (0.35 if is_crowd else random.choice([0.7, 1]))
        answers[random.integers(models, size=samples), np.arange(samples)] = True
        answers[:, 0] = True
        known = random.choice(samples, random.integers(1, 21), replace=False)
        is_liar = np.arange(models) < random.integers(1, models // 2 + 1)
        # The liars look like experts on the known samples, and else give any class, even a new one.
        lies = random.integers(5, size=(random.choice([1, is_liar.sum()]), samples))
        lies[:, known] = truth[known]
        votes[is_liar] = lies
        model, sample = np.nonzero(answers)
        table = pd.DataFrame({"task": sample, "worker": model, "label": votes[answers]})
        table = table.assign(
            worker=table.worker.map("w{}".format), label=table.label.map("c{}".format)
        )
        spelled = {task: f"c{truth[task]}" for task in known.tolist()}
        options = {"sample": "task", "model": "worker", "answer": "label", "known": spelled}
        result = poqi.agree(table, faults=random.choice([None, 1]), **options)
        assert not result.liars_withstood.any()
        assert "hold if any one" not in repr(result)
        remain = ~np.isin([f"w{number}" for number in range(models)], result.known.left_out)
        for task, answer in zip(result.samples or range(samples), result.answers, strict=True):
            voters = remain & answers[:, int(task)]
            faults = (voters.sum() - 1) // 3 if result.faults is None else result.faults
            at_large = (voters if result.faults is None else remain) & is_liar
            if int(task) in spelled:
                assert answer == spelled[int(task)]
            elif answer is not None and at_large.sum() <= faults:
                assert answer in {f"c{label}" for label in votes[voters & ~is_liar, int(task)]}
                checked += 1
    assert checked
