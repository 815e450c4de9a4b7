"""Tables of pandas, polars, pyarrow and xarray can name their samples and classes in any order."""

import sys
from collections.abc import Callable

import numpy as np
import pandas as pd
import polars as pl
import pyarrow as pa
import pytest
import xarray as xr

import poqi

ANIMALS = ["cat", "dog", "fox", "owl"]
PICTURES = ["a.png", "b.png", "c.png"]
OUTPUTS = np.eye(4)[[[1, 0, 2], [1, 0, 0], [1, 2, 1], [2, 0, 3]]]

SHUFFLED = [
    pd.DataFrame(node, PICTURES, ANIMALS).iloc[::step, ::step]
    for node, step in zip(OUTPUTS, (1, -1, 1, -1), strict=True)
]
"""The outputs of four networks, each as a table with its own order of rows and columns."""


@pytest.fixture(autouse=True)
def plain_pickling(monkeypatch) -> None:
    """Xarray imports Dask, whose tblib would change how the errors of all tests are pickled."""
    monkeypatch.setitem(sys.modules, "tblib.pickling_support", None)


def labelled(frame: pd.DataFrame) -> xr.DataArray:
    named = {"picture": frame.index.to_list(), "class": frame.columns.to_list()}
    return xr.DataArray(frame.to_numpy(), named, ("picture", "class"))


WITH_NAMED_ROWS: dict[str, Callable[[pd.DataFrame], object]] = {
    "pandas": lambda frame: frame,
    "polars": lambda frame: pl.from_pandas(frame.reset_index(names="file")),
    "a query of polars": lambda frame: pl.from_pandas(frame.reset_index(names="file")).lazy(),
    "pyarrow": pa.Table.from_pandas,
    "a batch of pyarrow": pa.RecordBatch.from_pandas,
    "xarray": labelled,
}


@pytest.mark.slow_after_first
@pytest.mark.parametrize("convert", WITH_NAMED_ROWS.values(), ids=WITH_NAMED_ROWS)
def test_classes_and_samples_are_matched_by_name(
    convert: Callable[[pd.DataFrame], object],
) -> None:
    agreed = poqi.agree([convert(frame) for frame in SHUFFLED]).to_frame().agreed_label
    assert agreed.to_dict() == {"a.png": "dog", "b.png": "cat", "c.png": None}


def test_tables_of_several_packages_vote_together() -> None:
    first, *others = (frame.sort_index().reset_index(drop=True) for frame in SHUFFLED)
    mixed = [first, *map(pl.from_pandas, others[:2]), pa.Table.from_pandas(others[2])]
    assert poqi.agree(mixed).to_frame().agreed_label.tolist() == ["dog", "cat", None]


@pytest.mark.slow
@pytest.mark.parametrize(
    "order", [("model", "picture", "class"), ("picture", "class", "model")], ids=" ".join
)
def test_the_dimensions_of_one_labelled_array_come_in_any_order(order: tuple[str, ...]) -> None:
    nodes = xr.Dataset({f"net{n}": labelled(frame) for n, frame in enumerate(SHUFFLED)})
    for together in (nodes, nodes.to_array("model").transpose(*order)):
        result = poqi.agree(together)
        assert result.nodes == ("net0", "net1", "net2", "net3")
        assert result.to_frame().agreed_label.to_dict()["a.png"] == "dog"


def test_an_array_that_lies_the_other_way_is_turned_by_the_names_of_its_dimensions() -> None:
    arrays = [xr.DataArray(node, dims=("x", "y")) for node in np.eye(3)[[[1, 0, 2]] * 3]]
    arrays.append(xr.DataArray(np.eye(3)[[1, 0, 2]].T, dims=("y", "x")))
    assert poqi.agree(arrays).labels.tolist() == [1, 0, 2]


def test_names_that_are_numbers_come_back_as_numbers() -> None:
    frames = [pl.DataFrame(node, ANIMALS).with_columns(id=pl.Series([7, 9, 4])) for node in OUTPUTS]
    assert poqi.agree(frames).samples == (7, 9, 4)
