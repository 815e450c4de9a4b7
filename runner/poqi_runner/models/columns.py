"""Find a table's column by the name that PoQI, pandas or a model has for it."""

import re
from collections.abc import Hashable, Iterable
from typing import TypeVar

from poqi_runner.formats.coded import without_zero_decimals
from poqi_runner.formats.table import cleaned

_Label = TypeVar("_Label", bound=Hashable)


def column_called(name: str, labels: Iterable[_Label]) -> _Label | None:
    """Return the label that spells ``name``, exactly if one does; None if none does."""
    texts = {str(label): label for label in labels}
    if name in texts:
        return texts[name]
    wanted = _plain(name)
    return next((label for text, label in texts.items() if _plain(text) == wanted), None)


def _plain(name: str) -> str:
    """Undo what libraries do to names: PoQI trims them, and LightGBM writes ``_`` for a blank."""
    name = without_zero_decimals(cleaned(name.replace("_", " ")))
    return re.sub(r"^Unnamed: (?=\d+$)", "column ", name)
