"""Operators who run ``poqi cluster`` commands while nodes run in the same process."""

import asyncio
import shutil

import pytest

from poqi.main import main
from poqi_cluster.admin.create import create
from poqi_cluster.admin.supervisor import update_members
from poqi_cluster.client import readiness
from poqi_cluster.config import read_node_file
from poqi_cluster.server.routes import HttpApi
from tests.extensions.cluster.helpers.cluster_world import PATIENCE, free_port, inputs, run_lab


class Operators:
    """Operators who run ``poqi cluster`` commands for the nodes of the cluster ``lab``."""

    def __init__(self, lab, capsys):
        self.lab, self._capsys = lab, capsys
        self._interfaces = {}

    async def open(self, *numbers):
        """Let these nodes answer clients and commands over HTTPS.

        Call this again after a node's keys have changed, so that it serves with the new keys.
        """
        for number in numbers:
            await self.close(number)
            interface = HttpApi(self.lab.services[number])
            self._interfaces[number] = await interface.open()

    async def close(self, *numbers):
        for number in numbers:
            if number in self._interfaces:
                await self._interfaces.pop(number).cleanup()

    async def run(self, *words, status=0):
        """Run ``poqi cluster`` with the arguments ``words``, and return what it prints.

        A command that is expected to succeed gets a long timeout for the nodes to connect, as the
        machine can be busy.  Any other command gets half a second.

        Args:
            words: the arguments, such as ``"remove", folder, 3``.
            status: the exit status that the command must have; None for any.
        """
        with pytest.MonkeyPatch.context() as patch:
            patch.setattr(readiness, "_CONNECTING", PATIENCE if status == 0 else 0.5)
            ended = await asyncio.to_thread(main, ["cluster", *map(str, words)])
        assert status in (ended, None)
        said = self._capsys.readouterr()
        return said.out + said.err

    async def delete_node(self, number):
        """Stop a node, and delete its folder."""
        await self.lab.kill(number)
        await self.close(number)
        shutil.rmtree(self.lab.folder / f"node{number}")

    async def start(self, folder, number):
        await asyncio.to_thread(update_members, folder)
        self.lab.start(number, folder=folder)
        await self.open(number)

    async def stop(self, *numbers):
        await self.close(*numbers)
        await self.lab.kill(*numbers)

    def machine(self, number):
        """Return the folder from which a node runs in :func:`run_on_machines`."""
        return self.lab.folder.with_name(f"machine{number}") / f"node{number}"

    async def start_on_machine(self, number):
        """Start a node on its machine, after copying its folder there if it has none."""
        if not self.machine(number).exists():
            shutil.copytree(self.lab.folder / f"node{number}", self.machine(number))
        self.lab.models[number].name = read_node_file(self.machine(number)).model
        await self.start(self.machine(number), number)

    async def classify(self, client, label):
        answer = await asyncio.to_thread(client.classify, inputs(label))
        assert answer.labels == (label,)


def run_with_operators(tmp_path, capsys, scenario, nodes=range(4)):
    """Start a cluster, call ``scenario`` with its :class:`Operators`, and return its folder."""

    async def with_operators(lab):
        operators = Operators(lab, capsys)
        await operators.open(*nodes)
        try:
            await scenario(operators)
        finally:
            await operators.close(*range(9))

    return run_lab(tmp_path, with_operators, nodes)


def run_on_machines(tmp_path, capsys, scenario):
    """Run ``scenario`` with four nodes, each with its own address, model and copy of its folder.

    The folders in ``lab`` never run.  If ``lab`` exists, the nodes' own folders must exist, too.
    """

    async def on_machines(operators):
        for number in range(4):
            await operators.start_on_machine(number)
        await operators.lab.connected()
        await scenario(operators)

    if not (tmp_path / "lab").exists():
        hosts = [f"127.0.0.{number}" for number in range(1, 5)]
        create(tmp_path / "lab", hosts, [f"models:m{one}" for one in range(4)], 1, (), free_port(2))
    return run_with_operators(tmp_path, capsys, on_machines, nodes=())
