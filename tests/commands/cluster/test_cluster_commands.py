"""Tests of the ``poqi cluster`` commands: create, start and query a cluster; verify proofs.

This includes how :mod:`poqi.commands.cluster.classify` waits for nodes that are starting.
"""

import fcntl
import gzip
import json
import os
import re
import resource
import signal
import ssl
import subprocess
import sys
import time
import urllib.request
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path
from unittest.mock import MagicMock
from urllib.error import HTTPError

import numpy as np
import pytest
from msgspec import structs

from poqi.client import Cluster, load_inputs
from poqi.main import main
from poqi_cluster.client import https
from poqi_cluster.config import read_cluster, write_cluster
from poqi_cluster.errors import ClusterError
from tests.extensions.cluster.helpers.cluster_folders import description_in
from tests.extensions.cluster.helpers.cluster_world import PATIENCE, free_port
from tests.soaking import scaled

POQI = [sys.executable, "-m", "poqi", "cluster"]


READER = """
from poqi_cluster.example_models import regression

def reader(inputs):
    return [len(text) for text in inputs] if isinstance(inputs, list) else regression(inputs)
"""
"""Source of a model that classifies images of digits, and labels a text with its length."""


@pytest.fixture(scope="module")
def lab(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Path]:
    """Start a cluster of four nodes that classify digits; two of them also classify texts."""
    folder = tmp_path_factory.mktemp("cluster") / "lab"
    (folder.parent / "reader.py").write_text(READER, encoding="utf-8")
    subprocess.run([*POQI, "create", folder, "--port", str(free_port(8))], check=True)
    for node in ("node0", "node1"):
        file = folder / node / "node.toml"
        text = re.sub('model = ".*"', 'model = "reader:reader"', file.read_text("utf-8"))
        file.write_text(text, encoding="utf-8")
    said = (folder.parent / "stderr").open("w+")
    nodes = subprocess.Popen(
        [*POQI, "start", folder], stderr=said, start_new_session=True, cwd=folder.parent
    )
    cluster = Cluster(folder)
    ends = time.monotonic() + PATIENCE
    try:
        while any(isinstance(one, str) or len(one.connected) < 3 for one in cluster.status()):
            assert time.monotonic() < ends
            time.sleep(0.2)
        yield folder
    finally:
        for _ in range(8):  # An impatient user presses Ctrl-C again and again.
            os.killpg(nodes.pid, signal.SIGINT)
            time.sleep(0.02)
    assert nodes.wait(PATIENCE) in (0, -signal.SIGINT)
    said.seek(0)
    assert not re.search("Traceback|SpawnProcess", said.read())


def test_a_started_node_reports_its_status_until_ctrl_c(tmp_path: Path) -> None:
    """The default test of ``start``: one node, with a model that imports nothing."""
    folder = tmp_path / "lab"
    (tmp_path / "zero.py").write_text("def zero(inputs): return [0] * len(inputs)", "utf-8")
    options = ["--model", "zero:zero", "--port", str(free_port(8))]
    assert main(["cluster", "create", str(folder), *options]) == 0
    node = subprocess.Popen([*POQI, "start", folder / "node0"], cwd=tmp_path)
    cluster, ends = Cluster(folder), time.monotonic() + PATIENCE
    try:
        while isinstance(cluster.status()[0], str):
            assert node.poll() is None
            assert time.monotonic() < ends
            time.sleep(0.1)
        node.send_signal(signal.SIGINT)
        assert node.wait(PATIENCE) == 0
        assert isinstance(cluster.status()[0], str)
    finally:
        cluster.close()
        node.kill()
        node.wait()


@pytest.mark.slow  # Runs real nodes.
def test_a_client_that_was_interrupted_gets_no_answer_to_another_question(
    lab: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    cluster, digits = Cluster(lab), [load_inputs(lab / "images" / f"{one}.png") for one in (1, 2)]
    assert cluster.classify(digits[0]).labels == (1,)
    with monkeypatch.context() as patch:
        answers = MagicMock()
        answers.__getitem__()().get.side_effect = KeyboardInterrupt
        patch.setattr(https, "SimpleQueue", answers)
        with pytest.raises(KeyboardInterrupt):
            cluster.classify(digits[1])
    assert [one for one in cluster.status() if isinstance(one, str)] == []
    assert cluster.classify(digits[1]).labels == (2,)


@pytest.mark.slow  # Runs real nodes.
def test_an_image_is_classified_and_the_certificate_holds_without_a_network(
    lab: Path, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    image, certificate = str(lab / "images" / "7.png"), str(tmp_path / "7.cert")
    assert main(["cluster", "classify", str(lab), image, "--save", certificate]) == 0
    assert capsys.readouterr().out.startswith(f"{image}: 7  (signed by nodes ")
    description = str(lab / "cluster.toml")
    assert main(["cluster", "verify", certificate, image, "--cluster", description]) == 0
    assert " is 7: nodes " in capsys.readouterr().out
    other = str(lab / "images" / "1.png")
    assert main(["cluster", "verify", certificate, other, "--cluster", description]) == 1
    assert "it certifies different inputs or labels" in capsys.readouterr().out
    assert main(["cluster", "status", str(lab)]) == 0
    assert "connected to 3 nodes" in capsys.readouterr().out
    assert main(["show", str(lab)]) == 0
    assert ": 7 (H); nodes 0, 1, 2 and 3 said 7 (H)\n" in capsys.readouterr().out


@pytest.mark.slow
def test_nodes_that_do_not_start_are_waited_for_as_long_as_somebody_likes(
    tmp_path: Path, capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    now = 0.0

    def wait(seconds: float) -> None:
        nonlocal now
        now += seconds

    monkeypatch.setattr("time.monotonic", lambda: now)
    monkeypatch.setattr("time.sleep", wait)
    folder = str(tmp_path / "still")
    assert main(["cluster", "create", folder, "--port", str(free_port(8))]) == 0
    assert main(["cluster", "classify", folder, "--text", "x", "--wait", "2"]) == 4
    assert 1.5 <= now <= 2
    said = capsys.readouterr().err
    assert "waiting up to 2 s for the nodes" in said
    assert "poqi cluster start starts the nodes" in said


@pytest.mark.slow  # Runs real nodes.
def test_a_text_gets_a_label_with_a_proof(
    lab: Path, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    certificate = str(tmp_path / "text.cert")
    asked = ["cluster", "classify", str(lab), "--text", "again", "--save", certificate, "--json"]
    assert main(asked) == 0
    said = json.loads(capsys.readouterr().out)
    assert (said["text"], said["names"]) == ("again", ["5"])
    proof = ["cluster", "verify", certificate, "--cluster", str(lab), "--text"]
    assert main([*proof, "again"]) == 0
    assert main([*proof, "never"]) == 1
    (tmp_path / "lines.txt").write_text("one\nthree\n", encoding="utf-8")
    assert main(["cluster", "classify", str(lab), str(tmp_path / "lines.txt")]) == 0
    assert "lines.txt: 3, 5  (signed by" in capsys.readouterr().out
    assert Cluster(lab).classify(["one", "three"]).labels == (3, 5)


def _request(
    lab: Path, path: str, body: bytes | None = None, token: str | None = None, packing: str = ""
) -> bytes:
    """Send an HTTPS request to node 1, check the node's TLS certificate, and return the answer."""
    head = {"Authorization": f"Bearer {token}", "Content-Encoding": packing or "identity"}
    address = description_in(lab).members[1].http
    request = urllib.request.Request(f"https://{address}{path}", body, head)
    trusted = ssl.create_default_context(cafile=lab / "certificates.pem")
    with urllib.request.urlopen(request, context=trusted, timeout=PATIENCE) as answer:
        data: bytes = answer.read()
    return data


@pytest.mark.slow  # Runs real nodes.
def test_programs_speak_http_and_json(lab: Path) -> None:
    token = (lab / "token").read_text().strip()
    inputs = load_inputs(lab / "images" / "3.png")
    body = json.dumps({"inputs": inputs.tolist()}).encode()
    answer = _request(lab, "/v1/classify", body, token)
    assert json.loads(answer)["labels"] == [3]
    (lab.parent / "answer.json").write_bytes(answer)
    proof = ["cluster", "verify", str(lab.parent / "answer.json"), str(lab / "images" / "3.png")]
    assert main([*proof, "--cluster", str(lab)]) == 0
    text = json.dumps({"inputs": ["seven.."]}).encode()
    assert json.loads(_request(lab, "/v1/classify", text, token))["labels"] == [7]
    assert json.loads(_request(lab, "/health")) == {"healthy": True}
    metrics = _request(lab, "/metrics", token=token).decode()
    assert "\n# TYPE poqi_decisions counter\npoqi_decisions " in metrics
    assert 'poqi_peer{node="0"} 1\n' in metrics
    whole = gzip.compress(body)
    assert json.loads(_request(lab, "/v1/classify", whole, token, "gzip"))["labels"] == [3]
    bomb = gzip.compress(b'{"inputs": [' + b" " * (1 << 25) + b"1]}")
    refused = [
        ("/v1/classify", 401, body, "wrong", ""),
        ("/v1/classify", 400, b"{}", token, ""),
        ("/v1/classify", 400, b'{"inputs": []}', token, ""),
        ("/v1/classify", 400, b'{"inputs": "a"}', token, ""),
        ("/v1/classify", 400, bomb, token, "gzip"),
        ("/v1/classify", 400, whole[:-9], token, "gzip"),
        ("/v1/classify", 400, body, token, "gzip"),
        ("/v1/classify", 400, body, token, "br"),
        ("/v1/classify", 413, b" " * (1 << 25) + b"{}", token, ""),
        ("/v1/classify", 405, None, token, ""),
        ("/v2/classify", 404, None, token, ""),
    ]
    for path, status, wrong, shown, packing in refused:
        with pytest.raises(HTTPError) as caught:
            _request(lab, path, wrong, shown, packing)
        assert caught.value.code == status
        assert json.loads(caught.value.read())["error"]


@pytest.mark.slow  # Runs real nodes.
def test_the_folder_of_a_node_is_enough_to_ask_and_watch_the_cluster(
    lab: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    """In a deployment with one machine per node, each machine has only its own node's folder."""
    picture = str(lab / "images" / "7.png")
    for place in lab / "node1", lab / "cluster.toml", lab / "node1" / "cluster.toml":
        assert main(["cluster", "classify", str(place), picture]) == 0
        assert main(["cluster", "status", str(place)]) == 0
        assert "7.png: 7  (signed by" in capsys.readouterr().out
    assert main(["cluster", "add", str(lab / "node1")]) == 2
    assert "node1 is the folder of a node; name the folder of" in capsys.readouterr().err
    assert main(["cluster", "start", str(lab)]) == 4
    assert (
        capsys.readouterr().err == f"poqi cluster start: all nodes of {lab} are already running\n"
    )


@pytest.mark.slow  # Runs real nodes.
def test_a_large_request_is_read_while_the_node_goes_on(lab: Path) -> None:
    pixels = np.tile(load_inputs(lab / "images" / "3.png"), (1, 8, 8))
    body = json.dumps({"inputs": pixels.tolist()}).encode()
    assert len(body) > 1 << 18
    _request(lab, "/v1/classify", body, (lab / "token").read_text().strip())
    assert json.loads(_request(lab, "/health")) == {"healthy": True}


@pytest.mark.slow  # Runs real nodes.
def test_a_client_trusts_the_certificates_of_the_cluster_alone(lab: Path) -> None:
    address = description_in(lab).members[0].http
    with pytest.raises(OSError, match="CERTIFICATE_VERIFY_FAILED"):
        urllib.request.urlopen(f"https://{address}/health", context=ssl.create_default_context())


def _processes(folder: Path) -> list[int]:
    """Return the process IDs of a node and of all processes that it has started."""
    own = []
    for file in Path("/proc").glob("[0-9]*/cmdline"):
        with suppress(FileNotFoundError, ProcessLookupError):  # A process can exit meanwhile.
            if os.fsencode(folder) in file.read_bytes():
                own.append(int(file.parent.name))
    return [pid for pid in own if pid != os.getpid()]


def _kill(folder: Path) -> None:
    """Kill a node if it is running, and wait until the lock on its folder is released."""
    for pid in _processes(folder):
        os.kill(pid, signal.SIGKILL)
    with (folder / "lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)


@pytest.mark.slow  # Runs real nodes.
def test_the_others_go_on_while_a_node_is_frozen_and_after_it_was_killed(lab: Path) -> None:
    victim = _processes(lab / "node2")
    for pid in victim:
        os.kill(pid, signal.SIGSTOP)
    cluster = Cluster(lab)
    answers = [cluster.classify(load_inputs(lab / "images" / f"{digit}.png")) for digit in range(4)]
    assert [answer.names for answer in answers] == [(str(digit),) for digit in range(4)]
    _kill(lab / "node2")
    answer = cluster.classify(load_inputs(lab / "images" / "5.png"))
    assert answer.names == ("5",)
    again = subprocess.Popen([*POQI, "start", lab / "node2"])
    ends = time.monotonic() + PATIENCE
    while isinstance(status := cluster.status()[2], str) or not status.counts.decisions:
        assert time.monotonic() < ends
        cluster.classify(load_inputs(lab / "images" / "6.png")[:, ::-1])
        time.sleep(0.2)
    again.terminate()
    assert again.wait(PATIENCE) == 0


@pytest.mark.slow  # Runs real nodes.
def test_a_node_that_cannot_write_stops_and_says_why(
    lab: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    # The limit would also truncate new bytecode, which other tests import.
    monkeypatch.setenv("PYTHONDONTWRITEBYTECODE", "1")
    journal = lab / "node2" / "journal"
    _kill(lab / "node2")
    # Without a history, the journal is the first file to reach the limit.
    before = read_cluster(lab / "node2")
    write_cluster(lab / "node2", structs.replace(before, history=""))

    def allow_little() -> None:
        most = journal.stat().st_size + 4_000
        resource.setrlimit(resource.RLIMIT_FSIZE, (most, most))

    command = [*POQI, "start", str(lab / "node2")]
    node = subprocess.Popen(command, preexec_fn=allow_little, stderr=subprocess.PIPE, text=True)
    cluster, generator = Cluster(lab), np.random.default_rng(0)
    ends = time.monotonic() + PATIENCE
    while node.poll() is None:
        assert time.monotonic() < ends
        cluster.classify(generator.integers(256, size=(1, 8, 8), dtype=np.uint8))
    write_cluster(lab / "node2", before)
    assert node.returncode == 4
    assert node.stderr is not None
    assert f"cannot write {journal}" in node.stderr.read().splitlines()[-1]


def _held(folder: Path) -> tuple[int, int, int]:
    """Return a node's resource usage: ``(memory in MiB, open files, folder size in MiB)``."""
    status = [(Path("/proc") / str(pid) / "status").read_text() for pid in _processes(folder)]
    memory = sum(int(re.findall(r"VmRSS:\s+(\d+)", text)[0]) for text in status) >> 10
    files = sum(
        len(list((Path("/proc") / str(pid) / "fd").iterdir())) for pid in _processes(folder)
    )
    return memory, files, sum(file.stat().st_size for file in folder.iterdir()) >> 20


@pytest.mark.slow  # Runs real nodes.
def test_under_load_with_kills_a_node_needs_no_more_and_more(tmp_path: Path) -> None:
    """The memory, open files and disk usage of node 0 stay bounded.

    A client sends inputs to the nodes.  After every twenty requests, one of the other nodes is
    killed and started again.
    """
    folder = tmp_path / "lab"
    subprocess.run([*POQI, "create", folder, "--port", str(free_port(8))], check=True)
    nodes = [subprocess.Popen([*POQI, "start", folder / f"node{node}"]) for node in range(4)]
    cluster, draw = Cluster(folder), np.random.default_rng(0)
    held = []
    for _ in range(scaled(ci=3, soak=30)):
        answered = 0
        while answered < 20:
            assert nodes[0].poll() is None
            with suppress(ClusterError):  # The nodes may still be starting.
                cluster.classify(draw.integers(256, size=(100, 8, 8), dtype=np.uint8))
                answered += 1
        victim = int(draw.integers(1, 4))
        _kill(folder / f"node{victim}")
        nodes[victim].kill()  # It may not have begun yet.
        nodes[victim].wait()
        nodes[victim] = subprocess.Popen([*POQI, "start", folder / f"node{victim}"])
        held.append(_held(folder / "node0"))
    decisions = cluster.status()[0]
    for node in nodes:
        node.terminate()
        node.wait()
    print(f"{decisions}; MiB, files, MiB on disk: {held[::6]}")
    early, late = held[len(held) // 3], held[-1]
    assert late[0] < early[0] + 50
    assert late[1] < early[1] + 20
    assert late[2] < 100


@pytest.mark.slow  # Starts other programs.
@pytest.mark.parametrize(
    ("arguments", "says"),
    [
        (["create", "{folder}"], "exists; name a new folder"),
        (["create", "x", "--nodes", "3", "-f", "1"], "0 of 3 nodes may lie, not 1"),
        (
            ["create", "x", "--model", "my.model"],
            "'my.model' is not a model; write module:function",
        ),
        (["start", "{folder}"], "is not the folder of a cluster"),
        (["classify", "{folder}", "x.png"], "cluster.toml"),
        (["status", "{folder}"], "cluster.toml"),
    ],
)
def test_misuse_is_told_in_a_line(
    arguments: list[str], says: str, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    filled = [argument.format(folder=tmp_path) for argument in arguments]
    assert main(["cluster", *filled]) == 2
    error = capsys.readouterr().err
    assert says in error
    assert error.count("\n") == 1
