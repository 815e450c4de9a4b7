"""Client for model servers with the Open Inference Protocol (KServe, Triton, MLServer).

The server reports the model's input tensors and maximum batch size, and inputs are converted and
split to match.  Numbers are sent in binary if the server supports it: JSON has no 16-bit
floats, and takes five times as long.
"""

import json
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import asdict
from typing import cast

import numpy as np
from msgspec import Struct, convert

from poqi_common.words import OF_THE_CLIENT, without_passwords
from poqi_ensembles.models.inputs.tensors import (
    NUMPY_TYPES,
    Feed,
    Tensor,
    TensorModel,
    TensorValues,
    features_of,
    feed_of,
)
from poqi_ensembles.models.model import Author, Features, InputBatch, UnansweredError, note_replies
from poqi_ensembles.models.names import ModelAddress
from poqi_ensembles.models.servers.http import exchange, pacer_for, seconds_for
from poqi_ensembles.models.servers.pacing import Deadline, OverloadedError

_JSON_LENGTH = "Inference-Header-Content-Length"
"""HTTP header that gives the length of a body's JSON part when binary data follows it."""

_METADATA_SECONDS = 30.0


class _Parameters(Struct):
    binary_data_size: int | None = None


class _Model(Struct):
    """Server's metadata for the model.  Some servers omit the inputs and outputs."""

    inputs: tuple[Tensor, ...] = ()
    outputs: tuple[Tensor, ...] = ()


class _Server(Struct):
    """Server metadata: the protocol extensions that it supports."""

    extensions: tuple[str, ...] = ()


class _Settings(Struct):
    """Model configuration reported by the server.

    ``max_batch_size`` is 0 if the server reports none, or if the model has no batch axis.
    """

    max_batch_size: int = 0


class _Output(Struct):
    """Output tensor with its values, unless they follow as binary data."""

    name: str
    datatype: str = ""
    shape: tuple[int, ...] = ()
    data: tuple[object, ...] = ()
    parameters: _Parameters | None = None


class _Answer(Struct):
    outputs: tuple[_Output, ...]
    model_name: str | None = None
    model_version: str | int | None = None


class ServedModel(TensorModel):
    """Model at an address such as ``http://host:8000/v2/models/resnet``."""

    def __init__(self, address: str) -> None:
        super().__init__(ModelAddress.of(address))
        self._seconds = seconds_for(self._address)
        self._pacer = pacer_for(self._address)
        self._authors: set[Author] = set()
        """Models that the replies to the present batch name."""
        self._model: _Model | None = None
        self._sends_bytes = False
        self._batch_limit = 0
        """Server's maximum batch size; 0 if it reports none."""

    def load_metadata(self) -> None:
        """Ask the server which inputs and outputs the model has.

        Raises:
            ValueError: the server does not describe the model; the message says why.
        """
        address = self._address.place
        if "/v2/" not in address and "/v1" in address:
            chat = f"; for OpenAI's API, write chat:NAME@{without_passwords(address)}"
        else:
            chat = ""
        try:
            model = convert(self._fetch(address), _Model, strict=False)
        except ValueError as error:
            raise type(error)(f"{error}{chat}") from None
        server = self._optional(f"{address.partition('/v2/')[0]}/v2", _Server)
        self._sends_bytes = "binary_tensor_data" in server.extensions
        self._batch_limit = self._optional(f"{address}/config", _Settings).max_batch_size
        self._model = model

    @property
    def features(self) -> Features:
        """The fields that the model takes from a record, as far as they are known yet."""
        return features_of(self._model.inputs if self._model else (), self._address)

    def _optional[Metadata](self, address: str, kind: type[Metadata]) -> Metadata:
        """Fetch metadata that not every server offers; return defaults if it is unavailable."""
        try:
            return convert(self._fetch(address), kind, strict=False)
        except ValueError:
            return kind()

    def __call__(self, inputs: InputBatch) -> TensorValues:
        """Run the model on ``inputs``, and return its labels or scores.

        Raises:
            ValueError: the inputs do not fit the model, or the server returned an error.
        """
        if self._model is None:
            self.load_metadata()
        assert self._model is not None
        feed = feed_of(inputs, self._model.inputs, self._address)
        self._authors.clear()
        try:
            answers = self._answers(feed, self._batch_limit)
        except ValueError:
            self._model = None  # The server may have replaced the model, so ask again.
            raise
        note_replies((), self._authors)
        return answers

    def _run_all(self, feeds: Iterable[Feed]) -> Iterator[Mapping[str, TensorValues]]:
        for outputs in self._pacer.each(self._infer, [*feeds]):
            if isinstance(outputs, OverloadedError):
                raise outputs
            yield outputs

    def _infer(self, feed: Feed, deadline: Deadline) -> Mapping[str, TensorValues]:
        assert self._model is not None
        inputs, data = [], b""
        for values, tensor in feed:
            described: dict[str, object] = asdict(tensor)
            if self._sends_bytes and tensor.datatype in NUMPY_TYPES:
                described["parameters"] = {"binary_data_size": values.nbytes}
                data += values.tobytes()
            else:
                described["data"] = values.ravel().tolist()
            inputs.append(described)
        body: dict[str, object] = {"inputs": inputs}
        chosen = self._address.output
        wanted = [one for one in self._model.outputs if chosen in ("", one.name)]
        if chosen and not wanted:
            wanted = [Tensor(chosen)]
        if wanted:
            body["outputs"] = [self._wanted(output) for output in wanted]
        try:
            said, more = self._send(f"{self._address.place}/infer", deadline, body, data)
        except UnansweredError:
            raise
        except ValueError as error:
            if len(inputs) > 1 and not self._model.inputs:
                hint = self._address.hint(tensor.name for _, tensor in feed)
                raise ValueError(f"{error}; if it takes one tensor, {hint}") from None
            raise
        answer = convert(said, _Answer, strict=False)
        if answer.model_name:
            version = f", version {answer.model_version}" if answer.model_version else ""
            self._authors.add(Author("", f"{answer.model_name}{version}"))
        return self._arrays_in(answer.outputs, more)

    def _wanted(self, output: Tensor) -> dict[str, object]:
        """Return the request entry for one output tensor, asking for binary data if supported."""
        if self._sends_bytes and output.datatype in NUMPY_TYPES:
            return {"name": output.name, "parameters": {"binary_data": True}}
        return {"name": output.name}

    def _arrays_in(self, outputs: Sequence[_Output], data: bytes) -> dict[str, TensorValues]:
        """Return the values of each output tensor.

        ``data`` is the binary part of the response, with the values that are not in the JSON.
        """
        arrays = {}
        for one in outputs:
            size = one.parameters.binary_data_size if one.parameters else None
            if size is None:
                values = np.asarray(one.data)
            else:
                values, data = np.frombuffer(data[:size], NUMPY_TYPES[one.datatype]), data[size:]
            arrays[one.name] = cast("TensorValues", values.reshape(one.shape or -1))
        return arrays

    def _fetch(self, address: str) -> object:
        return self._send(address, Deadline(min(self._seconds, _METADATA_SECONDS)))[0]

    def _send(
        self,
        address: str,
        deadline: Deadline,
        body: Mapping[str, object] | None = None,
        data: bytes = b"",
    ) -> tuple[object, bytes]:
        """Send a request to the server, and return the JSON and the binary data of its response."""
        url = self._address.url(address, lambda key: key not in (*OF_THE_CLIENT, "fields"))
        if body is None:
            reply = exchange(url, deadline)
        else:
            head = json.dumps(body).encode()
            binary = {"Content-Type": "application/octet-stream", _JSON_LENGTH: str(len(head))}
            reply = exchange(url, deadline, head + data, binary if data else {})
        try:
            length = int(reply.headers.get(_JSON_LENGTH.lower()) or len(reply.body))
            return json.loads(reply.body[:length]), reply.body[length:]
        except ValueError:
            raise ValueError(
                f"{without_passwords(address)} does not return JSON; is it a model server?"
            ) from None
