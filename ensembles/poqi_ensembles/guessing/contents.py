"""Say what a refused folder holds, and offer the lists of its files that can be read.

A *group* is the files that have the same fields and the same number of rows.
"""

from collections import Counter
from collections.abc import Iterator, Sequence
from contextlib import suppress
from itertools import islice
from pathlib import Path
from typing import NamedTuple

from poqi_common.arguments import spell_either
from poqi_common.result_files import is_result
from poqi_common.terminal import printable
from poqi_common.words import counted, first_of
from poqi_ensembles.errors import extend_message
from poqi_ensembles.formats.header import is_unnamed
from poqi_ensembles.formats.registry import READ, ending_of, stem_of, table_in
from poqi_ensembles.formats.table import Table, TableOptions
from poqi_ensembles.guessing.layout import LayoutError
from poqi_ensembles.guessing.offers import Reader, offers_for, tried
from poqi_ensembles.guessing.questions import QuestionError, asked
from poqi_ensembles.reading.doubts import Rival
from poqi_ensembles.reading.file_advice import FilesRival, spell_selection
from poqi_ensembles.reading.folders import is_labels, visible_in_order
from poqi_ensembles.reading.request import ReadRequest
from poqi_ensembles.reading.schema import as_argument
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
"""The last sentence of a refusal that lists files."""

_Form = tuple[int, tuple[str, ...]]
"""The number of a table's rows, and its fields."""


class _Contents(NamedTuple):
    """The lines on what some files hold; they ``come_first`` if there is a choice of files."""

    lines: list[str]
    come_first: bool = False
    has_offer: bool = False


def with_offers(
    error: DataError,
    given: Sequence[Path],
    request: ReadRequest,
    opened: Sequence[Table],
    read: Reader,
) -> DataError:
    """Complete the stop of a guess on ``given`` files, or on objects, with all that it can offer.

    ``opened`` has the tables that have been read already.
    """
    question = error if isinstance(error, QuestionError) else None
    contents = _describe(given, request, opened, read, question.rivals if question else ())
    lines, below = contents.lines, []
    if question is not None:
        offers = offers_for(question, read, has_offer=contents.has_offer)
        if question.refusal is None or offers.schemas:
            error, below = LayoutError(str(question), question.table), asked(question, *offers)
        else:
            error = question.refusal
    if lines:
        gap = [""] if any(below[:1]) else []
        below = ["", *lines, *gap, *below] if contents.come_first else [*below, "", *lines]
        below += ["", _PLAIN_WAY]
    extend_message(error, "".join(f"\n{line}" for line in below))
    return error


def _describe(
    given: Sequence[Path],
    request: ReadRequest,
    opened: Sequence[Table],
    read: Reader,
    rivals: Sequence[Rival],
) -> _Contents:
    """Describe the files, unless there is one in plain sight; ``rivals`` may name further lists."""
    paths = [*islice(_files_below(given), _MOST_FILES)]
    if len(paths) < 2 and all(one in given or one.parent in given for one in paths):
        return _Contents([])
    unknown = Counter(ending_of(path) or "none" for path in paths if ending_of(path) not in READ)
    known = [one for one in paths if ending_of(one) in READ]
    groups, others = _sort_files(known, request.parts[0].dialect, opened)
    lines = (
        ["These files have the same fields and rows; select those of the models:"] if groups else []
    )
    refused, has_offer = {table.path for table in opened}, False
    for rival in rivals:
        if isinstance(rival, FilesRival) and all(own != [*rival.paths] for _, own in groups):
            said, has_offer = _offer(rival.paths, request, read, may_ask=True)
            lines += [f"  {rival.caption}:", *said]
    for number, ((rows, fields), files) in enumerate(groups[:_SHOWN]):
        size = f"{counted(len(files), 'file')} of {counted(rows, 'row')}"
        lines.append(f"  {size}: {first_of([name[:_LONGEST_NAME] for name in fields], _SHOWN)}")
        # What the guess has passed over, or a lone table beside many, would be a wrong first offer.
        earlier = [{*own} for _, own in groups[:number]]
        if refused in (*earlier, {*files}) or (not files[1:] and any(len(s) > 1 for s in earlier)):
            lines.append(f"    {_some(files)}")
        else:
            said, is_offer = _offer(files, request, read, may_ask=not number)
            lines += said
            has_offer |= is_offer and not number
    if rest := groups[_SHOWN:]:
        lines.append(f"  and {counted(len(rest), 'more group')}")
    for what, files in others.items():
        lines.append(f"{counted(len(files), 'file')} {what}: {_some(files)}")
    if unknown:
        endings = first_of([f"{one} ({count:,})" for one, count in unknown.most_common()], _SHOWN)
        lines.append(f"{counted(unknown.total(), 'file')} without a known extension: {endings}")
    if len(paths) == _MOST_FILES:
        lines.append(f"The search ended after {_MOST_FILES:,} files.")
    come_first = any({*files} != refused for _, files in groups)
    return _Contents([*map(printable, lines)], come_first, has_offer)


def _some(files: Sequence[Path]) -> str:
    return first_of([*map(str, files)], 3)


def _offer(
    files: Sequence[Path], request: ReadRequest, read: Reader, *, may_ask: bool
) -> tuple[list[str], bool]:
    """Try a list of files; return the lines that offer it or say why not, and whether they offer.

    With ``may_ask``, a list that would lead to a question is offered with the schemas for that.
    """
    try:
        if len(tried(read, files, (), request.crashed).sources) > 1:
            return [f"    {spell_selection(files)}"], True
        return [f"    {_some(files)}: only one model"], False
    except DataError as error:
        lines = []
        if may_ask and isinstance(error, QuestionError):
            comma = spell_either(command="", call=",")
            for caption, (schema, *parts) in offers_for(error, read, files).schemas.items():
                offer = f"    {spell_selection(files)}{comma} {as_argument(schema)}"
                lines += [] if parts else [f"    # {caption}", offer]
        return lines or [f"    {_some(files)}: {str(error).splitlines()[0]}"], bool(lines)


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
    lists = [own for group in groups.values() for own in _one_for_each_model([*group.values()])]
    lists.sort(key=lambda files: (-forms[files[0]][0], -len(files)))
    return [(forms[files[0]], files) for files in lists], others


def _one_for_each_model(files: list[Path]) -> list[list[Path]]:
    """Split a group whose folders have the same several files, lest each model vote twice."""
    by_name: dict[str, list[Path]] = {}
    by_folder: dict[Path, list[Path]] = {}
    for path in files:
        by_name.setdefault(path.name, []).append(path)
        by_folder.setdefault(path.parent, []).append(path)
    if len(files) in (len(by_name), len(by_folder)):
        return [files]
    return [*(by_name if len(by_name) <= len(by_folder) else by_folder).values()]


def _form_of(table: Table) -> _Form:
    rows, fields = table.rows + table.unread, []
    for column in table.columns:
        name = column.name
        if table.has_names and table.columns[1:] and is_unnamed(name) and column.is_distinct:
            continue  # Whether pandas has saved its index makes no other kind of file.
        if not name and len(table.columns) == 1:
            name = "an array of floats" if column.cells.dtype.kind == "f" else "an array"
        shape = (rows, column.shape[1]) if len(column.shape) == 2 else column.shape
        fields.append(f"{name} {shape}" if len(shape) > 1 else name)
    return rows, (*fields,)
