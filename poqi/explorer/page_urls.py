"""URLs that encode a run in ``poqi explore``, and the limit on a run's length.

For example, ``/?walk=3.0.7`` means the first 3 steps of the trace file, then entry 0 in the list of
next steps, and then entry 7 in the following list.  So the server is stateless, and the browser's
back button works.
"""

from html import escape
from typing import TypeAlias

Choices: TypeAlias = tuple[int, ...]
"""The user's choices that make up a run, as encoded in a URL.

For example, (3, 0, 7) means the first 3 steps of the trace file, then entry 0 in the list of next
steps, and then entry 7 in the following list.
"""


MOST_CHOICES = 500
"""Maximum number of choices that a user can make in one run."""


def query(chosen: Choices) -> str:
    """Return the query string that encodes the user's choices, such as ``walk=3.0.7``."""
    return f"walk={'.'.join(map(str, chosen))}"


def address(chosen: Choices, step: int) -> str:
    """Return the URL of the page for the run ``chosen``, scrolled to step ``step``."""
    return f"/?{query(chosen)}#step-{step}"


def link(to: str, html: str) -> str:
    """Return the HTML of a link."""
    return f'<a href="{escape(to)}">{html}</a>'
