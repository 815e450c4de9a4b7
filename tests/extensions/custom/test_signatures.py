"""A liar can pass a signature on, or sign with its own name, but cannot forge one."""

from dataclasses import dataclass

import pytest

from poqi import Process, Protocol, Signed, timer


@dataclass(frozen=True)
class Receipt:
    paid: Signed


class Payer(Process):
    def start(self):
        self.has_paid = False

    @timer
    def pays(self):
        if not self.has_paid:
            self.has_paid = True
            self.send(1, self.sign([10]))


class Courier(Process):
    def receive(self, sender, message):
        if isinstance(message, Signed):
            self.send(2, Receipt(message))


class Shop(Process):
    def start(self):
        self.delivers = False

    def trusts(self, signed):
        return signed.signer == 0

    def receive(self, sender, message):
        if isinstance(message, Receipt) and self.trusts(message.paid):
            self.delivers = True


class CarelessShop(Shop):
    def trusts(self, signed):
        return True


def unpaid(processes):
    payer, shop = processes[0], processes[-1]
    return isinstance(payer, Payer) and isinstance(shop, Shop) and shop.delivers > payer.has_paid


@pytest.mark.slow  # Runs a search.
@pytest.mark.parametrize("network", ["repeats", "fifo"])
def test_a_liar_signs_only_with_its_own_name(network: str) -> None:
    settings = {"network": network, "capacity": 4}  # A liar can make the courier flood the shop.
    careful, careless = (
        Protocol([Payer, Courier, shop], liars=1, never={"unpaid": unpaid}, **settings)
        for shop in (Shop, CarelessShop)
    )
    assert careful.check().verdict.value == "holds"
    assert careful.simulate(50)[0] is None
    found = careless.check()
    (step,) = found.results[0].run.steps
    assert "Signed(signer=1, value=[10])" in step.event
    assert not any("forge" in note for note in found.notes)


@pytest.mark.slow  # Runs a search.
@pytest.mark.parametrize("network", ["repeats", "fifo"])
def test_a_liar_passes_on_a_signature_once_it_was_sent(network: str) -> None:
    def by_a_liar(processes):
        return [type(one).__name__ for one in processes] == ["Payer", "Shop"] and (
            processes[1].delivers
        )

    protocol = Protocol([Payer, Courier, Shop], liars=1, never={"it": by_a_liar}, network=network)
    (result,) = protocol.check().results
    assert [(step.process, step.liars) for step in result.run.steps] == [
        ("payer 0", ()),
        ("shop 2", ("courier 1",)),
    ]
    protocol.replay(result.run, "it")
    assert protocol.shrink(result.run, "it").steps == result.run.steps


def test_a_counterexample_without_signatures_says_that_liars_forge() -> None:
    class Unsigned(Payer):
        def sign(self, value):
            return Receipt(value[0])

    class Relay(Process):
        def receive(self, sender, message):
            self.send(2, message)

    found = Protocol([Unsigned, Relay, CarelessShop], liars=1, never={"unpaid": unpaid}).check()
    assert found.verdict.value == "violated"
    assert any("self.sign(value)" in note for note in found.notes)
