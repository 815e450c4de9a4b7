"""Tests of which package may import which, and of what only ``poqi_core`` may do.

``poqi_core`` imports no other package of the project, and only a few modules of the standard
library.  So it cannot do input or output, read a clock or draw a random number.  No other package
repeats the published protocol's thresholds.  The runner does count the plurality a second time, for
speed, and ``tests/python/test_certainty.py`` compares that count with the core's.
"""

import ast
import re
import subprocess
import sys
from collections.abc import Iterator
from functools import cache
from importlib import import_module
from importlib.util import resolve_name
from pathlib import Path
from typing import NamedTuple

import networkx
import pytest

ROOT = Path(__file__).parent.parent
PACKAGES = (
    "poqi_core",
    "poqi_common",
    "poqi_checker",
    "poqi_cluster",
    "poqi_custom",
    "poqi_ensembles",
    "poqi_runner",
    "poqi_traces",
    "poqi",
)
FOLDERS = {
    "poqi_checker": "checker",
    "poqi_cluster": "extensions",
    "poqi_custom": "extensions",
    "poqi_ensembles": "ensembles",
    "poqi_runner": "runner",
    "poqi_traces": "traces",
}
"""The folder that contains a package, for each package that is not in the root folder."""

BELOW = {"poqi_core", "poqi_common", "poqi_traces"}
MAY_IMPORT = {
    "poqi_core": {"poqi_core"},
    "poqi_common": {"poqi_common"},
    "poqi_traces": BELOW,
    "poqi_checker": {*BELOW, "poqi_checker"},
    "poqi_runner": {*BELOW, "poqi_runner"},
    "poqi_ensembles": {*BELOW, "poqi_runner", "poqi_ensembles"},
    # A node runs its model, and reads the model's answers, with the code of the ensembles.
    "poqi_cluster": {*BELOW, "poqi_runner", "poqi_ensembles", "poqi_cluster"},
    "poqi_custom": {*BELOW, "poqi_checker", "poqi_custom"},
    "poqi": set(PACKAGES),
}
ORDER = {
    "poqi_core": "messages node protocols runs",
    "poqi_common": "",
    "poqi_traces": "itf shrinking counterfactuals text drawings custom tla",
    "poqi_checker": "safeguards engine symbolic separate_views question poqi_protocol answer",
    "poqi_checker.poqi_protocol": "results assumptions adversary stand_ins all_nodes "
    "plain_search_in_rounds abstraction ordered_search search_by_views text_proof conformance "
    "proofs search_of_evidence planner analyses",
    "poqi_custom": "engine processes network steps properties runs search fuzzing proof effort "
    "saving regression protocol membership examples",
    "poqi_runner": "errors arrays provenance numpy_files votes simulation voting paper",
    "poqi_ensembles": "errors protocol_names formats reading findings report "
    "agreement kinds guessing models load agree experiments paper",
    "poqi_ensembles.models": "tabular names model estimators images data_sets inputs options cache "
    "servers networks functions load answers asking result trial ask",
    "poqi_cluster": "monitoring network storage membership models client history node server admin",
    "poqi": "arguments checking replaying comparing evaluating certifying experimenting stored "
    "explorer options command_line commands completion help main",
}
"""The folders of each package, and some modules beside them.  Each imports only earlier ones."""

BACKWARDS = {
    "poqi.command_line.dispatch": {"commands", "help"},  # It calls them; they share its neighbours.
    "poqi_core.node.state": {"protocols"},  # A state begins with the first rewards.
    "poqi_traces.itf.file": {"text", "custom"},  # A file has either kind of trace, and its story.
}
"""Module -> the later folders that it may import nevertheless."""

PURE = {
    "copy",
    "collections",
    "dataclasses",
    "enum",
    "fractions",
    "functools",
    "itertools",
    "re",
    "statistics",
    "typing",
}
INSIDE_THE_CORE = {
    "poqi_core.protocols.hardened",
    "poqi_core.protocols.broadcast",
}
ARITHMETIC_OF_THE_PROTOCOL = {
    "rejects",
    "conflict_after",
    "objectors",
    "penalised",
    "reward_primary",
}


class Import(NamedTuple):
    path: Path
    module: str

    @property
    def top(self) -> str:
        return self.module.partition(".")[0]


def folder(package: str) -> Path:
    top, *inner = package.split(".")
    return ROOT.joinpath(FOLDERS.get(top, ""), top, *inner)


def sources(package: str) -> list[Path]:
    return sorted(folder(package).rglob("*.py"))


@cache
def trees(package: str) -> list[tuple[Path, ast.Module]]:
    return [
        (path.relative_to(ROOT), ast.parse(path.read_text(encoding="utf-8")))
        for path in sources(package)
    ]


def statements(block: ast.AST) -> Iterator[ast.AST]:
    """Yield the statements at any depth; ``ast.walk`` would also visit every expression."""
    for field in ("body", "orelse", "finalbody", "handlers", "cases"):
        for statement in getattr(block, field, ()):
            yield statement
            yield from statements(statement)


def imports(path: Path, tree: ast.Module) -> Iterator[Import]:
    for node in statements(tree):
        if isinstance(node, ast.Import):
            for alias in node.names:
                yield Import(path, alias.name)
        elif isinstance(node, ast.ImportFrom):
            assert node.level == 0, f"{path} imports relatively"
            assert node.module is not None
            yield Import(path, node.module)
            for alias in node.names:
                yield Import(path, f"{node.module}.{alias.name}")


@cache
def imports_of(package: str) -> list[Import]:
    return [found for path, tree in trees(package) for found in imports(path, tree)]


@pytest.mark.slow  # Parses all source files.
@pytest.mark.parametrize("package", PACKAGES)
def test_a_package_imports_only_the_packages_that_it_may(package: str) -> None:
    assert sources(package), f"there is no package {package}"
    ours = [found for found in imports_of(package) if found.top in PACKAGES]
    ours = [found for found in ours if found.path != Path("checker/poqi_checker/model.py")]
    assert [found for found in ours if found.top not in MAY_IMPORT[package]] == []


PLAIN_SEARCH = "poqi_checker.poqi_protocol.plain_search_in_rounds"


@pytest.mark.slow
def test_the_plain_search_can_be_read_by_itself() -> None:
    """The head of the folder numbers the files of the search, which import little else."""
    numbered = re.findall(r"^\d\. :mod:`(.+?)`", import_module(PLAIN_SEARCH).__doc__, re.M)
    modules = {resolve_name(name, PLAIN_SEARCH) for name in numbered}
    allowed = *modules, "poqi_core", "poqi_checker.instance", "poqi_checker.budget"
    prefixes = tuple(f"{module}." for module in (*allowed, "poqi_traces.effects"))
    files = {folder(module).with_suffix(".py").relative_to(ROOT) for module in modules}
    ours = [one for one in imports_of("poqi_checker") if one.path in files and one.top in PACKAGES]
    assert len({found.path for found in ours}) == 7
    assert [found for found in ours if not f"{found.module}.".startswith(prefixes)] == []


@pytest.mark.parametrize("package", [PLAIN_SEARCH, "poqi_checker.poqi_protocol.abstraction"])
def test_the_head_of_a_search_names_each_of_its_files(package: str) -> None:
    named = re.findall(r":mod:`\.(\w+)`", import_module(package).__doc__)
    assert sorted(["__init__", *named]) == [path.stem for path in sources(package)]


def test_the_core_imports_little_of_the_standard_library_and_nothing_else() -> None:
    foreign = [found for found in imports_of("poqi_core") if found.top != "poqi_core"]
    assert [found for found in foreign if found.top not in PURE] == []
    assert sys.stdlib_module_names >= PURE


LEDGER = Path("extensions/poqi_cluster/history/ledger.py")
"""Real nodes and a model check run these rules, so they are as pure as the core."""


@pytest.mark.slow
def test_the_ledger_imports_only_the_core_and_what_the_core_may_import() -> None:
    found = {one.top for one in imports_of("poqi_cluster") if one.path == LEDGER}
    assert found - PURE == {"poqi_core"}


def test_the_core_and_the_ledger_do_no_input_or_output_and_keep_no_global() -> None:
    for path, tree in [*trees("poqi_core"), (LEDGER, dict(trees("poqi_cluster"))[LEDGER])]:
        for node in ast.walk(tree):
            assert not isinstance(node, ast.Global | ast.Nonlocal), path
            if isinstance(node, ast.Call) and isinstance(node.func, ast.Name):
                assert node.func.id not in ("open", "print", "input", "exec", "eval"), path


@pytest.mark.slow  # Parses all source files.
@pytest.mark.parametrize("package", [package for package in PACKAGES if package != "poqi_core"])
def test_only_the_core_imports_the_rules_of_single_protocols(package: str) -> None:
    assert [found for found in imports_of(package) if found.module in INSIDE_THE_CORE] == []


@pytest.mark.slow  # Parses all source files.
@pytest.mark.parametrize("package", [package for package in PACKAGES if package != "poqi_core"])
def test_only_the_core_compares_votes_with_thresholds(package: str) -> None:
    """Packages other than ``poqi_core`` may show results, but must not reimplement its rules."""
    for path, tree in trees(package):
        for node in ast.walk(tree):
            if isinstance(node, ast.Call) and isinstance(node.func, ast.Attribute):
                assert node.func.attr not in ARITHMETIC_OF_THE_PROTOCOL, path
            if isinstance(node, ast.Constant):
                assert node.value != 0.51, f"{path} repeats eq. (6)"


NAMED_MODULE = re.compile(r"\b(poqi_\w+(?:\.[a-z]\w*)+)(?: import ([a-z]\w*))?")


def is_there(name: str) -> bool:
    """Return whether ``name`` exists, such as ``poqi_core.step`` or ``poqi_core.step.step``.

    For a function or class in a module, this only tests whether the module exists.
    """
    package, *parts = name.split(".")
    paths = [folder(package).joinpath(*parts[:end]) for end in range(1, len(parts) + 1)]
    if paths[-1].is_dir() or any(path.with_suffix(".py").exists() for path in paths):
        return True
    init = paths[-1].parent / "__init__.py"
    return init.exists() and parts[-1] in re.findall(r"\w+", init.read_text("utf-8"))


@pytest.mark.slow  # Parses all source files.
@pytest.mark.parametrize("package", PACKAGES)
def test_the_modules_that_a_text_in_the_code_names_exist(package: str) -> None:
    """Some strings contain programs with imports, which the type checker cannot verify."""
    for path, tree in trees(package):
        for node in ast.walk(tree) if path.name != "moved.py" else ():
            if isinstance(node, ast.Constant) and isinstance(node.value, str):
                for module, name in NAMED_MODULE.findall(node.value):
                    where = f"{path}, line {node.lineno}: {module}"
                    assert is_there(f"{module}.{name}" if name else module), where


def test_every_package_is_marked_as_typed() -> None:
    assert all((folder(package) / "py.typed").exists() for package in PACKAGES)


def test_poqi_starts_without_importing_numpy_or_other_packages() -> None:
    program = "import sys, poqi.main; print(*{name.partition('.')[0] for name in sys.modules})"
    shown = subprocess.run(
        [sys.executable, "-c", program], cwd=ROOT, capture_output=True, text=True, check=True
    )
    loaded = set(shown.stdout.split())
    assert "poqi" in loaded
    assert loaded.isdisjoint({*PACKAGES, "numpy", "numba"} - {"poqi", "poqi_common"})


@pytest.mark.slow  # Starts other programs.
def test_files_named_traces_or_runner_in_the_current_folder_do_no_harm(tmp_path: Path) -> None:
    """A ``traces.py`` in the current folder must not shadow a part of PoQI."""
    for name in ("checker", "ensembles", "extensions", "traces", "runner"):
        (tmp_path / f"{name}.py").write_text("raise ImportError\n", encoding="utf-8")
    trace = ROOT / "tests" / "traces" / "golden" / "forged_final.itf.json"
    for arguments in (["trace", "replay", str(trace)], ["evaluate", "--samples", "2"]):
        ran = subprocess.run(
            [sys.executable, "-m", "poqi", *arguments], cwd=tmp_path, capture_output=True, text=True
        )
        assert ran.stderr == ""
        assert ran.stdout


@pytest.mark.slow
def test_only_the_command_line_knows_argparse() -> None:
    """Everything else gets a request, which a function in Python can build as well."""
    users = {found.path.parts[1] for found in imports_of("poqi") if found.top == "argparse"}
    assert users == {"options", "command_line", "commands", "help.py", "completion.py"}


@pytest.mark.slow
def test_one_file_of_runner_and_ensembles_knows_whether_a_command_called_it() -> None:
    """The others word their messages through helpers such as ``setting``."""
    found = [*imports_of("poqi_runner"), *imports_of("poqi_ensembles")]
    readers = [one for one in found if one.module.endswith(".IN_COMMAND")]
    assert [one.path.name for one in readers] == ["errors.py"]


def test_a_forbidden_import_would_be_noticed() -> None:
    tree = ast.parse("def later() -> None:\n    import random\n    from poqi.main import main\n")
    found = [found.module for found in imports(Path("x.py"), tree)]
    assert found == ["random", "poqi.main", "poqi.main.main"]


def test_an_import_is_found_in_every_kind_of_block() -> None:
    tree = ast.parse(
        "try: import a\nexcept OSError: import b\nelse: import c\nfinally: import d\n"
        "match 0:\n case _: import e\n"
    )
    assert sorted(found.module for found in imports(Path("x.py"), tree)) == [*"abcde"]


@pytest.mark.slow_after_first
@pytest.mark.parametrize("part", ["engine", "system.py", "budget.py"])
def test_the_engines_for_any_protocol_do_not_import_that_of_poqi(part: str) -> None:
    inside = [found for found in imports_of("poqi_checker") if part == found.path.parts[2]]
    assert inside
    assert [found for found in inside if "poqi_protocol" in found.module] == []


@cache
def import_graph() -> networkx.DiGraph:
    """Return which module imports which, also inside functions and for types alone."""
    names = {
        path: ".".join(
            path.relative_to(FOLDERS.get(package, "")).with_suffix("").parts
        ).removesuffix(".__init__")
        for package in PACKAGES
        for path, _ in trees(package)
    }
    graph = networkx.DiGraph()
    graph.add_nodes_from(names.values())
    for package in PACKAGES:
        edges = ((names[found.path], found.module) for found in imports_of(package))
        graph.add_edges_from([(one, other) for one, other in edges if other in graph])
    return graph


@pytest.mark.slow
def test_no_modules_import_each_other_in_a_circle() -> None:
    groups = networkx.strongly_connected_components(import_graph())
    assert [sorted(group) for group in groups if len(group) > 1] == []


@pytest.mark.parametrize("package", ORDER)
def test_a_folder_imports_only_the_folders_before_it(package: str) -> None:
    order = ORDER[package].split()
    inside = {path.relative_to(folder(package)).parts[0] for path in sources(package)}
    assert {name for name in inside if not name.endswith(".py")} <= {*order}, "add it to ORDER"
    assert {*order} <= {name.removesuffix(".py") for name in inside}
    parts = {
        module: part
        for module in import_graph()
        for part in order
        if f"{module}.".startswith(f"{package}.{part}.")
    }
    assert [
        (module, imported)
        for module, imported in import_graph().subgraph(parts).edges
        if order.index(parts[imported]) > order.index(parts[module])
        and parts[imported] not in BACKWARDS.get(module, ())
    ] == []


ARCHITECTURE = (ROOT / "ARCHITECTURE.md").read_text(encoding="utf-8")


def test_the_architecture_lists_the_packages_in_their_order_and_with_their_sizes() -> None:
    rows = re.findall(r"^\| `(\w+)/` \| ([\d,]+) \|", ARCHITECTURE, re.M)
    place = {name: row for row, (name, _) in enumerate(rows)}
    rank = {package: place[FOLDERS.get(package, package)] for package in PACKAGES}
    for package, imported in MAY_IMPORT.items():
        assert [other for other in imported if rank[other] > rank[package]] == [], package
    for name, stated in rows:
        files = (ROOT / name).rglob("*.tla" if name == "spec" else "*.py")
        lines = sum(file.read_bytes().count(b"\n") for file in files if "TTrace" not in file.name)
        assert int(stated.replace(",", "")) == pytest.approx(lines, rel=0.25), name


def test_the_architecture_lists_the_folders_of_a_package_in_their_order() -> None:
    tables = re.findall(r"^\| in `(\S+)/` .*\n((?:\|.*\n)+)", ARCHITECTURE, re.M)
    packages = {folder(package): package for package in ORDER}
    assert tables
    for path, rows in tables:
        listed = re.findall(r"^\| `(\w+)(?:/|\.py)` \|", rows, re.M)
        order = ORDER[packages[ROOT / path]].split()
        assert listed == [name for name in order if name in listed or (ROOT / path / name).is_dir()]


def test_reading_by_a_schema_reaches_nothing_of_the_guess() -> None:
    reached = networkx.descendants(import_graph(), "poqi_ensembles.kinds.assembly")
    assert "poqi_ensembles.reading.fields" in reached
    assert [module for module in reached if module.startswith("poqi_ensembles.guessing")] == []


def test_each_kind_of_answers_is_a_folder_with_the_same_functions() -> None:
    kinds = sorted(
        path.parent.name for path in folder("poqi_ensembles").glob("kinds/*/__init__.py")
    )
    assert kinds == ["boxes", "classes", "masks", "numbers", "tags", "texts"]
    for kind in kinds:
        module = import_module(f"poqi_ensembles.kinds.{kind}.kind")
        assert {"read", "vote", "compare", "write"} <= {*vars(module)}


@pytest.mark.parametrize("public", ["poqi", "poqi.client", "poqi.sklearn"])
def test_the_library_does_not_import_the_command_line(public: str) -> None:
    reached = networkx.descendants(import_graph(), public)
    command_line = "poqi.options", "poqi.command", "poqi.main"
    assert reached
    assert [one for one in reached if one.startswith(command_line)] == []
