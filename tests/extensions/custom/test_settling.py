"""Tests of the property ``settles``: a condition eventually stays true forever."""

import pytest

from poqi import Process, Protocol, timer


class Light(Process):
    """A light that goes on and off at random until it is repaired, and then stays on."""

    def start(self):
        self.on, self.repaired = False, False

    @timer
    def goes_on(self):
        self.on = True

    @timer
    def goes_out(self):
        if not self.repaired:
            self.on = False

    @timer
    def gets_repaired(self):
        self.repaired = True


class NeglectedLight(Light):
    @timer
    def gets_repaired(self):
        pass


def is_on(lights: list[Light]) -> bool:
    return lights[0].on


@pytest.mark.slow  # Runs a search.
@pytest.mark.parametrize("engine", ["plain", "fast"])
def test_a_condition_settles_if_it_is_true_for_ever_from_some_time_on(engine: str) -> None:
    assert Protocol([Light], settles={"it stays on": is_on}).check(engine).verdict.value == "holds"

    protocol = Protocol(
        [NeglectedLight], settles={"it stays on": is_on}, in_the_end={"it is on": is_on}
    )
    happened, settled = protocol.check(engine).results
    assert happened.verdict.value == "holds"
    assert settled.run is not None
    assert [step.event for step in settled.run.for_ever] == ["goes on", "goes out"]
    assert protocol.shrink(settled.run, "it stays on").for_ever == settled.run.for_ever
