"""What has made an experiment's result, as each of its files states it."""

import json
from collections.abc import Mapping
from hashlib import sha256
from typing import NamedTuple

import numpy as np

from poqi_common.file_kinds import MADE_WITH
from poqi_ensembles.kinds.outputs import LabelledScores


class Provenance(NamedTuple):
    """What has made a result.  A table has these as further columns, with the options in JSON.

    Attributes:
        poqi_version: the release that has run the experiment.
        options: the arguments of :func:`poqi.experiment` that are set and can change a figure.
        data_digest: of the answers and the true labels, as they were read.
        rules_digest: of the edits of ``poqi_core``; empty without any.
    """

    poqi_version: str
    options: Mapping[str, object]
    data_digest: str
    rules_digest: str

    def list_cells(self) -> dict[str, str]:
        """Return the name of each further column -> its cell in every row."""
        return self._asdict() | {"options": json.dumps(self.options)}

    def describe(self) -> str:
        """Return a note in ASCII, with the options on a second line."""
        rules = f"edited rules {self.rules_digest}" if self.rules_digest else "the shipped rules"
        return (
            f"{MADE_WITH} {self.poqi_version} and {rules}, from the answers and true labels "
            f"{self.data_digest}, with the options:\n  {json.dumps(self.options)}"
        )


def digest_data(outputs: LabelledScores) -> str:
    """Return a digest that is the same for the same numbers, from whichever files or objects."""
    digest = sha256(repr((outputs.vectors.shape, outputs.classes, outputs.are_votes)).encode())
    kept = () if outputs.kept is None else (outputs.kept,)
    for array in (*outputs.vectors, outputs.votes, outputs.truth, *kept):
        digest.update(np.ascontiguousarray(array, "<f8").data)
    return name_digest(digest.hexdigest())


def name_digest(digits: str) -> str:
    """Return a short digest that no spreadsheet takes for a number; nothing without ``digits``."""
    return digits and f"sha256:{digits[:16]}"
