"""The fields of ``poqi evaluate --json``, all computed from the result of the vote."""

from collections.abc import Mapping, Sequence
from math import isnan

import numpy as np

from poqi_core import Config
from poqi_core.messages.prediction import ABSTAINS
from poqi_core.protocols.rules import EARNED
from poqi_core.version import format_fields
from poqi_runner.guessing import guess
from poqi_runner.kinds.outputs import LoadedAnswers
from poqi_runner.voting.baselines import WEIGHTS
from poqi_runner.voting.decisions import count_decisions
from poqi_runner.voting.findings import VoteFindings
from poqi_runner.voting.rules import Rules
from poqi_runner.voting.tally import matches_of

_MOST_LISTED = 100
"""Number of nodes up to which the rewards of a counted vote are repeated for each node."""


def partly_decided(vote: VoteFindings) -> int:
    """Count the samples that only some honest nodes have decided."""
    if vote.run is None:
        return 0
    is_undecided = vote.run.labels < 0
    return int((is_undecided.any(axis=0) & ~is_undecided.all(axis=0)).sum())


def as_json(
    vote: VoteFindings,
    rules: Rules,
    reading: LoadedAnswers,
    warnings: Sequence[str],
    seconds: float,
) -> dict[str, object]:
    """Return the report as a JSON object.

    If the votes were only counted, the fields say what honest nodes would have sent and earned.
    """
    assert vote.accuracy is not None
    nodes, accuracy, run, truth = len(reading.sources), vote.accuracy, vote.run, reading.truth
    config, decided_by = rules.config(nodes), count_decisions(vote.decided_by)
    if run is None:
        earning = np.where(vote.tied | vote.overruled, ABSTAINS, vote.labels)
        rewards = dict.fromkeys(
            range(nodes), (*(EARNED * (1.0 + matches_of(vote.votes, earning)[0])).tolist(),)
        )
        decided_by_node = dict.fromkeys(range(nodes), decided_by)
        each = _messages_of_sample(config)
        sent = {kind: reading.samples * count for kind, count in each.items() if count}
    else:
        rewards = {node.node: (*map(float, node.rewards),) for node in run.honest}
        decided_by_node = {
            node.node: count_decisions(rule and rule.value for rule in node.rules)
            for node in run.honest
        }
        sent = run.sent_by_kind
    decided = reading.samples - decided_by["undecided"]

    def by_node(honest: Mapping[int, object]) -> list[object]:
        return [*map(honest.get, range(nodes))]

    return {
        **format_fields(4, "schema"),
        "left_out": reading.left_out,
        "labels": truth and {"file": str(truth.path)},
        "samples": reading.samples,
        "classes": reading.classes,
        "columns": {name: str(role) for name, role in reading.columns.items()},
        "layouts": reading.layouts,
        "other_files": reading.other_files,
        "accuracy": truth
        and {
            **accuracy.of_all,
            "nodes": [None if isnan(share) else share for share in accuracy.of_models],
            "by_node": by_node(accuracy.by_node),
        },
        "differing": accuracy.differing,
        "histories_identical": run is None or run.has_one_history,
        "disagreements": len(vote.disagreements),
        "partly_decided": partly_decided(vote),
        "decided_by": decided_by,
        "decided_by_node": by_node(decided_by_node),
        "interventions": len(run.interventions) if run else 0,
        "rewards": rewards[min(rewards)],
        "rewards_identical": run is None or len({*rewards.values()}) == 1,
        "rewards_by_node": by_node(rewards) if run or nodes <= _MOST_LISTED else [],
        "messages": {
            "total": sum(sent.values()),
            "by_faulty_nodes": run.sent_by_faulty if run else 0,
            "by_kind": sent,
            "per_decision": sum(sent.values()) / decided if decided else None,
        },
        "protocol_seconds": accuracy.vote_seconds,
        "seconds": seconds,
        "warnings": warnings,
        "labelled": int((truth.values != ABSTAINS).sum()) if truth else 0,
        "configuration": {
            "nodes": nodes,
            "assumed_faults": config.faults,
            "quorum": config.quorum,
            "faulty_nodes": rules.faulty,
            "attack": rules.attack,
            "amplitude": rules.amplitude,
            "network": rules.network,
            "seed": rules.seed,
            "profile": rules.profile,
            "readings": {
                name: value if isinstance(value, int) else str(value)
                for name, value in rules.readings.items()
            },
            "weights": WEIGHTS,
        },
        "outputs": [
            {"node": node, "name": source.name, "file": str(source.path), "kind": source.kind}
            for node, source in enumerate(reading.sources)
        ],
        "input": guess.as_json(reading),
        "is_crowd": vote.is_crowd,
        "single_voter": int(vote.rests_on_one.sum()),
        **(
            {"known": vote.known._asdict() | {"samples": len(vote.known.samples)}}
            if vote.known
            else {}
        ),
    }


def _messages_of_sample(config: Config) -> dict[str, int]:
    """Return how many messages of each kind honest nodes send for a sample."""
    others = config.nodes - 1
    pairs = config.nodes * others
    if not config.has_ballots:
        return {"Relay": pairs * others if config.faults else pairs}
    to_all = dict.fromkeys(("EvidencePrepare", "EvidenceCommit", "DecisionProof"), pairs)
    return to_all | dict.fromkeys(("SignedPrediction", "Proposal"), others)
