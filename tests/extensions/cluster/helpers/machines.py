"""The machine of an honest node in a simulated cluster: what its disk keeps when it crashes."""

import asyncio
import os

from poqi_cluster.storage.journal import JOURNAL, UNUSED_JOURNAL
from tests.extensions.cluster.helpers.simulated_cluster import on_machine

_SECTOR, _LEAST_ZEROS = 512, 72
"""Bytes that a disk loses together, and the fewest that a journal takes for lost, not damaged."""


class Machine:
    """Runs the node ``number``, and crashes it.

    Attributes:
        ended: a future that is done once the present process has crashed or was stopped.
        states: the protocol states in which the node may resume: the one in which it last sent a
            signature, and all later ones.  Each comes with its epoch.
    """

    def __init__(self, lab, number):
        self._lab, self.number = lab, number
        self._folder = lab.folder / f"node{number}"
        self.ended = asyncio.get_running_loop().create_future()
        self.states = []
        self._flushed = {}
        """Inode -> the number of the file's bytes that a power failure would leave."""

    @property
    def is_up(self):
        return not self.ended.done()

    @property
    def node(self):
        return self._lab.services[self.number].node

    def note_flush(self, descriptor):
        """Note that a file is on the disk."""
        status = os.fstat(descriptor)
        self._flushed[status.st_ino] = status.st_size

    def _safe_bytes(self, file):
        status = file.stat()
        return min(self._flushed.get(status.st_ino, 0), status.st_size)

    @property
    def has_flushed_journal(self):
        """Whether a power failure would leave the whole journal."""
        status = (self._folder / JOURNAL).stat()
        return self._flushed.get(status.st_ino) == status.st_size

    def crash(self, random, *, loses_power):
        """End the node in the middle of its code; return a coroutine that clears it away.

        The node's code runs on for a moment, so the caller must ignore it while the machine is not
        up.  The coroutine puts back the files as they are now.
        """
        self.ended.set_result(None)
        # SQLite makes its shared memory anew, and flushes its other files itself.
        files = [file for file in self._folder.iterdir() if not file.name.endswith("-shm")]
        contents = {file: file.read_bytes() for file in files}
        safe = {file: self._safe_bytes(file) for file in files if file.name.startswith(JOURNAL)}
        for file in sorted(safe) if loses_power else ():
            if contents[file] != UNUSED_JOURNAL:
                contents[file] = _torn(contents[file], safe[file], random)
            safe[file] = len(contents[file])
        return self._put_back(contents, safe)

    async def _put_back(self, contents, safe):
        await self._lab.kill(self.number)
        for file in set(self._folder.iterdir()) - contents.keys():
            file.unlink()
        for file, content in contents.items():
            file.write_bytes(content)
        self._flushed = {file.stat().st_ino: size for file, size in safe.items()}

    def start(self):
        """Start the node after a crash."""
        self.ended = asyncio.get_running_loop().create_future()
        try:
            on_machine(self.number, self._lab.start, self.number)
        except BaseException:
            self.ended.set_result(None)
            raise


def _torn(content, safe, random):
    """Return what a power failure leaves of a file whose first ``safe`` bytes were flushed."""
    # Sizes depend on the keys, which the seed does not give, so always draw the same way.
    share, way = random.choice([0, random.random(), random.random()]), random.randrange(3)
    end = safe + int(share * (len(content) - safe))
    lost = len(content) - end
    if way == 0 or lost < _LEAST_ZEROS:
        return content[:end]
    zeros = lost if way == 1 else min(lost, _SECTOR)
    return content[:end] + bytes(zeros) + content[end + zeros :]
