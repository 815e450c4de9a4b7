"""Ask single methods of the planner's table, without the others."""

import time

from poqi_checker.budget import Limits
from poqi_checker.poqi_protocol.planner.methods import METHODS, ask
from poqi_checker.poqi_protocol.planner.partial_answer import PartialAnswer
from poqi_checker.question import Question

PROOF = "the proof of agreement"
EVIDENCE = "the search of evidence"


def covers(name: str, question: Question) -> bool:
    """Return whether nothing keeps this method from any property that a search can cover."""
    (method,) = (method for method in METHODS if method.name == name)
    return all(
        method.is_for(question, entry) and method.obstacle(question.about([entry]), entry) is None
        for entry in filter(question.is_searchable, question.properties)
    )


def holding_in_all_cases(question: Question) -> list:
    """Return the verdicts of the two arguments about the published protocol."""
    answer = PartialAnswer(question, Limits(), None, time.monotonic())
    for method in METHODS:
        if method.name in ("the proof from the text", "single views"):
            ask(method, answer)
    return list(filter(None, answer.found.results))
