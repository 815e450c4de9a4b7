"""Small programs for the interpreter of the proof from the text, and what its values stand for."""

import dataclasses
from textwrap import indent

from poqi_checker.poqi_protocol.text_proof.values import UNKNOWN, Known, Made, Said
from poqi_core.node.step_outputs import Decided
from tests.checker.helpers.edited_functions import run_source

PRELUDE = """\
import dataclasses, enum, functools, logging, math, operator, sys, typing
from fractions import Fraction
from poqi_core.node.node_in_step import Node
from poqi_core.node.step_outputs import Decided, Rejected
"""


def function_of(body: str, before: str = "", parameters: str = "a, b"):
    """Return the function ``f`` with this ``body``, in a module that begins with ``before``."""
    run_source(
        f"{PRELUDE}{before}\ndef f({parameters}):\n{indent(body, '    ')}\n",
        names := {"__name__": __name__},
    )
    return names["f"]


def is_instance(real: object, value: object) -> bool:
    """Return whether ``value`` stands for the ``real`` object, among others."""
    if isinstance(value, Said):
        decided = sorted(one.sample for one in real if isinstance(one, Decided))
        return (bool(real), decided) == (value.has_any, sorted(value.decided))
    if isinstance(value, Made) and type(real) is value.kind:
        fields = dataclasses.fields(real) if dataclasses.is_dataclass(real) else None
        parts = real if fields is None else [getattr(real, field.name) for field in fields]
        return len(parts) == len(value.parts) and all(
            map(is_instance, parts, value.parts, strict=True)
        )
    if isinstance(value, Known):
        return type(real) is type(value.value) and real == value.value
    return value is UNKNOWN


def is_exact(value: object) -> bool:
    return all(map(is_exact, value.parts)) if isinstance(value, Made) else value is not UNKNOWN
