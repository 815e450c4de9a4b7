"""Search rules that read a field of a message, without the random runs that come before a search.

A process of its own calls :func:`main`, to try the added fields of a copy of the core.
"""

import json
import re
import sys
from dataclasses import replace

import pytest

from poqi_checker.budget import Limits
from poqi_checker.poqi_protocol.planner.common_order import by_ordered_search
from poqi_checker.poqi_protocol.planner.searches import (
    by_all_nodes,
    by_evidence,
    by_plain_search_in_rounds,
)
from poqi_checker.poqi_protocol.results.cache import notice_edits
from poqi_common.public_calls import public_call
from poqi_core.protocols import broadcast, hardened, published
from poqi_core.readings import HARDENED, SYNCHRONOUS
from poqi_traces import record, write
from poqi_traces.itf.file import from_text
from tests.checker.helpers.edited_functions import edit
from tests.checker.helpers.partial_answers import asked, begun

SMALL = {"nodes": 3, "case": "AB?", "views": 1}

SEARCHES = {
    "plain": (by_plain_search_in_rounds, asked(**SMALL, network="rounds", engine="plain")),
    "unanimous": (by_plain_search_in_rounds, asked(nodes=3, case="AA?", views=1, network="rounds")),
    "abstract": (
        by_plain_search_in_rounds,
        asked(**SMALL, network="rounds", abstract=("rewards",)),
    ),
    "reduced": (by_all_nodes, asked(**SMALL, engine="reduced")),
    "rounds": (by_all_nodes, asked(**SMALL, network="rounds", engine="reduced")),
    "ordered": (by_ordered_search, asked(**SMALL, network="ordered")),
    "hardened": (by_all_nodes, asked(readings=HARDENED, nodes=3, case="AA?", ballots=1)),
    "evidence": (by_evidence, asked(readings=HARDENED, nodes=3, case="AA?", ballots=1)),
    "synchronous": (
        by_all_nodes,
        asked(readings=SYNCHRONOUS, nodes=3, case="AB?", network="rounds", adversary_labels=1),
    ),
}

IN_VIEWS = "plain", "abstract", "reduced", "rounds", "ordered"
"""The searches of all nodes for the published protocol."""


@public_call()
def search(name: str, limits: Limits | None = None, **options):
    """Return the result of the search ``name``, for a question with these ``options``."""
    method, question = SEARCHES[name]
    notice_edits()
    question = replace(question, **options)
    answer = begun(question, **({} if limits is None else vars(limits)))
    method(answer, question)
    return answer.result_of(question.properties[0])


def decide_if(monkeypatch, condition: str) -> None:
    """Let a node decide its own label on a commit, under ``condition``; that breaks agreement."""
    old = "    readings, log = node.config.readings, node.log\n"
    new = (
        f"    if node.label is not None and ({condition}):\n"
        "        node.applies(Clause.CONSENSUS)\n"
        "        return _decide(node, node.label)\n"
    )
    edit(monkeypatch, published, "on_commit", old, old + new)


def settle_if(monkeypatch, name: str, condition: str) -> None:
    """Let a node of a repaired protocol settle on a label of its own, under ``condition``."""
    module, kinds = (
        (broadcast, "Relay") if name == "synchronous" else (hardened, "EVIDENCE_MESSAGES")
    )
    old = f"    assert isinstance(message, {kinds})\n"
    new = (
        f"    if node.state.prediction is not None and ({condition}):\n"
        "        own = [SignedPrediction(one, 0, node.id) for one in range(node.config.nodes)]\n"
        "        return settle(node, tuple(own))\n"
    )
    edit(monkeypatch, module, "on_message", old, old + new)


def try_condition(name: str, condition: str) -> str:
    """Return the reason of the verdict, or else the verdict; a violating run must be storable."""
    with pytest.MonkeyPatch.context() as patch:
        if SEARCHES[name][1].config.uses_evidence:
            settle_if(patch, name, condition)
        else:
            decide_if(patch, condition)
        result = search(name)
        if result.run is not None:
            trace = record(result.run, SEARCHES[name][1].properties[0])
            assert from_text(write(trace)).run == trace.run
        reason = re.sub(r" in [^(]+, line \d+\)", " in its line)", result.reason or "")
        return result.verdict.value if result else reason or result.verdict.value


def main() -> None:
    """Print the answers to the trials in the first argument, a list in JSON."""
    print(json.dumps([try_condition(*trial) for trial in json.loads(sys.argv[1])]))
