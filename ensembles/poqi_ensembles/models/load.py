"""Load a model by its name, and identify it by a digest.

A model is a Python function, a network of torch (:mod:`.torch`), a classifier on Hugging Face
(:mod:`.hub`), an ONNX file (:mod:`.onnx`), an estimator of scikit-learn (:mod:`.estimator`), a chat
model (:mod:`.chat`), or a server (:mod:`.remote`).
"""

import hashlib
import sys
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path

from poqi_common.errors import install_hint
from poqi_common.words import without_passwords
from poqi_ensembles.models.estimators.estimator import model_of_estimator
from poqi_ensembles.models.functions import file_of, load_function
from poqi_ensembles.models.inputs.prompts import prompt_of, system_prompt_of
from poqi_ensembles.models.model import LoadedModel, ModelLoadError, RunOptions, reason_of
from poqi_ensembles.models.names import ModelAddress, form_of, weights_of, why_not_a_model
from poqi_ensembles.models.networks.hub import HubModel
from poqi_ensembles.models.networks.onnx import load_onnx
from poqi_ensembles.models.networks.torch import load_torchvision
from poqi_ensembles.models.options import check_options
from poqi_runner.provenance import digest

_COMMIT = 40
"""Number of digits in the name of a commit."""

_EXTRAS = {
    **dict.fromkeys(("huggingface_hub", "timm", "torch", "torchvision", "transformers"), "hf"),
    **dict.fromkeys(("httpx2", "joblib", "msgspec", "onnxruntime", "PIL", "tenacity"), "models"),
}
"""Package -> the extra that installs it."""

_NO_OPTIONS = RunOptions()


def load_model(
    model: str, options: RunOptions = _NO_OPTIONS, *, waits: bool = False
) -> LoadedModel:
    """Load a model.  With ``waits``, a server may start later, for example after a power cut.

    Raises:
        ModelLoadError: there is no such model, or it cannot be loaded.
    """
    check_model(model)
    form, address = form_of(model), ModelAddress.of(model)
    with naming_model(model):
        if form == "hf":
            return HubModel.of(model).load(options)
        if form == "torchvision":
            return load_torchvision(model, options)
        if form == "onnx":
            return load_onnx(address, options)
        if form == "joblib":
            import joblib

            return model_of_estimator(joblib.load(address.place), address)
        if form == "chat":
            from poqi_ensembles.models.servers.chat import load_chat  # Only servers need msgspec.

            return load_chat(model, options)
        if form == "server":
            return _load_served(model, waits=waits)
        return load_function(model, options)


def check_model(model: str) -> None:
    """Check what can be known of a model without loading it.

    Raises:
        ModelLoadError: the name has no known form, its file is missing, or an option does not fit.
    """
    form = form_of(model)
    if form is None:
        raise ModelLoadError(why_not_a_model(model))
    place = ModelAddress.of(model).place if form in ("onnx", "joblib") else ""
    if form == "function":
        place = weights_of(model)
    if place and not Path(place).is_file():
        raise ModelLoadError(f"there is no file {place}")
    check_options(model)


def digest_of(model: str, options: RunOptions = _NO_OPTIONS) -> str:
    """Identify a model without loading it; return "" for a server, or if the model is not found.

    The digest is the commit of a model on the hub, and else the SHA-256, in hex, of its weights,
    its module or its prompts.
    """
    form = form_of(model)
    with suppress(OSError, ValueError, ImportError):
        if form == "hf":
            return HubModel.of(model).digest
        if form in ("onnx", "joblib"):
            return digest(Path(ModelAddress.of(model).place))
        if form == "chat":
            address = ModelAddress.of_chat(model)[1]
            prompts = filter(
                None, (system_prompt_of(address, options), prompt_of(address, options))
            )
            return hashlib.sha256("\0".join(prompts).encode(errors="surrogatepass")).hexdigest()
        if weights := weights_of(model):
            return digest(Path(weights))
        if form == "function" and (file := file_of(model)):
            return digest(file)
    return ""


def kind_of_digest(digest: str) -> str:
    """Say what a model's digest is."""
    return "commit" if len(digest) == _COMMIT else "SHA-256"


@contextmanager
def naming_model(model: str) -> Iterator[None]:
    """Convert a failure to load a model in a ``with`` block to a :class:`.ModelLoadError`."""
    name = without_passwords(model)
    try:
        yield
    except ModelLoadError, MemoryError:
        raise
    except (Exception, SystemExit) as error:  # A model is any code, and can raise anything.
        package = (error.name or "") if isinstance(error, ModuleNotFoundError) else ""
        if package in _EXTRAS:
            hint = install_hint(_EXTRAS[package])
            raise ModelLoadError(f"the model {name} needs {package}; {hint}") from None
        reason = " ".join(reason_of(error).split())
        raise ModelLoadError(f"the model {name} cannot be loaded: {reason}") from None


def _load_served(model: str, *, waits: bool) -> LoadedModel:
    from poqi_ensembles.models.servers.remote import ServedModel

    served = ServedModel(model)
    try:
        served.load_metadata()
    except ValueError as error:
        if not waits:
            raise ModelLoadError(str(error)) from None
        print(f"the model has no vote yet: {error}", file=sys.stderr, flush=True)
    return LoadedModel(served, features=served.features)
