"""Tests of membership changes under client load and while nodes are down."""

import asyncio
import shutil
import socket
from contextlib import suppress
from functools import partial
from itertools import count
from random import Random

import pytest
from msgspec import json

from poqi_cluster.certificate import CertificateError, verify
from poqi_cluster.config import host_and_port, read_cluster
from poqi_cluster.errors import ClusterError
from poqi_cluster.membership.changes import (
    TooFewAfterwardsError,
    TooFewError,
    next_cluster,
    propose_change,
    read_change,
)
from poqi_cluster.membership.epochs import apply_changes, cluster_of, read_epochs
from poqi_cluster.membership.keys import new_node, write_next_keys
from poqi_cluster.node.loop import ClusterNode
from poqi_cluster.server.service import Service
from tests.extensions.cluster.helpers.cluster_world import Lab, check_journals, inputs, run_lab
from tests.extensions.cluster.helpers.new_members import NewMember, begun
from tests.soaking import in_soak


@pytest.mark.slow  # Runs real nodes.
def test_a_node_whose_disk_is_gone_is_replaced_while_clients_ask(tmp_path):
    answers = {}

    async def scenario(lab):
        async def ask(client):
            for number in range(30):
                answers[client, number] = await lab.ask(client, number, at=client % 2)

        await lab.kill(2)
        new = NewMember(lab, 2, (0, 1, 3))
        clients = [asyncio.create_task(ask(client)) for client in range(4)]
        await lab.until(lambda: len(answers) > 20)
        lab.nodes[0].change(new.change)
        await begun(lab, 1)
        new.start()
        await asyncio.gather(*clients)
        await lab.caught_up()
        answers[9, 9] = await lab.ask(9, 9, at=2)

    lab = run_lab(tmp_path, scenario)
    apply_changes(lab, read_epochs(lab / "node1").since(0))
    assert {answer.epoch for answer in answers.values()} == {0, 1}
    for labels, answer in answers.items():
        verify(cluster_of(lab, answer.epoch), vars(answer), inputs(*labels))
        with pytest.raises(CertificateError, match="only the nodes of epoch"):
            verify(cluster_of(lab, 1 - answer.epoch), vars(answer), inputs(*labels))
    check_journals(lab)


@pytest.mark.slow  # Runs real nodes.
@pytest.mark.parametrize("killed", [(1,), (0, 1, 2, 3)])
def test_nodes_that_are_killed_between_two_epochs_get_to_the_next(tmp_path, monkeypatch, killed):
    """All nodes stop after deciding a membership change, but before they have stored its proof.

    A power failure can cause this.
    """

    async def scenario(lab):
        new = NewMember(lab, 4, (0, 1, 2))
        for number in killed:
            monkeypatch.setattr(lab.nodes[number], "end_epoch", lambda proof: None)
        lab.nodes[0].change(new.change)
        await lab.until(lambda: all(lab.nodes[number]._core.change_decision for number in killed))
        await lab.kill(*killed)
        assert {read_cluster(lab.folder / f"node{number}").epoch for number in killed} == {0}
        lab.start(*killed)
        await begun(lab, 1)
        new.start()
        await lab.connected()
        await asyncio.gather(*(lab.ask(number, at=number) for number in range(5)))

    check_journals(run_lab(tmp_path, scenario))


@pytest.mark.slow  # Runs real nodes.
def test_a_node_that_was_away_while_members_changed_believes_the_proof(tmp_path):
    async def scenario(lab):
        await lab.ask(1)
        await lab.kill(3)
        for epoch, approving in (1, (0, 1, 2)), (2, (0, 1, 2, 4)):
            new = NewMember(lab, 4, approving)
            lab.nodes[1].change(new.change)
            await begun(lab, epoch, 0, 1, 2)
            if epoch == 2:
                await lab.kill(4)
            new.start()
            await lab.ask(epoch, at=4)
        lab.start(3)
        await begun(lab, 2)
        await lab.caught_up()
        await lab.ask(9, at=3)

    check_journals(run_lab(tmp_path, scenario))


@pytest.mark.slow  # Runs real nodes.
def test_the_old_keys_of_a_replaced_node_count_for_nothing(tmp_path):
    """Somebody starts the replaced node from an old copy of its folder.

    The other nodes refuse its connections.
    """

    async def scenario(lab):
        await lab.kill(2)
        shutil.copytree(lab.folder / "node2", tmp_path / "copy")
        new = NewMember(lab, 2, (0, 1, 3))
        lab.nodes[0].change(new.change)
        await begun(lab, 1)
        new.start()
        lab.start(4, folder=tmp_path / "copy")
        await lab.until(lambda: len(lab.nodes[2].connections.connected) == 3)
        for number in range(8):
            await lab.ask(number, at=number % 4)
        assert lab.nodes[4].connections.connected == set()
        assert lab.nodes[4].state.sample == 0

    check_journals(run_lab(tmp_path, scenario))


@pytest.mark.slow  # Runs real nodes.
def test_a_member_that_leaves_tells_the_others_first(tmp_path, monkeypatch):
    """Node 0 leaves the cluster, and sends the proof of this change to nodes 2 and 3.

    They have missed the decision, and cannot get the proof from node 1, which is faulty.
    """

    async def scenario(lab):
        cluster = read_cluster(lab.folder)
        change = propose_change(cluster, cluster.members[1:], 0)
        for number in range(4):
            change = change.approved(cluster, number, lab.nodes[number].folder.key)
        monkeypatch.setattr(lab.nodes[1], "end_epoch", lambda links: None)
        for number in (2, 3):
            take = lab.nodes[number]._handle_message
            monkeypatch.setattr(lab.nodes[number], "_handle_message", partial(unless_decided, take))
        lab.nodes[0].change(json.encode(change))
        await begun(lab, 1, 2, 3)

    run_lab(tmp_path, scenario)


@pytest.mark.slow  # Runs real nodes.
def test_a_node_that_knows_nobody_any_more_needs_two_files_of_another(tmp_path):
    """All other nodes got new keys while node 3 was away, so it cannot connect to them.

    Copying ``cluster.toml`` and ``epochs.json`` from another node lets it reconnect.
    """

    async def scenario(lab):
        await lab.kill(3)
        cluster, members = read_cluster(lab.folder), []
        for number in range(3):
            host, port = host_and_port(cluster.members[number].address)
            node = new_node(cluster.name, number, host, port, "", "token")
            write_next_keys(lab.folder / f"node{number}", node)
            members.append(node.member)
        change = propose_change(cluster, [*members, cluster.members[3]], 1)
        for number in range(3):
            change = change.approved(cluster, number, lab.nodes[number].folder.key)
        lab.nodes[0].change(json.encode(change))
        await begun(lab, 1)
        await lab.ask(1)
        for file in "cluster.toml", "epochs.json":
            shutil.copy(lab.folder / "node0" / file, lab.folder / "node3")
        lab.start(3)
        await lab.connected()
        await lab.ask(2, at=3)

    check_journals(run_lab(tmp_path, scenario))


def unless_decided(take, sender, frame):
    if frame.kind not in ("EvidenceCommit", "DecisionProof"):
        take(sender, frame)


@pytest.mark.slow  # Runs real nodes.
def test_of_two_changes_at_once_the_first_counts(tmp_path):
    async def scenario(lab):
        changes = [NewMember(lab, 4, (0, 1, 2)).change for _ in range(2)]
        for change in changes:
            lab.nodes[0].change(change)
        await begun(lab, 1)
        await lab.connected()
        (cluster,) = {node.folder.cluster for node in lab.nodes.values()}
        assert cluster == next_cluster(read_epochs(lab.folder).first, read_change(changes[0]))
        await lab.ask(1)
        assert lab.nodes[0].folder.cluster == cluster

    run_lab(tmp_path, scenario)


@pytest.mark.slow  # Runs real nodes.
def test_a_change_that_too_few_have_approved_is_refused(tmp_path):
    async def scenario(lab):
        new = NewMember(lab, 2, (0, 1))
        with pytest.raises(ClusterError, match="2 of 4 nodes have approved the change; it needs 3"):
            lab.nodes[0].change(new.change)

    run_lab(tmp_path, scenario)


@pytest.mark.slow  # Runs real nodes.
@pytest.mark.parametrize("changes", [2, *in_soak(25)])
def test_no_answer_is_lost_while_nodes_are_replaced_and_killed(tmp_path, changes):
    """In each change, one node is replaced, and another one is killed at a random moment."""
    answers = {}

    async def scenario(lab):
        random, going = Random(changes), True

        async def ask(client):
            for number in count():
                labels, patience = (client, number % 250, number // 250), 1
                while labels not in answers:
                    if not going:
                        return
                    patience *= 2  # Back off, as the machine can be busy.
                    asked = lab.nodes[random.choice(list(lab.nodes))].classify(inputs(*labels))
                    with suppress(TimeoutError):  # If the node was killed, ask another one.
                        answers[labels] = await asyncio.wait_for(asyncio.shield(asked), patience)

        clients = [asyncio.create_task(ask(client)) for client in range(4)]
        for epoch in range(1, changes + 1):
            lost, *others = random.sample(range(4), 4)
            await lab.kill(lost)
            new = NewMember(lab, lost, others)
            lab.nodes[others[0]].change(new.change)
            await asyncio.sleep(random.uniform(0, 0.3))
            await lab.kill(others[1])
            await asyncio.sleep(random.uniform(0, 0.1))
            lab.start(others[1])
            await begun(lab, epoch)
            new.start(others[0])
            await lab.connected()
            await lab.until(
                lambda epoch=epoch: any(answer.epoch == epoch for answer in answers.values())
            )
        going = False
        await asyncio.gather(*clients)
        await lab.caught_up()

    lab = run_lab(tmp_path, scenario)
    check_journals(lab)
    apply_changes(lab, read_epochs(lab / "node1").since(0))
    assert {answer.epoch for answer in answers.values()} == {*range(changes + 1)}
    for labels, answer in answers.items():
        assert answer.labels == labels
        verify(cluster_of(lab, answer.epoch), vars(answer), inputs(*labels))


def test_a_node_just_stops_if_its_folder_was_put_aside_when_it_left(tmp_path, monkeypatch):
    lab = Lab(tmp_path / "lab")
    folder = lab.folder / "node3"
    service = Service(folder, lab.models[3])

    async def leave(node, ready):
        folder.rename(tmp_path / "replaced")
        return ()

    monkeypatch.setattr(ClusterNode, "run", leave)
    asyncio.run(service.run())
    (tmp_path / "replaced").rename(folder)
    (folder / "cluster.toml").write_text("nonsense")
    monkeypatch.setattr(ClusterNode, "run", lambda node, ready: asyncio.sleep(0, ()))
    with pytest.raises(ClusterError, match="cannot be used"):
        asyncio.run(service.run())


@pytest.mark.slow  # Runs real nodes.
def test_a_node_refuses_a_change_after_which_too_few_would_run(tmp_path):
    async def scenario(lab):
        await lab.kill(3)
        new = NewMember(lab, 4, (0, 1, 2))
        with pytest.raises(
            TooFewAfterwardsError,
            match="4 of 5 nodes would be needed to decide anything, but only 3",
        ):
            await lab.nodes[0].propose(new.change)
        assert not lab.nodes[1]._core.changes
        with socket.create_server(host_and_port(new.node.member.address)):
            await lab.nodes[0].propose(new.change)
            await begun(lab, 1)
        new.start()
        await lab.connected()
        await lab.ask(1, at=4)
        await lab.kill(1, 2)
        with pytest.raises(TooFewError, match="2 of 5 nodes are running and ready"):
            await lab.nodes[0].propose(NewMember(lab, 3, (0, 1, 2, 4)).change)

    run_lab(tmp_path, scenario)
