"""Format the errors that a user's methods raise, with file and line."""

import traceback
from pathlib import Path
from types import CodeType

from poqi_checker.own_protocols.mistakes.misspelt_names import suggestion
from poqi_checker.own_protocols.process import Process

NO_ERROR = "no error"
"""The name of the property that every protocol has: no method of a process raises an error."""

_OWN_FILES = Path(__file__).parents[1]
"""The folder of the checker code that calls a user's functions.

Error messages cite the innermost traceback frame outside this folder.
"""


def line_of_error(error: BaseException) -> str:
    """Return the file and the line of the user's code that led to ``error``, as text.

    The text is empty if the error did not occur in the user's code.
    """
    places = traceback.extract_tb(error.__traceback__)
    own = [place for place in places if _OWN_FILES not in Path(place.filename).parents]
    return f" ({own[-1].filename}, line {own[-1].lineno})" if own else ""


def error_as_text(error: BaseException) -> str:
    """Return an error in a user's function as text, with the file and the line.

    If the name of an attribute is misspelt, the text suggests the right name.
    """
    # Trace files store this text and a replay compares it, so rewording it breaks old traces.
    words = type(error).__name__ + (f": {error}" if str(error) else "")
    if isinstance(error, AttributeError) and isinstance(error.obj, Process):
        words += suggestion(error.name or "", vars(error.obj)) or "; start(self) can set it"
    return words + line_of_error(error)


def line_of_function(code: CodeType) -> str:
    """Return the place where a function is defined, such as "(raft.py, line 12)"."""
    return f"({code.co_filename}, line {code.co_firstlineno})"


def possible_error(error: str) -> str:
    """Return a warning that a method raised ``error``, but possibly in an unreachable state."""
    # A search also tries messages in states in which they cannot arrive, hence the doubt.
    return f"{error}; it is not known whether any run reaches this call"
