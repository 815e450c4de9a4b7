"""What the honest nodes of a simulated cluster must do, checked while it runs and at its end.

The promises are those of "Guarantees" in ``extensions/docs/cluster.md``, and the duties that
``poqi_core/step.py`` lists.  Those about time hold only while no mishap disturbs the cluster.
"""

import time
from collections import defaultdict
from contextlib import closing
from dataclasses import dataclass
from functools import partial
from itertools import islice, pairwise

import pytest
from msgspec import json

from poqi_cluster.certificate import CertificateError, verify
from poqi_cluster.history.audit import audit
from poqi_cluster.history.entry import signed_time
from poqi_cluster.history.reader import HistoryReader
from poqi_cluster.history.store import HISTORY_FILE
from poqi_cluster.inputs import request_of
from poqi_cluster.network import wire
from poqi_cluster.network.signatures import SIGNED_KINDS
from poqi_cluster.server import health
from poqi_cluster.storage.journal import whole_journal
from poqi_cluster.storage.records import MessageEntry
from poqi_core.messages.prediction import ABSTAINS, labels_of
from poqi_core.node.state import has_begun
from tests.extensions.cluster.helpers.drawn_models import possible_labels
from tests.extensions.cluster.helpers.faulty_member import FORGED

TIMEOUTS = {0: 5, 1: 5, 2: 12}
"""Number of faulty members -> the guide's bound on the time to an answer, in multiples of T."""

_WRONG_BY = 5.0
"""The guide's seconds by which a leader can misdate its batch."""

_LONGEST_TIMEOUT = 60.0

_AFTERMATH = 60.0
"""The guide's longest time for which nodes do not wait for a peer that was late."""

_MOST_DECISIONS = 1_000
"""Number of decisions from which the nodes count as deciding without end."""


def timeout(model):
    """Return the guide's T, for models that take ``model`` seconds."""
    return max(0.3, 4 * model)


@dataclass
class _Stage:
    """The stage of a ballot in which a node is.  Its timers must begin anew with each.

    Attributes:
        first_request: the latest sample for which a request has waited, and the first such ballot.
    """

    which: object = None
    since: float = 0.0
    first_request: tuple[int, int] = (-1, 0)


class Promises:
    """Watches the honest nodes.  :meth:`watch` must get each node object, and ``on_...`` the rest.

    Attributes:
        broken: name of a promise -> how it was first broken.
    """

    def __init__(self, lab, mishaps, models, faulty, tell):
        self._lab, self._mishaps, self._models = lab, mishaps, models
        self._faulty, self._tell = faulty, tell
        self.bound = TIMEOUTS[len(faulty)]
        self.broken = {}
        self._asked = {}
        """Name of a request -> its inputs."""
        self._clusters = {}
        """Epoch -> its members."""
        self._said = {}
        """What an honest node must say only once -> what it has said."""
        self._first_votes = {}
        self._decisions = defaultdict(dict)
        """Sample -> node -> the time of its decision."""
        self._turns = []
        """The first leader of each decided batch, and the time of the first decision on it."""

    def expect(self, holds, promise, how):
        if not holds and promise not in self.broken:
            self.broken[promise] = how
            self._tell(f"BROKEN, {promise}: {how}")

    def _expect_same(self, what, value, promise):
        self.expect(self._said.setdefault(what, value) == value, promise, what)

    def _is_undisturbed_since(self, moment):
        return not self._mishaps.have_disturbed(moment - _AFTERMATH)

    def timeout_since(self, moment):
        """Return T by the longest call of an honest model that has ended since a ``moment``."""
        return timeout(self._models.longest_since(moment))

    # Storing and resuming

    def watch(self, machine, node):
        """Check the state in which a new ``node`` object begins, and observe it from now on."""
        core, cluster = node._core, node.folder.cluster
        self._expect_same(("members", cluster.epoch), cluster.identity, "agreement")
        self._clusters[cluster.epoch] = cluster
        if not machine.is_up:
            return
        possible = [state for epoch, state in machine.states if epoch == cluster.epoch]
        where = f"ballot {node.state.ballots.ballot} of sample {node.state.sample}"
        how = f"node {node.number} resumes in {where}, in a state that it had left or never had"
        self.expect(not possible or node.state in possible, "resumes", how)
        machine.states = [(cluster.epoch, node.state)]
        monkeypatch = pytest.MonkeyPatch()  # The node is discarded, so nothing is undone.
        monkeypatch.setattr(core, "process", partial(self._on_event, machine, node, core.process))
        monkeypatch.setattr(core, "skip_to", partial(self._on_event, machine, node, core.skip_to))
        monkeypatch.setattr(
            core, "_conclude", partial(self._on_decision, machine, node, core._conclude)
        )
        monkeypatch.setattr(
            node._timers, "run", partial(self._on_timers, node, _Stage(), node._timers.run)
        )

    def _on_event(self, machine, node, process, event):
        result = process(event)
        if result and isinstance(event, MessageEntry):
            is_forged = FORGED in event.frame.signatures
            self.expect(not is_forged, "verifies", f"node {node.number} takes a forged message")
        if machine.is_up:
            machine.states.append((node.folder.cluster.epoch, node.state))
        return result

    def on_frame(self, machine, frame):
        """Check that a node stores before it sends, and never contradicts itself or another."""
        node = machine.node
        if node.state.prediction is not None:
            self._first_votes.setdefault(node.state.sample, time.monotonic())
        match frame:
            case wire.MessageFrame(kind) if kind != "DecisionProof":
                self._check_stored(machine, kind)
                self._check_message(node, frame)
            case wire.AnswerFrame(sample, answers):
                self._check_stored(machine, "answer")
                self._expect_same(("answers", sample), answers, "agreement")
            case wire.HeadFrame(size, root):
                self._expect_same(("head", size), root, "history")

    def _check_stored(self, machine, what):
        node = machine.node
        is_stored = machine.has_flushed_journal and not node._core._unwritten
        self.expect(is_stored, "stores first", f"node {node.number} sends its {what} too early")
        machine.states = [(node.folder.cluster.epoch, node.state)]

    def _check_message(self, node, frame):
        if frame.kind in SIGNED_KINDS or frame.kind == "Proposal":
            message = json.decode(frame.message)
            # A vote is for a batch, in whichever ballot.
            about = message["label"][0] if frame.kind == "SignedPrediction" else message["ballot"]
            what = node.folder.cluster.epoch, node.number, frame.kind, frame.sample, about
            self._expect_same(what, (frame.evidence, frame.message), "signs once")

    def on_refusal(self, sender, peer, error):
        how = f"node {peer} refuses a frame of node {sender}: {error}"
        self.expect(sender in self._faulty or peer in self._faulty, "honest frames", how)

    # Timers

    def _on_timers(self, node, stage, run, needed):
        """Check that a node that has voted runs its timers, each from the start and long enough."""
        timers = list(needed)
        run(timers)
        state, has_stopped = node.state, needed == ()
        if len(node._requests) and stage.first_request[0] != state.sample:
            stage.first_request = state.sample, state.ballots.ballot
        if has_stopped or state.prediction is None:
            return
        which = state.sample, state.ballots.ballot, has_begun(node.config, state.ballots)
        if which != stage.which:
            stage.which, stage.since = which, time.monotonic()
        seconds = {timer.action.__name__: timer.seconds for timer in timers}
        time_out, collection = seconds.get("_leave_ballot", -1), seconds.get("_propose", 0)
        # A leader whose peers have left its ballot could not get a quorum, and follows them.
        is_left = time_out == 0 and node._timeouts.leadership.is_left_behind
        is_later = time_out >= 2 * collection
        self.expect(is_later or is_left, "duties", f"node {node.number} runs {seconds}")
        sample, idle_ballots = stage.first_request
        failed = state.ballots.ballot - (idle_ballots if sample == state.sample else 0)
        has_doubled = time_out == 0 or time_out >= min(timeout(0) * 2**failed, _LONGEST_TIMEOUT)
        how = f"node {node.number} waits {time_out} s after {failed} failed ballots"
        self.expect(has_doubled, "timers", how)
        for action, running in node._timers._running.items():
            if action.__name__ in ("_leave_ballot", "_propose"):
                early = stage.since + seconds[action.__name__] - running.handle.when()
                how = f"{action.__name__} of node {node.number} ends {early:.3f} s early in {which}"
                self.expect(early < 1e-6, "timers", how)

    # Decisions

    def _on_decision(self, machine, node, conclude, decision):
        conclude(decision)
        if not machine.is_up:
            return
        self.expect(len(self._decisions) < _MOST_DECISIONS, "rest", "the nodes go on deciding")
        sample = decision.sample
        if sample not in self._decisions:
            self._tell(f"sample {sample} is decided in ballot {decision.proof.ballot}")
            self._turns.append((node.config.leader(sample, 0), time.monotonic()))
        self._decisions[sample].setdefault(node.number, time.monotonic())
        self._expect_same(("decision", sample), (decision.evidence, decision.after), "agreement")
        if decision.parts:
            self._check_votes(decision)
            self._check_time(decision)
        self._check_names(node)
        self._check_kept_signatures(node)

    def _check_kept_signatures(self, node):
        """Check that a node keeps no forged signature on a head or a declaration."""
        kept = [*node._declarations.latest.values()]
        for _, frames in node.history._heads._signatures.values():
            kept += frames.values()
        forged = [frame for frame in kept if frame.signature == FORGED]
        self.expect(not forged, "verifies", f"node {node.number} keeps {forged}")

    def _check_votes(self, decision):
        """Check that honest nodes vote with their models' labels, and that only these can win."""
        honest = [vote for vote in decision.evidence if vote.node not in self._faulty]
        for vote in honest:
            said = iter(vote.label.labels)
            for part in decision.parts:
                labels = tuple(islice(said, part.inputs))
                shown = self._asked.get(part.request)
                is_right = shown is None or self._are_possible(labels, shown)
                how = "abstains" if ABSTAINS in labels else "votes wrongly"
                self.expect(is_right, "label", f"node {vote.node} {how} in {decision.sample}")
        for sample, label in decision.labels.items():
            given = [labels_of(vote.label)[sample - decision.sample] for vote in honest]
            self.expect(label in given, "label", f"no honest node gave the label of {sample}")

    def _are_possible(self, labels, shown, *, or_none=False):
        """Return whether honest models give these ``labels``; ``or_none`` where they differ."""
        for label, row in zip(labels, shown, strict=True):
            possible = possible_labels(int(row[0]))
            if label not in possible and not (or_none and label is None and len(possible) > 1):
                return False
        return True

    def _check_time(self, decision):
        """Check that a batch's time is within 5 s of when honest nodes were deciding it."""
        age = self._lab.network.true_time() - (signed_time(decision.parts) or 0)
        began = self._first_votes.get(decision.sample, time.monotonic())
        oldest = _WRONG_BY + self.bound * self.timeout_since(began - _WRONG_BY)
        how = f"sample {decision.sample} is dated {-age:+.1f} s from its decision"
        if self._is_undisturbed_since(began) or self._has_only_one_wrong_clock():
            self.expect(-_WRONG_BY - 0.01 <= age <= oldest, "time", how)

    def _has_only_one_wrong_clock(self):
        return self._mishaps.so_far == ["clock"] and not self._faulty

    def _check_names(self, node):
        """Check that no honest node is blamed, even if a slow call of a model delays one turn."""
        # An honest model that is slower than the others may be named.
        if self._models.are_equally_quick and self._mishaps.so_far in ([], ["slow call"]):
            honest = sorted(node.slow_leaders.keys() - self._faulty)
            named = [member for member in honest if self._turns_in_slow_call(member) < 2]
            self.expect(not named, "names", f"node {node.number} names {named}")
            how = f"node {node.number} blames its model: {node.model_problem}"
            self.expect(node.model_problem is None, "names", how)

    def _turns_in_slow_call(self, member):
        """Return how many turns of a ``member`` overlap the slow call of its model."""
        began, ended = self._lab.models[member].slow_call
        return sum(
            leader == member and previous < ended and began < decided
            for (_, previous), (leader, decided) in pairwise([(None, 0.0), *self._turns])
        )

    # Answers

    def on_request(self, shown):
        self._asked[request_of(shown)[0]] = shown

    def on_answer(self, certificate, shown, began, usual, what):
        """Check an answer to a request from the time ``began``, when T was at most ``usual``."""
        if self._is_undisturbed_since(began):
            # After a mishap, a leader's usual wait can be longer than any call of a model.
            limit = max(self.timeout_since(began), usual if self._mishaps.so_far else 0)
            waited = (time.monotonic() - began) / limit
            self.expect(waited <= self.bound, "bound", f"{waited:.1f} T for {what}")
        try:
            verify(self._clusters[certificate.epoch], vars(certificate), shown)
        except CertificateError as error:
            self.expect(False, "verifies", f"{what}: {error}")
        is_right = self._are_possible(certificate.labels, shown, or_none=True)
        self.expect(is_right, "label", f"{certificate.labels} from {what}")

    # After a calm

    def check_ends_of_samples(self):
        """Check that all honest nodes decide once one has voted, with or without requests."""
        if self._mishaps.so_far:
            return
        for sample, began in self._first_votes.items():
            limit = self.bound * self.timeout_since(began)
            for number in self._mishaps.machines:
                seconds = self._decisions[sample].get(number, time.monotonic()) - began
                how = f"sample {sample} stays open at node {number} for {seconds:.1f} s"
                self.expect(seconds <= limit, "duties", how)

    def check_problems(self, lasting=(), silent=()):
        """Check that the nodes are healthy, and have no problem but those that are ``lasting``.

        They may name the ``silent`` members, which have just let their turns pass again.
        """
        for machine in self._mishaps.machines.values():
            service, node = self._lab.services[machine.number], machine.node
            problems = service.detector.problems | health.problems_of(node)
            differing = node.history._heads.differing
            if differing and differing <= set(self._faulty):  # It has not taken its head back.
                problems.pop("history", None)
            if node.slow_leaders and node.slow_leaders.keys() <= set(silent):
                del problems["leader"]
            told = [problems[name] for name in problems if name not in lasting]
            self.expect(not told, "problems end", f"node {node.number} says {told}")
            waiting, said = node.status().waiting, health.health_of(node, ())
            self.expect(not waiting, "problems end", f"{waiting} wait at node {node.number}")
            self.expect(said["healthy"], "problems end", f"node {node.number} says {said}")

    def check_histories(self):
        """Check that all nodes have the same history, with every decision, under a signed head."""
        for machine in self._mishaps.machines.values():
            node = machine.node
            status = node.history.status()
            self._expect_same("last head", node.history.recorder.store.end, "history")
            is_whole = not status.has_gap and status.signed == status.entries
            self.expect(is_whole, "history", f"node {node.number} has {status}")

    def check_files(self, audited):
        """Read the journals of the stopped nodes, and audit the history of the node ``audited``."""
        for number in self._mishaps.machines:
            whole_journal(self._lab.folder / f"node{number}")
        folder = self._lab.folder / f"node{audited}"
        with closing(HistoryReader(folder, [folder / HISTORY_FILE])) as reader:
            found = audit(reader, None, 0, lambda done, total: None, pruned=0)
        is_whole = found.checked == self._said["last head"].tree.size
        self.expect(found.verdict != "violated" and is_whole, "audit", found)
