"""What the proof does not understand is refused with its line, and ordinary edits are proved."""

import inspect
import re
from dataclasses import replace
from importlib import import_module
from textwrap import indent

import pytest

from poqi_checker.poqi_protocol.results.cache import forget_rules
from poqi_checker.poqi_protocol.text_proof.integrity import Steps, prove_integrity
from poqi_checker.poqi_protocol.text_proof.interpreter import Interpreter
from poqi_checker.poqi_protocol.text_proof.values import UNKNOWN, UnreadableError
from poqi_core import history, properties
from poqi_core.config import Config
from poqi_core.messages import message_types
from poqi_core.node import node_in_step
from poqi_core.node.state import initial
from poqi_core.protocols import published, running_timers
from poqi_core.readings import PAPER
from tests.checker.helpers.edited_functions import EDITED, edit
from tests.checker.helpers.unknown_values import function_of

STEP = import_module("poqi_core.step")
CONFIG = Config(4, 1, samples=2)
FACT = "Decided(0, 0, 0, None)"
RECORD = "@dataclasses.dataclass(frozen=True)\nclass Record:\n    x: int = 0\n"


def refusal_of(body: str, before: str = "") -> UnreadableError | None:
    """Return why ``body`` is refused, as a rule with a ``node`` and an unknown value ``a``."""
    outer = function_of("rule(Node(0, state), a)", parameters="state, a")
    outer.__globals__["rule"] = function_of(body, before, "node, a")
    interpreter = Interpreter(kept=["sample"])
    try:
        interpreter.follow(outer, (interpreter.read(initial(CONFIG, 0)), UNKNOWN), {}, None)
        interpreter.unfollowed.check()
    except UnreadableError as error:
        return error
    return None


WAYS_TO_THE_NODE = {
    "twice": f"node.emit({FACT})\nif a: node.emit({FACT})",
    "in a loop": f"for _ in a: node.emit({FACT})",
    "unknown output": "node.emit(a)",
    "unknown sample": "node.emit(Decided(a, 0, 0, None))",
    "true as a sample": "node.emit(Decided(True, 0, 0, None))",
    "made from a list": "node.emit(Decided._make([0, 0, 0, None]))",
    "comprehension": f"[node.emit({FACT}) for _ in a]",
    "its condition": f"[x for x in a if node.emit({FACT})]",
    "its second loop": f"[y for x in a for y in [node.emit({FACT})]]",
    "its target": "[0 for node.state in a]",
    "its assignment": "x = 0\n[x := y for y in a]",
    "generator in tuple": f"tuple(node.emit({FACT}) for _ in (0, 1))",
    "outputs in a generator": f"any(node.outputs.append({FACT}) for _ in a)",
    "lambda": f"(lambda: node.emit({FACT}))()",
    "late lambda": f"later = lambda: other.emit({FACT})\nother = node\nlater()",
    "late outputs": f"later = lambda: said.append({FACT})\nsaid = node.outputs\nlater()",
    "default of a lambda": "a(lambda other=node: other)",
    "inner function": "def inner(): pass",
    "list": "[node]",
    "tuple": "a((node,))",
    "dictionary": "{0: node}",
    "item": "a[0] = node",
    "text": "f'{node}'",
    "operator": "a + node",
    "comparison": "a == node.outputs",
    "index": "a[node]",
    "slice": "a[:node]",
    "bound method": f"list(map(node.emit, [{FACT}]))",
    "keyword": "sorted(a, key=node.outputs.append)",
    "starred": "a(node, *a)",
    "extend": "node.outputs.extend(a)",
    "pop": "node.outputs.pop()",
    "in place": "said = node.outputs\nsaid += a",
    "attribute in place": "node.outputs += a",
    "new outputs": "node.outputs = []",
    "other outputs": "node.outputs = a",
    "item of outputs": "node.outputs[0] = a",
    "delete": "del node.state",
    "getattr": "getattr(node, a)",
    "default of getattr": "getattr(node, 'emit', None)",
    "setattr": "setattr(node, 'state', a)",
    "special method": "node.__init__(0, a)",
    "in the state": "node.state = node.state._replace(log=node)",
    "in a slot": "node.config = node.emit",
    "unknown state": "node.state = a",
    "second node": "Node(0, node.state)",
    "class": "a(Node)",
    "pattern": "match node:\n    case object(outputs=said): pass",
    "mapping pattern": "match a:\n    case {0: x}: pass",
    "try": "try: a()\nexcept ValueError: pass",
    "with": "with a: pass",
    "locals": "locals()",
    "frames": "sys._getframe()",
    "frame of a generator": "(x for x in a).gi_frame",
    "import": "import gc",
    "unbound name": "if a: len = 1\nlen",
    "endless loop": "while a: node.state = node.state._replace(sample=node.state.sample + 1)",
}


@pytest.mark.parametrize("way", WAYS_TO_THE_NODE)
def test_a_way_to_the_node_that_is_not_followed_is_refused_with_its_line(way):
    body = WAYS_TO_THE_NODE[way]
    first = function_of(body, "", "node, a").__code__.co_firstlineno
    lines = [one.line for one in refusal_of(body).places if one.file.startswith("<cell")]
    assert first <= lines[0] <= first + 1 + body.count("\n")


USES = (
    *("a({})", "a(0, {})", "a(x={})", "a.x({})", "iter({})", "list({})", "type({})", "max({}, a)"),
    *("isinstance({}, a)", "isinstance(a, {})", "getattr(a, 'x', {})", "Rejected(0, {})"),
    *("node.log._replace(heard={})", "node.state._replace(x={})", "node.emit({})", "-{}"),
    *("{} in a", "a in {}", "{}[0]", "{}[:1]", "x, y = {}", "(*{},)", "for x in {}: pass"),
    *(
        "[x for x in {}]",
        "f'{{a:{{{}}}}}'",
        "a[0] += {}",
        "node.outputs.insert({}, Rejected(0, 0))",
    ),
)


@pytest.mark.parametrize("use", USES)
def test_no_use_lets_the_node_or_its_outputs_get_away(use):
    for holder in "node", "node.outputs", "node.emit", "node.outputs.append":
        assert refusal_of(use.format(holder)) is not None, holder


@pytest.mark.parametrize("name", ["g", "__bool__", "_missing_"])
def test_a_member_is_read_whatever_its_name_and_its_wrapper(name):
    for wrapper in "property", "functools.cached_property", "staticmethod", "classmethod":
        member = f"{RECORD}    @{wrapper}\n    def {name}(self): "
        assert refusal_of("a(Record)", f"{member}sys._getframe()") is not None, wrapper
        assert refusal_of("a(Record)", f"{member}pass") is None, wrapper


WITH_DEFINITIONS = {
    "global": ("global SEEN\nSEEN = a", "SEEN = 0"),
    "dead global": ("if 0:\n    global SEEN\n[0 for SEEN in a]\nSEEN = a", "SEEN = 0"),
    "global table": ("SEEN.append(a)", "SEEN = []"),
    "item of a table": ("SEEN[a] = 1", "SEEN = {}"),
    "item in place": ("SEEN[0] += 1", "SEEN = [0]"),
    "table in place": ("seen = SEEN\nseen += a", "SEEN = []"),
    "inner table": ("SEEN[0].append(a)", "SEEN = {0: []}"),
    "inner table in a loop": ("for one in SEEN: one.append(a)", "SEEN = [[]]"),
    "table in a tuple": ("SEEN[a].append(a)", "SEEN = [], []"),
    "late table": ("later = lambda: seen.append(1)\nseen = SEEN", "SEEN = []"),
    "table in the state": ("node.state = node.state._replace(log=SEEN)", "SEEN = []"),
    "table in an output": ("node.emit(Rejected(0, SEEN))", "SEEN = []"),
    "counter": ("next(SEEN)", "SEEN = iter(range(9))"),
    "default": ("g(a)", "def g(a, seen=[]): seen.append(a)"),
    "closure": ("g()", "g = (lambda seen: \n lambda: seen)(0)"),
    "attribute of a function": ("g.seen = a", "def g(): pass"),
    "table of a function": ("g.seen.append(a)", "def g(): pass\ng.seen = []"),
    "attribute of a class": ("Record.x = a", RECORD),
    "table of a class": ("Record().SEEN.append(a)", f"{RECORD}    SEEN = []"),
    "default of a record": ("Pair(*a)", "class Pair(typing.NamedTuple):\n    x: list = []"),
    "value of an enum": ("a(Kind.A)", "class Kind(enum.Enum):\n    A = []"),
    "changing record": ("SEEN.x", "@dataclasses.dataclass\nclass R:\n    x: int\nSEEN = R(0)"),
    "cache with the node": ("g(node)", "@functools.cache\ndef g(node): pass"),
    "cached decision": ("node.emit(g())", f"@functools.cache\ndef g(): return {FACT}"),
    "decision in try": ("node.emit(g())", f"def g():\n    try: return {FACT}\n    finally: pass"),
    "listed decision": (
        "node.emit(g(a))",
        f"def g(a): return [{FACT}][0] if a else Rejected(0, 0)",
    ),
    "subclass": ("node.emit(Again(0, 0, 0, None))", "class Again(Decided):\n    sample = 1"),
    "generator with the node": ("g(node)", "def g(node): yield"),
    "any arguments": ("g(node)", "def g(*nodes): pass"),
    "returned node": ("g(node.state)", "def g(state): return Node(0, state)"),
    "recursion": ("g(node)", "def g(node): g(node)"),
    "no source": ("g(a)", "g = eval('lambda a: a')"),
    "post init": ("Record()", f"{RECORD}    def __post_init__(self): sys._getframe()"),
    "factory": ("Record()", f"{RECORD}    y: int = dataclasses.field(default_factory=locals)"),
    "special method": ("a(Record())", f"{RECORD}    def __bool__(self): Record.x = 1"),
    "property": ("a(Record())", f"{RECORD}    @property\n    def y(self): Record.x = 1"),
    "method": ("a(Record().g)", f"{RECORD}    def g(self): Record.x = 1"),
    "base": ("a(Other)", f"{RECORD}    def g(self): Record.x = 1\nclass Other(Record): pass"),
    "frozen field": (
        "Record(a)",
        f"{RECORD}    def __post_init__(self): object.__setattr__(self.x, 'x', 1)",
    ),
    "other self": (
        "Record(a)",
        f"{RECORD}    def __post_init__(self):\n        self = self.x\n"
        "        object.__setattr__(self, 'x', 1)",
    ),
    "old self": ("a(Record)", f"{RECORD}    def g(self): object.__setattr__(self, 'x', 1)"),
    "borrowed method": ("a(Record)", f"import inspect\n{RECORD}    g = inspect.currentframe"),
    "borrowed call": ("a(Record)", f"import inspect\n{RECORD}    __call__ = inspect.stack"),
    "match args": ("a(Record)", f"{RECORD}    __match_args__ = '__dict__',"),
    "metaclass": (
        "isinstance(a, K)",
        "class M(type):\n    def __instancecheck__(cls, a): a.x = 1\nclass K(metaclass=M): pass",
    ),
}


@pytest.mark.parametrize("way", WITH_DEFINITIONS)
def test_state_outside_the_node_and_hidden_decisions_are_refused(way):
    assert re.search(r"<cell \w+>, line \d+", str(refusal_of(*WITH_DEFINITIONS[way])))


def test_records_and_helpers_without_such_state_are_accepted():
    fills = "    def __post_init__(self): object.__setattr__(self, 'x', 1)\n"
    assert refusal_of("a(Record, Record(a))", f"{RECORD}{fills}") is None
    assert refusal_of("a(Kind.A, Kind)", "class Kind(enum.Enum):\n    A = 1") is None
    assert refusal_of("node.emit(g(a))", "def g(a): return Rejected(a, a)") is None
    assert refusal_of("RULES[a](node)", "def g(node): node.log = 0\nRULES = {0: g}") is None


UNFOLLOWED_DEFINITIONS = """
TABLE = {0: 1}
NESTED = {0: []}
NAMES = {0: ("x",)}
SPECIAL = ("__dict__",)
def sets(a): a.x = 1
"""
UNFOLLOWED = {
    "global TABLE": "pass",
    "import gc": "math.ceil(a)",
    "a.x = 1": "a[0] = 1",
    "del a.x": "del a[0]",
    "TABLE[a] = 1": "TABLE[a]",
    "a[TABLE]": "len(TABLE)",
    "TABLE.update(a)": "TABLE.get(a)",
    "a(TABLE)": "sorted(TABLE)",
    "len = a; len(TABLE)": "[x for x in TABLE]",
    "TABLE in a": "a in TABLE",
    "NESTED[0]": "NAMES[0]",
    "a(sets)": "a(Rejected)",
    "a(math)": "a(math.ceil)",
    "sys.modules": "logging.debug(a)",
    "operator.attrgetter(a)": "operator.itemgetter(a)",
    "globals()": "ValueError(a)",
    "__builtins__": "__name__",
    "a.__globals__": "a.__slots__",
    "a._member_map_": "a._replace",
    "a.value(a)": "a.name",
    "a('__dict__')": "a('x')",
    "getattr(a, a)": "getattr(a, a.__slots__[0])",
    "getattr(a, 'gi_frame')": "getattr(a, 'x', None)",
    "getattr(*a, 'x')": "hasattr(a, 'x')",
    "a(getattr)": "a(len)",
    "(getattr(a, x) for x in a)": "(a(getattr(a, x)) for x in NAMES[a])",
    "(getattr(a, x) for x in SPECIAL)": "(x for x in SPECIAL)",
    "(getattr(a, a) for x in NAMES[a])": "(a for x in NAMES[a])",
    "((lambda x: getattr(a, x)) for x in NAMES[a])": "(lambda x: x)",
    "match a:\n    case object(__dict__=x): pass": "match a:\n    case object(x=x): pass",
    "try: pass\nfinally: pass": "def inner(): pass",
    "class Inner: pass": "while a: break",
}
"""A line that is refused in a function which is not followed -> one like it that is accepted."""


@pytest.mark.parametrize("refused", UNFOLLOWED)
def test_code_that_is_not_followed_can_change_nothing_that_is_known(refused):
    def refusal_with(line: str) -> UnreadableError | None:
        generator = f"def g(a):\n{indent(line, '    ')}\n    yield"
        return refusal_of("g(a)", f"{UNFOLLOWED_DEFINITIONS}{generator}")

    assert refusal_with(refused).places
    assert refusal_with(UNFOLLOWED[refused]) is None


def test_a_lambda_may_read_a_property_of_the_node_only_if_that_changes_nothing(monkeypatch):
    assert refusal_of("a(lambda: node.label)") is None
    for body in "self.outputs.append(0)", "self.state = 0", "return self", "sys._getframe()":
        getter = property(function_of(body, parameters="self"))
        monkeypatch.setattr(node_in_step.Node, "prediction", getter)
        assert refusal_of("a(lambda: node.label)") is not None


def test_a_node_with_a_special_method_is_refused(monkeypatch):
    special = function_of("self.emit(a)", parameters="self, a")
    monkeypatch.setattr(node_in_step.Node, "__getattr__", special, raising=False)
    assert refusal_of("pass") is not None


# Edits of the rules

EMIT = "node.emit(Decided(state.sample, label, state.view, DecisionRule.CONSENSUS))"
RARELY = "len(state.log.commits) == 3"
RETURN = "return node.state, tuple(node.outputs)"

HARMFUL = [
    (published, "_decide", EMIT, f"{EMIT}\n    if {RARELY}: {EMIT}"),
    (published, "_decide", "state.sample + 1,", f"state.sample + (not {RARELY}),"),
    (published, "_decide", "begin_sample(", f"{RARELY} or begin_sample("),
    (published, "_decide", "state.sample + 1,", "(state.sample + 1) % 2,"),
    (published, "_resolve_conflicts", "conflicts=()", "heard=()"),
    *(
        (published, "_resolve_conflicts", "conflicts=()", f"conflicts=state.conflicts * ({keeps})")
        for keeps in (
            "any(len({*one.labels} - {None}) > 1 for one in state.conflicts)",
            "state.rewards[node.primary] == max(state.rewards)",
        )
    ),
    (published, "_declare_conflict", "state.sample + 1,", "state.sample,"),
    (published, "_take_sample", "prediction=event", "sample=event.index, prediction=event"),
    (
        published,
        "on_prediction",
        "_prepare_if_collected(node)",
        "node.emit(Decided(0, 0, 0, None))",
    ),
    (published, "timers", "TimeOut(state.view)", "[TimeOut(state.view)]"),
    (STEP, "step", RETURN, "return state, tuple(node.outputs)"),
    (STEP, "step", RETURN, f"{RETURN} * 2"),
    (STEP, "step", RETURN, "return node.state, node.outputs"),
    (STEP, "step", RETURN, "return node.state._replace(sample=0), tuple(node.outputs)"),
    (node_in_step.Node, "emit", "self.outputs.append(output)", "[self][0].outputs.append(output)"),
]


def edit_rule(monkeypatch, owner, name: str, old: str, new: str) -> None:
    if not isinstance(owner, type):
        return edit(monkeypatch, owner, name, old, new)
    method = getattr(owner, name)
    head, _, body = inspect.getsource(method).partition(":\n")
    parameters = ", ".join(re.findall(r"[(,] ?(\w+)", head))
    assert old in body
    edited = function_of(f"if True:\n{body.replace(old, new)}", parameters=parameters)
    return monkeypatch.setattr(method, "__code__", edited.__code__)


@pytest.mark.slow_after_first
@pytest.mark.parametrize("change", HARMFUL, ids=lambda change: change[-1])
def test_an_edit_that_may_decide_twice_is_not_proved(change, monkeypatch):
    edit_rule(monkeypatch, *change)
    with pytest.raises(UnreadableError):
        Steps(replace(CONFIG, samples=3)).explore()


@pytest.mark.slow
def test_a_second_decision_in_a_later_step_is_named_by_its_line():
    config = replace(CONFIG, readings=replace(PAPER, stop_after_decision="no"))
    lines, first = inspect.getsourcelines(published._decide)
    line = first + next(place for place, text in enumerate(lines) if EMIT in text)
    assert f"published.py, line {line}," in prove_integrity(config)


@pytest.mark.slow
def test_timers_in_a_global_table_are_unknown_events(monkeypatch):
    monkeypatch.setattr(published, "AGAIN", frozenset([STEP.NextSample(0, 0)]), raising=False)
    edit(monkeypatch, published, "timers", "TimeOut(state.view)", "TimeOut(state.view), AGAIN")
    with pytest.raises(UnreadableError):
        Steps(CONFIG).explore()


@pytest.mark.slow
def test_an_added_timer_expires_in_other_states_too(monkeypatch):
    monkeypatch.setattr(published, "Again", STEP.NextSample, raising=False)
    timer = "TimeOut(state.view), Again(0, 0) if state.sample == 2 else None"
    edit(monkeypatch, published, "timers", "TimeOut(state.view)", timer)
    Steps(CONFIG).explore()
    rule = STEP.giving_up_samples
    edit(monkeypatch, rule, "on_next_sample", "event.index <= state.sample or ", "")
    with pytest.raises(UnreadableError, match="twice"):
        Steps(CONFIG).explore()


@pytest.mark.slow
def test_the_code_of_a_message_is_read_although_messages_are_unknown(monkeypatch):
    hidden = property(function_of("sys._getframe()", parameters="self"))
    monkeypatch.setattr(message_types.Decision, "hidden", hidden, raising=False)
    with pytest.raises(UnreadableError):
        Steps(replace(CONFIG, samples=1)).explore()


@pytest.mark.slow
def test_the_proof_ends_although_the_states_do_not(monkeypatch):
    endless = "return state._replace(sample=state.sample + 1), ()"
    edit(monkeypatch, STEP, "step", "node = Node(config, state)", endless)
    with pytest.raises(UnreadableError, match="too many values"):
        Steps(CONFIG).explore()


@pytest.mark.slow
def test_buffered_messages_are_not_proved():
    assert isinstance(prove_integrity(replace(CONFIG, keep_early=True)), str)


REWARDS = "sum(node.state.rewards[one] for one in range(node.config.nodes) if one != node.id)"
HARMLESS = [
    (published, "_count_commit", ">= node.config.quorum", f"> {REWARDS}"),
    (
        published,
        "_decide",
        EMIT,
        f"{EMIT}\n    for _ in state.log.commits: node.applies(Clause.OBEY)",
    ),
    (published, "_resolve_conflicts", "in state.conflicts", "in reversed(state.conflicts)"),
    (
        published,
        "_resolve_conflicts",
        "conflicts=()",
        "conflicts=tuple(one for one in state.conflicts if one.sample > state.sample)",
    ),
]


@pytest.mark.slow
@pytest.mark.parametrize("change", HARMLESS, ids=lambda change: change[-1])
def test_an_ordinary_edit_is_proved(change, monkeypatch):
    edit(monkeypatch, *change)
    assert Steps(CONFIG).explore().states


@pytest.mark.slow
@pytest.mark.parametrize(
    ("module", "function", "old"),
    [
        (properties, "_integrity", "len(decided) > 1"),
        (history, "extend_record", "Facet.HISTORY in facets"),
        (running_timers, "sort_timers", "not config.has_broadcast"),
    ],
)
def test_an_edit_of_what_integrity_means_is_not_proved(module, function, old, monkeypatch):
    edit(monkeypatch, module, function, old, "True")
    forget_rules()
    assert function in prove_integrity(CONFIG)


@pytest.mark.slow
@pytest.mark.parametrize("way", ["other code", "wrapper", "only in its module"])
def test_a_rule_that_was_replaced_in_memory_is_not_proved(way, monkeypatch):
    rule = published._decide
    EDITED.append(rule)
    if way == "other code":
        constants = tuple("no" if one == "yes" else one for one in rule.__code__.co_consts)
        monkeypatch.setattr(rule, "__code__", rule.__code__.replace(co_consts=constants))
    elif way == "wrapper":
        monkeypatch.setattr(published, "_decide", lambda node, label: rule(node, label))
    else:
        monkeypatch.setattr(STEP, "step", lambda config, state, event: (state, ()))
    forget_rules()
    assert isinstance(prove_integrity(CONFIG), str)
