"""Small questions about PoQI, and made-up parts of their answers."""

import time
from dataclasses import replace

from poqi_checker.budget import Limits
from poqi_checker.instance import parse_patterns
from poqi_checker.poqi_protocol.planner.partial_answer import PartialAnswer
from poqi_checker.poqi_protocol.results.verdicts import ForbiddenStep, PropertyResult, unanswered
from poqi_checker.question import Question, properties_named
from poqi_checker.verdict import Verdict
from poqi_core import Config
from poqi_core.node.state import initial
from poqi_core.readings import HARDENED, PAPER

STEP = ForbiddenStep(Config(4, 1, HARDENED), initial(Config(4, 1, HARDENED), 0), (), "errs")


def asked(names="agreement", readings=PAPER, nodes=4, faults=1, case=None, **options) -> Question:
    """Return a question; ``case`` has its predictions, such as ``?AAB,?ABB``."""
    if case is not None:
        options |= {"predictions": parse_patterns(case), "samples": 1 + case.count(",")}
    options = {"samples": 1, "network": "asynchronous"} | options
    return Question(nodes, faults, readings, properties=properties_named([names]), **options)


def begun(question: Question, report=None, **limits) -> PartialAnswer:
    return PartialAnswer(question, Limits(**{"shrinks": False} | limits), report, time.monotonic())


def found(question: Question, exhausted=None, **fields):
    return replace(unanswered(question, exhausted), **fields)


def holding(name: str, **fields) -> PropertyResult:
    return PropertyResult(name, Verdict.HOLDS, **{"covers_open_fields": True} | fields)


def verdicts(result) -> str:
    return " ".join(entry.verdict.value for entry in result.results)


def still_open(answer: PartialAnswer) -> str:
    return " ".join(entry.name for entry in answer.open(answer.question.properties))
