"""What an answer leaves open of the paper's four properties, and the command that tells."""

import shlex
from typing import NamedTuple

from poqi_checker.instance import pattern_text
from poqi_checker.poqi_protocol.planner.delivery import delivery_assumption
from poqi_checker.poqi_protocol.results.verdicts import PropertyResult
from poqi_checker.question import Question
from poqi_checker.verdict import Verdict
from poqi_core.properties import OF_THE_PAPER
from poqi_core.readings import PROFILES
from poqi_core.runs.faults_and_networks import BYZANTINE

_VALIDITY = "--network", "rounds", "--property", "validity"


class Gap(NamedTuple):
    """A property that was not checked, why, and a command that gives its verdict."""

    property: str
    reason: str
    command: str


def unchecked(profile: str, question: Question) -> list[Gap]:
    """Return those of the paper's properties that the default properties of ``question`` omit."""
    if any(entry.name == "validity" for entry in question.properties):
        return []
    if question.config.has_ballots:
        reason = "in this protocol no node broadcasts its prediction"
        size = f"-n {question.nodes} -f {question.faults}"
        words = f"poqi check {size} --profile synchronous".split()
        words += [*_cases(question, question.samples), *_VALIDITY]
        return [Gap("validity", reason, shlex.join(words))]
    if question.config.has_broadcast:
        reason = "the paper assumes that every message arrives in the next round"
    elif assumption := delivery_assumption(question):
        reason = f"it holds {assumption}"
    else:
        reason = "lost messages can violate it, and the paper assumes that none is lost"
    words = [*_protocol(profile, question), *_cases(question, question.samples), *_VALIDITY]
    return [Gap("validity", reason, shlex.join(words))]


def with_second_sample(profile: str, question: Question, result: PropertyResult) -> str | None:
    """Return the command that tests a property for which one sample is too few; else None.

    The published protocol can break agreement with messages for another sample.
    """
    is_single = question.samples == 1 and not question.config.uses_evidence
    is_unsure = is_single and result.name == "agreement" and result.verdict is Verdict.HOLDS
    if not (result.needs_samples or is_unsure):
        return None
    return command_for(profile, question, result.name, samples=2)


def command_for(profile: str, question: Question, names: str, samples: int | None = None) -> str:
    """Return the command that asks ``question`` of these properties, or with other ``samples``."""
    network = _changed(
        ("--network", question.network, Question.network),
        ("--losses", question.losses, 0),
        ("--partition", question.partition and question.partition.text(), None),
    )
    words = [
        *_protocol(profile, question),
        *_cases(question, samples or question.samples),
        *network,
    ]
    return shlex.join([*words, "--property", names])


def _changed(*options: tuple[str, object, object]) -> list[str]:
    """Return the words of each ``(option, value, default)`` whose value is not the default."""
    return [word for name, value, usual in options if value != usual for word in (name, str(value))]


def in_order_of_the_paper(name: str) -> int:
    """Return a sort key that puts the paper's four properties first, in its order."""
    return OF_THE_PAPER.index(name) if name in OF_THE_PAPER else len(OF_THE_PAPER)


def _protocol(profile: str, question: Question) -> list[str]:
    """Return the beginning of a command that checks the protocol of ``question``, in its bounds."""
    words = ["poqi", "check", "-n", str(question.nodes), "-f", str(question.faults)]
    if profile != "paper":
        words += ["--profile", profile]
    for name, value in question.readings.items():
        if value != PROFILES[profile].value(name):
            words += ["--reading", f"{name}={value}"]
    return words + _changed(
        ("--views", question.views, None),
        ("--ballots", question.ballots, None),
        ("--adversary-labels", question.adversary_labels, None),
        ("--adversary-evidence", question.adversary_evidence, None),
    )


def _cases(question: Question, samples: int) -> list[str]:
    """Return the options for the predictions and faults of ``question``, in ``samples``."""
    fault = _changed(("--fault", question.fault.name, BYZANTINE.name))
    if question.predictions is not None:
        patterns = (question.predictions * samples)[:samples]
        return ["--predictions", ",".join(map(pattern_text, patterns)), *fault]
    words = _changed(("--samples", samples, 1), ("--labels", question.labels, Question.labels))
    if question.byzantine is not None:
        words += ["--faulty-nodes", ",".join(map(str, question.byzantine)) or "none"]
    return words + fault
