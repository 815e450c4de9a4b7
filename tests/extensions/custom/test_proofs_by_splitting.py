"""Try to get a false proof, or to hide a lie's effect, by unusual ways of reading attributes."""

import copy
from contextlib import suppress

import pytest

from poqi import Process, Protocol, timer
from poqi_checker.budget import Budget
from poqi_checker.model import ModelError
from poqi_checker.shares import Shares
from poqi_custom.network import delivery

pytestmark = pytest.mark.slow  # Runs a search.


@pytest.fixture(autouse=True)
def at_once(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(delivery, "_FEW_LIES", 0)


def alone(method: str) -> Budget:
    return Budget(shares=Shares().only(method))


class Speaker(Process):
    def start(self):
        self.send(1, "now")


def despite_errors(listener):
    with suppress(BaseException):
        return listener.is_ready
    return False


def by_deleting(listener):
    with suppress(AttributeError):
        del listener.late
        return True
    return False


READINGS = {
    "a default of the class": lambda listener: listener.is_ready,
    "vars": lambda listener: vars(listener).get("is_ready"),
    "a copy": lambda listener: copy.copy(listener).is_ready,
    "hasattr": lambda listener: hasattr(listener, "late"),
    "del": by_deleting,
    "a bare except": despite_errors,
    "type": lambda listener: type(listener).__base__ is Process and listener.is_ready,
    "a shadowed method": lambda listener: listener.mood == "ready",
    "an alias": lambda listener: listener.alias,
}


@pytest.mark.each_value
@pytest.mark.parametrize("engine", ["auto", "plain"])
@pytest.mark.parametrize("reading", READINGS)
def test_an_attribute_counts_however_it_is_read(reading: str, engine: str) -> None:
    class Listener(Process):
        is_ready = False

        def start(self):
            self.has_heard, self.log = False, []
            self.alias = self.log if reading == "an alias" else None

        def mood(self):
            return "waiting"

        @timer
        def prepares(self):
            self.is_ready, self.late, self.log[:] = True, True, [1]
            if reading == "a shadowed method":
                self.mood = "ready"

        def receive(self, sender, message):
            if READINGS[reading](self):
                self.has_heard = True

    never = {"it": lambda all: len(all) == 1 and all[0].me == 1 and all[0].has_heard}
    protocol = Protocol([Speaker, Listener], liars=1, never=never)
    assert protocol.check(budget=alone("proof")).verdict.value != "holds"
    (result,) = protocol.check(engine, alone("searches")).results
    assert result.length == 2


class Signer(Process):
    def start(self):
        self.send(3, self.sign("yes"))


class Collector(Process):
    def start(self):
        self.signatures = set()

    def receive(self, sender, message):
        if not isinstance(message, frozenset) and len(self.signatures) < 2:
            self.signatures.add(message)
            if len(self.signatures) == 2:
                self.send(4, frozenset(self.signatures))


class Keeper(Process):
    def start(self):
        self.certificate, self.signers = None, None

    def receive(self, sender, message):
        if isinstance(message, frozenset) and sender == 3 and len(message) == 2:
            self.certificate = self.certificate or message

    @timer
    def looks(self):
        self.signers = sorted(signature.signer for signature in self.certificate or ())


@pytest.mark.parametrize("signers", [[0, 1], [1, 2], [0, 2], [0, 1, 2]])
def test_certificates_that_differ_only_in_their_signers_are_all_tried(signers: list[int]) -> None:
    never = {"it": lambda all: all[-1].me == 4 and all[-1].signers == signers}
    protocol = Protocol([Signer] * 3 + [Collector, Keeper], liars=1, never=never)
    assert (protocol.check(budget=alone("proof")).verdict.value == "holds") == (len(signers) > 2)
    if len(signers) == 2:
        assert protocol.check(budget=alone("searches")).verdict.value == "violated"


def test_a_proof_does_not_pass_over_an_error_or_the_order_of_a_set() -> None:
    class Failing(Process):
        def receive(self, sender, message):
            assert message != "now"

    class Picking(Process):
        def start(self):
            self.options = {"a", "b"}

        def receive(self, sender, message):
            self.first = next(iter(self.options))

    never = {"it": lambda all: False}
    for kind in Failing, Picking:
        with suppress(ModelError):
            found = Protocol([Speaker, kind], liars=1, never=never).check(budget=alone("proof"))
            assert found.verdict.value != "holds"
    found = Protocol([Speaker, Failing], liars=1, never=never).check()
    assert [result.name for result in found.results if result.run] == ["no error"]
    with pytest.raises(ModelError, match="order"):
        Protocol([Speaker, Picking], liars=1, never=never).check()
