"""Write the section "Every attack" of ``docs/results/tables.md``.

    python docs/attack_tables.py [FOLDER]

The script runs ``poqi paper tables --all``, which takes an hour, and keeps the runs in FOLDER.
The page has that command's figures with a row for each method, and without their deviations.
"""

import re
import subprocess
import sys
from collections.abc import Sequence
from pathlib import Path

PAGE = Path(__file__).parent / "results" / "tables.md"

_DATA_SETS = {"Cifar-10": "seven", "F-MNIST": "five"}
"""The title of a data set -> its number of nodes."""

_FIRST_TITLE = "**Cifar-10, seven nodes"

_Rows = Sequence[Sequence[str]]


def with_figures(page: str, printed: str) -> str:
    """Return the ``page`` with the figures that ``poqi paper tables --all`` has ``printed``."""
    tables = [
        _format(f"{name}, {nodes} nodes: accuracy in %", _accuracy(printed, name))
        for name, nodes in _DATA_SETS.items()
    ]
    title = "Cifar-10: samples in % with different labels at honest nodes"
    head, *rows = _by_attack(printed, title)
    differing = [row for row in rows if any(float(cell.split()[0]) for cell in row[1:])]
    tables.append(_format(title, [head, *differing]))
    last = "With the other attacks, all honest nodes have the same labels.\n"
    return "\n\n".join([page[: page.index(_FIRST_TITLE)].rstrip(), *tables, last])


def _read(printed: str, title: str) -> _Rows:
    """Return the cells of the table whose title begins with ``title``."""
    head, _, *rows = printed.partition(f"**{title}")[2].split("\n\n")[1].splitlines()
    lines = (re.sub(r" ± [\d.]+", "", line) for line in (head, *rows))
    return [[cell.strip() for cell in line.split("|")[1:-1]] for line in lines]


def _by_attack(printed: str, title: str) -> _Rows:
    """Return the names of the methods, and then a row for each attack and number of liars."""
    head, *rows = _read(printed, title)
    return [["", *head[2:]], *([f"{attack} {liars}", *cells] for attack, liars, *cells in rows)]


def _accuracy(printed: str, data_set: str) -> _Rows:
    names, *lines = _read(printed, "Table I:")
    honest = {line[0]: line[names.index(data_set)] for line in lines if line[1] == "here"}
    head, *rows = _by_attack(printed, f"{data_set}: accuracy")
    return [head, ["no liar", *(honest[method] for method in head[1:])], *rows]


def _format(title: str, rows: _Rows) -> str:
    """Return a table in Markdown, with ``rows`` as its columns."""
    head, *lines = zip(*rows, strict=True)
    table = (f"| {' | '.join(cells)} |" for cells in (head, ["---"] * len(head), *lines))
    return "\n".join([f"**{title}**", "", *table])


if __name__ == "__main__":
    folder = sys.argv[1] if len(sys.argv) > 1 else "poqi-tables"
    command = [sys.executable, "-m", "poqi", "paper", "tables", "--all", "--output", folder]
    output = subprocess.run(command, stdout=subprocess.PIPE, check=True, encoding="utf-8").stdout
    PAGE.write_text(with_figures(PAGE.read_text(encoding="utf-8"), output), encoding="utf-8")
