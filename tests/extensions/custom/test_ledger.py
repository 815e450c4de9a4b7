"""Honest nodes keep one history, and no rule of ``poqi_cluster.history.ledger`` can be left out.

The checker runs the code of the rules, and TLC the module ``Ledger``; both must find the same.
"""

import json

import pytest

from poqi_checker.budget import Budget
from poqi_checker.engine.plain_search import Interleavings
from poqi_checker.engine.search import Search
from poqi_checker.engine.transition_table import Tables
from poqi_checker.model import Model
from poqi_cluster.history import ledger
from poqi_custom.membership import PROPERTIES, member_changes
from tests.extensions.custom.helpers.ledgers import LedgerProperties, Ledgers, RecordingMembers
from tests.soaking import in_soak, scaled
from tests.spec.helpers import tlc
from tests.spec.helpers.tla_value import entries, field, parsed

needs_tlc = pytest.mark.skipif(bool(tlc.missing()), reason=tlc.missing())
RECORD_OF, TAKEN = ledger.record_of, ledger.taken


def same_leaves(change):
    model = Model(RecordingMembers(change), PROPERTIES).only(["evidence-agreement"])
    return model.check("reduced").verdict.value


def verdicts(recovers, *asked):
    system = Ledgers(recovers=recovers)
    found = Model(system, LedgerProperties(system, *asked)).check("reduced")
    return {result.name: result.verdict.value for result in found.results}


@pytest.mark.slow  # Runs a search.
@pytest.mark.parametrize("recovers", [True, *in_soak(False)])
def test_heads_extend_each_other_and_every_gap_is_filled(recovers):
    assert verdicts(recovers) == dict.fromkeys(("append-only", "complete", "available"), "holds")


@pytest.mark.slow
@pytest.mark.parametrize(
    "changes",
    [
        member_changes(2, 0, (0, None), ballots=2),
        *in_soak(
            member_changes(3, 0, (0, 1, None), ballots=2),
            member_changes(4, 1, (0, 1, 2, None), byzantine=(3,)),
        ),
    ],
)
def test_nodes_make_the_same_leaves_across_ballots_and_a_membership_change(changes):
    assert same_leaves(*changes) == "holds"


@pytest.mark.parametrize(("part", "ballots"), [("signers", 1), *in_soak(("ballot", 2))])
def test_leaves_would_differ_with_the_signers_or_the_ballot_of_the_commits(
    monkeypatch, part, ballots
):
    monkeypatch.setattr(
        ledger, "record_of", lambda config, proof: (RECORD_OF(config, proof), getattr(proof, part))
    )
    assert same_leaves(*member_changes(3, 0, (0, 1, None), ballots=ballots)) == "violated"


ABLATIONS = {
    "gap": ("follows", lambda end, leaf: (leaf.epoch, leaf.following) > end[2:], "append-only"),
    "signatures": ("is_vouched", lambda faults, signers: len(signers) >= faults, "append-only"),
    "origin": ("origin_after", lambda origin, unused, is_agreed: origin, "append-only"),
    "commits": ("taken", lambda *given: TAKEN(*given) if given[-1].head else [], "available"),
}
"""Name in the specification -> (rule, what replaces it, the property that must then fail)."""


@pytest.mark.slow  # Runs a search.
@pytest.mark.parametrize("name", ["gap", "signatures", "origin", "commits"])
def test_the_checker_finds_what_breaks_without_a_rule(monkeypatch, name):
    rule, replacement, broken = ABLATIONS[name]
    monkeypatch.setattr(ledger, rule, replacement)
    assert verdicts(name == "origin", [broken]) == {broken: "violated"}


def specification(recovers, ablation, *invariants, definitions=""):
    constants = {"Recovers": str(recovers).upper(), "Ablation": f'"{ablation}"'}
    statements = ["INIT Init", "NEXT Next", *(f"INVARIANT {name}" for name in invariants)]
    return tlc.Model("Ledger, TLC", constants, statements, definitions)


@pytest.mark.slow  # Runs TLC.
@needs_tlc
@pytest.mark.parametrize("name", scaled(ci=["signers"], soak=["signers", *ABLATIONS]))
def test_tlc_finds_what_breaks_without_a_rule(tmp_path, name):
    broken = "Available" if name == "commits" else "AppendOnly"
    assert tlc.run(specification(name == "origin", name, broken), tmp_path).violated == broken


def states_of_the_code(recovers):
    system = Ledgers(recovers=recovers)
    tables = Tables(system)
    network = Interleavings(tables, LedgerProperties(system))
    search = Search(network)
    assert search.explore(Budget(), {}).complete
    places = list(zip(tables.processes, network.processes.automata, strict=True))
    for state in search.costs:
        nodes = (
            table.states.values[automaton.locals.values[local].state]
            for (table, automaton), local in zip(places, state, strict=True)
        )
        yield tuple(
            (epoch, sample, end.origin, sum(end.tree.peaks, ()), len(held), has_crashed)
            for epoch, sample, end, held, has_crashed in nodes
        )


def node_of_the_specification(node):
    epoch, sample, origin, leaves, held, has_crashed = (
        field(node, name) for name in ("epoch", "sample", "origin", "entries", "held", "crashed")
    )
    names = tuple(field(leaf, "name") for leaf in leaves)
    return epoch, sample, origin, names, len(held), has_crashed


@pytest.mark.slow  # Runs TLC.
@needs_tlc
@pytest.mark.parametrize("recovers", [True, *in_soak(False)])
def test_the_code_and_the_specification_reach_the_same_states(tmp_path, recovers):
    printed = 'Printed == PrintT("nodes " \\o ToString(node))'
    invariants = "AppendOnly", "Complete", "Available", "Printed"
    checked = tlc.run(specification(recovers, "none", *invariants, definitions=printed), tmp_path)
    assert "No error has been found" in checked.printed
    lines = {line for line in checked.printed.splitlines() if line.startswith('"nodes ')}
    states = (parsed(json.loads(line).removeprefix("nodes ")) for line in lines)
    specified = {
        tuple(node_of_the_specification(node) for _, node in sorted(entries(state).items()))
        for state in states
    }
    assert len(specified) > 1000
    assert set(states_of_the_code(recovers)) == specified
