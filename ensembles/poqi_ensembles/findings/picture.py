"""Shares of equal answers for pairs of models, and their heatmap."""

from html import escape
from itertools import combinations_with_replacement

import numpy as np
from numpy.typing import NDArray

from poqi_common.png import FONT_FAMILY
from poqi_common.words import percent
from poqi_core.messages.prediction import ABSTAINS
from poqi_ensembles.findings.findings import VoteFindings
from poqi_ensembles.findings.liars import mark_liar
from poqi_ensembles.findings.table import MODELS_SHOWN
from poqi_runner.voting.tally import Integers, labels_of, votes_of_models

_CELL, _LETTER, _GAP = 44, 7.5, 10
"""Cell size, letter width and margin of the heatmap, in pixels."""


def shares_of_equal_answers(labels: NDArray[np.int64]) -> NDArray[np.float64]:
    """Return, for each pair of models, the share of samples on which the two agree.

    Args:
        labels: the answer of each model, -1 if it has none; shape (models, samples).

    Returns:
        An array of shape (models, models), with NaN for two models that never answer the same
        sample.
    """
    flat = labels.reshape(len(labels), -1)
    shares = np.full((len(flat), len(flat)), np.nan)
    answers = flat != ABSTAINS
    for one, other in combinations_with_replacement(range(len(flat)), 2):
        both = answers[one] & answers[other]
        if number := np.count_nonzero(both):
            alike = np.count_nonzero(both & (flat[one] == flat[other]))
            shares[one, other] = shares[other, one] = alike / number
    return shares


def models_to_draw(agreement: VoteFindings, most: int) -> Integers:
    """Return at most ``most`` running models: suspects, and those with most votes."""
    rank = -votes_of_models(agreement.votes).astype(np.float64)
    rank[[suspect.node for suspect in agreement.suspects[: most // 3]]] = -np.inf
    ranked = np.argsort(rank, kind="stable")
    return np.sort(ranked[~np.isin(ranked, agreement.crashed)][:most])


def svg_of(agreement: VoteFindings) -> str:
    """Draw a models-by-models heatmap as SVG; darker cells mean more frequent agreement.

    Of many models, only the suspects and those with most votes are drawn.
    """
    shown = models_to_draw(agreement, MODELS_SHOWN)
    names = [mark_liar(agreement, node, agreement.node_names[node]) for node in shown]
    margin = 2 * _GAP + _LETTER * max(map(len, names))
    side = margin + _CELL * len(names) + _GAP
    parts = [
        f'<svg xmlns="http://www.w3.org/2000/svg" width="{side:.0f}" height="{side:.0f}" '
        f'font-family="{FONT_FAMILY}" font-size="13">',
        '<rect width="100%" height="100%" fill="white"/>',
    ]
    for index, name in enumerate(names):
        middle = margin + _CELL * (index + 0.5)
        text, edge, line = escape(name), f"{margin - _GAP:.0f}", f"{middle + 5:.0f}"
        parts.append(f'<text x="{edge}" y="{line}" text-anchor="end">{text}</text>')
        parts.append(f'<text transform="translate({line} {edge}) rotate(-90)">{text}</text>')
    labels = labels_of(agreement.votes, shown)
    for row, shares in enumerate(shares_of_equal_answers(labels).tolist()):
        for column, share in enumerate(shares):
            if row == column or share != share:
                continue
            left, top = margin + _CELL * column, margin + _CELL * row
            # The colour is white if the two models never agree, and dark blue if they always do.
            red, green, blue = (round(255 - share * dark) for dark in (225, 175, 95))
            parts.append(
                f'<rect x="{left:.0f}" y="{top:.0f}" width="{_CELL - 2}" height="{_CELL - 2}" '
                f'fill="rgb({red},{green},{blue})"/>'
                f'<text x="{left + _CELL / 2 - 1:.0f}" y="{top + _CELL / 2 + 4:.0f}" '
                f'text-anchor="middle" fill="{"white" if share > 0.5 else "black"}">'
                f"{escape(percent(share, 0))} %</text>"
            )
    return "\n".join([*parts, "</svg>\n"])
