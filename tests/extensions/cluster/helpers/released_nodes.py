"""Program that runs nodes of the last release, to test upgrades.

PYTHONPATH must point to the code of the release.  ``released_nodes.py FOLDER PORT`` creates a
cluster in a new folder, and prints the file of its nodes' code.  Then it reads the commands
``start N``, ``stop N`` and ``end`` from the standard input.  The models return the first number of
each input as its label.
"""

import asyncio
import inspect
import sys
from contextlib import suppress
from pathlib import Path

from poqi_cluster.admin.create import create
from poqi_cluster.config import read_node
from poqi_cluster.models.worker import ModelProcess
from poqi_cluster.node.loop import ClusterNode

LAST_RELEASE = "cfdde7f9d"
"""The commit from which a cluster must upgrade node by node."""


class QuickModel(ModelProcess):
    async def start(self):
        """Do nothing, as there is nothing to load."""

    async def classify(self, inputs):
        try:
            return tuple(int(row[0]) for row in inputs)
        except TypeError as error:
            return str(error)


async def serve(folder):
    running = {}
    while (line := await asyncio.to_thread(sys.stdin.readline)).strip() not in ("", "end"):
        command, number = line.split()
        if command == "start":
            listens = asyncio.Event()
            node = ClusterNode(read_node(folder / f"node{number}"), QuickModel(""))
            running[number] = asyncio.create_task(node.run(listens.set))
            await listens.wait()
        else:
            running[number].cancel()
            with suppress(asyncio.CancelledError):
                await running[number]
        print("done", flush=True)


if __name__ == "__main__":
    create(Path(sys.argv[1]), ["127.0.0.1"] * 4, [""] * 4, 1, (), int(sys.argv[2]))
    print(inspect.getfile(ClusterNode), flush=True)
    asyncio.run(serve(Path(sys.argv[1])))
