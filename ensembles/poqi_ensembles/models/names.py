"""The forms in which a user names a model, such as ``hf:NAME``."""

import hashlib
import json
import re
from collections.abc import Callable, Iterable, Mapping
from contextlib import suppress
from pathlib import Path
from types import MappingProxyType
from typing import Literal, NamedTuple, Self
from urllib.parse import parse_qs, unquote_plus, urlsplit

from poqi_common.words import OF_THE_CLIENT, without_passwords
from poqi_runner.errors import DataError

type ModelForm = Literal["function", "server", "chat", "hf", "torchvision", "onnx", "joblib"]

CACHE = "poqi-outputs"
"""Default folder for the answers of models."""

FORMS = (
    "module:function, hf:NAME, torchvision:NAME, chat:NAME@ADDRESS, FILE.onnx, FILE.joblib, or the "
    "http:// address of a server"
)

NO_PROGRAMS = (
    "TorchScript is deprecated, and loading a .pt2 file can run code.  Export the model to ONNX; "
    "or save its state_dict, and name that as torchvision:NAME@FILE or module:Class@FILE; or, if "
    "you trust the file, load it in a module of your own, as in network = "
    "torch.export.load(FILE).module(), and name that as module:network"
)

_OF_TORCH = (".bin", ".ckpt", ".pt", ".pt2", ".pth", ".safetensors", ".tar", ".torchscript", ".ts")

_CHAT_ROUTE = "/chat/completions"

_CHAT = re.compile(r"chat:(.+?)@(https?://.+)", re.S)


def form_of(model: str) -> ModelForm | None:
    """Return the form of a model's name; None if it has none of :data:`FORMS`."""
    module, _, function = model.partition(":")
    if model.startswith(("http://", "https://")):
        return "server"
    if _CHAT.fullmatch(model):
        return "chat"
    if module == "hf" and function and not (function.isidentifier() and Path("hf.py").exists()):
        return "hf"
    if module == "torchvision" and function:
        return "torchvision"
    ending = Path(ModelAddress.of(model).place).suffix.lower()
    if ending in (".onnx", ".joblib"):
        return "onnx" if ending == ".onnx" else "joblib"
    return "function" if module and function else None


def why_not_a_model(model: str) -> str:
    """Say what to write instead of a name that has none of :data:`FORMS`."""
    if Path(model).suffix.lower() in _OF_TORCH:
        return f"{model} alone is not a model: a state_dict lacks its architecture, {NO_PROGRAMS}"
    return f"{without_query(model)!r} is not a model; write {FORMS}"


def without_query(model: str) -> str:
    """Return a name without its options, which can have keys even if its address is misspelt."""
    return without_passwords(model.partition("?")[0])


def file_name_for(name: str) -> str:
    """Change a model's name so that it can be that of a file."""
    return re.sub(r"[^\w .+@-]+", "_", name).strip(" ._")[:200] or "model"


def long_name(model: str) -> str:
    """Return the name of a model whose :func:`short_name` is taken."""
    shown, hidden = without_passwords(model), digest_of_hidden(model)
    return file_name_for(f"{shown[:190]}_{hidden[:8]}" if hidden else shown)


def weights_of(model: str) -> str:
    """Return what follows the ``@`` of ``module:network@FILE`` or ``torchvision:NAME@WEIGHTS``."""
    has_weights = form_of(model) in ("function", "torchvision")
    return ModelAddress.of(model).place.partition("@")[2] if has_weights else ""


def short_name(model: str) -> str:
    """Return the name by which a report calls a model, such as ``resnet-50``."""
    form, place = form_of(model), ModelAddress.of(model).place
    if form in ("function", "torchvision"):
        module, _, function = place.partition("@")[0].partition(":")
        parts = [module.rpartition(".")[2], function] if form == "function" else [function]
        weights = Path(weights_of(model)).stem
        name = ".".join(dict.fromkeys(parts))
        return f"{name}@{weights}" if weights else name
    if form == "hf":
        return Path(model.removeprefix("hf:")).name
    if form == "chat":
        return ModelAddress.of_chat(model)[0].rstrip("/").rpartition("/")[2]
    if form == "server":
        return urlsplit(place).path.rpartition("/models/")[2].strip("/") or "server"
    return Path(place).stem


def answering_part(model: str) -> object:
    """Return what decides a model's answers in its name; a deadline, for example, does not.

    The files of prompts do not either, as their content has a digest.
    """
    form = form_of(model)
    if form not in ("chat", "server"):
        return model
    name, address = ModelAddress.of_chat(model) if form == "chat" else ("", ModelAddress.of(model))
    sent = {key: value for key, value in address.options.items() if key not in OF_THE_CLIENT}
    place = chat_route(address) if form == "chat" else address.place
    return name, place, address.fields, address.output, sent


def digest_of_request(model: str) -> str:
    """Return a digest of :func:`answering_part`, with the real values of the query."""
    part = answering_part(re.sub(r"(https?://)[^/\s]*@", r"\1", model))
    return hashlib.sha256(json.dumps(part, sort_keys=True).encode()).hexdigest()[:16]


def digest_of_hidden(model: str) -> str:
    """Return :func:`digest_of_request` if a model's shown name lacks a part of it; else ""."""
    real = digest_of_request(model)
    return "" if real == digest_of_request(without_passwords(model)) else real


def address_of(model: str) -> ModelAddress:
    """Return the address in the name of any model."""
    return ModelAddress.of_chat(model)[1] if form_of(model) == "chat" else ModelAddress.of(model)


def alias_of(model: str) -> str:
    """Return the alias by which the user tells a model from others of its name; "" for none."""
    return address_of(model).options.get("alias", "")


def chat_route(address: ModelAddress) -> str:
    """Complete the address of a chat API, of which the user can give only the first part."""
    base = address.place if urlsplit(address.place).path else f"{address.place}/v1"
    return base.removesuffix(_CHAT_ROUTE) + _CHAT_ROUTE


def check_login(address: str) -> None:
    """Check that no password is taken for a part of the host or path, which messages show.

    Raises:
        DataError: it has a character that ends it too early.
    """
    # After a port, or a login and what is clearly a host, an @ belongs to the path or the query.
    host = r"(?:localhost|[\w-]+(?:\.[\w-]+)+|(?:[\w.-]+|\[[\w:]+\]):\d+)(?:[/?#]|$)"
    user = r"(?s)https?://[^[/?#:]*:(?!\d+[/?#])"
    login = re.match(rf"{user}(.*?)@{host}", address) or re.match(rf"{user}(.*)@", address)
    if login and re.search(r"[][/?#\s]", login[1]):
        raise DataError(
            "the password in a server's address has a blank or one of / ? # [ ]; write these as "
            "%20, %2F, %3F, %23, %5B and %5D"
        )


class ModelAddress(NamedTuple):
    """A server or a file, as in ``iris.onnx?fields=width,height#scores``.

    Attributes:
        fields: the fields of a record that form a row of the model's one input tensor.
        output: the name of the output with the answers, if the model has several.
        options: the other settings after the question mark.
        query: all after the question mark, as it was written.
    """

    place: str
    fields: tuple[str, ...] = ()
    output: str = ""
    options: Mapping[str, str] = MappingProxyType({})
    query: str = ""

    @classmethod
    def of(cls, text: str) -> Self:
        """Parse an address."""
        check_login(text)
        with suppress(OSError):  # An address can be too long for a path.
            if Path(text).is_file():
                return cls(text)
        rest, _, output = text.partition("#")
        place, _, query = rest.partition("?")
        options = {key: ",".join(values) for key, values in parse_qs(query).items()}
        fields = tuple(options.pop("fields").split(",")) if "fields" in options else ()
        return cls(place.rstrip("/"), fields, output, options, query)

    @classmethod
    def of_chat(cls, model: str) -> tuple[str, Self]:
        """Split ``chat:NAME@ADDRESS``."""
        name, address = _CHAT.findall(model)[0]
        return name, cls.of(address.replace("#", "%23"))

    def url(self, route: str, is_kept: Callable[[str], bool]) -> str:
        """Return the address of a route, with the parameters of the query that are kept."""
        pairs = filter(None, self.query.split("&"))
        kept = "&".join(pair for pair in pairs if is_kept(unquote_plus(pair.partition("=")[0])))
        return f"{route}?{kept}" if kept else route

    def hint(self, fields: Iterable[str]) -> str:
        """Say how to name the fields of records."""
        return (
            "list its columns, in the order of its training data, after its address, as in "
            f"{without_passwords(self.place)}?fields={','.join(fields)}"
        )
