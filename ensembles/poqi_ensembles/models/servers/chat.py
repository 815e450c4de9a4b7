"""Chat models behind OpenAI's API, which Ollama, vLLM, llama.cpp and many others speak too."""

import json
import os
import re
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import suppress
from math import inf
from types import MappingProxyType
from typing import NamedTuple
from urllib.parse import urlsplit

from msgspec import Struct, convert

from poqi_common.words import listed, without_passwords
from poqi_ensembles.models.inputs.prompts import filled, prompt_of, system_prompt_of
from poqi_ensembles.models.model import (
    Author,
    InputBatch,
    LoadedModel,
    ModelLoadError,
    RefusedError,
    Replies,
    RunOptions,
    UnansweredError,
)
from poqi_ensembles.models.names import OF_THE_CLIENT, ModelAddress, chat_route
from poqi_ensembles.models.servers.http import exchange, pacer_for, reason_in, seconds_of_node
from poqi_ensembles.models.servers.pacing import (
    AT_ONCE,
    Deadline,
    LateError,
    OverloadedError,
    Pacer,
)

_SECONDS = 20.0
"""Time that :func:`choose` has for all questions, outside a node."""

_TRIES = 4
"""Number of attempts at a server that fails or is unreachable, outside a node."""

_FINISHED = re.compile("stop|eos|end|complete", re.I)
"""Pattern for how servers call the ``finish_reason`` of a whole reply."""

_ABOUT_ALL = (401, 402, 404, 405)
"""HTTP statuses that are usually about the account or the address, and not about one question."""

_OF_THE_BODY = re.compile(
    r"(max|min|num|top|typical|tfs|mirostat|repeat|dry|xtc|guided|logit|reasoning|chat_template"
    r"|stop|tool)(_\w+)?|\w+_(penalty|tokens|logprobs|options|format|schema|eos)"
    r"|n|seed|temperature|logprobs|stream|user|metadata|store|service_tier|verbosity|tools"
    r"|think(ing)?|enable_thinking|keep_alive|options|format|grammar|provider|cache_prompt"
)
"""Pattern for the usual fields of a chat request.  These leave the query of an address."""

_OF_THE_QUERY = re.compile(r".*[-.].*|api_?(version|key)|code|sig|(access_)?token|model|messages")
"""Pattern for the parameters that only an address can mean.  Any others are sent both ways."""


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


class ChatReply(NamedTuple):
    """Whole reply to one question.

    Attributes:
        text: None if it is empty, or the model refuses to answer.
        version: what the server calls the model, with its fingerprint.
    """

    text: str | None
    author: Author
    version: str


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
    if seconds is None:
        seconds = seconds_of_node() or _SECONDS
    client = ChatClient(api, model, key, Pacer(seconds, is_per_batch=True), tries=inf)
    said = client.replies_to([*questions])
    if said and not any(isinstance(reply, ChatReply | _UnfinishedError) for reply in said):
        raise LanguageModelError(str(said[0]))
    return _as_replies(said).among(classes)


def load_chat(model: str, options: RunOptions) -> LoadedModel:
    """Prepare ``chat:NAME@ADDRESS``, whose answers are its whole replies.

    Raises:
        ModelLoadError: the prompt or the key is missing, or an option is invalid.
    """
    prompt = prompt_of(ModelAddress.of_chat(model)[1], options)
    client = client_for(model, options)

    def answer(inputs: InputBatch) -> Replies:
        said = client.replies_to([filled(prompt, value, options.classes) for value in inputs])
        # Outside a node, further inputs show whether the fault is the server's.
        if seconds_of_node() and all(_is_about_all(reply, len(said)) for reply in said):
            raise UnansweredError(said[0])
        return _as_replies(said)

    return LoadedModel(answer, kind="texts", warnings=client.warnings)


def client_for(model: str, options: RunOptions) -> "ChatClient":
    """Return the client for ``chat:NAME@ADDRESS``.

    Raises:
        ModelLoadError: the key is missing, or an option is invalid.
    """
    name, address = ModelAddress.of_chat(model)
    api = address.url(
        chat_route(address),
        lambda key: key not in OF_THE_CLIENT and not _OF_THE_BODY.fullmatch(key),
    )
    settings = {
        key: _json_value(text)
        for key, text in address.options.items()
        if key not in OF_THE_CLIENT and not _OF_THE_QUERY.fullmatch(key)
    }
    system = system_prompt_of(address, options)
    return ChatClient(api, name, _key_for(address), pacer_for(address), settings, system)


def _as_replies(said: Sequence[ChatReply | ValueError]) -> Replies:
    """Part the replies from the failures."""
    nothing = ChatReply(None, Author("", ""), "")
    whole = [reply if isinstance(reply, ChatReply) else nothing for reply in said]
    failures = {n: one for n, one in enumerate(said) if isinstance(one, ValueError)}
    version = next((reply.version for reply in reversed(whole) if reply.version), "")
    return Replies([one.text for one in whole], failures, version, [one.author for one in whole])


def _with_advice(reply: ChatReply | ValueError) -> ChatReply | ValueError:
    if isinstance(reply, LateError) and seconds_of_node() is None:
        return LateError(f"{reply}; the option seconds=N in its query allows more")
    return reply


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


def _is_about_all(reply: ChatReply | ValueError, questions: int) -> bool:
    """Return whether a failure, if all of some questions have it, is not about these questions."""
    if isinstance(reply, LateError):
        return questions >= AT_ONCE
    return isinstance(reply, UnansweredError)


class ChatClient:
    """Client for the API of a language model."""

    def __init__(
        self,
        api: str,
        model: str,
        key: str | None,
        pacer: Pacer,
        settings: Mapping[str, object] = MappingProxyType({}),
        system: str = "",
        tries: float = _TRIES,
    ) -> None:
        """Prepare requests with the further fields ``settings``, and a ``system`` prompt."""
        self._api, self._pacer = api, pacer
        self._preamble = [{"role": "system", "content": system}] if system else []
        self._public = without_passwords(api.partition("?")[0])
        self._fields = {"temperature": 0, **settings, "model": model}
        self._guessed = {name for name in settings if not _OF_THE_BODY.fullmatch(name)}
        """Fields that are also in the query, where they may belong."""
        self._optional = self._guessed | ({"temperature"} - settings.keys())
        self._refused: frozenset[str] = frozenset()
        self._head = {"Authorization": f"Bearer {key}"} if key else {}
        if key and "api-version=" in api:  # Azure has its own header for keys.
            self._head["api-key"] = key
        self._tries = tries

    def replies_to(self, questions: Sequence[str]) -> list[ChatReply | ValueError]:
        """Return the reply to each question, or why there is none."""
        return [*map(_with_advice, self._pacer.each(self._answer, questions))]

    def replies(
        self, take: Callable[[int], tuple[int, str] | None]
    ) -> Iterator[tuple[int, ChatReply | ValueError]]:
        """Yield the replies as they arrive; see :meth:`.Pacer.stream`."""
        for number, reply in self._pacer.stream(self._answer, take):
            yield number, _with_advice(reply)

    def _answer(self, question: str, deadline: Deadline) -> ChatReply | ValueError:
        """Send a question, and return the whole reply, or why there is none.

        Raises:
            OverloadedError: the server is busy or late.
        """
        fields = {name: one for name, one in self._fields.items() if name not in self._refused}
        messages = [*self._preamble, {"role": "user", "content": question}]
        body = json.dumps({**fields, "messages": messages}).encode()
        try:
            reply = exchange(
                self._api, deadline, body, self._head, tries=self._tries, expects_json=True
            )
            return self._reply_in(reply.body)
        except OverloadedError:
            raise
        except RefusedError as refusal:
            if refusal.status in _ABOUT_ALL:
                return UnansweredError(refusal)
            named = self._optional & fields.keys() & {*re.findall(r"\w+", refusal.words)}
            if refusal.status not in (400, 422) or not named:
                return refusal
            self._refused |= named
            return self._answer(question, deadline)
        except ValueError as error:
            return error

    def warnings(self) -> list[str]:
        """Say which of the user's options the model has not got."""
        if refused := sorted(self._refused & self._guessed):
            return [f"its server refuses {listed(refused)} in a request, so only the query has it"]
        return []

    def _reply_in(self, body: bytes) -> ChatReply:
        """Read the body of a reply.

        Raises:
            ValueError: the reply is unfinished, or not that of a chat API.
        """
        try:
            completion = convert(json.loads(body), _Completion)
        except ValueError as error:
            reason = reason_in(body.decode(errors="replace")) or error
            raise ValueError(f"{self._public} does not answer like a chat API: {reason}") from None
        if not completion.choices:
            raise _UnfinishedError("the reply is empty")
        content = completion.choices[0].message.content
        end = completion.choices[0].finish_reason
        if end and not _FINISHED.match(end):
            hint = "; the option max_tokens=N in its query allows more" if end == "length" else ""
            raise _UnfinishedError(f"the reply was cut off or filtered ({end}){hint}")
        if isinstance(content, list):
            content = "".join(part.text for part in content if part.type in ("text", "output_text"))
        if not content and not end:  # Nothing shows that the model has run.
            raise _UnfinishedError("the reply is empty")
        author = Author(f"{self._fields['model']}@{self._public}", completion.model or "")
        version = " ".join(filter(None, (completion.model, completion.system_fingerprint)))
        return ChatReply((content or "").strip() or None, author, version)
