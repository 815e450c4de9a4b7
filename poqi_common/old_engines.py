"""Former names of two engines, which results and stored files still have.

``--engine plain`` was ``full``, and ``--engine views`` was ``composed``.  Programs compare
``Question.engine`` and the JSON's ``engine`` with the former names, and pickles and saved searches
hold them.  So the code keeps these values, takes either name, and prints only today's.
"""

PLAIN = "full"
"""The stored value of ``--engine plain``."""

VIEWS = "composed"
"""The stored value of ``--engine views``."""

_STORED = {"plain": PLAIN, "views": VIEWS}
_NAMES = {stored: name for name, stored in _STORED.items()}


def stored_engine(name: str) -> str:
    """Return the value that the code keeps for an engine's name, be it today's or a former one."""
    return _STORED.get(name, name)


def name_engine(stored: str) -> str:
    """Return the name of an engine as users read and type it."""
    return _NAMES.get(stored, stored)
