"""What an answer leaves open of the paper's four properties, and the command that tells."""

import shlex
from collections.abc import Iterable, Iterator
from typing import NamedTuple

from poqi.checking.spelling import spell_nodes
from poqi_checker.instance import pattern_text
from poqi_checker.poqi_protocol.planner.delivery import delivery_assumption
from poqi_checker.poqi_protocol.results.verdicts import PropertyResult
from poqi_checker.question import Question
from poqi_checker.verdict import Verdict
from poqi_common.words import joined
from poqi_core.properties import OF_THE_PAPER
from poqi_core.readings import PROFILES
from poqi_core.runs.faults_and_networks import BYZANTINE


class FollowUp(NamedTuple):
    """A further check of one property.

    Attributes:
        options: the options of ``poqi check``, without the property.
        change: how it differs from the question, such as "with two samples"; may be empty.
    """

    name: str
    options: tuple[str, ...]
    change: str = ""

    @property
    def command(self) -> str:
        """The whole command."""
        return spell_check(self.options, self.name)


class Gap(NamedTuple):
    """A property that was not checked, why, and the check that gives its verdict."""

    property: str
    reason: str
    follow_up: FollowUp

    def as_json(self) -> dict[str, str]:
        """Return the fields of an entry of ``unchecked``."""
        return {"property": self.property, "reason": self.reason, "command": self.follow_up.command}


def find_gaps(profile: str, question: Question) -> list[Gap]:
    """Return those of the paper's properties that the default properties of ``question`` omit."""
    if any(entry.name == "validity" for entry in question.properties):
        return []
    protocol = _spell_protocol(profile, question)
    if question.config.has_ballots:
        reason = "in this protocol no node broadcasts its prediction"
        protocol = [*_spell_size(question), "--profile", "synchronous"]
    elif question.config.has_broadcast:
        reason = "the paper assumes that every message arrives in the next round"
    elif assumption := delivery_assumption(question):
        reason = f"it holds {assumption}"
    else:
        reason = "lost messages can violate it, and the paper assumes that none is lost"
    options = (*protocol, *_spell_cases(question, question.samples), "--network", "rounds")
    return [Gap("validity", reason, FollowUp("validity", options))]


def find_follow_up(profile: str, question: Question, result: PropertyResult) -> FollowUp | None:
    """Return the check of a property for which one sample is too few; else None.

    The published protocol can break agreement with messages for another sample.
    """
    is_single = question.samples == 1 and not question.config.uses_evidence
    is_unsure = is_single and result.name == "agreement" and result.verdict is Verdict.HOLDS
    if not (result.needs_samples or is_unsure):
        return None
    return FollowUp(result.name, spell_question(profile, question, samples=2), "with two samples")


def spell_follow_ups(follow_ups: Iterable[FollowUp]) -> Iterator[str]:
    """Yield lines with the commands; properties with the same options share one."""
    together: dict[tuple[tuple[str, ...], str], list[str]] = {}
    for follow_up in sorted(follow_ups, key=lambda check: find_place_in_paper(check.name)):
        together.setdefault((follow_up.options, follow_up.change), []).append(follow_up.name)
    for (options, change), names in together.items():
        subject = " ".join(filter(None, [joined(names), change]))
        yield from ["", f"for a verdict on {subject}:", f"  {spell_check(options, *names)}"]


def spell_check(options: Iterable[str], *properties: str) -> str:
    """Return the command ``poqi check`` with these options, and one for each of ``properties``."""
    words = ["poqi", "check", *options]
    for name in properties:
        words += ["--property", name]
    return shlex.join(words)


def spell_question(profile: str, question: Question, samples: int | None = None) -> tuple[str, ...]:
    """Return the options that ask ``question``, or the same with other ``samples``."""
    network = _spell_changes(
        ("--network", question.network, Question.network),
        ("--losses", question.losses, 0),
        ("--partition", question.partition and question.partition.text(), None),
    )
    cases = _spell_cases(question, samples or question.samples)
    return (*_spell_protocol(profile, question), *cases, *network)


def find_place_in_paper(name: str) -> int:
    """Return a sort key that puts the paper's four properties first, in its order."""
    return OF_THE_PAPER.index(name) if name in OF_THE_PAPER else len(OF_THE_PAPER)


def _spell_changes(*options: tuple[str, object, object]) -> list[str]:
    """Return the words of each ``(option, value, default)`` whose value is not the default."""
    return [word for name, value, usual in options if value != usual for word in (name, str(value))]


def _spell_size(question: Question) -> list[str]:
    return ["-n", str(question.nodes), "-f", str(question.faults)]


def _spell_protocol(profile: str, question: Question) -> list[str]:
    """Return the options for the protocol of ``question``, and for its bounds."""
    words = _spell_size(question) + _spell_changes(("--profile", profile, "paper"))
    for name, value in question.readings.items():
        if value != PROFILES[profile].value(name):
            words += ["--reading", f"{name}={value}"]
    return words + _spell_changes(
        ("--views", question.views, None),
        ("--ballots", question.ballots, None),
        ("--adversary-labels", question.adversary_labels, None),
        ("--adversary-evidence", question.adversary_evidence, None),
    )


def _spell_cases(question: Question, samples: int) -> list[str]:
    """Return the options for the predictions and faults of ``question``, in ``samples``."""
    fault = _spell_changes(("--fault", question.fault.name, BYZANTINE.name))
    if question.predictions is not None:
        patterns = (question.predictions * samples)[:samples]
        return ["--predictions", ",".join(map(pattern_text, patterns)), *fault]
    words = _spell_changes(
        ("--samples", samples, 1), ("--labels", question.labels, Question.labels)
    )
    if question.byzantine is not None:
        words += ["--faulty-nodes", spell_nodes(question.byzantine)]
    return words + fault
