"""The one client for model servers: it keeps its deadline, and waits while a server is busy."""

import asyncio
import json
import logging
import os
from base64 import b64encode
from collections.abc import Coroutine, Iterable, Iterator, Mapping
from contextlib import suppress
from contextvars import ContextVar
from functools import partial
from itertools import count
from socket import gaierror
from ssl import SSLCertVerificationError
from typing import NamedTuple
from urllib.parse import unquote, urlsplit

import httpx2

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
from poqi_ensembles.models.servers.connections import POOL, Transport, UnusableProxyError
from poqi_ensembles.models.servers.pacing import (
    AT_ONCE,
    Deadline,
    LateError,
    OverloadedError,
    Pacer,
)
from poqi_ensembles.models.servers.secrets import Secrets, values_in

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

_MOST_REDIRECTS = 10

_SECRETS = ("authorization", "api-key")
"""Headers that a redirection must not take to another server."""

_is_asking = ContextVar("is_asking", default=False)

# The client logs whole addresses, which a model's own logging.basicConfig() would print.
for _logger in "httpx2", "httpcore2.http11":
    logging.getLogger(_logger).addFilter(lambda _: not _is_asking.get())


class _DowngradeError(Exception):
    """Error for a redirection from https to http; its message is the new server."""


class HttpReply(NamedTuple):
    """What a server replies; the names of the ``headers`` are in lower case.

    ``moved_to`` is the address that has replied after a redirection, without its query; or "".
    """

    status: int
    headers: Mapping[str, str]
    body: bytes
    moved_to: str = ""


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


def secrets_of(address: str, headers: Mapping[str, str], values: Iterable[str]) -> Secrets:
    """Return what no message about a request may repeat, with these further ``values``."""
    parts = urlsplit(address)
    sent = (value for name, value in headers.items() if name.lower() in _SECRETS)
    keys = (value.removeprefix("Bearer ").removeprefix("Basic ") for value in sent)
    login = unquote(parts.password or parts.username or "")
    return Secrets([*keys, login, *values_in(parts.query)], values)


def exchange(
    address: str,
    deadline: Deadline,
    body: bytes | None = None,
    headers: Mapping[str, str] | None = None,
    *,
    tries: float = 1,
    expects_json: bool = False,
    body_for_others: bytes | None = None,
    values: Iterable[str] = (),
) -> HttpReply:
    """Send a request, and return the successful reply before the deadline.

    A busy server is asked again until then, and one that is unreachable, or fails with the
    status 408 or any from 500 on, ``tries`` times.  No request is sent before a ``Retry-After``
    allows.  With ``expects_json``, a reply whose JSON breaks off counts as a lost connection.

    After a redirection, another server gets no key and no parameter of the query, and
    ``body_for_others`` if that is given.  No error repeats these, or the further ``values``.
    A redirection from https to http is refused.

    Raises:
        UnansweredError: the server is unreachable, busy or late.
        RefusedError: it refuses the request.
    """
    parts = urlsplit(address)
    public = without_passwords(address.partition("?")[0])
    sent = {"user-agent": f"poqi/{__version__}", "content-type": "application/json"}
    if parts.username is not None:
        login = unquote(f"{parts.username}:{parts.password or ''}")
        sent["authorization"] = f"Basic {b64encode(login.encode()).decode()}"
    sent |= {name.lower(): value for name, value in (headers or {}).items()}
    secrets = secrets_of(address, sent, values)
    url = f"{public}?{parts.query}" if parts.query else public
    failures = count(1)

    def attempt() -> HttpReply:
        problem: ValueError
        pause, transport = None, Transport(secrets)
        who = partial(transport.describe, public)
        deadline.pause.wait(deadline)
        try:
            method = "GET" if body is None else "POST"
            request = httpx2.Request(method, url, content=body, headers=sent)
            reply = POOL.run(_in_time(_followed(request, body_for_others, transport), deadline))
            if expects_json and _breaks_off(reply):
                raise httpx2.ReadError("its reply breaks off")
        except TimeoutError:
            raise LateError(f"{who()} does not answer in time") from None
        except UnusableProxyError as error:
            raise NoServerError(
                f"{transport.proxy} cannot be used for {public}: {error}, or list the server in "
                "no_proxy"
            ) from None
        except _DowngradeError as error:
            raise UnansweredError(
                f"{who()} redirects to {error}, where the request would go without "
                "encryption; if you accept that, give that address yourself"
            ) from None
        except (OSError, httpx2.HTTPError, httpx2.InvalidURL) as error:
            problem = _silence(who(), error, secrets)
        else:
            status = _status_of_failure(reply)
            if status is None:
                return reply
            moved = reply.moved_to and f" redirects to {secrets.hide(reply.moved_to)}, which"
            problem = _refusal(who() + moved, status, reply.body.decode(errors="replace"), secrets)
            if asked := _requested_pause(reply.headers):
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
    except ValueError, AttributeError, LookupError, TypeError:
        return None  # Whoever reads the reply will say what is wrong with it.
    if not error:
        return None
    code = str(error.get("code")) if isinstance(error, dict) else ""
    return int(code) if code.isdecimal() and 400 <= int(code) < 600 else reply.status


def _requested_pause(headers: Mapping[str, str]) -> float | None:
    """Return the seconds for which a server wants no request; OpenAI's own header is finer."""
    milliseconds = retry_after(headers.get("retry-after-ms", ""))
    return milliseconds / 1000 if milliseconds else retry_after(headers.get("retry-after", ""))


def _silence(who: str, error: Exception, secrets: Secrets) -> UnansweredError:
    """Return the error for a request without a reply."""
    causes = [*_with_causes(error)]
    if any(isinstance(cause, ConnectionRefusedError) for cause in causes):
        return NoServerError(f"{who} does not answer: Connection refused")
    message = f"{who} does not answer: {secrets.hide(str(error) or repr(causes[-1]))}"
    if any(isinstance(cause, SSLCertVerificationError) for cause in causes):
        message += "; to trust an authority of your own, name its file in SSL_CERT_FILE"
    # A closed connection may be temporary: Docker opens a container's port before its server does.
    return (NoServerError if isinstance(causes[-1], gaierror) else UnansweredError)(message)


def _refusal(who: str, status: int, words: str, secrets: Secrets) -> ValueError:
    message = f"{who} refuses: {status} {reason_in(words, secrets)}".rstrip()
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
    except ValueError, AttributeError, LookupError, TypeError:
        return False


async def _in_time(sending: Coroutine[None, None, HttpReply], deadline: Deadline) -> HttpReply:
    """Send a request once, and hang up at the deadline, so that the server stops working on it."""
    _is_asking.set(True)
    # The client's own timeouts start anew with each byte, and gateways send blank lines.
    task = asyncio.create_task(sending)
    try:
        while not task.done():
            if (left := deadline.left()) <= 0:  # It moves with each reply to another request.
                raise TimeoutError
            await asyncio.wait([task], timeout=left)
    finally:
        task.cancel()
        await asyncio.gather(task, return_exceptions=True)
    return task.result()


async def _followed(
    first: httpx2.Request, body_for_others: bytes | None, transport: Transport
) -> HttpReply:
    """Send a request, and follow its redirections."""
    request = first
    async with httpx2.AsyncClient(transport=transport, trust_env=False, timeout=None) as client:
        for _ in range(_MOST_REDIRECTS):
            reply = await client.send(request)
            if reply.next_request is None:
                moved_to = "" if request is first else _shown(request.url)
                return HttpReply(reply.status_code, reply.headers, reply.content, moved_to)
            if request.url.scheme == "https" != reply.next_request.url.scheme:
                raise _DowngradeError(_shown(reply.next_request.url.join("/")))
            request = reply.next_request
            if not _is_same_server(first.url, request.url):
                request = _for_others(request, first.url, body_for_others or first.content)
    raise httpx2.TooManyRedirects("its redirections do not end")


def _shown(url: httpx2.URL) -> str:
    return without_passwords(str(url).partition("?")[0])


def _is_same_server(first: httpx2.URL, other: httpx2.URL) -> bool:
    """Return whether two addresses have one host and port; the second may add TLS."""
    is_as_safe = other.scheme in (first.scheme, "https")
    return is_as_safe and (first.host, first.port) == (other.host, other.port)


def _for_others(request: httpx2.Request, first: httpx2.URL, body: bytes) -> httpx2.Request:
    """Return a redirected request without what was meant for the ``first`` address alone."""
    own = {*first.params.multi_items()}
    # The other parameters keep their spelling, which a signature can cover.
    pairs = request.url.query.split(b"&")
    kept = b"&".join(one for one in pairs if own.isdisjoint(httpx2.QueryParams(one).multi_items()))
    dropped = (*_SECRETS, "content-length")
    return httpx2.Request(
        request.method,
        request.url.copy_with(query=kept or None),
        content=body if request.method == "POST" else None,
        headers={name: value for name, value in request.headers.items() if name not in dropped},
    )


def _with_causes(error: BaseException) -> Iterator[BaseException]:
    """Yield an error of the client, and those that it has wrapped, down to that of the system."""
    yield error
    inner = error.exceptions[0] if isinstance(error, BaseExceptionGroup) else None
    inner = inner or error.__cause__ or error.__context__
    if inner and not isinstance(error, gaierror):
        yield from _with_causes(inner)


def reason_in(words: str, secrets: Secrets) -> str:
    """Extract the reason from a refusal: the message in its JSON, or else its last line."""
    try:
        reason = json.loads(words)
    except ValueError:
        reason = "" if words.lstrip().startswith("<") else words.strip().rpartition("\n")[2]
    for field in ("error", "detail", "message"):
        reason = reason.get(field) or reason if isinstance(reason, dict) else reason
    return " ".join(secrets.hide(str(reason)).split())[:_LONGEST_REASON]
