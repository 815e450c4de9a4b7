"""What an answer leaves open, and the commands that tell."""

import shlex
from collections.abc import Iterable, Iterator
from typing import NamedTuple, TypedDict

from poqi.checking.spelling import spell_nodes
from poqi.checking.verdict_table import Row
from poqi_checker.instance import MOST_LABELS, pattern_text
from poqi_checker.poqi_protocol.planner.delivery import delivery_assumption
from poqi_checker.poqi_protocol.results.deciding_bounds import (
    is_bound_by_labels,
    is_bound_by_samples,
)
from poqi_checker.poqi_protocol.results.verdicts import PropertyResult
from poqi_checker.question import Question
from poqi_common.words import joined
from poqi_core.properties import OF_THE_PAPER
from poqi_core.readings import PROFILES
from poqi_core.runs.faults_and_networks import BYZANTINE

RELIABLE_LINKS = "assumed: reliable links"
"""Why validity holds in a network that loses nothing."""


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


class JsonFollowUp(TypedDict):
    """An entry of ``follow_ups``: one command for all properties that need the same options."""

    properties: list[str]
    change: str
    command: str


class Gap(NamedTuple):
    """A property that was not searched: its line, the reason, and the check that asks for it."""

    row: Row
    reason: str
    follow_up: FollowUp

    def as_json(self) -> dict[str, str]:
        """Return the fields of an entry of ``unchecked``."""
        return {"property": self.row.name, "reason": self.reason, "command": self.follow_up.command}


def find_gaps(profile: str, question: Question) -> list[Gap]:
    """Return those of the paper's properties that the default properties of ``question`` omit."""
    name = "validity"
    if any(entry.name == name for entry in question.properties):
        return []
    if question.config.has_ballots:
        reason = "no node broadcasts its prediction"
        row = Row(name, "vacuous", reason=reason)
    elif not question.config.has_broadcast and (assumption := delivery_assumption(question)):
        reason = f"it holds {assumption}"
        row = Row(name, "holds", [RELIABLE_LINKS])
    else:
        reason = "lost messages can violate it"
        row = Row(name, "not checked", reason=reason)
    return [Gap(row, reason, FollowUp(name, spell_question(profile, question)))]


def find_follow_ups(profile: str, question: Question, result: PropertyResult) -> list[FollowUp]:
    """Return the checks that go one step beyond the samples and labels that limit ``result``."""
    follow_ups = []
    is_limited = not result.vacuous
    if result.needs_samples or (is_limited and is_bound_by_samples(question, result)):
        options = spell_question(profile, question, samples=2)
        follow_ups.append(FollowUp(result.name, options, "with two samples"))
    if is_limited and is_bound_by_labels(question, result) and question.labels < MOST_LABELS:
        labels = question.labels + 1
        options = spell_question(profile, question, labels=labels)
        follow_ups.append(FollowUp(result.name, options, f"with {labels} labels"))
    return follow_ups


def group_follow_ups(follow_ups: Iterable[FollowUp]) -> list[JsonFollowUp]:
    """Return one command for the properties with the same options; the paper's come first."""
    together: dict[tuple[tuple[str, ...], str], list[str]] = {}
    for follow_up in sorted(follow_ups, key=lambda check: find_place_in_paper(check.name)):
        together.setdefault((follow_up.options, follow_up.change), []).append(follow_up.name)
    return [
        {"properties": names, "change": change, "command": spell_check(options, *names)}
        for (options, change), names in together.items()
    ]


def spell_follow_ups(groups: Iterable[JsonFollowUp]) -> Iterator[str]:
    """Yield a line that says what each command is for, and the command."""
    for group in groups:
        subject = f"{joined(group['properties'])} {group['change']}".rstrip()
        yield f"for a verdict on {subject}:"
        yield f"  {group['command']}"


def spell_check(options: Iterable[str], *properties: str, command: str = "check") -> str:
    """Return ``poqi check``, or another ``command``, with these options and ``properties``."""
    return shlex.join(["poqi", command, *options, "--property", ",".join(properties)])


def spell_question(
    profile: str, question: Question, *, samples: int | None = None, labels: int | None = None
) -> tuple[str, ...]:
    """Return the options that ask ``question``, or the same with other samples or labels."""
    cases = _spell_cases(question, samples, labels)
    return (*_spell_protocol(profile, question), *cases, *_spell_network(question))


def spell_violation(profile: str, question: Question, result: PropertyResult) -> str | None:
    """Return the command that shows a run with the predictions of a violation; else None."""
    if result.predictions is None:
        return None
    options = [*_spell_protocol(profile, question), *_spell_network(question)]
    options += ["--predictions", ",".join(result.predictions), *_spell_fault(question)]
    return f"{spell_check(options, result.name)} --first"


def find_place_in_paper(name: str) -> int:
    """Return a sort key that puts the paper's four properties first, in its order."""
    return OF_THE_PAPER.index(name) if name in OF_THE_PAPER else len(OF_THE_PAPER)


def _spell_changes(*options: tuple[str, object, object]) -> list[str]:
    """Return the words of each ``(option, value, default)`` whose value is not the default."""
    return [word for name, value, usual in options if value != usual for word in (name, str(value))]


def _spell_network(question: Question) -> list[str]:
    return _spell_changes(
        ("--network", question.network, Question.network),
        ("--losses", question.losses, 0),
        ("--partition", question.partition and question.partition.text(), None),
    )


def _spell_fault(question: Question) -> list[str]:
    return _spell_changes(("--fault", question.fault.name, BYZANTINE.name))


def _spell_protocol(profile: str, question: Question) -> list[str]:
    """Return the options for the protocol of ``question``, and for its bounds."""
    words = ["-n", str(question.nodes), "-f", str(question.faults)]
    words += _spell_changes(("--profile", profile, "paper"))
    for name, value in question.readings.items():
        if value != PROFILES[profile].value(name):
            words += ["--reading", f"{name}={value}"]
    return words + _spell_changes(
        ("--views", question.views, None),
        ("--ballots", question.ballots, None),
        ("--adversary-labels", question.adversary_labels, None),
        ("--adversary-evidence", question.adversary_evidence, None),
    )


def _spell_cases(
    question: Question, samples: int | None = None, labels: int | None = None
) -> list[str]:
    """Return the options for the predictions and faults; by default, as ``question`` has them."""
    samples = samples or question.samples
    labels = labels or question.labels
    fault = _spell_fault(question)
    if question.predictions is not None:
        patterns = (question.predictions * samples)[:samples]
        return ["--predictions", ",".join(map(pattern_text, patterns)), *fault]
    words = _spell_changes(("--samples", samples, 1), ("--labels", labels, Question.labels))
    if question.byzantine is not None:
        words += ["--faulty-nodes", spell_nodes(question.byzantine)]
    return words + fault
