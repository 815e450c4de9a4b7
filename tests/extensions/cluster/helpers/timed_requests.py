"""Requests to a simulated cluster of four nodes, and a node 3 with one chosen fault."""

import asyncio
import time
from itertools import count
from random import Random

import numpy as np
from msgspec import json

from poqi_cluster.network import wire
from poqi_cluster.network.wire import unpacked
from poqi_core.messages.message_types import SignedPrediction
from poqi_core.messages.prediction import ABSTAINS
from tests.extensions.cluster.helpers.faulty_member import FaultyMember, Habit, kind_of

REQUESTS, HONEST = ("ForwardedFrame", "AwaitedFrame"), (0, 1, 2)


class FaultyPeer(FaultyMember):
    """Node 3, which withholds its frames of some ``kinds`` from some ``peers``.

    Attributes:
        unlabelled: the frames in which an honest node has abstained, or has signed "undecided".
    """

    def __init__(self, lab, kinds=(), peers=HONEST):
        super().__init__(lab, 3, Random(0))
        self.habits, self.unlabelled = dict.fromkeys(kinds, Habit("withholds", peers)), []
        lab.network.tamper = self._on_frame

    def _on_frame(self, sender, peer, data):
        if sender == 3:
            return self.tamper(peer, data)
        frame = unpacked(data)
        if kind_of(frame) == "SignedPrediction":
            labels = json.decode(frame.message, type=SignedPrediction).label.labels
            self.unlabelled += [frame] * (ABSTAINS in labels)
        elif isinstance(frame, wire.AnswerFrame):
            self.unlabelled += [frame for _, labels in frame.answers if None in labels]
        return [data]


_NUMBERS = count()


def new_input(label, numbers=2):
    shown = np.full((1, numbers), next(_NUMBERS))
    shown[0, 0] = label
    return shown


async def seconds_to_answer(lab, label, at, shown=None):
    began = time.monotonic()
    asked = lab.nodes[at].classify(new_input(label) if shown is None else shown)
    certificate = await asyncio.wait_for(asked, 200)
    assert certificate.labels == (label,)
    return time.monotonic() - began


async def with_models(lab, *seconds):
    for model, one in zip(lab.models, seconds, strict=False):
        model.seconds = one
    await seconds_to_answer(lab, 0, at=0)


async def until_turn_of(lab, leader):
    await lab.caught_up()
    while lab.nodes[1].state.sample % 4 != leader:
        await seconds_to_answer(lab, 0, at=1)
        await lab.caught_up()
