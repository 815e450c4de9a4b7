"""The fields of ``poqi evaluate --json``, all computed from the result of the vote."""

from collections.abc import Mapping, Sequence
from math import isnan
from typing import TypedDict, cast

import numpy as np
from numpy.typing import NDArray

from poqi_common.core_edits import list_edit_fields
from poqi_core import Config
from poqi_core.messages.prediction import ABSTAINS
from poqi_core.protocols.rules import EARNED
from poqi_core.version import format_fields
from poqi_ensembles.findings.capture import DecidingBloc, advice
from poqi_ensembles.findings.findings import VoteFindings, has_truth, voter_records
from poqi_ensembles.findings.table import overruled_majorities
from poqi_ensembles.guessing import guess
from poqi_ensembles.kinds.outputs import LoadedAnswers
from poqi_ensembles.report.verdicts import name_of_sample
from poqi_runner.simulation.run import SimulatedRun
from poqi_runner.simulation.verdicts import RunVerdicts, judge_run
from poqi_runner.voting.accuracy_weights import WEIGHTS
from poqi_runner.voting.decisions import count_decisions, find_invented
from poqi_runner.voting.known import KnownSamples
from poqi_runner.voting.rules import Rules
from poqi_runner.voting.tally import find_unanswered, matches_of

_MOST_LISTED = 100
"""Number of nodes up to which the rewards of a counted vote are repeated for each node."""


class AccuracyFields(TypedDict):
    """The field ``accuracy``: a share for each method, and lists with an entry for each node."""

    weighted_average: float
    majority: float
    median: float
    trimmed_mean: float
    geometric_median: float
    poqi: float
    poqi_at_nodes: float
    nodes: list[float | None]
    by_node: list[dict[str, float] | None]
    nodes_on_answered: list[float | None]
    coverage: list[float]


def _find_without_label(
    run: SimulatedRun, rules: Rules, reading: LoadedAnswers
) -> NDArray[np.bool_]:
    """Return where an honest node has no label that counts; shape (honest nodes, samples)."""
    lacking, votes = run.labels < 0, np.delete(reading.answers.labels, [*rules.crashed], axis=0)
    if rules.readings.agree_on == "label" and votes.min() < 0:
        lacking |= find_invented(run.labels, reading.scores().indexes_of(votes))
    lacking[:, find_unanswered(votes)] = True
    return lacking


def as_json(
    vote: VoteFindings,
    rules: Rules,
    reading: LoadedAnswers,
    warnings: Sequence[str],
    seconds: float,
) -> dict[str, object]:
    """Return the report as a JSON object.

    If the votes were only counted, the fields say what honest nodes would have sent, earned and
    decided.
    """
    assert vote.accuracy is not None
    truth = reading.truth
    known = {} if vote.known is None else {"known": _about_known(vote.known)}
    return {
        **format_fields(5, "schema"),
        "labels": truth and {"file": str(truth.path)},
        "samples": reading.samples,
        "classes": reading.classes,
        "columns": {name: str(role) for name, role in reading.columns.items()},
        "layouts": reading.layouts,
        "accuracy": list_accuracies(vote),
        **_tests_against_majority(vote),
        "differing": vote.accuracy.differing,
        **_decisions(vote, rules, reading),
        **_rewards(vote),
        "messages": _messages(vote, rules.config(len(reading.sources))),
        "protocol_seconds": vote.accuracy.vote_seconds,
        "seconds": seconds,
        "warnings": warnings,
        "labelled": int((truth.values != ABSTAINS).sum()) if truth else 0,
        "configuration": _configuration(rules, len(reading.sources)),
        "outputs": [
            {"node": node, "name": source.name, "file": str(source.path), "kind": source.kind}
            for node, source in enumerate(reading.sources)
        ],
        "input": guess.as_json(reading),
        "is_crowd": vote.is_crowd,
        "single_voter": int(vote.rests_on_one.sum()),
        "overruled_majorities": overruled_majorities(vote),
        "bloc": vote.bloc,
        "bloc_evidence": vote.bloc_evidence and _about_bloc(vote.bloc_evidence),
        **known,
        **list_edit_fields(vote.edited_rules),
    }


def _tests_against_majority(vote: VoteFindings) -> dict[str, object]:
    accuracy = vote.accuracy
    assert accuracy is not None
    assert accuracy.against_majority is not None
    assert accuracy.at_nodes is not None
    of_sum, of_all = accuracy.against_majority, accuracy.at_nodes.against_majority
    tests: dict[str, object] = {
        "against_majority": {**of_sum._asdict(), "better": accuracy.better_method},
        "nodes_against_majority": {**of_all._asdict(), "better": of_all.leader},
    }
    return tests if has_truth(vote) else dict.fromkeys(tests)


def _about_known(known: KnownSamples) -> dict[str, object]:
    return known._asdict() | {"samples": len(known.samples)}


def _about_bloc(bloc: DecidingBloc) -> dict[str, object]:
    return {
        **bloc.cohesion._asdict(),
        "changed": bloc.changed,
        "samples": bloc.samples,
        "is_excerpt": bloc.is_excerpt,
        "message": f"{bloc.observation()}  {advice()}",
    }


def _by_node(honest: Mapping[int, object], vote: VoteFindings) -> list[object]:
    """Return a value for each node; None for a faulty one."""
    return [*map(honest.get, range(len(vote.node_names)))]


def list_accuracies(vote: VoteFindings) -> AccuracyFields | None:
    """Return the accuracies of an evaluated vote; None without true labels."""
    if vote.truth is None:
        return None
    accuracy, records = vote.accuracy, voter_records(vote)
    assert accuracy is not None
    assert accuracy.at_nodes is not None
    fields = {
        **accuracy.of_all,
        "poqi_at_nodes": accuracy.at_nodes.share,
        "nodes": _without_nan(accuracy.of_models),
        "by_node": _by_node(accuracy.by_node, vote),
        "nodes_on_answered": _without_nan(records.accuracy.tolist()),
        "coverage": records.coverage.tolist(),
    }
    return cast("AccuracyFields", fields)


def _without_nan(shares: Sequence[float]) -> list[float | None]:
    return [None if isnan(share) else share for share in shares]


def _decisions(vote: VoteFindings, rules: Rules, reading: LoadedAnswers) -> dict[str, object]:
    """Return the fields that count the samples by the way in which they were decided."""
    run, decided_by = vote.run, count_decisions(vote.decided_by)
    if run is None:
        by_node, partly_decided = dict.fromkeys(range(len(vote.node_names)), decided_by), 0
    else:
        lacking = _find_without_label(run, rules, reading)
        partly_decided = int((lacking.any(axis=0) & ~lacking.all(axis=0)).sum())
        by_node = {
            node.node: count_decisions(
                None if rule is None or lacks else rule.value
                for rule, lacks in zip(node.rules, own.tolist(), strict=True)
            )
            for node, own in zip(run.honest, lacking, strict=True)
        }
    verdicts = judge_run(run) if run else RunVerdicts()
    given_up = run.interventions if run else ()
    return {
        "histories_identical": run is None or run.has_one_history,
        "disagreements": len(vote.disagreements),
        "partly_decided": partly_decided,
        "decided_by": decided_by,
        "decided_by_node": _by_node(by_node, vote),
        "interventions": len(given_up),
        "first_intervention": _name_first(vote, given_up),
        "stuck_by_crash": len(verdicts.stuck_by_crash),
        "first_stuck_by_crash": _name_first(vote, verdicts.stuck_by_crash),
        "left_behind": len(verdicts.left_behind),
        "properties": _properties(vote, verdicts),
    }


def _properties(vote: VoteFindings, verdicts: RunVerdicts) -> dict[str, object]:
    """Return the verdict on each property, with the samples that violate it."""
    return {
        name: {
            "verdict": verdicts.by_property[name],
            "samples": len(failed),
            "first": _name_first(vote, failed),
        }
        for name, failed in verdicts.failed_samples.items()
    }


def _name_first(vote: VoteFindings, samples: Sequence[int]) -> str | None:
    return str(name_of_sample(vote, samples[0])) if samples else None


def rewards_by_node(vote: VoteFindings) -> dict[int, tuple[float, ...]]:
    """Return each honest node's table of rewards; for counted votes, the one that it would have."""
    if vote.run is not None:
        return {node.node: (*map(float, node.rewards),) for node in vote.run.honest}
    # Only a clear majority earns a reward, and each model starts with one.
    earning = np.where(vote.tied | vote.overruled, ABSTAINS, vote.labels)
    earned = EARNED * (1.0 + matches_of(vote.votes, earning)[0])
    return dict.fromkeys(range(len(vote.node_names)), (*earned.tolist(),))


def _rewards(vote: VoteFindings) -> dict[str, object]:
    nodes, run, rewards = len(vote.node_names), vote.run, rewards_by_node(vote)
    return {
        "rewards": rewards[min(rewards)],
        "rewards_identical": run is None or len({*rewards.values()}) == 1,
        "rewards_by_node": _by_node(rewards, vote) if run or nodes <= _MOST_LISTED else [],
    }


def messages_by_kind(vote: VoteFindings, config: Config) -> dict[str, int]:
    """Count the messages that nodes have sent; for counted votes, those that they would have."""
    if vote.run is not None:
        return vote.run.sent_by_kind
    each = _messages_of_sample(config)
    return {kind: len(vote.labels) * count for kind, count in each.items() if count}


def _messages(vote: VoteFindings, config: Config) -> dict[str, object]:
    samples, run, sent = len(vote.labels), vote.run, messages_by_kind(vote, config)
    total = sum(sent.values())
    decided = samples - count_decisions(vote.decided_by)["undecided"]
    return {
        "total": total,
        "by_faulty_nodes": run.sent_by_faulty if run else 0,
        "by_kind": sent,
        "per_decision": total / decided if decided else None,
    }


def _configuration(rules: Rules, nodes: int) -> dict[str, object]:
    config = rules.config(nodes)
    return {
        "nodes": nodes,
        "assumed_faults": config.faults,
        "quorum": config.quorum,
        "faulty_nodes": rules.faulty,
        "crashed_nodes": rules.crashed,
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
    }


def _messages_of_sample(config: Config) -> dict[str, int]:
    """Return how many messages of each kind honest nodes send for a sample."""
    others = config.nodes - 1
    pairs = config.nodes * others
    if not config.has_ballots:
        return {"Relay": pairs * others if config.faults else pairs}
    to_all = dict.fromkeys(("EvidencePrepare", "EvidenceCommit", "DecisionProof"), pairs)
    return to_all | dict.fromkeys(("SignedPrediction", "Proposal"), others)
