"""Ctrl-C in the search for one property loses no verdict on another."""

import signal
from contextlib import nullcontext

import pytest

from poqi_checker.answer import answer
from poqi_checker.budget import Resource
from poqi_checker.poqi_protocol.planner import conclusion, directed, parallel
from poqi_common.interrupt import ctrl_c_ends_searches
from tests.checker.helpers.partial_answers import asked, verdicts

QUESTION = asked("validity,agreement,termination", labels=3, byzantine=(0,))


@pytest.mark.slow  # Runs a search.
@pytest.mark.each_value
@pytest.mark.parametrize("handling", [ctrl_c_ends_searches, nullcontext], ids=["command", "python"])
@pytest.mark.parametrize(
    ("module", "name", "expected"),
    [
        (parallel, "answer_instance", "holds holds"),
        (directed, "run_of", "holds holds violated"),
        (conclusion, "with_true_symmetry", "holds holds violated"),
    ],
    ids=["search", "last runs", "shortening"],
)
def test_what_is_known_is_kept(handling, module, name, expected, monkeypatch, tmp_path) -> None:
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path))
    monkeypatch.setattr("poqi_checker.budget._SECONDS_BETWEEN_CHECKS", 0)
    original = getattr(module, name)

    def press_once(*arguments):
        monkeypatch.setattr(module, name, original)
        signal.raise_signal(signal.SIGINT)
        return original(*arguments)

    monkeypatch.setattr(module, name, press_once)
    before = signal.signal(signal.SIGINT, signal.default_int_handler)
    try:
        with handling():
            found = answer(QUESTION)
    finally:
        signal.signal(signal.SIGINT, before)
    assert getattr(module, name) is original
    assert verdicts(found).startswith(expected)
    assert found.exhausted is Resource.CTRL_C or module is conclusion
