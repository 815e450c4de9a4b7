"""The default ``capacity`` is no bound of the question: if it leaves out a run, nothing holds."""

import json
from collections import Counter
from dataclasses import replace
from pathlib import Path
from random import Random

import pytest

from poqi import Process, Protocol, timer
from poqi.main import main
from poqi_checker.budget import Budget, Resource
from poqi_checker.model import Findings
from poqi_checker.shares import Shares
from tests.extensions.custom.test_random_protocols import eager, eager_shares
from tests.soaking import seed_range

NETWORKS = [
    {"network": network, "loses": loses, "synchronous": synchronous}
    for network in ("fifo", "once")
    for loses in (False, True)
    for synchronous in (False, True)
]


class Bank(Process):
    def start(self):
        self.paid = 0

    def receive(self, sender, message):
        self.paid += 1


class Payer(Process):
    """Sends one payment so many ``times`` at once, when it is asked to."""

    def __init__(self, times):
        self.times = times

    def start(self):
        self.has_paid = False

    @timer
    def pays(self):
        if not self.has_paid:
            self.has_paid = True
            for _ in range(self.times):
                self.send(0, "pay")


FIVE = {"five": lambda all: all[0].paid >= 5}


def verdicts(found: Findings) -> dict[str, str]:
    return {result.name: result.verdict.value for result in found.results}


def blames_capacity(found: Findings) -> bool:
    """Return whether the check is undetermined, and each reason says how to state a capacity."""
    reasons = [result.reason or "" for result in found.results]
    return found.verdict.value == "undetermined" and all("capacity=" in it for it in reasons)


@pytest.mark.slow_after_first
@pytest.mark.parametrize("network", NETWORKS, ids=str)
def test_five_payments_are_safe_only_within_a_stated_capacity(network: dict) -> None:
    def check(times: int = 5, **stated: int) -> Findings:
        return Protocol([Bank, Payer(times)], never=FIVE, **network, **stated).check()

    assert blames_capacity(check())
    assert verdicts(check(capacity=4)) == {"five": "holds"}
    assert verdicts(check(capacity=5)) == {"five": "violated"}
    assert verdicts(check(times=4)) == {"five": "holds"}


@pytest.mark.slow
@pytest.mark.parametrize("loses", [False, True])
def test_only_a_run_settles_a_property_of_any_kind(loses: bool) -> None:
    found = Protocol(
        [Bank, Payer(1), Payer(5)],
        never={"once": lambda all: all[0].paid == 1, "seven": lambda all: all[0].paid == 7},
        in_the_end={"at once": lambda all: True},
        leads_to={"stays": (lambda all: all[1].has_paid, lambda all: all[1].has_paid)},
        settles={"calm": lambda all: all[0].paid < 6},
        sometimes={"one": lambda all: all[0].paid == 1, "six": lambda all: all[0].paid == 6},
        history={"anything": lambda events: True},
        network="once",
        loses=loses,
    ).check()
    settled = {name: it for name, it in verdicts(found).items() if it != "undetermined"}
    assert settled == {"once": "violated", "one": "holds"}
    assert all("capacity=" in one.reason for one in found.results if one.name not in settled)


class AssertingBank(Bank):
    def receive(self, sender, message):
        self.paid += 1
        assert self.paid < 5


@pytest.mark.slow
def test_a_protocol_that_only_asserts_passes_only_after_all_its_runs() -> None:
    def check(budget: Budget | None = None, **stated: int) -> Findings:
        return Protocol([AssertingBank, Payer(5)], network="fifo", **stated).check(budget=budget)

    assert blames_capacity(check())
    assert check(capacity=4)
    assert verdicts(check(capacity=5)) == {"no error": "violated"}
    assert verdicts(check(Budget(states=2), capacity=5)) == {"no error": "undetermined"}


class Ticker(Process):
    def start(self):
        self.ticks = 0

    @timer
    def tick(self):
        self.ticks += 1


class LatePayer(Payer):
    """Pays only after the goal of the check."""

    def start(self):
        self.has_paid = self.is_ready = False

    @timer
    def pays(self):
        if self.is_ready:
            super().pays()
        self.is_ready = True


@pytest.mark.slow
def test_a_goal_does_not_hide_that_later_runs_were_cut() -> None:
    ready = {"ready": lambda all: all[1].is_ready or all[2].ticks > 1}
    shares = Shares(short_search=0, methods=("searches", "goals"))

    def check(**stated: int) -> Findings:
        protocol = Protocol(
            [Bank, LatePayer(5), Ticker], in_the_end=ready, network="fifo", **stated
        )
        return protocol.check(budget=Budget(states=3000, shares=shares))

    assert verdicts(check(capacity=4)) == {"ready": "holds"}
    assert blames_capacity(check())


class Orderer(Process):
    def start(self):
        self.send(1, ("pay", 4))


class Agent(Process):
    def start(self):
        self.has_paid = False

    def receive(self, sender, message):
        if sender == 2 and not self.has_paid and type(message) is tuple and message[1] in range(9):
            self.has_paid = True
            for _ in range(message[1]):
                self.send(0, "pay")


class Till(Process):
    def start(self):
        self.paid = 0

    def receive(self, sender, message):
        self.paid += sender == 1


@pytest.mark.slow
def test_a_number_that_a_liar_invents_can_fill_a_channel() -> None:
    def check(**stated: int) -> Findings:
        settings = {"network": "once", "liars": 1, "may_lie": Orderer, **stated}
        protocol = Protocol([Till, Agent, Orderer], never=FIVE, **settings)
        return protocol.check(budget=Budget(shares=Shares().only("searches")))

    assert verdicts(check(capacity=8)) == {"five": "violated"}
    assert verdicts(check(capacity=4)) == {"five": "holds"}
    assert blames_capacity(check())


class Echo(Process):
    """Keeps up to four messages to itself going; its timer waits until all of them are lost."""

    def receive(self, sender, message):
        self.send(0, message)

    @timer
    def pays(self):
        for _ in range(4):
            self.send(0, "pay")


class CappedBank(Process):
    def __init__(self, most):
        self.most = most

    def start(self):
        self.paid = 0

    def receive(self, sender, message):
        self.paid = min(self.paid + 1, self.most)


@pytest.mark.slow
def test_a_timer_that_waits_does_not_overfill_a_channel() -> None:
    network = {"network": "once", "loses": True, "synchronous": True}
    protocol = Protocol(
        [Echo, Payer(0)],
        never={"no payer": lambda all: all[1].has_paid is None},
        in_the_end={"paid": lambda all: all[1].has_paid},
        **network,
    )
    assert verdicts(protocol.check("plain"))["no payer"] == "holds"


@pytest.mark.slow
def test_a_proof_covers_every_capacity() -> None:
    def proved(most: int) -> Findings:
        protocol = Protocol([CappedBank(most), Payer(5)], never=FIVE, network="fifo")
        return protocol.check(budget=Budget(shares=Shares().only("proof")))

    assert verdicts(proved(4)) == {"five": "holds"}
    assert verdicts(proved(5)) == {"five": "undetermined"}


@pytest.mark.slow
@pytest.mark.each_value
@pytest.mark.parametrize("loses", [False, True])
@pytest.mark.parametrize("states", [8, None], ids=["stopped", "finished"])
def test_a_resumed_search_remembers_a_full_channel(
    loses: bool, states: int | None, tmp_path: Path
) -> None:
    def check(budget: Budget) -> Findings:
        never = {"ten": lambda all: all[0].paid == 10}
        protocol = Protocol([Bank, Payer(5), Payer(4)], never=never, network="fifo", loses=loses)
        return protocol.check(budget=budget, save=tmp_path)

    assert check(Budget(states=states)).exhausted is (states and Resource.STATES)
    resumed = check(Budget())
    assert blames_capacity(resumed)
    assert not any("started again" in note for note in resumed.notes)


PAYMENTS = """
from poqi import Protocol
from tests.extensions.custom.test_default_capacity import FIVE, Bank, Payer

protocol = Protocol([Bank, Payer(5)], never=FIVE, network="fifo")
"""


@pytest.mark.slow
def test_the_command_does_not_pass(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    file = tmp_path / "payments.py"
    file.write_text(PAYMENTS)
    assert main(["check", str(file)]) == 3
    assert "exhaustively" not in capsys.readouterr().out
    assert main(["check", str(file), "--json"]) == 3
    (result,) = json.loads(capsys.readouterr().out)["results"]
    assert result["verdict"] == "undetermined"
    assert "capacity=" in result["reason"]


class Client(Process):
    """Sends its ``bursts`` one by one; it may wait for an answer before the next."""

    keeps = ("sent",)

    def __init__(self, bursts, waits):
        self.bursts, self.waits = bursts, waits

    def start(self):
        self.sent, self.may_send = 0, True

    @timer(request=True)
    def sends(self):
        if self.may_send and self.sent < len(self.bursts):
            for message in self.bursts[self.sent]:
                self.send(0, message)
            self.sent, self.may_send = self.sent + 1, not self.waits

    def receive(self, sender, message):
        self.may_send = True


class Server(Process):
    """Counts the messages "a" up to ``most``, and answers each "b"."""

    def __init__(self, most):
        self.most = most

    def start(self):
        self.count = 0

    def receive(self, sender, message):
        if message == "a":
            self.count = min(self.count + 1, self.most)
        else:
            self.send(sender, "done")


def draw_clients(seed: int) -> tuple[list[Process], dict, int]:
    """Return processes, the settings of their protocol, and the messages that a client sends."""
    random = Random(seed)
    sizes = [random.choice((1, 2, 3, 5, 5)) for _ in range(random.choice((1, 2)))]
    bursts = tuple("".join(random.choices("aaab", k=size)) for size in sizes)
    clients = [Client(bursts, random.random() < 0.3)] * (1 if sum(sizes) > 3 else 2)
    bad = "".join(bursts).count("a") * len(clients) + random.choice((0, 0, 0, 1))
    properties = {
        "never": lambda all: all[0].count >= bad,
        "settles": lambda all: all[0].count < bad,
        "in_the_end": lambda all: all[1].sent == len(bursts),
    }
    kind = random.choice(("never", "never", *properties))
    faults = random.choice(({}, {}, {"crashes": 1}, {"crashes": 1, "restarts": False}))
    settings = {kind: {"drawn": properties[kind]}, **random.choice(NETWORKS), **faults}
    return [Server(random.choice((1, bad, bad, bad))), *clients], settings, sum(sizes)


@pytest.mark.slow
@pytest.mark.parametrize("way", ["plain", "fast", "dropping", "by splitting"])
def test_what_holds_by_default_holds_with_more_room(way: str) -> None:
    met = Counter()
    for seed in seed_range(ci=24, soak=600):
        processes, settings, messages = draw_clients(seed)
        roomy = Protocol(processes, **settings, capacity=messages).check("plain")
        shares = replace(eager_shares(way, seed), afterwards=0)
        with eager(way, seed):
            engine = way if way in ("plain", "fast") else "auto"
            found = Protocol(processes, **settings).check(engine, Budget(shares=shares))
        if found:
            assert roomy, seed
        if messages <= 4:
            assert found.verdict is roomy.verdict, seed
        met[found.verdict.value, roomy.verdict.value, "never" in settings] += 1
    assert met["holds", "holds", True]
    assert met["undetermined", "violated", True]
