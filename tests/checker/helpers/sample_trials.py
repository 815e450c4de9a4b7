"""Compare ``--abstract sample`` with the exact search of two and three samples, on written edits.

The rules are those of ``docs/guide/repair.patch``, which must be applied.  Here a sample ends after
one view, so that the exact search ends beside a liar, too::

    python -m tests.checker.helpers.sample_trials SEED EDITS PATTERN...
"""

import inspect
import json
import sys
from collections.abc import Iterator
from contextlib import suppress
from dataclasses import replace
from random import Random
from textwrap import indent

import pytest

from poqi_checker.budget import Budget
from poqi_checker.instance import Instance
from poqi_checker.poqi_protocol.abstraction.engine import AbstractEngine
from poqi_checker.poqi_protocol.results.verdicts import Status
from poqi_checker.question import OF_ANY_SAMPLE, properties_named
from poqi_core.history import Facet
from poqi_core.protocols import published
from poqi_core.readings import PAPER
from poqi_core.runs.faults_and_networks import SILENCE
from tests.checker.helpers.edit_trials import list_violated
from tests.checker.helpers.edited_functions import edit
from tests.checker.helpers.partial_answers import asked
from tests.checker.helpers.round_sets import TooLargeError, reach_by_round_sets
from tests.checker.helpers.written_edits import KINDS, Change, Site, applied, write_edits

READINGS = replace(PAPER, timeout="vote", own_vote="returned", conflict_after=1)
FUNCTIONS = "propose_if_primary", "on_preprepare", "on_prediction", "on_prepare", "on_commit"
"""The rules that every run takes, and which the patch has rewritten."""

LATER = (
    "node.state.sample >= {}",
    "node.state.view >= 4 * {}",
    "node.state.rewards[0] > {}",
    "max(node.state.rewards) > {}",
)
"""Conditions that are false in the first sample until a node decides, with 1 or 2 in them."""

WORK = 400_000


def differ_later(site: Site) -> Iterator[Change]:
    """Behave otherwise from a drawn sample, view or reward on."""
    changes = [change for kind in KINDS.values() for change in kind(site)]
    if site.text.startswith(("node.send(", "node.emit(")):
        changes += [Change("pass"), Change(f"label = label + (node.id == 1)\n{site.text}")]
    for number, change in enumerate(changes if site.has_node else []):
        random = Random(f"{site.text} {number}")
        condition = random.choice(LATER).format(random.choice((1, 2)))
        branches = (indent(code, "    ") for code in (change.code, site.text))
        yield Change("if {}:\n{}\nelse:\n{}".format(condition, *branches), f"{number} {condition}")


def build_case(pattern: str, samples: int) -> Instance:
    """Return the case in which each sample has ``pattern``; with ``-``, that node is silent."""
    options = {"fault": SILENCE} if "-" in pattern else {"adversary_labels": 2}
    rows = ",".join([pattern.replace("-", "?")] * samples)
    return next(
        asked("agreement", READINGS, case=rows, network="rounds", views=4, **options).instances()
    )


def compare(pattern: str) -> dict[str, object]:
    """Return what holds by induction, and what the exact search finds violated, by samples."""
    case = build_case(pattern, 1)
    engine = AbstractEngine(("heard", "sample"), [case])
    found = engine.answer(case, properties_named(OF_ANY_SAMPLE), Budget()).findings
    holding = [name for name, one in found.items() if one in (Status.HOLDS, Status.VACUOUS)]
    violated = {}
    for samples in 1, 2, 3:
        case = build_case(pattern, samples)
        with suppress(TooLargeError):
            reached = reach_by_round_sets(case, Facet.HISTORY | Facet.CONFLICTS, most=WORK)
            names = {entry.name for entry in list_violated(case, reached)}
            violated[samples] = sorted(names.intersection(OF_ANY_SAMPLE))
    return {"pattern": pattern, "holding": holding, "violated": violated}


def main(seed: str, count: str, *patterns: str) -> None:
    """Print a line for the unedited rules, and for ``count`` edits each of the two sorts."""
    source, random = inspect.getsource(published), Random(seed)
    old = "state.sample + 1, state.view + 1"
    edit(pytest.MonkeyPatch(), published, "on_time_out", old, "state.sample + 1, state.view + 4")
    for pattern in patterns:
        print(json.dumps({"edit": None, **compare(pattern)}), flush=True)
    for kinds in KINDS, {"later": differ_later}:
        edits = [one for one in write_edits(source, kinds=kinds) if one.function in FUNCTIONS]
        for one in random.sample(edits, min(int(count), len(edits))):
            with applied(one), suppress(UnboundLocalError):  # An edit has used a name too early.
                print(
                    json.dumps({"edit": one.name, **compare(random.choice(patterns))}), flush=True
                )


if __name__ == "__main__":
    main(*sys.argv[1:])
