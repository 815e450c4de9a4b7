"""Each statement of a run's summary is true of its trace, and no crash is left out.

The statements are read from the printed sentences, and compared with the steps of the replay.
"""

import re
from collections import defaultdict
from dataclasses import replace
from xml.etree import ElementTree

import pytest

import poqi_traces
from poqi_checker.poqi_protocol.adversary.player import up_to_violation
from poqi_checker.poqi_protocol.adversary.simulation import random_run
from poqi_checker.question import Question
from poqi_core.messages.events import Crash, Received, Sample
from poqi_core.messages.message_types import (
    LABEL_MESSAGES,
    Commit,
    NodePrediction,
    PrePrepare,
    SignedPrediction,
    ViewChange,
    view_of,
)
from poqi_core.node.step_outputs import Conflicted, Decided, Rejected, Send, Undecided
from poqi_core.readings import HARDENED, PAPER, SYNCHRONOUS
from poqi_core.runs.faults_and_networks import BYZANTINE, CRASH
from poqi_core.runs.run import Delivery
from poqi_traces.broadcast_lies import find_broadcast_lies
from poqi_traces.itf.legacy_steps import recorded_steps
from poqi_traces.text.episode_sentences import sentences
from poqi_traces.text.episodes import episodes, message_label
from poqi_traces.text.run import steps_in_letters
from poqi_traces.text.steps import name_in_words
from poqi_traces.text.words import letter
from tests.core.helpers.simulated_nodes import ONE, A, B
from tests.soaking import seed_range
from tests.traces.test_every_reading import stored
from tests.traces.test_examples import FOLDER, ROOT
from tests.traces.test_views_of_a_run import tell, votes_against

NODES = r"nodes? \d+(?:(?:, | and )\d+)*"
OF_OTHER_PROTOCOLS = {"echo", "stolen"}
FILES = [
    file
    for file in (*sorted(FOLDER.glob("*.itf.json")), *sorted(ROOT.glob("tests/**/*.itf.json")))
    if file.name.removesuffix(".itf.json") not in OF_OTHER_PROTOCOLS
    and "extensions" not in file.parts[-5:]
]


def numbers(words: str) -> set[int]:
    return {*map(int, re.findall(r"\d+", words))}


def without_evidence(words: str) -> str:
    return re.sub(r" (evidence )?\[[^]]*\]", "", words)


class Facts:
    """What has happened in a run, within the view, ballot or sample that ``heading`` names."""

    def __init__(self, trace, steps, heading: str) -> None:
        self.trace, self.steps, self.size = trace, steps, trace.run.config.nodes
        named = re.findall(r"(sample|view|ballot) (\d+)", heading.lower())
        self.place = {word: int(number) for word, number in named}
        self.view = self.place.get("view")

    def own(self, node: int) -> list:
        return [step for step in self.steps if step.delivery.node % self.size == node]

    def is_called(self, message, words: str) -> bool:
        """Return whether ``words`` name ``message``; one of another view must name that view."""
        if isinstance(message, LABEL_MESSAGES):
            words, _, other = words.partition(" for view ")
            return (message_label(message)[0], view_of(message)) == (words, int(other or self.view))
        about = getattr(message, "prediction", message)
        is_here = all(getattr(about, key, at) == at for key, at in self.place.items())
        names = without_evidence(message_label(message)[0]), name_in_words(type(message))
        return is_here and words in names

    def sends(self, node: int) -> list[Send]:
        return [one for step in self.own(node) for one in step.outputs if isinstance(one, Send)]

    def takers(self, node: int, words: str) -> set[int]:
        found, broadcasts = set(), find_broadcast_lies(self.trace)
        for taker, event, _ in self.trace.run.deliveries:
            if isinstance(event, Received) and event.sender % self.size == node:
                if self.is_called(event.message, words):
                    found |= (
                        {*self.trace.run.honest} if event in broadcasts else {taker % self.size}
                    )
        return found

    def check_recipients(self, node: int, words: str, named: set[int]) -> None:
        if self.trace.run.fault.crashes:
            sends = (one for one in self.sends(node) if self.is_called(one.message, words))
            assert named == {to for send in sends for to in send.recipients} - {node}
        elif self.view is None or self.trace.run.config.votes_on_other_views:
            assert named <= self.takers(node, words)  # Such a lie can recur in another sentence.
        else:
            assert named == self.takers(node, words)

    def check_crash(self, node: int, cut: list[tuple[str, str]]) -> None:
        *earlier, crash = self.own(node)
        assert isinstance(crash.delivery.event, Crash)
        assert cut or self.view in (None, crash.before.view)
        for words, takers in cut:
            sends = (one for one in earlier[-1].outputs if isinstance(one, Send))
            (send,) = (one for one in sends if self.is_called(one.message, words))
            took = {
                one.delivery.node
                for one in self.steps
                if one.delivery.event == Received(node, send.message)
            }
            assert numbers(takers) == took - {node} < {*send.recipients} - {node}

    def check_last(self, node: int, words: str) -> None:
        sent = [one.message for one in self.sends(node)]
        here = [one for one in sent if self.is_called(one, without_evidence(message_label(one)[0]))]
        # A prediction is handed in again for the next ballot.
        last = ([one for one in here if not isinstance(one, SignedPrediction)] or here)[-1]
        assert self.is_called(last, words)

    def check_results(self, node: int, words: str) -> None:
        outputs = defaultdict(list)
        for output in (output for step in self.own(node) for output in step.outputs):
            outputs[type(output)].append(output)
        decided = re.findall(r"\bdecided (\S+?)(?: for sample (\d+))?(?=[ ,]|$)", words)
        for label, sample in decided:
            assert any(
                letter(one.label) == label and sample in ("", str(one.sample))
                for one in outputs[Decided]
            )
        if "rejected the primary" in words:
            assert self.view in [one.view for one in outputs[Rejected]]
        if "declared a conflict" in words:
            assert outputs[Conflicted]
        for sample in re.findall(r"left sample (\d+) undecided", words):
            assert int(sample) in [one.sample for one in outputs[Undecided]]
        if (quorum := re.search(f"on the commits of ({NODES})", words)) and self.view is not None:
            events = [step.delivery.event for step in self.own(node)]
            got = [one.message for one in events if isinstance(one, Received)]
            commits = [*got, *(one.message for one in self.sends(node))]
            senders = {
                one.node for one in commits if isinstance(one, Commit) and one.view == self.view
            }
            assert numbers(quorum[1]) <= senders | {node}  # A primary need not send its commit.
        assert decided or re.search("rejected|declared|undecided", words), "an unknown statement"

    def check(self, node: int, words: str) -> None:
        """Check what a clause says of one of its nodes."""
        if found := re.fullmatch(r"(?:was|were) (?:still|already) at sample (\d+)", words):
            states = [one for step in self.own(node) for one in (step.before, step.after)]
            assert (self.view, int(found[1])) in [(one.view, one.sample) for one in states]
        elif words.startswith("crashed"):
            cut = rf"(?:it sent|, and) (.+?), which (?:only ({NODES})|no node) took"
            self.check_crash(node, re.findall(cut, words))
        elif found := re.fullmatch(r"sent (.+) \(counted towards sample \d+\)", words):
            assert any(self.is_called(one.message, found[1]) for one in self.sends(node))
        elif words.startswith("sent "):
            parts = re.findall(rf"(?:^sent|,) (.+?) to ({NODES})", words)
            assert parts
            for messages, recipients in parts:
                for message in re.split(r", (?!final)| and ", messages):
                    self.check_recipients(node, message, numbers(recipients))
        elif words.startswith("last sent "):
            self.check_last(node, words.removeprefix("last sent "))
        else:
            self.check_results(node, words)


def check_summary(trace) -> str:
    """Check each statement on the views of ``trace``, and return them all."""
    steps, _, trace = recorded_steps(trace)
    told = [*sentences(trace, episodes(trace, steps, steps_in_letters(trace, steps)))]
    crashed = set()
    for sentence in told:
        heading, _, clauses = without_evidence(sentence).removesuffix(".").partition(": ")
        facts = Facts(trace, steps, heading)
        for clause in {*clauses.split("; ")} - {"nodes waited"}:
            nodes, words = re.fullmatch(f"({NODES}) (.+)", clause).groups()
            crashed |= numbers(nodes) if words.startswith("crashed") else set()
            for node in numbers(nodes):
                facts.check(node, words)
    crashes = (step for step in steps if isinstance(step.delivery.event, Crash))
    samples = trace.run.config.samples
    assert crashed >= {step.delivery.node for step in crashes if step.before.sample != samples}
    return " ".join(told)


@pytest.mark.slow
@pytest.mark.parametrize("file", FILES, ids=lambda file: f"{file.parent.name}/{file.name}")
def test_the_summary_of_a_stored_trace_is_true(file) -> None:
    check_summary(poqi_traces.read(file))


@pytest.mark.slow
@pytest.mark.each_value
@pytest.mark.parametrize("fault", [BYZANTINE, CRASH], ids=lambda fault: fault.name)
@pytest.mark.parametrize(
    "readings",
    [PAPER, replace(PAPER, timeout="vote", own_vote="returned"), HARDENED, SYNCHRONOUS],
    ids=["paper", "timers", "hardened", "synchronous"],
)
def test_the_summary_of_a_drawn_run_is_true(readings, fault) -> None:
    question = Question(4, 1, readings, "rounds", fault=fault, samples=2)
    for seed in seed_range(ci=2, soak=60):
        drawn = random_run(question, seed, 0)
        check_summary(poqi_traces.record(drawn.run, None))
        for entry in question.properties:
            if entry.name in drawn.violated:
                check_summary(poqi_traces.record(up_to_violation(drawn.run, entry), entry))


@pytest.mark.slow
def test_the_summary_tells_a_broadcast_that_a_crash_cuts_from_those_that_a_node_ignores() -> None:
    summary = check_summary(stored("crash-conflict"))
    assert "prepare A and commit A to nodes 1, 2 and 3; nodes 0, 2 and 3 decided A" in summary
    assert re.findall(r"view (\d+), [^:]*: node 0 crashed (.*?);", summary) == [
        ("8", "while it sent pre-prepare B, which only nodes 1 and 2 took")
    ]


@pytest.mark.slow  # Tests the cause.
@pytest.mark.parametrize("everything", [False, True])
def test_the_picture_of_a_crash_shows_it_and_calls_nobody_byzantine(everything) -> None:
    picture = ElementTree.fromstring(poqi_traces.svg(stored("crash-split"), everything=everything))
    words = " ".join("".join(one.itertext()) for one in picture.findall(".//{*}text"))
    assert ("Byzantine" in words, "crashes" in words) == (False, True)


@pytest.mark.slow
def test_just_the_messages_that_are_taken_after_their_round_are_marked_as_held() -> None:
    question, held = Question(4, 1, PAPER, "rounds", samples=2), 0
    for seed in range(6, 12):
        trace = poqi_traces.record(random_run(question, seed, 0).run, None)
        steps, sent = poqi_traces.replay(trace), {}
        for step, described in zip(steps, steps_in_letters(trace, steps), strict=True):
            node, event, now = step.delivery
            due = sent.get((node, event), now - 1) + 1
            marks = [phrase for phrase in described.changes if "held" in phrase]
            assert marks == [f"has held it since round {due}, when it came too early"] * (due < now)
            held += len(marks)
            for send in (one for one in step.outputs if isinstance(one, Send)):
                sent |= {(to, Received(node, send.message)): now for to in send.recipients}
    assert held


@pytest.mark.slow
def test_a_slide_marks_the_arrow_of_a_held_message() -> None:
    def is_marked(steps: int) -> list[bool]:
        slide = poqi_traces.svg(poqi_traces.record(replace(run, deliveries=early[:steps]), None))
        return ["pre-prepare A*<" in slide, "* came too early" in slide]

    lie, vote = (Received(node, ViewChange(node, 1, True, ONE)) for node in (3, 2))
    early = (
        *(Delivery(node, Sample(0, label), 0) for node, label in enumerate([A, A, B])),
        *(Delivery(node, Received(0, PrePrepare(0, A, 0, ONE)), 1) for node in (1, 2)),
        Delivery(0, Received(1, NodePrediction(1, A, 0)), 2),
        *(Delivery(node, vote, 2) for node in (0, 1)),
        Delivery(1, lie, 2),
        Delivery(2, lie, 5),
        Delivery(2, Received(1, PrePrepare(1, A, 1, ONE)), 5),
    )
    run = random_run(Question(4, 1, PAPER, "rounds", predictions=((A, A, B, None),)), 0, 0).run
    assert (is_marked(len(early) - 1), is_marked(len(early))) == ([False] * 2, [True] * 2)


def test_a_kept_lie_is_listed_under_its_own_view() -> None:
    early = 0, Commit(0, A, A, 1, ONE)
    _, (first, second) = tell([early, *votes_against(0), (1, PrePrepare(1, A, 1, ONE))])
    assert [(0, 3, early[1]) in one.lies for one in (first, second)] == [False, True]
