"""A probe stands before each block whose lines can be left out, and changes nothing else."""

from types import FunctionType

import pytest

from poqi_custom.processes.probed_code import (
    codes_in,
    has_placeholders,
    is_placeholder,
    lines_of,
    with_placeholders,
)
from tests.checker.helpers.edited_functions import run_source


def function_in(source):
    names = {}
    run_source(source, names)
    return names["f"]


def blocks_in(code):
    constants = (constant for inner in codes_in(code) for constant in inner.co_consts)
    return sorted({lines_of(constant) for constant in constants if is_placeholder(constant)})


@pytest.mark.parametrize(
    ("source", "blocks"),
    [
        ("def f(x):\n x('a')\n x()", [(2, 3)]),
        ("def f(x):\n if x:\n  x()\n else:\n  x()\n x()", [(2, 6), (3, 3), (5, 5), (6, 6)]),
        ("def f(x):\n try:\n  x()\n except E:\n  x()", [(2, 5), (3, 3), (5, 5)]),
        ("def f(x):\n if x: return\n x()", [(2, 3), (3, 3)]),
        ("def f(x): return x", [(1, 1)]),
        ("def f(x):\n def g(): return x\n def h():\n  x()", [(2, 4), (4, 4)]),
        ("def f(x):\n if x:\n  raise E\n assert False", [(2, 4)]),
        ("def f(x):\n x()\n raise E", [(2, 3)]),
        ("def f(x):\n 'Nothing.'\n pass", []),
    ],
)
def test_each_block_that_has_to_run_gets_a_probe_with_its_lines(source, blocks):
    code = with_placeholders(function_in(source))
    assert blocks_in(code) == blocks
    assert has_placeholders(code) == bool(blocks)


def test_a_probe_adds_no_line_and_leaves_the_docstring_first():
    function = function_in("def f(x):\n 'Text.'\n return (\n  x\n )\n")
    probed = with_placeholders(function)
    assert FunctionType(probed, {}).__doc__ == "Text."
    assert {line for *_, line in probed.co_lines() if line} <= {1, 2, 3, 4}


def test_a_function_whose_source_gives_other_code_gets_none():
    function = function_in("def f(x):\n return 1")
    function.__code__ = function.__code__.replace(co_consts=(None, 2))
    assert with_placeholders(function) is None


def test_a_function_whose_assertions_pytest_has_rewritten_gets_probes():
    def checked(x):
        assert x

    line = checked.__code__.co_firstlineno + 1
    assert blocks_in(with_placeholders(checked)) == [(line, line)]
