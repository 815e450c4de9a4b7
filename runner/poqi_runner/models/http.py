"""The one client for model servers: it keeps its deadline, and waits while a server is busy."""

import json
import os
from base64 import b64encode
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from http.client import HTTPException, HTTPResponse
from itertools import count
from queue import Empty, SimpleQueue
from threading import Thread
from time import monotonic
from typing import NamedTuple, TypeVar
from urllib.error import HTTPError, URLError
from urllib.parse import unquote, urlsplit
from urllib.request import Request, urlopen

from poqi_common.retry import TransientError, retry, retry_after
from poqi_common.words import without_passwords
from poqi_core.version import __version__
from poqi_runner.models.model import MODEL_SECONDS, ModelLoadError, UnansweredError
from poqi_runner.models.names import ModelAddress

AT_ONCE = 8
"""Number of requests that are sent in parallel."""

_SECONDS = 120.0
"""Default time for one request and its retries, outside a node."""

_SHARE = 0.8
"""Share of the time for one call of a node's model that its server may take."""

_BUSY = (429, 503, 529)
"""HTTP statuses on which a request is repeated until its deadline."""

_BROKEN, _GATEWAYS = (408, 500), (502, 504)
"""HTTP statuses of a server that has failed, and of a gateway that has not reached it."""

_LONGEST_REASON = 300

_Item = TypeVar("_Item")
_Returned = TypeVar("_Returned")


class RefusedError(ValueError):
    """Error for a request that a server refuses with the HTTP ``status`` and these ``words``."""

    def __init__(self, message: str, status: int = 0, words: str = "") -> None:
        super().__init__(message)
        self.status, self.words = status, words


class LateError(UnansweredError):
    """Error for a request whose deadline has passed."""


class HttpReply(NamedTuple):
    """What a server replies; the names of the ``headers`` are in lower case."""

    status: int
    headers: Mapping[str, str]
    body: bytes


def seconds_of_node() -> float | None:
    """Return how long a server may take for one call of a node's model; None outside a node."""
    given = os.environ.get(MODEL_SECONDS)
    return _SHARE * float(given) if given else None


def seconds_for(address: ModelAddress) -> float:
    """Return how long a request to a server may take.

    Raises:
        ModelLoadError: the option ``seconds`` is invalid.
    """
    given = address.options.get("seconds", _SECONDS)
    with suppress(ValueError):
        if 0 < float(given) < 1e9:
            return seconds_of_node() or float(given)
    raise ModelLoadError(f"seconds must be a positive number, not {given!r}")


def exchange(
    address: str,
    ends: float,
    body: bytes | None = None,
    headers: Mapping[str, str] | None = None,
    *,
    tries: float = 1,
) -> HttpReply:
    """Send a request, and return the successful reply before the monotonic time ``ends``.

    A busy server is asked again until then, and one that fails or is unreachable ``tries`` times.

    Raises:
        UnansweredError: the server is unreachable, busy or late.
        RefusedError: it refuses the request.
    """
    public, parts = without_passwords(address), urlsplit(address)
    sent = {"User-Agent": f"poqi/{__version__}", "Content-Type": "application/json"}
    if parts.username is not None:
        login = unquote(f"{parts.username}:{parts.password or ''}")
        sent["Authorization"] = f"Basic {b64encode(login.encode()).decode()}"
    sent |= headers or {}
    secret, failures = sent.pop("Authorization", ""), count(1)

    def attempt() -> HttpReply:
        request = Request(public, body, sent)
        if secret:  # A redirection must not take it to another server.
            request.add_unredirected_header("Authorization", secret)
        problem: ValueError
        try:
            (reply,) = in_threads(lambda _: _received(request, ends), [None], ends)
        except TimeoutError:
            raise LateError(f"{public} does not answer in time") from None
        except (OSError, HTTPException) as error:
            # A closed connection may be temporary too: Docker opens a container's port before
            # the server listens.
            cause = error.reason if isinstance(error, URLError) else error
            problem = UnansweredError(f"{public} does not answer: {cause}")
        else:
            if 200 <= reply.status < 300:
                return reply
            words = reply.body.decode(errors="replace")
            words = words.replace(secret.split()[-1], "***") if secret else words
            message = f"{public} refuses: {reply.status} {reason_in(words)}".rstrip()
            is_unanswered = reply.status in (*_BUSY, *_GATEWAYS)
            problem = (
                UnansweredError(message)
                if is_unanswered
                else RefusedError(message, reply.status, words)
            )
            # OpenAI also says 429 if an account has no credit, which waiting does not mend.
            if reply.status in _BUSY and "insufficient_quota" not in words:
                raise TransientError(problem, retry_after(reply.headers.get("retry-after", "")))
            if reply.status not in (*_BROKEN, *_GATEWAYS):
                raise problem
        raise TransientError(problem) if next(failures) < tries else problem

    return retry(attempt, ends - monotonic())


def _received(request: Request, ends: float) -> HttpReply:
    """Send a request once, and read the reply until ``ends`` at most."""
    if (seconds := ends - monotonic()) <= 0:
        raise TimeoutError
    reply: HTTPResponse | HTTPError
    try:
        reply = urlopen(request, timeout=seconds)
    except HTTPError as refusal:
        reply = refusal
    with reply:
        parts = []
        # The timeout of a socket starts anew with each byte, and gateways send blank lines.
        while part := reply.read1(1 << 20):
            parts.append(part)
            if monotonic() > ends:
                raise TimeoutError
        headers = {name.lower(): value for name, value in reply.headers.items()}
        return HttpReply(reply.status or 0, headers, b"".join(parts))


def reason_in(words: str) -> str:
    """Extract the reason from a refusal: the message in its JSON, or else its last line."""
    try:
        reason = json.loads(words)
    except ValueError:
        reason = "" if words.lstrip().startswith("<") else words.strip().rpartition("\n")[2]
    for field in ("error", "detail", "message"):
        reason = reason.get(field) or reason if isinstance(reason, dict) else reason
    return " ".join(str(reason).split())[:_LONGEST_REASON]


def in_threads(
    call: Callable[[_Item], _Returned], items: Sequence[_Item], ends: float | None = None
) -> list[_Returned]:
    """Call a function for each item, several at once.

    Unlike with an executor, neither Ctrl-C nor the end of the program waits for a slow server.

    Raises:
        TimeoutError: the monotonic time ``ends`` has passed.
        Exception: the first that a call has raised; no further call begins.
    """
    waiting = [*enumerate(items)][::-1]
    done: SimpleQueue[tuple[int, _Returned] | BaseException] = SimpleQueue()

    def work() -> None:
        with suppress(IndexError):
            while True:
                position, item = waiting.pop()
                try:
                    done.put((position, call(item)))
                except BaseException as error:
                    done.put(error)

    results: dict[int, _Returned] = {}
    try:
        for _ in items[:AT_ONCE]:
            Thread(target=work, daemon=True).start()
        while len(results) < len(items):
            result = done.get(timeout=None if ends is None else max(ends - monotonic(), 0))
            if isinstance(result, BaseException):
                raise result
            results[result[0]] = result[1]
    except Empty:
        raise TimeoutError from None
    finally:
        waiting.clear()
    return [results[position] for position in range(len(items))]
