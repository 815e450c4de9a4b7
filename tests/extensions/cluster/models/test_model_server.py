"""Each model behind the Open Inference Protocol gets its inputs in the data type it needs."""

import socket
from pathlib import Path
from threading import Thread

import numpy as np
import pytest

import poqi
from poqi_cluster.models.labels import read_answer
from poqi_ensembles.models.load import load_model
from tests.extensions.cluster.helpers.cluster_world import free_port
from tests.extensions.cluster.helpers.served_models import Server, serving

ROWS = np.array([[5, 1], [1, 5]], np.uint8)


def address(server: Server, model: str = "known") -> str:
    return f"http://127.0.0.1:{server.server_port}/v2/models/{model}"


@pytest.fixture(autouse=True)
def folder(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)


def answers(model: str, inputs: object) -> list[object]:
    (arrays,) = poqi.ask([model], inputs, fresh=True).arrays.values()
    return (arrays["scores"].argmax(axis=1) if "scores" in arrays else arrays["answers"]).tolist()


def output(name: str, datatype: str, *shape: int, data: list[object]) -> dict[str, object]:
    return {"name": name, "datatype": datatype, "shape": shape, "data": data}


SCORES = output("scores", "FP32", 2, 2, data=[0.1, 0.9, 0.8, 0.2])
NAMES = output("predict", "BYTES", 2, 1, data=["ham", "spam"])


@pytest.mark.slow  # Starts a model server.
def test_inputs_get_the_name_and_type_that_the_model_wants() -> None:
    wants = {"inputs": [{"name": "pixels", "datatype": "FP32", "shape": [-1, 2]}]}
    with serving(wants, SCORES) as server:
        assert answers(address(server), ROWS) == [1, 0]
        sent = {"name": "pixels", "datatype": "FP32", "shape": [2, 2], "data": [5.0, 1.0, 1.0, 5.0]}
        assert server.asked == {"inputs": [sent]}
        with pytest.warns(
            UserWarning, match=r"the model needs the type FP32 for its input pixels, not BYTES"
        ):
            answers(address(server), ["a text"])


@pytest.mark.slow  # Starts a model server.
def test_fractions_are_refused_for_a_model_that_takes_integers() -> None:
    wants = {"inputs": [{"name": "ids", "datatype": "INT64", "shape": [-1, 2]}]}
    reason = "INT64 for its input ids, but the values do not fit"
    with serving(wants) as server, pytest.warns(UserWarning, match=reason):
        answers(address(server), ROWS / 2)


@pytest.mark.slow  # Starts a model server.
def test_a_server_that_does_not_describe_its_inputs_gets_them_in_their_own_type() -> None:
    with serving({}, NAMES) as server:
        assert answers(address(server), ["you won", "see you"]) == ["ham", "spam"]
        assert server.asked["inputs"][0]["datatype"] == "BYTES"
        assert server.asked["inputs"][0]["shape"] == [2]


@pytest.mark.slow  # Starts a model server.
def test_the_fields_of_a_record_are_the_inputs_of_the_model() -> None:
    names = {"inputs": [{"name": "age", "datatype": "FP32", "shape": [-1, 1]}, {"name": "job"}]}
    with serving(names, SCORES) as server:
        answers(address(server), [{"job": "baker", "age": 30}, {"job": "judge", "age": 50}])
        age, job = server.asked["inputs"]
        assert (age["datatype"], age["shape"], age["data"]) == ("FP32", [2, 1], [30.0, 50.0])
        assert (job["datatype"], job["shape"], job["data"]) == ("BYTES", [2], ["baker", "judge"])
        with pytest.warns(UserWarning, match="a record lacks the field 'job'"):
            answers(address(server), [{"age": 30}])
        with pytest.warns(UserWarning, match="takes records with the fields age, job"):
            answers(address(server), ROWS)


@pytest.mark.slow  # Starts a model server.
def test_scores_are_found_beside_labels_and_of_two_rows_one_is_named() -> None:
    with serving({"outputs": [{"name": "predict"}, {"name": "scores"}]}, NAMES, SCORES) as server:
        assert answers(address(server), ROWS) == [1, 0]
        assert server.asked["outputs"] == [{"name": "predict"}, {"name": "scores"}]
    with serving({}, SCORES, {**SCORES, "name": "other"}) as server:
        with pytest.warns(UserWarning, match=r"write the one .*known#scores"):
            answers(address(server), ROWS)
        server.outputs = (SCORES,)
        assert answers(f"{address(server)}#scores", ROWS) == [1, 0]
        assert server.asked["outputs"] == [{"name": "scores"}]


@pytest.mark.slow  # Starts a model server.
@pytest.mark.parametrize(
    "said", ['{"error": "no memory"}', "Traceback (most recent call last):\n  ...\nno memory\n"]
)
def test_an_error_of_the_model_server_is_passed_on(said: str) -> None:
    with serving({}) as server:
        server.refusal = said
        with pytest.warns(UserWarning, match=r"refuses: 500 no memory$"):
            answers(address(server), ROWS)
        with pytest.raises(ValueError, match=r"refuses: 404 there is no such model$"):
            answers(address(server, "other"), ROWS)


def test_a_node_starts_before_the_server_of_its_model(capsys: pytest.CaptureFixture[str]) -> None:
    port = free_port(1)
    model = load_model(f"http://127.0.0.1:{port}/v2/models/known", waits=True)
    assert "the model has no vote yet" in capsys.readouterr().err
    with serving({}, SCORES, port=port):
        assert read_answer(model(ROWS), 2).labels == (1, 0)


@pytest.mark.slow  # Starts a model server.
def test_numbers_go_as_bytes_in_batches_that_the_server_takes() -> None:
    """FP16 numbers are sent as binary data, in batches within the Triton server's limit."""
    tensor = {"name": "rows", "datatype": "FP16", "shape": [-1, 4]}
    rows = np.random.default_rng(0).random((20, 4))
    with serving({"inputs": [tensor], "outputs": [tensor]}) as server:
        server.others = {
            "/v2": {"name": "triton", "extensions": ["binary_tensor_data"]},
            "/v2/models/known/config": {"max_batch_size": 3},
        }
        assert answers(address(server), rows) == rows.argmax(axis=1).tolist()
        assert server.asked["outputs"] == [{"name": "rows", "parameters": {"binary_data": True}}]


@pytest.mark.slow  # Starts a model server.
@pytest.mark.parametrize(("shape", "sent"), [([2], [2]), ([1, 2], [1, 2]), ([3, 2], [3, 2])])
def test_a_model_that_takes_one_input_or_always_as_many_gets_that(
    shape: list[int], sent: list[int]
) -> None:
    rows = output("scores", "FP32", *shape, data=[0.1, 0.9] * (shape[0] if shape[1:] else 1))
    with serving({"inputs": [{"name": "x", "datatype": "FP32", "shape": shape}]}, rows) as server:
        assert answers(address(server), np.arange(8).reshape(4, 2)) == [1, 1, 1, 1]
        assert server.asked["inputs"][0]["shape"] == sent


@pytest.mark.slow  # Starts a model server.
def test_grey_pictures_get_the_axis_of_their_colour() -> None:
    wants = {"inputs": [{"name": "x", "datatype": "FP32", "shape": [-1, 1, 4, 5]}]}
    with serving(wants, SCORES) as server:
        answers(address(server), np.arange(40, dtype=np.uint8).reshape(2, 4, 5))
        assert server.asked["inputs"][0]["shape"] == [2, 1, 4, 5]


@pytest.mark.slow  # Starts a model server.
def test_records_for_one_tensor_need_the_order_of_its_columns() -> None:
    """If a model takes records as one tensor, the user must list the tensor's columns in order.

    The fields of a record have no order, and a wrong guess could give a wrong label.
    """
    people = [{"age": 30, "pay": 2.5, "job": 4}, {"age": 50, "pay": 9, "job": 7}]
    with serving({"inputs": [{"name": "x", "datatype": "FP32", "shape": [-1, 3]}]}, SCORES) as one:
        with pytest.warns(UserWarning, match=r"takes one tensor, x; list its columns, .*\?fields="):
            answers(address(one), people)
        answers(f"{address(one)}?fields=pay,age,job#scores", people)
        assert one.asked["inputs"][0]["data"] == [2.5, 30, 4, 9, 50, 7]
        assert one.asked["outputs"] == [{"name": "scores"}]
        with pytest.warns(UserWarning, match="a record lacks the field 'sex'"):
            answers(f"{address(one)}?fields=sex,age", people)


def test_a_port_that_takes_connections_and_closes_them_is_a_server_that_is_not_up_yet(
    capsys: pytest.CaptureFixture[str],
) -> None:
    """Docker opens a container's port before the server listens, so a node must keep waiting."""
    with socket.create_server(("127.0.0.1", 0)) as docker:
        port = docker.getsockname()[1]
        Thread(target=lambda: docker.accept()[0].close()).start()
        model = load_model(f"http://127.0.0.1:{port}/v2/models/known", waits=True)
    assert "the model has no vote yet" in capsys.readouterr().err
    with serving({}, SCORES, port=port):
        assert read_answer(model(ROWS), 2).labels == (1, 0)
