"""PoQI reads back the random cells that pandas writes, whatever the CSV options."""

import csv
from pathlib import Path
from tempfile import TemporaryDirectory

import numpy as np
import pandas as pd
import pytest
from hypothesis import given, seed, settings
from hypothesis import strategies as st

from poqi_ensembles.formats.cells import as_numbers, as_text, is_number_or_missing
from poqi_ensembles.formats.header import HEAD
from poqi_ensembles.formats.registry import read_tables
from poqi_ensembles.formats.table import TableOptions, cleaned
from tests.soaking import scaled

pytestmark = pytest.mark.slow  # Tries many drawn inputs.


def is_plain_text(text: str) -> bool:
    """Return whether ``text`` is read back unchanged, and not as a number or a comment."""
    return (
        cleaned(text) == text
        and any(map(str.isalpha, text))
        and not is_number_or_missing(text)
        and not text.startswith("#")
    )


TEXTS = st.text(
    st.characters(exclude_categories=["Cc", "Cs", "Zl", "Zp"], exclude_characters='"'),
    min_size=1,
    max_size=12,
).filter(is_plain_text)

WAYS = st.fixed_dictionaries(
    {
        "sep": st.sampled_from(",;\t|"),
        "quoting": st.sampled_from([csv.QUOTE_MINIMAL, csv.QUOTE_ALL, csv.QUOTE_NONNUMERIC]),
        "lineterminator": st.sampled_from(["\n", "\r\n"]),
        "index": st.booleans(),
        "encoding": st.sampled_from(["utf-8", "utf-8-sig", "utf-16"]),
        "float_format": st.sampled_from([None, "%.6f", "%.4e"]),
    }
)
"""Random options with which pandas writes a table."""


@seed(1)
@settings(max_examples=scaled(ci=20, soak=80))
@given(
    names=st.lists(TEXTS, min_size=4, max_size=4, unique_by=str.casefold),
    texts=st.lists(TEXTS, min_size=3, max_size=8),
    way=WAYS,
    data=st.data(),
)
def test_text_of_pandas(
    names: list[str], texts: list[str], way: dict[str, object], data: st.DataObject
) -> None:
    numbers = st.floats(0.001, 0.999)
    rows = [data.draw(st.tuples(numbers, numbers, numbers)) for _ in texts]
    frame = pd.DataFrame(rows, columns=names[1:])
    frame.insert(0, names[0], texts)
    decimal = data.draw(st.sampled_from(",." if way["sep"] != "," else "."))
    with TemporaryDirectory() as folder:
        path = Path(folder, "m.csv")
        frame.to_csv(path, decimal=decimal, **way)
        named = "utf-16" if way["encoding"] == "utf-16" else None
        (table,) = read_tables(path, TableOptions(encoding=named))
    found = {column.name: column.cells for column in table.columns}
    assert [*found][way["index"] :] == names
    assert as_text(found[names[0]]) == texts
    for name in names[1:]:
        assert np.allclose(as_numbers(found[name]), frame[name], rtol=1e-3, atol=1e-6)


PLAIN = st.sampled_from(
    ["7", "07", "7.0", "a", "A", "é", "a b", "a ", "\u2028x", "w" * 8, "w" * 17]
)

AWKWARD = st.sampled_from(["", " a", "NA", "0.5", '"a,b"', '"a\nb"', "a,b", "a\rb", "w" * 41])


@seed(1)
@settings(max_examples=scaled(ci=7, soak=25))
@given(
    rows=st.lists(st.lists(PLAIN, min_size=3, max_size=3), min_size=1, max_size=30),
    odd=st.lists(st.lists(PLAIN | AWKWARD, min_size=3, max_size=3), max_size=1),
    end=st.sampled_from(["\n", "\r\n"]),
    is_ended=st.booleans(),
    chunk=st.integers(1, 60),
)
def test_a_file_that_is_split_in_chunks_has_the_same_cells(
    rows: list[list[str]], odd: list[list[str]], end: str, is_ended: bool, chunk: int
) -> None:
    head = [["task", "worker", "label"], *([f"t{n}", "a", "7"] for n in range(HEAD))]
    text = end.join(map(",".join, [*head, *rows, *odd, *rows[::2]])) + end * is_ended

    def cells_in(path: Path) -> object:
        try:
            (table,) = read_tables(path, TableOptions())
        except ValueError as error:
            return str(error)
        return [(one.name, [*one.texts.values], one.texts.codes.tolist()) for one in table.columns]

    with TemporaryDirectory() as folder, pytest.MonkeyPatch.context() as patch:
        path = Path(folder, "votes.csv")
        path.write_bytes(text.encode())
        line_by_line = cells_in(path)
        patch.setattr("poqi_ensembles.formats.csv._LONG_AND_NARROW", (range(1 << 29), 16))
        patch.setattr("poqi_ensembles.formats.csv._CHUNK", chunk)
        assert cells_in(path) == line_by_line
