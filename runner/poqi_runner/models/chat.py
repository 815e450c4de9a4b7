"""Chat models behind OpenAI's API, which Ollama, vLLM, llama.cpp and many others speak too."""

import json
import os
import re
from collections.abc import Mapping, Sequence
from contextlib import suppress
from math import inf
from time import monotonic
from urllib.parse import urlsplit

from msgspec import Struct, convert

from poqi_common.words import without_passwords
from poqi_runner.models.http import (
    AT_ONCE,
    LateError,
    RefusedError,
    exchange,
    in_threads,
    reason_in,
    seconds_for,
    seconds_of_node,
)
from poqi_runner.models.model import (
    InputBatch,
    LoadedModel,
    ModelLoadError,
    Replies,
    RunOptions,
    UnansweredError,
)
from poqi_runner.models.names import ModelAddress
from poqi_runner.models.prompts import filled, prompt_of

_SECONDS = 20.0
"""Time that :func:`choose` has for all questions, outside a node."""

_TRIES = 4
"""Number of attempts at a server that fails or is unreachable, outside a node."""

_FINISHED = re.compile("stop|eos|end|complete", re.I)
"""Pattern for how servers call the ``finish_reason`` of a whole reply."""

_ABOUT_ALL = (401, 402, 404, 405)
"""HTTP statuses that are about the account or the address, and not about one question."""

_ROUTE = "/chat/completions"


class _Part(Struct):
    type: str = "text"
    text: str = ""


class _Message(Struct):
    content: str | list[_Part] | None = None
    """Text of the answer; None if the model refuses to answer."""


class _Choice(Struct):
    message: _Message
    finish_reason: str | None = None


class _Completion(Struct):
    choices: list[_Choice]
    model: str | None = None
    system_fingerprint: str | None = None


class LanguageModelError(ValueError):
    """Failure of a language model to answer a question; the message says why."""


class _UnfinishedError(ValueError):
    """Error for a reply that was cut off or filtered."""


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
    names no class or several, refuses, is cut off, or times out.  Requests are retried if the API
    is busy, or if it rejects the ``temperature`` parameter, which is then left out.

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
    ends = monotonic() + ((seconds_of_node() or _SECONDS) if seconds is None else seconds)
    chat = _Chat(api, model, key, {})
    said = in_threads(lambda question: chat.answer(question, ends, inf), [*questions])
    if said and not any(isinstance(reply, str | _UnfinishedError) for reply in said):
        raise LanguageModelError(str(said[0]))
    return chat.replies(said).among(classes)


def load_chat(model: str, options: RunOptions) -> LoadedModel:
    """Prepare ``chat:NAME@ADDRESS``, whose answers are its whole replies.

    Raises:
        ModelLoadError: the prompt or the key is missing, or an option is invalid.
    """
    name, address = ModelAddress.of_chat(model)
    prompt, seconds = prompt_of(address, options), seconds_for(address)
    api = address.place + "/v1" * (not urlsplit(address.place).path)
    api = api.removesuffix(_ROUTE) + _ROUTE
    settings = {
        option: _json_value(text)
        for option, text in address.options.items()
        if option not in ("key", "prompt", "seconds")
    }
    chat, is_node = _Chat(api, name, _key_for(address), settings), seconds_of_node() is not None

    def answer(inputs: InputBatch) -> Replies:
        began = monotonic()

        def ask(question: str) -> str | ValueError:
            # A node has its time for a whole batch.
            return chat.answer(question, (began if is_node else monotonic()) + seconds, _TRIES)

        said = in_threads(ask, [filled(prompt, value, options.classes) for value in inputs])
        if all(_is_about_all(reply, len(said)) for reply in said):
            raise UnansweredError(str(said[0]))
        return chat.replies(said)

    return LoadedModel(answer, kind="texts")


def _json_value(text: str) -> object:
    with suppress(ValueError):
        return json.loads(text)
    return text


def _key_for(address: ModelAddress) -> str | None:
    """Return the API key; no server gets one from a variable that is not meant for it.

    Raises:
        ModelLoadError: the variable is not set.
    """
    is_openai = urlsplit(address.place).hostname == "api.openai.com"
    variable = address.options.get("key", "OPENAI_API_KEY" if is_openai else "")
    if variable and not os.environ.get(variable, "").strip():
        # The user may have written the key itself, which must not get into a log.
        called = variable if variable.isupper() and variable.isidentifier() else "after key="
        raise ModelLoadError(f"the environment variable {called} must hold the API key")
    return os.environ[variable].strip() if variable else None


def _is_about_all(reply: str | ValueError, questions: int) -> bool:
    """Return whether a failure, if all of some questions have it, is not about these questions."""
    if isinstance(reply, LateError):
        return questions >= AT_ONCE
    is_refused = isinstance(reply, RefusedError) and reply.status in _ABOUT_ALL
    return is_refused or isinstance(reply, UnansweredError)


class _Chat:
    """Connection to the API of a language model."""

    def __init__(
        self, api: str, model: str, key: str | None, settings: Mapping[str, object]
    ) -> None:
        self._api, self._settings = api, {**settings, "model": model}
        self._defaults: dict[str, object] = {"temperature": 0}
        self._head = {"Authorization": f"Bearer {key}"} if key else {}
        self._version = ""

    def answer(self, question: str, ends: float, tries: float) -> str | ValueError:
        """Send a question, and return the whole reply, or why there is none."""
        defaults, messages = self._defaults, [{"role": "user", "content": question}]
        body = json.dumps({**defaults, **self._settings, "messages": messages}).encode()
        try:
            return self._text_in(exchange(self._api, ends, body, self._head, tries=tries).body)
        except RefusedError as refusal:
            if refusal.status == 400 and "temperature" in refusal.words and defaults:
                self._defaults = {}
                return self.answer(question, ends, tries)
            return refusal
        except ValueError as error:
            return error

    def _text_in(self, body: bytes) -> str:
        """Return the text of a reply; "" if the model refuses to answer.

        Raises:
            ValueError: the reply is unfinished, or not that of a chat API.
        """
        try:
            completion = convert(json.loads(body), _Completion)
        except ValueError as error:
            reason = reason_in(body.decode(errors="replace")) or error
            raise ValueError(
                f"{without_passwords(self._api)} does not answer like a chat API: {reason}"
            ) from None
        self._version = " ".join(filter(None, (completion.model, completion.system_fingerprint)))
        if not completion.choices:
            raise _UnfinishedError("the reply is empty")
        content, end = completion.choices[0].message.content, completion.choices[0].finish_reason
        if end and not _FINISHED.match(end):
            hint = "; allow more with ?max_tokens=N after the address" * (end == "length")
            raise _UnfinishedError(f"the reply was cut off or filtered ({end}){hint}")
        if isinstance(content, list):
            return "".join(part.text for part in content if part.type in ("text", "output_text"))
        return content or ""

    def replies(self, said: Sequence[str | ValueError]) -> Replies:
        """Part the replies from the failures."""
        texts = (reply.strip() or None if isinstance(reply, str) else None for reply in said)
        failures = {n: str(reply) for n, reply in enumerate(said) if not isinstance(reply, str)}
        return Replies(texts, failures, self._version)
