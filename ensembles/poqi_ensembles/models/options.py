"""Which options each form of model takes.  An option is applied, or the user is told otherwise."""

from collections.abc import Iterator, Mapping

from poqi_common.words import HIDDEN, joined
from poqi_ensembles.models.images.preparation import STEPS
from poqi_ensembles.models.inputs.input_set import InputSet
from poqi_ensembles.models.model import ModelLoadError, RunOptions
from poqi_ensembles.models.names import (
    ModelAddress,
    ModelForm,
    address_of,
    form_of,
    without_query,
)
from poqi_runner.errors import setting

_OUTPUT = "#OUTPUT"

_TAKEN: dict[ModelForm, tuple[str, ...]] = {
    "function": (*STEPS, "fields"),  # Only loading shows whether it is a network or an estimator.
    "torchvision": STEPS,
    "hf": (),
    "onnx": (*STEPS, "fields", _OUTPUT),
    "joblib": ("fields",),
    "chat": ("prompt", "system", "key", "seconds", "parallel", "alias"),
    "server": ("fields", "seconds", "parallel", "alias", _OUTPUT),
}
"""Form of a model -> the options that can follow its name."""

_OF_ANY_FORM = {option for options in _TAKEN.values() for option in options}


def check_options(model: str) -> None:
    """Check that a model takes the options after its name.

    Raises:
        ModelLoadError: it does not.
    """
    form = form_of(model)
    assert form is not None
    given = _options_in(address_of(model))
    if form in ("chat", "server"):  # Any other parameter is for the server.
        given = [option for option in given if option in _OF_ANY_FORM]
    _check(without_query(model), given, _TAKEN[form])
    if HIDDEN in [pair.rpartition("=")[2] for pair in address_of(model).query.split("&")]:
        raise ModelLoadError(
            f"{without_query(model)} has {HIDDEN} in its query, where PoQI has hidden a value; "
            "write the value again"
        )


def check_taken(address: ModelAddress, what: str, taken: tuple[str, ...] = ()) -> None:
    """Check the options of a model that has turned out to be ``what``, such as "a function".

    Raises:
        ModelLoadError: one is not among those that are ``taken``.
    """
    _check(f"{address.place}, {what},", _options_in(address), taken)


def _options_in(address: ModelAddress) -> list[str]:
    given = [*address.options]
    if address.fields:
        given.append("fields")
    if address.output:
        given.append(_OUTPUT)
    return given


def _check(model: str, given: list[str], taken: tuple[str, ...]) -> None:
    for option in given:
        if option not in taken:
            others = f"only {joined(taken)}" if taken else "none"
            raise ModelLoadError(f"{model} does not take the option {option!r}; it takes {others}")


def unused_options(
    name: str, model: object, options: RunOptions, preparation: str, inputs: InputSet
) -> Iterator[str]:
    """Yield a warning for each option that has had no effect on a model.

    ``preparation`` says how its inputs were prepared, and is "" unless it is a network.
    """
    address = address_of(model) if isinstance(model, str) else ModelAddress(name)
    form = form_of(model) if isinstance(model, str) else None
    if not (preparation and inputs.has_images):
        if options.prepare:
            yield f"{name} does not use {setting('prepare')}"
        if steps := [key for key in address.options if key in STEPS]:
            yield f"{name} does not use {joined(steps)}, since its inputs are not images"
    if address.fields and not (isinstance(inputs.cells[0], dict) or inputs.lacks(address.fields)):
        yield f"{name} does not use fields, since its inputs are not records"
    if options.device is not None and not preparation and form not in ("hf", "onnx"):
        yield f"{name} does not use {setting('device')}"


def unused_prompts(models: Mapping[str, object], options: RunOptions) -> Iterator[str]:
    """Yield a warning for each prompt that was given for all models, and that none takes."""
    chats = [one for one in models.values() if isinstance(one, str) and form_of(one) == "chat"]
    for name, text in ("prompt", options.prompt), ("system", options.system):
        if text and all(name in address_of(chat).options for chat in chats):
            what = "prompt" if name == "prompt" else "system prompt"
            yield f"no model uses {setting(name)}; it is for chat models without their own {what}"
