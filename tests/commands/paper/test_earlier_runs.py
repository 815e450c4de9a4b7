"""``poqi paper tables`` finds and reads the runs of PoQI 0.10 and earlier."""

import json
from hashlib import sha256
from pathlib import Path

import pytest

from poqi_ensembles.experiments.lying import RunSetting
from poqi_ensembles.experiments.schedule import run_all
from poqi_ensembles.paper.earlier_runs import EarlierRuns
from poqi_ensembles.paper.experiments import VARIANTS, design_of, source_of
from poqi_ensembles.paper.tables import DataSetResult, tables_page
from poqi_runner.simulation.attacks import ATTACKS

RELEASED = Path(__file__).parents[2] / "released" / "d83d1e6"
OUTPUTS = RELEASED / "outputs.npz"
SAMPLES = 2


def store(folder, variant, attack, liars, seed=0, share=0.5, **changes):
    """Write a run as PoQI 0.10.0 did, in which each rule gets ``share`` of the samples right."""
    (example,) = (RELEASED / "tables").iterdir()
    run = json.loads(example.read_text())
    run["accuracy"] = dict.fromkeys(run["accuracy"], [share] * (4 - len(liars)))
    run["differing"] = dict.fromkeys(run["differing"], share / 2)
    key = sha256(OUTPUTS.read_bytes()).hexdigest(), SAMPLES, variant, attack, liars, seed
    if variant == "PoQI, hardened":
        key += ("plurality",)
    path = folder / f"{sha256(repr(key).encode()).hexdigest()}.json"
    path.write_text(json.dumps({**run, "poqi": "0.10.0", **changes}))


def open_runs(folder, *, every_attack=False):
    source = source_of(OUTPUTS, SAMPLES)
    design = design_of(source, VARIANTS, 1, every_attack=every_attack)
    return source, design, EarlierRuns(folder, source, design)


@pytest.mark.parametrize(("every_attack", "of_baselines"), [(False, 0.1), (True, 0.2)])
def test_each_method_gets_the_figures_of_its_own_file(tmp_path, every_attack, of_baselines):
    shares = [0.1, 0.2, 0.3, 0.4]
    for variant, share in zip(VARIANTS, shares, strict=True):
        store(tmp_path, variant, "random", (3,), 1, share)
    _, design, earlier = open_runs(tmp_path, every_attack=every_attack)
    (attacker,) = (attacker for attacker in design.attackers if attacker.title == "random")
    methods = [design.methods[0], *design.methods[-4:]]
    runs = [earlier.load(method, RunSetting(attacker, (3,), 1)) for method in methods]
    expected = [([share] * 3, share / 2) for share in [of_baselines, *shares]]
    assert [(run.by_node, run.differ) for run in runs] == expected
    assert [run.decided_by.get("consensus") for run in runs] == [None, 1, 1, 1, 1]
    assert earlier.releases == {"0.10.0"}
    assert earlier.load(methods[0], RunSetting(attacker, (3,), 0)) is None


@pytest.mark.slow_after_first
@pytest.mark.parametrize(
    "damage",
    [
        {"accuracy": {}},
        {"accuracy": {"poqi": [1.0]}},
        {"accuracy": {"poqi": "all"}},
        {"differing": None},
        {"decided_by": [1]},
    ],
)
def test_a_damaged_run_is_not_used(tmp_path, damage):
    store(tmp_path, "PoQI, paper", "random", (3,), **damage)
    _, design, earlier = open_runs(tmp_path)
    assert earlier.load(design.methods[-3], RunSetting(design.attackers[0], (3,), 0)) is None
    assert not earlier.releases


@pytest.mark.slow
def test_a_way_to_decide_that_was_not_counted_gets_a_dash(tmp_path):
    for variant in VARIANTS:
        store(tmp_path, variant, "", ())
        for attack in ATTACKS:
            store(tmp_path, variant, attack, (3,))
    source, design, earlier = open_runs(tmp_path, every_attack=True)
    design = design._replace(placements=[(), (3,)])
    runs = run_all(source.ensemble, design, None, 1, earlier.load)
    page = tables_page([DataSetResult(source, design, runs, earlier.releases)], every_attack=True)
    rows = [[cell.strip() for cell in line.split("|")[1:-1]] for line in page.splitlines()]
    assert ["random", "1", "PoQI", "100.0", "0.00", "0.00", "-", "0.00"] in rows
    assert "stored runs that PoQI 0.10.0 made" in page
