"""Where the answers of models and the true labels come from, and how they are read.

Every request about answers has an :class:`AnswerSource`.  A function builds it with
:func:`build_source`, and a command with :func:`poqi.options.answers.read_source`.
"""

from collections.abc import Hashable, Iterable, Mapping, Sequence, ValuesView
from dataclasses import dataclass, field
from os import PathLike
from pathlib import Path
from typing import TYPE_CHECKING, TypedDict, cast

from poqi.arguments.values import check_choice, check_optional_integer, plain_value, unwrap_scalar
from poqi.evaluating.given_truth import Truth, read_truth
from poqi_common.arguments import spell_argument, spell_either
from poqi_common.errors import CommandError
from poqi_ensembles.formats.table import NO_HEADER
from poqi_ensembles.kinds.classes.numbering import GivenClasses, class_names
from poqi_ensembles.kinds.classes.scores import KINDS_OF_SCORES
from poqi_ensembles.kinds.texts.statements import TEXT_TYPES
from poqi_ensembles.load import Networks
from poqi_ensembles.models.data_sets.content import is_data_set
from poqi_ensembles.models.names import form_of
from poqi_ensembles.models.result import AskedModels
from poqi_ensembles.paper.schema import OUTPUTS_SCHEMA
from poqi_ensembles.reading.containers import as_cells
from poqi_ensembles.reading.models import names_in
from poqi_ensembles.reading.request import ReadRequest
from poqi_ensembles.reading.schema import FORMS, GivenSchema, Schema, schemas_of
from poqi_ensembles.reading.truth_keys import TruthKeys
from poqi_runner.errors import DataError
from poqi_runner.paper.outputs import SHIPPED
from poqi_runner.paper.published import DATA_SETS

if TYPE_CHECKING:
    from poqi_ensembles.models.inputs.input_set import InputSet

ONLY_FOR_EVALUATE = ("masks", "numbers", "multilabel", "boxes", *FORMS)
"""Kinds of answers that only the command ``poqi evaluate`` accepts."""

KINDS = (*KINDS_OF_SCORES, "votes", "texts", *ONLY_FOR_EVALUATE)
"""All kinds of answers that a user can name."""


class AnswerOptions(TypedDict, total=False):
    """The options of the commands that select and describe answers, such as ``--samples``."""

    samples: int | None
    nodes: str | Sequence[str] | None
    exclude: str | Sequence[str] | None
    data_set: str | None
    sample_names: str | Path | Sequence[Hashable] | None
    text_type: str | None
    header: int | str | Sequence[int] | None
    index_col: str | None
    label_col: str | None
    usecols: str | Sequence[str] | None
    models_in: str | None
    sep: str | None
    decimal: str | None
    encoding: str | None


@dataclass(frozen=True, kw_only=True)
class ModelsToAsk:
    """The models that a command runs itself, and how; each field is None unless it was given.

    Attributes:
        names: what follows each ``--model``.
        prepare: how images are prepared, such as ``{"resize": "32"}``.
        data: the folder with the source's ``data_set``.
    """

    names: tuple[str, ...] | None = None
    cache: Path | None = None
    batch_size: int | None = None
    fresh: bool | None = None
    device: str | None = None
    prepare: Mapping[str, str] | None = None
    prompt: str | None = None
    system: str | None = None
    data: Path | None = None


@dataclass(frozen=True, kw_only=True)
class AnswerSource:
    """The answers of models and the true labels, as the user has named and described them.

    Attributes without a description are the options of the same name.

    Attributes:
        answers: a tuple of files and folders, or objects; None for the bundled ``data_set``, and
            while ``models`` have still to be asked.
        truth: the true labels, or their file; None to look for them beside the answers.
        truth_keys: the keys or the index of ``truth``, if it was a dict or a Series.
        truth_width: the width of the rows of ``truth``, if they were one-hot; or 0.
        data_set: the test set on which ``models`` run; without them, the bundled outputs for it.
        inputs: the files of the samples themselves, for ``models`` and for the report.  It is
            empty once models have run on a ``data_set``.
        previews: the ``inputs``, once they have been read.
        schemas: where things are in the tables; empty to infer that.
    """

    answers: Networks | None = None
    truth: Path | tuple[Hashable, ...] | None = None
    truth_keys: TruthKeys | None = None
    truth_width: int = 0
    data_set: str | None = None
    inputs: tuple[Path, ...] | None = None
    models: ModelsToAsk = field(default_factory=ModelsToAsk)
    previews: InputSet | None = None
    samples: int | None = None
    nodes: tuple[str, ...] | None = None
    exclude: tuple[str, ...] | None = None
    classes: tuple[Hashable, ...] = ()
    sample_names: Path | tuple[Hashable, ...] | None = None
    kind: str | None = None
    text_type: str | None = None
    schemas: tuple[Schema, ...] = ()
    header: int | None = None
    index_col: str | None = None
    label_col: str | None = None
    usecols: tuple[str, ...] | None = None
    models_in: str | None = None
    sep: str | None = None
    decimal: str | None = None
    encoding: str | None = None

    def __post_init__(self) -> None:
        """Check the values, and that they fit together.

        Raises:
            CommandError: they are invalid or contradict each other.
        """
        object.__setattr__(self, "samples", check_optional_integer("samples", self.samples))
        for name, choices in ("kind", KINDS), ("text_type", TEXT_TYPES), ("data_set", DATA_SETS):
            if getattr(self, name) is not None:
                object.__setattr__(self, name, check_choice(name, getattr(self, name), choices))
        self._check_models()
        if self.text_type is not None and self.kind != "texts":
            raise CommandError(
                f"{spell_argument('text_type')} says what texts state; add "
                f"{spell_argument('kind', 'texts')}"
            )
        if self.answers is not None and self.data_set is not None:
            raise CommandError(
                spell_either(
                    command="--data-set chooses outputs that come with PoQI; leave out --outputs",
                    call="data_set chooses answers that come with PoQI; leave out your own",
                )
            )
        if self.is_bundled and self.data_set not in (None, *SHIPPED):
            remedy = spell_either(command="run your models on it with --model", call="pass yours")
            raise CommandError(
                f"{spell_argument('data_set', self.data_set)}: only outputs for "
                f"{' and '.join(SHIPPED)} come with PoQI; {remedy}"
            )
        self._build_settings()

    def _check_models(self) -> None:
        """Check the options for running models, which only commands have."""
        if self.models.data is not None and not (self.models.names and self.data_set):
            raise CommandError(
                "--data names the folder of a test set, and needs --data-set and --model; other "
                "files follow --inputs or --outputs"
            )
        if self.models.names:
            self._check_inputs()
            for flag, value in (
                ("--outputs", self.answers),
                ("--models-in", self.models_in),
                ("--sample-names", self.sample_names),
            ):
                if value is not None:
                    raise CommandError(f"{flag} is for saved outputs; with --model, leave it out")
            return
        if self.inputs is not None and self.answers is None:
            raise CommandError("--inputs needs a --model for each model, or their saved --outputs")
        for name, value in vars(self.models).items():
            if value is not None:
                raise CommandError(
                    f"{spell_argument(name)} is for --model; saved answers follow --outputs"
                )

    def _check_inputs(self) -> None:
        """Check that the models have either files or a data set to run on."""
        if self.data_set is not None:
            for name in "inputs", "usecols", "label_col", "index_col":
                if getattr(self, name) is not None:
                    raise CommandError(
                        "--data-set gives the models their inputs and true labels; leave out "
                        f"either it or {spell_argument(name)}"
                    )
        elif self.inputs is None:
            raise CommandError(
                "--model needs --inputs: a folder of images, texts, or a table; or a test set, "
                "such as --data-set cifar10"
            )

    def _build_settings(self) -> Schema:
        """Return the keys of the schema that have an option of their own."""
        keys = {
            "sample": self.index_col,
            "truth": self.label_col,
            "sep": self.sep,
            "decimal": self.decimal,
            "encoding": self.encoding,
        }
        try:
            (settings,) = schemas_of(keys, spell_either(command="the command", call="the call"))
        except DataError as error:
            raise CommandError(str(error)) from None
        return Schema(kind=self.kind, header=self.header).over(settings)

    @property
    def is_bundled(self) -> bool:
        """Whether the answers are outputs that come with PoQI."""
        return self.answers is None and not self.models.names

    @property
    def runs_models(self) -> bool:
        """Whether the command runs the models itself, or has done so."""
        has_asked = self.inputs is not None and isinstance(self.answers, AskedModels)
        return has_asked or bool(self.models.names)

    @property
    def paths(self) -> tuple[Path, ...]:
        """The files and folders in ``answers``; none if it has anything else."""
        return _list_paths(self.answers)

    def build_read_request(self) -> ReadRequest:
        """Return what the reader has to know beside the answers themselves."""
        return ReadRequest(
            self.schemas or ((OUTPUTS_SCHEMA,) if self.answers is None else ()),
            self._build_settings(),
            usecols=self.usecols or (),
            models_in=self.models_in,
            wanted=self.nodes,
            unwanted=self.exclude,
            classes=self.classes,
            finds_classes=True,
            samples=self.sample_names or (),
            first=self.samples,
            truth=self.truth,
            truth_keys=self.truth_keys,
            truth_width=self.truth_width,
            text_type=self.text_type,
        )


def build_source(
    answers: Networks | None,
    truth: Truth,
    *,
    kind: str | None,
    classes: GivenClasses,
    schema: GivenSchema | None,
    options: AnswerOptions,
) -> AnswerSource:
    """Return the source that the arguments of a function such as :func:`poqi.certify` describe.

    Raises:
        TypeError: one of ``options`` is unknown.
        CommandError, DataError: an argument is invalid.
    """
    if unknown := sorted(options.keys() - AnswerOptions.__optional_keys__):
        raise TypeError(f"got an unexpected keyword argument {unknown[0]!r}")
    _refuse_models(answers, truth)
    given = read_truth(truth, answers)
    label_col = options.get("label_col") if given.column is None else given.column
    return AnswerSource(
        answers=_list_paths(answers) or answers,
        truth=given.labels,
        truth_keys=given.keys,
        truth_width=given.width,
        data_set=options.get("data_set"),
        samples=options.get("samples"),
        nodes=list_names(options.get("nodes")),
        exclude=list_names(options.get("exclude")),
        classes=class_names(classes),
        sample_names=_collect_cells(options.get("sample_names")),
        kind=kind,
        text_type=options.get("text_type"),
        schemas=() if schema is None else schemas_of(schema),
        header=_check_header(options.get("header")),
        index_col=_spell_text(options.get("index_col")),
        label_col=_spell_text(label_col),
        usecols=list_names(options.get("usecols")),
        models_in=_spell_text(options.get("models_in")),
        sep=_spell_text(options.get("sep")),
        decimal=_spell_text(options.get("decimal")),
        encoding=_spell_text(options.get("encoding")),
    )


def _refuse_models(answers: object, truth: object) -> None:
    """Raise an error for models in place of their answers, before a loader is read in vain."""

    def is_model(given: object) -> bool:
        if isinstance(given, str):  # Beside true labels, a text can be a vote or a file.
            return is_data_set(truth) and form_of(given) is not None and not Path(given).exists()
        # A frame can have a column that is called predict.
        return callable(given) or callable(getattr(given, "predict", None))

    values = answers.values() if isinstance(answers, Mapping) else answers
    each = values if isinstance(values, list | tuple | ValuesView) else [values]
    if each and all(map(is_model, each)):
        raise DataError(
            "these are models, not answers; run them first, as in "
            "poqi.evaluate(poqi.ask(models, inputs)), where the inputs can be a DataLoader"
        )


def list_names(given: object) -> tuple[str, ...] | None:
    """Return the names or numbers in a collection, or in a text with commas; None for None.

    A name in a collection can have a comma, as in ``SVC(C=1, gamma=2)``.
    """
    if given is None:
        return None
    if isinstance(unwrap_scalar(given), str):
        return tuple(names_in(str(given)))
    return tuple(names_in(_spell_items(given)))


def _spell_items(given: object) -> list[str]:
    """Return each item of a collection as a text; any other value is the only item."""
    given = unwrap_scalar(given)
    items = given if isinstance(given, Iterable) and not isinstance(given, str) else [given]
    return [str(plain_value(item)) for item in items]


def _spell_text(given: object) -> str | None:
    """Return a name as a text.  Users of pandas also give a number, or a list with one name."""
    given = unwrap_scalar(given)
    if isinstance(given, Iterable):
        return ",".join(_spell_items(given))
    return None if given is None else str(given)


def _check_header(given: object) -> int | None:
    if isinstance(given, list | tuple | range) or getattr(given, "ndim", 0) == 1:
        rows = [*cast("Iterable[object]", given)]  # Users of pandas list the rows of a header.
        given = rows[0] if len(rows) == 1 else given
    is_none = isinstance(given, str) and given.casefold() == "none"
    return NO_HEADER if is_none else check_optional_integer("header", given)


def _list_paths(answers: object) -> tuple[Path, ...]:
    """Return the paths if ``answers`` is one, or a list of them.  Texts in a list may be votes."""
    if isinstance(answers, str | PathLike):
        return (Path(answers),)
    if isinstance(answers, list | tuple) and all(isinstance(item, PathLike) for item in answers):
        return tuple(map(Path, answers))
    return ()


def _collect_cells(
    given: Iterable[Hashable] | str | Path | None,
) -> Path | tuple[Hashable, ...] | None:
    """Return the value of each sample, or the path of the file that has these values."""
    if given is None:
        return None
    if isinstance(given, str | Path):
        return Path(given)
    return tuple(as_cells(given if hasattr(given, "__len__") else list(given)).tolist())
