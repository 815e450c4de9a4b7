"""Each draw and each size gives what an experiment of its own gives, and the result names it."""

import json
from itertools import count

import numpy as np
import pytest

import poqi
from poqi.certifying import certification
from poqi.certifying.work_limits import TooMuchWorkError
from poqi.main import main

pytestmark = pytest.mark.slow  # Runs experiments.


def order_of(seed, samples=30):
    return np.random.default_rng([seed, 1]).permutation(samples)


def liars_of(row):
    seeds = row.faulty_nodes.split("; ")
    return [[int(name.removeprefix("node ")) for name in one.split(", ")] for one in seeds]


def assert_alike(rows, others):
    assert [row._asdict() for row in rows] == [row._asdict() for row in others]


@pytest.mark.parametrize("vary", [["liars"], ["order", "liars"]])
def test_each_seed_is_the_experiment_that_the_result_names(vary, drawn, experiment, tmp_path):
    scores, truth = drawn(models=5)
    design = {"methods": ["majority", "weighted_average", "experiments"], "attacks": "random"}
    # The store has the runs without draws, and none of them may be taken.
    experiment(scores, truth, **design, liars=[0, 1], seeds=3)
    found = experiment(scores, truth, **design, liars=[0, 1], seeds=3, vary=vary)
    honest, rows = found.rows[:3], found.rows[3:]
    assert [row.seeds for row in found.rows] == [3 if "order" in vary else 1] * 3 + [3] * 3
    assert len({row.faulty_nodes for row in rows}) == 1
    assert {row.drawn for row in found.rows} == {", ".join(vary)}
    liars = liars_of(rows[0])
    assert liars != [liars[0]] * 3
    assert ("order" in vary) == ("default_rng([s, 1]).permutation(30)" in " ".join(found.notes))
    assert rows[0].faulty_nodes in " ".join(found.notes)
    bounds = []
    for seed in range(3):
        order = order_of(seed) if "order" in vary else np.arange(30)
        own = {"liars": [liars[seed]], "seeds": seed + 1, "store": tmp_path / "other"}
        alone = experiment(scores[:, order], truth[order], **design, **own)
        bounds.append(alone.rows[1].certified)
        for row in rows:
            run = found.runs[row.method, "random", 1][seed]
            expected = alone.runs[row.method, "random", (*liars[seed],)][seed]
            assert run.right[order].tolist() == expected.right.tolist()
    assert rows[1].certified == pytest.approx(np.mean(bounds))
    assert honest[0].certified <= honest[0].accuracy


def test_a_rule_without_memory_has_the_same_interval_in_any_order(drawn, experiment):
    scores, truth = drawn(classes=300)
    design = {"methods": ["majority", "weighted_average"], "liars": [0, 1], "seeds": 2}
    for answers in scores, scores.argmax(axis=-1):
        plain = experiment(answers, truth, **design).rows
        varied = experiment(answers, truth, **design, vary="order").rows
        for one, other in zip(plain, varied, strict=True):
            expected = one._replace(seeds=2, drawn="order")._asdict()
            assert other._asdict() == pytest.approx(expected)


def test_the_interval_of_a_difference_includes_the_spread_of_the_seeds(drawn, experiment):
    class Target(poqi.Attack):
        def show(self, view):
            return np.broadcast_to(np.eye(3)[self.seed % 3], (2, 5, 3))

    scores, truth = drawn(models=5, samples=600)
    truth[:300], sure = 0, np.array([0.4, 0.3, 0.3])  # Here only the mean depends on the lie.
    scores[:, :300] = 0.95 * sure + 0.05 * scores[:, :300]
    found = experiment(
        scores, truth, methods=["majority", "mean"], attacks=Target, liars=2, seeds=5
    )
    first, second = ([run.accuracy for run in own] for own in found.runs.values())
    gaps, row = np.subtract(second, first), found.rows[1]
    assert row.difference_high - row.difference_low > 2 * 2.7 * gaps.std(ddof=1) / 5**0.5 > 0.3
    assert (row.p_value < 0.05) == (row.difference_high < 0)
    (bar,) = found.figure().axes[0].collections[1].get_segments()
    assert bar[:, 1] == pytest.approx([100 * row.low, 100 * row.high])


@pytest.mark.filterwarnings("ignore:with 4 models and f=1, the trimmed mean")
def test_each_size_is_the_experiment_on_the_first_models(drawn, experiment, tmp_path):
    scores, truth = drawn(models=8, samples=12)
    design = {"methods": ["hardened", "experiments", "trimmed_mean"], "liars": None}
    design |= {"attacks": "colluding", "costs": True}
    found = experiment(scores, truth, **design, sizes=np.array([7, 4]))
    alone = [experiment(scores[:n], truth, **design, store=tmp_path / "other") for n in (4, 7)]
    assert_alike(found.rows, [*alone[0].rows, *alone[1].rows])
    last = [(row.nodes, row.faults, row.liars) for row in found.rows[-3:]]
    assert last == [(7, 2, 2), (7, 3, 2), (7, 2, 2)]
    assert "f=1 at N=4; f=2 (3 for experiments) at N=7" in found.notes[0]
    assert found.runs["hardened", "colluding", (3,), 4][0].accuracy == found.rows[3].accuracy
    for name, part in ("t.md", "| 7 "), ("t.tex", "N=7, colluding, 2 liars"), ("t.csv", "nodes"):
        found.save(tmp_path / name)
        assert part in (tmp_path / name).read_text()

    panels = {axes.get_title(): axes for axes in found.figure().axes}
    assert [*panels] == ["no liars", "colluding, 1 liar", "colluding, 1/2 liars", "cost: no liars"]
    own = {(row.nodes, row.liars): row for row in found.rows if row.method == "experiments"}
    for title, points in {
        "colluding, 1/2 liars": [(4, 100 * own[4, 1].accuracy), (7, 100 * own[7, 2].accuracy)],
        "cost: no liars": [(4, own[4, 0].bytes), (7, own[7, 0].bytes)],
    }.items():
        (line,) = (line for line in panels[title].lines if line.get_label() == "experiments")
        np.testing.assert_allclose(line.get_xydata(), points)


def test_the_command_does_what_the_function_does(tmp_path, capsys):
    asked = "--methods majority median --attacks colluding --samples 50 --workers 1 --json"
    more = f"--sizes 4,7 --seeds 2 --vary liars order --store {tmp_path}"
    assert main(["experiment", *asked.split(), *more.split()]) == 0
    design = {"methods": ["majority", "median"], "attacks": "colluding", "samples": 50, "seeds": 2}
    found = poqi.experiment(**design, sizes=[4, 7], vary=["order", "liars"], store=tmp_path)
    assert json.loads(capsys.readouterr().out)["rows"] == [row._asdict() for row in found.rows]


@pytest.mark.parametrize(
    ("options", "error"),
    [
        ({"sizes": [4, 5]}, "has 5.* 4 models"),
        ({"sizes": []}, "at least one"),
        ({"sizes": [0]}, "sizes"),
        ({"sizes": [2.5]}, "sizes"),
        ({"sizes": [2, 4], "liars": 2}, "size 2: .* from 0 to 1"),
        ({"sizes": [3, 4], "liars": ["node 3"]}, "size 3: .*node 3"),
        ({"vary": "weather", "seeds": 2}, "order, liars or both"),
        ({"vary": "order"}, "seeds=5"),
        ({"vary": "liars", "seeds": 2, "liars": [[1]]}, "only their number"),
        ({"nodes": ["node 1", "node 2", "node 1"]}, "node 1 twice"),
        ({"nodes": ["node *", "node *"]}, "twice"),
    ],
)
def test_what_does_not_fit_is_refused_before_any_run(options, error, experiment, tmp_path):
    with pytest.raises(ValueError, match=error):
        experiment(**options)
    assert not (tmp_path / "store").exists()


def test_a_pattern_may_follow_a_model_that_it_covers(experiment):
    assert experiment(nodes=["node 2", "*"]).nodes == ("node 2", "node 0", "node 1", "node 3")


def test_a_mean_of_certificates_needs_that_of_each_draw(drawn, experiment, monkeypatch):
    counter = count()

    def only_once(*_):
        if next(counter):
            raise TooMuchWorkError("it is long")

    monkeypatch.setattr(certification, "check_search", only_once)
    design = {"methods": ["paper", "majority"], "attacks": "colluding", "seeds": 2}
    found = experiment(*drawn(samples=4), **design, vary="liars")
    assert [row.certified is None for row in found.rows] == [True, False]
    assert any("Seed 1" in note and "it is long" in note for note in found.notes)
