"""A model that is loaded and called on batches: a function, a network, an estimator or a server.

Its saved answers count only while a commit or the digests of files vouch for it.  Otherwise they
serve only to finish the run that has begun them.
"""

import hashlib
import json
import re
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import nullcontext
from functools import cached_property
from pathlib import Path
from typing import cast

from poqi_common.progress import StepProgress
from poqi_ensembles.models.asking.answering import AnsweringModel, Job
from poqi_ensembles.models.asking.batches import Batches
from poqi_ensembles.models.asking.checks import check_inputs, features_of, identity_of
from poqi_ensembles.models.asking.input_warnings import (
    list_usual_parts,
    warn_of_byte_images,
    warn_of_left_out,
)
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
from poqi_ensembles.models.functions import FreshImport, model_of_object
from poqi_ensembles.models.images.preparation import ask_for_steps
from poqi_ensembles.models.inputs.hashes import hash_of
from poqi_ensembles.models.inputs.input_set import InputSet
from poqi_ensembles.models.load import load_model
from poqi_ensembles.models.model import Features, LoadedModel, ModelLoadError
from poqi_ensembles.models.names import ModelAddress, form_of
from poqi_ensembles.models.networks.forward import ForwardSignature
from poqi_ensembles.models.networks.onnx import companions_of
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
    """Any model but a chat model.  It is loaded only if it must answer."""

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
        self._imported: FreshImport | None = None
        self._model: LoadedModel | None = None
        self._features: Features | None = None
        self._weights = weights
        self._connections: set[object] = set()
        """Those that were open when the model had been loaded."""
        self._has_older = False
        """True if it has answers of other runs, which count only while it reaches nothing else."""
        self._is_finished = self._has_checked_parts = False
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
        if self._model is None or self._imported is None:
            return False
        return self._imported.reads.has_reached_out or not list_connections() <= self._connections

    def _bring_up_to_date(self, imported: FreshImport | None) -> None:
        self._imported = imported
        if self._weights:  # They are listed now, so that a change during the run counts next time.
            self._weights.digests(())
        self._has_older = bool(self._file.answers) and not self._file.about.get(_DOUBT)
        self._check_axes(range(len(self._pending.inputs)))
        super()._bring_up_to_date(imported)
        if self._model and self._model.lacks_steps and self._pending.inputs.has_byte_images:
            # It does not take the user's tensors as they are.
            if self._pending.inputs.has_images and not self._file.answers:
                failure = next(iter(self._pending.failures.values()))
                raise ModelLoadError(f"{self._name} fails with {failure}; {ask_for_steps()}")
        self._is_finished = True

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

    def _ask_about_waiting(self) -> bool:
        waiting, done = self._pending.waiting(), 0
        with StepProgress(len(waiting), "inputs") as progress:
            while done < len(waiting) and not self._pending.is_hopeless:
                progress(done, f" for {self._name}")
                taken = self._batches.answer_next(waiting, done)
                self._check_axes(waiting[done : done + taken])
                self._check_parts()
                done += taken
                if self._has_older and self._has_reached_out():
                    self._has_older = False
                    self._drop(_REACHES_OUT)
                    break
                if self._is_replaced():
                    return False
                self._save_if_due()
            else:
                return True
        return self._ask_about_waiting()

    @cached_property
    def _batches(self) -> Batches:
        """The caller of the model, which is loaded for it."""
        # Not a method of this object: that cycle would keep the model in memory.
        watching = self._imported.reads.watching if self._imported else nullcontext
        if isinstance(self._given, str):
            with watching():
                self._model = load_model(self._given, self._job.options)
            if self._imported:
                self._imported.reads.loaded()
                self._connections = list_connections()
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

    def _was_loaded(self) -> bool:
        return self._model is not None

    def _note_reads(self) -> None:
        reads = self._imported.all_reads() if self._imported else Reads()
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
            written = self._imported.reads.written if self._imported else ()
            about["weights"] = [*self._weights.digests(self._file.dependencies.files, written)]
        about.pop(_UNFINISHED, None)
        if about.get(_DOUBT) and not self._is_finished:
            about[_UNFINISHED] = self._digest_inputs()
        if self._features is not None:
            about["features"] = json.loads(json.dumps(self._features._asdict()))
        if self._form is None:
            about["name"] = f"a {type(self._given).__name__} in Python"
        return super()._save()
