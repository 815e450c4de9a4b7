"""Say what a refused folder holds, so that the user can select the files of her models.

A *group* is the files that have the same fields and the same number of rows.
"""

from collections import Counter
from collections.abc import Iterator, Sequence
from contextlib import suppress
from itertools import islice
from pathlib import Path

from poqi_common.result_files import is_result
from poqi_common.terminal import printable
from poqi_common.words import counted, first_of
from poqi_ensembles.formats.registry import READ, ending_of, stem_of, table_in
from poqi_ensembles.formats.table import Table, TableOptions
from poqi_ensembles.reading.file_advice import spell_selection
from poqi_ensembles.reading.folders import is_labels, visible_in_order
from poqi_runner.errors import DataError

_SHOWN = 5
"""Maximum number of groups that are listed, and of names in any list."""

_DEEPEST = 4
"""Number of levels of a folder that are searched."""

_MOST_FILES = 10_000
"""Maximum number of files that are looked at."""

_MOST_BYTES = 1 << 28
"""Maximum total size of the files that are opened only to be listed."""

_LONGEST_NAME = 40
"""Number of characters to which a field's name is cut; a log can have a whole line as one."""

_PLAIN_WAY = (
    "You can always load the arrays yourself, and call poqi.evaluate({name: scores}, truth), or "
    "poqi.agree for other kinds of answers."
)

_Form = tuple[int, tuple[str, ...]]
"""The number of a table's rows, and its fields."""


def describe_contents(given: Sequence[Path], options: TableOptions, opened: Sequence[Table]) -> str:
    """Return the paragraphs that end a refusal of files or folders; "" if they are one file.

    ``opened`` has the tables that have been read already.
    """
    paths = [*islice(_files_below(given), _MOST_FILES)]
    if len(paths) < 2:
        return ""
    unknown = Counter(ending_of(path) or "none" for path in paths if ending_of(path) not in READ)
    groups, others = _sort_files([one for one in paths if ending_of(one) in READ], options, opened)
    lines = (
        ["These files have the same fields and rows; select those of the models:"] if groups else []
    )
    for (rows, fields), files in groups[:_SHOWN]:
        size = f"{counted(len(files), 'file')} of {counted(rows, 'row')}"
        lines += [
            f"  {size}: {first_of([name[:_LONGEST_NAME] for name in fields], _SHOWN)}",
            f"    {spell_selection(files)}",
        ]
    if rest := groups[_SHOWN:]:
        lines.append(f"  and {counted(len(rest), 'more group')}")
    for what, files in others.items():
        lines.append(f"{counted(len(files), 'file')} {what}: {first_of([*map(str, files)], 3)}")
    if unknown:
        endings = first_of([f"{one} ({count:,})" for one, count in unknown.most_common()], _SHOWN)
        lines.append(f"{counted(unknown.total(), 'file')} without a known extension: {endings}")
    if len(paths) == _MOST_FILES:
        lines.append(f"The search ended after {_MOST_FILES:,} files.")
    return "\n".join(["", "", *map(printable, lines), "", _PLAIN_WAY])


def _files_below(given: Sequence[Path]) -> Iterator[Path]:
    """Yield the given files, and then those in the given folders, level by level."""
    yield from (path for path in given if path.is_file())
    folders = [path for path in given if path.is_dir()]
    for _ in range(_DEEPEST):
        deeper: list[Path] = []
        for folder in folders:
            with suppress(OSError):
                inside = visible_in_order([*folder.iterdir()])
                yield from (path for path in inside if path.is_file())
                deeper += (path for path in inside if path.is_dir())
        folders = deeper


def _sort_files(
    paths: Sequence[Path], options: TableOptions, opened: Sequence[Table]
) -> tuple[list[tuple[_Form, list[Path]]], dict[str, list[Path]]]:
    """Return the groups, the longest first; and the other files by what is said of them."""
    # Of a workbook, the longest sheet counts.
    forms = {one.path: _form_of(one) for one in sorted(opened, key=lambda table: table.rows)}
    groups: dict[object, dict[Path, Path]] = {}
    others: dict[str, list[Path]] = {}
    budget = _MOST_BYTES
    for path in paths:
        remark = ""
        if is_result(path):
            remark = "written by PoQI"
        elif is_labels(path):
            remark = "named like true labels"
        elif path not in forms and path.stat().st_size > budget:
            remark = "not opened, to save time"
        elif path not in forms:
            budget -= path.stat().st_size
            with suppress(DataError):
                forms[path] = _form_of(table_in(path, options, set()))
        rows, fields = forms.get(path, (0, ()))
        if remark or not rows:
            others.setdefault(remark or "not readable as a table", []).append(path)
        else:  # A model that is saved in two formats must not vote twice.
            group = groups.setdefault((rows, frozenset(fields)), {})
            group.setdefault(path.parent / stem_of(path), path)
    lists = [[*group.values()] for group in groups.values()]
    lists.sort(key=lambda files: (-forms[files[0]][0], -len(files)))
    return [(forms[files[0]], files) for files in lists], others


def _form_of(table: Table) -> _Form:
    rows, fields = table.rows + table.unread, []
    for column in table.columns:
        name = column.name
        if not name and len(table.columns) == 1:
            name = "an array of floats" if column.cells.dtype.kind == "f" else "an array"
        shape = (rows, column.shape[1]) if len(column.shape) == 2 else column.shape
        fields.append(f"{name} {shape}" if len(shape) > 1 else name)
    return rows, (*fields,)
