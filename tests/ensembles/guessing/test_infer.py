"""The warning about a table in which each column is taken for a model."""

import numpy as np
import pandas as pd

from tests.ensembles.helpers.read_files import vote_and_warnings


def test_layouts_with_the_same_description_are_named_once():
    # The classes could be all columns, or all but the one with fewer decimals.
    scores = np.random.default_rng(0).random((20, 4))
    table = pd.DataFrame(scores.round(3), columns=[*"abcd"]).round({"d": 1})
    vote, warnings = vote_and_warnings(table)
    assert len(vote.nodes) == 4
    assert [warning for warning in warnings if "could also" in warning] == [
        "each column is a model, but the table could also have a column for each class; if so, "
        "give a schema"
    ]
