"""A verdict on liveness names the requests that it needs, and a request can be optional."""

from pathlib import Path

import pytest

from poqi import Process, Protocol, timer
from poqi_checker.budget import Budget
from poqi_checker.model import Findings, ModelError
from poqi_checker.shares import Shares
from tests.extensions.custom.helpers.drawn_protocols import DrawnProtocol
from tests.soaking import seed_range

APPLIED = {"applied": lambda all: all[0].is_applied}
LIVENESS = {
    "in_the_end": APPLIED,
    "settles": APPLIED,
    "leads_to": {"applied": (lambda all: True, APPLIED["applied"])},
}


def leader(*, optional: bool = False, is_mended: bool = False) -> type[Process]:
    """Return a leader that applies an old write only with a new one, unless it is mended."""

    class Leader(Process):
        def start(self):
            self.is_applied = False
            if is_mended:
                self.send(self.me, "empty entry")

        @timer(request=True, optional=optional)
        def writes(self):
            if not self.is_applied:
                self.send(self.me, "entry")

        def receive(self, sender, entry):
            self.is_applied = True

    return Leader


def verdicts(found: Findings) -> dict[str, str]:
    return {result.name: result.verdict.value for result in found.results}


def notes_on_requests(found: Findings) -> list[str]:
    return [note for note in found.notes if "optional" in note]


@pytest.mark.slow  # Runs a search.
@pytest.mark.parametrize("kind", LIVENESS)
def test_a_holds_names_the_request_only_if_it_needs_it(kind: str) -> None:
    found = Protocol([leader()], **{kind: LIVENESS[kind]}).check()
    assert verdicts(found) == {"applied": "holds"}
    assert notes_on_requests(found) == [
        "'applied' holds only because the request Leader.writes is assumed to come; to check "
        "without that assumption, write @timer(request=True, optional=True) above that method"
    ]
    mended = Protocol([leader(is_mended=True)], **{kind: LIVENESS[kind]}).check()
    assert (verdicts(mended), notes_on_requests(mended)) == ({"applied": "holds"}, [])


@pytest.mark.slow
def test_safety_and_a_violation_need_no_request() -> None:
    never = {"odd": lambda all: all[0].is_applied is None}
    found = Protocol([leader()], never=never, in_the_end={"no": lambda all: False}).check()
    assert (verdicts(found), notes_on_requests(found)) == ({"odd": "holds", "no": "violated"}, [])


@pytest.mark.slow  # Runs a search.
def test_a_request_is_named_if_the_check_without_it_has_no_answer() -> None:
    protocol = Protocol([leader(is_mended=True)], in_the_end=APPLIED)
    hasty = protocol.check(budget=Budget(shares=Shares(search_patience=0).only("searches")))
    liar = type("Liar", (Process,), {})
    with_liar = Protocol([leader(is_mended=True), liar], in_the_end=APPLIED, liars=1, may_lie=liar)
    for found in hasty, with_liar.check():
        assert verdicts(found) == {"applied": "holds"}
        (note,) = notes_on_requests(found)
        assert note.startswith("the verdict on 'applied' assumes that the request Leader.writes")


@pytest.mark.slow  # Runs a search.
@pytest.mark.parametrize("method", ["searches", "random_runs", "proof"])
def test_no_method_lets_an_optional_request_come(method: str) -> None:
    def verdict(**options: bool) -> str:
        protocol = Protocol([leader(**options)], in_the_end=APPLIED)
        return protocol.check(budget=Budget(shares=Shares().only(method))).verdict.value

    assert verdict(optional=True) == ("undetermined" if method == "proof" else "violated")
    holds = "undetermined" if method == "random_runs" else "holds"
    assert verdict(optional=True, is_mended=True) == verdict(optional=False) == holds


def test_an_optional_request_can_come_and_is_no_fault() -> None:
    found = Protocol([leader(optional=True)], sometimes=APPLIED).check()
    assert [step.faulty for step in found.results[0].run.steps] == [False, False]
    assert notes_on_requests(found) == []


@pytest.mark.slow
def test_a_request_of_another_class_with_the_same_name_still_comes() -> None:
    goals = {str(me): lambda all, me=me: all[me].is_applied for me in (0, 1)}
    protocol = Protocol([leader(optional=True), leader()], in_the_end=goals)
    found = protocol.check()
    assert verdicts(found) == {"0": "violated", "1": "holds"}
    assert "without the optional Leader.writes" in found.notes[0]
    protocol.replay(found.results[0].run, "0")


def test_only_a_request_can_be_optional() -> None:
    with pytest.raises(ModelError, match="only a request can be optional"):
        timer(optional=True)
    with pytest.raises(ModelError, match="optional must be True or False, not 'yes'"):
        timer(request=True, optional="yes")


@pytest.mark.slow  # Runs a search.
@pytest.mark.parametrize("seed", [0, 1, *seed_range(2, 120, first=2)])
def test_an_optional_request_is_one_that_may_choose_to_do_nothing(
    seed: int, tmp_path: Path
) -> None:
    def as_optional(source: str) -> str:
        return source.replace("request=True", "request=True, optional=True")

    def as_choice(source: str) -> str:
        return source.replace("asks(self):", "asks(self):\n        if self.choose(0, 1): return")

    drawn = DrawnProtocol(seed, tmp_path)
    drawn.settings["synchronous"] = seed % 4 == 3
    drawn.properties = {
        "in_the_end": {"moves": lambda all: any(node.branch in (3, 4) for node in all)},
        "settles": drawn.properties["settles"],
    }
    expected = verdicts(drawn.protocol(marks=True, edit=as_choice).check("plain"))
    assert verdicts(drawn.protocol(marks=True, edit=as_optional).check()) == expected
    found = drawn.protocol(marks=True).check()
    for name, verdict in verdicts(found).items():
        is_named = any(repr(name) in note for note in notes_on_requests(found))
        if "liars" not in drawn.settings:
            assert is_named == (verdict == "holds" and expected[name] != "holds")
