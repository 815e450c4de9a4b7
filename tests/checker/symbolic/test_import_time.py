"""The origins of a global are the statements that can have given it its value, and no others."""

import ast

import pytest

from poqi_checker.symbolic.import_time import Imported, origins_of


@pytest.mark.parametrize(
    ("source", "origins"),
    [
        ("A = 1\nB = A + A.real\nA += 2", ["A = 1", "A += 2"]),
        ("A.size = 1\nB.A = 2", ["A.size = 1"]),
        ("if p:\n    B = 1\nif q:\n    B = 2\n    A = 3", ["q", "A = 3"]),
        ("for A in items:\n    B = 1", ["A", "items"]),
        ("try:\n    B = 1\nexcept E:\n    A = 2", ["E", "A = 2"]),
        ("match p:\n    case 1:\n        A = 2", ["p", "1", "A = 2"]),
        ("def A(x=1, *, y, z=2):\n    body\ndef B(x=3):\n    A = 4", ["1", "2"]),
        ("@plain\n@wrap(1, B, hook, k=2)\ndef A(): pass", ["1", "B", "k=2"]),
        ("class A:\n    x = 1\n    def g(self, y=2):\n        body", ["x = 1", "2"]),
        ("from math import pi as A, e", [("math", "pi")]),
        ("from math import *\nfrom os import A as B", [("math", "A")]),
        ("from .decoder import A\nfrom . import A", [("json.decoder", "A"), ("json", "A")]),
        ("from never_imported import A", []),
    ],
)
def test_a_constant_comes_from_what_assigns_it_or_decides_on_that(source, origins, tmp_path):
    assert origins_in(source, 1, tmp_path) == origins


def test_a_table_comes_from_every_statement_that_names_it(tmp_path):
    source = "A = []\nfill(A)\nfill(B)\nB = A.pop()"
    assert origins_in(source, [], tmp_path) == ["A = []", "fill(A)", "B = A.pop()"]


def origins_in(source, value, folder):
    """Return the origins of the global ``A``, in a module that stands in the package ``json``."""
    file = folder / "constants.py"
    file.write_text(source)
    module = {"__package__": "json", "A": value, "B": 1, "hook": print}
    return [
        (origin.module["__name__"], origin.name)
        if isinstance(origin, Imported)
        else ast.unparse(origin)
        for origin in origins_of("A", module, str(file))
    ]
