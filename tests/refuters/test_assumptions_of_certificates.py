"""Each certified method keeps its certificate under each attack, or says what it assumes."""

import json
import re
from contextlib import redirect_stdout
from io import StringIO
from itertools import product
from pathlib import Path

import numpy as np
import pytest

import poqi
from poqi.main import main
from poqi_runner.simulation.attacks import ATTACKS

pytestmark = pytest.mark.filterwarnings("ignore::UserWarning")

PROBABILITIES, ROUNDS = "liars send probabilities", "messages arrive in lock-step rounds"


@pytest.fixture(autouse=True)
def _own_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def draw_scores(random, samples=12):
    truth = random.integers(3, size=samples)
    odds = np.exp(random.standard_normal((4, samples, 3)) + 2.5 * np.eye(3)[truth])
    return odds / odds.sum(axis=-1, keepdims=True), truth


def with_amplitude(kind, amplitude):
    class Scaled(kind):
        def show(self, view):
            return amplitude * super().show(view)

    return Scaled


def most_votes(votes):
    return (votes[..., None] == np.arange(3)).sum(axis=0).argmax(axis=-1)


@pytest.mark.slow  # Runs experiments.
def test_no_shipped_attack_goes_below_a_certificate_unless_its_note_excludes_that(trials):
    methods = ["paper", "hardened", "synchronous", "majority", "weighted_average"]
    methods += [poqi.inside(profile, most_votes) for profile in ("hardened", "synchronous")]
    attacks = {name: name for name in [*ATTACKS, "adaptive"]}
    attacks |= {f"large {name}": with_amplitude(kind, 100) for name, kind in ATTACKS.items()}
    refuted = set()
    for random in trials(2):
        liars = [[int(random.integers(4))]]
        options = {"methods": methods, "attacks": attacks, "liars": liars, "seeds": 1}
        found = poqi.experiment(*draw_scores(random), **options, workers=1, store="store")
        promised = {row.method: row.certified for row in found.rows if row.attack == "adaptive"}
        assert None not in promised.values()
        for row in found.rows:
            if row.accuracy < promised[row.method] - 1e-9:
                assert (row.attack.startswith("large"), row.certified) == (True, None)
                note = f"{row.method}: certified only if {PROBABILITIES}"
                assert any(one.startswith(note) for one in found.notes)
                refuted.add(row.method)
    assert refuted == {"weighted_average"}


def printed_by(*words):
    with redirect_stdout(StringIO()) as out:
        assert main([*words, "--outputs", "outputs", "--labels", "y.npy", "--workers", "1"]) == 0
    return out.getvalue()


def save_scores():
    scores, truth = draw_scores(np.random.default_rng(0))
    Path("outputs").mkdir()
    for model, own in enumerate(scores):
        np.save(f"outputs/m{model}.npy", own)
    np.save("y.npy", truth)


def says(text, assumption):
    return assumption in " ".join(text.split())


@pytest.mark.slow  # Draws figures.
@pytest.mark.parametrize(
    ("method", "assumed"),
    [("weighted_average", PROBABILITIES), ("synchronous", ROUNDS), ("majority", None)],
)
def test_each_form_of_an_experiment_names_the_assumption(method, assumed):
    save_scores()
    asked = ["experiment", "--methods", method, "--attacks", "colluding", "--liars", "1"]
    files = [Path(f"found.{ending}") for ending in ("tex", "svg", "md", "json", "csv")]
    screen = printed_by(*asked, "--save", *map(str, files))
    latex, figure, *tables = (file.read_text("utf-8") for file in files)
    typeset = " ".join(re.findall(r"\\footnotesize (.*)\} \\\\", re.sub("(?m)^%.*", "", latex)))
    drawn = " ".join(re.findall("<text[^>]*>([^<]*)<", figure))
    forms = screen, typeset, drawn, *tables, printed_by(*asked, "--json")
    for text, assumption in product(forms, (PROBABILITIES, ROUNDS)):
        assert says(text, assumption) == (assumption == assumed)


def test_each_form_of_certify_names_the_assumption_of_the_weighted_average():
    save_scores()
    asked = ["certify", "-f", "1", "--profile", "synchronous"]
    for text in printed_by(*asked, "--html", "page.html"), Path("page.html").read_text("utf-8"):
        assert says(text, f"weighted average: certified only if {PROBABILITIES}")
    methods = json.loads(printed_by(*asked, "--json"))["methods"]
    (average,) = (one for one in methods if "assumption" in one)
    assert average["method"] == "weighted average"
    assert says(average["assumption"], PROBABILITIES)
