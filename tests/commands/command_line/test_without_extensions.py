"""A check, a replay and an evaluation need no extension; other commands say if one is missing."""

import subprocess
import sys
from pathlib import Path

import pytest

pytestmark = pytest.mark.slow  # Starts other programs.

EXTENSIONS = "poqi_custom", "poqi_cluster"

THE_THREE_USES = """
import sys, poqi
from poqi.main import main

for command, status in [
    ("check -n 4 -f 1 --samples 2 --network rounds --workers 1 --trace run.json", 1),
    ("check -n 3,4 -f 1 --property validity", 0),
    ((
        "simulate -n 4 -f 1 --samples 1 --network asynchronous --property agreement "
        "--runs 2 --workers 1"
        ), 3),
    ("compare --paper", 0),
    ("show run.json", 0),
    ("trace replay run.json", 0),
    ("evaluate --samples 20 --faulty-nodes 6", 0),
    ("show missing.json", 2),
]:
    assert main(command.split()) == status, command
assert poqi.check(4, 1, profile="hardened", max_seconds=0.01, workers=1).holds is None

import poqi.commands.explore, poqi.commands.show
poqi.commands.show.run = lambda _: 1 / 0
assert main(["show", "run.json"]) == 4
print(*sys.modules)
"""

OLDER_INSTALLATION = """
import sys
from pathlib import Path

later = "extensions", "ensembles"
sys.path[:] = [folder for folder in sys.path if Path(folder).name not in later]
from poqi.main import entry

entry()
"""


def test_the_three_uses_and_their_errors_load_no_extension(tmp_path) -> None:
    out = subprocess.check_output([sys.executable, "-c", THE_THREE_USES], cwd=tmp_path, text=True)
    modules = out.splitlines()[-1].split()
    assert "poqi_checker.answer" in modules
    assert [name for name in modules if name.startswith(EXTENSIONS)] == []


@pytest.mark.parametrize(
    ("command", "leftover"),
    [
        ("check mine.py", ""),
        ("check --profile hardened -n 4 -f 1 --members 0,1,2,new", ""),
        ("cluster status lab", ""),
        ("evaluate --samples 2", ""),
        ("certify -f 1", ""),
        ("cluster start lab", ""),
        # git leaves a former folder in place if it holds compiled files.
        ("cluster start lab", "poqi_cluster/admin/__pycache__"),
    ],
)
def test_an_installation_from_before_the_move_says_to_install_again(command, leftover, tmp_path):
    Path(tmp_path, leftover).mkdir(parents=True, exist_ok=True)
    Path(tmp_path, "mine.py").write_text("from poqi import Protocol\n")
    program = [sys.executable, "-c", OLDER_INSTALLATION, *command.split()]
    ran = subprocess.run(program, cwd=tmp_path, capture_output=True, text=True)
    assert ran.returncode == 2, ran.stderr
    assert "install again, in your clone of PoQI: pip install -e ." in " ".join(ran.stderr.split())
