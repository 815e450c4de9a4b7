"""Which fields of a message are declared as labels, such as ``prepared: Label | None``.

``Label`` is an alias of ``int``, so only the source tells a label from any other number.
"""

import ast
import inspect
import sys
from contextlib import suppress
from textwrap import dedent
from types import SimpleNamespace
from typing import get_type_hints


class DeclaredLabel:
    """Takes the place of ``Label`` in a type."""


_NAMES = {"Label": DeclaredLabel, "Prediction": DeclaredLabel}
"""A prediction counts as a label, since nobody gives the searches scores."""


def read_declarations(form: type) -> dict[str, object]:
    """Return the type of each field, with :class:`DeclaredLabel` in it, if its source is known."""
    try:
        (definition,) = ast.parse(dedent(inspect.getsource(form))).body
    except OSError, SyntaxError, TypeError, ValueError:
        return {}
    declared: dict[str, object] = {}
    for statement in getattr(definition, "body", ()):
        match statement:
            case ast.AnnAssign(ast.Name(name), annotation):
                holder = SimpleNamespace(__annotations__={name: ast.unparse(annotation)})
                with suppress(Exception):  # Such as a name that only a type checker imports.
                    declared |= get_type_hints(holder, vars(sys.modules[form.__module__]), _NAMES)
    return declared
