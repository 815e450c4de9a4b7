"""The part of a report on a simulated run: its settings, accuracy, properties and rewards."""

from collections.abc import Iterator, Sequence

from poqi_common.words import counted, percent
from poqi_ensembles.findings.findings import VoteFindings, describe_paired_test, has_truth
from poqi_ensembles.findings.liars import describe_ranks
from poqi_ensembles.protocol_names import name_poqi, name_profile, name_published
from poqi_ensembles.report.charts import Bar, Curve, bar_chart, curve_chart
from poqi_ensembles.report.crashes import describe_stop
from poqi_ensembles.report.markup import LONGEST_NAME, Markup, named, shortened, tag, titled
from poqi_ensembles.report.page import RunReport, ShortAnswer, section
from poqi_ensembles.report.verdicts import describe_interventions, name_of_sample, verdict_rows
from poqi_runner.simulation.run import RunSettings, SimulatedRun
from poqi_runner.simulation.verdicts import judge_run
from poqi_runner.voting.accuracy import Accuracy

_NODES = 14
"""Maximum number of liars that are named, and of nodes whose rewards are plotted."""

_LIES = {
    "random": "A liar sends each node a random output.",
    "colluding": "All liars vote for the honest nodes' second most frequent label.",
    "equivocating": "A liar tells each node the label of that node's own model. If all of these "
    "are equal, half of the nodes get another label.",
    "experts": "Liars first earn rewards, and then cause conflicts, which the rewards decide.",
}


def run_report(findings: VoteFindings, *, has_samples: bool) -> RunReport | None:
    """Report on the simulation behind a vote; None for a plain vote.

    ``has_samples`` is False if the nodes have decided pixels, tags or boxes.
    """
    run = findings.run
    if run is None or run.settings is None:
        return None
    settings = _protocol(findings, run.settings), _faults(findings), _attack(findings, run.settings)
    return RunReport(settings, (*_sections(findings, run),) if has_samples else ())


def _protocol(findings: VoteFindings, settings: RunSettings) -> ShortAnswer:
    config = settings.config
    profile = name_profile(findings.protocol, findings.edited_rules)
    changes = findings.protocol.partition(" ")[2]
    published = name_published(findings.edited_rules).capitalize()
    kind = "A repaired protocol" if config.uses_evidence else published
    quorum = "" if config.has_broadcast else f", quorum {config.quorum}"
    sentences = [
        f"{kind} {changes}".rstrip() + f": {counted(config.nodes, 'node')}, f = {config.faults}"
        f"{quorum}, network {settings.network}, seed {settings.seed}.",
        *(f"Warning: {caveat}." for caveat in findings.caveats),
    ]
    return ShortAnswer(profile, " ".join(sentences), bool(findings.caveats))


def _faults(findings: VoteFindings) -> ShortAnswer:
    crashed, liars = findings.crashed, findings.faulty
    if not crashed:
        return _liars(findings)
    headline = f"{len(crashed):,} crashed" + (f", {counted(len(liars), 'liar')}" if liars else "")
    sentence = tag(
        "span",
        "Down for the whole run: ",
        *_list_nodes(findings, crashed),
        *([" Lying: ", *_list_nodes(findings, liars)] if liars else [" No node lies."]),
    )
    return ShortAnswer(headline, sentence, is_alarming=True, question="Faulty nodes")


def _liars(findings: VoteFindings) -> ShortAnswer:
    faulty, names = findings.faulty, findings.node_names
    if not faulty:
        return ShortAnswer("None", "Every node follows the protocol.")
    listed = _list_nodes(findings, faulty)
    headline = counted(len(faulty), "node")
    if len(faulty) == 1:
        headline = named(titled(names[faulty[0]], "model"))
    return ShortAnswer(headline, tag("span", "Declared faulty: ", *listed), is_alarming=True)


def _list_nodes(findings: VoteFindings, nodes: Sequence[int]) -> list[str]:
    """Return the end of a sentence that names the first of these nodes."""
    listed = [part for node in nodes[:_NODES] for part in (", ", _name_node(findings, node))][1:]
    return [*listed, f" and {len(nodes) - _NODES:,} more." if nodes[_NODES:] else "."]


def _name_node(findings: VoteFindings, node: int) -> Markup:
    number, name = f"node {node}", findings.node_names[node]
    return tag("span", number, *([] if name == number else [" (", named(name), ")"]))


def _attack(findings: VoteFindings, settings: RunSettings) -> ShortAnswer:
    if settings.attack is None:
        node = "running node" if findings.crashed else "node"
        return ShortAnswer("None", f"Each {node} sends the answers of its own model.")
    sentence = f"{_LIES.get(settings.attack, '')} Amplitude {settings.amplitude:g}."
    return ShortAnswer(settings.attack, sentence, is_alarming=True)


def _sections(findings: VoteFindings, run: SimulatedRun) -> Iterator[Markup]:
    accuracy = findings.accuracy if has_truth(findings) else None
    if accuracy is not None:
        yield _accuracy(findings, accuracy)
    yield properties_section(findings, run, is_half=accuracy is not None)
    if run.reward_history:
        yield _rewards(findings, run)


def _accuracy(findings: VoteFindings, accuracy: Accuracy) -> Markup:
    def bar(name: str, share: float, role: str = "") -> Bar:
        return Bar(name, share, f"{percent(share, 2)} %", role)

    assert findings.truth is not None
    shares = dict(accuracy.of_all)
    bars = [bar(name_poqi(findings.protocol, findings.edited_rules), shares.pop("poqi"), "agreed")]
    bars += [bar(method.replace("_", " "), share) for method, share in shares.items()]
    caption = (
        f"Share of the {counted(int((findings.truth >= 0).sum()), 'sample')} with a true label "
        "that every honest node gets right.  Undecided samples count as wrong.  For a baseline, "
        "each node combines the outputs that it has received."
    )
    content = [bar_chart(bars)]
    if sentences := describe_paired_test(findings):
        content.append(tag("p.verdict", " ".join(sentences)))
    return section("Accuracy beside the baselines", caption, *content, is_half=True)


def properties_section(
    findings: VoteFindings, run: SimulatedRun, *, is_half: bool = False
) -> Markup:
    """Return the verdicts on a run, below what the simulation has added to it."""
    content = []
    if given_up := run.interventions:
        first = shortened(str(name_of_sample(findings, given_up[0])), LONGEST_NAME)
        sentences = [*describe_interventions(len(given_up), first), *describe_stop(findings)]
        content.append(tag("p.reservation", " ".join(sentences)))
    rows = (
        tag(
            "tr",
            tag("th", name, scope="row"),
            tag("td.violated" if verdict == "violated" else "td", verdict),
            tag("td", shortened(details, 200)),
        )
        for name, verdict, details in verdict_rows(findings, judge_run(run))
    )
    content.append(tag("table.versions.properties", *rows))
    caption = f"At the {counted(len(run.honest), 'honest node')}; other runs can differ."
    return section("The properties in this run", caption, *content, is_half=is_half)


def _rewards(findings: VoteFindings, run: SimulatedRun) -> Markup:
    names, honest = findings.node_names, [one.node for one in run.honest]
    liars = findings.faulty[: max(_NODES // 2, _NODES - len(honest))]
    shown = sorted([*liars, *honest, *findings.crashed][:_NODES])
    marks = dict.fromkeys(liars, "liar") | dict.fromkeys(findings.crashed, "crashed")
    curves = [
        Curve(
            titled(names[node], "model"),
            [point.rewards[node] for point in run.reward_history],
            marks.get(node, ""),
        )
        for node in shown
    ]
    samples = [point.samples for point in run.reward_history]
    part = f"  Shown are {len(shown)} of {len(names):,} nodes." if names[_NODES:] else ""
    caption = tag(
        "span",
        "Each node keeps its own table of rewards.  This is the table of the first honest node, ",
        _name_node(findings, honest[0]),
        f", at {counted(len(samples), 'point')} of the run.{part}",
    )
    chart = curve_chart(samples, curves, "samples")
    ranks = [tag("p.verdict", sentence) for sentence in describe_ranks(findings)]
    return section("Rewards over the samples", caption, chart, *ranks)
