"""A node's log as text or JSON, and backoff for repeated warnings."""

import json
import logging
import sys
from datetime import UTC, datetime
from time import monotonic

from poqi_common.terminal import print_message

LOG = logging.getLogger("poqi.cluster")

_FIRST_PAUSE, _LONGEST_PAUSE = 10.0, 3600.0
"""Initial and maximum interval in seconds between repeats of a warning; it doubles each time."""


class _JsonFormatter(logging.Formatter):
    """Formatter that writes each line of the log as JSON.

    The fields are ``time``, ``level``, ``node`` and ``message``, and ``exception`` if there was
    one.
    """

    def __init__(self, node: int | None) -> None:
        super().__init__()
        self._node = node

    def format(self, record: logging.LogRecord) -> str:
        line = {
            "time": datetime.fromtimestamp(record.created, UTC).isoformat(timespec="milliseconds"),
            "level": record.levelname.lower(),
            "node": self._node,
            "message": record.getMessage(),
        }
        if record.exc_info:
            line["exception"] = self.formatException(record.exc_info)
        return json.dumps(line, ensure_ascii=False)


class NodeLog:
    """Log of one node."""

    def __init__(self, *, in_json: bool) -> None:
        self.in_json = in_json
        self.begin(None)

    def begin(self, number: int | None) -> None:
        """Configure logging to tag each line with the node's ``number``; None if not yet known."""
        handler = logging.StreamHandler()
        text = logging.Formatter(f"%(asctime)s node {number}: %(message)s")
        handler.setFormatter(_JsonFormatter(number) if self.in_json else text)
        logging.basicConfig(handlers=[handler], level=logging.INFO, force=True)
        # Silence asyncio's warnings about closed connections; the node logs better ones.
        logging.getLogger("asyncio").setLevel(logging.ERROR)

    def say(self, text: str, *, is_error: bool = False) -> None:
        """Print a message for the operator, or log it if the log is in JSON."""
        if self.in_json:
            LOG.log(logging.ERROR if is_error else logging.INFO, "%s", text)
        else:
            print_message(text, sys.stderr if is_error else sys.stdout)


class RepeatedWarning:
    """Rate-limited log warning, repeated with exponential backoff."""

    def __init__(self) -> None:
        self._pause, self._next = _FIRST_PAUSE, 0.0

    def warn(self, text: str, *values: object) -> None:
        """Log the warning, unless the previous one was too recent.

        ``values`` replace the placeholders in ``text``, as in :func:`logging.warning`.
        """
        now = monotonic()
        if now >= self._next:
            self._next = now + self._pause
            self._pause = min(2 * self._pause, _LONGEST_PAUSE)
            LOG.warning(text, *values)

    def end(self) -> None:
        """Reset the backoff, because the problem behind the warning is over."""
        self._pause = _FIRST_PAUSE
