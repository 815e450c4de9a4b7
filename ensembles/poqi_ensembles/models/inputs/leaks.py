"""Columns of a table that would give the true labels away, and so are not among the inputs.

A *copy* spells the true labels: as they are, or by other names or codes of the classes.  A question
also has one label, and may be the only question that has it, but is not a name of that label.
"""

import re
from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence
from math import lgamma, log
from typing import NamedTuple

from poqi_common.words import listed
from poqi_ensembles.formats.cells import is_number_or_missing
from poqi_ensembles.kinds.classes.numbering import is_sentence
from poqi_ensembles.models.inputs.needs import ColumnNeeds
from poqi_ensembles.reading.doubts import Doubt, Topic
from poqi_ensembles.reading.names import (
    ANSWERS,
    TRUE_ROLES,
    called_true,
    has_answers,
    names_samples,
    role_by_name,
    words_of,
)
from poqi_runner.errors import DataError, setting

_REPEATED = 0.1
"""Share of the rows that must repeat a label before a one-to-one match means anything.

If all labels differ, as the answers to questions do, every column of different texts matches them.
"""

_NEARLY_ALL = 0.9

_WORD = re.compile(r"\w+")

_BINARY = ("yes", "no", "true", "false", "y", "n")

_MOST_LISTED = 12
"""Number of columns up to which an error spells out the option that names them."""

_ORDERS = 500
"""Number of ways to order the true labels from which no column matches them by chance."""


class Leaks(NamedTuple):
    """What becomes of the columns that seem to give the true labels away.

    Attributes:
        withheld: those that reach only the models that name them.
    """

    withheld: tuple[str, ...] = ()
    warnings: tuple[str, ...] = ()


def leaks_among(
    columns: Mapping[str, Iterable[str]],
    truth: Sequence[str],
    truth_column: str,
    classes: Sequence[str],
    needs: ColumnNeeds,
) -> Leaks:
    """Find the columns that give the true labels away.  One column always remains as the input.

    Args:
        columns: the columns that would be the inputs, as texts; an empty cell is "".
        truth: the true label of each row; empty if they are unknown.
        truth_column: the name of the column with these; "" if there is none.
        classes: the names of the classes; empty if they are unknown.
        needs: what the models state about their inputs.

    Raises:
        DataError: a column can be a feature or the true labels, and a model would get it.
    """
    if len(columns) < 2:
        return Leaks()
    names = {*map(_spelled, classes)}
    of_classes = [name for name, cells in columns.items() if _has_only(cells, names)]
    suspected = _suspects(columns, truth, truth_column, of_classes)
    rest = [name for name in columns if name not in suspected]
    has_one_text = len(rest) == 1 and not all(map(is_number_or_missing, columns[rest[0]]))
    fitted = needs.fitted(columns)
    stated = {*fitted, *needs.prompted(columns)}
    takes_all = len(columns) in needs.widths
    withheld, doubtful = [], []
    for name in suspected:
        if name not in stated and _is_called_a_label(name if truth else suspected[0]):
            is_sure = True
        elif truth:
            is_sure = _is_kin(name, truth_column) or _is_surely_a_copy(
                columns[name], truth, is_likely=has_one_text or name in of_classes
            )
        else:
            is_sure = (
                has_one_text and name not in fitted and not _are_generic(columns[suspected[0]])
            )
        if takes_all:
            if truth and is_sure:
                raise DataError(describe_leak(f"a model takes all columns, also {name!r}"))
        elif is_sure or (name not in stated and len(rest) in needs.widths):
            withheld.append(name)
        elif name not in stated:
            doubtful.append(name)
    if doubtful and needs.has_whole_rows(columns):
        raise DataError(_question_about(doubtful, [*columns], has_truth=bool(truth)))
    warnings = []
    if unseen := [name for name in withheld if name not in stated]:
        advice = (
            f"to send it, name all inputs with {setting('usecols')}"
            if truth
            else f"to measure accuracy, use {setting('label_col', unseen[0])}"
        )
        warnings.append(
            f"no model gets {listed(unseen)}, which gives the true labels away; {advice}"
        )
    if truth and (seen := [name for name in suspected if name not in (*withheld, *doubtful)]):
        warnings.append(f"the models take {listed(seen)}, which maps onto the true labels")
    # Beside known labels, a column of 0 and 1, or of yes and no, is an ordinary feature.
    are_features = bool(truth) and _are_generic(names)
    is_counted = takes_all or len(rest) in needs.widths
    if needs.has_whole_rows(columns) and len(rest) > 1 and not is_counted:
        unstated = {name: columns[name] for name in rest if name not in stated}
        warnings += _doubts_about(unstated, [] if are_features else of_classes, truth)
    return Leaks((*withheld,), (*warnings,))


def describe_leak(way: str) -> str:
    """Say by which ``way`` the true labels may reach a model, and what settles that."""
    return (
        f"{way}, which may give the true labels away; keep that from the models, or if it is an "
        f"input, name all inputs with {setting('usecols')}"
    )


def _suspects(
    columns: Mapping[str, Iterable[str]],
    truth: Sequence[str],
    truth_column: str,
    of_classes: list[str],
) -> list[str]:
    """Return the columns that match the true labels, or without these, that have only classes."""
    if truth:
        found = _copies_among(columns, truth, truth_column, of_classes)
    else:
        found = _copies_of_classes(columns, of_classes)
    if len(found) == len(columns):
        found = [name for name in found if name in of_classes or _is_kin(name, truth_column)]
    return [] if len(found) == len(columns) else found


def _copies_among(
    columns: Mapping[str, Iterable[str]],
    truth: Sequence[str],
    truth_column: str,
    of_classes: list[str],
) -> list[str]:
    """Return the columns that spell the true labels."""
    likely = [name for name in columns if name in of_classes or _is_kin(name, truth_column)]
    matching = [
        name
        for name, cells in columns.items()
        if _is_one_to_one(cells, truth, is_likely=name in likely)
    ]
    others = [cells for name, cells in columns.items() if name not in matching]
    return [
        name
        for name in matching
        if name in likely
        or _is_spelled_as(columns[name], truth)
        or not _has_questions(name, columns[name], others, truth)
    ]


def _is_spelled_as(cells: Iterable[str], truth: Sequence[str]) -> bool:
    pairs = zip(map(_spelled, cells), map(_spelled, truth), strict=True)
    return all(cell == label for cell, label in pairs if cell and label)


def _has_questions(
    name: str, cells: Iterable[str], others: Sequence[Iterable[str]], truth: Sequence[str]
) -> bool:
    """Return whether a column that matches the true labels is what the models are asked.

    Names of classes stand beside ``others`` that tell the classes apart.
    """
    if names_samples(name) and role_by_name(name) is None:  # Such as "question" or "prompt"
        return True
    texts = {*map(_spelled, cells)} - {""}
    if 2 * sum(text.endswith("?") for text in texts) > len(texts):
        return True
    if 2 * sum(map(is_sentence, texts)) > len(texts):  # A seed tells only repetitions apart.
        others = [own for own in others if len({*filter(str.isdecimal, own)}) < len(truth)]
    labels_of: defaultdict[tuple[str, ...], Counter[str]] = defaultdict(Counter)
    for label, *row in zip(truth, *others, strict=True):
        labels_of[(*row,)][label] += 1
    answerable = sum(max(labels.values()) for labels in labels_of.values())
    return 2 * answerable <= len(truth)


def _is_surely_a_copy(cells: Iterable[str], truth: Sequence[str], *, is_likely: bool) -> bool:
    """Return whether a column that maps one to one onto the true labels cannot be an input.

    ``is_likely`` is True if it has only classes, or if a single column of texts remains.
    """
    pairs = Counter(zip(map(_spelled, cells), map(_spelled, truth), strict=True))
    pairs = Counter({pair: rows for pair, rows in pairs.items() if all(pair)})
    are_words = not _are_generic(cell for cell, _ in pairs)
    if are_words and all(cell == label for cell, label in pairs):
        return True
    if 2 * len(pairs) > pairs.total():  # Questions that occur twice have the same answer twice.
        return False
    orders = lgamma(pairs.total() + 1) - sum(lgamma(rows + 1) for rows in pairs.values())
    return (are_words and is_likely) or orders > log(_ORDERS)


def _are_generic(cells: Iterable[str]) -> bool:
    """Return whether values, such as yes and no, are as usual in features as in labels."""
    return all(cell.isdecimal() or _spelled(cell) in _BINARY for cell in cells if cell)


def _question_about(doubtful: list[str], columns: list[str], *, has_truth: bool) -> str:
    others = [name for name in columns if name not in doubtful]
    if has_truth:
        sign, otherwise = "maps one to one onto the true labels", _usecols(others)
    else:
        sign, otherwise = "has only the classes", setting("label_col", doubtful[0])
    return (
        f"the column {listed(doubtful[:1])} {sign}, and can be an input or give the true labels "
        f"away; if it is an input, use {_usecols(columns)}, and otherwise {otherwise}"
    )


def _usecols(names: list[str]) -> str:
    return setting("usecols", names if len(names) <= _MOST_LISTED else None)


def _doubts_about(
    inputs: Mapping[str, Iterable[str]], of_classes: list[str], truth: Sequence[str]
) -> Iterator[str]:
    """Name the inputs that look like true labels; doubt them if their cells also speak for that.

    A name alone shows nothing: a judge is asked about an ``answer``, and ``right`` has a ``left``.
    """
    for name, cells in inputs.items():
        if name in of_classes or called_true([name]):
            cause = describe_leak(f"the inputs include {name!r}")
            is_doubt = truth and (name in of_classes or _states_labels(cells, truth))
            yield Doubt(cause, topic=Topic.ANSWERS) if is_doubt else cause


def _states_labels(cells: Iterable[str], truth: Sequence[str]) -> bool:
    """Return whether the cells have their rows' true labels among their words, in nearly all rows.

    Each class counts alike, as a cell can equal a frequent one by chance.  An array has no words.
    """
    rows = Counter(truth)
    pairs = ((cell, label) for cell, label in zip(cells, truth, strict=True) if cell[:1] != "[")
    stated = sum(1 / rows[label] for cell, label in pairs if _words_in(label) in _words_in(cell))
    return stated >= _NEARLY_ALL * len(rows)


def _words_in(cell: str) -> str:
    """Return the words and numbers of a cell, each between blanks."""
    return " ".join(["", *_WORD.findall(cell.casefold()), ""])


def _copies_of_classes(columns: Mapping[str, Iterable[str]], of_classes: list[str]) -> list[str]:
    """Return a column of nothing but classes with its copies, where no column is called the truth.

    If such columns contradict each other, they may be features such as yes and no, unless one is
    called like a label.
    """
    if not of_classes:
        return []
    named = [*filter(_is_called_a_label, of_classes)]
    first = (named or of_classes)[0]
    beside = {name: cells for name, cells in columns.items() if name != first}
    found = [first, *_copies_among(beside, [*columns[first]], first, of_classes)]
    return found if {*(named or of_classes)} <= {*found} else []


def _spelled(cell: str) -> str:
    return cell.strip().casefold()


def _has_only(cells: Iterable[str], classes: set[str]) -> bool:
    return bool(classes) and any(cells) and all(_spelled(cell) in classes for cell in cells if cell)


def _is_called_a_label(name: str) -> bool:
    """Return whether a column has a name such as ``answer`` or ``gold_label``."""
    return bool(called_true([name]) or has_answers(name) or ANSWERS.search(words_of(name)))


def _is_kin(name: str, truth_column: str) -> bool:
    """Return whether a column is called like true labels, as ``label_text`` beside ``label``."""
    words = {*words_of(truth_column).split()}
    return role_by_name(name) in TRUE_ROLES or (bool(words) and words < {*words_of(name).split()})


def _is_one_to_one(cells: Iterable[str], truth: Sequence[str], *, is_likely: bool) -> bool:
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
