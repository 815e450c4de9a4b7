"""A batch grows while that saves time, and then goes back to the quickest size."""

import numpy as np
import pytest

import poqi
from poqi_ensembles.models.asking import batches
from poqi_ensembles.models.asking.batch_size import BatchSize


def sizes_with(seconds_of, monkeypatch, tmp_path, inputs=400, setup=0.0, **options):
    """Return the size of each batch, if a fake clock lets one take ``seconds_of`` its size."""
    sizes, now = [], [0.0]

    def model(rows):
        now[0] += 0 if sizes else setup
        sizes.append(len(rows))
        now[0] += seconds_of(len(rows))
        return [0] * len(rows)

    monkeypatch.setattr(batches, "perf_counter", lambda: now[0])
    given = np.arange(inputs)[:, None] if isinstance(inputs, int) else inputs
    poqi.ask([model], given, cache=tmp_path, **options)
    return sizes[:-1]  # The last has what was left.


@pytest.mark.slow_after_first
@pytest.mark.each_value
@pytest.mark.parametrize("setup", [0, 100])
@pytest.mark.parametrize(
    ("each", "first", "rest"),
    [
        ({8: 1, 16: 1.25}, [8, 8, 16], 8),
        ({8: 1, 16: 1}, [8, 8], 16),
        ({8: 1, 16: 0.86}, [8, 8], 16),
        ({8: 1, 16: 0.84, 32: 0.9}, [8, 8, 16, 32], 16),
        ({8: 1, 16: 0.5, 32: 0.25, 64: 0.24}, [8, 8, 16, 32], 64),
    ],
)
def test_the_quickest_size_stays(each, first, rest, setup, monkeypatch, tmp_path):
    sizes = sizes_with(lambda size: size * each.get(size, 9), monkeypatch, tmp_path, setup=setup)
    assert sizes[: len(first)] == first
    assert {*sizes[len(first) :]} == {rest}


def test_quick_batches_grow_and_can_go_back(monkeypatch, tmp_path):
    sizes = sizes_with(lambda size: size / 100 if size > 32 else size / 1000, monkeypatch, tmp_path)
    assert (sizes[:4], {*sizes[4:]}) == ([8, 16, 32, 64], {32})


@pytest.mark.slow
def test_batches_that_take_no_time_end_at_4096(monkeypatch, tmp_path):
    sizes = sizes_with(lambda size: size / (1 << 20), monkeypatch, tmp_path, inputs=13_000)
    assert sizes[-3:] == [2048, 4096, 4096]


def test_a_given_size_stays(monkeypatch, tmp_path):
    assert {*sizes_with(lambda size: 1, monkeypatch, tmp_path, batch_size=5)} == {5}


@pytest.mark.slow  # Runs models.
def test_no_size_comes_back_for_which_memory_has_run_out(monkeypatch, tmp_path):
    calls = []

    def seconds_of(size):
        calls.append(size)
        if len(calls) > 5 and size > 16:
            raise MemoryError
        return {32: 1, 64: 9}.get(size, 2)

    sizes = sizes_with(seconds_of, monkeypatch, tmp_path)
    assert (sizes[:6], {*sizes[6:]}) == ([8, 8, 16, 32, 64, 32], {16})


def test_a_batch_that_its_bytes_have_cut_short_is_timed_too(monkeypatch, tmp_path):
    monkeypatch.setattr(batches, "_BATCH_BYTES", 11 * 8)
    sizes = sizes_with(lambda size: size**2, monkeypatch, tmp_path, inputs=100)
    assert (sizes[:3], {*sizes[3:]}) == ([8, 8, 12], {8})


def test_quick_batches_grow_without_a_gain_only_up_to_4096():
    size, sizes = BatchSize(None, step=8), []
    for _ in range(5):
        sizes.append(size.next)
        size.note(size.next, size.next / (1 << 20))
    assert sizes == [8, 64, 512, 4096, 4096]


def test_the_best_time_of_a_size_still_counts_after_memory_has_run_out():
    size = BatchSize(None, step=2)
    for seconds in (8, 8, 8):
        size.note(size.next, seconds)
    assert size.next == 32
    size.halve()
    size.note(16, 32)
    assert size.next == 16


@pytest.mark.filterwarnings("ignore")
def test_a_batch_with_a_failing_input_is_not_timed(monkeypatch, tmp_path):
    sizes = []

    def model(rows):
        sizes.append(len(rows))
        return [0 // int(row[0]) for row in rows]

    monkeypatch.setattr(batches, "perf_counter", float)
    asked = poqi.ask([model], np.arange(32)[:, None], cache=tmp_path)
    assert (asked.unanswered, sizes[-2:]) == ({"model": 1}, [8, 16])
