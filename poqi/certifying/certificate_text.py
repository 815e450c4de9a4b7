"""Certificates as the text that ``poqi certify`` prints: the table, its legend and its scope."""

from collections.abc import Iterable, Iterator

from poqi.certifying.certificates import (
    COLUMNS,
    Certificates,
    Certified,
    Shares,
)
from poqi.certifying.certification import (
    AttackScenario,
)
from poqi.certifying.harm import number_of
from poqi.certifying.remarks import remarks
from poqi.checking.scope_table import scope_table
from poqi_common.terminal import columns, join_paragraphs
from poqi_common.words import counted, percent_at_least, percent_at_most
from poqi_ensembles.kinds.outputs import LoadedAnswers

LEGEND = {
    "certified": "the sample can end only with its true label, whichever F models lie",
    "breakable": "some F liars can make an honest node decide a wrong label",
    "differ": "some F liars can make honest nodes decide different labels",
    "blocked": "some F liars can prevent an honest node from ever deciding",
    "conflict": "some F liars can leave the vote without a clear winner",
    "spoiled": "breakable, although a vote without liars gives the true label",
}
"""Column of the printed table -> its meaning; the help of ``poqi certify`` has the same."""

_BOUNDS = "at least", *["at most"] * (len(COLUMNS) - 1)
"""How each column relates to the truth: what cannot be ruled out counts as damage."""

FORMATS = percent_at_least, *[percent_at_most] * (len(COLUMNS) - 1)
"""How each column is rounded, so that its bound stays true."""

ABOUT_BOUNDS = (
    "Damage is an upper bound: it assumes any label after a conflict or a tie, and once nodes can "
    "be out of step."
)

_WIDTHS = 10, 11, 9, 9, 10, 9
_TITLE_WIDTH = 22
"""The widths of the columns, and the least one of the titles: 80 in all."""

IF_NAMED = "if samples are named"
_ONLY_ESTIMATES = "undetermined: these are estimates, and no bounds"


def format_remarks(certificates: Certificates, reading: LoadedAnswers) -> str:
    """Name the nodes, and say what limits the figures of each protocol."""
    nodes = (f"{node} {name}" for node, name in enumerate(certificates.scenario.outputs.names))
    return join_paragraphs([f"nodes: {', '.join(nodes)}", *remarks(certificates, reading)])


def format_certificates(certificates: Certificates, *, is_verbose: bool) -> str:
    """Format the result as a table, below its legend."""
    scenario = certificates.scenario
    fitting = (len(title) for title in certificates.rules if len(title) + sum(_WIDTHS) <= columns())
    width = max([_TITLE_WIDTH, *fitting])
    lines = [
        *(f"{column:<12}{meaning}" for column, meaning in LEGEND.items()),
        ABOUT_BOUNDS,
        "",
        _align("% of samples", COLUMNS, width),
        _align("", _BOUNDS, width),
    ]
    for name, figures in certificates.rows.items():
        if isinstance(figures, str):
            lines.append(f"{name:<{width}} undetermined: {figures}")
            continue
        lines.append(_format_row(name, figures.shares, width))
        if figures.undetermined is not None:
            lines.append(f"  {_ONLY_ESTIMATES}")
        for degree, index in find_extremes(figures) if is_verbose else ():
            title = f"  {degree} harm: node {','.join(map(str, scenario.placements[index]))}"
            lines.append(_format_row(title, figures.by_placement[index], width))
        if figures.if_named is not None:
            lines.append(_format_row(f"  {IF_NAMED}", figures.if_named.shares, width))
    return "\n".join(lines)


def find_extremes(figures: Certified) -> Iterator[tuple[str, int]]:
    """Yield the placements of the liars that do "most" and "least" harm, unless all are alike."""
    certified = [shares["certified"] or 0 for shares in figures.by_placement]
    if len(set(certified)) > 1:
        yield "most", certified.index(min(certified))
        yield "least", certified.index(max(certified))


def _format_row(title: str, shares: Shares, width: int) -> str:
    """Return a row of the printed table, with shares of the samples in per cent."""
    cells = (
        "-" if share is None else formatted(share, 2)
        for formatted, share in zip(FORMATS, shares.values(), strict=True)
    )
    return _align(title, cells, width)


def _align(title: str, cells: Iterable[str], width: int) -> str:
    """Put cells into their columns; a title beyond ``width`` gets a line of its own."""
    start = title.ljust(width) if len(title) <= width else f"{title}\n{'':{width}}"
    return start + "".join(map(str.rjust, cells, _WIDTHS, strict=False))


def _describe_liars(scenario: AttackScenario) -> str:
    if len(scenario.placements) == 1:
        names = (f"{node} {scenario.outputs.names[node]}" for node in scenario.placements[0])
        return f"faulty nodes: {', '.join(names) or 'none'}"
    choices = f" ({counted(len(scenario.placements), 'choice')})" if scenario.placements else ""
    return f"any {number_of(scenario.liars)} of them faulty{choices}"


def _describe_network(certificates: Certificates) -> str:
    any_order = "messages in any order, also in lock-step rounds"
    if "synchronous" not in certificates.protocols:
        return any_order
    return f"{any_order}; synchronous needs rounds"


def _describe_proofs(certificates: Certificates) -> str:
    """Return at which sizes the code of each protocol is proved; empty if that of none is."""
    return "; ".join(
        f"{profile} {figures.code_proved}"
        for profile, figures in certificates.protocols.items()
        if not isinstance(figures, str) and figures.code_proved
    )


def describe_scope(certificates: Certificates) -> str:
    """Return a sentence that states which models, samples and liars the figures cover."""
    scenario = certificates.scenario
    proofs = _describe_proofs(certificates)
    return (
        f"Scope: {counted(scenario.outputs.samples, 'sample')} of "
        f"{counted(scenario.outputs.nodes, 'node')} with thresholds for f={scenario.faults}; "
        f"{_describe_liars(scenario)}; one sample after the other, from every view to begin with; "
        f"{_describe_network(certificates)}{proofs and f'; code proved: {proofs}'}."
    )


def format_scope_table(certificates: Certificates) -> str:
    """Return what :func:`describe_scope` says, as a table."""
    scenario = certificates.scenario
    samples = scenario.outputs.samples
    return scope_table(
        [
            (
                "protocol",
                f"N={counted(scenario.outputs.nodes, 'node')}, with thresholds for "
                f"f={scenario.faults}",
            ),
            ("faults", _describe_liars(scenario)),
            ("network", _describe_network(certificates)),
            ("bounds", f"{counted(samples, 'sample')}, one after the other, from every start view"),
            ("code proved", _describe_proofs(certificates)),
        ]
    )
