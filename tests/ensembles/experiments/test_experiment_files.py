"""The table and the figure of an experiment, and the command that writes them."""

import csv
import json
import pickle
import re
import sys
from functools import partial
from pathlib import Path
from xml.etree import ElementTree

import numpy as np
import pytest

import poqi
from poqi.commands import experiment as command
from poqi.main import main

ROOT = Path(__file__).parents[3]
ODD = r"=[a] $x$ 5% & #_{b} \input <i>|--"

RULES = """
print("loading")

def surest(scores):
    print("deciding")
    return scores.max(axis=0).argmax(axis=-1)

contrary = lambda scores, liars: -scores[liars]

def broken(scores):
    return scores.top
"""


@pytest.fixture
def found(experiment) -> poqi.Experiment:
    methods = {"_majority": "majority", ODD: "mean"}
    return experiment(methods=methods, attacks={"*\nx": "random", "b": "adaptive"}, liars=[1, 0])


def test_names_stay_text_in_every_table(found: poqi.Experiment, tmp_path: Path) -> None:
    for ending in "md", "tex":
        found.save(tmp_path / f"table.{ending}")
    with pytest.warns(UserWarning, match="formula"):
        found.save(tmp_path / "table.csv")
    markdown, latex = ((tmp_path / name).read_text("utf-8") for name in ("table.md", "table.tex"))
    assert r"=\[a\] \$x\$ 5% \& #\_{b} \\input \<i\>\|--" in markdown
    assert r"={[}a] \$x\$ 5\% \& \#\_\{b\} \textbackslash{}input" in latex
    assert r"\textbar{}-{}-" in latex
    assert re.search(r"\{\*\} x, 1 liar: .*\n\\_majority & ", latex)
    assert latex.isascii()
    assert re.findall(r"^\\(\w+)rule$", latex, re.M) == ["top", *["mid"] * 4, "bottom"] * 2
    rows = [*csv.DictReader((tmp_path / "table.csv").read_text().splitlines())]
    assert [float(row["accuracy"]) for row in rows] == [row.accuracy for row in found.rows]
    assert (rows[1]["method"], rows[1]["certified"]) == (f"'{ODD}", "")


def test_the_printed_table_is_in_per_cent_and_rounds_a_bound_down(found: poqi.Experiment) -> None:
    row = found.rows[0]._replace(
        accuracy=2 / 3, low=0.5, high=0.75, differ=0.1, certified=2 / 3, p_value=0.0009
    )
    row = row._replace(no_label=0.2)
    other = row._replace(faulty_nodes="eve", p_value=0.001)
    lines = repr(poqi.Experiment((row, other), found.nodes, 30, 1, {})).splitlines()[-15:]
    assert lines[11].split()[-5:] == ["66.67", "50.00–75.00", "20.00", "10.00", "66.66"]
    assert lines[3].split()[-1] == "<0.001"
    assert (lines[5], lines[6].split()[-1]) == ("* x, 1 liar: eve", "0.001")
    assert repr(pickle.loads(pickle.dumps(found))) == repr(found)


@pytest.mark.slow  # Draws pictures.
def test_the_figure_has_a_panel_for_each_attack_and_dashed_bounds(found: poqi.Experiment) -> None:
    figure = found.figure()
    assert [axes.get_title() for axes in figure.axes] == ["* x", "b"]
    majority, bound, mean = figure.axes[1].lines
    with_liar, _, without, _ = found.rows[4:]
    assert np.round(majority.get_xdata()).tolist() == [0, 1]
    assert [*majority.get_ydata()] == [100 * without.accuracy, 100 * with_liar.accuracy]
    assert [*bound.get_ydata()] == [100 * without.certified, 100 * with_liar.certified]
    assert [line.get_linestyle() for line in (majority, bound, mean)] == ["-", "--", "-"]
    assert majority.get_marker() == bound.get_marker() != mean.get_marker()
    page = found._repr_html_()
    picture = ElementTree.fromstring(page[: page.index("</svg>") + len("</svg>")])
    assert {"_majority", ODD, "certified bound"} <= {*picture.itertext()}
    assert "<i>" not in page
    assert found._repr_png_().startswith(b"\x89PNG")


def test_without_matplotlib_there_is_the_table_and_advice(found, tmp_path, monkeypatch) -> None:
    monkeypatch.setitem(sys.modules, "matplotlib", None)
    with pytest.raises(ValueError, match='pip install "matplotlib'):
        found.save(tmp_path / "figure.pdf")
    with pytest.raises(ModuleNotFoundError, match='pip install "matplotlib'):
        found.figure()
    assert "<table" in found._repr_html_()
    assert found._repr_png_() is None


@pytest.fixture
def asked(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> list[str]:
    monkeypatch.chdir(tmp_path)
    Path("my,rules.py").write_text(RULES)
    return ["experiment", "--samples", "30", "--workers", "1", "--store", "runs"]


@pytest.mark.slow  # Runs experiments.
@pytest.mark.filterwarnings("ignore:2 of 4 models are faulty")
def test_the_command_has_the_rows_of_the_function(asked: list[str], capsys) -> None:
    options = (
        "--nodes res*,vgg* --methods mean,experiments,decide=obey,median my,rules.py:surest --json"
    )
    options += " --attacks my,rules.py:contrary --liars 0,1 [0,2] vgg11,1"
    assert main([*asked, *options.split()]) == 0
    printed = capsys.readouterr()
    assert printed.err.count("loading") == 1
    found = poqi.experiment(
        methods=["mean", "experiments,decide=obey", "median", "my,rules.py:surest"],
        attacks={"contrary": "my,rules.py:contrary"},
        liars=[0, 1, [0, 2], [1, 2]],
        samples=30,
        nodes=["res*", "vgg*"],
        store="other",
        workers=1,
    )
    assert any("2 of 4 models are faulty" in said for said in json.loads(printed.out)["warnings"])
    assert "2 of 4 models are faulty" in printed.err
    assert json.loads(printed.out)["rows"] == [row._asdict() for row in found.rows]
    assert found.rows[3].method == "surest"


@pytest.mark.slow  # Draws pictures.
def test_the_command_writes_each_format_and_replaces_only_its_own(asked, capsys) -> None:
    files = [f"out.{ending}" for ending in ("csv", "json", "md", "tex", "pdf", "svg", "png")]
    arguments = [*asked, "--methods", "majority", "--attacks", "adaptive", "--save", *files]
    assert main(arguments) == 0
    assert "certified" in capsys.readouterr().out
    first = [Path(file).read_bytes() for file in files]
    assert first[4].startswith(b"%PDF")
    assert b"Type3" not in first[4]
    assert main(arguments) == 0
    assert [Path(file).read_bytes() for file in files] == first
    Path("out.tex").write_text("my paper")
    assert main(arguments) == 2
    assert Path("out.tex").read_text() == "my paper"


@pytest.mark.slow_after_first
@pytest.mark.parametrize(
    ("options", "expected"),
    [
        ("--save table.docx", "its name must end in .csv"),
        ("--save nowhere/table.tex", "there is no folder nowhere"),
        ("--methods my,rules.py:none", "my,rules.py has no function or class none"),
        ("--methods my,rules.py:broken", "the method broken raised AttributeError"),
        ("--liars 7", "from 0 to 6, not 7"),
        ("-f 7", "-f must be from 0 to 6, not 7"),
        ("--attacks random,adaptiv", "there is no attack 'adaptiv'"),
    ],
)
def test_misuse_is_told_before_any_run(options: str, expected: str, asked, capsys) -> None:
    assert main([*asked, *options.split()]) == 2
    assert expected in capsys.readouterr().err
    assert not Path("runs").exists()


def test_ctrl_c_says_how_to_go_on(asked, capsys, monkeypatch) -> None:
    def interrupted(*_):
        raise KeyboardInterrupt

    monkeypatch.setattr(command, "conduct_experiment", interrupted)
    assert main(asked) == 130
    assert "the same command goes on" in capsys.readouterr().err


GUIDE = (ROOT / "docs" / "guide" / "experiments.md").read_text("utf-8")
EXAMPLES = re.findall(r"^```python\n(.*?)^```$", GUIDE, re.M | re.S)


@pytest.mark.slow  # Runs experiments.
@pytest.mark.filterwarnings("ignore:the true labels of the first")
def test_the_examples_of_the_guide_run(tmp_path: Path, monkeypatch) -> None:
    monkeypatch.setattr(poqi, "experiment", partial(poqi.experiment, samples=10))
    monkeypatch.chdir(tmp_path)
    exec("\n".join(EXAMPLES), {})
    assert {"table.tex", "figure.pdf"} <= {file.name for file in tmp_path.iterdir()}


@pytest.mark.slow  # Runs experiments.
def test_the_first_example_of_the_guide_prints_what_it_shows(tmp_path, monkeypatch, capsys) -> None:
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("COLUMNS", "80")
    exec(EXAMPLES[0], names := {})
    shown = re.findall(r"^```text\n\.\.\.\n(.*?)^```$", GUIDE, re.M | re.S)[0]
    assert capsys.readouterr().out.endswith(shown)
    names["found"].save("figure.svg")
    words, published = (
        re.findall("<text[^>]*>([^<]*)<", file.read_text("utf-8"))
        for file in (Path("figure.svg"), ROOT / "docs" / "experiment.svg")
    )
    assert words == published


@pytest.mark.slow  # Runs experiments.
def test_the_guides_example_of_seeds_and_sizes_prints_what_it_shows(monkeypatch, capsys) -> None:
    monkeypatch.setenv("COLUMNS", "80")
    section = GUIDE.partition("## Seeds and sizes")[2]
    command, shown = re.findall(r"^```\w+\n(.*?)^```$", section, re.M | re.S)[:2]
    assert main([*command.replace("\\", "").split()[1:], "--workers", "1"]) == 0
    assert shown.strip(".\n") in capsys.readouterr().out
