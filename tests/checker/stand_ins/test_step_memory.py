"""A remembered step is the real one in every state, however a rule uses that state."""

import copy
import pickle
from fractions import Fraction
from random import Random

import pytest

from poqi_checker.poqi_protocol.adversary.byzantine import label_messages
from poqi_checker.poqi_protocol.results.cache import notice_edits
from poqi_checker.poqi_protocol.stand_ins import step_memory
from poqi_checker.poqi_protocol.stand_ins.state import apply_writes, flatten
from poqi_checker.poqi_protocol.stand_ins.step_memory import StepMemory
from poqi_core.config import Config
from poqi_core.messages.events import Received, Sample
from poqi_core.messages.message_types import Commit
from poqi_core.node import message_validity
from poqi_core.node.state import EMPTY_LOG, NodeState, ViewLog, initial
from poqi_core.protocols import published
from poqi_core.step import step
from tests.checker.helpers.edited_functions import edit
from tests.checker.reductions.test_plain_search_in_rounds import case_of
from tests.soaking import seed_range

CONFIG = Config(4, 1, samples=2)
START = step(CONFIG, initial(CONFIG, 1), Sample(0, 0))[0]
OTHER = START._replace(log=START.log._replace(objected=True), opened=7)
"""A state that differs only in fields that the shipped rules do not read for a commit."""


def commit(view: int = 0) -> Received:
    return Received(3, Commit(3, 0, 0, view, Fraction(0)))


def take(memory: StepMemory, state: NodeState, event, number: int = 0):
    code = memory.encode(enumerate(flatten(state)))
    (branch,) = memory.find_transition(state, code, number, event).branches
    after = apply_writes(state, branch.writes)
    assert code & branch.kept | branch.written == memory.encode(enumerate(flatten(after)))
    return after, branch.outputs


def before_a_commit(monkeypatch, lines: str) -> None:
    names = {"copy": copy, "pickle": pickle, "ViewLog": ViewLog, "NodeState": NodeState}
    for name, value in {**names, "START": START, "OTHER": OTHER}.items():
        monkeypatch.setattr(published, name, value, raising=False)
    old = "    final_label = label_of(message.final)\n"
    new = "".join(f"    {line}\n" for line in lines.splitlines())
    edit(monkeypatch, published, "on_commit", old, new + old)
    notice_edits()


@pytest.fixture
def steps(monkeypatch) -> list:
    """The states, real or not, that the memory has given to ``step``."""
    given = []
    monkeypatch.setattr(step_memory, "step", lambda *one: given.append(one[1]) or step(*one))
    return given


IGNORE = "\n    return Reason.DUPLICATE"

USES = {
    "a field": f"if node.state.opened == 0:{IGNORE}",
    "a nested field": f"if not node.state.log.objected:{IGNORE}",
    "an index": f"if not node.log[2]:{IGNORE}",
    "a slice": f"if not any(node.log[:3]):{IGNORE}",
    "unpacking": f"_, _, objected, *_ = node.log\nif not objected:{IGNORE}",
    "a loop": f"if True not in node.log:{IGNORE}",
    "match of a class": "match node.log:\n    case ViewLog(objected=False):\n"
    "        return Reason.DUPLICATE",
    "match of a sequence": "match node.log:\n    case [_, _, False, *_]:\n"
    "        return Reason.DUPLICATE",
    "==": f"if node.state == START:{IGNORE}",
    "reflected ==": f"if START.log == node.log:{IGNORE}",
    "a hash": f"if hash(node.state) == hash(START):{IGNORE}",
    "a format": f"if 'objected=False' in f'{{node.log}}':{IGNORE}",
    "a repr": f"if 'objected=False' in repr(node.state):{IGNORE}",
    "a copy": f"if not copy.copy(node.log).objected:{IGNORE}",
    "a deep copy": f"if not copy.deepcopy(node.state).log.objected:{IGNORE}",
    "a pickle": f"if not pickle.loads(pickle.dumps(node.log)).objected:{IGNORE}",
    "_replace": f"if not node.log._replace(heard=True).objected:{IGNORE}",
    "_asdict": f"if not node.log._asdict()['objected']:{IGNORE}",
    "getattr": f"if not getattr(node.log, 'objected', True):{IGNORE}",
    "vars": f"if not hasattr(node.log, '__dict__') and node.log.objected:{IGNORE}",
    "type": f"if type(node.log) is ViewLog and node.log.objected:{IGNORE}",
    "isinstance": f"if isinstance(node.log, tuple) and node.log.objected:{IGNORE}",
    "is": f"if node.log is OTHER.log:{IGNORE}",
    "id": f"if id(node.log) == id(OTHER.log):{IGNORE}",
    "a caught refusal": "try:\n    is_late = node.log[2]\nexcept BaseException:\n"
    f"    is_late = False\nif is_late:{IGNORE}",
    "a written copy": "node.state = node.state._replace(opened=node.state[-1:] and 3)\n"
    f"if node.log.objected:{IGNORE}",
}


@pytest.mark.slow_after_first
@pytest.mark.each_value
@pytest.mark.parametrize("use", USES)
@pytest.mark.parametrize("states", [(START, OTHER), (OTHER, START)], ids=["forth", "back"])
def test_no_use_of_a_state_goes_unseen(use: str, states, monkeypatch) -> None:
    before_a_commit(monkeypatch, USES[use])
    real = [step(CONFIG, state, commit()) for state in states]
    assert real[0][1] != real[1][1], "the edit must tell the states apart"
    memory = StepMemory(CONFIG)
    assert [take(memory, state, commit()) for state in states] == real


@pytest.mark.parametrize("view", [0, 1], ids=["counted", "ignored"])
def test_a_step_is_not_taken_again_if_only_unread_fields_differ(view: int, steps) -> None:
    memory = StepMemory(CONFIG)
    take(memory, START, commit(view))
    steps.clear()
    assert take(memory, OTHER, commit(view)) == step(CONFIG, OTHER, commit(view))
    assert steps == []


@pytest.mark.slow
def test_a_step_that_uses_the_whole_state_is_known_only_for_that_state(monkeypatch, steps) -> None:
    before_a_commit(monkeypatch, "hash(node.state)")
    memory = StepMemory(CONFIG)
    take(memory, START, commit())
    steps.clear()
    take(memory, START, commit())
    assert steps == []
    assert take(memory, OTHER, commit()) == step(CONFIG, OTHER, commit())
    assert steps[0] is OTHER


@pytest.mark.slow
def test_on_random_walks_the_memory_takes_the_real_steps() -> None:
    case = case_of("A?AB,B?BB", faults=1)
    events = [Received(node, lie.message) for lie in label_messages(case) for node in (0, 1, 3)]
    events += Sample(0, 0), Sample(1, 0)
    memory, views = StepMemory(case.config), set()
    for seed in seed_range(ci=3, soak=30):
        random, state = Random(seed), initial(case.config, 2)
        for _ in range(60):
            tried = [*random.sample(range(len(events)), 30), len(events) - 2, len(events) - 1]
            results = [step(case.config, state, events[one]) for one in tried]
            assert [take(memory, state, events[one], one) for one in tried] == results
            state = random.choice([after for after, _ in results if after != state] or [state])
            views.add(state.view)
    assert len(views) > 1


@pytest.mark.slow
def test_a_message_is_stale_only_if_no_later_state_heeds_it(monkeypatch) -> None:
    def is_stale(view: int, sample: int = 0) -> bool:
        return StepMemory(CONFIG).is_ignored_from(1, view, sample, commit(1), end=8)

    assert [is_stale(view) for view in (0, 1, 2, 7)] == [False, False, True, True]
    heeds = "    if node.state.view == 7 and {}:\n        return _decide(node, 0)\n"
    for condition, stale in ("True", []), ("node.log.heard", []), ("node.state.sample", [2, 7]):
        with monkeypatch.context() as patch:
            edit(patch, published, "on_message", '"""\n', f'"""\n{heeds.format(condition)}')
            notice_edits()
            assert [view for view in (2, 7) if is_stale(view)] == stale
            assert not is_stale(2, sample=1)


@pytest.mark.slow
def test_the_bound_on_views_does_not_bind_a_node_that_has_finished(monkeypatch) -> None:
    def is_stale() -> bool:
        return StepMemory(CONFIG).is_ignored_from(1, 7, CONFIG.samples, commit(9), end=8)

    assert is_stale()
    edit(monkeypatch, message_validity, "reason_to_ignore", "not asks_for_proof", "state.view < 9")
    notice_edits()
    assert not is_stale()


@pytest.mark.slow_after_first
@pytest.mark.parametrize(
    ("write", "goes_forward"),
    [
        ("view=2", True),
        ("view=1", True),
        ("view=0", False),
        ("sample=2", True),
        ("sample=0", False),
        ("sample=3", False),
        ("node=2", False),
    ],
)
def test_a_node_that_goes_back_is_noticed(write: str, goes_forward: bool, monkeypatch) -> None:
    before_a_commit(monkeypatch, f"node.state = node.state._replace({write})")
    memory = StepMemory(CONFIG)
    take(memory, START._replace(view=1, sample=1, log=EMPTY_LOG), commit(1))
    assert memory.goes_forward == goes_forward


def test_a_function_of_a_state_reads_all_of_it_unless_each_read_is_seen() -> None:
    memory = StepMemory(CONFIG)
    codes = [memory.encode(enumerate(flatten(state))) for state in (START, OTHER)]

    def tells_apart(function) -> bool:
        mask = memory.find_reads(START, function)
        return codes[0] & mask != codes[1] & mask

    assert not tells_apart(lambda state: (state.view, state.log.heard))
    assert tells_apart(lambda state: state.log.objected)
    assert tells_apart(len)
    assert tells_apart(lambda state: state is START)


def test_a_message_is_not_stale_if_one_of_several_results_heeds_it() -> None:
    """A step on abstracted fields has a result for each of their values."""

    class Forking(StepMemory):
        def _call(self, get, event):
            return [*super()._call(get, event), ({step_memory.VIEW: 3}, ())]

    assert StepMemory(CONFIG).is_ignored_from(1, 2, 0, commit(1), end=8)
    assert not Forking(CONFIG).is_ignored_from(1, 2, 0, commit(1), end=8)
