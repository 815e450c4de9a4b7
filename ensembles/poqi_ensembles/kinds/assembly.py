"""Bring the selected answers of all models together: choose and align them for their kind."""

import re
from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace
from pathlib import Path
from typing import NamedTuple

import numpy as np

from poqi_common.arguments import spell_argument, spell_either
from poqi_common.words import counted, inflected
from poqi_core.messages.prediction import ABSTAINS
from poqi_ensembles.formats.cells import as_text
from poqi_ensembles.formats.coded import text_of
from poqi_ensembles.formats.csv import lines_in
from poqi_ensembles.formats.registry import table_in
from poqi_ensembles.formats.table import LEAST_ROWS_READ, Table, TableOptions
from poqi_ensembles.kinds.aligned import AlignedAnswers
from poqi_ensembles.kinds.checks import some_votes, warnings_about_authors
from poqi_ensembles.kinds.class_spellings import doubts_about_spellings
from poqi_ensembles.kinds.classes.encoding import turned
from poqi_ensembles.kinds.copies import Repetitions, warnings_about_twins
from poqi_ensembles.kinds.encoding import Encoding, usual_role
from poqi_ensembles.kinds.key_columns import find_unused_names, key_columns_of
from poqi_ensembles.kinds.match_key import check_match_applies
from poqi_ensembles.kinds.outputs import LoadedAnswers
from poqi_ensembles.kinds.registry import ANSWER_KINDS
from poqi_ensembles.kinds.repeated_names import warnings_about_repeated_names
from poqi_ensembles.kinds.rival_labels import doubts_about_rivals
from poqi_ensembles.kinds.shifted_ids import doubts_about_first_id
from poqi_ensembles.kinds.truth import TruthFinder, TruthSearch
from poqi_ensembles.reading.align import SampleAxis, align, column_beside
from poqi_ensembles.reading.answers import Complaints, ModelAnswers, most
from poqi_ensembles.reading.doubts import Doubt, Rival, Topic, topic_for
from poqi_ensembles.reading.file_patterns import without_needless_ignores
from poqi_ensembles.reading.files import GivenFiles
from poqi_ensembles.reading.label_match import LabelSource, MatchedBy
from poqi_ensembles.reading.models import choose_nodes
from poqi_ensembles.reading.names import has_word_for_truth
from poqi_ensembles.reading.paths import captured, is_ignored, path_of
from poqi_ensembles.reading.request import ReadRequest
from poqi_ensembles.reading.schema import KIND_OF_ROLE, Schema, as_argument
from poqi_runner.errors import DataError, RequestError, setting
from poqi_runner.votes import check_table

_MOST_TRUE_VOTERS = 5
"""Maximum number of warnings about voters that are called like true labels."""


class Found(NamedTuple):
    """Answers of each model, and how they were found.

    Attributes:
        used: name of each column -> the key of the schema that uses it; "" if none does.
        schemas: the schemas that have selected the models; empty for plain lists and arrays.
        layouts: how the tables seem to be arranged.
        find_truth: if the schemas were inferred, the function that looks for true labels.
        unread: the number of rows that were skipped at the end of every table.
    """

    models: Sequence[ModelAnswers]
    used: Mapping[str, str]
    files: GivenFiles
    schemas: tuple[Schema, ...] = ()
    layouts: tuple[str, ...] = ()
    find_truth: TruthFinder | None = None
    unread: int = 0

    @property
    def is_guess(self) -> bool:
        """True if the schemas were inferred."""
        return self.find_truth is not None

    @property
    def is_files(self) -> bool:
        """True if the answers come from files."""
        return self.files.tables[0].is_file


def assembled(selected: Found, request: ReadRequest) -> LoadedAnswers:
    """Turn the answers of each model into the input of a vote.

    Raises:
        DataError: half of the models are unusable, or the true labels do not fit.
    """
    if request.file_names:
        selected = selected._replace(models=[*_renamed(selected.models, request.file_names)])
    files, schema = selected.files, next(iter(selected.schemas), request.parts[0])
    classes = request.classes or schema.classes
    chosen, about_names = _chosen(selected, request)
    models = [
        replace(turned(model, len(classes)), has_exact_classes=model.name in files.estimators)
        for model in chosen
    ]
    complaints = Complaints(models)
    complaints.warn(*about_names)
    axis = _axis(selected, request, models, complaints)
    count = _count_of_samples(request, axis, selected.unread)
    if request.needs_table:
        check_table(len(models), count)
    kind = request.kind or KIND_OF_ROLE.get(complaints.usable(models)[0].role)
    # A few samples would not show how the true labels are meant.
    size = count if kind == "numbers" else min(max(count, LEAST_ROWS_READ), axis.size)
    job = Encoding(
        models,
        axis._replace(size=size),
        complaints,
        kind,
        classes,
        is_described=bool(selected.schemas) and not selected.is_guess,
        finds_classes=request.finds_classes,
        keeps_probabilities=request.keeps_probabilities,
    )
    if files.truth is not None and _has_header_as_row(files.truth, selected.used, request.match_by):
        files.truth = table_in(files.truth.path, schema.dialect._replace(header=0), set())
    search = TruthSearch(
        files,
        request,
        schema,
        selected.find_truth,
        complaints.usable(models),
        axis,
        axis.size + selected.unread + len(files.later),
        selected.used,
    )
    reader = ANSWER_KINDS[_name_of_reader(job, kind)]
    reading = reader.read(AlignedAnswers(job, search, bool(selected.schemas)))
    check_match_applies(request, reading.label_match)
    complaints.warn(*doubts_about_rivals(reading, search))
    complaints.warn(*doubts_about_first_id(reading, search))
    if kind != "texts":
        complaints.warn(*doubts_about_spellings(reading, search.models, classes))
    repetitions = Repetitions(reading)
    reading = replace(
        reading,
        copies=repetitions.copies,
        labels_without_output=reading.truth.without_output if reading.truth else 0,
        cut_samples=search.total - count,
    )
    reading = _first(reading, count)
    reading = _with_origin(reading, selected, chosen, schema)
    reading = replace(reading, unused_names=find_unused_names(reading, search))
    complaints.warn(*warnings_about_repeated_names(reading))
    crashed = reading.find_models(request.crashed)
    running = [model for model in search.models if model.name not in crashed]
    complaints.warn(*repetitions.warnings(files.authors.keys(), crashed))
    complaints.warn(*warnings_about_twins(files.twins, running))
    complaints.warn(*_doubts_about_true_voters(selected, search, crashed))
    complaints.warn(*_warnings_about_fields(selected, models, schema, request))
    if classes or request.options:
        complaints.warn(*_doubts_about_extracted(reading, models))
    return _with_findings(reading, selected, models, search, complaints)


def _renamed(models: Sequence[ModelAnswers], names: Mapping[Path, str]) -> Iterator[ModelAnswers]:
    """Call models as the user calls their files; several in one file keep their own names too."""
    paths = (model.path or Path() for model in models)
    given = [names.get(path, names.get(path.parent)) for path in paths]
    counts = Counter(given)
    for model, name in zip(models, given, strict=True):
        if name is None:
            yield model
        else:
            yield replace(model, name=name if counts[name] == 1 else f"{name} {model.name}")


def _axis(
    selected: Found, request: ReadRequest, models: Sequence[ModelAnswers], complaints: Complaints
) -> SampleAxis:
    """Bring the samples of all models into one order, and name them.

    Raises:
        DataError: rows were skipped, although they may belong to the first samples.
    """
    axis = align(complaints.usable(models), complaints, are_named=bool(request.samples))
    axis = _with_names(axis, request, selected.unread)
    if selected.is_guess and not axis.names:
        axis = _with_usual_numbers(axis, models, selected.used, complaints)
    is_reordered = any(at is not None for at in axis.positions.values())
    # The classes of votes are known only after the last row.
    if selected.unread and (is_reordered or models[0].role != "scores"):
        raise DataError("all rows are needed")
    return axis


def _count_of_samples(request: ReadRequest, axis: SampleAxis, unread: int) -> int:
    """Return how many samples the user wants.

    Raises:
        DataError: there are not so many.
    """
    total = axis.size + unread
    count = total if request.first is None else request.first
    if not 1 <= count <= axis.size:
        raise RequestError(f"{spell_argument('samples')} must be from 1 to {total}, not {count}")
    return count


def _name_of_reader(job: Encoding, kind: str | None) -> str:
    if kind in ("numbers", "texts"):
        return kind
    return "tags" if usual_role(job) == "tags" else "classes"


def _with_origin(
    reading: LoadedAnswers, selected: Found, chosen: Sequence[ModelAnswers], schema: Schema
) -> LoadedAnswers:
    """Record by which schemas the answers were read, and which fields and files are left out."""
    files = selected.files
    taking_part = {*chosen}
    left_out = [model.name for model in selected.models if model not in taking_part]
    reading = replace(
        reading,
        schemas=tuple(without_needless_ignores(part, files) for part in selected.schemas),
        used={**selected.used, **dict.fromkeys(_fields_of_other_lengths(selected), "")},
        left_out=(*files.left_out, *left_out),
        other_files=tuple(files.others),
        layouts=selected.layouts,
        is_guess=selected.is_guess,
    )
    truth = reading.truth
    is_beside = truth and truth.match and truth.match.source is LabelSource.OUTPUTS
    if truth is None or not (selected.is_files or is_beside):
        return reading
    # The printed schemas must find the true labels again, without a guess.
    is_beside = is_beside or any(truth.path == model.path for model in chosen)
    labels = None if is_beside else files.place_of(truth.path)
    column = path_of(truth.column) if is_beside or schema.truth else None
    schemas = tuple(
        part._replace(
            truth=column, labels=labels, ignore=tuple(p for p in part.ignore if p != column)
        )
        for part in reading.schemas
    )
    used = {**reading.used, truth.column: "truth"} if is_beside else reading.used
    return replace(reading, schemas=schemas, used=used)


def _fields_of_other_lengths(selected: Found) -> Iterator[str]:
    """Yield the fields that are skipped for their length, unless they name classes or models."""
    tables = [table for table in selected.files.tables if table.other_arrays]
    if not tables:
        return
    models = selected.models
    names = {text_of(name) for one in models for name in (one.name, one.alias, *one.classes)}
    for table in tables:
        for name, cells in table.other_arrays.items():
            has_names = cells.ndim == 1 and all(text_of(cell) in names for cell in cells)
            if name not in selected.used and not has_names:
                yield name


def _warnings_about_fields(
    selected: Found, models: Sequence[ModelAnswers], schema: Schema, request: ReadRequest
) -> Iterator[str]:
    """Yield what the user may not expect of the columns that were skipped, and of ``extract``."""
    # In Python, nobody need ever print the guess, which lists the unused columns.
    is_unseen = selected.is_guess and not selected.is_files
    is_wide = schema.role == "answer" and len(selected.files.models) == 1 and not schema.model
    silent = [name for name, key in selected.used.items() if not key]
    if is_unseen and is_wide and silent and not request.usecols:
        yield no_vote_for(silent)
    if not selected.is_guess and schema.role in ("answer", "number"):
        yield from (
            f"{name} in {table.path} has no vote, as it has {counted(len(cells), 'cell')}, and the "
            f"others {table.rows:,}; if it is not a model, add {setting('ignore', name)}"
            for table in selected.files.tables
            for name, cells in table.other_arrays.items()
            if cells.ndim == 1 and name not in selected.used and not is_ignored(schema, name)
            if any(captured(path, name) is not None for path in schema.values)
        )
    for model in models:
        if model.doubtful:
            yield (
                f"extract matches different parts in {model.doubtful:,} of the texts of "
                f"{model.name}, and the first counts; for the last, begin the regex with (?s).*"
            )


def _doubts_about_extracted(
    reading: LoadedAnswers, models: Sequence[ModelAnswers]
) -> Iterator[Doubt]:
    """Doubt that texts without the wanted part are no answers, if they may be all of a class."""
    unread = sum(model.unread for model in models)
    if unread < 2 or not reading.has_classes:
        return
    classes, (_, labels) = reading.answers.classes, some_votes(reading.answers.votes)
    voted = {*np.unique(labels).tolist()}
    silent = [name for number, name in enumerate(classes) if number not in voted]
    # With few unread texts, or several classes without a vote, a class is simply rare.
    if len(silent) == 1 and 4 * unread * len(classes) >= len(labels):
        yield Doubt(
            f"{unread:,} texts lack the part that is extracted, and no vote is for {silent[0]!r}; "
            f"if they mean that class, change {setting('extract')} or {setting('json_field')}, "
            "and otherwise leave it out of the possible answers",
            topic=topic_for(sum(model.unread > 0 for model in models), len(models)),
        )


def _doubts_about_true_voters(
    selected: Found, search: TruthSearch, crashed: set[str]
) -> Iterator[str]:
    """Doubt each voter that is called like true labels, unless the user names it."""
    request, models = search.request, search.models
    suspects = [one for one in models if has_word_for_truth(one.name)]
    if len(suspects) == len(models):  # The word belongs to the task, as in true_or_false_gpt.
        return
    paths = [path for part in request.parts for path in part.values]
    named = {*paths, *request.usecols, *(request.wanted or ()), *request.voters, *crashed}
    named |= selected.files.authors.keys()  # PoQI has asked these models itself.
    for model in suspects[:_MOST_TRUE_VOTERS]:
        field = model.alias or model.name
        if not named.isdisjoint((model.name, field, path_of(field))):
            continue
        if field in selected.used or (model.path is None and not search.schema.model):
            topic = Topic.GUESS if selected.schemas or search.schema.role else Topic.ANSWERS
            yield votes_as_a_model(
                field, setting("truth", field), topic, Schema(truth=path_of(field))
            )
        elif model.path is not None and len(selected.files.models) > 1:
            in_call = as_argument(Schema(labels=selected.files.place_of(model.path)))
            remedy = spell_either(command=setting("labels", str(model.path)), call=in_call)
            yield votes_as_a_model(model.name, remedy, Topic.GUESS)
        else:
            yield votes_as_a_model(model.name, "a column of their own", Topic.GUESS)


def votes_as_a_model(name: str, remedy: str, topic: Topic, keys: Schema | None = None) -> Doubt:
    """Return the doubt about a voter that may have the true labels; ``keys`` would say so."""
    doubt = f"{name} votes as a model; if it has the true labels, say so with {remedy}"
    if topic is Topic.ANSWERS:
        doubt += f", and otherwise list all models with {setting('answer')}"
    return Doubt(doubt, [Rival(f"if {name} has the true labels", keys=keys)] if keys else [], topic)


def no_vote_for(columns: Sequence[str]) -> str:
    """Return the warning about columns that were not taken for models."""
    return (
        f"no vote for {', '.join(columns)}; if these are models, list all with {setting('answer')}"
    )


def _with_findings(
    reading: LoadedAnswers,
    selected: Found,
    models: Sequence[ModelAnswers],
    search: TruthSearch,
    complaints: Complaints,
) -> LoadedAnswers:
    """Add warnings, the count of unreadable texts, key columns, and whether it may be a crowd."""
    files = selected.files
    # A model was asked about a sample if its own list or file has a place for it.
    were_asked = most(at is None for at in search.axis.positions.values())
    crashed = reading.find_models(search.request.crashed)
    running = [model.name for model in search.models if model.name not in crashed]
    authors = {name: files.authors.get(name, []) for name in running}
    caveats = (*warnings_about_authors(authors),)
    answers = reading.answers._replace(
        warnings=(*caveats, *files.warnings, *complaints.warnings, *reading.answers.warnings),
        may_be_crowd=len(files.tables) < len(selected.models) or not were_asked,
        unreadable=reading.answers.unreadable + sum(model.unread for model in models),
        key_columns=None if reading.kind == "masks" else key_columns_of(reading, search),
    )
    is_flawed = complaints.has_invalid_answers
    return replace(reading, answers=answers, caveats=caveats, has_invalid_answers=is_flawed)


def _has_header_as_row(truth: Table, used: Mapping[str, str], told: str | None) -> bool:
    """Return whether the first row of the true labels has the name of the column of samples.

    With the header, a file that lacks one sample has as many lines as there are samples.
    """
    names = [name for name, key in used.items() if key == "sample"]
    names = [told] if told and told != MatchedBy.POSITION else names
    keys = {name for name in names if name and not name.isdecimal()}
    first = {name for column in truth.scalars.values() for name in as_text(column.cells[:1])}
    return not keys & {*truth.scalars} and bool(keys & first)


def _chosen(selected: Found, request: ReadRequest) -> tuple[Sequence[ModelAnswers], list[str]]:
    """Return the models that take part, in their order, and warnings about the others."""
    if not selected.models:
        raise DataError(f"the schema selects no model in {selected.files.root}")
    if not selected.is_files and request.wanted is request.unwanted is None:
        return selected.models, []
    by_name = {model.name: model for model in selected.models}
    aliases = {model.name: model.alias for model in selected.models}
    files = selected.files
    names, warnings = choose_nodes(
        [*by_name], request.wanted, request.unwanted, files.root, aliases, files.unused
    )
    return [by_name[name] for name in names], warnings


def _with_names(axis: SampleAxis, request: ReadRequest, unread: int) -> SampleAxis:
    """Call the samples as the user does.

    Raises:
        DataError: she has given more or fewer names than there are samples.
    """
    names, total = request.samples, axis.size + unread
    if isinstance(names, Path):
        return axis._replace(
            names=tuple(_names_in_file(names, request.parts[0].dialect, total)[: axis.size])
        )
    if not names or axis.names:
        return axis
    if len(names) != total:
        raise DataError(
            f"there {inflected(total, 'is', 'are')} {counted(total, 'sample')}, but "
            f"{counted(len(names), 'name')} for them"
        )
    return axis._replace(names=tuple(names))


def _with_usual_numbers(
    axis: SampleAxis,
    models: Sequence[ModelAnswers],
    used: Mapping[str, str],
    complaints: Complaints,
) -> SampleAxis:
    """Number the samples from 1 if most models do, although others have made their numbers useless.

    Tables that count their rows in different ways are matched by position.
    """
    usable, first = complaints.usable(models), next(iter(used), None)
    if first is None or used[first] or any(at is not None for at in axis.positions.values()):
        return axis
    columns = (model.field(path_of(first)) for model in usable)
    if not most(cells and text_of(cells.values[cells.codes[0]]) == "1" for cells in columns):
        return axis
    numbers, others = column_beside(usable, axis, path_of(first)) or (None, [])
    if numbers is None or not (others or len(usable) < len(models)):
        return axis
    names = tuple(numbers.decoded().tolist())
    if names != tuple(map(str, range(1, axis.size + 1))):
        return axis
    complaints.warn(
        *(
            Doubt(
                f"{model.title} numbers its rows in another way than most models",
                [Rival(f"if {first} names the samples", keys=Schema(sample=(path_of(first),)))],
            )
            for model in others
        )
    )
    return axis._replace(names=names)


def _names_in_file(path: Path, options: TableOptions, samples: int) -> list[str]:
    """Read the sample names from a file that lists them in the order of the outputs.

    Raises:
        DataError: the file has more or fewer names than there are samples.
    """
    lines = lines_in(path, options.encoding) if path.suffix in (".txt", ".csv") else []
    if path.suffix == ".txt":  # In a text file each line is a name, even with commas.
        names = [*dict.fromkeys(lines)]
    elif lines and not re.search(r"[,;\t|]", "".join(lines)):
        # A single column of names, which can have spaces.
        names = [*dict.fromkeys(lines[len(lines) == samples + 1 :])]
    else:
        table = table_in(path, options, {samples})
        names = max(([*dict.fromkeys(as_text(column.cells))] for column in table.columns), key=len)
    if len(names) != samples:
        raise DataError(
            f"{path} has names of {counted(len(names), 'sample')}, but the outputs have {samples}; "
            "give a file with a name for each, in the order of the outputs"
        )
    return names


def _first(reading: LoadedAnswers, count: int) -> LoadedAnswers:
    """Keep the first ``count`` samples."""
    if count < reading.samples:
        reading = reading.of_samples(np.arange(count))
    truth = reading.truth and reading.truth.first(count)
    if truth is not None and reading.has_classes and (truth.values == ABSTAINS).all():
        warning = f"{truth.path.name} has no true label for the {counted(count, 'sample')}"
        return replace(reading, truth=None).with_warning(warning)
    return replace(reading, truth=truth)
