"""Tensors saved by PyTorch are read without running code from the file.

The files in ``pytorch`` were written by ``torch.save`` of PyTorch 2.13.  They contain the numbers 0
to 11, divided by 8, in four rows.
"""

import sys
from pathlib import Path
from zipfile import ZIP_DEFLATED, ZipFile

import numpy as np
import pytest

from poqi_runner.errors import DataError
from tests.ensembles.helpers.read_files import vote_on

FILES = Path(__file__).parent / "pytorch"
ROWS = np.arange(12).reshape(4, 3) / 8


def tensor_in(path: Path, name: str) -> list[object]:
    return vote_on(path, number=name).answers.tolist()


@pytest.mark.torch
def test_each_type_of_tensor_is_read() -> None:
    """The file also has a plain number, its epoch."""
    path = FILES / "tensors.pt"
    assert tensor_in(path, "labels") == [0, 1, 2, 1]
    assert tensor_in(path, "part") == ROWS[:, 1:].tolist()
    for name in "single", "bfloat16", "turned", "parameter":
        assert tensor_in(path, name) == ROWS.tolist(), name
    # These have three and two mantissa bits.
    assert tensor_in(path, "float8_e4m3fn") == pytest.approx(ROWS, rel=0.07)
    assert tensor_in(path, "float8_e5m2") == pytest.approx(ROWS, rel=0.13)


@pytest.mark.torch
def test_arrays_of_numpy_1_are_read(tmp_path: Path) -> None:
    """Pickles from NumPy 1 refer to a module that NumPy 2 has renamed."""
    with ZipFile(FILES / "tensors.pt") as new, ZipFile(tmp_path / "old.pt", "w") as old:
        for member in new.infolist():
            data = new.read(member)
            assert member.filename != "tensors/data.pkl" or b"numpy._core" in data
            old.writestr(member, data.replace(b"numpy._core", b"numpy.core"))
    assert tensor_in(tmp_path / "old.pt", "labels") == [0, 1, 2, 1]


@pytest.mark.torch
def test_the_format_of_pytorch_before_1_6_is_named() -> None:
    with pytest.raises(DataError, match=r"before 1\.6.*save it again"):
        tensor_in(FILES / "before_1_6.pt", "single")


@pytest.mark.torch
def test_a_whole_network_is_refused_by_name() -> None:
    with pytest.raises(
        ValueError, match=r"contains a Python object, 'torch.nn.modules.linear.Linear"
    ):
        vote_on(FILES / "module.pt")


@pytest.mark.torch
def test_a_damaged_file_is_named(tmp_path: Path) -> None:
    name = "tensors.pt"
    data = (FILES / name).read_bytes()
    for length in (0, 50, len(data) // 2, len(data) - 20):
        (tmp_path / name).write_bytes(data[:length])
        with pytest.raises(ValueError, match="is not a file of tensors, or is damaged"):
            vote_on(tmp_path / name)


def saved(path: Path, entries: object) -> Path:
    """Write arrays and plain objects as ``torch.save`` or ``numpy.save`` does."""
    if path.suffix == ".npy":
        np.save(path, entries)
    else:
        pytest.importorskip("torch").save(entries, path)
    return path


@pytest.mark.parametrize("name", [pytest.param("a.pt", marks=pytest.mark.torch), "a.npy"])
def test_an_entry_that_is_none_is_skipped(name: str, tmp_path: Path) -> None:
    path = saved(tmp_path / name, {"logits": ROWS, "features": None})
    assert tensor_in(path, "logits") == ROWS.tolist()


@pytest.mark.parametrize("name", [pytest.param("a.pt", marks=pytest.mark.torch), "a.npy"])
@pytest.mark.parametrize("entry", [[{"loss": 1}], [[1], [1, 2]], [ROWS, ROWS.T], [ROWS, None]])
def test_an_entry_that_is_no_array_is_named(entry: object, name: str, tmp_path: Path) -> None:
    with pytest.raises(ValueError, match=f"{name}: the entry 'history' is no array, since it"):
        vote_on(saved(tmp_path / name, {"logits": ROWS, "history": entry}))


@pytest.mark.torch
@pytest.mark.parametrize("field", ["logits", "preds"])
def test_the_refusal_of_equally_long_batches_names_them(field: str, tmp_path: Path) -> None:
    for name, logits in zip(
        "abc", np.random.default_rng(0).normal(size=(3, 4, 20, 5)), strict=True
    ):
        batches = logits if field == "logits" else logits.argmax(axis=2)
        saved(tmp_path / f"{name}.pt", {field: [*batches], "labels": [np.arange(20) % 5] * 4})
    with pytest.raises(ValueError, match=f"if {field} is a list of batches, save torch.cat"):
        vote_on(tmp_path)


@pytest.mark.torch
@pytest.mark.parametrize("compression", [0, ZIP_DEFLATED])
def test_tensors_from_a_gpu_are_read(compression: int, tmp_path: Path) -> None:
    with ZipFile(FILES / "tensors.pt") as cpu, ZipFile(tmp_path / "a.pt", "w", compression) as gpu:
        for name in cpu.namelist():
            data = cpu.read(name).replace(b"X\3\0\0\0cpu", b"X\6\0\0\0cuda:0")
            assert not name.endswith("data.pkl") or b"cuda:0" in data
            gpu.writestr(name, data)
    assert tensor_in(tmp_path / "a.pt", "single") == ROWS.tolist()


@pytest.mark.torch
def test_arrays_are_read_beside_what_the_program_has_allowed(tmp_path: Path) -> None:
    serialization = pytest.importorskip("torch").serialization
    names = np.array(["cat", "dog", "cat"], object)
    path = saved(tmp_path / "a.pt", {"names": names, "logits": ROWS[:3], "loss": np.float32(1)})
    with serialization.safe_globals([np.ndarray, np.dtype, ROWS.__reduce__()[0]]):
        before = {*serialization.get_safe_globals()}
        assert vote_on(path, answer="names").answers.tolist() == [*names]
        assert tensor_in(path, "logits") == ROWS[:3].tolist()
        assert {*serialization.get_safe_globals()} == before


@pytest.mark.torch
def test_floats_of_eight_bits_are_read_from_safetensors(tmp_path: Path) -> None:
    torch, path = pytest.importorskip("torch"), tmp_path / "a.safetensors"
    small = torch.tensor(ROWS).to(torch.float8_e4m3fn)
    pytest.importorskip("safetensors.torch").save_file({"small": small}, path)
    assert tensor_in(path, "small") == pytest.approx(ROWS, rel=0.07)


@pytest.mark.parametrize(("name", "package"), [("a.pt", "torch"), ("a.safetensors", "safetensors")])
def test_a_missing_package_is_named(
    name: str, package: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setitem(sys.modules, package, None)
    (tmp_path / name).write_bytes((FILES / "tensors.pt").read_bytes())
    with pytest.raises(ValueError, match=f'needs {package}.*pip install .*"{package}>='):
        vote_on(tmp_path / name)


@pytest.mark.torch
@pytest.mark.filterwarnings("ignore:Detected pickle protocol")
@pytest.mark.parametrize("protocol", [0, 4, 5])
def test_a_refused_pickle_protocol_is_told_from_damage(protocol: int, tmp_path: Path) -> None:
    import torch

    torch.save(torch.tensor(ROWS), path := tmp_path / "a.pt", pickle_protocol=protocol)
    with pytest.raises(DataError, match=f"saved with pickle_protocol={protocol}") as refusal:
        vote_on(path)
    assert "damaged" not in str(refusal.value).replace(str(tmp_path), "")
    path.write_bytes(path.read_bytes()[:-200])
    with pytest.raises(DataError, match="is damaged"):
        vote_on(path)
