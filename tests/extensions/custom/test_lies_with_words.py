"""A liar can say what no honest process says; where it cannot, the scope names the field."""

from dataclasses import dataclass
from enum import Enum
from fractions import Fraction

import pytest

from poqi import Process, Protocol
from poqi_checker.budget import Budget
from poqi_checker.shares import Shares

Access = Enum("Access", "DENIED WAITING GRANTED")
GRANTED = "granted"


@dataclass(frozen=True)
class Reply:
    access: object


def believing(message: object, is_bad, *, quorum: int = 1, signs: bool = False) -> Protocol:
    """Return two replicas that send ``message``, and a client that believes a ``quorum``."""

    class Replica(Process):
        def start(self):
            self.send(2, self.sign(message) if signs else message)

    class Client(Process):
        def start(self):
            self.replies = {}

        def receive(self, sender, reply):
            self.replies.setdefault(
                reply.signer if signs else sender, reply.value if signs else reply
            )

    def fooled(all):
        return sum(map(bool, map(is_bad, all[-1].replies.values()))) >= quorum

    never = {"fooled": fooled}
    Client.is_bad = is_bad  # Liars read the methods of processes, and not closures.
    return Protocol([Replica, Replica, Client], liars=1, may_lie=Replica, never=never)


CASES = [
    (Reply(Access.DENIED), lambda it: it.access is Access.GRANTED),
    (Access.DENIED, lambda it: it is Access.GRANTED),
    ((Access.DENIED, None), lambda it: it[0] is Access.GRANTED),
    ({"reply": [Access.DENIED]}, lambda it: it["reply"][0] is Access.WAITING),
    (Reply(False), lambda it: it.access),
    (Reply(True), lambda it: not it.access),
    (Reply("denied"), lambda it: it.access != "denied"),
    (Reply("denied"), lambda it: it.access == GRANTED),
    (Reply(b"\x01"), lambda it: it.access != b"\x01"),
    ("denied", lambda it: it != "denied"),
    (("denied", None), lambda it: it[0] in ("granted", "allowed")),
]


@pytest.mark.slow  # Runs a search.
@pytest.mark.parametrize(("message", "is_bad"), CASES)
def test_a_liar_says_something_else(message: object, is_bad) -> None:
    search_alone = Budget(shares=Shares().only("searches"))
    (result,) = believing(message, is_bad).check("plain", search_alone).results
    assert result.verdict.value == "violated"
    believing(message, is_bad).replay(result.run, "fooled")
    assert believing(message, is_bad, quorum=2).check("plain").verdict.value == "holds"


@pytest.mark.slow  # Runs a search.
def test_it_signs_that_only_with_its_own_name() -> None:
    message, is_bad = CASES[0]
    assert believing(message, is_bad, signs=True).check("plain").verdict.value == "violated"
    found = believing(message, is_bad, quorum=2, signs=True).check("plain")
    assert found.verdict.value == "holds"
    assert "any other member of an enum" in found.scope.partition("only random runs")[0]


def test_random_runs_try_the_members_too() -> None:
    assert believing(*CASES[0]).simulate(300)[0].name == "fooled"


@pytest.mark.slow  # Runs a search.
@pytest.mark.parametrize(
    ("message", "words"),
    [
        (Reply(None), "no second value for Reply.access"),
        (("price", Fraction(1, 2), 3), "no second value for price[1];"),
        ({"type": "reply", "user": "guest"}, "only a few other texts for reply['user'];"),
    ],
)
def test_the_scope_names_a_field_without_a_second_value(message: object, words: str) -> None:
    assert words in believing(message, lambda it: False).check("plain").scope
