"""The answers of a server, or of a function that asks one, only finish an interrupted run."""

import json
import random
import shlex
import sys
from pathlib import Path

import numpy as np
import pytest

import poqi
from tests.ensembles.helpers.chat_servers import chat_server

pytestmark = [pytest.mark.slow, pytest.mark.usefixtures("own_folder")]

TEXTS = [f"text{number}" for number in range(30)]

CLIENT = """
import json, os, socket, subprocess, sys, urllib.request

def fetch():
    return json.load(urllib.request.urlopen(API))["version"]

def connect():
    return socket.create_connection(("127.0.0.1", PORT))

def over(connection):
    connection.sendall(b"GET / HTTP/1.0\\r\\n\\r\\n")
    with connection, connection.makefile("rb") as stream:
        return json.loads(stream.read().partition(b"\\r\\n\\r\\n")[2])["version"]

def answer(texts):
    if "stop" in texts and os.path.exists("ha" + "lt"):
        raise KeyboardInterrupt
    return [version(texts)] * len(texts)

def local(texts):
    return texts
"""

PROGRAM = shlex.join([sys.executable, "-c", "import client; print(client.fetch())"])

WAYS = {
    "urllib": "def version(texts): return fetch()",
    "a socket": "def version(texts): return over(connect())",
    "a connection that was kept": "kept = connect()\ndef version(texts): return over(kept)",
    "a program": f"def version(texts): return subprocess.getoutput({PROGRAM!r})",
    "a shell": f"def version(texts): return os.popen({PROGRAM!r}).read().strip()",
}


@pytest.fixture
def service():
    """Yield the state of a server, whose model answers each input with its ``version``."""

    def answer(asked):
        texts = asked.body.get("inputs", [{}])[0].get("data", [])
        if "stop" in texts and Path("halt").exists():
            return 502, {}
        labels = {"name": "label", "data": [state["version"]] * len(texts)}
        return {"version": state["version"], "outputs": [labels]}

    with chat_server(answer) as (api, _):
        state = {"version": "old", "api": api}
        yield state


def write_client(service, way: str) -> str:
    port = service["api"].split(":")[2].partition("/")[0]
    Path("client.py").write_text(f"API, PORT = {service['api']!r}, {port}\n{CLIENT}\n{way}")
    return "client:answer"


def ask(model: str, texts: list[str] = TEXTS, size: int = 64) -> tuple[set[str], int]:
    """Return the different answers, and the number from the cache."""
    asked = poqi.ask({"m": model}, texts, batch_size=size)
    return {*asked.arrays["m"]["answers"].tolist()}, asked.cached["m"]


def saved() -> set[str]:
    files = [*Path("poqi-outputs").glob("*.npz"), *Path("poqi-outputs").glob(".*.earlier")]
    return {answer for file in files for answer in np.load(file)["answers"].tolist()} - {""}


@pytest.mark.parametrize("way", ["server", *WAYS])
def test_each_run_has_and_saves_only_the_present_answers(way: str, service) -> None:
    model = write_client(service, WAYS[way]) if way in WAYS else f"{service['api']}/v2/models/m"
    draw = random.Random(0)
    for version, count in zip("abcd", (30, 30, 10, 20), strict=True):
        service["version"] = version
        texts = draw.sample(TEXTS, count) if version == "d" else TEXTS[:count]
        assert (ask(model, texts), saved()) == (({version}, 0), {version})


def test_a_connection_during_loading_or_of_another_function_does_not_count(service) -> None:
    model = write_client(service, "loaded = fetch()\ndef version(texts): return loaded")
    assert (ask(model), ask(model)) == (({"old"}, 0), ({"old"}, 30))
    model = write_client(service, WAYS["urllib"])
    for cached in 0, 30:
        asked = poqi.ask([model, "client:local"], TEXTS)
        assert [*asked.cached.values()] == [0, cached]


def test_a_connection_of_compiled_code_counts_while_it_is_open(service) -> None:
    way = """
import ctypes
kept = socket.socket()
def version(texts):
    family, host = socket.AF_INET.to_bytes(2, sys.byteorder), socket.inet_aton("127.0.0.1")
    ctypes.CDLL(None).connect(kept.fileno(), family + PORT.to_bytes(2) + host + bytes(8), 16)
    return "connected"
"""
    model = write_client(service, way)
    assert (ask(model)[1], ask(model)[1]) == (0, 0)


def test_answers_without_a_connection_do_not_stay_beside_those_with_one(service) -> None:
    model = write_client(
        service, "def version(texts): return fetch() if 'far' in texts else 'near'"
    )
    assert ask(model) == ({"near"}, 0)
    assert (ask(model, ["far", *TEXTS[:3]]), saved()) == (({"old"}, 0), {"old"})


@pytest.mark.each_value
@pytest.mark.parametrize("way", ["server", "urllib"])
@pytest.mark.parametrize("is_same_run", [True, False])
def test_only_the_interrupted_run_itself_is_finished(way: str, is_same_run: bool, service) -> None:
    model = write_client(service, WAYS[way]) if way in WAYS else f"{service['api']}/v2/models/m"
    texts = [*TEXTS[:4], "stop"]
    Path("halt").touch()
    with pytest.MonkeyPatch.context() as patch:
        # An outage, and not one input, must end the server's run.
        patch.setattr("poqi_ensembles.models.asking.batches.control_inputs", lambda *_: [])
        with pytest.raises((KeyboardInterrupt, ValueError)):
            ask(model, texts, 2)
    Path("halt").unlink()
    assert ask(model, texts if is_same_run else texts[:3], 2)[1] == 4 * is_same_run
    assert ask(model, texts, 2)[1] == 0


@pytest.mark.parametrize("way", ["server", "urllib"])
def test_a_note_of_release_0_22_vouches_for_neither(way: str, service) -> None:
    model = write_client(service, WAYS[way]) if way in WAYS else f"{service['api']}/v2/models/m"
    ask(model)
    arrays = {**np.load(file := "poqi-outputs/m.npz")}
    note = json.loads(str(arrays["note"]))
    note["about"].pop("doubt", None)
    np.savez(file, **arrays | {"note": np.array(json.dumps(note))})
    service["version"] = "new"
    assert ask(model) == ({"new"}, 0)
