"""An audit never passes a history that was changed, at one node or at all."""

import json
import shutil
import sqlite3
from contextlib import closing

import pytest

from poqi.main import main
from tests.extensions.cluster.helpers.cluster_world import run_lab
from tests.extensions.cluster.helpers.histories import files_of, one_history
from tests.extensions.cluster.helpers.new_members import NewMember, begun

PAGE = 4096


@pytest.fixture(scope="module")
def lab(tmp_path_factory):
    """Run a cluster over a membership change, and keep its history as it was after each step."""
    folder = tmp_path_factory.mktemp("audited")

    async def scenario(lab):
        for step in range(8):
            await one_history(lab)
            store = lab.nodes[0].history.recorder.store
            store.save()
            store.copy_to(folder / f"earlier{step}")
            if step == 4:
                await lab.kill(3)
                new = NewMember(lab, 3, (0, 1, 2))
                lab.nodes[0].change(new.change)
                await begun(lab, 1)
                new.start()
            else:
                await lab.ask(*range(step, 1 + 30 * step))
        await one_history(lab)

    lab = run_lab(folder, scenario)
    for name in "cluster.toml", "epochs.json":
        shutil.copy(lab / "node0" / name, lab)
    return lab


def run(file, *statements):
    with closing(sqlite3.connect(file)) as database:
        database.executescript(";".join(statements))


def cut(file, size, first, second):
    rows = (f"DELETE FROM {table} WHERE position >= {first}" for table in TABLES)
    run(file, *rows, f"UPDATE state SET size = {first}" * (second % 2))


def roll_back(file, size, first, second):
    shutil.copy(file.parents[2] / f"earlier{first % 8}", file)


def swap(file, size, first, second):
    moves = (first, -1), (second, first), (-1, second)
    for table in TABLES[(first + second) % 2 :]:
        run(
            file, *(f"UPDATE {table} SET position = {to} WHERE position = {at}" for at, to in moves)
        )


def drop_bodies(file, size, first, second):
    rows = (f"DELETE FROM {table} WHERE position <= {first}" for table in TABLES[1:])
    run(file, *rows, f"UPDATE state SET first_body = {first + 1}" if second % 3 else "")


def zero_a_page(file, size, first, second):
    data = bytearray(file.read_bytes())
    begin = (first * size + second) % (len(data) // PAGE) * PAGE
    assert any(data[begin : begin + PAGE])
    data[begin : begin + PAGE] = bytes(PAGE)
    file.write_bytes(data)


def truncate(file, size, first, second):
    file.write_bytes(file.read_bytes()[: file.stat().st_size * first // size])


TABLES = "leaves", "bodies", "search"
CHANGES = cut, roll_back, swap, drop_bodies, zero_a_page, truncate


def test_an_audit_never_passes_a_history_that_was_changed(lab, trials, capsys):
    files = files_of(lab)
    good = [file.read_bytes() for file in files]
    audit = ["cluster", "audit", str(lab), "--json", *(f"--file={file}" for file in files)]
    with closing(sqlite3.connect(files[0])) as database:
        (size,) = database.execute("SELECT size FROM state").fetchone()
    assert main(audit) == 0
    sound = json.loads(capsys.readouterr().out)
    assert (sound["verdict"], sound["checked"], sound["unchecked"]) == ("holds", size, 0)
    for random in trials(36):
        change = CHANGES[random.integers(len(CHANGES))]
        first, second = map(int, random.choice(size, 2, replace=False))
        changed = files if random.integers(2) else [files[random.integers(len(files))]]
        for file, content in zip(files, good, strict=True):
            for companion in file.parent.glob(f"{file.name}-*"):
                companion.unlink()
            file.write_bytes(content)
        for file in changed:
            change(file, size, first, second)
        status, error = main(audit), capsys.readouterr().err
        assert status != 0, (change.__name__, first, second, len(changed))
        assert "internal error" not in error
