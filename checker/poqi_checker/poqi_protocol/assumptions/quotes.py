"""Whether liars must vary what their messages quote: a reward, and in a commit their own label."""

import ast
import inspect
import sys
from contextlib import suppress
from functools import lru_cache
from operator import attrgetter
from textwrap import dedent

from poqi_checker.poqi_protocol.assumptions.symmetry import ignores_quotes
from poqi_checker.poqi_protocol.results.cache import until_edited
from poqi_common.core_edits import edited_rules
from poqi_core.config import Config


@until_edited
@lru_cache
def may_heed_quotes(config: Config) -> bool:
    """Return whether random events show that quotes matter, or an edited function reads one.

    Random events can miss the state in which such a function acts on the quote.
    """
    edits = edited_rules(config.readings.agree_on)
    return not ignores_quotes(config) or any(map(_reads_a_quote, edits))


def do_edits_heed_quotes(config: Config) -> bool:
    """Return whether the scope must name the quoted rewards; shipped rules are not tested."""
    if not config.uses_evidence and edited_rules(config.readings.agree_on):
        with suppress(Exception):  # An edited rule has raised it, so no search has any lies.
            return may_heed_quotes(config)
    return False


def _reads_a_quote(place: str) -> bool:
    """Return whether the function at ``place``, as :func:`.edited_rules` names it, reads one."""
    file, _, name = place.partition(":")
    module = sys.modules.get(f"poqi_core.{file.removesuffix('.py').replace('/', '.')}")
    with suppress(AttributeError, OSError, SyntaxError, TypeError):  # No function, or no source.
        parts = list(ast.walk(ast.parse(dedent(inspect.getsource(attrgetter(name)(module))))))
        commits = {
            part.arg
            for part in parts
            if isinstance(part, ast.arg) and part.annotation
            if ast.unparse(part.annotation) == "Commit"
        }
        read = {
            (ast.unparse(one.value), one.attr) for one in parts if isinstance(one, ast.Attribute)
        }
        return any(
            (field == "reward" and _may_be_a_message(owner))
            or (field == "label" and owner in commits)
            for owner, field in read
        )
    return False


def _may_be_a_message(expression: str) -> bool:
    """Return False for the node and the readings, which also have an attribute ``reward``."""
    return expression != "node" and expression.rpartition(".")[2] != "readings"
