"""Look for true labels that the user has not named: beside the answers, or in a file nearby."""

from collections.abc import Sequence

from poqi_common.result_files import is_result
from poqi_ensembles.formats.coded import text_of
from poqi_ensembles.formats.registry import table_in
from poqi_ensembles.guessing.votes import are_shared
from poqi_ensembles.kinds.missing_marks import doubts_about_unused_labels
from poqi_ensembles.kinds.truth import Known, TrueLabels, TruthSearch, labels_in, labels_in_column
from poqi_ensembles.reading.align import column_beside
from poqi_ensembles.reading.folders import is_labels
from poqi_ensembles.reading.names import TRUE_ROLES, ColumnRole, called_true, role_by_name
from poqi_ensembles.reading.own_results import has_agreed_labels
from poqi_runner.errors import DataError


def find_truth(search: TruthSearch, known: Known) -> TrueLabels | None:
    """Return the true labels that fit the answers; None if there are none."""
    beside = _labels_beside(search, known) if search.schema.truth is None else None
    return beside or (_labels_in_folder(search, known) if search.files.tables[0].is_file else None)


def _labels_beside(search: TruthSearch, known: Known) -> TrueLabels | None:
    """Find true labels among the unused columns of the models' tables.

    Beside votes, the column must share their classes, and also have a name such as ``truth`` or be
    identical in all files.
    """
    unused = sorted(name for name, key in search.used.items() if not key)
    if not known.are_votes:
        return _labels_by_name(unused, search, known)
    candidates = [name for name in unused if _has_classes_of_models(name, search, known)]
    name = next(iter(called_true(candidates)), None)
    if name is None:
        name = _equal_in_all_files(candidates, search, known)
    if name is None:
        return None
    return labels_in_column(name, name, search, known, is_doubtful=False)


def _labels_by_name(names: Sequence[str], search: TruthSearch, known: Known) -> TrueLabels | None:
    """Find true labels beside scores, with which a column's values cannot be compared."""
    for role in TRUE_ROLES:
        for name in names:
            if role_by_name(name) is not role:
                continue
            is_doubtful = role is ColumnRole.LABEL  # "label" can also be the model's own answer.
            if found := labels_in_column(name, name, search, known, is_doubtful=is_doubtful):
                return found
    return None


def _has_classes_of_models(name: str, search: TruthSearch, known: Known) -> bool:
    cells = search.models[0].field(name)
    if cells is None:
        return False
    values = {text_of(value).casefold() for value in cells.values} - {""}
    if known.are_texts:
        return bool(values)  # Free text has no list of classes to compare with.
    classes = known.classes or map(str, range(min(known.size, 1 << 16)))
    shared = values & {label.casefold() for label in classes}
    if role_by_name(name) is ColumnRole.TRUTH:
        return bool(shared)  # With a name such as "truth", one common class is enough.
    return are_shared(values, shared)


def _equal_in_all_files(names: Sequence[str], search: TruthSearch, known: Known) -> str | None:
    """Return the first column that varies, but not between files, as predictions would."""
    if len({one.path for one in search.models}) < 2 or known.are_texts:
        return None
    for name in names:
        if beside := column_beside(search.models, search.axis, name):
            cells, differing = beside
            if not differing and len(cells.used) > 1:
                return name
    return None


def _labels_in_folder(search: TruthSearch, known: Known) -> TrueLabels | None:
    """Return the true labels from a file such as ``labels.csv`` beside the file or folder."""
    files = search.files
    folder = (
        files.root.absolute().parent if files.in_folder else files.tables[0].path.absolute().parent
    )
    own = {table.path.absolute() for table in files.tables}
    errors = []
    for path in sorted(folder.iterdir()):
        if is_labels(path) and path.is_file() and path not in own and not is_result(path):
            try:
                table = table_in(path, search.schema.dialect, {search.total})
                if not has_agreed_labels(table):
                    return labels_in(table, search, known, search.schema.truth)
            except DataError as error:
                errors.append(error)
    if errors and search.request.match_by:  # The user expects a file of labels.
        raise errors[0]
    files.warnings += doubts_about_unused_labels(errors)
    return None
