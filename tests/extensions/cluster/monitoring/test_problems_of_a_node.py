"""Problems of a node appear in its log, its status, /health and /metrics."""

import asyncio
import json
import logging
import ssl
from pathlib import Path
from urllib.error import HTTPError
from urllib.request import Request, urlopen

import numpy as np
import pytest
from msgspec import structs

from poqi_cluster.config import read_cluster, write_cluster
from poqi_cluster.network.wire import KnownSignaturesFrame, packed
from poqi_cluster.node.catchup import MissedDecisions
from poqi_cluster.server import health as problems
from poqi_cluster.server import service
from poqi_cluster.server.routes import HttpApi
from poqi_core.messages.prediction import ABSTAINS
from tests.extensions.cluster.helpers.cluster_world import PATIENCE, Lab, free_port, inputs, run_lab
from tests.extensions.cluster.helpers.new_members import NewMember, begun


@pytest.fixture(autouse=True)
def quick(monkeypatch: pytest.MonkeyPatch) -> None:
    """Let nodes look for problems several times a second."""
    monkeypatch.setattr(service, "CHECK_EVERY", 0.1)
    monkeypatch.setattr(service, "ASK_EVERY", 0.2)


async def said_at(lab: Lab, number: int, path: str) -> str:
    """Return a node's response to an HTTPS request for ``path``."""
    folder = lab.nodes[number].folder
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
    question = Request(
        f"https://{folder.member.http}{path}", headers={"Authorization": f"bearer  {folder.token}"}
    )

    def ask() -> str:
        with urlopen(question, context=context) as answer:
            return str(answer.read(), "utf-8")

    return await asyncio.to_thread(ask)


async def health_of(lab: Lab, number: int) -> dict[str, object]:
    """Return a node's answer to ``GET /health``, whose status must say the same."""
    interface = await HttpApi(lab.services[number]).open()
    try:
        status, text = 200, await said_at(lab, number, "/health")
    except HTTPError as refusal:
        status, text = refusal.code, refusal.read()
    finally:
        await interface.cleanup()
    health = json.loads(text)
    assert status == (200 if health["healthy"] else 503)
    return health


@pytest.mark.slow  # Runs real nodes.
def test_a_model_without_a_label_is_reported_as_a_problem_of_its_node(tmp_path: Path) -> None:
    async def scenario(lab: Lab) -> None:
        lab.models[3].answer, lab.models[3].problem = (ABSTAINS,), "it gave NaN"
        interface = await HttpApi(lab.services[3]).open()
        try:
            await lab.ask(1)
            await lab.until(lambda: lab.services[3].detector.problems)
            problem = "its model gives no label for inputs that other models label: it gave NaN"
            assert json.loads(await said_at(lab, 3, "/v1/status"))["problems"] == [problem]
            health = json.loads(await said_at(lab, 3, "/health"))
            sentence = "Its model gives no label for inputs that other models label."
            assert health == {"healthy": True, "problems": [sentence]}
            metrics = await said_at(lab, 3, "/metrics")
            assert 'poqi_problem{name="model"} 1' in metrics
            assert "poqi_abstained 1" in metrics
            lab.models[3].answer, lab.models[3].problem = None, ""
            await lab.ask(2)
            await lab.until(lambda: not lab.services[3].detector.problems)
        finally:
            await interface.cleanup()

    run_lab(tmp_path, scenario)


def test_health_says_that_too_few_nodes_are_connected(tmp_path: Path) -> None:
    async def scenario(lab: Lab) -> None:
        health = await health_of(lab, 0)
        assert not health["healthy"]
        assert "too few other nodes to decide" in health["problems"][0]

    run_lab(tmp_path, scenario, range(2))


@pytest.mark.slow  # Runs real nodes.
def test_inputs_that_no_model_can_read_are_no_problem_of_a_node(tmp_path: Path) -> None:
    async def scenario(lab: Lab) -> None:
        for model in lab.models:
            model.answer = "ValueError: these are not pictures"
        certificate = await lab.nodes[0].classify(np.ones((1, 2), np.uint8))
        assert certificate.labels == (None,)
        for node in lab.nodes.values():
            assert not problems.problems_of(node).keys() & {"model", "labels"}

    run_lab(tmp_path, scenario)


@pytest.mark.slow  # Runs real nodes.
@pytest.mark.parametrize(
    ("failing", "answer", "requests"),
    [
        (range(4), "KeyError: expired", [[1], [2], [3]]),
        (range(4), (ABSTAINS,) * 10, [range(10)]),
        (range(1, 4), "KeyError: expired", [[1], [2], [3]]),
    ],
)
def test_every_node_says_that_the_models_give_no_labels(tmp_path, failing, answer, requests):
    async def scenario(lab: Lab) -> None:
        for number in failing:
            lab.models[number].answer = answer
        for request in requests:
            assert set((await lab.nodes[0].classify(inputs(*request))).labels) == {None}
        await lab.until(lambda: all(one.detector.problems for one in lab.services.values()))
        sentence = "The latest inputs got no label, as too few models gave one."
        assert await health_of(lab, 3) == {"healthy": True, "problems": [sentence]}
        interface = await HttpApi(lab.services[3]).open()
        try:
            assert 'poqi_problem{name="labels"} 1' in await said_at(lab, 3, "/metrics")
        finally:
            await interface.cleanup()
        (told,) = lab.services[3].status().problems
        assert f"the latest {sum(map(len, requests))} inputs" in told
        assert told.endswith("KeyError: expired") == isinstance(answer, str)
        for model in lab.models:
            model.answer = None
        await lab.ask(99)
        await lab.until(lambda: not any(one.detector.problems for one in lab.services.values()))

    run_lab(tmp_path, scenario)


@pytest.mark.slow  # Runs real nodes.
def test_a_node_with_another_certificate_says_so(tmp_path: Path) -> None:
    lab, other = Lab(tmp_path / "lab"), Lab(tmp_path / "other")
    file = lab.folder / "node3" / "tls.pem"
    file.write_bytes((other.folder / "node3" / "tls.pem").read_bytes())

    async def scenario(lab: Lab) -> None:
        lab.start(3)
        await lab.until(lambda: len(lab.services[3].detector.problems) == 2)
        problems = lab.services[3].detector.problems
        assert "tls.pem is not the certificate that cluster.toml has" in problems["certificate"]
        assert "perhaps since it does not know our certificate" in problems["peers"]
        await lab.until(lambda: lab.services[0].detector.problems)
        told = lab.services[0].detector.problems["peers"]
        assert "its certificate is not the one in cluster.toml" in told

    run_lab(tmp_path, scenario, range(3))


@pytest.mark.slow  # Runs real nodes.
def test_a_node_that_others_look_for_at_a_wrong_address_says_so(tmp_path: Path) -> None:
    lab, wrong = Lab(tmp_path / "lab"), f"127.0.0.1:{free_port(1)}"
    for number in range(3):
        cluster = read_cluster(lab.folder / f"node{number}")
        last = structs.replace(cluster.members[3], address=wrong)
        moved = structs.replace(cluster, members=(*cluster.members[:3], last))
        write_cluster(lab.folder / f"node{number}", moved)

    async def scenario(lab: Lab) -> None:
        lab.start(3)
        await lab.until(lambda: lab.services[3].detector.problems)
        problem = lab.services[3].detector.problems["address"]
        assert problem.startswith("nodes 0, 1 and 2 cannot reach this node at 127.0.0.1:")
        await lab.until(lambda: lab.services[0].detector.problems)
        told = lab.services[0].detector.problems["peers"]
        assert told.startswith(f"cannot reach node 3 at {wrong}: Connection refused")

    run_lab(tmp_path, scenario, range(3))


@pytest.mark.slow  # Runs real nodes.
def test_a_removed_node_that_comes_back_ends_with_a_sentence(
    tmp_path: Path, caplog: pytest.LogCaptureFixture
) -> None:
    """Node 3 was replaced while it was away, so the other nodes refuse its connections.

    Node 3 then asks the other nodes over HTTPS, as a client does, whether the members have changed.
    It learns that it is no longer a member, and stops.
    """

    async def scenario(lab: Lab) -> None:
        await lab.kill(3)
        lab.nodes[0].change(NewMember(lab, 3, (0, 1, 2)).change)
        await begun(lab, 1)
        interface = await HttpApi(lab.services[0]).open()
        try:
            lab.start(3)
            await asyncio.wait_for(lab._tasks[3], PATIENCE)
        finally:
            await interface.cleanup()

    with caplog.at_level(logging.WARNING, "poqi.cluster"):
        run_lab(tmp_path, scenario)
    assert "is no longer a member of the cluster; the node has stopped" in caplog.text


@pytest.mark.slow  # Runs real nodes.
@pytest.mark.parametrize("how", ["deleted", "emptied", "replaced"])
def test_a_lost_journal_is_reported_while_the_node_runs(tmp_path: Path, how: str) -> None:
    async def scenario(lab: Lab) -> None:
        journal = lab.folder / "node0" / "journal"
        await lab.ask(1)
        assert "journal" not in problems.problems_of(lab.nodes[0])
        content = journal.read_bytes()
        if how != "emptied":
            journal.unlink()
        if how != "deleted":
            journal.write_bytes(content if how == "replaced" else b"")
        await lab.until(lambda: "journal" in lab.services[0].detector.problems)
        assert "poqi cluster replace" in lab.services[0].status().problems[0]
        assert (await health_of(lab, 0))["problems"] == [
            "Its journal was deleted or overwritten, so it must not be started again."
        ]

    run_lab(tmp_path, scenario)


@pytest.mark.slow  # Runs real nodes.
def test_a_node_is_not_healthy_until_it_has_caught_up(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    async def scenario(lab: Lab) -> None:
        await lab.kill(3)
        for label in range(5):
            await lab.ask(label, label)
        await lab.caught_up()
        with monkeypatch.context() as patch:
            patch.setattr(MissedDecisions, "answer", lambda _: None)  # The proofs are delayed.
            lab.start(3)
            assert not problems.health_of(lab.nodes[3], ())["healthy"]
            interface = await HttpApi(lab.services[3]).open()
            try:
                await lab.connected()
                await lab.until(lambda: "lag" in lab.services[3].detector.problems)
                with pytest.raises(HTTPError) as refusal:
                    await said_at(lab, 3, "/health")
                lag = lab.nodes[0].state.sample
                assert (refusal.value.code, json.load(refusal.value)["lag"]) == (503, lag)
                assert json.loads(await said_at(lab, 3, "/v1/status"))["lag"] == lag
                assert f"poqi_lag {lag}\n" in await said_at(lab, 3, "/metrics")
            finally:
                await interface.cleanup()
        await lab.ask(9)
        await lab.caught_up()
        await lab.until(lambda: not lab.services[3].detector.problems)
        assert await health_of(lab, 3) == {"healthy": True}

    run_lab(tmp_path, scenario)


@pytest.mark.slow  # Runs real nodes.
def test_one_peer_that_claims_to_be_ahead_makes_no_node_unhealthy(tmp_path: Path) -> None:
    async def scenario(lab: Lab) -> None:
        await lab.ask(1)
        await lab.caught_up()
        lab.nodes[1].connections.send(0, packed(KnownSignaturesFrame((), 10**9)))
        await lab.ask(2, at=1)
        await lab.caught_up()
        assert await health_of(lab, 0) == {"healthy": True}

    run_lab(tmp_path, scenario)
