"""The mark ``slow``, which a case gets by its measured time, and the mark ``default``.

``slow_cases.txt`` lists the slow cases.  Each run notes its times in pytest's cache, and
``python -m pytest --rewrite-slow-cases`` brings the list up to date with the latest of them.

Without ``-m``, pytest runs the cases marked ``default``: all those of a file or test that the
command names, and of the rest those that are neither ``slow`` nor ``torch``.
"""

import os
from collections import defaultdict
from collections.abc import Collection, Iterable
from pathlib import Path

import pytest

LIST = Path(__file__).with_suffix(".txt")
HEAD = (
    "# Written by: python -m pytest --rewrite-slow-cases.  A name alone stands for all its cases.\n"
)
SECONDS = "poqi/seconds"
"""The key of the times in pytest's cache."""
QUICK, SLOW = 0.1, 0.5
"""Between these seconds a case keeps its mark, so that noise does not change the list."""

GUARANTEES = {
    "tests/checker/actors/test_logs_and_liveness_in_proofs.py"
    "::test_what_is_proved_holds_in_the_plain_search",
    "tests/checker/proofs/test_core_follows_the_proof.py"
    "::test_the_shipped_rules_keep_to_their_proof[broadcast-3-0]",
    "tests/checker/proofs/test_theorems.py::test_a_theorem_is_proved[inductive-invariant]",
    "tests/checker/reductions/test_composed_engine_against_full_search.py"
    "::test_composed_views_show_what_the_unreduced_engine_sees",
    "tests/checker/reductions/test_node_alone.py::test_the_plain_search_agrees[question0]",
    "tests/checker/symbolic/test_against_cpython.py"
    "::test_random_programs_do_what_they_do_in_cpython",
    "tests/python/test_requests_of_checks.py::test_drawn_arguments_give_one_request_both_ways",
    "tests/refuters/test_audit.py::test_an_audit_never_passes_a_history_that_was_changed",
    "tests/refuters/test_certified_samples.py"
    "::test_no_run_of_hardened_refutes_certify_robustness_or_liars_withstood[4-1]",
    "tests/runner/models/test_parts_of_items.py"
    "::test_a_further_part_is_used_or_named[stand_in-dict-data set]",
    "tests/spec/test_state_graphs.py::test_both_have_the_same_state_graph[P31]",
    "tests/test_holds_after_an_edit.py::test_random_runs_refute_a_holds_that_a_shortcut_got_wrong",
    "tests/test_mutants.py"
    "::test_a_mistake_in_the_core_is_noticed[a node decides with one commit fewer than a quorum]",
    "tests/test_pages.py::test_the_readme_shows_a_counterexample",
}
"""The cheapest tests of the guarantees in CONTRIBUTING.md.  They are never marked slow."""


def function_of(case: str) -> str:
    """Return a test's ID without its parameters."""
    return case.partition("[")[0]


def file_of(case: str) -> str:
    """Return the path in a test's ID."""
    return case.partition("::")[0]


def parse(text: str) -> set[str]:
    """Return the IDs in a list, in which the names of tests are indented under their file."""
    listed = set()
    for line in text.splitlines():
        if line.startswith("tests/"):
            file = line
        elif line.startswith("  "):
            listed.add(f"{file}::{line[2:]}")
    return listed


def as_text(listed: Iterable[str]) -> str:
    """Return the list with these IDs."""
    by_file = defaultdict(str)
    for case in sorted(listed):
        file, _, name = case.partition("::")
        by_file[file] += f"  {name}\n"
    return HEAD + "".join(f"{file}\n{names}" for file, names in by_file.items())


def is_listed(case: str, listed: Collection[str]) -> bool:
    """Tell whether the list names the case, or its whole function."""
    return case in listed or function_of(case) in listed


def should_be_slow(case: str, listed: Collection[str], seconds: dict[str, float]) -> bool:
    """Tell which mark the case's time asks for.  Without a time, it keeps its mark."""
    if is_listed(case, GUARANTEES):
        return False
    if case not in seconds or QUICK <= seconds[case] <= SLOW:
        return is_listed(case, listed)
    return seconds[case] > SLOW


def rewritten(cases: Collection[str], listed: set[str], seconds: dict[str, float]) -> set[str]:
    """Return the IDs of the slow ones among all ``cases``; a function's if all its cases are."""
    slow = {case for case in cases if should_be_slow(case, listed, seconds)}
    partly_quick = {function_of(case) for case in cases if case not in slow}
    return {case if function_of(case) in partly_quick else function_of(case) for case in slow}


def list_named_paths(config: pytest.Config) -> list[Path]:
    """Return the files and folders that the command names; ``tests`` if it names none."""
    folder = config.invocation_params.dir
    return [Path(os.path.normpath(folder / file_of(word))) for word in config.args]


def pytest_addoption(parser: pytest.Parser) -> None:
    """Add the options that list and correct wrong marks."""
    parser.addoption(
        "--list-wrong-marks",
        action="store_true",
        help="name the tests whose latest time asks for another mark",
    )
    parser.addoption(
        "--rewrite-slow-cases",
        action="store_true",
        help=f"run no test, but write {LIST.name} from the times of the latest runs",
    )


@pytest.hookimpl(tryfirst=True)  # Before ``-m`` selects by the marks.
def pytest_collection_modifyitems(config: pytest.Config, items: list[pytest.Item]) -> None:
    """Mark the cases, and put slow ones last, so that a quick test that fails is seen early."""
    listed = parse(LIST.read_text(encoding="utf-8"))
    if config.getoption("rewrite_slow_cases"):
        if config.args_source is not pytest.Config.ArgsSource.TESTPATHS:
            raise pytest.UsageError("--rewrite-slow-cases needs all tests: name no file or folder")
        cases = [item.nodeid for item in items if not item.get_closest_marker("torch")]
        listed = rewritten(cases, listed, config.cache.get(SECONDS, {}))
        LIST.write_text(as_text(listed), encoding="utf-8")
        pytest.exit(f"wrote {LIST}", returncode=0)
    named_files = {path for path in list_named_paths(config) if path.is_file()}
    for item in items:
        if is_listed(item.nodeid, listed):
            item.add_marker(pytest.mark.slow)
        is_costly = item.get_closest_marker("slow") or item.get_closest_marker("torch")
        if item.path in named_files or not is_costly:
            item.add_marker(pytest.mark.default)
    items.sort(key=lambda item: is_listed(item.nodeid, listed))


def pytest_terminal_summary(terminalreporter: pytest.TerminalReporter) -> None:
    """Say what was left out, and note the time of each passed test with that of its fixtures."""
    config = terminalreporter.config
    if config.getoption("markexpr") == "default" and any(
        map(Path.is_dir, list_named_paths(config))
    ):
        terminalreporter.write_line(
            "tests marked slow or torch were left out; to run them, name their file or add -m ''"
        )
    if not hasattr(config, "cache") or hasattr(config, "workerinput"):
        return
    passed = terminalreporter.stats.get("passed", [])
    measured = {call.nodeid: call.duration for call in passed if "torch" not in call.keywords}
    for report in terminalreporter.stats.get("", []):  # These are of setups and teardowns.
        if report.nodeid in measured:
            measured[report.nodeid] += report.duration
    seconds = config.cache.get(SECONDS, {}) | measured
    if measured:
        config.cache.set(SECONDS, seconds)
    if config.getoption("list_wrong_marks"):
        listed = parse(LIST.read_text(encoding="utf-8"))
        for case in sorted(seconds, key=seconds.get, reverse=True):
            is_slow = is_listed(case, listed)
            if should_be_slow(case, listed, seconds) != is_slow:
                mark = "slow" if is_slow else "not slow"
                terminalreporter.write_line(f"{seconds[case]:6.2f} s, but marked {mark}: {case}")
