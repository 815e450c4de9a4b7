"""Look for true labels that the user has not named: beside the answers, or in a file nearby."""

from contextlib import suppress

from poqi_runner.errors import DataError
from poqi_runner.formats.coded import text_of
from poqi_runner.formats.registry import table_in
from poqi_runner.guessing.votes import are_shared
from poqi_runner.kinds.truth import (
    Known,
    TrueLabels,
    TruthSearch,
    labels_in,
    labels_in_column,
)
from poqi_runner.reading.align import column_beside
from poqi_runner.reading.files import has_agreed_labels, is_labels
from poqi_runner.reading.names import (
    TRUE_ROLES,
    ColumnRole,
    called_true,
    role_by_name,
)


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
        for role in TRUE_ROLES:
            for name in (name for name in unused if role_by_name(name) is role):
                if found := labels_in_column(
                    name, name, search, known, is_doubtful=role is ColumnRole.LABEL
                ):
                    return found
        return None
    labels, alike = (
        {name.casefold() for name in known.classes or map(str, range(min(known.size, 1 << 16)))},
        [],
    )
    for name in unused:
        cells = search.models[0].field(name)
        own = (
            set() if cells is None else {text_of(value).casefold() for value in cells.values} - {""}
        )
        if own and (
            known.are_texts
            or are_shared(own, own & labels)
            or (own & labels and role_by_name(name) is ColumnRole.TRUTH)
        ):
            alike.append(name)
    for name in called_true(alike):
        return labels_in_column(name, name, search, known, is_doubtful=False)
    for name in (
        alike if len({one.path for one in search.models}) > 1 and not known.are_texts else ()
    ):
        beside = column_beside(search.models, search.axis, name)
        if beside and not beside[1] and len(beside[0].used) > 1:
            return labels_in_column(name, name, search, known, is_doubtful=False)
    return None


def _labels_in_folder(search: TruthSearch, known: Known) -> TrueLabels | None:
    """Return the true labels from a file such as ``labels.csv`` beside the file or folder."""
    files = search.files
    folder = (
        files.root.absolute().parent if files.in_folder else files.tables[0].path.absolute().parent
    )
    own = {table.path.absolute() for table in files.tables}
    for path in sorted(folder.iterdir()):
        if is_labels(path) and path.is_file() and path not in own:
            with suppress(DataError):
                table = table_in(path, search.schema.dialect, {search.total})
                if not has_agreed_labels(table):
                    return labels_in(table, search, known, search.schema.truth)
    return None
