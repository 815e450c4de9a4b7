"""Columns of a table that would give the true labels away, and so are not among the inputs."""

from collections.abc import Iterable, Mapping, Sequence
from typing import NamedTuple

from poqi_common.words import listed
from poqi_runner.errors import setting
from poqi_runner.reading.names import TRUE_ROLES, called_true, role_by_name, words_of

_REPEATED = 0.1
"""Share of the rows that must repeat a label before a one-to-one match means anything.

If all labels differ, as the answers to questions do, every column of different texts matches them.
"""

_BINARY = ("yes", "no", "true", "false")


class Leaks(NamedTuple):
    """Columns that are withheld from the models, and what the user should know about them."""

    withheld: tuple[str, ...] = ()
    warnings: tuple[str, ...] = ()


def leaks_among(
    columns: Mapping[str, Iterable[str]],
    truth: Sequence[str],
    truth_column: str,
    classes: Sequence[str],
) -> Leaks:
    """Find the columns that give the true labels away.  One column always remains as the input.

    Args:
        columns: the columns that would be the inputs, as texts; an empty cell is "".
        truth: the true label of each row; empty if they are unknown.
        truth_column: the name of the column with these; "" if there is none.
        classes: the names of the classes; empty if they are unknown.
    """
    if len(columns) < 2:
        return Leaks()
    names = {*map(_spelled, classes)}
    of_classes = [name for name, cells in columns.items() if _has_only(cells, names)]
    if truth:
        found = [
            name
            for name, cells in columns.items()
            if _is_copy(cells, truth, is_likely=name in of_classes or _is_kin(name, truth_column))
        ]
        advice = f"to send it, name all inputs with {setting('usecols')}"
    else:
        found = _copies_of_classes(columns, of_classes)
        advice = f"to measure accuracy, use {setting('label_col', found[0] if found else '')}"
    if len(found) == len(columns):
        found = [name for name in found if name in of_classes or _is_kin(name, truth_column)]
    if len(found) == len(columns):
        found = []
    warnings = []
    if found:
        warnings.append(
            f"no model gets {listed(found)}, which gives the true labels away; {advice}"
        )
    rest = [name for name in columns if name not in found]
    # Beside known labels, a column of 0 and 1, or of yes and no, is an ordinary feature.
    are_features = bool(truth) and all(name.isdecimal() or name in _BINARY for name in names)
    warnings += _doubts_about(rest, [] if are_features else of_classes)
    return Leaks((*found,), (*warnings,))


def _doubts_about(inputs: list[str], of_classes: list[str]) -> list[str]:
    """Warn of inputs that look like true labels, although nothing shows that they are."""
    doubtful = [name for name in inputs if name in of_classes or name in called_true([name])]
    if len(inputs) < 2 or not doubtful:
        return []
    return [
        f"the inputs include {listed(doubtful)}, which may give the true labels away; name the "
        f"inputs with {setting('usecols')}"
    ]


def _copies_of_classes(columns: Mapping[str, Iterable[str]], of_classes: list[str]) -> list[str]:
    """Return a column of nothing but classes with its copies, where no column is called the truth.

    If such columns contradict each other, they may be features such as yes and no.
    """
    if not of_classes:
        return []
    first = of_classes[0]
    labels = [*columns[first]]
    others = [
        name
        for name, cells in columns.items()
        if name != first
        if _is_copy(cells, labels, is_likely=name in of_classes or _is_kin(name, first))
    ]
    return [first, *others] if {*of_classes} <= {first, *others} else []


def _spelled(cell: str) -> str:
    return cell.strip().casefold()


def _has_only(cells: Iterable[str], classes: set[str]) -> bool:
    return bool(classes) and any(cells) and all(_spelled(cell) in classes for cell in cells if cell)


def _is_kin(name: str, truth_column: str) -> bool:
    """Return whether a column is called like true labels, as ``label_text`` beside ``label``."""
    words = {*words_of(truth_column).split()}
    return role_by_name(name) in TRUE_ROLES or (bool(words) and words < {*words_of(name).split()})


def _is_copy(cells: Iterable[str], truth: Sequence[str], *, is_likely: bool) -> bool:
    """Return whether a column maps one to one onto the true labels, and not by chance.

    ``is_likely`` is True if its name or its values already speak for that.
    """
    label_of: dict[str, str] = {}
    cell_of: dict[str, str] = {}
    rows = 0
    for cell, label in zip(map(_spelled, cells), map(_spelled, truth), strict=True):
        if not cell or not label:
            continue
        if label_of.setdefault(cell, label) != label or cell_of.setdefault(label, cell) != cell:
            return False
        rows += 1
    if not rows:
        return False
    if is_likely or all(cell == label for cell, label in label_of.items()):
        return True
    return len(label_of) > 1 and rows - len(label_of) >= _REPEATED * len(truth)
