"""``assert_fixed`` plays a stored deadlock or loop on, and passes only if that ends well."""

from contextlib import nullcontext
from functools import partial
from pathlib import Path
from warnings import catch_warnings

import pytest

from poqi import Process, Protocol, timer
from poqi_checker.shares import Shares
from poqi_custom import protocol as protocol_module
from poqi_custom import regression
from poqi_custom.regression import Fate, report_other_run, require_fixed
from poqi_traces import OwnTrace, write_own
from tests.extensions.custom.helpers.drawn_protocols import DrawnProtocol
from tests.soaking import seed_range


def is_done(all):
    return all[0].is_done


DONE = {"done": is_done}
LIVENESS = {
    "in_the_end": DONE,
    "settles": DONE,
    "leads_to": {"done": (lambda all: all[-1].is_asked, is_done)},
}


@pytest.fixture
def trace(tmp_path: Path) -> Path:
    return tmp_path / "run.itf.json"


def store(protocol: Protocol, trace: Path) -> None:
    (result,) = protocol.check("plain").results
    trace.write_text(write_own(OwnTrace(result.run, result.name, "", "")), encoding="utf-8")


def service(answer: str, *, hops: int = 0, early_hops: int = 0, **settings: object) -> Protocol:
    """Return a client, and a server that first sends itself some messages."""

    class Client(Process):
        def start(self):
            self.is_done = False
            self.send(1, -early_hops)

        def receive(self, server, message):
            assert message != "nonsense"
            self.is_done |= message == "answer"

    class Server(Process):
        def start(self):
            self.is_asked = False

        def receive(self, sender, hop):
            self.is_asked |= hop == 0
            if hop < hops:
                self.send(1, hop + 1)
            else:
                self.send(0, answer)

    return Protocol([Client, Server], **settings)


@pytest.mark.slow  # Runs a search.
@pytest.mark.each_value
@pytest.mark.parametrize("network", ["repeats", "fifo"])
@pytest.mark.parametrize("kind", LIVENESS)
@pytest.mark.parametrize("longer", [{"hops": 3}, {"early_hops": 3}])
def test_a_longer_run_to_the_same_deadlock_is_no_fix(longer, kind, network, trace: Path) -> None:
    settings = {kind: LIVENESS[kind], "network": network}
    store(service("anser", **settings), trace)
    with pytest.raises(AssertionError, match=r"(?s)still violates 'done'.* -?3 from"):
        service("anser", **longer, **settings).assert_fixed(trace)
    service("answer", **longer, **settings).assert_fixed(trace)


@pytest.mark.slow
def test_an_error_after_the_stored_steps_is_no_fix(trace: Path) -> None:
    store(service("anser", in_the_end=DONE), trace)
    with pytest.raises(AssertionError, match=r"(?s)now ends in an error.*receives \"nonsense"):
        service("nonsense", hops=3, in_the_end=DONE).assert_fixed(trace)


@pytest.mark.slow
def test_a_loss_that_the_longer_run_has_skipped_can_still_happen(trace: Path) -> None:
    class Client(Process):
        def start(self):
            self.is_done = False

        def receive(self, server, answer):
            self.is_done = True

    def lossy(*, waits: int, repeats: bool = False) -> Protocol:
        class Server(Process):
            def start(self):
                self.waited = 0

            @timer
            def answers(self):
                if self.waited == waits or (repeats and self.waited > waits):
                    self.send(0, "answer")
                self.waited = min(self.waited + 1, waits + 1)

        return Protocol([Client, Server], in_the_end=DONE, loses=True)

    store(lossy(waits=0), trace)
    with pytest.raises(AssertionError, match="still violates"):
        lossy(waits=2).assert_fixed(trace)
    lossy(waits=2, repeats=True).assert_fixed(trace)


@pytest.mark.slow
def test_a_loss_that_has_happened_does_not_happen_again(trace: Path) -> None:
    class Client(Process):
        def start(self):
            self.is_done = False

        def receive(self, server, attempt):
            self.is_done = True

    def sending(attempts: int) -> Protocol:
        class Server(Process):
            def start(self):
                self.attempt = 0

            @timer
            def answers(self):
                if self.attempt < attempts:
                    self.attempt += 1
                    self.send(0, self.attempt)

        return Protocol([Client, Server], in_the_end=DONE, loses=True)

    store(sending(1), trace)
    assert sending(2).check("plain").verdict.value == "violated"  # But that takes two losses.
    with pytest.warns(UserWarning, match="another run violates 'done'"):
        sending(2).assert_fixed(trace)


DOUBT, OPEN_END = Fate(doubt="a lie is unknown"), Fate(open_end="it goes on")


@pytest.mark.parametrize(
    ("fates", "holds", "error", "words"),
    [
        ([Fate("no error"), Fate("done")], True, AssertionError, "violates 'done'\nstored"),
        ([Fate("done", longer_run="longer")], True, AssertionError, "violates 'done'\nlonger"),
        ([Fate(), Fate("no error")], True, AssertionError, "error of a method\nstored"),
        ([DOUBT, OPEN_END], False, ValueError, "does not fit the protocol: a lie is unknown"),
        ([OPEN_END, DOUBT], False, AssertionError, "cannot tell .* it goes on"),
        ([DOUBT, OPEN_END], True, None, ""),
        ([DOUBT, Fate()], False, None, ""),
    ],
)
def test_a_fix_needs_no_violation_and_one_certain_fate_or_a_verdict(fates, holds, error, words):
    with pytest.raises(error, match=words) if error else nullcontext():
        require_fixed("run.itf.json", "stored", "done", fates, lambda: holds)


def retrying(most: float, *, finishes: bool = False, **settings: object) -> Protocol:
    class Client(Process):
        def start(self):
            self.is_done, self.server, self.backoff = False, 0, 0

        @timer
        def retries(self):
            self.server = 1 - self.server
            self.backoff = min(self.backoff + 1, most)
            self.is_done = finishes and self.backoff == most

    return Protocol([Client], in_the_end=DONE, **settings)


@pytest.mark.slow  # Runs a search.
@pytest.mark.parametrize("synchronous", [False, True])
def test_a_later_loop_is_no_fix(synchronous: bool, trace: Path) -> None:
    store(retrying(0, synchronous=synchronous), trace)
    with pytest.raises(AssertionError, match=r"(?s)still violates.*backoff = 9.*again and again"):
        retrying(9, synchronous=synchronous).assert_fixed(trace)
    retrying(9, finishes=True, synchronous=synchronous).assert_fixed(trace)


@pytest.mark.slow  # Runs a search.
def test_a_run_whose_end_is_not_seen_does_not_pass(trace: Path, monkeypatch) -> None:
    monkeypatch.setattr(regression, "_WORK_TO_PLAY_ON", 20_000)
    monkeypatch.setattr(protocol_module, "Shares", partial(Shares, short_search=20_000))
    store(retrying(0), trace)
    with pytest.raises(AssertionError, match=r"cannot tell .* neither rests nor repeats"):
        retrying(float("inf")).assert_fixed(trace)
    with pytest.raises(AssertionError, match=r"cannot tell .* leaves the bounds"):
        retrying(9, within=lambda client: client.backoff < 9).assert_fixed(trace)
    # A whole check can answer where the run alone is too long.
    monkeypatch.setattr(regression, "_WORK_TO_PLAY_ON", 0)
    retrying(3, finishes=True).assert_fixed(trace)


@pytest.mark.slow
def test_a_run_in_which_time_stands_still_does_not_pass(trace: Path) -> None:
    def sleeping(*, echoes: bool) -> Protocol:
        class Sleeper(Process):
            def start(self):
                self.is_done = self.is_awake = False
                self.send(0, "echo")

            @timer
            def wakes(self):
                self.is_awake = echoes

            def receive(self, sender, message):
                if echoes:
                    self.send(0, message)

        return Protocol([Sleeper], in_the_end=DONE, network="fifo", synchronous=True)

    store(sleeping(echoes=False), trace)
    with pytest.raises(AssertionError, match=r"cannot tell .* never cease"):
        sleeping(echoes=True).assert_fixed(trace)


@pytest.mark.slow
def test_a_step_that_is_put_off_can_still_win_its_race(trace: Path) -> None:
    def racing(*, puts_off: bool) -> Protocol:
        class Door(Process):
            def start(self):
                self.is_done = self.is_locked = self.has_heard = False

            def receive(self, sender, message):
                if message == "open":
                    self.is_done, self.has_heard = not self.is_locked, True
                elif puts_off and sender:
                    self.send(0, message)
                else:
                    self.is_locked = True

        class Guest(Process):
            def start(self):
                self.send(0, ("lock", "open")[self.me - 1])

        return Protocol([Door, Guest, Guest], in_the_end=DONE, network="once")

    store(racing(puts_off=False), trace)
    with pytest.raises(AssertionError, match="still violates"):
        racing(puts_off=True).assert_fixed(trace)


@pytest.mark.slow
def test_a_fix_passes_with_a_warning_if_another_run_has_another_flaw(trace: Path) -> None:
    def choosing(known: str) -> Protocol:
        class Node(Process):
            def start(self):
                self.is_done, self.wish = False, None

            @timer
            def asks(self):
                if self.wish is None:
                    self.wish = self.choose("read", "write")
                    self.send(0, self.wish)

            def receive(self, sender, wish):
                self.is_done = wish == known

        return Protocol([Node], in_the_end=DONE, network="once")

    store(choosing("write"), trace)
    assert choosing("read").check().verdict.value == "violated"
    with pytest.warns(UserWarning, match=r"(?s)ends well, but another run .*write") as warnings:
        choosing("read").assert_fixed(trace)
    assert [warning.filename for warning in warnings] == [__file__]


def pair(first: int, *, is_mended: bool = False, **properties: object) -> Protocol:
    """Return two nodes, of which the first waits for ever if its term is behind by two."""

    class Node(Process):
        def start(self):
            self.is_done = False
            self.term = self.choose(first, first + 2) if self.me else self.choose(first, 9)
            if self.me:
                self.send(0, self.term)

        def receive(self, sender, term):
            self.is_done = is_mended or term != self.term + 2

    return Protocol([Node, Node], **properties)


@pytest.mark.slow
@pytest.mark.parametrize("kind", LIVENESS)
def test_other_starting_values_are_no_fix(kind: str, trace: Path) -> None:
    wanted = {kind: {"done": (lambda all: True, is_done)} if kind == "leads_to" else DONE}
    store(pair(1, **wanted), trace)
    with pytest.raises(AssertionError, match=r"(?s)still violates 'done'.* no longer fits.*5"):
        pair(3, **wanted).assert_fixed(trace)
    pair(3, is_mended=True, **wanted).assert_fixed(trace)


@pytest.mark.slow
def test_a_step_that_must_come_first_is_no_fix(trace: Path) -> None:
    def sessions(*, must_connect: bool, is_mended: bool = False) -> Protocol:
        class Client(Process):
            def start(self):
                self.is_connected = False
                self.is_done = True

            @timer(request=True, optional=True)
            def connects(self):
                self.is_connected = True

            @timer(request=True, optional=True)
            def writes(self):
                if self.is_connected or not must_connect:
                    self.is_done = is_mended

        return Protocol([Client], settles=DONE)

    store(sessions(must_connect=False), trace)
    with pytest.raises(AssertionError, match=r"(?s)no longer fits.*connects"):
        sessions(must_connect=True).assert_fixed(trace)
    sessions(must_connect=True, is_mended=True).assert_fixed(trace)


def test_one_choice_of_faults_with_the_intact_run_makes_another_run_a_warning() -> None:
    with pytest.warns(UserWarning, match="another run"):
        report_other_run("run.itf.json", "done", [Fate(), Fate(is_intact=True)], "other")


def with_counter(source: str) -> str:
    """Let the timer count to two."""
    counting = "self.count = min(getattr(self, 'count', 0) + 1, 2)"
    return source.replace("def expires(self):", f"def expires(self):\n        {counting}")


def with_ignored_message(source: str) -> str:
    """Let each process send a message without an effect at its start."""
    return source.replace("def start(self):", "def start(self):\n        self.send(0, 'hello')")


def with_warm_up(source: str) -> str:
    """Let the timer do nothing the first time."""
    waiting = (
        "if not hasattr(self, 'is_warm'):\n            self.is_warm = True\n            return"
    )
    return source.replace("def expires(self):", f"def expires(self):\n        {waiting}")


HARMLESS_EDITS = with_counter, with_ignored_message, with_warm_up


def outcome(protocol: Protocol, trace: Path) -> str:
    """Return the verdict that ``assert_fixed`` stands for."""
    try:
        with catch_warnings(action="error"):
            protocol.assert_fixed(trace)
    except (AssertionError, ValueError, UserWarning) as error:
        is_violated = str(error).startswith(("the run in", "the protocol still"))
        return "violated" if is_violated else "undetermined"
    return "holds"


@pytest.mark.slow  # Runs a search.
@pytest.mark.parametrize("seed", [0, 1, *seed_range(2, 150, first=2)])
def test_it_agrees_with_a_check_of_drawn_protocols_and_edits(seed: int, trace: Path) -> None:
    drawn, other = (DrawnProtocol(it, trace.parent) for it in (seed, seed + 15))
    goal = drawn.properties["in_the_end"]["goal"]
    kind, wanted = [
        ("in_the_end", goal),
        ("settles", goal),
        ("leads_to", (lambda all: not goal(all), goal)),
    ][seed // 2 % 3]
    drawn.properties = other.properties = {kind: {"goal": wanted}}
    drawn.settings["synchronous"] = other.settings["synchronous"] = seed % 4 == 3
    (result,) = drawn.protocol().check("plain").results
    if result.run is None:
        return
    trace.write_text(write_own(OwnTrace(result.run, "goal", "", "")), encoding="utf-8")
    for edit in HARMLESS_EDITS:
        edited = drawn.protocol(edit=edit)
        verdict = edited.check("plain").verdict.value
        assert (outcome(edited, trace) == "holds") == (verdict == "holds"), edit
    verdict, found = other.protocol().check("plain").verdict.value, outcome(other.protocol(), trace)
    assert found != "violated" or verdict == "violated"
    # A run far from the stored one can leave the bounds, which only the whole check meets.
    assert verdict == "undetermined" or (found == "holds") == (verdict == "holds")
