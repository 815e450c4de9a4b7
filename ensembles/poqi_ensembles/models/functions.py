"""Models given as ``module:function``: import them, note which files they read, and free them."""

import ast
import os
import re
import sys
from collections.abc import Iterable, Iterator
from contextlib import suppress
from importlib import import_module, invalidate_caches
from importlib.machinery import PathFinder
from pathlib import Path
from types import ModuleType
from warnings import catch_warnings

from poqi_ensembles.models.cache.reads import Reads, is_installed, is_users
from poqi_ensembles.models.estimators.estimator import model_of_estimator
from poqi_ensembles.models.images.preparation import UsualSteps
from poqi_ensembles.models.model import LoadedModel, ModelLoadError, RunOptions
from poqi_ensembles.models.names import ModelAddress, weights_of, without_query
from poqi_ensembles.models.networks.onnx import companions_of
from poqi_ensembles.models.networks.prefixes import TrainedNetwork
from poqi_ensembles.models.networks.torch import (
    is_network,
    model_of_network,
    model_of_trained,
    network_with,
)
from poqi_ensembles.models.options import check_taken

_LONGEST_PATH = 4096

_MOST_NAMED = 1000
"""Number of values in a list, a dict or an object up to which they are searched for paths."""

_left_behind: dict[str, Reads] = {}
"""Name of a module that a model has imported and that stays -> what that model has read."""


def load_function(model: str, options: RunOptions) -> LoadedModel:
    """Import ``module:function`` from the current folder or an installed package.

    Raises:
        ModelLoadError: there is no such function.
    """
    address = ModelAddress.of(model)
    module, _, name = address.place.partition("@")[0].partition(":")
    if "" not in sys.path:
        sys.path.insert(0, "")
    try:
        given = getattr(import_module(module), name)
    except (ImportError, AttributeError, ValueError) as error:
        raise no_function(model, error) from None
    if weights := weights_of(model):
        return model_of_trained(network_with(given, weights), address, options, UsualSteps())
    if is_network(given):
        return model_of_trained(TrainedNetwork(given), address, options)
    if not callable(given) and hasattr(given, "predict"):
        check_taken(address, "an estimator", ("fields",))
        return model_of_estimator(given, address)
    check_taken(address, "a function")
    return model_of_object(model, given, options)


def no_function(model: str, reason: object) -> ModelLoadError:
    """Return the error for a ``module:function`` that does not exist."""
    is_chat = model.startswith("chat:") and file_of(model) is None
    form = "chat:NAME@http://HOST/v1" if is_chat else "module:function"
    if of_timm := re.match(r"timm:(?:timm/)?([^@?]+)", model):
        form = f"hf:timm/{of_timm[1]}"
        if "." not in of_timm[1]:
            form += ", followed by the tag of its weights on the hub, such as .a1_in1k"
        if weights := weights_of(model):
            form += f"; or build it in a function, and name that as module:function@{weights}"
    return ModelLoadError(
        f"there is no model {without_query(model)!r}: {reason}; name it as {form}"
    )


def model_of_object(name: str, given: object, options: RunOptions) -> LoadedModel:
    """Take a function, a network of torch, or an estimator of scikit-learn as a model.

    Raises:
        ModelLoadError: the object is none of them.
    """
    if is_network(given):
        return model_of_network(given, ModelAddress(name), options)
    if isinstance(given, type) and any(map(_is_module_class, given.__mro__)):
        raise ModelLoadError(
            f"the model {name} is a class without weights; give an instance, or module:Class@FILE"
        )
    if callable(given):
        return LoadedModel(given, on_tensors=lambda call: given(*call.positional))
    if hasattr(given, "predict"):
        return model_of_estimator(given)
    raise ModelLoadError(f"the model {name} is not a function, but a {type(given).__name__}")


def _is_module_class(kind: type) -> bool:
    return kind.__module__ == "torch.nn.modules.module"


def is_surely_missing(model: str, file: Path) -> bool:
    """Return whether a module cannot have the function, which its source does not even mention."""
    name = re.split("[@?]", model.partition(":")[2])[0]
    with suppress(OSError):
        source = file.read_text(errors="replace") if file.suffix == ".py" else name
        invents_names = r"import \*|__getattr__|__dict__|\b(globals|locals|vars|setattr|exec)\("
        return not re.search(rf"\b{re.escape(name)}\b|{invents_names}", source)
    return False


def is_plain_function(model: str) -> bool:
    """Return whether a module's source shows that the model is a function, without importing it."""
    name, file = re.split("[@?]", model.partition(":")[2])[0], file_of(model)
    with suppress(OSError):
        source = file.read_text(errors="replace") if file and file.suffix == ".py" else ""
        return bool(re.search(rf"^def {re.escape(name)}\b", source, re.M))
    return False


def file_of(model: str) -> Path | None:
    """Return the file that defines ``module:function`` without importing it; None if not found."""
    folders, file = ["", *sys.path], None
    names = model.partition(":")[0].split(".")
    if names[0] in sys.modules:  # The package may be installed in a way that is not on the path.
        with suppress(AttributeError):
            folders = list(sys.modules[names[0]].__path__) if names[1:] else folders
            names = names[1:] or names
    for name in names:
        found = PathFinder.find_spec(name, folders) if name else None
        if found is None:
            return None
        folders, file = list(found.submodule_search_locations or ()), found.origin
    return None if file is None else Path(file)


class FreshImport:
    """Context in which a module is imported as it is on disk, and outside which it is hidden.

    So models that are in memory together do not share the user's modules.  The context can be
    entered again, until the modules are forgotten, which frees the networks that they have loaded.
    The libraries that they import stay, so that the next model need not import them again.
    """

    def __init__(self, module: str) -> None:
        file = file_of(module)
        # A library such as NumPy cannot be imported twice.
        is_library = (
            file is None or file.suffix != ".py" or (file.stem == "__init__" and is_installed(file))
        )
        self._module = module
        self._modules = set() if is_library or module == "__main__" else {module}
        self._searched: set[str] = set()
        """Files in which the names of other files have been looked for."""
        self._hidden: dict[str, ModuleType] = {}
        self.reads = Reads()

    def __enter__(self) -> FreshImport:
        self._before = {**sys.modules}
        for name in self._modules:
            sys.modules.pop(name, None)
        if not self._hidden:
            invalidate_caches()
        sys.modules.update(self._hidden)
        for name, module in self._hidden.items():
            _variables_around(name).setdefault(name.rpartition(".")[2], module)
        return self

    def __exit__(self, *_: object) -> None:
        new = {**sys.modules}.keys() - self._before.keys()
        names = {*self._modules, *self._hidden, *_users_modules(new)}
        self._hidden = {name: sys.modules.pop(name) for name in names if name in sys.modules}
        sys.modules.update({name: self._before[name] for name in names & self._before.keys()})
        for name in names:
            inside, attribute = _variables_around(name), name.rpartition(".")[2]
            if name in self._before:
                inside[attribute] = self._before[name]
            elif name in self._hidden and inside.get(attribute) is self._hidden[name]:
                del inside[attribute]
        for name in _users_modules(new, anywhere=True):
            _left_behind[name] = self.reads

    def forget(self) -> None:
        """Let the modules be freed, and imported anew in the next ``with`` block."""
        self._hidden = {}

    def all_reads(self) -> Reads:
        """Return what the model has read, with the files that libraries open unseen by Python.

        These are the files that the user's modules name, in their text or in their variables.
        """
        reads, modules = self.reads, _users_modules({**sys.modules})
        for name in _left_behind.keys() & sys.modules.keys():  # It is not imported a second time.
            reads.update(_left_behind[name])
        imported = _users_modules({**sys.modules}, anywhere=True).items()
        modules |= {name: file for name, file in imported if str(file) in reads.files}
        if file := getattr(sys.modules.get(self._module), "__file__", None):
            modules[self._module] = Path(file).absolute()
        named = [os.environ.get(name, "") for name in [*reads.variables]]
        for name, source in modules.items():
            reads.add_file(source)
            named += _texts_in(vars(sys.modules[name]), 3)
            if str(source) not in self._searched:
                self._searched.add(str(source))
                named += _named_in(source)
        for text in {*named}:
            for path in _files_at(Path(text)) if 0 < len(text) < _LONGEST_PATH else ():
                reads.add_file(path)
        for path in map(Path, reads.files.keys() - self._searched):
            self._searched.add(str(path))
            folder = _files_at(path.parent) if path.name == "config.json" else []
            for companion in companions_of(path) if path.suffix == ".onnx" else folder:
                reads.add_file(companion)
        return self._without_library_code()

    def _without_library_code(self) -> Reads:
        """Let the first file of a library stand for its thousands, as an upgrade replaces all."""
        own, kept = f"{os.sep}{self._module.partition('.')[0]}{os.sep}", Reads()
        kept.update(self.reads)
        for path in [*filter(is_installed, kept.files)]:
            parts = Path(path.rpartition("-packages")[2]).parts[1:]
            is_first = parts[1:] in ((), ("__init__.py",))
            is_code = path.endswith(".py") or ".dist-info" in path or ".egg-info" in path
            if is_code and not (is_first or own in path):
                del kept.files[path]
        return kept


def _named_in(source: Path) -> Iterator[str]:
    """Yield the texts in a module's source as paths, and the files of what it imports."""
    with suppress(OSError):
        code = source.read_text(errors="replace") if source.suffix == ".py" else ""
        for text in re.findall(r"""["']([^"'\n\0]+)["']""", code):
            yield from (text, str(source.parent / text))
        for name in _imported_in(code):
            if not name.startswith("poqi"):
                yield getattr(sys.modules.get(name), "__dict__", {}).get("__file__") or ""


def _imported_in(code: str) -> list[str]:
    """Return the packages that a module's source imports, anywhere in it."""
    with suppress(SyntaxError, ValueError), catch_warnings(action="ignore"):
        nodes = [*ast.walk(ast.parse(code))]
        modules = [node.module or "" for node in nodes if isinstance(node, ast.ImportFrom)]
        modules += [
            one.name for node in nodes if isinstance(node, ast.Import) for one in node.names
        ]
        return [module.partition(".")[0] for module in modules]
    return []


def _texts_in(value: object, depth: int) -> Iterator[str]:
    """Yield the texts and paths that a value holds, down to some depth."""
    kind = type(value)  # isinstance would wake up lazy objects.
    if issubclass(kind, str | Path):
        yield str(value)
    elif depth and not issubclass(kind, type | type(sys)):
        inner: object = value
        if not issubclass(kind, dict | list | tuple):
            inner = ()
            with suppress(AttributeError):
                inner = object.__getattribute__(value, "__dict__")
        values = [*inner.values()] if isinstance(inner, dict) else inner
        if isinstance(values, list | tuple) and len(values) <= _MOST_NAMED:
            for part in values:
                yield from _texts_in(part, depth - 1)


def _files_at(path: Path) -> list[Path]:
    """Return a file, or the files in a folder that a library has saved a model to."""
    with suppress(OSError, ValueError):  # Most texts are not paths.
        if path.is_file():
            return [path]
        is_saved = any((path / name).is_file() for name in ("config.json", "saved_model.pb"))
        if is_saved and not Path.cwd().is_relative_to(path.resolve()):
            return [file for file in [*path.iterdir(), *path.glob("variables/*")] if file.is_file()]
    return []


def _variables_around(module: str) -> dict[str, object]:
    """Return the variables of the imported package that has a module; none if there is none."""
    package = module.rpartition(".")[0]
    return vars(sys.modules[package]) if package in sys.modules else {}


def _users_modules(names: Iterable[str], *, anywhere: bool = False) -> dict[str, Path]:
    """Return the source of the user's among imported modules, by default in the current folder."""
    here = "" if anywhere else f"{Path.cwd()}{os.sep}"
    files = {name: getattr(sys.modules.get(name), "__dict__", {}).get("__file__") for name in names}
    return {
        name: Path(file)
        for name, file in files.items()
        if isinstance(file, str) and file.startswith(here) and file.endswith(".py")
        if name.partition(".")[0].partition("_")[0] != "poqi" and not name.startswith("__")
        if is_users(file)
    }
