"""How a trace looks in Python: a line at the prompt, and a picture in a notebook.

Headlines and drawings are built on the classes of traces, which therefore cannot import them.  The
package registers them here.
"""

from base64 import b64encode
from functools import singledispatch
from html import escape


@singledispatch
def summarize(trace: object) -> str:
    """Return the headline of a trace of either kind."""
    raise TypeError(f"{type(trace).__name__} is not a trace")


@singledispatch
def draw(trace: object) -> str:
    """Return the picture of a trace of either kind, as SVG."""
    raise TypeError(f"{type(trace).__name__} is not a trace")


def draw_for_notebook(trace: object) -> str:
    """Return the picture of a trace as HTML."""
    # An <img> keeps the drawing's styles from leaking into the notebook.
    picture = b64encode(draw(trace).encode()).decode()
    return f'<img alt="{escape(summarize(trace))}" src="data:image/svg+xml;base64,{picture}">'


class DisplayedTrace:
    """A trace that shows its headline and its picture, in place of all its states."""

    def __repr__(self) -> str:
        return f"<{type(self).__name__}: {summarize(self)}>"

    def _repr_html_(self) -> str:
        return draw_for_notebook(self)
