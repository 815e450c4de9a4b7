"""``sometimes`` asks whether a state can be reached, and says no only after seeing every run."""

import json

import pytest

from poqi import Process, Protocol, timer
from poqi.main import main
from poqi_checker.budget import Budget


class Counter(Process):
    def start(self):
        self.count = 0

    @timer
    def counts(self):
        self.count = min(self.count + 1, 5)

    @timer
    def sleeps(self):
        pass


def at(count: int):
    return lambda all: all[0].count == count


def verdicts(found) -> dict[str, str]:
    return {one.name: one.verdict.value for one in found.results}


@pytest.mark.slow
@pytest.mark.parametrize("engine", ["auto", "plain", "reduced"])
def test_a_state_is_reached_or_not(engine: str) -> None:
    protocol = Protocol([Counter], sometimes={"three": at(3), "six": at(6), "zero": at(0)})
    found = protocol.check(engine)
    assert verdicts(found) == {"three": "holds", "six": "violated", "zero": "holds"}
    three, six, zero = found.results
    assert (three.length, six.run, three.vacuous, zero.vacuous) == (3, None, False, True)
    assert any("Counter.sleeps" in note for note in found.notes)
    protocol.replay(three.run, "three")


@pytest.mark.slow  # Runs a search.
def test_a_search_that_has_not_seen_every_run_does_not_say_no() -> None:
    sometimes = {"one": at(1), "five": at(5)}
    bounded = Protocol([Counter], sometimes=sometimes, within=lambda one: one.count < 3)
    assert verdicts(bounded.check()) == {"one": "holds", "five": "undetermined"}
    stopped = Protocol([Counter] * 4, sometimes={"six": at(6)}).check("plain", Budget(states=10))
    assert verdicts(stopped) == {"six": "undetermined"}
    roomy = Protocol([Counter], sometimes={"six": at(6)}, within=lambda one: one.count < 9)
    assert verdicts(roomy.check()) == {"six": "violated"}


def test_a_full_channel_is_a_bound() -> None:
    class Burst(Process):
        def start(self):
            self.count = 0

        @timer
        def sends(self):
            for _ in range(3):
                self.send(0, "one")

        def receive(self, sender, message):
            self.count = 1

    protocol = Protocol([Burst], sometimes={"one": at(1)}, network="fifo", capacity=2)
    assert verdicts(protocol.check()) == {"one": "undetermined"}


def test_a_witness_does_not_end_the_search_for_a_first_violation() -> None:
    protocol = Protocol([Counter], never={"five": at(5)}, sometimes={"one": at(1)})
    assert verdicts(protocol.check(budget=Budget(first=True))) == {
        "five": "violated",
        "one": "holds",
    }
    notes = []
    assert protocol.simulate(50, notes=notes)[0].name == "five"
    assert "'one'" in notes[0]
    assert protocol.only(["one"]).simulate(50)[0].verdict.value == "holds"


@pytest.mark.slow  # Runs a search.
def test_a_resumed_search_keeps_its_witness(tmp_path) -> None:
    def check(budget):
        sometimes = {"one": at(1), "six": at(6)}
        return verdicts(
            Protocol([Counter] * 3, sometimes=sometimes).check("auto", budget, tmp_path)
        )

    assert check(Budget(states=40)) == {"one": "holds", "six": "undetermined"}
    assert check(Budget()) == {"one": "holds", "six": "violated"}


FILE = """
from poqi import Process, Protocol, timer

class Lamp(Process):
    def start(self):
        self.is_on = False

    @timer
    def lights(self):
        self.is_on = True

protocol = Protocol([Lamp], sometimes={"light": lambda all: all[0].is_on%s})
"""


@pytest.mark.slow
def test_the_witness_is_saved_shown_and_replayed(tmp_path, monkeypatch, capsys) -> None:
    monkeypatch.chdir(tmp_path)
    (tmp_path / "lamp.py").write_text(FILE % "")
    (tmp_path / "dark.py").write_text(FILE % " == 2")

    def poqi(*arguments: str, status: int = 0) -> str:
        assert main(list(arguments)) == status
        return capsys.readouterr().out

    printed = poqi("check", "lamp.py", "--trace", "out.itf.json")
    assert "light  holds, reached in 1 step" in printed
    assert "violat" not in printed
    assert "light: reached after 1 step" in poqi("show", "out.itf.json")
    assert json.loads(poqi("show", "out.itf.json", "--json"))["reached"] == "light"
    assert "light is reached" in poqi("trace", "replay", "out.itf.json", "--protocol", "lamp.py")
    poqi("trace", "replay", "out.itf.json", "--protocol", "dark.py", status=1)
    assert "violated, since no run gets there" in poqi("check", "dark.py", status=1)


class Asker(Process):
    def start(self):
        self.answer = None
        self.send(self.others, "question")

    def receive(self, sender, message):
        if message == "answer":
            self.answer = sender


class Answerer(Process):
    def receive(self, asker, message):
        if message == "question":
            self.send(asker, "answer")


@pytest.mark.slow
@pytest.mark.parametrize("is_simulated", [False, True])
def test_a_run_without_faults_is_preferred_to_a_shorter_one(is_simulated: bool) -> None:
    answered = {"answered": lambda all: all[0].answer}
    protocol = Protocol([Asker, Answerer], liars=1, may_lie=Answerer, sometimes=answered)
    result = protocol.simulate(100)[0] if is_simulated else protocol.check().results[0]
    assert (len(result.run.steps), result.run.lying) == (3, ())
    protocol.replay(result.run, "answered")
    assert is_simulated or not protocol.check().notes


def test_a_note_says_if_only_faults_get_there() -> None:
    down = {"down": lambda all: all[0].crashed}
    found = Protocol([Asker, Answerer], crashes=1, restarts=False, sometimes=down).check()
    assert found.verdict.value == "holds"
    assert found.notes == ("'down' was reached only with the help of faults",)
