"""Results of reading: the answers with their origin, and their form as scores for a simulation."""

from collections.abc import Hashable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import NamedTuple

import numpy as np
from numpy.typing import NDArray

from poqi_common.arguments import spell_either
from poqi_common.words import counted, inflected
from poqi_core.messages.prediction import ABSTAINS
from poqi_ensembles.kinds.boxes.tables import not_for_boxes
from poqi_ensembles.kinds.truth import TrueLabels
from poqi_ensembles.reading.label_match import LabelMatch
from poqi_ensembles.reading.models import faulty_numbers
from poqi_ensembles.reading.names import ColumnRole
from poqi_ensembles.reading.paths import path_of
from poqi_ensembles.reading.schema import Schema
from poqi_runner.errors import DataError, setting
from poqi_runner.votes import NodeAnswers, SparseVotes, VoteScores, scores_of_votes
from poqi_runner.voting.crowd import is_crowd

_ROLES = {"sample": ColumnRole.SAMPLE, "truth": ColumnRole.TRUTH, "": ColumnRole.UNUSED}
"""Key of a schema -> what reports call the column that it names."""


class Source(NamedTuple):
    """Origin of a node's outputs.

    ``kind`` says what the numbers in the file are: ``logits``, ``probabilities`` or
    ``log-probabilities``; ``votes`` if the file has only labels.  ``alias`` is a second name by
    which options can select the node, or empty.
    """

    name: str
    path: Path
    kind: str
    alias: str = ""


class LabelledScores(NamedTuple):
    """Probabilities that all models give for all samples, and the true classes.

    Attributes:
        names: the names of the models.
        vectors: the ``vectors`` of :meth:`LoadedAnswers.scores`.
        truth: the position of each sample's true class in its vectors.
        votes: the position of each model's answer in its vectors, as :func:`poqi.agree` counts it;
            -1 if it has none.  Shape (models, samples).
        kept: the ``kept`` of :meth:`LoadedAnswers.scores`.
        after_gaps: the samples directly before which others were left out.
        is_crowd: :attr:`LoadedAnswers.is_crowd`.
        are_votes: True if the models give no scores, so that the vectors are one-hot or uniform.
        unlisted_classes: how many more classes there are than a vector has entries.
    """

    names: tuple[str, ...]
    vectors: NDArray[np.float64]
    truth: NDArray[np.int64]
    votes: NDArray[np.int64]
    kept: NDArray[np.int64] | None = None
    after_gaps: tuple[int, ...] = ()
    is_crowd: bool = False
    are_votes: bool = False
    unlisted_classes: int = 0

    @property
    def nodes(self) -> int:
        """The number of nodes, N."""
        return len(self.names)

    @property
    def samples(self) -> int:
        """The number of samples."""
        return len(self.truth)

    @property
    def classes(self) -> int:
        """The number of classes."""
        return int(self.vectors.shape[2]) + self.unlisted_classes

    def classes_at(self, positions: NDArray[np.int64]) -> NDArray[np.int64]:
        """Convert positions in the vectors, such as ``votes`` and ``truth``, to class numbers."""
        return VoteScores(self.vectors, self.kept).classes_at(positions)


@dataclass(frozen=True, eq=False)
class LoadedAnswers:
    """Answers of all models, the true ones, and where they were found.

    Attributes:
        answers: the input of a vote.  For numbers and boxes it has only names and warnings.
        sources: the origin of each model.
        classes: the number of classes.
        truth: the true answers, encoded like those of a model; None if they are unknown.
        kind: the name of the kind of answers in :data:`.ANSWER_KINDS`.
        schemas: the schemas by which tables were read; empty for plain lists and arrays.
        used: name of each column -> the key of the schema that uses it; "" if none does.
        left_out: the names of files and models that are not used.
        other_files: the names of files without data, such as ``README.md``.
        layouts: how the tables seem to be arranged; empty if the user has said it.
        is_guess: True if the schemas were inferred.
        is_by_picture: True if the answers came picture by picture, and not through a schema.
        previews: name of a sample -> its input, for the report; None if they are unknown.
        versions: name of each model that PoQI has asked -> which model that was.
        caveats: those of the warnings that must stand beside every guarantee.
        has_invalid_answers: True if some model has lost a vote because its answer is invalid.
        after_gaps: the samples directly before which :meth:`labelled` has left others out.
        copies: name of each voter that repeats another one -> the name of that one.
        was_crowd: :attr:`is_crowd` before :meth:`labelled` left samples out; None if it has not.
        unused_names: if the samples have no names, the cells of a column that is called like them.
        labels_without_output: the number of true labels or masks whose sample is in no output.
        cut_samples: the number of samples after the first ones that the user wants.
    """

    answers: NodeAnswers
    sources: tuple[Source, ...]
    classes: int = 0
    truth: TrueLabels | None = None
    kind: str = "classes"
    schemas: tuple[Schema, ...] = ()
    used: Mapping[str, str] = field(default_factory=dict)
    left_out: tuple[str, ...] = ()
    other_files: tuple[str, ...] = ()
    layouts: tuple[str, ...] = ()
    is_guess: bool = False
    is_by_picture: bool = False
    previews: Mapping[str, str | bytes] | None = None
    versions: Mapping[str, str] = field(default_factory=dict)
    caveats: tuple[str, ...] = ()
    has_invalid_answers: bool = False
    after_gaps: tuple[int, ...] = ()
    copies: Mapping[str, str] = field(default_factory=dict)
    was_crowd: bool | None = None
    unused_names: tuple[Hashable, ...] = ()
    labels_without_output: int = 0
    cut_samples: int = 0

    @property
    def is_crowd(self) -> bool:
        """True if a vote on all samples takes f from the votes of each, unless it is given one."""
        if self.was_crowd is not None:
            return self.was_crowd
        return self.answers.may_be_crowd and is_crowd(self.answers.votes)

    @property
    def names(self) -> tuple[str, ...]:
        """The names of the models; ``node 0`` and so on if the user gave none."""
        return tuple(source.name for source in self.sources)

    @property
    def aliases(self) -> dict[str, str]:
        """Name of each model -> its second name, which can be empty."""
        return {source.name: source.alias for source in self.sources}

    @property
    def samples(self) -> int:
        """The number of samples."""
        return int(self.answers.votes.shape[1])

    @property
    def has_classes(self) -> bool:
        """True if each answer is one class, and not tags, a number, a mask or boxes."""
        return self.kind in ("classes", "texts")

    @property
    def has_truth(self) -> bool:
        """True if there are true answers to compare with."""
        return self.truth is not None

    @property
    def label_match(self) -> LabelMatch | None:
        """How the user's true labels have met the samples; None without any."""
        return self.truth.match if self.truth else None

    def with_label_match(self, match: LabelMatch | None) -> LoadedAnswers:
        """Return these answers with another account of their true labels."""
        return replace(self, truth=self.truth and self.truth._replace(match=match))

    @property
    def renumbering(self) -> str:
        """How the true labels were converted to classes, if they are numbered otherwise; or ""."""
        return self.truth.describe_renumbering(self.classes) if self.truth else ""

    @property
    def unused(self) -> list[str]:
        """The paths of the fields that no schema uses."""
        return [path_of(name) for name, key in self.used.items() if not key]

    @property
    def own_fields(self) -> tuple[str, ...]:
        """The fields by which PoQI matches the files that it has written; no screen lists them."""
        return ("hashes",) if self.versions else ()

    @property
    def columns(self) -> dict[str, ColumnRole]:
        """Name of each class, and of each column without votes -> what reports call it."""
        has_scores = any(source.kind != "votes" for source in self.sources)
        roles = dict.fromkeys(
            map(str, self.answers.classes if has_scores else ()), ColumnRole.CLASS
        )
        is_wide = all(
            len(schema.scores) > 1 or "/" not in "".join(schema.scores) for schema in self.schemas
        )
        # A column can also have all scores of a model, such as those of the second of two classes.
        models = {*self.names, *self.aliases.values()}
        is_wide = is_wide and not any("{model}" in "".join(one.scores) for one in self.schemas)
        for name, key in self.used.items():
            if key == "scores" and name in models:
                continue
            if key in _ROLES:
                roles[name] = _ROLES[key]
            elif key == "scores" and name and is_wide and not (roles and self.answers.classes):
                roles[name] = ColumnRole.CLASS
        return roles

    def describe_unused_labels(self) -> str:
        """Return the line of a report that counts :attr:`labels_without_output`; "" for none."""
        if not (count := self.labels_without_output):
            return ""
        what, unit = ("masks", "image") if self.kind == "masks" else ("labels", "sample")
        return f"true {what} not used: those of {counted(count, unit)} that no output has"

    def find_models(self, listing: Sequence[str]) -> set[str]:
        """Return the names of the models that an option lists; none if the list is invalid.

        The error is for the code that applies the option, as it must not sway a guess.
        """
        try:
            nodes = faulty_numbers(listing, self.names, self.aliases)
        except DataError:
            return set()
        return {self.names[node] for node in nodes}

    def with_warning(self, warning: str) -> LoadedAnswers:
        """Return these answers with one more warning."""
        warnings = (*self.answers.warnings, warning)
        return replace(self, answers=self.answers._replace(warnings=warnings))

    def of_samples(self, kept: NDArray[np.int64]) -> LoadedAnswers:
        """Return the votes, scores and true labels of the samples at the positions ``kept``."""
        answers, truth = self.answers, self.truth
        votes, scores = answers.votes, answers.scores
        each = int(np.prod(votes.shape[2:]))
        places = (kept[:, np.newaxis] * each + np.arange(each)).ravel()
        if isinstance(votes, SparseVotes):
            numbers = np.full(self.samples, -1)
            numbers[kept] = np.arange(len(kept))
            stays = numbers[votes.sample] >= 0
            sample, shape = numbers[votes.sample[stays]], (votes.shape[0], len(kept))
            votes = SparseVotes(sample, votes.model[stays], votes.label[stays], shape)
        else:
            votes = votes.take(kept, axis=1)
        # Unnamed samples keep their numbers.
        is_start = np.array_equal(kept, np.arange(len(kept)))
        names = answers.samples or (() if is_start else range(self.samples))
        answers = answers._replace(
            votes=votes,
            samples=tuple(names[sample] for sample in kept.tolist()) if names else (),
            scores=scores and (lambda rows: scores(places[rows])),
            key_columns={
                name: [cells[sample] for sample in kept.tolist()]
                for name, cells in (answers.key_columns or {}).items()
            },
        )
        if truth is not None:
            truth = truth._replace(values=truth.values[kept[kept < len(truth.values)]])
        unused = self.unused_names and tuple(self.unused_names[sample] for sample in kept.tolist())
        return replace(self, answers=answers, truth=truth, unused_names=unused)

    def labelled(self) -> LoadedAnswers:
        """Leave out the samples whose true label is unknown, with a warning."""
        if self.truth is None or not self.has_classes:
            return self
        kept = np.flatnonzero(self.truth.values != ABSTAINS)
        if len(kept) == self.samples:
            return self
        after_gaps = tuple(np.flatnonzero(np.diff(kept, prepend=-1) > 1).tolist())
        labelled = replace(self.of_samples(kept), after_gaps=after_gaps, was_crowd=self.is_crowd)
        return labelled.with_warning(
            f"only {len(kept):,} of {self.samples:,} samples {inflected(len(kept), 'has', 'have')} "
            "a true label; the others are left out"
        )

    def scores(self) -> VoteScores:
        """Convert the answers to scores for a simulation; votes become one-hot scores.

        Each vector sums to 1.  They are float32, to save memory, if all files contain float16.

        Raises:
            DataError: the scores would need too much memory.
        """
        answers = self.answers
        if (vectors := answers.vectors) is None:
            return scores_of_votes(answers.labels, self.classes, self.truth and self.truth.values)
        if self.classes > vectors.shape[2]:  # No model knows some of the true classes.
            vectors = np.pad(vectors, ((0, 0), (0, 0), (0, self.classes - vectors.shape[2])))
            vectors[answers.labels < 0] = 1 / self.classes
        return VoteScores(vectors, None)

    def labelled_scores(self) -> LabelledScores:
        """Return the scores with the true labels; for one of every sample, call :meth:`labelled`.

        Raises:
            DataError: there are none, or the answers are tags, numbers or masks.
        """
        if self.kind == "boxes":
            raise not_for_boxes(self.sources[0].path)
        if not self.has_classes:
            raise DataError(
                "this takes votes or scores; tags, numbers and masks can only be voted on"
            )
        if self.truth is None:
            raise DataError(
                f"{self.sources[0].path} has outputs but no true labels; name a file of them with "
                f"{spell_either(command='--labels', call='truth=')}, or their column with "
                f"{setting('truth')}"
            )
        scores = self.scores()
        return LabelledScores(
            self.names,
            scores.vectors,
            scores.indexes_of(self.truth.values),
            scores.indexes_of(self.answers.labels),
            scores.kept,
            self.after_gaps,
            self.is_crowd,
            are_votes=self.answers.scores is None,
            unlisted_classes=max(0, self.classes - scores.vectors.shape[2]),
        )
