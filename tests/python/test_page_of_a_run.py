"""The page of a simulated run.

Tests of :mod:`poqi_ensembles.report.run` and :mod:`poqi_ensembles.report.charts`.
The rewards are those that :mod:`poqi_runner.simulation.run` notes.
"""

import re
from html import unescape

import numpy as np
import pytest

import poqi

TRUTH = [0, 1, 1]
VOTES = {"ann": TRUTH, "bob": TRUTH, "eve": [1, 1, 1], "joe": TRUTH}


def words(result) -> str:
    page = re.sub(r"(?s)<style>.*?</style>|</?(bdi|span)\b[^>]*>", "", result._repr_html_())
    return " ".join(unescape(re.sub("<[^>]*>", " ", page)).split())


def curves(result) -> list[dict[int, float]]:
    """Read each drawn curve back, as samples -> reward."""
    drawn = re.findall(r'viewBox="0 0 \d+ (\d+)".*?points="(.*?)"', result._repr_html_())
    return [
        {int(x): int(top) - float(y) for x, y in re.findall(r"(\d+),([\d.]+)", points)}
        for top, points in drawn
    ]


def test_the_page_has_settings_accuracy_properties_and_rewards_in_this_order() -> None:
    result = poqi.evaluate(
        VOTES, TRUTH, faulty_nodes=[3], attack="equivocating", readings={"name_sample": "yes"}
    )
    text = words(result)
    parts = [
        "Protocol paper The published protocol with name_sample=yes: 4 nodes, f = 1, quorum 3, "
        "network rounds, seed 0.",
        "Liars joe Declared faulty: node 3 (joe). Attack equivocating A liar tells",
        "Share of the 3 samples",
        f"PoQI {100 * result.accuracy['poqi']:.2f} %",
        f"majority {100 * result.accuracy['majority']:.2f} %",
        "The simulation gave up 2 samples, beginning with sample 0.",
        "agreement not violated but only",
        "first honest node, node 0 (ann), at 4 points of the run. ann",
        "joe liar",
        "The models",
    ]
    assert sorted(parts, key=text.index) == parts
    assert text.count("The properties in this run") == text.count("Declared faulty") == 1
    assert "Who is suspicious?" not in text


@pytest.mark.slow
def test_only_a_simulation_has_settings_and_only_the_published_protocol_a_plot() -> None:
    assert "Liars" not in words(poqi.evaluate(VOTES, TRUTH))
    honest = poqi.evaluate(VOTES, profile="paper", network="asynchronous", seed=3)
    assert re.search("asynchronous, seed 3. Liars None .* Attack None .* Who is", words(honest))
    assert not re.search("baselines|gave up", words(honest))
    assert len(curves(honest)) == 4
    repaired = poqi.agree(VOTES, profile="synchronous", faulty=[1], attack="random")
    assert "A repaired protocol: 4 nodes, f = 1, network rounds" in words(repaired)
    assert curves(repaired) == []


@pytest.mark.slow
@pytest.mark.parametrize("samples", [5, 230])
def test_each_point_is_the_table_with_which_a_run_of_so_many_samples_ends(samples: int) -> None:
    votes = dict(zip("abcd", np.random.default_rng(0).random((4, 230)) < 0.2, strict=True))

    def evaluate(first: int):
        return poqi.evaluate(
            votes, profile="paper", faulty_nodes=[0], attack="colluding", samples=first
        )

    result = evaluate(samples)
    assert "first honest node, node 1 (b)" in words(result)
    drawn = curves(result)
    assert [(len(curve), curve[0]) for curve in drawn] == [(min(samples + 1, 200), 1)] * 4
    for done, ended in (4, evaluate(4)), (samples, result):
        rewards = [*map(float, ended.vote.run.honest[0].rewards)]
        assert [curve[done] for curve in drawn] == pytest.approx(rewards, abs=0.006)


@pytest.mark.slow
def test_of_many_nodes_the_plot_has_the_liars() -> None:
    votes = {f"m{node}": [1] for node in range(15)}
    result = poqi.evaluate(votes, profile="paper", faulty_nodes=[13, 14], attack="colluding")
    assert len(curves(result)) == 14
    assert re.search("Liars 2 nodes .* 14 of 15 nodes.* m13 liar .* m14 liar", words(result))
