"""A loaded model, its errors, and how to find the inputs on which it fails."""

import gc
import re
import sys
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import dataclass, field
from math import inf
from operator import call
from threading import get_ident
from time import monotonic
from traceback import clear_frames
from typing import TYPE_CHECKING, Literal, NamedTuple

import numpy as np
from numpy.typing import NDArray

from poqi_ensembles.kinds.texts.options import match_option
from poqi_runner.arrays import AnyArray
from poqi_runner.errors import DataError
from poqi_runner.provenance import Note

if TYPE_CHECKING:
    from poqi_ensembles.models.tabular.frames import InputFrame

type Inputs = (
    NDArray[np.uint8]
    | NDArray[np.uint16]
    | NDArray[np.int64]
    | NDArray[np.float32]
    | NDArray[np.float64]
    | NDArray[np.object_]
)
"""Array of inputs along the first axis."""

type InputBatch = Inputs | list[object]
"""What a model gets: an array of numbers or pixels, or a list of texts or records."""

type Part = slice[int, int, None]
"""Positions of some inputs in a batch."""


type AnswerKind = Literal["", "classes", "multilabel", "numbers", "texts"]
"""What the answers of a model are, by its own configuration; "" if it does not say."""

type GivenPreparation = Mapping[str, object] | Callable[[object], object]
"""Settings such as ``{"resize": 32}``, or a function from a Pillow image to a tensor."""

MODEL_SECONDS = "POQI_MODEL_SECONDS"
"""Environment variable through which a node passes its model's timeout per call, in seconds."""

_OF_GPU = re.compile(
    r"\b(CUDA|HIP)( driver| runtime)?[ _]?(error|failure)|\bcu(DNN|BLAS)(_STATUS_| error| failure)",
    re.IGNORECASE,
)
"""Pattern for the errors of a GPU, as torch, ONNX Runtime and other libraries word them."""

_OF_ONE_CALL = re.compile(
    "out.?of.?memory|alloc|too many resources|not.supported|bad.param"
    "|invalid.?(configuration|argument|value)",
    re.IGNORECASE,
)
"""Pattern for those among them after which the GPU still works, and a smaller batch may succeed."""


class RunOptions(NamedTuple):
    """What the user says for all models; see :func:`poqi.ask`."""

    classes: Sequence[str] = ()
    device: str | None = None
    prepare: GivenPreparation | None = None
    prompt: str = ""
    system: str = ""


class ModelLoadError(DataError):
    """Error for a model that does not exist or cannot be loaded."""


class BrokenDeviceError(DataError):
    """Error of a GPU after which no call in this process can be trusted, whatever its inputs."""


class UnansweredError(ValueError):
    """Error for a model server that is unreachable or busy, perhaps only temporarily."""


class NoServerError(UnansweredError):
    """Error for an address at which no server listens, whatever the request."""


class RefusedError(ValueError):
    """Error for a request that a server refuses with the HTTP ``status`` and these ``words``."""

    def __init__(self, message: str, status: int = 0, words: str = "") -> None:
        super().__init__(message)
        self.status, self.words = status, words


class Features(NamedTuple):
    """The fields of a record that a model takes by name; or their number, if it goes by position.

    Both are empty for a model that does not say, such as a function.  ``reads_texts`` is False for
    an estimator that lists no categories and takes no texts, so that 7 and 7.0 are one input.
    ``parameters`` are those of a network's ``forward``; None if it was not loaded to see them.
    """

    names: tuple[str, ...] = ()
    width: int = 0
    is_estimator: bool = False
    reads_texts: bool = True
    parameters: tuple[str, ...] | None = ()


class NetworkCall(NamedTuple):
    """The positional and the named arguments of one call."""

    positional: tuple[object, ...]
    named: Mapping[str, object] = {}


class ImageKind(NamedTuple):
    """All that decides which steps a network takes for an image; a deep one has 16 bits."""

    is_grey: bool
    is_deep: bool


class ImageSteps(NamedTuple):
    """Function that prepares the pixels of an image; two with equal keys give the same."""

    key: str
    apply: Callable[[AnyArray], object]


class GivenRows(NamedTuple):
    """All inputs of an estimator; see :class:`.InputSet`.  ``value`` gives one by its position."""

    given: object
    frame: InputFrame | None
    fields: Sequence[str] | None
    value: Callable[[int], object]


@dataclass(frozen=True)
class LoadedModel:
    """Function from a batch of inputs to an answer for each.

    Attributes:
        classes: the class of each score, by the model's own configuration; empty if it has none.
        resizes: True if the model also takes a list of pictures that differ in size.
        preparation: says how the model has prepared its inputs, if PoQI does that.
        is_deep: True if the model's images can have 16 bits for each colour.
        warnings: says what the user should know about how the model has got its inputs.
        features: the columns of a table that the model takes, by its own configuration.
        checkpoint: which weights the model has, if its file has several sets.
        on_rows: for an estimator, makes a function that answers inputs by their positions.
        labels: gives an estimator's ``classes``, and the ``type`` of what it has predicted.
        on_tensors: calls the model as a torch loop does; None if it takes no tensors.
        forward: for a network, the method whose signature says what it takes.
        prepare_image: for a network, prepares one image as ``function`` does.
        steps_for: for a network, says how it will probably prepare an image; any thread may ask.
            Its ``function`` then also takes each image as a :class:`.SharedImage`.
        has_own_steps: True if the user has said how the model gets its images.
        lacks_steps: True for a network if neither the user nor its weights say that.
        doubt_about: says why a network's steps may not fit images of some sizes; "" if they do.
        on_own_pixels: takes the place of ``function`` for the user's own tensors of pixels.
        with_colours: makes a call that prepares images, in the colours that the network takes.
    """

    function: Callable[[InputBatch], object]
    classes: tuple[str, ...] = ()
    resizes: bool = False
    kind: AnswerKind = ""
    preparation: Callable[[], str] = str
    is_deep: bool = False
    warnings: Callable[[], Sequence[str]] = tuple
    features: Features = field(default_factory=Features)
    checkpoint: str = ""
    on_rows: Callable[[GivenRows], Callable[[list[int]], object]] | None = None
    labels: Callable[[], Note] = dict
    on_tensors: Callable[[NetworkCall], object] | None = None
    forward: Callable[[object], object] | None = None
    prepare_image: Callable[[object], object] | None = None
    steps_for: Callable[[ImageKind], ImageSteps] | None = None
    has_own_steps: bool = False
    lacks_steps: bool = False
    doubt_about: Callable[[Iterable[tuple[int, ...]]], str] = lambda sizes: ""
    on_own_pixels: Callable[[InputBatch], object] | None = None
    with_colours: Callable[[Callable[[], object]], object] = call

    def __call__(self, inputs: InputBatch) -> object:
        """Return what the model answers."""
        return self.function(inputs)


class Author(NamedTuple):
    """Model that was asked for, and the one that the reply names; "" if it names none."""

    asked: str
    answered: str


class Replies(list[str | None]):
    """Answers of a chat model.

    Attributes:
        errors: position of a None -> the error, after which the model may answer another time.
        failures: the same, with the message of each error.
        version: what the server calls the model, with its fingerprint.
        authors: the author of each reply.
    """

    def __init__(
        self,
        answers: Iterable[str | None],
        errors: Mapping[int, ValueError],
        version: str,
        authors: Sequence[Author],
    ) -> None:
        super().__init__(answers)
        self.errors = errors
        self.failures = {position: str(error) for position, error in errors.items()}
        self.version = version
        self.authors = authors
        note_replies(self.failures.values(), authors)

    def among(self, classes: Sequence[str]) -> Replies:
        """Return the class that each reply names; None if it names none or several."""
        named = (match_option(text, classes) if text else None for text in self)
        return Replies(named, self.errors, self.version, self.authors)


class Heard(NamedTuple):
    """What servers have replied during a call: why some failed, and which models they name."""

    failures: list[str]
    authors: set[Author]


_listeners: dict[int, list[Heard]] = {}
"""Thread that calls a model -> what it hears, for each of its nested calls."""


@contextmanager
def listening() -> Iterator[Heard]:
    """Collect the replies in a ``with`` block, whatever a user's function makes of them."""
    heard = Heard([], set())
    own = _listeners.setdefault(get_ident(), [])
    own.append(heard)
    try:
        yield heard
    finally:
        own.pop()
        if not own:
            del _listeners[get_ident()]


def note_replies(failures: Collection[str], authors: Collection[Author]) -> None:
    """Tell whoever is :func:`listening` of a server's replies."""
    # A thread that a user's function has started can work for any of the listeners.
    threads = {**_listeners}
    for heard in threads.get(get_ident()) or [one for own in threads.values() for one in own]:
        heard.failures.extend(failures)
        heard.authors.update(authors)


def in_halves[Returned](
    call: Callable[[Part], Returned], count: int, seconds: float = inf
) -> Iterator[tuple[Part, Returned | Exception]]:
    """Call a model on ``count`` inputs, and yield each part of them with its answer or exception.

    A part that fails is halved and tried again, for up to ``seconds``.  So one input costs no other
    its answer.

    Raises:
        UnansweredError: the model's server is unreachable or busy.
        BrokenDeviceError: the model's GPU has had a fatal error.
    """
    ends, parts = monotonic() + seconds, [slice(0, count)]
    while parts:
        part = parts.pop()
        found: Returned | Exception
        try:
            found = call(part)
        except UnansweredError:
            raise
        except Exception as error:
            if fault := fatal_fault_in(error):
                raise BrokenDeviceError(fault) from error
            found = error
        if isinstance(found, Exception):
            _free(found)
        yield part, found
        if isinstance(found, Exception) and part.stop - part.start > 1 and monotonic() < ends:
            middle = (part.start + part.stop) // 2
            parts += [slice(middle, part.stop), slice(part.start, middle)]


def _with_causes(error: BaseException) -> Iterator[BaseException]:
    causes, seen = [error], set[int]()
    while causes:
        if id(cause := causes.pop()) not in seen:
            seen.add(id(cause))
            yield cause
            causes += filter(None, (cause.__cause__, cause.__context__))


def fatal_fault_in(error: BaseException) -> str:
    """Return the fatal error of a GPU that has caused an exception; "" if none has."""
    for cause in _with_causes(error):
        if isinstance(cause, ValueError | LookupError):  # These quote an input, or a server.
            continue
        for line in reason_of(cause).splitlines():
            if found := _OF_GPU.search(line):
                # After a semicolon, ONNX Runtime quotes its own source, with any words.
                if not _OF_ONE_CALL.search(line[found.start() :].partition(";")[0]):
                    return line
                break
    return ""


def is_fault_of_device(error: BaseException) -> bool:
    """Return whether an exception says nothing about the form of the inputs."""
    return is_out_of_memory(error) or bool(fatal_fault_in(error))


def _free(error: BaseException) -> None:
    """Free what a failed call has allocated, which the frames of its exception still hold."""
    for cause in _with_causes(error):
        clear_frames(cause.__traceback__)
    if is_out_of_memory(error):
        gc.collect()
        if "torch.cuda" in sys.modules:
            sys.modules["torch.cuda"].empty_cache()


def is_out_of_memory(error: BaseException) -> bool:
    """Return whether an exception says that memory ran out; each library has its own for that."""
    return any(word in reason_of(error).lower() for word in ("memory", "alloc", "exhausted"))


def distinct_classes(names: Iterable[object]) -> tuple[str, ...]:
    """Make the names of a model's classes differ.

    ImageNet calls both a bird and a machine "crane".  The second becomes "crane (517)".
    """
    distinct: dict[str, None] = {}
    for number, name in enumerate(map(str, names)):
        distinct[f"{name} ({number})" if name in distinct else name] = None
    return tuple(distinct)


def are_unnamed(classes: Sequence[str]) -> bool:
    """Return whether classes are only counted: 0, 1 and so on, or LABEL_0, LABEL_1."""
    return all(name.removeprefix("LABEL_") == str(number) for number, name in enumerate(classes))


def reason_of(error: BaseException) -> str:
    """Describe an exception of a model by its type and message."""
    return str(error) if isinstance(error, DataError) else f"{type(error).__name__}: {error}"
