"""Certificates as the page that ``poqi certify --html`` writes."""

from poqi.certifying.certificate_text import (
    ABOUT_BOUNDS,
    FORMATS,
    IF_NAMED,
    LEGEND,
    describe_scope,
    find_extremes,
)
from poqi.certifying.certificates import (
    COLUMNS,
    Certificates,
    name_protocol,
)
from poqi.certifying.certification import (
    AttackScenario,
    about_other_f,
    as_estimate,
    certified_answer,
)
from poqi.certifying.harm import number_of
from poqi.certifying.remarks import remarks
from poqi_common.words import counted
from poqi_ensembles.findings.findings import VoteFindings
from poqi_ensembles.kinds.outputs import LoadedAnswers
from poqi_ensembles.protocol_names import name_profile
from poqi_ensembles.report.charts import figure_table
from poqi_ensembles.report.markup import tag
from poqi_ensembles.report.page import Report, ShortAnswer, section
from poqi_ensembles.report.vote import vote_report


def build_report(certificates: Certificates, reading: LoadedAnswers, vote: VoteFindings) -> Report:
    """Return the report page."""
    scenario = certificates.scenario
    rows = []
    notes = [f"{column}: {meaning}" for column, meaning in LEGEND.items()]
    notes += [ABOUT_BOUNDS, *remarks(certificates, reading)]
    for name, figures in certificates.rows.items():
        if isinstance(figures, str):
            notes.append(f"{name} is undetermined: {figures}")
            continue
        title = name if figures.undetermined is None else f"{name} (estimates)"
        rows.append((title, figures.shares.values()))
        rows += [
            (
                f"  {degree} harm: {_name_liars(scenario, index)}",
                figures.by_placement[index].values(),
            )
            for degree, index in find_extremes(figures)
        ]
        if figures.if_named is not None:
            rows.append((f"  {IF_NAMED}", figures.if_named.shares.values()))
    table = figure_table(("% of samples", *COLUMNS), rows, FORMATS)
    legend = tag("div.legend", *(tag("p", note) for note in notes))
    analysis = section("What liars can do", describe_scope(certificates), table, legend)
    return vote_report(vote).with_analysis(_answer_briefly(certificates, reading), analysis)


def _answer_briefly(certificates: Certificates, reading: LoadedAnswers) -> ShortAnswer:
    """Return the head of the report page, which is about ``hardened`` if that is there."""
    scenario = certificates.scenario
    protocols = certificates.protocols
    profile = "hardened" if "hardened" in protocols else next(iter(protocols))
    figures = protocols[profile]
    if isinstance(figures, str):
        return ShortAnswer("Undetermined", f"{name_protocol(name_profile(profile))}: {figures}")
    lying = number_of(scenario.liars)
    who = f"any {lying} of {counted(scenario.outputs.nodes, 'model')}"
    if len(scenario.placements) == 1 and lying:
        who = _name_liars(scenario, 0)
    harm = figures.harm
    remark = about_other_f(scenario.faults, scenario.outputs.nodes, is_crowd=reading.is_crowd)
    answer = certified_answer(
        lying, who, profile, scenario.faults, harm.certified, harm.breakable, remark
    )
    return as_estimate(answer, figures.undetermined)


def _name_liars(scenario: AttackScenario, index: int) -> str:
    """Return the names of the models in one of the scenario's placements."""
    return " and ".join(scenario.outputs.names[node] for node in scenario.placements[index])
