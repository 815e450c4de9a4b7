"""No replay denies a violation that more steps have followed, or that its trace does not state."""

import json
from dataclasses import replace
from pathlib import Path
from random import Random

import pytest

import poqi_traces
from poqi.explorer.poqi_protocol import scenario_of_trace
from poqi.main import main
from poqi_checker.instance import QuestionError
from poqi_traces.first_violation import SAFETY_OF_THE_PAPER, judged
from poqi_traces.itf.file import from_text
from tests.changed_cores import ROOT
from tests.soaking import scaled

EXAMPLES = ROOT / "traces/examples"
EVERY = sorted(path.name.partition(".")[0] for path in EXAMPLES.glob("*.itf.json"))


def continued(name: str, steps: int = 3) -> tuple[poqi_traces.Trace, poqi_traces.Trace]:
    """Return an example, and what the explorer saves of it after some random further steps."""
    trace, random = poqi_traces.read(EXAMPLES / f"{name}.itf.json"), Random(name)
    scenario = scenario_of_trace(trace)
    run = scenario.before_steps.fork()
    assert all(map(run.take, scenario.start))
    while run.length < trace.steps + steps and (offered := [*run.next_steps()]):
        if run.can_end_round and run.round > run.last_round + 3:
            break
        run.take(random.choice(offered))
    saved = from_text(scenario.file(run))
    assert saved.run.deliveries == tuple(step.delivery for step in run.executed_steps)
    return trace, saved


@pytest.mark.slow
@pytest.mark.parametrize("name", scaled(ci=["split", "deadlock"], soak=EVERY))
def test_the_explorer_saves_the_whole_run_with_its_violation(name: str) -> None:
    try:
        trace, saved = continued(name)
    except QuestionError:
        assert not poqi_traces.read(EXAMPLES / f"{name}.itf.json").run.fault.forges
        return
    assert (saved.breach, saved.violated_after) == (trace.breach, trace.steps)
    assert len(poqi_traces.replay(saved)) == len(poqi_traces.story(saved)) == saved.steps
    assert len(poqi_traces.replay(saved, property=trace.breach.property)) == trace.steps
    assert poqi_traces.shrink(saved).steps <= trace.steps
    brief = (poqi_traces.show(one, brief=True).partition("\n")[2] for one in (trace, saved))
    assert len({*brief}) == 1
    for tell in poqi_traces.show, poqi_traces.html, poqi_traces.svg:
        assert trace.breach.property in tell(saved, everything=True)
    assert poqi_traces.svg(saved)


@pytest.mark.parametrize("name", EVERY)
def test_a_trace_without_its_property_is_judged_by_the_papers(name: str) -> None:
    trace = poqi_traces.read(EXAMPLES / f"{name}.itf.json")
    found = judged(replace(trace, breach=None))
    assert found.breach is not None or trace.breach.property not in SAFETY_OF_THE_PAPER
    if found.breach is not None:  # Recording refuses any violation but the first.
        again = poqi_traces.record(found.up_to_violation().run, found.breach.property)
        assert again.breach == found.breach


@pytest.mark.slow
@pytest.mark.parametrize("is_stated", [True, False])
def test_each_command_names_the_violation(is_stated: bool, tmp_path: Path, capsys) -> None:
    trace, saved = continued("split")
    assert saved.later_steps
    saved = saved if is_stated else replace(saved, breach=None, later_steps=0)
    (file := tmp_path / "run.itf.json").write_text(poqi_traces.write(saved))

    def answer(*words: str) -> tuple[int, str]:
        return main([*words, str(file)]), capsys.readouterr().out

    status, said = answer("trace", "replay", "--json")
    fields = [json.loads(said)[name] for name in ("property", "steps", "violated_after")]
    assert (status, fields) == (0, ["agreement", saved.steps, trace.steps])
    assert answer("trace", "replay", "--reading", "name_sample=yes")[0] == 1
    assert json.loads(answer("show", "--json")[1])["property"] == "agreement"
    assert from_text(answer("trace", "shrink")[1]).breach.property == "agreement"
    assert poqi_traces.reason(saved) in " ".join(poqi_traces.show(saved).split())


@pytest.mark.parametrize("later_steps", [-1, 1_000])
def test_a_file_cannot_have_its_violation_outside_the_run(later_steps: int) -> None:
    document = json.loads((EXAMPLES / "split.itf.json").read_text())
    document["#meta"]["poqi"]["later_steps"] = later_steps
    with pytest.raises(poqi_traces.TraceError, match="later_steps"):
        from_text(json.dumps(document))
