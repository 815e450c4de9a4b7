"""Where the time of the tests goes.

As a plugin, this appends each test's seconds to the file that ``POQI_TEST_TIMES`` names.
``python tests/durations.py FILE`` prints the longest tests in it, and each folder's share.
"""

import os
import sys
from collections import Counter
from pathlib import Path

VERDICTS = "core", "spec", "checker", "traces", "runner"
"""The folders on which verdicts rest; CONTRIBUTING.md has the budget."""


def pytest_configure(config) -> None:
    # It is taken away, since a pytest that a test starts is already counted as that test.
    if file := os.environ.pop("POQI_TEST_TIMES", ""):
        config.pluginmanager.register(Stopwatch(Path(file)))


class Stopwatch:
    def __init__(self, file: Path) -> None:
        self.file, self.seconds = file, Counter()

    def pytest_runtest_logreport(self, report) -> None:
        self.seconds[report.nodeid] += report.duration

    def pytest_sessionfinish(self) -> None:
        lines = (f"{seconds:.3f} {test}\n" for test, seconds in self.seconds.items())
        with self.file.open("a", encoding="utf-8") as file:
            file.write("".join(lines))


def folder_of(test: str) -> str:
    """Return the folder in ``tests`` that has a test; a cluster's commands are of an extension."""
    if test.startswith("tests/commands/cluster/"):
        return "extensions"
    folders = test.partition("::")[0].split("/")[1:-1]
    return folders[0] if folders else "."


def print_summary(file: Path) -> None:
    tests, folders = Counter(), Counter()
    for line in file.read_text(encoding="utf-8").splitlines():
        seconds, test = line.split(" ", 1)
        tests[test] += float(seconds)
        folders[folder_of(test)] += float(seconds)
    print("+ the 30 longest tests")
    for test, seconds in tests.most_common(30):
        print(f"{seconds:5.0f} s  {test}")
    print("+ each folder's share of the tests' time")
    together = f"{', '.join(VERDICTS)} together", sum(folders[name] for name in VERDICTS)
    for name, seconds in (*folders.most_common(), together):
        print(f"{seconds:5.0f} s  {seconds / (folders.total() or 1):4.0%}  {name}")


if __name__ == "__main__":
    print_summary(Path(sys.argv[1]))
