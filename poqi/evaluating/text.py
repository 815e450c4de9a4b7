"""The report of ``poqi evaluate`` in the terminal, made from the result of the vote."""

from collections.abc import Iterator, Mapping, Sequence
from math import isnan, nan
from pathlib import Path
from statistics import fmean
from typing import cast

from poqi.evaluating.fields import partly_decided
from poqi.evaluating.inputs import describe_reading
from poqi.evaluating.requests import EvaluateRequest
from poqi_common.core_edits import describe_edits
from poqi_common.terminal import fitted, printable, table
from poqi_common.words import counted, first_of, percent
from poqi_runner.agreement.result import Agreement
from poqi_runner.kinds.comparison import TruthComparison
from poqi_runner.kinds.outputs import LoadedAnswers
from poqi_runner.models.result import AskedModels
from poqi_runner.reading.names import ColumnRole
from poqi_runner.report.suspicion import outsider_of
from poqi_runner.report.vote import vote_report
from poqi_runner.simulation.run import SimulatedRun
from poqi_runner.voting.accuracy import Accuracy
from poqi_runner.voting.baselines import WEIGHTS
from poqi_runner.voting.decisions import count_decisions
from poqi_runner.voting.findings import VoteFindings, voter_records
from poqi_runner.voting.rules import Rules
from poqi_runner.voting.table import (
    MODELS_SHOWN,
    about_bloc,
    about_overruled_majorities,
    summary_of,
    suspects_of,
    table_of_differences,
)
from poqi_runner.voting.tally import votes_of_models

_SHOWN = 5
"""Maximum number of column names in each list of the report, such as the unused columns."""

_ON_ANSWERED = "Each model is measured on the samples that it answers."

_AUDIT = "notes on the baselines, each model's mistakes, rewards, messages and times"
"""What ``--verbose`` adds to the first screen."""

_BASELINES = ("weighted average", "majority", "median", "trimmed mean", "geometric median")
_COLUMNS = ("weighted", "majority", "  median", " trimmed", "geometric")

_OWN_PROFILE = "This is the paper's protocol"
_PROFILE_OF_TABLES = "For the paper's figure, add --profile experiments"


def format_report(
    request: EvaluateRequest,
    reading: LoadedAnswers,
    rules: Rules,
    comparison: TruthComparison[object],
    seconds: float,
    *,
    is_verbose: bool,
) -> str:
    """Return the whole report on any kind of answers."""
    source = request.source
    if not reading.has_classes:
        summary, *tables = comparison.paragraphs
        if comparison.rows:
            tables.append(table(comparison.rows))
        # Only the sentences are wrapped: a wrapped row would stand under the wrong names.
        return "\n\n".join([fitted(summary), *tables]) + describe_reading(source, reading)
    vote = cast("Agreement", comparison.result)
    if isinstance(source.answers, AskedModels) and vote.run is None:
        return fitted(vote_report(vote).text())
    text = as_text(vote, rules, reading, seconds, is_verbose=is_verbose)
    if request.profile is None and rules.profile == "paper":
        about = _PROFILE_OF_TABLES if source.is_bundled else _OWN_PROFILE
        text += f"\n\n{about}; with --profile hardened, most votes win."
    return text + describe_reading(source, reading)


def as_text(
    vote: VoteFindings, rules: Rules, reading: LoadedAnswers, seconds: float, *, is_verbose: bool
) -> str:
    """Format the report: what was run, the accuracies, how it ended, and who is suspicious."""
    assert vote.accuracy is not None
    protocol = f"PoQI, {rules.profile}"
    if vote.run is None:
        accuracies = _accuracy_of_vote(vote, vote.accuracy, protocol)
        end = [" ".join(summary_of(vote))]
    else:
        accuracies = _accuracy_by_node(vote, vote.accuracy, protocol)
        end = [*_what_happened(vote, vote.run)]
    begin = map(printable, [*_what_was_run(vote, rules, reading), *_what_was_read(reading)])
    parts = [map(fitted, begin), accuracies, map(fitted, end), _suspicions(vote)]
    if is_verbose:
        parts += [map(fitted, _audit(vote, reading, seconds)), [table_of_differences(vote)]]
    else:
        parts.append([fitted(f"--verbose adds {_AUDIT}.")])
    return "\n\n".join(filter(None, map("\n".join, parts)))


def _what_was_run(vote: VoteFindings, rules: Rules, reading: LoadedAnswers) -> Iterator[str]:
    nodes = len(reading.sources)
    if vote.edited_rules:
        yield describe_edits(vote.edited_rules)
    size = f"{reading.samples:,} samples of {reading.classes} classes, {nodes} nodes"
    if vote.run is None:
        is_weighted = vote.evidence and vote.evidence.is_weighted
        rule = "the weights choose" if is_weighted else "most votes win"
        yield f"{size}, {votes_of_models(vote.votes).sum():,} votes"
        yield f"{rule}; profile {rules.profile}"
        return
    config, changes = rules.config(nodes), ", ".join(rules.changes)
    yield f"{size}, network {rules.network}, seed {rules.seed}"
    yield (
        f"quorum {config.quorum} of {nodes} nodes ({config.readings.quorum}), for f = "
        f"{config.faults} faults; profile {rules.profile}{changes and f' with {changes}'}"
    )
    if rules.faulty:
        who = ", ".join(f"{node} {reading.names[node]}" for node in rules.faulty)
        yield f"faulty: {who}; attack {rules.attack}, amplitude {rules.amplitude:g}"


def _what_was_read(reading: LoadedAnswers) -> Iterator[str]:
    kinds, truth = " and ".join(sorted({source.kind for source in reading.sources})), reading.truth
    columns = columns_in_words(reading.columns)
    if ColumnRole.TRUTH not in reading.columns.values():
        columns += f"; true labels: {truth.path.name if truth else 'none'}"
    yield f"outputs: {kinds}{columns}"
    if truth and 0 < (labelled := (truth.values >= 0).sum()) < reading.samples:
        yield f"accuracy is measured on the {labelled:,} samples with a true label"
    files = [source.path.name for source in reading.sources]
    if len({Path(name).suffix for name in files}) > 1:
        yield f"files: {', '.join(files)}"
    if reading.layouts:
        yield f"layout: {'; '.join(reading.layouts)}"
    if reading.left_out:
        yield f"files left out: {', '.join(reading.left_out)}"
    if reading.other_files:
        yield f"files without data: {', '.join(reading.other_files)}"


def columns_in_words(columns: Mapping[str, str]) -> str:
    """Describe how the columns of the user's tables were used; "" if there are no tables."""
    shown, left = [], columns
    for name, roles in (
        ("classes", (ColumnRole.CLASS,)),
        ("names of the samples", (ColumnRole.SAMPLE,)),
        ("true labels", (ColumnRole.TRUTH,)),
        ("not used", (*ColumnRole,)),
    ):
        found = [column or "first column" for column, role in left.items() if role in roles]
        left = {column: role for column, role in left.items() if role not in roles}
        if found:
            shown.append(f"; {name}: {first_of(found, _SHOWN)}")
    return "".join(shown)


def _figure(share: float) -> str:
    return "-" if isnan(share) else percent(share, 2)


def _accuracy_by_node(vote: VoteFindings, accuracy: Accuracy, protocol: str) -> Iterator[str]:
    """Yield the lines of the accuracy tables of a simulation, in which nodes can differ."""
    names = [f"{node:>2}  {printable(name)}" for node, name in enumerate(vote.node_names)]
    width = max(map(len, names))
    yield _header_without_truth(vote) if vote.truth is None else "accuracy in % of each model"
    own_shares, coverage = _own_accuracies(vote)
    for node, (name, own) in enumerate(zip(names, own_shares, strict=True)):
        faulty = "  faulty" if node in vote.faulty else ""
        yield f"{name:<{width}}  {_figure(own):>6}{_answers(coverage, node)}{faulty}"
    if coverage:
        yield _ON_ANSWERED
    if vote.truth is not None:
        yield ""
        yield from _accuracy_of_methods(accuracy, protocol)


def _accuracy_of_methods(accuracy: Accuracy, protocol: str) -> Iterator[str]:
    """Yield the table of what the honest nodes get by each method; equal rows stand once."""
    nodes_with: dict[tuple[str, ...], list[int]] = {}
    for node, shares in accuracy.by_node.items():
        nodes_with.setdefault(tuple(map(_figure, shares.values())), []).append(node)
    of_all = tuple(map(_figure, accuracy.of_all.values()))
    are_alike = [*nodes_with] == [of_all]
    head: tuple[str, ...] = (*_COLUMNS, protocol)
    rows = [("accuracy in %", head)]
    if not are_alike:
        rows += [(_in_ranges(nodes), figures) for figures, nodes in nodes_with.items()]
    rows.append(("every honest node", of_all))
    width = max(len(name) for name, _ in rows)
    for name, figures in rows:
        cells = (figure.rjust(len(column)) for figure, column in zip(figures, head, strict=True))
        yield "  ".join([name.ljust(width), *cells])
    last = "  The last row counts the samples for which every honest node has the true label."
    yield fitted("Undecided samples count as wrong." + ("" if are_alike else last))


def _in_ranges(nodes: Sequence[int]) -> str:
    """Name ascending nodes briefly, such as ``nodes 0-2, 5``."""
    ranges: list[list[int]] = []
    for node in nodes:
        if ranges and ranges[-1][-1] == node - 1:
            ranges[-1][1:] = [node]
        else:
            ranges.append([node])
    listed = ", ".join("-".join(map(str, ends)) for ends in ranges)
    return f"node {listed}" if len(nodes) == 1 else f"nodes {listed}"


def _accuracy_of_vote(vote: VoteFindings, accuracy: Accuracy, protocol: str) -> Iterator[str]:
    """Yield the lines of the accuracy table of a counted vote, in which all nodes decide alike."""
    yield _header_without_truth(vote) if vote.truth is None else "accuracy in %"
    shares, coverage = _own_accuracies(vote)
    rows = [
        (f"{node:>2}  {printable(name)}", shares[node], _answers(coverage, node))
        for node, name in enumerate(vote.node_names[:MODELS_SHOWN])
    ]
    if others := shares[MODELS_SHOWN:]:
        measured = [share for share in others if not isnan(share)]
        answers = _answers([fmean(coverage[MODELS_SHOWN:])] if coverage else [], 0)
        rows.append((f"    mean of {len(others):,} more", fmean(measured or [nan]), answers))
    notes = [_ON_ANSWERED] if coverage else []
    if vote.truth is not None:
        methods = zip((*_BASELINES, protocol), accuracy.of_all.values(), strict=True)
        rows += [(name, share, "") for name, share in methods]
        notes.append("Undecided samples count as wrong.")
    width = max(len(name) for name, *_ in rows)
    for name, share, answers in rows:
        yield f"{name:<{width}}  {_figure(share):>6}{answers}"
    if notes:
        yield fitted("  ".join(notes))


def _header_without_truth(vote: VoteFindings) -> str:
    decided = counted(len(vote.labels) - len(vote.undecided), "decided sample")
    scope = f", on the {decided}" if len(vote.undecided) else ""
    return f"agreement with the vote in %{scope}; there are no true labels"


def _own_accuracies(vote: VoteFindings) -> tuple[list[float], list[float]]:
    """Return each model's accuracy on the samples that it answers, and their share if partial."""
    records = voter_records(vote)
    return records.accuracy.tolist(), records.coverage.tolist() if records.has_gaps else []


def _answers(coverage: list[float], node: int) -> str:
    return f"  answers {_figure(coverage[node]):>6} %" if coverage else ""


def _what_happened(vote: VoteFindings, run: SimulatedRun) -> Iterator[str]:
    """Yield lines that say how the simulated nodes have decided."""
    if run.has_one_history:
        yield f"histories: identical at every honest node ({len(run.honest)})"
    else:
        yield (
            f"histories: not identical at the honest nodes ({len(run.honest)}); samples with "
            f"different labels: {len(vote.disagreements):,}, undecided at some of the nodes: "
            f"{partly_decided(vote):,}"
        )
    counts = count_decisions(vote.decided_by)
    otherwise = f"experts {counts['experts']:,}, most honest {counts['most_honest']:,}"
    if vote.evidence is not None:
        otherwise = f"tie-break {counts['tie_break']:,}"
    yield (
        f"decided by every honest node: consensus {counts['consensus']:,}, {otherwise}, "
        f"undecided {counts['undecided']:,}"
    )
    yield from about_overruled_majorities(vote)
    yield f"interventions: {len(run.interventions):,} samples given up"


def _audit(vote: VoteFindings, reading: LoadedAnswers, seconds: float) -> Iterator[str]:
    """Yield the lines that say how the baselines were computed, and what the vote has cost."""
    assert vote.accuracy is not None
    spent = vote.accuracy.vote_seconds
    time = f"time: {seconds:.1f} s, of which the"
    if vote.truth is not None:
        yield f"Weights of the weighted average: {WEIGHTS}."
    if (run := vote.run) is None:
        yield f"{time} vote {spent:.1f} s"
        return
    if vote.truth is not None:
        yield (
            "Median and trimmed mean are taken class by class; geometric: the geometric median.  "
            "Each node uses what it has received."
        )
    rewards, *others = dict.fromkeys((*map(float, node.rewards),) for node in run.honest)
    remark = " (other nodes have recorded other rewards)" if others else ""
    yield f"rewards: {', '.join(f'{reward:.6g}' for reward in rewards)}{remark}"
    sent = sum(run.sent_by_kind.values())
    decided = len(vote.labels) - count_decisions(vote.decided_by)["undecided"]
    faulty = f", {run.sent_by_faulty:,} by faulty nodes" if run.sent_by_faulty else ""
    each = f"; {sent / decided:.1f} for each decided sample" if sent and decided else ""
    yield f"messages: {sent:,}{faulty}{each}"
    yield f"{time} protocol {spent:.1f} s: {reading.samples / spent:,.0f} samples a second"


def _suspicions(agreement: VoteFindings) -> list[str]:
    """Describe a bloc, the suspects, and a model that differs far more often than the others."""
    sentences = [*about_bloc(agreement), *suspects_of(agreement)]
    if outsider := outsider_of(agreement):
        model, clause = outsider
        sentences.append(f"{agreement.node_names[model]}{clause}.")
    return [fitted(printable(sentence)) for sentence in sentences]
