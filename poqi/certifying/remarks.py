"""The paragraphs above the table of ``poqi certify``, which say how to read its rows."""

from collections.abc import Iterator

from poqi.certifying.certificates import Certificates, Certified
from poqi.certifying.certification import AVERAGE, AttackScenario
from poqi.certifying.whole_run import WholeRun
from poqi_common.words import counted, inflected, joined, percent
from poqi_ensembles.findings.premises import LIES_ARE_PROBABILITIES, describe_late_votes
from poqi_ensembles.kinds.outputs import LoadedAnswers


def remarks(certificates: Certificates, reading: LoadedAnswers) -> Iterator[str]:
    """Yield a paragraph on the vote without liars, and one on each method that has figures."""
    scenario = certificates.scenario
    nodes = scenario.outputs.nodes
    faults = scenario.faults
    wrong = ~scenario.right_without_liars
    yield (
        f"Without any liar, a vote already misses the true label of {wrong.sum():,} of "
        f"{counted(len(wrong), 'sample')} ({percent(float(wrong.mean()), 2)} %). The column "
        "spoiled leaves these samples out."
    )
    certified = {}
    for profile, figures in certificates.protocols.items():
        if isinstance(figures, Certified) and figures.undetermined is not None:
            yield f"{profile}: its figures are only estimates, as {figures.undetermined}."
        elif isinstance(figures, Certified):
            certified[profile] = figures
    if (paper := certified.get("paper")) is not None:
        of_all = (
            f"of {counted(nodes, 'node')}"
            if (paper.quorum or 0) <= nodes
            else "nodes, more than there are"
        )
        yield (
            f"paper: -f {faults} also sets the quorum, 2f+1 = {paper.quorum} {of_all}. "
            + " ".join(_about_steps(scenario, reading, paper))
        )
    if (hardened := certified.get("hardened")) is not None:
        yield (
            f"hardened: the quorum is {hardened.quorum} of {counted(nodes, 'node')}. It is never "
            f"blocked, but between machines, {describe_late_votes(faults)}."
        )
    if "synchronous" in certified:
        cost = " The difference to hardened is the cost of an asynchronous network."
        yield (
            "synchronous: it assumes lock-step rounds, so every honest answer counts."
            + ("" if hardened is None else cost)
        )
    if certificates.baselines:
        yield f"{joined([*certificates.baselines])}: every honest vote counts, as on one machine."
    if AVERAGE in certificates.baselines:
        yield f"{AVERAGE}: certified only if {LIES_ARE_PROBABILITIES}."
    rules = [title for title, row in certificates.rules.items() if isinstance(row, Certified)]
    if rules:
        yield (
            f"{joined(rules)}: each node applies your rule to the agreed votes, and all that nodes "
            "can agree on were tried. The certificate is about the rule applied to one sample at a "
            "time. That it draws no lots, and decides a whole table alike, was only tested. Here "
            "spoiled compares with your rule without liars."
        )
        others = [*certificates.protocols, *certificates.baselines]
        yield (
            f"Ties: the rows of {joined(others)} count a tie as lost. Your rule breaks its own "
            "ties, so even a plain majority can certify more in its rows. For a fair comparison, "
            "use poqi experiment."
        )


def _about_steps(
    scenario: AttackScenario, reading: LoadedAnswers, paper: Certified
) -> Iterator[str]:
    """Yield sentences on what happens across samples in the published protocol."""
    in_step, known = paper.in_step, paper.known_to_break
    assert in_step is not None
    assert known is not None
    if in_step == scenario.outputs.samples:
        yield "The nodes stay in step on all samples."
        return
    names = reading.answers.samples
    first = names[in_step] if names else in_step
    if in_step:
        yield f"The nodes stay in step for {counted(in_step, 'sample')}."
    yield (
        f"From sample {first} on, the nodes may be out of step, and nothing is guaranteed, as the "
        "paper's messages name no sample."
    )
    share = f"({percent(float(known.mean()), 2)} % of all)"
    damage = f"{known.sum():,} {inflected(int(known.sum()), 'is', 'are')} known to break {share}"
    if paper.run is not None and paper.run.broken.any():
        yield _about_run(scenario, paper.run)
        if paper.counts_one_run:
            damage = f"that run breaks {known.sum():,} {share}; --verbose counts all attacks"
    yield (
        "Of the samples that are certified only if messages name theirs (the reading "
        f"name_sample=yes), {damage}."
    )


def _about_run(scenario: AttackScenario, run: WholeRun) -> str:
    names = scenario.outputs.names
    liars = joined([names[node] for node in run.liars])
    where = "In one run over all samples"
    if run.stretches > 1:
        where = "In a run that begins anew wherever a vote or a true label is missing"
    return (
        f"{where}, {liars} lie{'s' * (len(run.liars) == 1)}, and {names[run.victim]} gives "
        f"{counted(int(run.wrong[run.victim].sum()), 'sample')} a wrong label."
    )
