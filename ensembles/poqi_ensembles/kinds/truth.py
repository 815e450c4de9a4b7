"""Read the true labels, in a file or beside the answers, and match them to the classes.

The label column, the sample of each row and the class of each label can all be ambiguous.  PoQI
tries every combination, and picks the one under which the models are most accurate.  The ways to
match rows to samples come from :mod:`.truth_rows`.
"""

import re
from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from functools import partial
from itertools import compress, product
from pathlib import Path
from typing import NamedTuple

import numpy as np
from numpy.typing import NDArray

from poqi_common.words import counted
from poqi_core.messages.prediction import ABSTAINS
from poqi_ensembles.errors import extend_message
from poqi_ensembles.formats.cells import as_text, has_no_number, is_missing, markers_among
from poqi_ensembles.formats.coded import text_of
from poqi_ensembles.formats.header import is_unnamed
from poqi_ensembles.formats.numpy import table_of_arrays
from poqi_ensembles.formats.table import Column, Table, column_of_text
from poqi_ensembles.kinds.checks import SAME_LABELS, SIGNIFICANT, compared_samples
from poqi_ensembles.kinds.match_key import (
    advise_on_match,
    check_repeated_ids,
    find_id_column,
    match_as_told,
)
from poqi_ensembles.kinds.missing_marks import (
    MarkedLabelsError,
    advise_on_marks,
    doubts_about_marks,
    doubts_about_unused_labels,
    find_marks,
)
from poqi_ensembles.kinds.output_samples import OutputSamples, RowMatch
from poqi_ensembles.kinds.truth_doubts import doubts_about_unmatched_ids
from poqi_ensembles.kinds.truth_rows import (
    are_shuffled_numbers,
    count_unmet_rows,
    match_given_rows,
    ways_to_match_rows,
)
from poqi_ensembles.reading.align import SampleAxis, column_beside
from poqi_ensembles.reading.answers import ModelAnswers
from poqi_ensembles.reading.doubts import Doubt, Topic, about_labels
from poqi_ensembles.reading.files import GivenFiles, how_to_name_labels, no_true_column
from poqi_ensembles.reading.label_match import LabelMatch, LabelSource, MatchedBy
from poqi_ensembles.reading.names import (
    TRUE_ROLES,
    ColumnRole,
    called_true,
    names_samples,
    role_by_name,
)
from poqi_ensembles.reading.paths import fields_at, path_of
from poqi_ensembles.reading.request import ReadRequest
from poqi_ensembles.reading.schema import Schema
from poqi_ensembles.reading.spelling import (
    are_consecutive_in_any_order,
    classes_of_labels,
)
from poqi_runner.arrays import AnyArray
from poqi_runner.errors import DataError, setting
from poqi_runner.votes import NodeAnswers, SparseVotes

type LabelNumbers = NDArray[np.int64]

type TextReader = Callable[[LabelNumbers, Sequence[str]], tuple[LabelNumbers, LabelNumbers]]
"""Function ``(samples, true texts)`` -> the classes that each model and these texts state."""


class TrueLabels(NamedTuple):
    """True labels from a file.

    Attributes:
        values: the number of the true class of each sample, or -1 if it is unknown; int64, shape
            (samples,).  True numbers, tags and masks have the form of one model's answers.
        column: the name of the column with the labels.
        never_predicted: true labels that no model ever gives.  They are numbered after the models'
            classes: with 3 classes, the first gets the number 3.
        meaning: how the labels were converted to ``values``; empty if they name or number the
            classes as the models do.
        without_output: the number of further true labels, whose samples are in no output.
        match: how the labels have met the samples; None if a stored result lacks it.
        has_row: whether each sample has met a row; None if all have.
        other_order: the advice to match by position, if row numbers may have passed for ids.
    """

    path: Path
    values: LabelNumbers
    column: str = ""
    never_predicted: tuple[str, ...] = ()
    meaning: str = ""
    without_output: int = 0
    match: LabelMatch | None = None
    has_row: NDArray[np.bool_] | None = None
    other_order: str = ""

    @property
    def is_counted_from_1(self) -> bool:
        """True if each of ``values`` is its label minus 1."""
        return self.meaning == _FROM_1

    def describe_renumbering(self, classes: int) -> str:
        """Say how the labels were converted to so many ``classes``; "" if they were not."""
        if self.is_counted_from_1:
            return f"the true labels 1 to {classes} are taken as the classes 0 to {classes - 1}"
        by_alphabet = f"the true labels, in alphabetical order, are the classes 0 to {classes - 1}"
        return by_alphabet if self.meaning == _BY_ALPHABET else ""

    def first(self, samples: int) -> TrueLabels:
        """Return the labels of the first ``samples`` samples."""
        has_row = None if self.has_row is None else self.has_row[:samples]
        matched = samples if has_row is None else int(np.count_nonzero(has_row))
        match = self.match and self.match._replace(matched=matched, samples=samples)
        return self._replace(values=self.values[:samples], match=match, has_row=has_row)


class _Interpretation(NamedTuple):
    """One way to interpret a table of true labels.

    Attributes:
        column: the column with the labels.
        way: how rows are matched to samples.
        meaning: how labels are matched to classes, such as ``counted from 1``; empty if the labels
            are the names or numbers of the classes.
    """

    column: str
    way: RowMatch
    meaning: str

    def describe(self) -> str:
        """Return a phrase for an error, such as ``label by id, counted from 1``."""
        return f"{self.column} {self.way.summarize(None, ()).describe_way()}{self.meaning}".strip()


_BY_ALPHABET = ", classes in the order of the alphabet"
"""Phrase that marks an interpretation as a guess: classes are numbered in alphabetical order.

A guess is accepted only if it makes the models better than chance.  Errors show the phrase.
"""

_FROM_1 = ", counted from 1"
"""Phrase for labels from 1 to the number of classes, which are lowered by 1."""

_AS_SCORES, _AS_NUMBER = "column k of the scores", "the class that is called k"
"""Phrases for what column k of unnamed one-hot rows can stand for."""


class TruthSearch(NamedTuple):
    """Places in which the true labels can be.

    Attributes:
        schema: the first schema, which can name their column.
        find: looks for a column or file that nobody has named; None if none may be taken.
        models: the usable models, whose tables can have such a column.
        total: the number of samples in the files, of which ``axis`` may have only the first.
        used: name of each column -> the key of the schema that uses it; "" if none does.
    """

    files: GivenFiles
    request: ReadRequest
    schema: Schema
    find: TruthFinder | None
    models: Sequence[ModelAnswers]
    axis: SampleAxis
    total: int
    used: Mapping[str, str]

    def named_column(self) -> str | None:
        """Return the column that the user names, or else one that is called like the truth."""
        unused = [name for name, key in self.used.items() if not key and self.find]
        return self.schema.truth or next(iter(called_true(unused)), None)

    @property
    def outputs(self) -> OutputSamples:
        """The samples to which the true answers are matched."""
        dialect = self.schema.dialect
        return OutputSamples(self.files, self.models, self.axis, self.total, self.used, dialect)

    def match_beside(self, column: str) -> LabelMatch:
        """Return the match of true answers that are in a column of the models' tables."""
        path, *others = {model.path for model in self.models}
        name, size = str(path) if path and not others else None, self.axis.size
        return LabelMatch(
            LabelSource.OUTPUTS, name, (column,), MatchedBy.SAME_ROW, matched=size, samples=size
        )


class Known(NamedTuple):
    """What the models say, with which the true labels must fit.

    Attributes:
        classes: the names of the classes; empty if they have none.
        size: the number of classes.
        ordered: True if class numbers have a meaning, because most models share one order.
        are_votes: True if the models give no scores, so that a true label can be new.
        are_texts: True if their texts are still unread, so that every true label is new.
        compared: the positions of some samples.
        answers: the classes that some models give for these samples; shape (models, samples).
        votes: the classes that they give for all samples that are read.
        read_texts: reads some of the unread texts, for which ``votes`` has no rows.
        one_hot_column: what column k of unnamed one-hot rows stands for beside scores.
    """

    classes: tuple[str, ...] = ()
    size: int = 0
    ordered: bool = True
    are_votes: bool = False
    are_texts: bool = False
    compared: LabelNumbers = np.zeros(1, np.int64)
    answers: LabelNumbers = np.full((1, 1), -1)
    votes: LabelNumbers = np.full((1, 1), -1)
    read_texts: TextReader | None = None
    one_hot_column: str = _AS_SCORES

    @classmethod
    def of(cls, answers: NodeAnswers, count: int, ordered: bool, *, are_votes: bool) -> Known:
        """Take some of the answers."""
        votes, compared = answers.votes, compared_samples(answers.votes.shape[1])
        if isinstance(votes, SparseVotes):  # One vote for each sample stands for all.
            some = np.full((1, votes.shape[1]), -1)
            some[0, votes.sample] = votes.label
            votes = some
        names = tuple(map(text_of, answers.classes))
        return cls(names, count, ordered, are_votes, False, compared, votes[:, compared], votes)

    def accuracy(self, labels: LabelNumbers) -> NDArray[np.float64]:
        """Return for each model the share of its answers that equal the known ``labels``."""
        counts = (self.answers >= 0) & (labels[self.compared] >= 0)
        right = (counts & (self.answers == labels[self.compared])).sum(axis=1)
        return np.asarray(right / np.maximum(counts.sum(axis=1), 1))

    def find_marks(self, cells: AnyArray) -> list[str]:
        """Return the true labels that may mean "no label"; unread texts can state any number."""
        if self.are_texts:
            return []
        numbers = np.unique(self.votes).tolist() if self.are_votes and not self.classes else None
        classes = self.classes or (str(one) for one in numbers or range(self.size) if one >= 0)
        return find_marks({*cells.tolist()}, classes)


type TruthFinder = Callable[[TruthSearch, Known], TrueLabels | None]
"""Function that guesses where the true labels are, and returns them."""


def true_labels(search: TruthSearch, known: Known) -> TrueLabels | None:
    """Return the true labels that the user gives, or that are found; None if there are none.

    Raises:
        DataError: the labels do not fit the samples or the classes, or files have different ones.
    """
    given, column = search.request.truth, search.schema.truth
    found: TrueLabels | None
    if given is False:
        return None
    if isinstance(given, Sequence):
        return _choose_one_hot_reading(partial(_given_labels, given), search, known)
    if search.files.truth is not None:
        try:
            found = labels_in(search.files.truth, search, known, column)
        except DataError as error:
            if search.files.is_truth_sure or search.request.match_by:
                raise
            # The file may be that of a model, which must not be able to stop the vote.
            search.files.leave_out(search.files.truth.path, str(error))
            return None
        if not search.files.is_truth_sure:
            place = search.files.truth.place
            search.files.warnings.append(
                f"{place} has only labels, which are used as the true labels"
            )
        return found
    if column is not None:
        name = next(
            (
                one.column.name
                for t in search.files.tables[:3]
                for one in fields_at(t, column, Schema())
            ),
            column,
        )
        if found := labels_in_column(name, column, search, known, is_doubtful=False):
            return found
    if search.find and (found := search.find(search, known)):
        return found
    if column is not None:
        is_lost_file = Path(column).suffix and not Path(column).exists()
        raise DataError(
            f"{setting('truth', column)}: {search.files.tables[0].path} has no such column"
            + (", and there is no such file" if is_lost_file else "")
        )
    return None


def _given_labels(given: Sequence[object], search: TruthSearch, known: Known) -> TrueLabels:
    """Match true labels from Python to the samples and the classes.

    Raises:
        DataError: they do not fit.
    """
    path, texts = Path("truth"), [*map(text_of, given)]
    if width := search.request.truth_width:
        marked = np.array(given, np.int64)
        if _are_columns_of_scores(marked, width, known):
            texts = _name_columns(marked, known).tolist()
    known = known._replace(are_votes=bool(known.classes) or known.are_votes)
    keys = search.request.truth_keys
    lead_of = partial(_lead_over_position, texts, search.schema, known)
    way = match_given_rows(texts, keys, search.outputs, lead_of)
    rows = way.rows
    cells = column_of_text(texts)
    cells = np.where(np.isin(cells, search.schema.missing), "", cells)
    if numbers := _given_numbers(cells.tolist(), known):
        meaning, values = numbers
        search.files.warnings += doubts_about_marks(path, known.find_marks(cells))
        labels = TrueLabels(path, np.where(rows < 0, ABSTAINS, values[rows]), meaning=meaning)
    else:
        table = Table(path, (Column("truth", column_of_text(texts)),))
        labels = _choose_labels(table, _candidates(table, None, known), [way], search, known)
    labels = labels._replace(match=way.summarize(None, ()), has_row=rows >= 0, other_order="")
    if way.by is MatchedBy.POSITION or keys is None:
        return labels
    is_given = _with_blanks(column_of_text(texts), search.schema, known) != ""
    unmet = {*compress(keys.texts, is_given)} - {keys.texts[row] for row in rows[rows >= 0]}
    count = search.outputs.count_without_output([(key,) for key in unmet], len(rows))
    return labels._replace(without_output=count)


def _given_numbers(texts: Sequence[str], known: Known) -> tuple[str, LabelNumbers] | None:
    """Return the meaning and the classes of labels from Python, if they number unnamed classes."""
    if known.classes or known.are_texts or not "".join(texts).isdecimal():
        return None
    values = np.array([int(text or ABSTAINS) for text in texts])
    is_given = values != ABSTAINS
    # Unlike those in a file, these numbers may have classes that no model scores.
    found = _meaning_of_numbers(values[is_given], known, is_open=known.are_votes)
    meaning, values[is_given] = found or ("", values[is_given])
    return meaning, values


def _lead_over_position(
    texts: Sequence[str], schema: Schema, known: Known, samples: LabelNumbers, rows: LabelNumbers
) -> float:
    """Return the :func:`_lead` of the labels in ``rows`` over those in the rows ``samples``."""
    read = np.count_nonzero(samples < known.votes.shape[1])
    if not read:
        return 0
    some = compared_samples(int(read))
    samples, rows, cells = samples[some], rows[some], column_of_text([*texts])
    if known.read_texts:
        votes, by_name = known.read_texts(samples, cells[rows].tolist())
        _, by_position = known.read_texts(samples, cells[samples].tolist())
    else:
        meanings = _meanings(_with_blanks(cells, schema, known), known)
        unmarked = np.where(np.isin(cells, schema.missing), "", cells).tolist()
        if not (found := _given_numbers(unmarked, known) or next(meanings, None)):
            return 0
        _, labels = found
        votes, by_name, by_position = known.votes[:, samples], labels[rows], labels[samples]
    return _lead(votes, by_name, by_position)


def _lead(votes: LabelNumbers, labels: LabelNumbers, others: LabelNumbers) -> float:
    """Say how much better the median model fits ``labels`` than ``others``; in a tie, the mean.

    The result is in standard deviations of a fair coin that is tossed for each answer.  A model
    that fits both equally, such as a stuck one, says nothing and is left out of the mean.
    """
    leads = [
        ((own == labels)[given].sum() - (own == others)[given].sum()) / given.sum() ** 0.5
        for own, given in zip(votes, votes != ABSTAINS, strict=True)
        if given.any()
    ]
    # The error of a float must not break a tie.
    median, mean = np.round([np.median(leads or [0]), np.mean([*filter(None, leads)] or [0])], 9)
    return float(median or mean)


def _choose_one_hot_reading(
    read: Callable[[TruthSearch, Known], TrueLabels], search: TruthSearch, known: Known
) -> TrueLabels:
    """Call ``read``; beside classes such as 2, 0, 1, try both readings of unnamed one-hot rows.

    Raises:
        DataError: the labels fit in neither reading.
    """
    if not _are_reordered_numbers(known.classes):
        return read(search, known)
    # Each reading matches the rows by itself, and only the warnings of the chosen one count.
    trials = {way: search._replace(files=search.files.copy()) for way in (_AS_SCORES, _AS_NUMBER)}
    found: dict[str, TrueLabels] = {}
    errors = []
    for way, trial in trials.items():
        try:
            found[way] = read(trial, known._replace(one_hot_column=way))
        except DataError as error:
            errors.append(error)
    if not found:
        raise errors[0]
    lead = _lead_of_numbers(found, known)
    chosen = _AS_NUMBER if lead > 0 else _AS_SCORES
    search.files.warnings[:] = trials[chosen].files.warnings
    if abs(lead) < SIGNIFICANT and (found[_AS_SCORES].values != found[_AS_NUMBER].values).any():
        doubt = f"column k of the one-hot labels may be {_AS_SCORES}, or {_AS_NUMBER}"
        search.files.warnings.append(about_labels(f"{doubt}; give the class of each sample"))
    return found[chosen]


def _are_reordered_numbers(classes: Sequence[str]) -> bool:
    """Return whether the classes are the numbers from 0, but in another order."""
    return are_shuffled_numbers(classes, len(classes)) and 0 in map(int, classes)


def _lead_of_numbers(found: Mapping[str, TrueLabels], known: Known) -> float:
    """Return the :func:`_lead` of one reading of one-hot rows over that as the scores."""
    if len(found) == 1:
        return np.inf if _AS_NUMBER in found else -np.inf
    read = known.votes.shape[1]
    numbers, columns = found[_AS_NUMBER].values[:read], found[_AS_SCORES].values[:read]
    differs = numbers != columns
    return _lead(known.votes[:, differs], numbers[differs], columns[differs])


def labels_in_column(
    name: str, path: str, search: TruthSearch, known: Known, *, is_doubtful: bool
) -> TrueLabels | None:
    """Read the true labels from the column ``name``, at ``path``, of the models' tables.

    ``is_doubtful`` is True if it is uncertain that the column holds true labels.  The result is
    then None if the column differs between files, does not fit the classes at all, or just repeats
    the models' answers.

    Raises:
        DataError: half of the files have other true labels, or a label does not match any class.
    """
    found = column_beside(search.models, search.axis, path)
    if found is None:
        return None
    coded, others = found
    if others and is_doubtful and (len(others) > 1 or len(search.models) < 4):
        return None
    if 2 * len(others) >= len(search.models):
        raise DataError(
            f"{others[0].title} and other files have different labels in {name}, but only one can "
            f"be true; {about_other_orders(search)}; if only their labels are wrong, "
            f"{how_to_name_labels()}"
        )
    first = next(one for one in search.models if one not in others)
    source = first.path or Path(first.name)
    # Only all labels together show what they mean, also in a trial on the first samples.
    cells = column_of_text([*coded.decoded().tolist(), *search.files.later])
    cells = _with_blanks(cells, search.schema, known)
    meanings = [*_meanings(cells, known)]
    if not meanings:
        error = _unknown_label_error(source, cells, known)
        if is_doubtful and not {*coded.values} & {*known.classes}:
            search.files.warnings += doubts_about_unused_labels([error])
            return None
        raise error
    meaning, values = meanings[0]
    never_predicted, match = _labels_never_predicted(cells, known), search.match_beside(name)
    labels = TrueLabels(source, values, name, never_predicted, meaning, match=match)
    if (
        is_doubtful
        and np.median(known.accuracy(labels.values)) > SAME_LABELS
        and (others or known.accuracy(labels.values).min() > SAME_LABELS)
    ):
        return None
    search.files.warnings += [
        Doubt(
            f"{one.title} has other true labels than most files; {about_other_orders(search)}; if "
            f"only its labels are wrong, {how_to_name_labels()}",
            topic=Topic.VOTER,
        )
        for one in others
    ]
    search.files.warnings += doubts_about_marks(source, known.find_marks(cells))
    return labels


def about_other_orders(search: TruthSearch) -> str:
    """Suggest a cause, and its remedy, for files whose own true labels differ."""
    if search.axis.names:
        return "the files may have numbered the samples in different orders, or have other samples"
    return "the files may be in different orders, so save them unshuffled, or name the samples"


def labels_in(table: Table, search: TruthSearch, known: Known, column: str | None) -> TrueLabels:
    """Read the true labels in a table, in the order of the samples.

    ``column`` is the column with the labels if the user names it.

    Raises:
        DataError: no column can contain the true labels, the labels do not match the samples or
            classes of the outputs, or the table is ambiguous.
    """
    table = _without_inputs(table, search.total)
    return _choose_one_hot_reading(partial(_labels_of_table, table, column), search, known)


def _labels_of_table(
    table: Table, column: str | None, search: TruthSearch, known: Known
) -> TrueLabels:
    told = search.request.match_by
    key = find_id_column(table, told) if told else None
    rest = table._replace(columns=tuple(one for one in table.columns if one is not key))
    candidates = _candidates(rest, column, known)
    is_named = search.request.truth or search.request.parts[0].labels
    if is_named and not (candidates or column) and len(search.schema.answer) == 1:
        # The user's file is written like those of the models.
        candidates = _candidates(rest, search.schema.answer[0], known)
    if column and not any(column in (one.name, path_of(one.name)) for one in table.columns):
        raise no_true_column(table, column)
    if not candidates:
        shown = [f"{one.name} {one.cells.dtype} {one.cells.shape}" for one in table.columns[:5]]
        raise DataError(
            f"{table.path} has no column of labels, only {', '.join(shown).strip()}; labels must "
            "be whole numbers or names, one for each sample, or one-hot vectors"
        )
    if told:
        ways = [match_as_told(table, told, search.outputs)]
    else:
        ways = ways_to_match_rows(table, candidates, search.outputs, known.size)
    return _choose_labels(table, candidates, ways, search, known)


def _choose_labels(
    table: Table,
    candidates: Mapping[str, AnyArray],
    ways: Sequence[RowMatch],
    search: TruthSearch,
    known: Known,
) -> TrueLabels:
    """Choose among the columns that can have the labels, and among the ways to match the rows.

    Raises:
        DataError: the labels do not match the classes, or the choice is open.
    """
    written = candidates
    candidates = {name: _with_blanks(one, search.schema, known) for name, one in written.items()}
    found = _interpretations(ways, candidates, known)
    if not found:
        raise _unknown_label_error(table.path, next(iter(candidates.values())), known)
    best = _best(found, table, candidates, search, known)
    outputs, told = search.outputs, search.request.match_by
    way, cells, columns = best.way, candidates[best.column], _list_label_columns(table, best.column)
    is_by_position = way.by is MatchedBy.POSITION
    # Without names, a gap is more likely a shifted row than an unknown label.
    may_lack = not is_by_position or way.allows_gaps or any(map(names_samples, table.scalars))
    if not may_lack:
        _check_gaps(table, best, written[best.column][way.rows], found[best], search)
    search.files.warnings += doubts_about_marks(table.path, known.find_marks(cells))
    if told:
        check_repeated_ids(table, told, way, cells)
    elif is_by_position:
        search.files.warnings += doubts_about_unmatched_ids(table, columns, outputs)
    # Consecutive ids may only count the rows of one side.
    is_reordered = not told and not way.keeps_order
    may_be_in_order = is_reordered and are_consecutive_in_any_order(outputs.list_names())
    return TrueLabels(
        table.path,
        found[best],
        best.column,
        _labels_never_predicted(cells, known),
        best.meaning,
        count_unmet_rows(table, cells, way.rows, outputs),
        way.summarize(table.path, columns),
        way.rows >= 0,
        advise_on_match(table, (), outputs) if may_be_in_order else "",
    )


def _check_gaps(
    table: Table, best: _Interpretation, cells: AnyArray, labels: LabelNumbers, search: TruthSearch
) -> None:
    """Check that each sample has one of the ``labels``, or a cell that the user calls missing.

    Raises:
        DataError: a sample has neither.
    """
    lacking = np.flatnonzero((labels < 0) & ~np.isin(cells, search.schema.missing))
    if not lacking.size:
        return
    start = (
        f"{table.path} has no label for {counted(len(lacking), 'sample')}, the first in row "
        f"{lacking[0]}"
    )
    if (cells[lacking] == "-1").all():
        raise MarkedLabelsError(f"{start}; {advise_on_marks(['-1'])}")
    advice = _advise(table, _list_label_columns(table, best.column), search)
    raise DataError(f"{start}; name the samples in all files, or leave these samples out{advice}")


def _list_label_columns(table: Table, name: str) -> list[str]:
    """Return the columns from which the candidate ``name`` is read; several if they are one-hot."""
    if any(one.name == name for one in table.columns):
        return [name]
    columns = (one for one in table.scalars.values() if _may_hold_labels(one, None))
    return [one.name for one in columns if _are_marks(as_text(one.cells))]


def _advise(table: Table, labels: Collection[str], search: TruthSearch) -> str:
    """Return the advice on ``match`` for a file with the columns ``labels``; "" for Python's."""
    if isinstance(search.request.truth, Sequence):
        return ""
    others = [one for name, one in table.scalars.items() if name not in labels]
    return advise_on_match(table, others, search.outputs)


def _interpretations(
    ways: Sequence[RowMatch], candidates: Mapping[str, AnyArray], known: Known
) -> dict[_Interpretation, LabelNumbers]:
    """Return the true classes under each combination of way, column and meaning that fits."""
    found: dict[_Interpretation, LabelNumbers] = {}
    for way, (name, cells) in product(ways, candidates.items()):
        rows = way.rows
        # Only all labels together show whether the labels begin with 0 or 1.
        meanings = [(meaning, labels[rows]) for meaning, labels in _meanings(cells, known)]
        for meaning, labels in meanings or _meanings(np.where(rows < 0, "", cells[rows]), known):
            found[_Interpretation(name, way, meaning)] = np.where(rows < 0, ABSTAINS, labels)
    # A column of remarks has gaps too, so a full column comes first.
    full = {name for name, one in candidates.items() if not names_samples(name) and "" not in one}
    return {one: labels for one, labels in found.items() if one.column in full} or found


def _without_inputs(table: Table, samples: int) -> Table:
    """Keep the arrays of a test set that can be labels or names, and drop others such as images.

    If the file has arrays of several lengths, as for training and test, ``samples`` chooses.
    """
    if not table.other_arrays and all(one.cells.ndim < 3 for one in table.columns):
        return table
    arrays = {one.name: one.cells for one in table.columns} | {**table.other_arrays}
    flat = {name: cells for name, cells in arrays.items() if cells.ndim < 3}
    fitting = {name: cells for name, cells in flat.items() if len(cells) == samples}
    named = {name: cells for name, cells in flat.items() if role_by_name(name) in TRUE_ROLES}
    return table_of_arrays(table.path, fitting or named or flat) if flat else table


def _candidates(table: Table, column: str | None, known: Known) -> dict[str, AnyArray]:
    """Find the columns that could hold the true labels, and map each name to its cells as text.

    One-hot columns, such as ``cat`` and ``dog`` with 0 and 1, are decoded into a single column of
    labels.

    ``column`` is the column with the labels if the user names it.
    """
    found: dict[str, AnyArray] = {}
    one_hot: dict[str, NDArray[np.bool_]] = {}
    for one in table.columns:
        if not _may_hold_labels(one, column):
            continue
        cells = one.cells[:, 0] if one.cells.shape[1:] == (1,) else one.cells
        if cells.ndim > 1:
            if are_one_hot(cells):
                marked = cells.argmax(axis=1)
                is_scored = _are_columns_of_scores(marked, cells.shape[1], known)
                found[one.name] = _name_columns(marked, known) if is_scored else marked.astype(str)
            continue
        texts = as_text(cells)
        for row, text in (one.odd or {}).items():  # Beside 1 and 1.5, a class can be a word.
            if text in known.classes:
                texts[row] = text
        if _are_marks(texts):
            one_hot[one.name] = np.isin([*map(str.casefold, texts)], ("1", "true"))
        if column or len(table.columns) == 1 or _look_like_labels(one.name, texts, known):
            found[one.name] = column_of_text(texts)
    marks = np.array([*one_hot.values()]).T
    if len(one_hot) > 1 and are_one_hot(marks):
        marked = marks.argmax(axis=1)
        if all(map(is_unnamed, one_hot)) and _are_columns_of_scores(marked, len(one_hot), known):
            return {"columns": _name_columns(marked, known)}
        return {"columns": np.array([*one_hot])[marked]}
    return _best_named(found)


def _are_marks(texts: Sequence[str]) -> bool:
    return {*map(str.casefold, texts)} <= {"0", "1", "true", "false"}


def _are_columns_of_scores(marked: LabelNumbers, width: int, known: Known) -> bool:
    """Return whether column k of unnamed one-hot rows is column k of the scores."""
    if known.are_votes or not known.ordered:
        return False
    # For the labels 1 to 5, to_categorical writes six columns, and leaves the first empty.
    return width == known.size or (0 in marked and int(marked.max()) < known.size)


def _name_columns(columns: LabelNumbers, known: Known) -> AnyArray:
    """Return the class of these one-hot columns; its number unless the names are distinct."""
    has_names = len({*known.classes} - {""}) == known.size
    if has_names and known.one_hot_column == _AS_SCORES:
        return np.array(known.classes)[columns]
    return columns.astype(str)


def _may_hold_labels(one: Column, named: str | None) -> bool:
    """Return whether a column is the one that the user has ``named``, or else not a prediction."""
    if one.is_nested:
        return False
    if named:
        return named in (one.name, path_of(one.name))
    # In a test set, "answer" is the true one.
    return role_by_name(one.name) is not ColumnRole.PREDICTION or one.name == "answer"


def are_one_hot(cells: AnyArray | NDArray[np.bool_]) -> bool:
    """Return whether each row has a single 1, and otherwise zeros."""
    return bool(np.isin(cells, (0, 1)).all() and (cells.sum(axis=-1) == 1).all())


def _look_like_labels(column: str, texts: list[str], known: Known) -> bool:
    """Return whether cells can be labels, and are not the names of the samples."""
    # Labels repeat, unless there are very few.
    if len({*texts}) < len(texts) or len(texts) < 10:
        return True
    if known.are_texts and not names_samples(column):
        return True  # Each question can have an answer of its own.
    # With one sample of each class no label repeats; but ids can be called target too.
    return role_by_name(column) in TRUE_ROLES and any(_meanings(np.array(texts), known))


def _best_named(columns: dict[str, AnyArray]) -> dict[str, AnyArray]:
    """Keep the columns that are called most like true labels; all if none is."""
    for role in TRUE_ROLES:
        if named := {name: one for name, one in columns.items() if role_by_name(name) is role}:
            return named
    return columns


def _with_blanks(cells: AnyArray, schema: Schema, known: Known) -> AnyArray:
    """Empty the cells that say that a label is unknown, unless a class is called so."""
    labels = {*cells.tolist()}
    marks = {one for one in labels if (one == "nan" if known.are_texts else is_missing(one))}
    # Beside fewer labels than there are classes, -1 may be one of these, as in -1 and 1.
    if not known.are_texts and len(labels - marks - {"-1"}) >= known.size:
        marks.add("-1")
    marks = (marks - {*known.classes} - markers_among(known.classes) | {*schema.missing}) & labels
    return np.where(np.isin(cells, [*marks]), "", cells) if marks else cells


def _labels_never_predicted(cells: AnyArray, known: Known) -> tuple[str, ...]:
    if not known.are_votes or not (known.classes or known.are_texts):
        return ()  # With class scores, every true label must be a known class.
    classes = {name.casefold() for name in known.classes}
    labels = sorted({*cells.tolist()} - {""})
    new = tuple(label for label in labels if label.casefold() not in classes)
    # If no label is known, they are class indices such as 0 and 1, or a mistake.
    return () if len(new) == len(labels) and not known.are_texts else new


def _meanings(cells: AnyArray, known: Known) -> Iterator[tuple[str, LabelNumbers]]:
    """Yield each possible way to convert true labels to classes.

    For example, labels from 1 to 10 can mean the classes from 0 to 9.

    Yields:
        ``(description, classes)``: a phrase such as ``counted from 1``, and the class of each row;
        -1 for an empty cell.
    """
    is_given = cells != ""
    if len(cells) and not is_given.any():
        return
    distinct, indices = np.unique(cells[is_given], return_inverse=True)
    if (found := _meaning_of(distinct, known)) is not None:
        meaning, classes = found
        numbers = np.full(len(cells), ABSTAINS)
        numbers[is_given] = classes[indices]
        yield meaning, numbers


def _meaning_of(distinct: AnyArray, known: Known) -> tuple[str, LabelNumbers] | None:
    """Return how sorted, distinct labels fit the classes, and the class of each; or None."""
    classes = known.classes
    labels: list[str] = distinct.tolist()
    if known.are_votes and not any(map(has_no_number, {*labels} - {*classes})):
        classes = (*classes, *_labels_never_predicted(distinct, known))
    labels = _without_weka_names(labels)
    if (named := classes_of_labels(labels, classes)) is not None:
        return "", np.array([*map(named.__getitem__, labels)])
    if all(re.fullmatch(r"-?\d+", label) for label in labels):
        is_open = known.are_votes and not classes
        return _meaning_of_numbers(np.array([*map(int, labels)]), known, is_open=is_open)
    truths = np.array([*map(str.casefold, labels)])
    if known.size == 2 and np.isin(truths, ("true", "false")).all():
        return "", (truths == "true").astype(int)
    if len(labels) == known.size and not classes:
        return _BY_ALPHABET, np.arange(known.size)  # This is how scikit-learn numbers them.
    return None


def _without_weka_names(labels: list[str]) -> list[str]:
    """Keep the numbers of labels that are written as by WEKA: ``2:dog``."""
    if all(re.fullmatch(r"\d+:.+", label) for label in labels):
        return [label.partition(":")[0] for label in labels]
    return labels


def _meaning_of_numbers(
    values: LabelNumbers, known: Known, *, is_open: bool
) -> tuple[str, LabelNumbers] | None:
    """Read labels as class numbers; if the classes are ``is_open``, no model need give them."""
    if not known.ordered:
        return None
    if values.min() >= 0 and (values.max() < known.size or is_open):
        return "", values
    if values.min() == 1 and values.max() == known.size:
        return _FROM_1, values - 1
    return None


def _about_unmarked_gaps(path: Path, cells: AnyArray, known: Known) -> DataError | None:
    """Return an error if the labels fit but for a few cells such as -1 or NA."""
    texts = cells.tolist()
    lacking = [text == "-1" or (text != "" and has_no_number(text)) for text in texts]
    if not 0 < sum(lacking) < len(texts) / 2 or not any(
        _meanings(cells[~np.array(lacking)], known)
    ):
        return None
    first = lacking.index(True)
    return DataError(
        f"{path} has no label for {counted(sum(lacking), 'sample')}, the first in row {first}; if "
        f"they have none, say so with {setting('missing', texts[first])}"
    )


def _about_class_numbers(path: Path, given: Mapping[int, str], known: Known) -> DataError:
    """Say why the numbers that are ``given`` for some rows are not the models' classes."""
    if not known.ordered:
        return DataError(
            f"{path} has numbers for labels, but the output files have the classes in "
            f"different orders; give their order with {setting('classes')}"
        )
    values = {row: int(text) for row, text in given.items()}
    row = next(row for row, one in values.items() if not 0 <= one < known.size)
    would_fit = all(1 <= one <= known.size for one in values.values())
    advice = "; subtract 1 from each label" if would_fit else ""
    return DataError(
        f"{path} gives sample {row} the label {values[row]}, but the outputs have the classes "
        f"0 to {known.size - 1}{advice}"
    )


def _unknown_label_error(path: Path, cells: AnyArray, known: Known) -> DataError:
    """Say why labels do not fit the classes, and name those that may mean "no label"."""
    marks = known.find_marks(cells)
    is_marked = np.isin(cells, marks)
    if marks and any(_meanings(np.where(is_marked, "", cells), known)):
        row = int(is_marked.argmax())
        return MarkedLabelsError(
            f"{path} gives sample {row} the label {cells[row]}, which is no class of the outputs; "
            f"{advise_on_marks(marks)}"
        )
    error = _about_unknown_label(path, cells, known)
    if 0 < 2 * len(marks) < len({*cells.tolist()}):  # Else all labels are of another kind.
        extend_message(error, f"; {advise_on_marks(marks)}")
    return error


def _about_unknown_label(path: Path, cells: AnyArray, known: Known) -> DataError:
    names, texts = known.classes, cells.tolist()
    if not any(texts):
        return DataError(f"{path} has only empty cells for the true labels")
    if (error := _about_unmarked_gaps(path, cells, known)) is not None:
        return error
    given = {row: text for row, text in enumerate(texts) if text}
    are_numbers = all(re.fullmatch(r"-?\d+", text) for text in given.values())
    if are_numbers and not any(map(str.isdigit, names)):
        return _about_class_numbers(path, given, known)
    fitting = {text for text in {*texts} if classes_of_labels([text], names) is not None}
    row = next((row for row, text in given.items() if text not in fitting), min(given))
    called = f"are called {', '.join(names[:10])}" if names else "have no names"
    return DataError(
        f"{path} has the label {texts[row]!r} in row {row}, but the classes of the outputs "
        f"{called}; name them in the order of the outputs, such as "
        f"{setting('classes', ['cat', 'dog'])}"
    )


def _best(
    found: dict[_Interpretation, LabelNumbers],
    table: Table,
    candidates: Mapping[str, AnyArray],
    search: TruthSearch,
    known: Known,
) -> _Interpretation:
    """Choose the interpretation of the true labels under which the models are most accurate.

    An interpretation says which column has the labels, and how they match the samples and classes.
    The best one must lead by a clear margin.  An interpretation that guesses the order of the rows
    or classes is discarded unless it makes the models clearly better than chance.

    Raises:
        DataError: the two best interpretations are nearly tied, or all are discarded.
    """
    interpretations = [*found]
    is_open = len({labels.tobytes() for labels in found.values()}) > 1
    guesses = {one for one in interpretations if one.meaning == _BY_ALPHABET or one.way.is_guess}
    if not is_open and interpretations[0] not in guesses:
        return interpretations[0]
    # The median is safe from a model that tries to favour a wrong interpretation.
    right = {one: float(np.median(known.accuracy(found[one]))) for one in interpretations}
    compared = min(int((labels[known.compared] >= 0).sum()) for labels in found.values())
    clear = 1 / max(compared, 1) ** 0.5
    # A guess counts only if it makes the models right more often than by chance.  Unread texts have
    # no classes, and so confirm none.
    sure = [
        one
        for one in sorted(interpretations, key=right.__getitem__, reverse=True)
        if one not in guesses or (known.size and right[one] > 1 / known.size + clear)
    ]
    if not sure:
        first = interpretations[0]
        if first.meaning == _BY_ALPHABET and not first.way.is_guess:
            raise _unknown_label_error(table.path, candidates[first.column], known)
        raise _other_ids_error(table, first.column, search)
    best, *rivals = (one for one in sure if right[sure[0]] - right[one] <= 2 * clear)
    is_one_column = all(one.column == best.column for one in rivals)
    are_positions = all(one.way.by is MatchedBy.POSITION for one in rivals)
    if not rivals or (best.way.wins_ties and is_one_column and are_positions):
        return best
    shown = " or ".join(one.describe() for one in sure[:3])
    advice = "" if is_one_column else f"; choose with {setting('truth')}"
    if any(one.way is not best.way for one in rivals):
        advice += _advise(table, [best.column], search)
    raise DataError(f"the true labels in {table.path} could be in {shown}{advice}")


def _other_ids_error(table: Table, labels: str, search: TruthSearch) -> DataError:
    """Return the error for a table whose ids lack samples, and whose order is not confirmed."""
    theirs = {
        name for one in table.scalars.values() if one.name != labels for name in as_text(one.cells)
    }
    ours = search.outputs.list_names()
    lacking = next((name for name in ours if name not in theirs), ours[0])
    return DataError(
        f"{table.path} has other ids than the outputs, whose sample {lacking!r} it lacks, and the "
        "models' answers do not confirm that its rows go by position; use the same ids in all "
        f"files{_advise(table, [labels], search)}"
    )
