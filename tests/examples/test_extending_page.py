"""The code in ``docs/guide/extending.md`` runs, and prints what the page shows."""

import re
import subprocess
import sys
from pathlib import Path

ROOT = Path(__file__).parent.parent.parent
PAGE = (ROOT / "docs" / "guide" / "extending.md").read_text(encoding="utf-8")
BLOCKS = re.findall(r"^```(\w+)\n(.*?)^```$", PAGE, re.DOTALL | re.MULTILINE)


def code() -> str:
    """Return all Python code of the page as one program.

    A block that begins with spaces adds methods to the class in the block before.
    """
    text = ""
    for kind, block in BLOCKS:
        if kind == "python":
            text += block if block.startswith(" ") else f"\n\n{block}"
            text += "\n"
    return text


def test_the_code_of_the_page_prints_what_the_page_says(tmp_path: Path) -> None:
    program = tmp_path / "election.py"
    program.write_text(code(), encoding="utf-8")
    ran = subprocess.run(
        [sys.executable, str(program)],
        cwd=tmp_path,
        env={"PYTHONPATH": str(ROOT)},
        capture_output=True,
        text=True,
    )
    assert ran.stderr == ""
    shown = "".join(block for kind, block in BLOCKS if kind == "text")
    pattern = ".*".join(map(re.escape, re.split(r"^\.\.\.\n", shown, flags=re.M)))
    assert re.fullmatch(pattern, ran.stdout, re.S), ran.stdout


def test_the_code_of_the_page_keeps_to_the_types(tmp_path: Path) -> None:
    program = tmp_path / "election.py"
    program.write_text(code(), encoding="utf-8")
    ran = subprocess.run(
        [sys.executable, "-m", "mypy", "--strict", "--cache-dir", str(tmp_path), str(program)],
        cwd=ROOT,
        capture_output=True,
        text=True,
    )
    assert ran.returncode == 0, ran.stdout
