"""``poqi certify`` is true of the sequence of samples, and its claims of damage have witnesses."""

import json
import shlex
from io import BytesIO
from pathlib import Path

import numpy as np
import pytest
from served_explorer import exploring
from soaking import in_soak

import poqi
import poqi_traces
from poqi.main import main
from poqi_core.messages.events import Sample

SPLIT_THEN_UNANIMOUS = "ann,bob,eve,joe,label\ncat,dog,cat,cat,cat\ndog,dog,dog,dog,dog\n"


def certify(table: str, folder: Path, capsys, *options: str) -> tuple[int, str]:
    (folder / "votes.csv").write_text(table)
    status = main(["certify", "-f", "1", "--outputs", str(folder / "votes.csv"), *options])
    return status, capsys.readouterr().out


def paper(table: str, folder: Path, capsys, *options: str) -> dict:
    _, printed = certify(table, folder, capsys, "--profile", "paper", "--json", *options)
    return json.loads(printed)["methods"][0]


def test_a_sample_after_a_split_is_broken_by_the_command_that_ends_the_report(
    tmp_path: Path, capsys, monkeypatch
) -> None:
    monkeypatch.chdir(tmp_path)
    row = paper(SPLIT_THEN_UNANIMOUS, tmp_path, capsys, "--faulty-nodes", "eve")
    assert row["every_placement"]["certified"] == 0
    assert row["if_named"]["every_placement"]["certified"] == row["known_to_break"] == 0.5
    _, report = certify(SPLIT_THEN_UNANIMOUS, tmp_path, capsys, "--profile=paper")
    assert main(shlex.split(report.splitlines()[-1])[1:]) == 1
    assert "answer dog (3), and bob decides cat" in " ".join(capsys.readouterr().out.split())
    assert main(["trace", "replay", "out.itf.json"]) == 0
    assert "node 1 (bob) decided cat for sample" in capsys.readouterr().out
    assert main(["show", "--svg", "slide.svg", "--html", "page.html", "out.itf.json"]) == 0
    assert all("bob" in Path(name).read_text("utf-8") for name in ("slide.svg", "page.html"))


@pytest.mark.parametrize("profile", ["paper", pytest.param("hardened", marks=pytest.mark.slow)])
def test_the_explorer_continues_a_witness(profile: str, tmp_path: Path) -> None:
    votes = [[0, 1], [0, 1], [0, 1], [2, 1]]
    scores = {f"net{node}": 0.1 + 0.7 * np.eye(3)[own] for node, own in enumerate(votes)}
    poqi.witness(scores, [0, 1], sample=0, profile=profile).save(tmp_path / "run.json")
    recorded = poqi_traces.read(tmp_path / "run.json")
    with exploring(str(tmp_path / "run.json")) as explorer:
        assert "net3" in explorer.page(str(recorded.steps))
        saved = poqi_traces.read_stream(BytesIO(explorer.file(str(recorded.steps)).encode()), "")
    assert (saved.run, saved.breach) == (recorded.run, recorded.breach)


@pytest.mark.parametrize(
    ("rows", "certified"),
    [
        ("a,a,a,a,a b,b,b,b,b a,b,a,a,a b,b,b,b,b", 2 / 4),
        ("a,a,a,a,a a,b,a,a, b,b,b,b,b", 1 / 2),  # The split is on a sample without true label.
        ("a,a,a,a,a b,b,b,b,a b,b,b,b,b", 2 / 3),  # Nodes that are wrong together stay in step.
    ],
)
def test_paper_is_certified_until_the_nodes_can_be_out_of_step(
    rows: str, certified: float, tmp_path: Path, capsys
) -> None:
    table = "\n".join(["m0,m1,m2,m3,label", *rows.split()])
    assert paper(table, tmp_path, capsys)["every_placement"]["certified"] == certified


@pytest.mark.parametrize(
    ("nodes", "faults", "classes"),
    [
        (4, 1, 3),
        pytest.param(4, 1, 30, marks=pytest.mark.slow),
        *in_soak((7, 2, 30), (7, 1, 2)),
    ],
)
def test_witnesses_run_on_the_real_scores_and_stay_within_the_figures(
    nodes: int, faults: int, classes: int, tmp_path: Path
) -> None:
    random = np.random.default_rng(0)
    truth = random.integers(classes, size=6)
    wrong = (truth + random.integers(1, min(classes, 3), (nodes, 6))) % classes
    votes = np.where(random.random((nodes, 6)) < [0.3, 0, 0.5, 0, 0.3, 0], wrong, truth)
    scores = 0.6 * np.eye(classes)[votes] + 0.4 * random.dirichlet([1] * classes, (nodes, 6))
    answers, shown = {f"net{node}": own for node, own in enumerate(scores)}, 0
    for profile in "paper", "hardened":
        figures = poqi.certify(answers, truth, faults, profile=profile)
        for sample in range(6):
            found = poqi.witness(answers, truth, faults, sample=sample, profile=profile)
            assert (found.verdict == "holds") == (not figures.breakable[sample])
            if profile == "paper" and figures.known_to_break[sample]:
                assert found.verdict == "violated"
            if found.verdict == "violated":
                shown += 1
                found.save(tmp_path / "run.json")
                trace = poqi_traces.read(tmp_path / "run.json")
                poqi_traces.replay(trace)
                for node, event, _ in trace.run.deliveries:
                    if isinstance(event, Sample):
                        real = scores[node, int(trace.run.names.samples[event.index])]
                        assert event.prediction.vector[event.prediction.label] == pytest.approx(
                            real.max()
                        )
    assert shown > 3


@pytest.mark.parametrize(
    ("profile", "sample", "damage", "verdict", "violated"),
    [
        ("paper", 0, "breakable", "violated", "true-label"),  # Through a conflict.
        ("paper", 0, "differ", "violated", "agreement"),
        ("paper", 1, "differ", "violated", "agreement"),  # Through the sample before.
        ("paper", 1, "blocked", "violated", "termination"),
        ("paper", 2, "breakable", "undetermined", None),
        ("hardened", 1, "blocked", "holds", None),
    ],
)
def test_each_damage_has_its_run_or_is_called_an_upper_bound(
    profile: str, sample: int, damage: str, verdict: str, violated: str | None
) -> None:
    votes = {"ann": [*"abb"], "bob": [*"bbb"], "eve": [*"abb"], "joe": [*"abb"]}
    found = poqi.witness(votes, [*"abb"], sample=sample, damage=damage, profile=profile)
    assert found.verdict == verdict
    assert (found.trace and found.trace.breach and found.trace.breach.property) == violated
    assert ("upper bound" in repr(found)) == (verdict == "undetermined")


@pytest.mark.parametrize(
    "options", ["--witness 2", "--trace out.json", "--witness 0 --html a.html", "--damage differ"]
)
def test_a_witness_needs_a_sample_that_exists(options: str, tmp_path: Path, capsys) -> None:
    assert certify(SPLIT_THEN_UNANIMOUS, tmp_path, capsys, *options.split()) == (2, "")
