"""Recognise exports of Label Studio by their documented fields, and write a schema for them.

The full export is a list of tasks in JSON.  A task has an ``id``, its ``data`` and ``annotations``.
An annotation has a ``result`` for each *control*, which is a question of the labelling form.  The
flat exports, CSV and JSON-MIN, have a row for each annotation, in which data and controls are
columns alike.
"""

import json
import re
from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import replace
from typing import NamedTuple, TypeGuard

from poqi_common.words import first_of
from poqi_ensembles.formats.cells import is_missing
from poqi_ensembles.formats.coded import text_of
from poqi_ensembles.formats.header import is_unnamed
from poqi_ensembles.formats.registry import read_tables, stem_of
from poqi_ensembles.formats.table import Table
from poqi_ensembles.guessing.questions import QuestionError
from poqi_ensembles.guessing.truth import find_truth
from poqi_ensembles.kinds.assembly import Found
from poqi_ensembles.reading.answers import most
from poqi_ensembles.reading.doubts import Rival
from poqi_ensembles.reading.fields import select
from poqi_ensembles.reading.file_patterns import pattern_of, with_ignored
from poqi_ensembles.reading.files import GivenFiles
from poqi_ensembles.reading.names import has_answers
from poqi_ensembles.reading.own_results import has_agreed_labels
from poqi_ensembles.reading.request import ReadRequest
from poqi_ensembles.reading.schema import Schema
from poqi_runner.errors import DataError

LAYOUT = "an export of Label Studio"

_LISTS = ("annotations", "completions", "predictions")
"""Fields of a task that can have the votes; the first that has any counts."""

_MARKS = {"id", "annotator", "annotation_id", "lead_time"}
"""Columns by which a flat export is recognised."""

_OWN_COLUMNS = {*_MARKS, "created_at", "updated_at", "was_cancelled", "agreement", "history"}
"""Columns that Label Studio adds to the data and the controls."""

_VOTES = {
    "choices": "choices/0",
    "rating": "rating",
    "number": "number",
    "taxonomy": "taxonomy/0/-1",
    "pairwise": "selected",
    "datetime": "datetime",
    "textarea": "text/0",
}
"""Type of a control on which PoQI can vote -> the path of the answer in a result's ``value``."""

_REGION = {"x", "start", "points", "rle", "sequence", "ranges"}
"""Keys of a value that is about a part of the task's image, text or sound."""

_OBJECTS = "objects of an unknown kind"

_FILE = re.compile(r"\S*/[^/]+\.\w+")
"""Pattern for the path or the address of a file."""

_WITHOUT_UPLOAD = r"(?s)^(?:\S*upload/(?:\d+/)?[0-9a-f]{8}-|/data/upload/\d+/)?(.*)"
"""Pattern for a text without the folder and the prefix that each uploaded file gets."""

_FILE_NAME = r"(?:^|/)(?:[0-9a-f]{8}-)?([^/]*)$"
"""Pattern for the name of a file, without any folder and the prefix of an upload."""

_Record = Mapping[str, object]


class _Annotation(NamedTuple):
    """One annotator's work on a task.

    Attributes:
        table: the place of the export.
        fields: the task's data by its paths; in a flat export, also the controls.
        results: name of each control -> its type and its values; empty in a flat export.
    """

    table: str
    task: str
    annotator: str
    fields: _Record
    results: Mapping[str, tuple[str, list[_Record]]]


class _Control(NamedTuple):
    """Question of the labelling form; ``keys`` read it, and are None if PoQI cannot vote on it."""

    name: str
    kind: str
    keys: Schema | None


def are_tasks(document: object) -> TypeGuard[list[_Record]]:
    """Return whether a document is the full export."""
    if not isinstance(document, list) or not all(
        isinstance(task, dict) and isinstance(task.get("data"), dict) for task in document
    ):
        return False
    return any({"annotations", "total_annotations"} <= task.keys() for task in document) or any(
        {"from_name", "type", "value"} <= result.keys()
        for task in document
        for name in _LISTS
        for work in _records(task.get(name))
        for result in _records(work.get("result"))
    )


def _records(node: object) -> list[_Record]:
    return [one for one in node if isinstance(one, Mapping)] if isinstance(node, list) else []


def _is_full(table: Table) -> bool:
    # The records of a data frame are built on demand, which is slow.
    return table.document is not None and not table.given_names and are_tasks(table.document())


def is_export(table: Table) -> bool:
    """Return whether a table is from Label Studio."""
    return _MARKS.issubset(one.name for one in table.columns) or _is_full(table)


def proposed_for_exports(given: GivenFiles, request: ReadRequest) -> Found | None:
    """Select the answers in exports of Label Studio; None if the tables are something else.

    Raises:
        DataError: PoQI cannot vote on the annotations, or the user must choose a control or a key.
    """
    exports = [*filter(is_export, given.tables)]
    others = [table for table in given.tables if all(table is not one for one in exports)]
    if not exports or request.models_in or request.parts[0].model:
        return None
    is_full = all(map(_is_full, exports))
    if others and not (given.in_folder and (is_full or all(map(has_agreed_labels, others)))):
        return None
    if len({(_is_full(table), table.document is None) for table in exports}) > 1:
        raise DataError(
            f"{given.root} has exports of Label Studio in several formats; export all as JSON"
        )
    files = _only(exports, others, given, request)
    tables, title = files.tables, f"{exports[0].path} is {LAYOUT}"
    form = _FullExport(tables) if is_full else _FlatExport(tables)
    if not form.annotations:
        raise DataError(f"{title} without annotations")
    sample, likely = _sample_keys(form, title)
    # Without two votes on any task, the data may differ only in how each annotator has stored it.
    is_split = not _has_two_votes(form, sample) and _has_two_votes(form, likely)
    paired = likely if is_split else sample
    labels = files.truth and files.place_of(files.truth.path)
    base = _voter_keys(form, paired, files)._replace(labels=labels, classes=files.classes)
    control = _chosen(form.controls(paired), base.over(paired), request, files, title)
    schema = _for_request(_joined(control, base.over(paired)), request)
    if is_split and not request.parts[0].sample:
        doubt = f"{title}, but no task has the same data in two exports, so none has two votes"
        rival = Rival(f"if {likely.sample[0]} alone names the tasks", (schema,))
        raise QuestionError(doubt, tables[0], [rival], files, request)
    models, used = select([schema], files.tables)
    if len(models) == 1:
        files.warnings.append(f"{tables[0].path} has only one annotator, so nothing is voted on")
    return Found(models, used, files, (schema,), (LAYOUT,), find_truth)


def _for_request(schema: Schema, request: ReadRequest) -> Schema:
    """Add what the user has said."""
    if request.kind == "numbers" and schema.answer:
        regexes = tuple((key.replace("answer", "number"), one) for key, one in schema.extract)
        schema = schema._replace(answer=(), number=schema.answer, extract=regexes)
    if request.parts[0].sample:
        schema = schema._replace(extract=tuple(one for one in schema.extract if one[0] != "sample"))
    return request.parts[0].over(schema)


def _only(
    exports: Sequence[Table], others: Sequence[Table], given: GivenFiles, request: ReadRequest
) -> GivenFiles:
    """Keep the exports, with the cells of text files as they are written."""

    def as_written(table: Table) -> Table:
        if table.document or table.sheet:
            return table
        options = request.parts[0].dialect._replace(use_of=lambda name: "texts")
        (read,) = read_tables(table.path, options)
        return table._replace(columns=read.columns, unread=0)

    kept = {id(table): as_written(table) for table in exports}
    models = {
        name: [kept[id(one)] for one in own if id(one) in kept]
        for name, own in given.models.items()
    }
    files = replace(given.copy(), models={k: own for k, own in models.items() if own}, failed={})
    for table in others:
        files.leave_out(table.path, str(given.failed.get(table.place, f"it is not {LAYOUT}")))
    return files


class _FullExport:
    """Lists of tasks in JSON.

    Attributes:
        annotations: those that were not cancelled.
        annotator: the path of the annotator's name; None if the export has no names.
    """

    def __init__(self, tables: Sequence[Table]) -> None:
        tasks = [
            (table.place, task)
            for table in tables
            for task in _records(table.document and table.document())
        ]
        lists = ((key, work) for key in _LISTS for _, t in tasks for work in _records(t.get(key)))
        name = next((name for name, work in lists if work.get("result")), _LISTS[0])
        works = [(place, task, work) for place, task in tasks for work in _records(task.get(name))]
        is_cancelled = any(work.get("was_cancelled") and work.get("result") for *_, work in works)
        self._list = f"{name}/*[was_cancelled!=true]" if is_cancelled else f"{name}/*"
        who = "model_version" if name == "predictions" else "completed_by"
        users = _records([work.get(who) for *_, work in works])
        inner = "email" if all(user.get("email") for user in users) else "id"
        self.annotations = [
            _Annotation(
                place,
                text_of(task.get("id")),
                text_of(user[inner] if isinstance(user := work.get(who), dict) else user),
                dict(_leaves("data", task["data"])),
                _results_in(work),
            )
            for place, task, work in works
            if not work.get("was_cancelled") and work.get("result")
        ]
        are_named = all(one.annotator for one in self.annotations)
        self.annotator = f"{self._list}/{who}" + f"/{inner}" * bool(users) if are_named else None
        if not are_named and len(tables) == 1:
            self._list = f"{name}/{{model}}"

    def data(self, sample: Schema) -> set[str]:
        """Return the fields that have the tasks' data."""
        return {path for one in self.annotations for path in one.fields}

    def controls(self, sample: Schema) -> list[_Control]:
        """Return the controls that have a result."""
        found: dict[str, list[tuple[str, list[_Record]]]] = {}
        for annotation in self.annotations:
            for name, result in annotation.results.items():
                found.setdefault(name, []).append(result)
        controls = []
        for name, results in found.items():
            answers = [values for _, values in results]
            kind, path = _kind_and_path(results[0][0], answers)
            step = "*" if len(found) == 1 else f"*[from_name={name}]"
            paths = (f"{self._list}/result/{step}/value/{path}",)
            role = {"choices": "tags", "number": "number"}.get(path, "answer")
            keys = Schema().with_values(role, paths)
            if path == _VOTES["choices"]:
                keys = keys._replace(classes=_classes(_entries(kind, answers)))
            controls.append(_Control(name, kind, keys if path else None))
        return controls


def _leaves(path: str, node: object) -> Iterator[tuple[str, object]]:
    if not isinstance(node, dict | list):
        yield path, node
        return
    for key, child in node.items() if isinstance(node, dict) else enumerate(node):
        yield from _leaves(f"{path}/{key}", child)


def _results_in(work: _Record) -> dict[str, tuple[str, list[_Record]]]:
    results: dict[str, tuple[str, list[_Record]]] = {}
    for result in _records(work.get("result")):
        kind = str(result.get("type")).casefold()
        # A relation between regions has neither a control nor a value.
        _, values = results.setdefault(str(result.get("from_name", kind)), (kind, []))
        values += _records([result.get("value")])
    return results


def _kind_and_path(kind: str, answers: Sequence[Sequence[_Record]]) -> tuple[str, str]:
    """Name a kind of annotation, and give the path of its answer; "" if there is no vote on it.

    ``answers`` has the values of one control in each annotation.
    """
    if kind not in _VOTES:
        return kind, ""
    if any(len(values) > 1 or _REGION & {*value} for values in answers for value in values):
        return f"{kind} for regions", ""
    if len(entries := _entries(kind, answers)) > sum(map(len, answers)):
        return (kind, kind) if kind == "choices" else (f"{kind} with several entries", "")
    if kind == "taxonomy":
        paths = {(*map(str, path),) for path in entries if isinstance(path, list)}
        if len({path[-1:] for path in paths}) < len(paths):
            return "taxonomy with one name in several branches", ""
    return kind, _VOTES[kind]


def _entries(kind: str, answers: Sequence[Sequence[_Record]]) -> list[object]:
    """Return all that was chosen or written in the values of a control."""
    cells = (value.get(_VOTES[kind].partition("/")[0]) for values in answers for value in values)
    return [one for cell in cells for one in (cell or [None] if isinstance(cell, list) else [cell])]


def _classes(choices: Sequence[object]) -> tuple[str, ...]:
    """Return the choices if a schema must list them, lest one like ``N/A`` count as no answer."""
    names = sorted({*map(text_of, choices)} - {""})
    return (*names,) if len(names) > 1 and any(map(is_missing, names)) else ()


class _FlatExport:
    """Tables with a row for each annotation; see :class:`_FullExport` for the attributes."""

    annotator: str | None = "annotator"

    def __init__(self, tables: Sequence[Table]) -> None:
        self._are_texts = not tables[0].document or bool(tables[0].given_names)
        self.annotations = [
            _Annotation(
                table.place,
                text_of(row.get("id")),
                text_of(row.get("annotator")),
                {k: cell for k, cell in row.items() if k not in _OWN_COLUMNS and not _is_index(k)},
                {},
            )
            for table in tables
            for row in _rows_of(table)
            if text_of(row.get("annotation_id"))
        ]

    def data(self, sample: Schema) -> set[str]:
        """Return the columns that are always filled, and alike in all annotations of a task.

        If each task has one annotation, the controls are told by the rows that ``sample`` pairs.
        """
        tasks = {(one.table, one.task) for one in self.annotations}
        names = set()
        for name in self.annotations[0].fields:
            cells = {(a.table, a.task, text_of(a.fields.get(name))) for a in self.annotations}
            if len(cells) == len(tasks) and all(text for *_, text in cells):
                names.add(name)
        controls = self.controls(sample) if len(tasks) == len(self.annotations) else []
        answers = [one for one in controls if one.kind not in ("textarea", "free text")] or controls
        return names - {one.name for one in answers}

    def controls(self, sample: Schema) -> list[_Control]:
        """Return the columns that can be controls, since they do not merely describe a task."""
        keys = [_sample_of(one, sample) for one in self.annotations]
        differing: list[_Control] = []
        steady: list[_Control] = []
        for name in dict.fromkeys(name for one in self.annotations for name in one.fields):
            cells = [one.fields.get(name) for one in self.annotations]
            texts = [*map(text_of, cells)]
            if any(texts) and name not in sample.sample and not all(map(_FILE.fullmatch, texts)):
                # A task's data is the same in all its annotations.
                differs = len({*zip(keys, texts, strict=True)}) > len({*keys})
                (differing if differs else steady).append(self._control(name, cells))
        typed = [one for one in steady if one.kind not in ("choices", "textarea", _OBJECTS)]
        if any(one.kind != "textarea" for one in differing):
            return [one for one in differing if has_answers(one.name)] or differing + typed
        # Annotators can be unanimous, so the texts may be comments, or else the answers.
        texts_or_choices = [one._replace(kind="free text") for one in differing]
        return texts_or_choices + typed + [one for one in steady if one.kind == "choices"] or steady

    def _control(self, name: str, cells: Sequence[object]) -> _Control:
        """Tell a control's type from its cells: plain for one choice or text, and else JSON."""
        parsed = [_parsed(cell) for cell in cells if text_of(cell)]
        answers = [own for cell in parsed if (own := _records(cell) or _records([cell]))]
        if not answers:
            if len({*map(text_of, parsed)}) > max(len(parsed) / 2, 3):
                return _Control(name, "textarea", Schema(answer=(name,)))
            return _Control(name, "choices", Schema(answer=(name,), classes=_classes(parsed)))
        keys = [*answers[0][0]]
        kinds = [key for key in keys if key.endswith("labels")] + [k for k in keys if k in _VOTES]
        kind = next(iter(kinds), "textarea" if keys == ["text"] else _OBJECTS)
        kind, path = _kind_and_path(kind, answers)
        if path == "choices" and self._are_texts:
            return _Control(name, kind, Schema(tags=(name,), json_field=path))
        if not path or kind in ("choices", "textarea"):
            return _Control(name, f"{kind} in JSON-MIN" if path == "choices" else kind, None)
        role = "number" if kind == "number" else "answer"
        if not self._are_texts:
            return _Control(name, kind, Schema().with_values(role, (f"{name}/0/{path}",)))
        regex = r'"([^"]*)"\]\]' if kind == "taxonomy" else rf'"{kind}": ?"?([^"}},]*)'
        return _Control(name, kind, Schema(extract=((role, regex),)).with_values(role, (name,)))


def _is_index(name: str) -> bool:
    return is_unnamed(name) or name.startswith("Unnamed: ")


def _rows_of(table: Table) -> Sequence[_Record]:
    if table.document and (rows := _records(table.document())):
        return rows
    columns = {name: column.texts.decoded().tolist() for name, column in table.scalars.items()}
    return [dict(zip(columns, row, strict=True)) for row in zip(*columns.values(), strict=True)]


def _parsed(cell: object) -> object:
    if isinstance(cell, str) and cell.startswith(("[{", "{")):
        with suppress(ValueError, RecursionError):
            return json.loads(cell)
    return cell


def _sample_of(annotation: _Annotation, keys: Schema) -> str:
    """Return the name that the ``sample`` and ``extract`` of a schema give to a task."""
    if keys.sample in ((), ("id",)):
        return annotation.task or repr(annotation.fields)
    leaves = dict(leaf for field in annotation.fields.items() for leaf in _leaves(*field))
    regex = dict(keys.extract).get("sample", "(?s)(.*)")
    return ", ".join(_part(regex, leaves.get(path)) for path in keys.sample)


def _part(regex: str, cell: object) -> str:
    return match[1] if (match := re.search(regex, text_of(cell))) else ""


def _has_two_votes(form: _FullExport | _FlatExport, keys: Schema) -> bool:
    return len({_sample_of(one, keys) for one in form.annotations}) < len(form.annotations)


def _sample_keys(form: _FullExport | _FlatExport, title: str) -> tuple[Schema, Schema]:
    """Name the samples so that two tasks are one only if all their data agree.

    The ``id`` does so, unless the exports are of projects that number their tasks differently.

    Returns:
        These keys, and the single field by which the exports have most tasks in common.

    Raises:
        DataError: no field tells the tasks apart.
    """
    by_id = Schema(sample=("id",) * all(one.task for one in form.annotations))
    tasks = [*{(one.table, _sample_of(one, by_id)): one for one in form.annotations}.values()]
    if len({one.table for one in tasks}) < 2:
        return by_id, by_id
    likely = _likeliest_key(tasks, by_id)
    names = form.data(likely)
    data = [
        {
            path: text
            for name in one.fields
            if name in names
            for path, cell in _leaves(name, one.fields[name])
            if (text := _part(_WITHOUT_UPLOAD, cell))
        }
        for one in tasks
    ]
    if by_id.sample and _ids_follow_data(tasks, data):
        return by_id, likely
    if not (paths := _telling_paths(tasks, data)):
        raise DataError(f"{title}, but the exports have different fields of data; give a schema")
    return Schema(sample=paths, extract=(("sample", _WITHOUT_UPLOAD),)), likely


def _likeliest_key(tasks: Sequence[_Annotation], by_id: Schema) -> Schema:
    counts = {}
    for name, cell in tasks[0].fields.items():
        is_file = _FILE.fullmatch(text_of(cell)) is not None
        keys = Schema(sample=(name,), extract=(("sample", _FILE_NAME),) * is_file)
        names = [(one.table, _sample_of(one, keys)) for one in tasks]
        if all(name for _, name in names) and 10 * len({*names}) > 9 * len(names):
            counts[keys] = len({name for _, name in names})
    best = min(counts, key=counts.__getitem__, default=by_id)
    return best if counts.get(best, 0) < len(tasks) else by_id


def _ids_follow_data(tasks: Sequence[_Annotation], data: Sequence[Mapping[str, str]]) -> bool:
    """Return whether each id has the same data everywhere, and equal data has a common id.

    A text that is imported twice has two ids, in every export.
    """
    ids: dict[frozenset[tuple[str, str]], dict[str, set[str]]] = {}
    for task, own in zip(tasks, data, strict=True):
        ids.setdefault(frozenset(own.items()), {}).setdefault(task.table, set()).add(task.task)
    counts = [len(set[str]().union(*by_table.values())) for by_table in ids.values()]
    longest = [max(map(len, by_table.values())) for by_table in ids.values()]
    return counts == longest and sum(counts) == len({task.task for task in tasks})


def _telling_paths(
    tasks: Sequence[_Annotation], data: Sequence[Mapping[str, str]]
) -> tuple[str, ...]:
    """Return one path that all exports have, or all such, to tell apart different data."""
    users = {(task.table, path) for task, own in zip(tasks, data, strict=True) for path in own}
    counts, tables = Counter(path for _, path in users), len({task.table for task in tasks})
    paths = [path for path in sorted(counts) if counts[path] == tables]
    distinct = len({frozenset(own.items()) for own in data})
    for chosen in (*([path] for path in paths), paths):
        if len({tuple(map(own.get, chosen)) for own in data} - {(None,), ()}) == distinct:
            return (*chosen,)
    return ()


def _voter_keys(form: _FullExport | _FlatExport, sample: Schema, files: GivenFiles) -> Schema:
    """Say who votes: the annotators, or the files if each is the work of one.

    In separate installations, every annotator is the user 1.
    """
    users: dict[str, set[str]] = {}
    for one in form.annotations:
        users.setdefault(one.table, set()).add(one.annotator)
    work = {(one.table, one.annotator, _sample_of(one, sample)) for one in form.annotations}
    collide = len({(user, task) for _, user, task in work}) < len(work)
    are_own = len(set[str]().union(*users.values())) == len(users) == sum(map(len, users.values()))
    is_by_file = len(files.models) > 1 and most(len(own) == 1 for own in users.values())
    is_by_file = form.annotator is None or (is_by_file and (collide or are_own))
    keys = Schema() if is_by_file else Schema(model=(str(form.annotator),))
    if not files.tables[0].is_file:
        return keys
    patterns = (
        pattern_of(table, stem_of(name) * is_by_file, files)
        if len(files.tables) > 1
        else table.place
        for name, own in files.models.items()
        for table in own
    )
    paths, ignore = with_ignored(tuple(dict.fromkeys(patterns)), files.tables, files)
    return keys._replace(files=paths, ignore=ignore)


def _joined(control: _Control, base: Schema) -> Schema:
    keys = control.keys or Schema()
    return keys.over(base)._replace(extract=(*keys.extract, *base.extract))


def _chosen(
    controls: Sequence[_Control], base: Schema, request: ReadRequest, files: GivenFiles, title: str
) -> _Control:
    """Return the control that is voted on, and warn of the others.

    Raises:
        DataError: there is none, or there are several.
    """

    def listed(some: Sequence[_Control]) -> str:
        return first_of([f"{one.name} ({one.kind})" for one in some], 10)

    wanted = [one for one in controls if one.name in request.usecols or not request.usecols]
    if not wanted:
        raise DataError(
            f"{title} without answers to {first_of(request.usecols, 3)}; it has {listed(controls)}"
        )
    usable = [one for one in wanted if one.keys]
    # A text area beside other controls is for comments.
    texts = [one for one in usable if one.kind == "textarea"]
    if len(texts) < len(wanted):
        others = [one for one in usable if one not in texts]
        usable = texts if texts and request.kind == "texts" else others
    if not usable:
        refused = listed([one for one in wanted if not one.keys])
        raise DataError(
            f"{title}, with annotations that PoQI cannot vote on: {refused}; it votes on "
            f"{', '.join(_VOTES)} for a whole task"
        )
    if len(usable) > 1:
        rivals = [Rival(f"for {one.name}", (_joined(one, base),)) for one in usable[:10]]
        doubt = f"{title}, with several questions: {listed(usable)}"
        raise QuestionError(doubt, files.tables[0], rivals, files, request)
    if rest := [one for one in wanted if one is not usable[0]]:
        files.warnings.append(f"the vote is on {usable[0].name}, and not on {listed(rest)}")
    return usable[0]
