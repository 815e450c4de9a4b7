"""A model that is loaded and called on batches: a function, a network, an estimator or a server.

Its saved answers count only while a commit or the digests of files vouch for it.  Otherwise they
serve only to finish the run that has begun them.
"""

import hashlib
import json
import re
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import contextmanager, nullcontext, suppress
from functools import cached_property, partial
from pathlib import Path
from typing import cast

from poqi_ensembles.models.asking.answering import AnsweringModel, Job, ModelProgress
from poqi_ensembles.models.asking.batches import Batches
from poqi_ensembles.models.asking.checks import check_inputs, features_of, identity_of, module_of
from poqi_ensembles.models.asking.input_warnings import (
    list_usual_parts,
    warn_of_byte_images,
    warn_of_left_out,
)
from poqi_ensembles.models.asking.supply import ImageSupply, ImageTaker
from poqi_ensembles.models.cache.outputs import CachedAnswers, ScoreRow
from poqi_ensembles.models.cache.reads import Dependencies, Reads, list_connections
from poqi_ensembles.models.cache.weights import (
    WeightFiles,
    can_use_unseen_files,
    has_unseen_weights,
    may_ask_service,
)
from poqi_ensembles.models.data_sets.collation import as_tensor_values, digest_of
from poqi_ensembles.models.data_sets.parts import list_parts
from poqi_ensembles.models.functions import FreshImport, is_plain_function, model_of_object
from poqi_ensembles.models.images.preparation import ask_for_steps
from poqi_ensembles.models.inputs.hashes import hash_of
from poqi_ensembles.models.inputs.input_set import InputSet
from poqi_ensembles.models.load import load_model
from poqi_ensembles.models.model import Features, LoadedModel, ModelLoadError
from poqi_ensembles.models.names import ModelAddress, form_of, weights_of
from poqi_ensembles.models.networks.forward import ForwardSignature
from poqi_ensembles.models.networks.hub import HubModel
from poqi_ensembles.models.networks.onnx import companions_of
from poqi_ensembles.models.networks.torch import is_network
from poqi_ensembles.models.tabular.rows import hashes_of
from poqi_ensembles.reading.doubts import stop_at_doubts
from poqi_runner.arrays import AnyArray
from poqi_runner.errors import DataError, setting
from poqi_runner.provenance import Json, Note

_USERS_FORMS = (None, "function")
"""The forms of a model that can be an ``nn.Module`` of the user's: an object, and a name."""

_RAW_PIXELS = "raw_pixels"
"""Key in the note about a network that has got the user's own tensors of pixels."""

_DOUBT = "doubt"
"""Key in the note for why nothing vouches for the model, or ""; releases up to 0.22 lack it."""

_MISREAD = re.compile("leaves out|as pandas reads it|they count as missing")
"""Pattern for the warnings beside which releases up to 0.22 have saved wrong answers."""

_UNFINISHED = "unfinished"
"""Key in the note about such a model for a digest of the inputs, until its run has ended."""

_REACHES_OUT = "it asks a service or another program, whose answers can change"

_UPRIGHT = "photos are turned upright by their EXIF tag, which ImageFolder ignores"

_TAKES_MORE = "takes_more"
"""Key beside the parts that a network gets: whether its ``forward`` has room for another."""

_PARTS = "parts"
"""Key in the note for the parts that the items ``have``, and those that the model ``gets``."""


class CalledModel(AnsweringModel):
    """Any model but a chat model.  It is loaded only if it must answer.

    It answers a batch at a time, so that several can take turns; see :mod:`.groups`.

    Attributes:
        module: the module of ``module:function``; "" for other models.
        imported: the context in which the user's modules are seen; None if it needs none.
    """

    def __init__(
        self,
        name: str,
        given: object,
        job: Job,
        dependencies: Dependencies,
        weights: WeightFiles | None,
    ) -> None:
        """Read the model's cache; ``weights`` are those below the folder of its module."""
        path, identity = job.cache / f"{name}.npz", identity_of(given, job.options)
        file = CachedAnswers(path, identity, job.options.classes, dependencies)
        super().__init__(name, given, job, file)
        self._form = form_of(given) if isinstance(given, str) else None
        self.name, self.module, self.is_pickle = name, module_of(given), self._form == "joblib"
        self.imported: FreshImport | None = None
        self._waiting: list[int] = []
        self._asked = 0
        """Number of the waiting inputs that have had their turn."""
        self._model: LoadedModel | None = None
        self._features: Features | None = None
        self._weights = weights
        self._connections: set[object] | None = None
        """Those that were open when the model's whole group had been loaded."""
        self._has_older = False
        """True if it has answers of other runs, which count only while it reaches nothing else."""
        self._is_finished = self._has_checked_parts = self._has_switched = False
        if file.answers and (reason := self._find_doubt()):
            self._drop(reason)

    def features(self) -> Features:
        """Return the columns that the model takes.  It is loaded if nothing else tells them."""
        if self._features is None:
            saved = self._file.about.get("features")
            if isinstance(saved, dict) and saved.keys() == {*Features._fields}:
                names, parameters = cast("list[str]", saved["names"]), saved["parameters"]
                self._features = Features(
                    tuple(names),
                    cast("int", saved["width"]),
                    bool(saved["is_estimator"]),
                    bool(saved["reads_texts"]),
                    tuple(map(str, parameters)) if isinstance(parameters, list) else None,
                )
            else:
                self._features = features_of(
                    self._name, self._given, self._job.options, self._file.dependencies
                )
        return self._features

    def _find_parameters(self) -> Sequence[str]:
        """Return the parameters of a network's ``forward``.  It is loaded if nothing tells them."""
        if self._form not in _USERS_FORMS:
            return ()
        if self.features().parameters is None:
            dependencies = self._file.dependencies
            self._features = features_of(
                self._name, self._given, self._job.options, dependencies, with_parameters=True
            )
        return self.features().parameters or ()

    def _is_network(self) -> bool:
        """Return whether the model has answered as an ``nn.Module`` of the user's."""
        return self._form in _USERS_FORMS and bool(self._file.about.get("preparation"))

    def take(self, inputs: InputSet) -> None:
        """Receive the inputs."""
        super().take(inputs)
        about, cached = self._file.about, self._pending.cached
        if about.get(_DOUBT) and about.get(_UNFINISHED) != self._digest_inputs():
            self._drop(str(about[_DOUBT]))
        elif inputs.has_images and about.get("preparation"):
            # A network gets the same pixels unchanged as tensors, and prepared as arrays or files.
            if bool(about.get(_RAW_PIXELS)) != self._gets_raw_pixels():
                self._drop("it gets its images in another form")
            elif _DOUBT not in about:
                self._drop("an earlier release may have guessed how to prepare its images")
        # Only a call shows which of several parts the model gets.
        if cached and inputs.parts and inputs.parts.numeric[1:] and self._recall_parts() is None:
            self._drop("its items have other parts")

    def _digest_inputs(self) -> str:
        return hashlib.sha256(b"".join(self._pending.keys)).hexdigest()[:16]

    def _drop(self, reason: str) -> None:
        """Use none of the saved answers, and keep none beside the new ones."""
        if self._file.answers:
            self._why_again = reason
            self._file.forget()
            self._pending.begin_again()

    def _gets_raw_pixels(self) -> bool:
        inputs = self._pending.inputs
        return self._form == "function" and inputs.has_tensors and inputs.has_images

    def _list_parts(self) -> list[Json]:
        parts = self._pending.inputs.parts
        names = [*list_parts(parts.arguments), *parts.keyed, *parts.numeric] if parts else []
        return list(dict.fromkeys(part.text for part in names))

    def _recall_parts(self) -> list[str] | None:
        """Return the parts that the model gets of such items; None if the note does not say."""
        noted = self._file.about.get(_PARTS)
        if isinstance(noted, dict) and _TAKES_MORE in noted and noted["have"] == self._list_parts():
            return cast("list[str]", noted["gets"])
        return None

    def _note_parts(self, model: LoadedModel) -> None:
        inputs = self._pending.inputs
        forms = self._batches.forms
        # An input that fails again in a later run says nothing about the cached answers.
        is_known = forms is not None and forms.answered is None and self._recall_parts() is not None
        if inputs.parts is not None and not is_known:
            parts = forms.chosen.parts if forms else list_usual_parts(inputs, model.features)
            texts: list[Json] = [part.text for part in parts]
            forward = None if model.forward is None else ForwardSignature(model.forward)
            takes_more = forward is not None and forward.takes_more_than(len(parts))
            self._file.about[_PARTS] = {
                "have": self._list_parts(),
                "gets": texts,
                _TAKES_MORE: takes_more,
            }

    def _warn_of_inputs(self) -> Iterator[str]:
        inputs = self._pending.inputs
        if (parts := self._recall_parts()) is not None:
            noted = cast("Note", self._file.about[_PARTS])
            takes_more = bool(noted[_TAKES_MORE])
            yield from warn_of_left_out(self._name, inputs, parts, takes_more=takes_more)
        own_steps = ModelAddress.of(self._given).options if isinstance(self._given, str) else {}
        is_raw = inputs.has_tensors and "images:" not in str(self._file.about.get("preparation"))
        if self._is_network() and self._file.answers and is_raw:
            if not (self._job.options.prepare or own_steps):
                yield from warn_of_byte_images(self._name, inputs)

    def _keys_for(self, inputs: InputSet) -> Sequence[bytes]:
        """Return the hashes of the inputs, or of what an estimator gets from a table."""
        keys = hashes = inputs.hashes
        if inputs.frame is not None and self.features().is_estimator:
            names, are_records = self.features().names, isinstance(inputs.given, list)
            fields, as_written = inputs.fields or (), self.features().reads_texts or are_records
            # With further columns, a change in one of these would cost the cached answers.
            same = keys if {*(names or fields)} == {*fields} else ()
            keys = inputs.frame.keys(names or fields, same, as_written=as_written)[: len(inputs)]
            if are_records and not names:  # A frame hides which fields a record lacks.
                keys = hashes_of(map(bytes.__add__, keys, hashes, strict=False))
        elif isinstance(inputs.cells[0], list | tuple | dict) and self.features().is_estimator:
            keys = [hash_of(["row", content.hex()]) for content in keys]
        parts = inputs.parts
        if parts and parts.keyed and (spare := parts.select_keyed(self._find_parameters())):
            keys = hashes_of(
                key + digest_of(as_tensor_values(parts.pick_values(position, spare)))
                for position, key in enumerate(keys)
            )
        return keys

    def _find_doubt(self) -> str:
        """Say why the saved answers can be stale, although their files are the same."""
        about, read = self._file.about, self._file.dependencies
        # A stored note may lack the type of an estimator's labels.
        is_estimator = self._form == "joblib" or (self._form == "function" and about.get("kind"))
        if is_estimator and "labels" not in about:
            return "an earlier release has saved too little about it"
        if _MISREAD.search(str(about.get("warnings"))):
            return "its answers were saved with a warning that they may be wrong"
        if _DOUBT not in about:
            if self._form == "function" and may_ask_service(read.files, read.variables):
                return "an earlier release has not noted whether it asks a service"
            if doubt := self._why_unvouched():
                return doubt
        if self._weights and "weights" in about and can_use_unseen_files(read.files):
            noted = cast("list[str]", about["weights"])
            if not any(one in noted for one in self._weights.digests(read.files)):
                return "the files of weights below its folder may have changed"
        return ""

    def _why_unvouched(self) -> str:
        """Say why neither a commit nor digests of files vouch for the model; "" if they do."""
        if self._form == "server":
            return "a server does not show whether its model has changed"
        if self._has_reached_out():
            return _REACHES_OUT
        if self._weights and has_unseen_weights(self._file.dependencies.files):
            return "PoQI cannot see from which file it loads its weights"
        return str(self._file.about.get(_DOUBT, ""))

    def _has_reached_out(self) -> bool:
        if self._model is None or self.imported is None:
            return False
        is_open = self._connections is not None and not list_connections() <= self._connections
        return self.imported.reads.has_reached_out or is_open

    @cached_property
    def may_share_images(self) -> bool:
        """True if the model can be a network that prepares images; only loading may show that."""
        if not self._pending.inputs.has_bare_images:
            return False
        if self._form == "function":
            return bool(weights_of(str(self._given))) or not is_plain_function(str(self._given))
        return self._form in ("hf", "onnx", "torchvision") or is_network(self._given)

    def measure_weights(self) -> int:
        """Return the bytes of the files from which the model must load weights, as far as known."""
        if not isinstance(self._given, str) or not self._must_be_asked():
            return 0
        place = ModelAddress.of(self._given).place
        files = [Path(place.partition("@")[2])]
        if self._form == "onnx":
            files = [Path(place), *companions_of(Path(place))]
        elif self._form == "hf":
            folder = HubModel.of(self._given).folder
            files = [*folder.glob("*.safetensors")] or [*folder.glob("*.bin")]
        with suppress(OSError):
            return sum(file.stat().st_size for file in files if file.is_file())
        return 0

    def shares_import(self, other: CalledModel) -> bool:
        """Return whether two models are in the same import of a module."""
        return self.imported is not None and self.imported is other.imported

    @contextmanager
    def _running(self) -> Iterator[None]:
        with self.imported or nullcontext(), super()._running():
            yield

    def begin(self) -> None:
        """Load the model if any input lacks its answer."""
        with self._running():
            if self._weights:  # They are listed now, so that a change in the run counts next time.
                self._weights.digests(())
            self._has_older = bool(self._file.answers) and not self._file.about.get(_DOUBT)
            self._check_axes(range(len(self._pending.inputs)))
            self._list_waiting()
            if self._waiting:
                _ = self._batches

    def _list_waiting(self) -> None:
        self._waiting, self._asked = self._pending.waiting(), 0

    def as_image_taker(self) -> ImageTaker | None:
        """Say what the model wants of the images; None unless it is a network that needs any."""
        model = self._model
        if not (self.left and model and model.steps_for and self._batches.shares_images):
            return None
        waiting = self._waiting[self._asked :]
        return ImageTaker(waiting, self._pending.is_answered, model.steps_for, model.is_deep)

    def note_connections(self) -> None:
        """Let the connections that are open now not count as opened by the model's answers."""
        if self.imported and self._model and self._connections is None:
            self._connections = list_connections()

    @property
    def left(self) -> int:
        """The number of inputs about which the model will still be asked."""
        return 0 if self._pending.is_hopeless else len(self._waiting) - self._asked

    @property
    def next_position(self) -> int:
        """The position of the first of them; -1 if there is none."""
        return self._waiting[self._asked] if self.left else -1

    @property
    def lacks_memory(self) -> bool:
        """True if memory has not even sufficed for a single input of the last batch."""
        return self._batches.lacks_memory

    @property
    def holds_network(self) -> bool:
        """True if PoQI has loaded something for this model alone that should be freed."""
        is_own = not self.module or bool(self._file.about.get("preparation"))
        return isinstance(self._given, str) and self._model is not None and is_own

    def answer_batch(self, supply: ImageSupply, models: int) -> bool:
        """Answer the next batch in a group of ``models``; return False if it must begin again."""
        with self._running():
            waiting, first = self._waiting, self._asked
            take = partial(supply.take, self._name)
            self._asked += self._batches.answer_next(waiting, first, take)
            self._check_axes(waiting[first : self._asked])
            self._check_parts()
            if self._has_older and self._has_reached_out():
                self._has_older = False
                self._drop(_REACHES_OUT)
            elif not self._is_replaced():
                self._save_if_due(models)
                return True
            elif self._has_switched:
                self._asked = len(waiting)
                return True
            else:
                self._has_switched = True
                self._switch_author()
            self._list_waiting()
            return False

    def save_so_far(self) -> None:
        """Save the answers of a model that has not finished."""
        if self._file.answers:
            with self.imported or nullcontext():
                self._save()

    def unload(self, *, keeps_module: bool) -> None:
        """Free the model, which can begin again later and then retries the inputs that failed."""
        self._model = self._connections = None
        vars(self).pop("_batches", None)
        self._pending.failures.clear()
        if self.imported and not keeps_module:
            self.imported.forget()

    def finish(self) -> ModelProgress:
        """Save all answers, and say what became of the model.

        Raises:
            ModelLoadError: it is a network that fails for lack of steps.
        """
        inputs = self._pending.inputs
        if self._model and self._model.lacks_steps and inputs.has_byte_images:
            # It does not take the user's tensors as they are.
            if inputs.has_images and not self._file.answers:
                failure = next(iter(self._pending.failures.values()))
                raise ModelLoadError(f"{self._name} fails with {failure}; {ask_for_steps()}")
        self._is_finished = True
        with self.imported or nullcontext():
            return self._conclude()

    def _check_axes(self, positions: Iterable[int]) -> None:
        """Check the first answer among some inputs, before the model runs on in vain.

        Raises:
            ModelLoadError: its scores have more axes than a vote takes.
        """
        answers = (self._file.answers.get(self._pending.keys[at]) for at in positions)
        said = next((said for said in answers if said is not None), None)
        if isinstance(said, ScoreRow) and said.scores.ndim > 1:
            self._file.forget()
            shape = (len(self._pending.inputs), *said.scores.shape)
            raise ModelLoadError(
                f"{self._name} gives scores of the shape {shape}, but they must be (inputs, "
                "classes); drop the other axes, or for masks run the models yourself, and vote "
                f"with {setting('kind', 'masks')}"
            )

    def _check_parts(self) -> None:
        """Check which parts of the items the model takes, which its first answer has shown.

        Raises:
            DataError: it may lack an input, or the true labels may be in another part.
        """
        if self._model is None or self._has_checked_parts or not self._file.answers:
            return
        self._has_checked_parts = True
        self._note_parts(self._model)
        try:
            stop_at_doubts(self._warn_of_inputs())
        except DataError:
            self._file.forget()
            raise

    @cached_property
    def _batches(self) -> Batches:
        """The caller of the model, which is loaded for it."""
        # Not a method of this object: that cycle would keep the model in memory.
        watching = self.imported.reads.watching if self.imported else nullcontext
        if isinstance(self._given, str):
            with watching():
                self._model = load_model(self._given, self._job.options)
            if self.imported:
                self.imported.reads.loaded()
            self._note_reads()
        else:
            self._model = model_of_object(self._name, self._given, self._job.options)
        check_inputs(self._name, self._model, self._pending.inputs, self._job.paper_steps)
        return Batches(
            self._model,
            self._features or Features(),
            self._pending,
            self._authors,
            self._job.batch_size,
            watching,
        )

    def _note_reads(self) -> None:
        reads = self.imported.all_reads() if self.imported else Reads()
        if self._form == "onnx":
            for file in companions_of(Path(ModelAddress.of(str(self._given)).place)):
                reads.add_file(file)
        self._file.dependencies.add(reads)

    def _save(self) -> Mapping[str, AnyArray]:
        about = self._file.about
        if self._model is not None:
            self._note_reads()
            about["kind"], about["labels"] = self._model.kind, self._model.labels()
            if steps := self._model.preparation():
                is_turned = self._pending.inputs.has_pictures
                about["preparation"] = f"{steps}; {_UPRIGHT}" if is_turned else steps
            about.setdefault("preparation", "")
            if steps and self._gets_raw_pixels():
                about[_RAW_PIXELS] = True
            about[_DOUBT] = self._why_unvouched()
            self._note_parts(self._model)
            self._note_warnings([*self._batches.warnings, *self._model.warnings()])
            if choice := self._model.checkpoint:
                about["checkpoint"] = choice
                self._note_warnings([f"it has {choice}; to use other weights, save them alone"])
        if self._weights:
            written = self.imported.reads.written if self.imported else ()
            about["weights"] = [*self._weights.digests(self._file.dependencies.files, written)]
        about.pop(_UNFINISHED, None)
        if about.get(_DOUBT) and not self._is_finished:
            about[_UNFINISHED] = self._digest_inputs()
        if self._features is not None:
            about["features"] = json.loads(json.dumps(self._features._asdict()))
        if self._form is None:
            about["name"] = f"a {type(self._given).__name__} in Python"
        return super()._save()
