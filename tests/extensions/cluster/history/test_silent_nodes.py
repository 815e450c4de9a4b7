"""Commands do not wait for a silent node, and an audit does not blame a slow one."""

import asyncio
import json
import shutil
import socket
from contextlib import closing
from threading import Event

import pytest

from poqi_cluster.config import host_and_port
from poqi_cluster.errors import ClusterError
from poqi_cluster.history import keeper, reader, replica
from poqi_cluster.history.asking import ask_nodes
from poqi_cluster.history.audit import audit
from poqi_cluster.server.routes import HttpApi
from tests.extensions.cluster.helpers.cluster_world import PATIENCE
from tests.extensions.cluster.helpers.histories import create_single, one_history
from tests.extensions.cluster.helpers.operators import run_with_operators
from tests.soaking import in_soak


@pytest.fixture(autouse=True)
def _quickly(monkeypatch):
    monkeypatch.setattr(keeper, "_SAVE_EVERY", 0.05)
    # A command that waits for the silent node does not end before the test gives up.
    monkeypatch.setattr(reader, "PATIENCE", 2 * PATIENCE)
    monkeypatch.setattr(replica, "PATIENCE", 2 * PATIENCE)


def hold_requests(monkeypatch, is_held):
    """Leave the questions that ``is_held`` selects unanswered, until the result is called."""
    answer = HttpApi._history
    running = set(range(4))

    async def held(api, request):
        if is_held(api._node.folder.number, request.path.rpartition("/")[2]):
            while api._node.folder.number in running:
                await asyncio.sleep(0.05)
        return await answer(api, request)

    monkeypatch.setattr(HttpApi, "_history", held)
    return running.clear


async def answered(operators, path):
    path.write_text(json.dumps(vars(await operators.lab.ask(7))))
    await one_history(operators.lab)
    return lambda *words, **how: asyncio.wait_for(operators.run(*words, **how), PATIENCE)


def test_the_next_node_is_asked_if_one_is_silent_or_wrong():
    over = Event()

    def ask(node):
        if node == "silent":
            over.wait(PATIENCE)
        if node == "wrong":
            raise ClusterError("wrong")
        return node.upper()

    answers = ask_nodes(["silent", "wrong", "right"], ask, lambda found: 0.0, head_start=0.01)
    over.set()
    assert answers.found == {"right": "RIGHT"}
    assert "silent" in answers.silent
    spared = ask_nodes(["right", "spared"], ask, lambda found: 0.0, head_start=PATIENCE)
    assert (spared.found, spared.silent) == ({"right": "RIGHT"}, [])


@pytest.mark.slow  # Runs real nodes.
@pytest.mark.parametrize("frozen", [(1, 3), *in_soak((0,))])
def test_frozen_nodes_are_not_waited_for(tmp_path, capsys, frozen):
    certificate, folder = tmp_path / "7.cert", tmp_path / "lab"

    async def scenario(operators):
        run = await answered(operators, certificate)
        members = operators.lab.nodes[0].folder.cluster.members
        await operators.stop(*frozen)
        await operators.lab.connected()
        for number in frozen:
            shutil.rmtree(folder / f"node{number}")
            ports.append(socket.create_server(host_and_port(members[number].http)))
        assert "is entry 1 of 2" in await run("prove", certificate, "--cluster", folder)
        assert " sample 0 " in await run("history", folder, "--since", "2000-01-01")
        told = await run("audit", folder, "--wait", 2 * PATIENCE, status=3)
        assert told.count("it does not answer, while other nodes do") == len(frozen)
        assert told.count("1 label follows") == 4 - len(frozen)

    ports = []
    try:
        run_with_operators(tmp_path, capsys, scenario)
    finally:
        for port in ports:
            port.close()


@pytest.mark.slow  # Runs real nodes.
@pytest.mark.parametrize("route", ["entries"])
def test_a_node_that_falls_silent_later_is_not_waited_for(tmp_path, capsys, monkeypatch, route):
    certificate, folder = tmp_path / "7.cert", tmp_path / "lab"
    release = hold_requests(monkeypatch, lambda node, asked: (node, asked) == (0, route))

    async def scenario(operators):
        run = await answered(operators, certificate)
        assert "is entry 1 of 2" in await run("prove", certificate, "--cluster", folder)
        assert " sample 0 " in await run("history", folder, "--since", "2000-01-01")
        release()

    run_with_operators(tmp_path, capsys, scenario)


@pytest.mark.slow  # Runs real nodes.
def test_an_audit_waits_for_a_node_that_the_others_hear_from(tmp_path, capsys, monkeypatch):
    first_question = iter([True])
    release = hold_requests(
        monkeypatch, lambda node, asked: node == 3 and next(first_question, False)
    )

    async def scenario(operators):
        run = await answered(operators, tmp_path / "7.cert")
        await operators.lab.connected()
        told = await run("audit", operators.lab.folder, "--wait", PATIENCE)
        assert "up to the last decision" in told
        assert "does not answer" not in told
        release()

    run_with_operators(tmp_path, capsys, scenario)


@pytest.mark.slow
def test_a_node_that_has_decided_since_its_first_answer_gets_a_second_look(tmp_path, capsys):
    create_single(tmp_path)

    async def scenario(operators):
        lab = operators.lab
        with closing(await asyncio.to_thread(reader.HistoryReader, lab.folder)) as opened:
            await lab.ask(1)
            found = await asyncio.to_thread(audit, opened, None, 0, lambda done, total: None, 0)
        assert (found.verdict, found.is_current, found.checked) == ("holds", True, 2)

    run_with_operators(tmp_path, capsys, scenario, nodes=[0])
