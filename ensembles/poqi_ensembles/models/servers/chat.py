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
from warnings import warn

from msgspec import Struct, convert

from poqi_common.words import OF_THE_CLIENT, listed, without_passwords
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
from poqi_ensembles.models.names import ModelAddress, chat_route, check_login
from poqi_ensembles.models.servers.http import (
    exchange,
    pacer_for,
    reason_in,
    seconds_of_node,
    secrets_of,
)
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

_LIMIT = re.compile(r"max_(\w+_)?tokens|(n|num)_predict")
"""Pattern for the fields that limit the length of a reply."""

_TEMPERATURE = "temperature"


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
        text: None only in the place of a failure.
        version: what the server calls the model, with its fingerprint.
    """

    text: str | None
    author: Author
    version: str


class LanguageModelError(ValueError):
    """Failure of a language model to answer a question; the message says why."""


class _UnfinishedError(ValueError):
    """Error for a reply that is empty, or was cut off or filtered."""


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
    is busy, or if it rejects the ``temperature`` parameter, which is then left out with a warning.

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
    _warn_of(client, model)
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
        _warn_of(client, ModelAddress.of_chat(model)[0])
        # Outside a node, further inputs show whether the fault is the server's.
        if seconds_of_node() and all(_is_about_all(reply, len(said)) for reply in said):
            raise UnansweredError(said[0])
        return _as_replies(said)

    return LoadedModel(answer, kind="texts")


def _warn_of(client: ChatClient, model: str) -> None:
    for warning in client.warnings():
        warn(f"{model}: {warning}", stacklevel=3)


def client_for(model: str, options: RunOptions) -> ChatClient:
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
        called = "after key=" if "key" in address.options else variable
        raise ModelLoadError(f"the environment variable {called} must hold the API key")
    return os.environ[variable] if variable else None


def _blamed_in(refusal: RefusedError, texts: Sequence[str]) -> set[str]:
    """Return the words by which a refusal can name a field, apart from the ``texts`` it quotes."""
    if refusal.status not in (400, 422):
        return set()
    with suppress(ValueError, LookupError, TypeError):
        if field := json.loads(refusal.words)["error"]["param"]:
            return {str(field)}
    words = refusal.words
    for text in texts:
        for quoted in {text, json.dumps(text)[1:-1], json.dumps(text, ensure_ascii=False)[1:-1]}:
            # A short text can also be a part of a field's name.
            words = re.sub(rf"(?<!\w){re.escape(quoted)}(?!\w)", " ", words)
    return {*re.findall(r"\w+", words)}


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
        """Prepare requests with the further fields ``settings``, and a ``system`` prompt.

        Raises:
            DataError: the key or the address's password cannot be sent.
        """
        check_login(api)
        key = (key or "").strip()
        if not (key.isascii() and key.isprintable()):  # The library's own error would quote it.
            raise ModelLoadError(
                f"the API key for {model} has a second line, or a character that HTTP cannot "
                "send; give the key alone"
            )
        self._api, self._pacer = api, pacer
        self._preamble = [{"role": "system", "content": system}] if system else []
        self._public = without_passwords(api.partition("?")[0])
        self._fields = {_TEMPERATURE: 0, **settings, "model": model}
        texts = (one if isinstance(one, str) else json.dumps(one) for one in settings.values())
        self._values = [*texts]
        """The fields that the user has written after the address, which no message repeats."""
        self._guessed = {name for name in settings if not _OF_THE_BODY.fullmatch(name)}
        """Fields that are also in the query, where they may belong."""
        self._optional = self._guessed | ({_TEMPERATURE} - settings.keys())
        """Fields that a request can do without, until the server has accepted one with them."""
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

    def _answer(
        self, question: str, deadline: Deadline, left_out: frozenset[str] = frozenset()
    ) -> ChatReply | ValueError:
        """Send a question, and return the whole reply, or why there is none.

        Raises:
            OverloadedError: the server is busy or late.
        """
        left_out |= self._refused
        fields = {name: one for name, one in self._fields.items() if name not in left_out}
        messages = [*self._preamble, {"role": "user", "content": question}]
        usual = {name: one for name, one in fields.items() if name not in self._guessed}
        try:
            reply = exchange(
                self._api,
                deadline,
                json.dumps({**fields, "messages": messages}).encode(),
                self._head,
                tries=self._tries,
                expects_json=True,
                body_for_others=json.dumps({**usual, "messages": messages}).encode(),
                values=self._values,
            )
            # Only a success shows that these fields were the reason of a refusal.
            self._refused |= left_out
            self._optional = self._optional - fields.keys()
            return self._reply_in(reply.body)
        except OverloadedError:
            raise
        except RefusedError as refusal:
            if refusal.status in _ABOUT_ALL:
                return UnansweredError(refusal)
            blamed = _blamed_in(refusal, [message["content"] for message in messages])
            named = self._optional & fields.keys() & blamed
            if not named:
                return refusal
            # Some refusals quote the whole request, so the temperature goes last.
            return self._answer(question, deadline, left_out | (named - {_TEMPERATURE} or named))
        except ValueError as error:
            return error

    def warnings(self) -> list[str]:
        """Say which fields the model has not got."""
        warnings = []
        if _TEMPERATURE in self._refused:
            warnings.append(
                "its server refuses the temperature 0, so the replies are drawn at the server's "
                "own temperature, and can differ if they are asked for again"
            )
        if refused := sorted(self._refused & self._guessed):
            warnings.append(
                f"its server refuses {listed(refused)} in a request, so only the query has it"
            )
        return warnings

    def _name_limit(self) -> str:
        """Say which limit has cut a reply off, and how to raise it."""
        if given := [f"{name}=N" for name in self._fields if _LIMIT.fullmatch(name)]:
            return f"; a higher {' or '.join(given)} in its query allows more"
        return (
            " at the server's own limit; max_completion_tokens=N in its query allows more, or "
            "max_tokens=N if the server knows only that"
        )

    def _reply_in(self, body: bytes) -> ChatReply:
        """Read the body of a reply.

        Raises:
            ValueError: the reply is unfinished, or not that of a chat API.
        """
        secrets = secrets_of(self._api, self._head, self._values)
        try:
            completion = convert(json.loads(body), _Completion)
        except ValueError as error:
            reason = reason_in(body.decode(errors="replace"), secrets) or error
            raise ValueError(f"{self._public} does not answer like a chat API: {reason}") from None
        if not completion.choices:
            raise _UnfinishedError("the reply is empty")
        content = completion.choices[0].message.content
        end = completion.choices[0].finish_reason
        if end and not _FINISHED.match(end):
            shown = secrets.hide(end)
            hint = self._name_limit() if end == "length" else ""
            raise _UnfinishedError(f"the reply was cut off or filtered ({shown}){hint}")
        if isinstance(content, list):
            content = "".join(part.text for part in content if part.type in ("text", "output_text"))
        if not (text := (content or "").strip()):
            raise _UnfinishedError("the reply is empty")
        author = Author(f"{self._fields['model']}@{self._public}", completion.model or "")
        version = " ".join(filter(None, (completion.model, completion.system_fingerprint)))
        return ChatReply(text, author, version)
