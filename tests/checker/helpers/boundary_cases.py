"""Cases that state both sides of a boundary: a value that keeps a rule, and one that breaks it."""

from typing import NamedTuple


class Flip(NamedTuple):
    """Two values for one place in a case, which is otherwise the same."""

    keeps: object
    breaks: object


MUST = Flip(True, False)
MUST_NOT = Flip(False, True)


def case(*situations: dict, **values) -> dict:
    """Return named values.  A value that is a dictionary applies only to the nodes in it."""
    return {name: value for given in (*situations, values) for name, value in given.items()}


def side_of(value, side: str):
    if isinstance(value, dict):
        return {key: side_of(inner, side) for key, inner in value.items()}
    return getattr(value, side) if isinstance(value, Flip) else value


def check_boundaries(holds, cases) -> None:
    """Assert that ``holds`` is true on one side of each case, and false on the other."""
    for values in cases:
        assert holds(side_of(values, "keeps")), str(values)
        assert not holds(side_of(values, "breaks")), str(values)


def look_up(layers, name: str, place=None):
    """Return the value of ``name`` at a node or a pair, from the first layer that has one."""
    for value in (layer[name] for layer in layers if name in layer):
        if not isinstance(value, dict):
            return value
        if place in value:
            return value[place]
    raise KeyError(name)
