"""The one client for model servers: it keeps its deadline, and waits while a server is busy."""

import json
import os
from base64 import b64encode
from collections.abc import Mapping
from contextlib import suppress
from functools import cache
from http.client import HTTPConnection, HTTPException, HTTPResponse, HTTPSConnection, IncompleteRead
from itertools import count
from socket import SHUT_RDWR, gaierror, socket
from threading import local
from time import monotonic
from typing import NamedTuple
from urllib.error import HTTPError, URLError
from urllib.parse import unquote, urlsplit
from urllib.request import HTTPHandler, HTTPSHandler, OpenerDirector, Request, build_opener

from poqi_common.retry import TransientError, retry, retry_after
from poqi_common.words import without_passwords
from poqi_core.version import __version__
from poqi_ensembles.models.model import (
    MODEL_SECONDS,
    ModelLoadError,
    NoServerError,
    RefusedError,
    UnansweredError,
)
from poqi_ensembles.models.names import ModelAddress
from poqi_ensembles.models.servers.pacing import (
    AT_ONCE,
    Deadline,
    LateError,
    OverloadedError,
    Pacer,
    in_threads,
)

_SECONDS = 120.0
"""Default time for one request and its retries, outside a node."""

_SHARE = 0.8
"""Share of the time for one call of a node's model that its server may take."""

_BUSY = (429, 503, 529)
"""HTTP statuses on which a request is repeated until its deadline."""

_BROKEN = (408, 500, 501)
"""HTTP statuses of a server that has failed, perhaps on one input.  Gateways give higher ones."""

_LONGEST_REASON = 300

_MOST_AT_ONCE = 256

_SECRETS = ("Authorization", "api-key")
"""Headers that a redirection must not take to another server."""

_of_thread = local()
"""Has ``sockets``, the list in which a thread notes the connections of its request."""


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


def pacer_for(address: ModelAddress) -> Pacer:
    """Return the sender of requests that the options of an address describe.

    Raises:
        ModelLoadError: the option ``seconds`` or ``parallel`` is invalid.
    """
    given = address.options.get("parallel", str(AT_ONCE))
    if not given.isdecimal() or not 1 <= int(given) <= _MOST_AT_ONCE:
        raise ModelLoadError(f"parallel must be from 1 to {_MOST_AT_ONCE}, not {given!r}")
    return Pacer(seconds_for(address), int(given), is_per_batch=seconds_of_node() is not None)


def exchange(
    address: str,
    deadline: Deadline,
    body: bytes | None = None,
    headers: Mapping[str, str] | None = None,
    *,
    tries: float = 1,
    expects_json: bool = False,
) -> HttpReply:
    """Send a request, and return the successful reply before the deadline.

    A busy server is asked again until then, and one that is unreachable, or fails with the
    status 408 or any from 500 on, ``tries`` times.  No request is sent before a ``Retry-After``
    allows.  With ``expects_json``, a reply whose JSON breaks off counts as a lost connection.

    Raises:
        UnansweredError: the server is unreachable, busy or late.
        RefusedError: it refuses the request.
    """
    parts = urlsplit(address)
    public = without_passwords(address.partition("?")[0])
    sent = {"User-Agent": f"poqi/{__version__}", "Content-Type": "application/json"}
    if parts.username is not None:
        login = unquote(f"{parts.username}:{parts.password or ''}")
        sent["Authorization"] = f"Basic {b64encode(login.encode()).decode()}"
    sent |= headers or {}
    secrets = {name: sent.pop(name) for name in _SECRETS if name in sent}
    failures = count(1)

    def attempt() -> HttpReply:
        request = Request(f"{public}?{parts.query}" if parts.query else public, body, sent)
        for name, secret in secrets.items():
            request.add_unredirected_header(name, secret)
        problem: ValueError
        pause = None
        deadline.pause.wait(deadline)
        try:
            reply = _in_time(request, deadline)
            if expects_json and _breaks_off(reply):
                raise HTTPException("its reply breaks off")
        except TimeoutError:
            raise LateError(f"{public} does not answer in time") from None
        except (OSError, HTTPException) as error:
            # A closed connection may be temporary too: Docker opens a container's port before
            # the server listens.
            cause = error.reason if isinstance(error, URLError) else error
            is_absent = isinstance(cause, ConnectionRefusedError | gaierror)
            kind = NoServerError if is_absent else UnansweredError
            problem = kind(f"{public} does not answer: {cause}")
        else:
            status = _status_of_failure(reply)
            if status is None:
                return reply
            words = reply.body.decode(errors="replace")
            for secret in secrets.values():
                words = words.replace(secret.split()[-1], "***")
            problem = _refusal(public, status, words)
            if asked := retry_after(reply.headers.get("retry-after", "")):
                deadline.pause.extend(asked, str(problem))
            if isinstance(problem, OverloadedError):
                raise TransientError(problem, asked)
            if status < 500 and status not in _BROKEN:
                raise problem
            pause = asked or None
        raise TransientError(problem, pause) if next(failures) < tries else problem

    return retry(attempt, deadline.left())


def _breaks_off(reply: HttpReply) -> bool:
    """Return whether a successful reply is only the beginning of a JSON object.

    HTTP cannot show that if the end of the connection ends the body, or a gateway forwards a part.
    """
    if reply.status != 200:
        return False
    text = reply.body.decode("utf-8-sig", errors="replace").strip()
    if not text:
        return "content-length" not in reply.headers
    try:
        json.JSONDecoder().raw_decode(text)
    except json.JSONDecodeError as error:
        is_at_end = error.msg.startswith("Unterminated") or "}" not in text[error.pos :]
        return text.startswith("{") and is_at_end
    return False


def _status_of_failure(reply: HttpReply) -> int | None:
    """Return the HTTP status of a failure; None for a success.

    A gateway that has already sent the status 200 can report a failure only in the body.
    """
    if not 200 <= reply.status < 300:
        return reply.status
    if b'"error"' not in reply.body:
        return None
    try:
        document = json.loads(reply.body)
        first_choice = (document.get("choices") or [{}])[0]
        error = document.get("error") or first_choice.get("error")
    except (ValueError, AttributeError, LookupError, TypeError):
        return None  # Whoever reads the reply will say what is wrong with it.
    if not error:
        return None
    code = str(error.get("code")) if isinstance(error, dict) else ""
    return int(code) if code.isdecimal() and 400 <= int(code) < 600 else reply.status


def _refusal(address: str, status: int, words: str) -> ValueError:
    message = f"{address} refuses: {status} {reason_in(words)}".rstrip()
    if status in _BUSY and not _lacks_credit(words):
        return OverloadedError(message)
    if status in _BUSY or status > max(_BROKEN):
        return UnansweredError(message)
    return RefusedError(message, status, words)


def _lacks_credit(words: str) -> bool:
    """Return whether a refusal has OpenAI's code for an account without credit.

    Its status is also 429, but waiting does not help.
    """
    try:
        error = json.loads(words)["error"]
        return "insufficient_quota" in (error.get("code"), error.get("type"))
    except (ValueError, AttributeError, LookupError, TypeError):
        return False


def _in_time(request: Request, deadline: Deadline) -> HttpReply:
    """Send a request once, and hang up at the deadline, so that the server stops working on it."""
    sockets: list[socket] = []

    def receive(_: None) -> HttpReply:
        _of_thread.sockets = sockets
        return _received(request, deadline)

    try:
        return in_threads(receive, [None], deadline=deadline)[0]
    except TimeoutError:
        for connection in sockets:
            with suppress(OSError):
                connection.shutdown(SHUT_RDWR)
        raise


def _received(request: Request, deadline: Deadline) -> HttpReply:
    """Send a request once, and read the reply until the deadline at most."""
    seconds = deadline.latest - monotonic()
    if seconds <= 0:
        raise TimeoutError
    reply: HTTPResponse | HTTPError
    try:
        reply = _opener().open(request, timeout=seconds)
    except HTTPError as refusal:
        reply = refusal
    with reply:
        parts = []
        # The timeout of a socket starts anew with each byte, and gateways send blank lines.
        while part := reply.read1(1 << 20):
            parts.append(part)
            if deadline.left() < 0:
                raise TimeoutError
        # Unlike read, read1 takes a connection that ends too early for the end of the body.
        if not isinstance(reply, HTTPError) and reply.length:
            raise IncompleteRead(b"".join(parts), reply.length)
        headers = {name.lower(): value for name, value in reply.headers.items()}
        return HttpReply(reply.status or 0, headers, b"".join(parts))


class _NotedConnection(HTTPConnection):
    """Connection that another thread can end; urllib does not hand out its socket."""

    def connect(self) -> None:
        super().connect()
        _of_thread.sockets.append(self.sock)


class _NotedTlsConnection(HTTPSConnection):
    def connect(self) -> None:
        super().connect()
        _of_thread.sockets.append(self.sock)


class _Handler(HTTPHandler):
    def http_open(self, req: Request) -> HTTPResponse:
        return self.do_open(_NotedConnection, req)


class _TlsHandler(HTTPSHandler):
    def https_open(self, req: Request) -> HTTPResponse:
        return self.do_open(_NotedTlsConnection, req, context=vars(self).get("_context"))


@cache
def _opener() -> OpenerDirector:
    return build_opener(_Handler, _TlsHandler)


def reason_in(words: str) -> str:
    """Extract the reason from a refusal: the message in its JSON, or else its last line."""
    try:
        reason = json.loads(words)
    except ValueError:
        reason = "" if words.lstrip().startswith("<") else words.strip().rpartition("\n")[2]
    for field in ("error", "detail", "message"):
        reason = reason.get(field) or reason if isinstance(reason, dict) else reason
    return " ".join(str(reason).split())[:_LONGEST_REASON]
