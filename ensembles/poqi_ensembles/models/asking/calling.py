"""A model that is loaded and called on batches: a function, a network, an estimator or a server.

Its cached answers count while the files that it has read stay the same.  Where those cannot tell,
it answers some inputs again.
"""

import json
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import nullcontext
from functools import cached_property
from pathlib import Path
from typing import cast

import numpy as np

from poqi_common.progress import StepProgress
from poqi_ensembles.models.asking.answering import AnsweringModel, Job
from poqi_ensembles.models.asking.batches import Batches
from poqi_ensembles.models.asking.checks import check_keys, features_of, identity_of
from poqi_ensembles.models.asking.input_warnings import (
    list_usual_parts,
    warn_of_byte_images,
    warn_of_left_out,
)
from poqi_ensembles.models.cache.outputs import CachedAnswers, Said, ScoreRow, best_of
from poqi_ensembles.models.cache.reads import Dependencies, Reads
from poqi_ensembles.models.cache.weights import WeightFiles, has_compiled_loader
from poqi_ensembles.models.data_sets.collation import as_tensor_values, digest_of
from poqi_ensembles.models.data_sets.parts import list_parts
from poqi_ensembles.models.estimators.estimator import class_text
from poqi_ensembles.models.functions import FreshImport, model_of_object
from poqi_ensembles.models.images.preparation import is_published
from poqi_ensembles.models.inputs.hashes import hash_of
from poqi_ensembles.models.inputs.input_set import InputSet
from poqi_ensembles.models.load import load_model
from poqi_ensembles.models.model import Features, LoadedModel, ModelLoadError, UnansweredError
from poqi_ensembles.models.names import ModelAddress, form_of, weights_of
from poqi_ensembles.models.networks.forward import ForwardSignature
from poqi_ensembles.models.networks.onnx import companions_of
from poqi_ensembles.models.options import advise_preparation
from poqi_ensembles.models.tabular.rows import hashes_of
from poqi_runner.arrays import AnyArray
from poqi_runner.errors import setting
from poqi_runner.provenance import Json, Note

_USERS_FORMS = (None, "function")
"""The forms of a model that can be an ``nn.Module`` of the user's: an object, and a name."""

_RAW_PIXELS = "raw_pixels"
"""Key in the note about a network that may have answered images without their preparation."""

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
        self._may_have_changed = self._has_doubts()

    def features(self) -> Features:
        """Return the columns that the model takes.  It is loaded if nothing else tells them."""
        if self._features is None:
            saved = self._file.about.get("features")
            # A stored note may not say whether the model is an estimator.
            if isinstance(saved, dict) and "is_estimator" in saved and not self._may_have_changed:
                names, width = cast("list[str]", saved["names"]), cast("int", saved["width"])
                # A stored note may lack the parameters of a network.
                parameters = saved.get("parameters", None if self._is_network() else [])
                self._features = Features(
                    tuple(names),
                    width,
                    bool(saved["is_estimator"]),
                    bool(saved.get("reads_texts", True)),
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
        about = self._file.about
        # A network gets the same pixels unchanged as tensors, and prepared as an array or a file.
        if inputs.has_images and about.get("preparation") and self._pending.cached:
            self._may_have_changed |= self._gets_raw_pixels() or bool(about.get(_RAW_PIXELS))
        # Only a call shows which of several parts the model gets.
        if inputs.parts and inputs.parts.numeric[1:] and self._pending.cached:
            self._may_have_changed |= self._recall_parts() is None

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
        if isinstance(noted, dict) and noted.get("have") == self._list_parts():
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
            takes_more = bool(noted.get(_TAKES_MORE, self._is_network()))
            yield from warn_of_left_out(inputs, parts, takes_more=takes_more)
        own_steps = ModelAddress.of(self._given).options if isinstance(self._given, str) else {}
        # The transform of a network's own library leaves no doubt about the range of its pixels.
        is_settled = is_published(str(self._file.about.get("preparation", "")))
        is_chosen = self._job.options.prepare or own_steps
        if not (self._is_network() and self._file.answers) or is_settled or is_chosen:
            return
        if not self._job.paper_steps:
            forms = self._batches.forms if self._was_loaded() else None
            yield from warn_of_byte_images(inputs, is_raw=forms is not None and forms.chosen.is_raw)
        elif not weights_of(str(self._given)):  # A checkpoint got this advice before it ran.
            yield advise_preparation(self._job.paper_steps)

    def _keys_for(self, inputs: InputSet) -> Sequence[bytes]:
        """Return the key of each input, and move answers there that have a key of an older form."""
        keys, answers = self._keys(inputs, is_former=False), self._file.answers
        # The former hashes of records are slow, so a run that resumes does without them.
        is_new = answers.keys().isdisjoint(keys)
        if answers and (is_new or (inputs.frame is not None and not answers.keys() >= {*keys})):
            for key, former in zip(keys, self._keys(inputs, is_former=True), strict=True):
                if key not in answers and former in answers:
                    answers[key] = answers.pop(former)
        if answers and answers.keys().isdisjoint(keys):
            if not answers.keys().isdisjoint(inputs.hashes):
                self._file.change = "an earlier release may have changed its cells"
        return keys

    def _keys(self, inputs: InputSet, *, is_former: bool) -> Sequence[bytes]:
        """Return the hashes of the inputs, or of what an estimator gets from a table.

        A cache of a release up to 0.7 has answers to changed cells, under the inputs' hashes.
        """
        keys = hashes = inputs.former_hashes() if is_former else inputs.hashes
        if inputs.frame is not None and self.features().is_estimator:
            names, are_records = self.features().names, isinstance(inputs.given, list)
            fields, as_written = inputs.fields or (), self.features().reads_texts or are_records
            # With further columns, a change in one of these would cost the cached answers.
            same = keys if {*(names or fields)} == {*fields} else ()
            keys = inputs.frame.keys(
                names or fields, same, as_written=as_written, is_former=is_former
            )[: len(inputs)]
            if are_records and not names:  # A frame hides which fields a record lacks.
                keys = hashes_of(map(bytes.__add__, keys, hashes))
        elif isinstance(inputs.cells[0], list | tuple | dict) and self.features().is_estimator:
            keys = [hash_of(["row", content.hex()]) for content in keys]
        parts = inputs.parts
        if parts and parts.keyed and (spare := parts.select_keyed(self._find_parameters())):
            keys = hashes_of(
                key + digest_of(as_tensor_values(parts.pick_values(position, spare)))
                for position, key in enumerate(keys)
            )
        return keys

    def _has_doubts(self) -> bool:
        """Return whether the cached answers can be stale, although their files are the same."""
        about, files = self._file.about, self._file.dependencies.files
        # The weights are listed now, so that those that change during the run count next time.
        weights = self._weights.digest(files) if self._weights else None
        if weights is not None and (not weights or about.get("weights", weights) != weights):
            return True
        # A stored note may lack the type of an estimator's labels.
        is_estimator = self._form == "joblib" or (self._form == "function" and about.get("kind"))
        is_old = self._file.has_old_preparation or bool(
            is_estimator and about and "labels" not in about
        )
        return is_old or self._form == "server" or has_compiled_loader(files)

    def _must_be_asked(self) -> bool:
        return super()._must_be_asked() or self._form == "server"

    def _is_cache_trusted(self) -> bool:
        return not self._may_have_changed

    def _bring_up_to_date(self, imported: FreshImport | None) -> None:
        self._imported = imported
        if self._may_have_changed and self._file.answers and not self._answers_as_before():
            who = "the server" if self._form == "server" else "it"
            self._file.forget()
            self._begin_again(f"{who} answers otherwise" if self._pending.cached else "")
        self._may_have_changed = False
        self._check_axes(range(len(self._pending.inputs)))
        super()._bring_up_to_date(imported)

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

    def _answers_as_before(self) -> bool:
        """Ask again about some inputs, as no digest shows whether the model has changed."""
        answers, failures = self._file.answers, self._pending.failures
        checked = self._pending.to_check()
        again = self._ask_again(checked)
        if checked and not again and self._form == "server" and not self._authors.foreign:
            raise UnansweredError(next(iter(failures.values())))
        failures.clear()
        return bool(again) and all(_are_alike(said, answers[one]) for one, said in again.items())

    def _ask_again(self, positions: Sequence[int]) -> dict[bytes, Said]:
        again: dict[bytes, Said] = {}
        if positions:
            self._batches.answer(positions, again)
        return again

    def _ask_about_waiting(self) -> bool:
        waiting, done = self._pending.waiting(), 0
        with StepProgress(len(waiting), "inputs") as progress:
            while done < len(waiting) and not self._pending.is_hopeless:
                progress(done, f" for {self._name}")
                taken = self._batches.answer_next(waiting, done)
                self._check_axes(waiting[done : done + taken])
                done += taken
                if self._is_replaced():
                    return False
                self._save_if_due()
        return True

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
            self._note_reads()
        else:
            self._model = model_of_object(self._name, self._given, self._job.options)
        check_keys(self._name, self._model, self._pending.inputs)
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
            about["preparation"] = self._model.preparation() or about.get("preparation", "")
            if about["preparation"] and self._gets_raw_pixels():
                about[_RAW_PIXELS] = True
            self._note_parts(self._model)
            self._note_warnings([*self._batches.warnings, *self._model.warnings()])
            if choice := self._model.checkpoint:
                about["checkpoint"] = choice
                self._note_warnings([f"it has {choice}; to use other weights, save them alone"])
        if self._weights:
            written = self._imported.reads.written if self._imported else ()
            about["weights"] = self._weights.digest(self._file.dependencies.files, written)
        if self._features is not None:
            about["features"] = json.loads(json.dumps(self._features._asdict()))
        if self._form is None:
            about["name"] = f"a {type(self._given).__name__} in Python"
        return super()._save()


def _are_alike(new: Said, cached: Said) -> bool:
    """Return whether two answers differ at most as the results of two runs on a GPU do."""
    if isinstance(cached, ScoreRow):
        if not isinstance(new, ScoreRow):
            return False
        is_same_form = (new.classes, new.scores.shape) == (cached.classes, cached.scores.shape)
        return is_same_form and np.allclose(new.scores, cached.scores, 1e-3, 1e-5, equal_nan=True)
    if isinstance(new, float) and isinstance(cached, float) and not new.is_integer():
        return bool(np.isclose(new, cached, 1e-3, 1e-5))
    # A file with answers of several forms has kept only their labels, as texts.
    label = best_of(new)
    label = None if label == "" or label != label else label
    return label == cached or class_text(label) == cached
