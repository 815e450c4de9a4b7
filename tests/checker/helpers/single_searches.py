"""Run one search on edited rules, without the random runs that a check would add."""

from dataclasses import replace

import pytest

from poqi_checker.budget import Budget
from poqi_checker.poqi_protocol.abstraction.engine import AbstractEngine
from poqi_checker.poqi_protocol.all_nodes.engine import explore
from poqi_checker.poqi_protocol.ordered_search import OrderedSearch
from poqi_checker.poqi_protocol.plain_search_in_rounds.engine import PlainSearchEngine
from poqi_checker.poqi_protocol.results.cache import notice_edits
from poqi_checker.poqi_protocol.results.counterexamples import violates
from poqi_checker.poqi_protocol.results.verdicts import Finding
from poqi_checker.question import Question
from poqi_core.protocols import published
from poqi_core.readings import PAPER
from poqi_core.runs.run import Run
from tests.checker.helpers.edited_functions import edit
from tests.checker.helpers.partial_answers import asked

MAJORITY = replace(PAPER, quorum="majority")

SEARCHES = {
    "sets": {"network": "rounds"},
    "abstract": {"network": "rounds", "abstract": ("heard",)},
    "plain": {"engine": "plain"},
    "reduced": {"engine": "reduced"},
    "reduced in rounds": {"network": "rounds", "engine": "reduced"},
    "ordered": {"network": "ordered"},
}


def change(monkeypatch, *one: str, module=published) -> None:
    edit(monkeypatch, module, *one)
    notice_edits()


def small(name: str = "decided-validity", **options) -> Question:
    return asked(name, MAJORITY, 3, 1, "AA?", **{"views": 1, "adversary_labels": 2} | options)


def search(question: Question) -> Finding:
    """Return the finding of one search, without the random runs that a check would add."""
    (case,), (entry,) = question.instances(), question.properties
    budget = Budget(seconds=300)
    if question.is_ordered:
        ordered = OrderedSearch([case], [entry])
        ordered.explore(budget)
        violation = ordered.violations.get(entry.name)
        return ordered.list_findings(entry)[case] if violation is None else violation[1]
    if question.engine != "auto" and not question.abstract:  # An abstraction names "plain".
        (result,) = explore(question, case, [[entry]], budget, {})
        return result.findings[entry.name]
    engine = AbstractEngine(question.abstract, [case]) if question.abstract else PlainSearchEngine()
    return engine.answer(case, [entry], budget).findings[entry.name]


def assert_violated(question: Question) -> None:
    run = search(question)
    assert isinstance(run, Run), run
    assert violates(run, question.properties[0])


def list_searches(*quick: str) -> list:
    """Return the options of each search; only those that are named are in the default run."""
    marks = {name: () if name in quick else pytest.mark.slow for name in SEARCHES}
    return [pytest.param(options, id=name, marks=marks[name]) for name, options in SEARCHES.items()]
