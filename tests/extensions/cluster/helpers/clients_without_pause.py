"""Clients that continuously send requests to a cluster of real processes."""

import sys
import threading
import time
from itertools import count

import numpy as np

from poqi.client import Cluster

POQI = [sys.executable, "-m", "poqi", "cluster"]


class Clients:
    """Four clients that send requests continuously; each must get a correct answer."""

    def __init__(self, folder, pause=0.0):
        """Prepare clients that wait ``pause`` seconds before each request."""
        self._pause = pause
        self.folder, self.answers, self.problems = folder, [], []
        self._going = True
        self._threads = [threading.Thread(target=self._ask, args=(one,)) for one in range(4)]

    def _ask(self, client):
        cluster = Cluster(self.folder)
        for number in count():
            if not self._going:
                return
            time.sleep(self._pause)
            shown = np.array([[client, number % 250, number // 250]], np.uint8)
            try:
                answer = cluster.classify(shown)
                assert answer.labels == (client,)
                self.answers.append((shown, answer.document))
            except Exception as error:
                self.problems.append(error)

    def __enter__(self):
        for thread in self._threads:
            thread.start()
        return self

    def __exit__(self, *failure):
        self._going = False
        for thread in self._threads:
            thread.join()
