"""The files of :mod:`.cache.outputs` as input of the reader, which need not guess about them."""

import hashlib
from collections import Counter
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import replace
from pathlib import Path
from typing import NamedTuple, cast

import numpy as np

from poqi_common.words import inflected, without_passwords
from poqi_ensembles.formats.cells import as_text
from poqi_ensembles.formats.coded import text_of
from poqi_ensembles.formats.numpy import table_of_arrays
from poqi_ensembles.formats.table import Table, TableOptions
from poqi_ensembles.kinds.classes.scores import KINDS_OF_SCORES
from poqi_ensembles.kinds.outputs import LoadedAnswers
from poqi_ensembles.kinds.texts.options import match_option
from poqi_ensembles.models.answers.folders import classes_of_folders
from poqi_ensembles.models.answers.labels import Arrays, are_two_classes, fitted_classes
from poqi_ensembles.models.cache.authors import authors_in
from poqi_ensembles.models.cache.order import in_last_order
from poqi_ensembles.models.cache.outputs import UNANSWERED, about_in, hashes_in, note_in, unpacked
from poqi_ensembles.models.inputs.input_set import InputSet
from poqi_ensembles.models.load import kind_of_digest
from poqi_ensembles.models.names import alias_of, form_of
from poqi_ensembles.reading.answers import usual
from poqi_ensembles.reading.files import GivenFiles
from poqi_ensembles.reading.folders import in_natural_order
from poqi_ensembles.reading.request import ReadRequest
from poqi_ensembles.reading.schema import Schema
from poqi_runner.arrays import AnyArray
from poqi_runner.errors import setting
from poqi_runner.numpy_files import read_arrays
from poqi_runner.provenance import Note

_OF_ROWS = {"samples", "scores", "answers", "truth"}

_ARRAYS = {*_OF_ROWS, "classes", "hashes", "replies"}

_ROLES = {"scores": "scores", "answers": "answer", "numbers": "number", "multilabel": "tags"}
"""Name of an array, or kind of answers -> its key in a schema."""

OTHER_INPUTS = (
    "no file answers exactly these inputs, so a page does not show them; if the models got only "
    "some of their columns, repeat the command that ran the models"
)

_DIGITS = 12
"""Number of digits of a digest that a report shows."""


class _Saved(NamedTuple):
    """Outputs file of one model."""

    table: Table
    arrays: dict[str, AnyArray]
    note: Note

    @property
    def all_about(self) -> Note:
        """What the note says about the model."""
        return about_in(self.note)

    def about(self, key: str) -> object:
        """Return one thing that the note says about the model; "" if it says nothing."""
        return self.all_about.get(key, "")

    @property
    def authors(self) -> list[str]:
        """The models that have answered, each with the alias by which the user tells it apart."""
        model = self.note.get("model")
        name = str(model.get("name")) if isinstance(model, dict) else ""
        alias = alias_of(name)
        return [f"{one} ({alias})" if alias else one for one in authors_in(self.all_about)]

    @property
    def gives_fractions(self) -> bool:
        """True for an estimator that predicts fractions, and is not marked as a regressor."""
        is_unmarked = bool(self.about("labels")) and not self.about("kind")
        return is_unmarked and np.ndim(self.arrays.get("scores", 0)) == 1

    @property
    def given_classes(self) -> tuple[str, ...]:
        """The classes that the user named when the model was asked."""
        if self.note.get("has_given_classes"):
            return (*self.arrays["classes"].tolist(),)
        return (*cast("Sequence[str]", self.about("classes")),)


def files_of(
    paths: Mapping[str, Path], held: Mapping[str, Arrays], inputs: InputSet, request: ReadRequest
) -> GivenFiles:
    """Return the arrays that a result has ``held`` for each model, as if read from its files."""
    files = GivenFiles(next(iter(paths.values())).parent)
    files.later = inputs.later
    for name, path in paths.items():
        files.models[name] = [table_of_arrays(path, held[name])._replace(place=path.name)]
    files.open_named_truth(request, {len(inputs) + len(files.later)})
    return files


def described(
    files: GivenFiles, request: ReadRequest, held: Mapping[str, Arrays]
) -> tuple[ReadRequest, dict[str, str]]:
    """Bring the outputs files among ``files`` to the same inputs, and to one kind of answers.

    ``held`` has the arrays of each model if a result holds them, and is empty otherwise.

    Returns:
        The request, with schemas if there are no other files; and the version of each model.
    """
    saved = {}
    for name, (table, *others) in files.models.items():
        names = {*table.other_arrays, *(column.name for column in table.columns)}
        if {"samples", "hashes"} <= names <= _ARRAYS and table.is_file and not others:
            arrays = {**table.other_arrays, **{own.name: own.cells for own in table.columns}}
            saved[name] = _Saved(table, unpacked(arrays), _note_of(table.path, held.get(name)))
    if not saved:
        return request, {}
    if files.in_folder:
        files.models = in_last_order(files)
        saved = {name: saved[name] for name in files.models if name in saved}
    versions = {name: _version_of(own) for name, own in saved.items()}
    files.authors = {name: own.authors for name, own in saved.items()}
    files.estimators = {name for name, own in saved.items() if fitted_classes(own.all_about)}
    are_all = len(saved) == sum(bool(tables[0].columns) for tables in files.models.values())
    given_classes = {own.given_classes for own in saved.values()}
    _spell_alike([own.arrays for own in saved.values() if "classes" in own.arrays])
    left_out = _match_inputs(saved, request, files.warnings)
    if are_all and len(given := given_classes - {()}) == 1 and not request.parts[0].classes:
        request = request._replace(classes=request.classes or given.pop())
    elif are_all and _may_take_folders(request):
        voting = [own for name, own in saved.items() if name not in left_out]
        arrays_of_all, notes = [own.arrays for own in voting], [own.note for own in voting]
        request = request._replace(classes=classes_of_folders(arrays_of_all, notes, files.later))
        files.has_folder_classes = bool(request.classes)
    if not (request.kind or request.named_answers) and _score_signs(saved.values(), files, request):
        request = request._replace(classes=(-1, 1))
    kinds = {
        name: _kind_of(
            own, request, _known_classes(own, saved.values(), files, request), files.warnings
        )
        for name, own in saved.items()
        if name not in left_out
    }
    if are_all and request.kind is None and (said := Counter(filter(None, kinds.values()))):
        kind = max(said, key=lambda kind: (said[kind], kind == "classes"))
        left_out |= {
            name: f"it gives {own}, and other models {kind}; choose with {setting('kind')}"
            for name, own in kinds.items()
            if own not in ("", kind)
        }
        if kind != "classes":
            request = request._replace(settings=request.settings._replace(kind=kind))
    _note_labels(files, [own for name, own in saved.items() if name not in left_out], request)
    # Beside named classes, a function that answers "N/A" and means none of them abstains.
    literal = frozenset[str]() if request.named_answers and request.kind != "texts" else None
    for name, own in [*saved.items()]:
        # The hashes are longer than the answers, which can be square.
        table = table_of_arrays(own.table.path, own.arrays, TableOptions(mentions=lambda _: True))
        files.models[name] = [table._replace(place=own.table.place, literal=literal)]
        if name in left_out:
            files.leave_out(own.table.path, left_out[name])
            del files.models[name], saved[name]
    files.twins = _find_twins(saved.values())
    if are_all and request.unwanted is None:  # No model is left out for its name.
        request = request._replace(unwanted=())
    if are_all and not request.parts[0].role and not request.schemas[1:]:
        schema = next(iter(request.schemas), Schema())
        schemas = _schemas_of([*saved.values()], request.kind)
        request = request._replace(schemas=tuple(map(schema.over, schemas)))
    return request, versions


def _find_twins(saved: Iterable[_Saved]) -> list[list[Path]]:
    """Return the groups of files whose notes name the same model, with the same digest.

    The digest of a chat model is that of its prompts, and a server has none.
    """
    groups: dict[tuple[str, str], list[Path]] = {}
    for own in saved:
        model = own.note.get("model")
        if isinstance(model, dict) and model.get("digest"):
            if form_of(called := str(model.get("name"))) != "chat":
                groups.setdefault((called, str(model["digest"])), []).append(own.table.path)
    return [paths for paths in groups.values() if len(paths) > 1]


def with_own_labels(reading: LoadedAnswers, files: GivenFiles) -> LoadedAnswers:
    """Give the classes the values and the type that most asked models have; files give texts."""
    answers = reading.answers._replace(keeps_numbers=files.has_folder_classes)
    if answers.labels_of_sets or not (files.labels or files.label_types):
        return replace(reading, answers=answers)
    # The most frequent value of each text is written last.
    counts = Counter((type(label), label) for label in files.labels)
    own = {text_of(label): label for (_, label), _ in reversed(counts.most_common())}
    classes = answers.classes
    if not classes and any(isinstance(label, str) for label in own.values()):
        are_counted = own.keys() == {*map(str, range(len(own)))}  # The texts "0", "1" and so on
        classes = (*range(len(own)),) if are_counted and reading.classes == len(own) else ()
    classes = tuple(own.get(text_of(name), name) for name in classes)
    answers = answers._replace(classes=classes, answer_type=usual(files.label_types or [""]))
    return replace(reading, answers=answers)


def _note_labels(files: GivenFiles, saved: Sequence[_Saved], request: ReadRequest) -> None:
    """Note the values and the types of the models' labels, which the reader takes as texts."""
    for own in saved:
        noted = labels if isinstance(labels := own.about("labels"), dict) else {}
        files.labels += fitted_classes(own.all_about)
        said = own.arrays.get("answers", np.zeros(0))
        if said.dtype.kind in "biuf":  # Whole numbers are floats beside a missing answer.
            values = np.unique(said[np.isfinite(said)]).tolist()
            files.labels += [int(one) if isinstance(one, float) else one for one in values]
        is_score = np.ndim(own.arrays.get("scores", 0)) == 1 and request.kind != "numbers"
        files.label_types += [str(noted["type"])] if noted.get("type") and not is_score else []


def _may_take_folders(request: ReadRequest) -> bool:
    """Return whether the answers are classes, whose names and true labels nobody has given."""
    schema = request.parts[0]
    if request.classes or schema.classes or schema.has_replies or request.truth:
        return False
    return request.kind in (None, "votes", *KINDS_OF_SCORES)


def _note_of(path: Path, held: Arrays | None) -> Note:
    with suppress(KeyError, ValueError, TypeError):
        return note_in(held or read_arrays(path, mapped=True))
    return {}


def _match_inputs(
    saved: Mapping[str, _Saved], request: ReadRequest, warnings: list[str]
) -> dict[str, str]:
    """Move each answer to the sample with its input, and return the models that have none, and why.

    The input of a sample is the one that the user gives, or else the one that most files have.
    """
    keys = {
        (own.arrays["samples"].tobytes(), own.arrays["hashes"].tobytes()) for own in saved.values()
    }
    if len(keys) == 1 and request.hashes is None:
        return {}
    rows = {
        name: [
            (sample, content, row)
            for row, (sample, content) in enumerate(
                zip(own.arrays["samples"].tolist(), hashes_in(own.arrays), strict=False)
            )
            if content != UNANSWERED
        ]
        for name, own in saved.items()
    }
    counts = Counter((sample, content) for own in rows.values() for sample, content, _ in own)
    inputs = {**request.hashes()} if request.hashes else {}
    if inputs and {*inputs.values()}.isdisjoint(content for _, content in counts):
        warnings.append(OTHER_INPUTS)
        inputs = {}

    def support(name: str) -> float:
        return sum(counts[row[:2]] for row in rows[name]) / max(len(rows[name]), 1)

    misplaced, left_out = {}, {}
    for name in sorted(rows, key=support, reverse=True):
        own_inputs = {sample: content for sample, content, _ in rows[name]}
        shared = own_inputs.keys() & inputs.keys()
        is_renamed = not shared and not {*inputs.values()}.isdisjoint(own_inputs.values())
        if is_renamed or any(inputs[sample] != own_inputs[sample] for sample in shared):
            misplaced[name] = rows[name]
        else:
            inputs |= own_inputs
    for name, own in misplaced.items():
        row_of = {content: row for _, content, row in own}
        in_place = {(sample, content): row for sample, content, row in own}
        kept = {
            sample: in_place.get((sample, content), row_of[content])
            for sample, content in inputs.items()
            if content in row_of
        }
        if not kept:
            left_out[name] = "it answers other inputs"
            continue
        samples, arrays = sorted(kept, key=in_natural_order), saved[name].arrays
        chosen = [kept[sample] for sample in samples]
        arrays |= {key: arrays[key][chosen] for key in _OF_ROWS & arrays.keys()}
        arrays["samples"] = np.array(samples)
        if others := len(row_of.keys() - {*inputs.values()}):
            warnings.append(
                f"{name}: {others:,} of its answers {inflected(others, 'is', 'are')} about other "
                f"inputs, and {inflected(others, 'does', 'do')} not count"
            )
    return left_out


def _spell_alike(files: Sequence[dict[str, AnyArray]]) -> None:
    """Give one list of classes the same names in all files, with all their synonyms.

    For ImageNet, torchvision has "tench" and "crane bird", and Hugging Face "tench, Tinca tinca"
    and "crane".  Only their places tell the two cranes apart.
    """
    fullest = max(
        (arrays["classes"] for arrays in files), key=lambda names: names.nbytes, default=None
    )
    for arrays in files:
        if fullest is None or arrays["classes"].shape != fullest.shape:
            continue
        own, full = (
            [str(name).split(", ")[0] for name in names] for names in (arrays["classes"], fullest)
        )
        others = [(ours, theirs) for ours, theirs in zip(own, full, strict=True) if ours != theirs]
        are_near = all(ours.split()[:1] == theirs.split()[:1] for ours, theirs in others)
        if are_near and len(others) <= len(own) // 100 and (not others or {*own} != {*full}):
            arrays["classes"] = fullest


def _known_classes(
    saved: _Saved, models: Collection[_Saved], files: GivenFiles, request: ReadRequest
) -> Iterator[Collection[str]]:
    """Yield the true labels from each place that may have them, or else estimators' classes."""
    if isinstance(request.truth, Sequence):
        yield [*map(text_of, request.truth)]
    elif files.truth is not None:
        for column in files.truth.scalars.values():
            yield as_text(column.cells[1:])  # The first row may be a header.
    elif "truth" in saved.arrays:
        yield [*np.unique(saved.arrays["truth"]).tolist(), *files.later]
    else:
        for model in models:
            yield [*map(text_of, fitted_classes(model.all_about))]


def _score_signs(models: Collection[_Saved], files: GivenFiles, request: ReadRequest) -> bool:
    """Return whether boosters score the classes -1 and 1; elsewhere -1 can mean a missing label."""
    return any(
        {*labels} == {"-1", "1"} and are_two_classes(labels, model.arrays["scores"])
        for model in models
        if model.gives_fractions
        for labels in _known_classes(model, models, files, request)
    )


def _kind_of(
    saved: _Saved, request: ReadRequest, known: Iterator[Collection[str]], warnings: list[str]
) -> str:
    """Return a model's kind of answers; replies in words become the classes that they name.

    ``known`` has lists of labels that tell whether the task has two classes.
    """
    kind = str(saved.about("kind"))
    classes = [*map(text_of, request.classes or request.parts[0].classes or saved.given_classes)]
    if saved.gives_fractions and not classes:
        scores = saved.arrays["scores"]
        # Without classes_, only the task tells a binary booster from a regressor.
        return "" if any(are_two_classes(labels, scores) for labels in known) else "numbers"
    if kind != "texts" or not classes or request.kind == "texts" or request.parts[0].has_replies:
        return kind
    replies = [*map(text_of, saved.arrays["answers"].tolist())]
    named = {reply: match_option(reply, classes) for reply in {*replies} if reply}
    saved.arrays["answers"] = np.array([named.get(reply) or "" for reply in replies])
    if unclear := [reply for reply in replies if reply and not named[reply]]:
        warnings.append(
            f"{saved.table.path.stem} does not name one class in {len(unclear):,} of its replies, "
            f"such as {unclear[0][-200:]!r}; {setting('extract', 'REGEX')} says where a verdict is"
        )
    return "classes"


def _schemas_of(saved: Sequence[_Saved], kind: str | None) -> tuple[Schema, ...]:
    has_truth = any("truth" in own.arrays for own in saved)
    common = Schema(sample=("samples",), truth="truth" if has_truth else None)
    files: dict[str, list[str]] = {}
    for own in saved:
        files.setdefault("scores" if "scores" in own.arrays else "answers", []).append(
            own.table.place
        )
    return tuple(
        common._replace(files=(*places,)).with_values(_ROLES.get(kind or "", _ROLES[path]), (path,))
        for path, places in files.items()
    )


def _version_of(saved: _Saved) -> str:
    """Say which model has given the answers in a file, and how many it still owes."""
    model, about, files = (
        part if isinstance(part := saved.note.get(key), dict) else {}
        for key in ("model", "about", "files")
    )
    # A stored note can have a key in its name.
    name = without_passwords(str(model.get("name") or about.get("name") or ""))
    parts: list[object] = [name, about.get("served_as") or ", ".join(authors_in(about))]
    digest = str(model.get("digest", ""))
    if digest:
        what = "prompt" if about.get("kind") == "texts" else kind_of_digest(digest)
        parts.append(f"{what} {digest[:_DIGITS]}")
    stamps = [stamp for stamp in files.values() if isinstance(stamp, list) and stamp[3:]]
    if others := sorted({str(stamp[3]) for stamp in stamps} - {digest}):
        joined = hashlib.sha256("".join(others).encode()).hexdigest()
        parts.append(f"further files {joined[:_DIGITS]}")
    parts += [about.get("checkpoint"), about.get("preparation")]
    if failed := hashes_in(saved.arrays).count(UNANSWERED):
        parts.append(f"no answer yet for {failed:,} of the inputs")
    return "; ".join(map(str, filter(None, parts)))
