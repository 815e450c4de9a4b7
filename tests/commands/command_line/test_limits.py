"""A size beyond a limit, a full disk and a core of another release are named at once."""

import errno
import os
import re
import shlex
import shutil
import subprocess
import sys
from pathlib import Path
from random import Random

import pytest

import poqi_core
from poqi.main import main
from poqi_common.errors import CommandError

CHECK = "check -n 3 -f 1 --views 1 --property agreement --workers 1"
CERTIFY = "certify -f 1 --outputs votes.csv --profile hardened --workers 1"


@pytest.fixture(autouse=True)
def folder(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)


def write_votes(models: int, names: list[str]) -> None:
    random = Random(1)
    rows = [["id", *(f"net{number}" for number in range(models)), "label"]]
    for name in names:
        truth = random.choice(classes := ["cat", "dog", "fox"])
        said = [truth if random.random() < 0.75 else random.choice(classes) for _ in range(models)]
        rows.append([name, *said, truth])
    Path("votes.csv").write_text("".join(",".join(row) + "\n" for row in rows))


def test_a_check_of_too_many_views_leads_to_simulate(capsys) -> None:
    assert main(["check", "-n", "4", "-f", "1", "--samples", "300"]) == 2
    assert "poqi simulate" in capsys.readouterr().err


def test_a_cluster_of_too_many_nodes_is_refused(capsys) -> None:
    assert main(["cluster", "create", "lab", "--nodes", "40000"]) == 2
    assert "at most 1,000" in capsys.readouterr().err


@pytest.mark.parametrize("width", [5, 1000, 10**6])
def test_a_width_beyond_the_rows_is_refused(width: int, capsys) -> None:
    for name in "a.csv", "b.csv":
        Path(name).write_text("score\n0.1\n0.9\n0.8\n0.2\n")
    assert main(f"evaluate --outputs a.csv b.csv --schema scores=score width={width}".split()) == 2
    assert f"width={width}" in capsys.readouterr().err


@pytest.mark.parametrize("number", [errno.ENOSPC, errno.EDQUOT, errno.EFBIG])
def test_a_disk_that_takes_no_cases_is_no_mistake_of_the_user(number: int, monkeypatch) -> None:
    def fail(_: int) -> None:
        raise OSError(number, os.strerror(number))

    monkeypatch.setattr(os, "fdatasync", fail)
    assert main([*CHECK.split(), "--engine", "plain", "--save", "cases"]) == 4


@pytest.mark.slow  # Starts Python.
def test_a_core_of_another_release_is_named() -> None:
    core = Path(shutil.copytree(poqi_core.__path__[0], "mine/poqi_core"))
    for file in core.rglob("*.py"):
        text = re.sub(r"\bleader_of\b", "former_leader", file.read_text(encoding="utf-8"))
        file.write_text(re.sub(r'(__version__ = ").*"', r'\g<1>0.21.0"', text), encoding="utf-8")
    path = os.pathsep.join([str(core.parent.resolve()), *sys.path])
    for words, status in (["-m", "poqi", *CHECK.split()], 2), (["-c", "from poqi import check"], 1):
        ran = subprocess.run(
            [sys.executable, *words],
            env=os.environ | {"PYTHONPATH": path},
            capture_output=True,
            text=True,
            check=False,
        )
        assert (ran.returncode, "0.21.0" in ran.stderr.splitlines()[-1]) == (status, True)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("models", "method", "is_long"),
    [(70, "hardened", True), (70, "median", False), (7, "paper", False)],
)
def test_an_experiment_warns_before_a_long_simulation(
    models: int, method: str, is_long: bool, monkeypatch, capsys
) -> None:
    def stop(*_: object) -> None:
        raise CommandError("the runs begin")

    monkeypatch.setattr("poqi.experimenting.preparation.run_methods", stop)
    write_votes(models, [f"p{row}" for row in range(300)])
    main(f"experiment --outputs votes.csv --methods {method} --attacks adaptive --liars 2".split())
    said = capsys.readouterr().err
    assert ("the runs begin" in said, "minutes" in said) == (True, is_long)


@pytest.mark.slow
@pytest.mark.parametrize("name", ["\x1b[1mp{}\x1b[0m", "https://host/a.png?token=t{}", "p{}"])
def test_the_suggested_witness_is_found_under_any_name(name: str, capsys) -> None:
    write_votes(4, [name.format(row) for row in range(40)])
    assert main(CERTIFY.split()) == 0
    command = re.search(r"poqi (certify.*--witness.*)", capsys.readouterr().out)
    assert command is not None
    assert main(shlex.split(command[1])) in (0, 1)
    assert Path("out.itf.json").exists()
