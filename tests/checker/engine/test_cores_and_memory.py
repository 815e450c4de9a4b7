"""Tests of how many CPU cores and how much memory the checker may use."""

from pathlib import Path

import pytest

from poqi_common import resources

HALF_A_GIBIBYTE = 1 << 29


@pytest.mark.parametrize(
    ("own", "files"),
    [
        (
            "0::/job/step\n",
            {"job/cpu.max": "150000 100000", "job/memory.max": HALF_A_GIBIBYTE}
            | {"job/step/cpu.max": "max 100000", "job/step/memory.max": "max"},
        ),
        (
            "5:memory:/docker/7\n4:cpu,cpuacct:/docker/7\n0::/\n",
            {"cpu,cpuacct/cpu.cfs_quota_us": 150_000, "cpu,cpuacct/cpu.cfs_period_us": 100_000}
            | {"memory/memory.limit_in_bytes": HALF_A_GIBIBYTE},
        ),
    ],
    ids=["a batch system, version 2", "a container, version 1"],
)
def test_a_container_allows_less_than_the_machine_has(
    own: str, files: dict[str, object], tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("os.process_cpu_count", lambda: 4)
    monkeypatch.setattr(resources, "_GROUPS_OF_THIS_PROCESS", tmp_path / "own")
    monkeypatch.setattr(resources, "_CONTROL_GROUPS", tmp_path)
    monkeypatch.setattr(resources, "occupied_kibibytes", lambda: 100 << 10)
    assert resources.cores() == 4
    (tmp_path / "own").write_text(own)
    for name, text in files.items():
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).write_text(f"{text}\n")
    assert resources.cores() == 2
    assert resources.affordable_mebibytes() == 100 + 412 * 3 // 4


@pytest.mark.parametrize(
    ("own", "limit", "usage", "prefix"),
    [
        ("0::/job/step\n", "job/memory.max", "job/memory.current", ""),
        ("5:memory:/\n", "memory/memory.limit_in_bytes", "memory/memory.usage_in_bytes", "total_"),
    ],
)
def test_what_other_processes_of_the_container_use_is_not_free(
    own: str, limit: str, usage: str, prefix: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(resources, "_GROUPS_OF_THIS_PROCESS", tmp_path / "own")
    monkeypatch.setattr(resources, "_CONTROL_GROUPS", tmp_path)
    monkeypatch.setattr(resources, "occupied_kibibytes", lambda: 100 << 10)
    (group := (tmp_path / limit).parent).mkdir()
    for name, text in ("own", own), (limit, HALF_A_GIBIBYTE), (usage, 472 << 20):
        (tmp_path / name).write_text(str(text))
    assert resources.affordable_mebibytes() == 100 + 40 * 3 // 4
    cached = f"{prefix}active_file {20 << 20}\n{prefix}inactive_file {60 << 20}\n"
    (group / "memory.stat").write_text(f"anon {392 << 20}\n{cached}")
    assert resources.affordable_mebibytes() == 100 + 120 * 3 // 4
    if prefix:
        (group / "memory.kmem.usage_in_bytes").write_text(str(200 << 20))
    else:
        slab = f"slab_reclaimable {200 << 20}\nslab_unreclaimable {8 << 20}\nslab {208 << 20}\n"
        (group / "memory.stat").write_text(cached + slab)
    assert resources.affordable_mebibytes() == 100 + 320 * 3 // 4


def test_freed_memory_no_longer_counts_as_occupied() -> None:
    before = resources.occupied_kibibytes()
    much = bytearray(b"1") * (64 << 20)
    assert resources.occupied_kibibytes() > before + 60_000
    del much
    assert resources.occupied_kibibytes() < before + 30_000
