"""Which tests run without ``-m``: those with the mark ``default``, which this plugin gives.

These are all tests of a file that the command names, and of the rest those that are neither
``slow`` nor ``torch``.  The mark ``slow_after_first`` makes all cases of a test slow but the first.

The mark ``each_value`` cuts the cross-product of a test's parameters to few cases, in which each
value occurs at least once.  A soak runs all combinations.
"""

import os
import re
from collections import Counter, defaultdict
from pathlib import Path

import pytest

from tests.soaking import scaled

_MARK_OF_A_COSTLY_FILE = re.compile(r"^pytestmark = \[?\s*pytest\.mark\.(slow|torch)\b", re.M)


def as_slow(*cases: object) -> list[object]:
    """Mark some cases of a test as slow, where its cheapest case is to stay a default test."""
    return [
        pytest.param(*(case if type(case) is tuple else (case,)), marks=pytest.mark.slow)
        for case in cases
    ]


def list_named_paths(config: pytest.Config) -> list[Path]:
    """Return the files and folders that the command names; ``tests`` if it names none."""
    folder = config.invocation_params.dir
    return [Path(os.path.normpath(folder / word.partition("::")[0])) for word in config.args]


def pytest_ignore_collect(collection_path: Path, config: pytest.Config) -> bool | None:
    """Do not even import a file without default tests, if only those are to run."""
    if config.getoption("markexpr") == "default" and collection_path.match("test_*.py"):
        is_costly_file = _MARK_OF_A_COSTLY_FILE.search(collection_path.read_text(encoding="utf-8"))
        if is_costly_file and collection_path not in list_named_paths(config):
            return True
    return None


def is_further_case(item: pytest.Item) -> bool:
    """Return whether ``item`` is a case of a parametrized test, and not its first."""
    return hasattr(item, "callspec") and any(item.callspec.indices.values())


def is_costly(item: pytest.Item) -> bool:
    return any(map(item.get_closest_marker, ("slow", "torch")))


def list_spare_cases(cases: list[pytest.Function]) -> list[pytest.Function]:
    """Return the cases of one test that are left over once each value has occurred."""
    spare = {case: [(name, id(it)) for name, it in case.callspec.params.items()] for case in cases}
    uses = Counter[tuple[str, int]]()

    def rank(case: pytest.Function) -> tuple[int, int]:
        counts = [uses[value] for value in spare[case]]
        return -counts.count(0), sum(counts)

    while spare and rank(best := min(spare, key=rank))[0]:
        uses.update(spare.pop(best))
    return [*spare]


def cut_cross_products(items: list[pytest.Item]) -> None:
    tests = defaultdict(list)
    for item in items:
        if item.get_closest_marker("each_value"):
            tests[item.parent, item.originalname].append(item)
    spare = {case for cases in tests.values() for case in list_spare_cases(cases)}
    items[:] = scaled(ci=[item for item in items if item not in spare], soak=items)


@pytest.hookimpl(tryfirst=True)  # Before ``-m`` selects by the marks.
def pytest_collection_modifyitems(config: pytest.Config, items: list[pytest.Item]) -> None:
    """Give the mark, and put slow tests last, so that a quick test that fails is seen early."""
    cut_cross_products(items)
    named_files = {path for path in list_named_paths(config) if path.is_file()}
    for item in items:
        if item.get_closest_marker("slow_after_first") and is_further_case(item):
            item.add_marker(pytest.mark.slow)
        if item.path in named_files or not is_costly(item):
            item.add_marker(pytest.mark.default)
    items.sort(key=lambda item: item.get_closest_marker("slow") is not None)


def pytest_terminal_summary(terminalreporter: pytest.TerminalReporter) -> None:
    """Say what was left out."""
    config = terminalreporter.config
    is_default = config.getoption("markexpr") == "default"
    if is_default and any(map(Path.is_dir, list_named_paths(config))):
        terminalreporter.write_line(
            "tests marked slow or torch were left out; to run them, name their file or add -m ''"
        )
