"""Find a table's column by the name that PoQI, pandas or a model has for it.

PoQI trims names, LightGBM writes ``_`` for a blank, and each numbers unnamed columns in its way.
"""

import re
from collections.abc import Hashable, Iterable, Sequence

from poqi_common.words import listed
from poqi_ensembles.formats.coded import without_zero_decimals
from poqi_ensembles.formats.table import cleaned


class ColumnFinder:
    """Function from a name to the label that spells it, exactly if one does; or else to None."""

    def __init__(self, labels: Iterable[Hashable]) -> None:
        exact = {str(label): label for label in labels}
        self._labels = {text.replace(" ", "_"): label for text, label in exact.items()} | exact
        self._plain = {_plain(text): label for text, label in exact.items()}

    def __call__(self, name: str) -> Hashable | None:
        """Return the label for ``name``."""
        return self._labels[name] if name in self._labels else self._plain.get(_plain(name))

    def labels(self, names: Sequence[str]) -> list[Hashable]:
        """Return the labels of the columns that a model needs.

        Raises:
            ValueError: the table lacks one.
        """
        if lacking := [name for name in names if self(name) is None]:
            raise ValueError(f"the inputs lack {listed(lacking)}, on which the model was fitted")
        return [*map(self, names)]


def _plain(name: str) -> str:
    name = re.sub(r"^Unnamed:[ _](?=\d+$)", "column ", without_zero_decimals(cleaned(name)))
    return name.replace(" ", "_")
