"""Classify texts with a language model behind an OpenAI-compatible API.

Ollama, vLLM, llama.cpp and many others support this API.
"""

import json
import os
from collections.abc import Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from functools import partial
from http import HTTPStatus
from http.client import HTTPException
from time import monotonic
from urllib.error import HTTPError
from urllib.request import Request, urlopen

from msgspec import Struct, convert

from poqi_common.retry import TransientError, retry, retry_after
from poqi_runner.answers.options import match_option

MODEL_SECONDS = "POQI_MODEL_SECONDS"
"""Environment variable through which a node passes its model's timeout per call, in seconds."""

_SECONDS, _SHARE = 25.0, 0.8
"""How long :func:`choose` waits for the API by default.

The wait is the fraction ``_SHARE`` of the time that the node allows for one call of its model.  If
the node does not pass that time in :data:`MODEL_SECONDS`, it is assumed to be ``_SECONDS``.
"""

_AT_ONCE = 8
"""Number of questions that are sent in parallel."""

_ASKED_AGAIN = (408, 429, 500, 502, 503, 504, 529)
"""HTTP statuses on which a request is retried."""


class _Part(Struct):
    text: str = ""


class _Message(Struct):
    content: str | list[_Part] | None = None
    """Text of the answer; None if the model refuses to answer."""


class _Choice(Struct):
    message: _Message


class _Completion(Struct):
    choices: list[_Choice]


class LanguageModelError(ValueError):
    """Failure of a language model to answer a question; the message says why."""


def choose(
    questions: Sequence[str],
    classes: Sequence[str],
    api: str,
    model: str,
    key: str | None = None,
    *,
    seconds: float | None = None,
) -> list[str | None]:
    """Ask a language model to answer each question with the name of a class.

    The class is found in the text by :func:`poqi.match_option`.  An answer is None if the model
    names no class or several, refuses, or times out.  Requests are retried if the API is busy, or
    if it rejects the ``temperature`` parameter, which is then left out.

    Arguments:
        questions: a question for each input, including the text to classify.
        classes: the names of the classes; answers are matched case-insensitively.
        api: the address, such as ``http://localhost:11434/v1/chat/completions``.
        model: the name of the model at the API.
        key: the API key, which is sent as ``Authorization: Bearer``; None if the API needs none.
        seconds: the timeout for all questions together, after which no question is sent.  The
            default is 80 % of the time that the node allows for one call of its model.

    Raises:
        LanguageModelError: every request failed, because the API refused it or was unreachable.
    """
    if seconds is None:
        seconds = _SHARE * float(os.environ.get(MODEL_SECONDS, _SECONDS))
    chat = _Chat(api, model, key, monotonic() + seconds)
    with ThreadPoolExecutor(_AT_ONCE) as pool:
        answers = list(pool.map(chat.answer, questions))
    problems = [answer for answer in answers if isinstance(answer, LanguageModelError)]
    if problems and len(problems) == len(answers):
        raise problems[0]
    return [match_option(one, classes) if isinstance(one, str) else None for one in answers]


class _Chat:
    """Connection to the API of a language model."""

    def __init__(self, api: str, model: str, key: str | None, ends: float) -> None:
        self._api, self._ends = api, ends
        self._settings: dict[str, object] = {"model": model, "temperature": 0}
        self._head = {"Content-Type": "application/json"}
        if key:
            self._head["Authorization"] = f"Bearer {key}"

    def answer(self, question: str) -> str | LanguageModelError:
        """Send a question, and return the answer or the error.

        If the API is busy or cannot be reached, the request is retried until the deadline.
        """
        try:
            return retry(partial(self._attempt, question), self._ends - monotonic())
        except LanguageModelError as problem:
            return problem

    def _attempt(self, question: str) -> str:
        """Send a question once, unless the time is up, and return the answer.

        Raises:
            TransientError: another attempt may succeed.
            LanguageModelError: another attempt would fail, too.
        """
        seconds, settings = self._ends - monotonic(), dict(self._settings)
        if seconds <= 0:
            raise LanguageModelError(f"the time was up before {self._api} could be asked")
        try:
            return self._ask(question, settings, seconds)
        except HTTPError as refusal:
            said = ""
            with refusal, suppress(OSError, HTTPException):
                said = refusal.read().decode(errors="replace")
            problem = LanguageModelError(f"{self._api} refuses: {refusal.code} {said[:300]}")
            is_bad = refusal.code == HTTPStatus.BAD_REQUEST
            if is_bad and "temperature" in said and "temperature" in settings:
                self._settings.pop("temperature", None)
                raise TransientError(problem, 0) from None
            if refusal.code in _ASKED_AGAIN:
                pause = retry_after(refusal.headers.get("Retry-After", ""))
                raise TransientError(problem, pause) from None
            raise problem from None
        except (OSError, HTTPException) as error:
            problem = LanguageModelError(f"{self._api} does not answer: {error}")
            raise TransientError(problem) from None
        except ValueError as error:
            said = f"{self._api} does not answer like a chat API: {error}"
            raise LanguageModelError(said) from None

    def _ask(self, question: str, settings: dict[str, object], seconds: float) -> str:
        """Send a question once, and return the answer, or "" if the model refuses to answer.

        Raises:
            OSError, HTTPException: the API refuses the question, or cannot be reached in time.
            ValueError: the response is not that of a chat API.
        """
        body = {**settings, "messages": [{"role": "user", "content": question}]}
        request = Request(self._api, json.dumps(body).encode(), self._head)
        with urlopen(request, timeout=seconds) as answer:
            completion = convert(json.load(answer), _Completion)
        if not completion.choices:
            return ""
        content = completion.choices[0].message.content or ""
        return content if isinstance(content, str) else "".join(part.text for part in content)
