"""Tests of ``poqi certify``: its table, its JSON, and cases that it cannot certify.

Its outputs come from :mod:`poqi.certifying.certificate_text`,
:mod:`poqi.certifying.certificate_json` and :mod:`poqi.certifying.certificate_page`.
"""

import json
from itertools import combinations, product
from pathlib import Path

import numpy as np
import pytest

import poqi
from poqi.certifying import certificates, suggestion
from poqi.certifying.whole_run import WholeRun
from poqi.commands import certify
from poqi.main import main
from poqi_checker.instance import QuestionError
from poqi_checker.poqi_protocol.analyses.worst_case import RepairedProtocol

SAMPLES = 12


@pytest.fixture
def data(tmp_path: Path) -> Path:
    """Save the outputs of four networks for twelve samples.

    On samples 0-3, all networks are right.  On samples 4-7, one network is wrong.  On samples 8-11,
    two networks are wrong.
    """
    true = np.arange(SAMPLES) % 3
    (tmp_path / "outputs").mkdir()
    for node in range(4):
        labels = np.where(np.arange(SAMPLES) // 4 > node, (true + 1) % 3, true)
        np.save(tmp_path / "outputs" / f"net{node}.npy", 4.0 * np.eye(3)[labels])
    np.save(tmp_path / "labels.npy", true)
    return tmp_path


def command(data: Path, *options: str) -> list[str]:
    where = ["--outputs", str(data / "outputs"), "--labels", str(data / "labels.npy")]
    return ["certify", *where, *options]


@pytest.mark.slow  # Computes certificates.
def test_every_method_has_a_row_between_the_scope_and_a_witness(
    data: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    assert main(command(data, "-f", "1")) == 0
    shown = capsys.readouterr()
    assert not shown.err, "two models that are right on all of a few samples are no copies"
    rows = {line[:24].strip(): line[24:].split() for line in shown.out.splitlines()}
    # If all four agree, nothing else can be decided.  If one is wrong but honest, the faulty node
    # is needed for a quorum of three, and can help either side.
    assert rows["PoQI, paper"][3] == "100.00", "a silent primary blocks everybody"
    assert rows["PoQI, hardened"][2:4] == ["0.00", "0.00"], "agrees, and ends"
    assert rows["majority voting"][0] == "33.33", "a tie of two against two counts as lost"
    assert shown.out[shown.out.index("Scope\n") :].splitlines()[:6] == [
        "Scope",
        "  protocol    N=4 nodes, with thresholds for f=1",
        "  faults      any 1 of them faulty (4 choices)",
        "  network     messages in any order, also in lock-step rounds; synchronous needs rounds",
        "  bounds      12 samples, one after the other, from every start view",
        "  code proved hardened at N=4 f=1, N=7 f=1 and N=7 f=2, its termination at N=4 f=1, by "
        "PoQI's test suite; synchronous at N=4 f=1 and N=5 f=2 by PoQI's test suite",
    ]
    assert certify.__doc__.split("\n\n")[2] in shown.out, "the help has the same legend"
    assert shown.out.splitlines()[-1].startswith("  poqi certify -f 1 --outputs ")


@pytest.mark.slow  # Computes certificates.
def test_the_figures_of_one_choice_of_faulty_nodes_as_json(
    data: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    options = ("-f", "1", "--faulty-nodes", "0", "--profile", "paper", "--json")
    assert main(command(data, *options)) == 0
    result = json.loads(capsys.readouterr().out)
    paper, majority, average = result["methods"]
    assert [entry["method"] for entry in (paper, majority, average)] == [
        "PoQI, paper",
        "majority voting",
        "weighted average",
    ]
    (placement,) = paper["placements"]
    assert placement["faulty"] == [0]
    # On the first eight samples the three honest nodes are right; on the last four one is not.
    assert placement["certified"] == pytest.approx(8 / 12)
    assert placement["breakable"] == pytest.approx(4 / 12)
    assert paper["if_named"]["placements"] == [placement], "the nodes split only at the end"
    assert majority["placements"][0]["breakable"] == pytest.approx(4 / 12), "ties are lost"
    assert placement["blocked"] == 1
    assert majority["placements"][0]["blocked"] is None


@pytest.mark.slow  # Computes certificates.
def test_nodes_are_called_by_their_names(data: Path, capsys: pytest.CaptureFixture[str]) -> None:
    (data / "outputs" / "net0.npy").rename(data / "outputs" / "net10.npy")
    options = ("-f", "1", "--profile", "paper", "--faulty-nodes", "net10")
    assert main(command(data, *options)) == 0
    out = capsys.readouterr().out
    assert "nodes: 0 net1, 1 net2, 2 net3, 3 net10\n" in out
    assert "faulty nodes: 3 net10\n" in out


@pytest.mark.slow
def test_what_cannot_be_certified_is_undetermined(
    data: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    assert main(command(data, "-f", "2", "--profile", "hardened")) == 3
    out = capsys.readouterr().out
    assert "PoQI, hardened         undetermined: " in out
    assert "majority voting" in out


@pytest.mark.slow
def test_verbose_adds_single_choices_of_liars_and_changes_no_other_line(data: Path, capsys) -> None:
    # With -f 2, hardened is undetermined at once, and only the baselines have figures.
    asked = command(data, "-f", "2", "--profile", "hardened")
    main(asked)
    plain = capsys.readouterr().out.splitlines()
    main([*asked, "--verbose"])
    verbose = capsys.readouterr().out.splitlines()
    (place,) = [at for at, line in enumerate(plain) if line.startswith("--verbose adds which")]
    del plain[place]
    assert verbose.pop(place).endswith(" s")
    assert any(line.startswith("  most harm: node ") for line in verbose)
    assert [line for line in verbose if " harm: node " not in line] == plain


def certified_as_json(folder: Path, scores, truth, capsys, *options: str) -> dict[str, dict]:
    """Return the figures of each method by its name."""
    (folder / "outputs").mkdir()
    for node, own in enumerate(scores):
        np.save(folder / "outputs" / f"net{node}.npy", own)
    np.save(folder / "labels.npy", truth)
    assert main(command(folder, "--json", *options)) == 0
    return {entry["method"]: entry for entry in json.loads(capsys.readouterr().out)["methods"]}


@pytest.mark.slow  # Computes certificates.
@pytest.mark.each_value
@pytest.mark.parametrize(("nodes", "faults"), [(4, 1), (3, 0), (6, 1), (7, 2)])
@pytest.mark.parametrize("profile", ["hardened", "synchronous"])
def test_counting_gives_what_the_core_does_with_all_evidence(
    profile: str, nodes: int, faults: int, tmp_path: Path, capsys, monkeypatch: pytest.MonkeyPatch
) -> None:
    random = np.random.default_rng(nodes)
    truth = random.integers(3, size=25)
    votes = np.where(random.random((nodes, 25)) < 0.6, truth, random.integers(4, size=(nodes, 25)))
    scores = np.vstack([np.eye(3), np.full(3, 1 / 3)])[votes]
    options = "-f", str(faults), "--profile", profile, "--workers", "1"
    counted = certified_as_json(tmp_path, scores, truth, capsys, *options)
    monkeypatch.setattr(RepairedProtocol, "takes_most_votes", False)
    (tmp_path / "again").mkdir()
    assert certified_as_json(tmp_path / "again", scores, truth, capsys, *options) == counted


@pytest.mark.slow  # Computes certificates.
@pytest.mark.parametrize(("nodes", "faults"), [(4, 1), (7, 0), (7, 1), (7, 2)])
def test_the_baselines_lose_what_some_certain_outputs_of_liars_can_take(
    nodes: int, faults: int, tmp_path: Path, capsys
) -> None:
    random = np.random.default_rng(faults)
    truth = random.integers(3, size=40)
    by_sample = [random.dirichlet(own, nodes) for own in 0.5 + np.eye(3)[truth]]
    scores = np.array(by_sample).swapaxes(0, 1)
    found = certified_as_json(tmp_path, scores, truth, capsys, f"-f{faults}", "--profile=hardened")
    votes = scores.argmax(axis=2)
    is_right = votes == truth
    for name, given, weights in (
        ("majority voting", np.eye(3)[votes], np.ones((nodes, 40))),
        ("weighted average", scores, is_right.sum(axis=1, keepdims=True) - is_right),
    ):
        winners = []
        for liars, label in product(combinations(range(nodes), faults), range(3)):
            seen = given.copy()
            seen[[*liars]] = np.eye(3)[label]
            totals = np.einsum("ms,msc->sc", weights, seen)
            winners.append(totals == totals.max(axis=1, keepdims=True))
        possible = np.reshape(winners, (-1, 3, 40, 3)).any(axis=1)
        certified = (possible == np.eye(3)[truth]).all(axis=2)
        each = [placement["certified"] for placement in found[name]["placements"]]
        assert each == certified.mean(axis=1).tolist()
        assert found[name]["every_placement"]["certified"] == certified.all(axis=0).mean()
        differ = (possible.sum(axis=2) > 1).any(axis=0).mean() if faults else 0
        assert found[name]["every_placement"]["differ"] == differ


@pytest.mark.slow  # Computes certificates.
def test_a_hundred_models_are_certified_against_any_third_of_them(tmp_path: Path, capsys) -> None:
    scores = np.eye(2)[[[0, 1] * 10] * 99 + [[0, 0] * 10]]
    methods = certified_as_json(tmp_path, scores, [0, 1] * 10, capsys, "-f", "33")
    assert [*methods] == [
        "PoQI, hardened",
        "majority voting",
        "weighted average",
        "PoQI, synchronous",
    ]
    assert methods["PoQI, hardened"]["every_placement"]["certified"] == 0.5
    assert methods["PoQI, hardened"]["placements"] == []
    assert main(command(tmp_path, "-f", "1", "--profile", "paper")) == 3
    assert "at most 16 models" in capsys.readouterr().out


def test_a_sample_that_a_lie_leaves_undecided_is_not_certified() -> None:
    votes = {"ann": ["dog", "cat"], "bob": ["dog", "cat"], "joe": ["dog", None]}
    result = poqi.certify(votes | {"eve": ["dog", None]}, ["dog", "cat"])
    assert (result.certified.tolist(), result.breakable.tolist()) == ([True, False], [False] * 2)
    assert "50.0% of 2 samples get the right label" in repr(result)


@pytest.mark.slow
def test_a_certificate_for_fewer_faults_than_the_default_says_so() -> None:
    seven = poqi.certify([["dog", "cat"]] * 7, ["dog", "cat"])
    assert (
        repr(seven).splitlines()[0].endswith("That is in a vote with faults=1; by default, f is 2.")
    )


@pytest.fixture
def estimates(monkeypatch: pytest.MonkeyPatch) -> None:
    """Give ``paper`` the figures of a majority as estimates, and the other profiles none."""

    def certify_profile(scenario, profile: str, attacks: str):
        if profile != "paper":
            raise QuestionError("it is too large")
        figures = certificates.measure_harm(scenario, scenario.margins.harm_of_majority)
        harm = figures.harm._replace(blocked=figures.harm.differ)
        figures = figures._replace(harm=harm)
        run = WholeRun((0,), {1: np.arange(SAMPLES) < 5}, 1)
        return figures._replace(
            undetermined="it is edited", if_named=figures, known_to_break=run.broken, run=run
        )

    monkeypatch.setattr(certificates, "certify_profile", certify_profile)
    monkeypatch.setattr(suggestion.Witnesses, "shows", lambda *_: False)


@pytest.mark.slow  # Computes certificates.
def test_estimates_are_marked_and_undetermined_in_each_output(data, estimates, capsys) -> None:
    asked = command(data, "-f", "1", "--profile", "paper")
    assert main(asked) == 3
    text = capsys.readouterr().out
    assert "\n  undetermined: these are estimates, and no bounds\n  if samples are named " in text
    assert "  network     messages in any order, also in lock-step rounds\n" in text
    assert main([*asked, "--json"]) == 3
    paper = json.loads(capsys.readouterr().out)["methods"][0]
    assert paper["run"] == {"faulty": [0], "victim": 1, "wrong_labels": 5}
    assert main(command(data, "-f", "1", "--html", str(data / "page.html"))) == 3
    page = (data / "page.html").read_text("utf-8")
    for words in "paper (estimates)", "if samples are named", "synchronous is undetermined: it is":
        assert words in page


@pytest.mark.slow_after_first
@pytest.mark.parametrize(
    ("options", "error"),
    [
        ("-f 4", "-f must be from 0 to 3, not 4"),
        ("-f -1", "-f must be from 0 to 3, not -1"),
        ("-f 1 --faulty-nodes 0,1,2,3", "every node is faulty"),
        ("-f 1 --profile experiments", "the profile experiments has no certificates"),
    ],
)
def test_a_question_without_a_certificate_is_refused(options, error, data, capsys) -> None:
    assert main(command(data, *options.split())) == 2
    assert error in capsys.readouterr().err


@pytest.mark.slow
@pytest.mark.parametrize(("most", "has_witness"), [(4, True), (3, False)])
def test_a_witness_is_offered_for_as_many_models_as_it_takes(
    most, has_witness, data, estimates, monkeypatch, capsys
) -> None:
    monkeypatch.setattr(suggestion, "MOST_SEARCHED_NODES", most)
    monkeypatch.setattr(suggestion.Witnesses, "shows", lambda *_: True)
    main(command(data, "-f", "1", "--json"))
    assert bool(json.loads(capsys.readouterr().out)["witness"]) == has_witness
