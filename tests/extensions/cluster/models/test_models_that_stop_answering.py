"""A model that has stopped answering is noticed, and started again."""

import asyncio
import time
from pathlib import Path

import pytest

from poqi_cluster.inputs import inputs_of
from poqi_cluster.models import worker
from poqi_cluster.models.worker import ModelProcess
from poqi_core.messages.prediction import ABSTAINS
from tests.extensions.cluster.helpers.cluster_world import QuickModel, inputs
from tests.extensions.cluster.helpers.simulated_cluster import run_simulated

pytestmark = pytest.mark.slow  # Runs real nodes.

MODEL = """
import os
open("starts", "a").write(".")
is_broken = False

def length(texts):
    global is_broken
    is_broken |= "poison" in texts
    if is_broken and os.path.exists("gives NaN"):
        return [[float("nan")] * 2 for _ in texts]
    if is_broken or "wrong" in texts or os.path.exists("down"):
        raise RuntimeError("it fails")
    return [len(text) % 2 for text in texts]
"""


@pytest.fixture
def run(tmp_path, monkeypatch):
    """Return a function that runs a scenario with the model, and returns its number of starts."""
    monkeypatch.chdir(tmp_path)
    Path("fragile.py").write_text(MODEL)
    model = ModelProcess("fragile:length", seconds=240)

    def ask(*texts, **how):
        return model.classify(inputs_of(list(texts)), **how)

    def run(scenario):
        asyncio.run(scenario(ask))
        return len(Path("starts").read_text())

    yield run
    model.stop()


@pytest.mark.parametrize("how", ["raises", "gives NaN"])
def test_only_an_input_that_breaks_the_process_starts_it_again(run, how):
    async def scenario(ask):
        assert await ask("one") == (1,)
        for _ in range(20):
            assert "it fails" in await ask("wrong")
        assert isinstance(await ask("poison"), str)
        assert await ask("four") == (0,)

    Path(how).touch()
    assert run(scenario) == 2


def test_an_input_that_breaks_the_process_costs_no_other_its_label(run):
    async def scenario(ask):
        await ask("one")
        assert await ask("two", "poison", "four", in_parts=True) == (1, ABSTAINS, 0)

    assert run(scenario) == 2


def test_a_process_that_its_first_input_has_broken_is_started_again(run):
    async def scenario(ask):
        await ask("poison")
        assert (1,) in [await ask("one") for _ in range(8)]

    assert run(scenario) == 2


def test_a_model_whose_server_is_down_is_not_started_for_every_call(run):
    async def scenario(ask):
        await ask("one")
        Path("down").touch()
        for _ in range(20):
            assert "it fails" in await ask("two")
        Path("down").unlink()
        assert await ask("two") == (1,)

    assert run(scenario) == 2


@pytest.mark.parametrize(("failure", "works"), [("wrong", True), ("down", False)])
def test_a_model_has_recovered_only_if_it_labels_a_known_input(
    tmp_path, monkeypatch, failure, works
):
    monkeypatch.chdir(tmp_path)
    Path("fragile.py").write_text(MODEL)
    model = ModelProcess("fragile:length", seconds=240)

    def has_recovered_after(seconds):
        with monkeypatch.context() as patch:
            patch.setattr(worker, "monotonic", lambda: now + seconds)
            return model.has_recovered

    async def scenario():
        assert await model.classify(inputs_of(["one"])) == (1,)
        assert has_recovered_after(91)
        Path(failure).touch()
        assert "it fails" in await model.classify(inputs_of([failure]))

    now = time.monotonic()
    monkeypatch.setattr(worker, "monotonic", lambda: now)
    try:
        asyncio.run(scenario())
    finally:
        model.stop()
    assert [has_recovered_after(seconds) for seconds in (90, 90.1)] == [False, works]


@pytest.mark.parametrize(("failing", "problem"), [([0], "model"), (range(4), "labels")])
def test_a_failure_is_not_reported_once_the_model_has_recovered(
    tmp_path, monkeypatch, failing, problem
):
    async def scenario(lab):
        for number in failing:
            lab.models[number].answer = "it fails"
        await lab.nodes[0].classify(inputs(*range(10)))
        await asyncio.sleep(100)
        assert lab.services[0].detector.problems.keys() == {problem}
        monkeypatch.setattr(QuickModel, "has_recovered", True)
        await asyncio.sleep(3)
        assert not lab.services[0].detector.problems

    run_simulated(tmp_path, scenario)


def test_models_that_hang_are_reported_although_clients_give_up_first(tmp_path):
    async def scenario(lab):
        await lab.ask(0)
        for model in lab.models:
            model.seconds = 600
        for label in range(1, 7):
            asked = lab.nodes[0].classify(inputs(label))
            await asyncio.sleep(2)
            lab.nodes[0].give_up(asked)
        for service in lab.services.values():
            assert service.detector.problems["labels"].endswith("model: it does not answer")

    run_simulated(tmp_path, scenario)


class Degraded(QuickModel):
    """Model that is quick again once it is started again."""

    async def start_again(self, reason):
        await super().start_again(reason)
        self.seconds = 0


@pytest.mark.parametrize("kind", [Degraded, QuickModel])
def test_a_model_that_is_always_too_late_is_reported_and_started_again(tmp_path, caplog, kind):
    async def scenario(lab):
        model, reported = kind(), set()
        await lab.nodes[3].change_model(model)
        model.seconds = 3
        for label in range(30):
            await lab.ask(label)
            await asyncio.sleep(0.5)
            reported |= {one for one, node in lab.nodes.items() if node.model_problem}
        assert reported == {3}
        assert bool(lab.nodes[3].model_problem) == (kind is QuickModel)
        assert 1 <= caplog.text.count("started again, as it is always too late to vote") <= 3

    run_simulated(tmp_path, scenario)
