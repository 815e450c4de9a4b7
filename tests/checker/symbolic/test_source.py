"""A source counts only if it is that of the code that runs."""

import ast
import importlib.util
import linecache
import marshal
import os
import py_compile
from pathlib import Path

import pytest

from poqi_common.source import UnsupportedError, definition_of, is_reserved

FIRST = "def f():\n    return 1"
SECOND = "def f():\n    return 2"


def imported(file: Path):
    spec = importlib.util.spec_from_file_location("rules", file)
    module = importlib.util.module_from_spec(spec)
    exec(spec.loader.get_code("rules"), vars(module))
    return module


def run(text: str, file: Path):
    """Write a file, and return its function ``f``; Python stores no bytecode for it."""
    file.write_text(text)
    names = {}
    exec(compile(text, str(file), "exec"), names)
    return names["f"]


def test_a_function_keeps_its_source_until_the_file_is_run_again(tmp_path):
    first = run(FIRST, tmp_path / "rules.py")
    assert ast.unparse(definition_of(first)) == FIRST
    second = run(SECOND + "\n", tmp_path / "rules.py")
    assert ast.unparse(definition_of(first)) == FIRST
    assert ast.unparse(definition_of(second)) == SECOND
    with pytest.raises(UnsupportedError, match=r"not that of its source \(.*rules.py, line 1\)"):
        definition_of(first)


def test_a_function_of_a_notebook_is_found_although_its_statement_was_compiled_alone(monkeypatch):
    # Python compiles the call of an attribute differently if it sees that `math` is a module.
    text = "import math\ndef f():\n    return math.floor(1)\n"
    monkeypatch.setitem(linecache.cache, "<cell>", (0, None, text.splitlines(True), "<cell>"))
    names = {}
    for statement in ast.parse(text).body:
        exec(compile(ast.Module([statement], []), "<cell>", "exec"), names)
    assert definition_of(names["f"]).lineno == 2


def test_a_lambda_is_found_at_any_depth_but_not_beside_another(tmp_path):
    deep = run("f = (lambda:\n    lambda:\n    lambda: 1)()()", tmp_path / "deep.py")
    assert ast.unparse(definition_of(deep)) == "lambda: 1"
    with pytest.raises(UnsupportedError, match="calls <lambda>"):
        definition_of(run("f, g = lambda: 1, lambda: 2", tmp_path / "two.py"))


def stored(file: Path, mode: str) -> Path:
    file.write_text(FIRST)
    return Path(py_compile.compile(file, invalidation_mode=py_compile.PycInvalidationMode[mode]))


@pytest.mark.parametrize(
    ("mode", "is_source_newer", "counts"),
    [("TIMESTAMP", False, True), ("TIMESTAMP", True, False), ("UNCHECKED_HASH", True, True)],
)
def test_the_bytecode_of_another_compiler_counts_if_it_is_current(
    mode, is_source_newer, counts, tmp_path
):
    file = tmp_path / "rules.py"
    bytecode = stored(file, mode)
    other = compile(FIRST.replace("1", "0 + 1"), str(file), "exec")
    bytecode.write_bytes(bytecode.read_bytes()[:16] + marshal.dumps(other))
    written = file.stat().st_mtime_ns - is_source_newer * 10**10
    os.utime(bytecode, ns=(written, written))
    if counts:
        assert ast.unparse(definition_of(imported(file).f)) == FIRST
    else:
        with pytest.raises(UnsupportedError):
            definition_of(imported(file).f)


def test_bytecode_with_the_hash_of_another_source_does_not_count(tmp_path):
    file = tmp_path / "rules.py"
    stored(file, "UNCHECKED_HASH")
    file.write_text(SECOND)
    os.utime(file, (0, 0))
    with pytest.raises(UnsupportedError):
        definition_of(imported(file).f)


def test_names_between_underscores_are_reserved_unless_they_shape_a_class():
    names = "__file__", "_value_", "_private", "type_", "__slots__", "__match_args__"
    assert list(filter(is_reserved, names)) == ["__file__", "_value_"]
