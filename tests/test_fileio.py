"""A file is written whole or not at all, and keeps its permissions."""

import os
import signal
import struct
import subprocess
import sys
from contextlib import contextmanager
from pathlib import Path
from random import Random
from tempfile import TemporaryDirectory

import pytest

import poqi
from poqi.main import main
from poqi_common.errors import CommandError
from poqi_common.file_kinds import FileKind
from poqi_common.fileio import write_file
from poqi_common.output import check_writable

GOLDEN = Path(__file__).parent / "traces" / "golden"
FORGED, ANOTHER = GOLDEN / "forged_final.itf.json", GOLDEN / "two_words_with_vectors.itf.json"


def draw(trace: Path, path: Path) -> int:
    return main(["show", str(trace), "--svg", str(path)])


def test_nothing_half_written_is_left(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    def full(_: int) -> None:
        raise OSError(28, "No space left on device")

    path = tmp_path / "run.svg"
    assert draw(ANOTHER, path) == 0
    before = path.read_bytes()
    monkeypatch.setattr(os, "fdatasync", full)
    assert draw(FORGED, path) == 4
    assert "No space left" in capsys.readouterr().err
    assert path.read_bytes() == before
    assert list(tmp_path.iterdir()) == [path]


@pytest.mark.slow
def test_two_can_write_the_same_file_at_once(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    path, flush, meanwhile = tmp_path / "run.svg", os.fdatasync, []

    def write_another(descriptor: int) -> None:
        monkeypatch.setattr(os, "fdatasync", flush)
        assert draw(ANOTHER, path) == 0
        meanwhile.append(path.read_bytes())

    assert draw(FORGED, tmp_path / "alone.svg") == 0
    monkeypatch.setattr(os, "fdatasync", write_another)
    assert draw(FORGED, path) == 0
    assert path.read_bytes() == (tmp_path / "alone.svg").read_bytes() != meanwhile[0]


def test_a_replaced_file_keeps_its_mode_and_is_never_more_public(tmp_path, monkeypatch) -> None:
    path, link, meanwhile = tmp_path / "file", tmp_path / "link", []
    path.touch()
    link.symlink_to(path)
    monkeypatch.setattr(os, "fdatasync", lambda file: meanwhile.append(os.fstat(file).st_mode))
    for mode in Random(0).sample(range(0o600, 0o1000), 20):
        path.chmod(mode)
        write_file(link, str(mode))
        assert path.read_text() == str(mode)
        assert {path.stat().st_mode & 0o777, meanwhile.pop() & 0o777} == {mode}
        write_file(link, "a key", private=True)
        assert path.stat().st_mode & 0o777 == mode & 0o700


def test_a_replaced_file_keeps_its_acl_whatever_the_default_of_its_folder(tmp_path: Path) -> None:
    def with_reader(user: int) -> bytes:
        entries = (1, 6, -1), (2, 4, user), (4, 0, -1), (16, 4, -1), (32, 0, -1)
        return struct.pack("<I", 2) + b"".join(struct.pack("<HHi", *one) for one in entries)

    def access(path: Path) -> tuple[int, list[bytes]]:
        return path.stat().st_mode, [os.getxattr(path, name) for name in os.listxattr(path)]

    paths = plain, shared = tmp_path / "plain", tmp_path / "shared"
    for path in paths:
        write_file(path, "old")
    plain.chmod(0o640)
    try:
        os.setxattr(shared, "system.posix_acl_access", with_reader(1234))
    except AttributeError, OSError:
        pytest.skip("this file system has no ACLs")
    os.setxattr(tmp_path, "system.posix_acl_default", with_reader(4321))
    for path in paths:
        before = access(path)
        write_file(path, "new")
        assert access(path) == before
    write_file(tmp_path / "new", "new")
    assert with_reader(4321) in access(tmp_path / "new")[1]


NOBODY = 65534


@contextmanager
def without_root():
    """Act as a user for whom a file's mode counts."""
    before = os.getresuid()
    if os.geteuid() == 0:
        os.setresuid(NOBODY, NOBODY, 0)
    try:
        yield
    finally:
        os.setresuid(*before)


def test_a_write_protected_result_is_refused() -> None:
    # Only its owner can enter pytest's folder.
    with TemporaryDirectory() as name:
        Path(name).chmod(0o777)  # A rename would succeed here.
        path = Path(name, "agreed.csv")
        poqi.agree([["cat", "dog"]] * 3).save(path)
        before, other = path.read_bytes(), poqi.agree([["dog", "cat"]] * 3)
        path.chmod(0o444)
        with without_root():
            with pytest.raises(PermissionError, match="write-protected"):
                other.save(path)
            with pytest.raises(CommandError, match="write-protected"):
                check_writable(path, FileKind.TABLE_OF_AGREED_LABELS)
        assert path.read_bytes() == before


@pytest.mark.slow  # Starts Python.
@pytest.mark.parametrize("number", [signal.SIGTERM, signal.SIGHUP])
def test_a_request_to_end_leaves_no_hidden_copy(number: signal.Signals, tmp_path: Path) -> None:
    (path := tmp_path / "file").write_text("old")
    program = f"""
import pathlib, signal
from poqi_common.fileio import replacing
with replacing(pathlib.Path({str(path)!r})) as file:
    file.write(b"new")
    signal.raise_signal({int(number)})
"""
    assert subprocess.run([sys.executable, "-c", program], check=False).returncode == -number
    assert ([*tmp_path.iterdir()], path.read_text()) == ([path], "old")
