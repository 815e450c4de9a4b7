"""Each kind of statement and expression has CPython's result among those of the interpreter."""

from itertools import product

import pytest

from poqi_checker.poqi_protocol.text_proof.interpreter import Interpreter
from poqi_checker.poqi_protocol.text_proof.values import UNKNOWN
from poqi_core.config import Config
from poqi_core.node.state import initial
from tests.checker.helpers.unknown_values import function_of, is_exact, is_instance

DEFINITIONS = """
class Colour(enum.Enum):
    RED = 0
    BLUE = 1
    @property
    def is_red(self): return self is Colour.RED
class Level(enum.IntEnum):
    LOW = 0
class Pair(typing.NamedTuple):
    x: int
    y: int = 7
    def swapped(self): return Pair(self.y, self.x)
class Shadow(Pair):
    x = 9
@dataclasses.dataclass(frozen=True)
class Box:
    x: int
    y: int = 5
    SIZE = 3
    @functools.cached_property
    def total(self): return self.x + self.y
    @property
    def odd(self):
        if self.x: raise AttributeError
        return 4
@dataclasses.dataclass(frozen=True)
class Raised:
    x: int
    def __post_init__(self): object.__setattr__(self, "x", self.x + 1)
@dataclasses.dataclass(frozen=True)
class Filled:
    x: tuple = dataclasses.field(default_factory=tuple)
@dataclasses.dataclass(frozen=True)
class Empty:
    def __bool__(self): return False
    def __eq__(self, other): return True
    def __add__(self, other): return 8
CACHED = Box(1)
object.__setattr__(CACHED, "total", 0)
TABLE = {0: "x", 1: "y"}
OF_RECORDS = {Pair(0): "x", Empty: "y", (1, 7): "z"}
def minus(x, /, y=1, *, z=2): return x - y - z
def numbers(x): yield x
def down(x): return 0 if x <= 0 else 1 + down(x - 1)
@functools.lru_cache
def twice(x): return 2 * x
def decide(node, sample):
    node.emit(Decided(sample, 0, 0, None))
    return sample
def count(node):
    node.state = node.state._replace(sample=node.state.sample + 1)
    return node.state.sample
"""

EXACT = {
    "constant": "return 1, True, 'a', None",
    "no return": "pass",
    "bare return": "if a: return\nreturn 1",
    "assignment": "x = y = a\nz: int = b\nw: int\nreturn x, y, z",
    "augmented assignment": "a += b\na *= 2\nreturn a",
    "unpacking": "x, (y, z) = a, Pair(b)\n[a, b] = b, a\nreturn x, y, z, a, b",
    "starred target": "x, *_, y = a, 5, 6, b\nu, *_, v = b, a\nreturn x, y, u, v",
    "walrus": "return (x := a + 1), x, (a := b), a",
    "if": "if a: x = 1\nelif b: x = 2\nelse: x = 3\nreturn x",
    "conditional": "return 1 if a < b else 2",
    "and, or": "return a and b, a or b, a and b or 5, a or b and 6",
    "and, or in a test": "return 1 if a and b or not (a or b) else 2",
    "arithmetic": "return a + b, a - b, a * b, a // 2, a % 2, -a, a | b, a & b",
    "comparison": "return a == b, a != b, a < b, a <= b, a > b, a >= b",
    "chain": "return 0 < a <= b, a < b < 2 != a",
    "in": "return a in (1, None), a not in (b, 2), Colour.RED in (a, Colour.RED)",
    "is": "x = a or None\nreturn x is None, x is not None, a is True, Pair(a) is None",
    "true is not 1": "x = True if a else 1\nreturn x, x is True",
    "tuples": "x = (a, *Pair(b), *())\nreturn x + (1,), len(x), x[0], x[-1], bool(x), not ()",
    "slice": "x = a, b, 5\nreturn x[1:], x[:-1], x[::-1], x[-9:]",
    "built-ins": "return min(a, b), max((a, b)), abs(a - b), int(a > b), typing.cast(int, a)",
    "isinstance": "return isinstance(Pair(a), tuple), isinstance(Box(a), (Pair, int | str))",
    "type": "return type(Pair(a)) is Pair, type(Box(a)) is Pair",
    "named tuple": "x = Pair(a)._replace(y=b)\nreturn x, x.y, x[0], x.swapped(), tuple(x)",
    "keywords": "return Pair(y=a, x=b), Box(y=a, x=b)",
    "data class": "x = dataclasses.replace(Box(a), y=b)\nreturn x, x.total, x.SIZE, not x",
    "cached value": "return CACHED.total, dataclasses.replace(CACHED, x=a).total",
    "enum": "x = Colour.RED if a else Colour.BLUE\nreturn x.is_red, x.value, x.name, not x",
    "getattr": "return getattr(Box(a), 'x'), getattr(Box(b), 'x', 9), hasattr(Box(a), 'y')",
    "table": "return TABLE[a % 2]",
    "arguments": "return minus(a), minus(a, b), minus(a, z=b), minus(*(a, b), z=0), minus(a, y=b)",
    "for": "n = 0\nfor x in a, b, 2:\n    n = 3 * n + x\nreturn n, x",
    "break": "for x in a, b:\n    if x: break\nelse:\n    return 9\nreturn x",
    "continue": "n = 0\nfor x in a, b:\n    if x: continue\n    n += 1\nreturn n",
    "return in a loop": "for x in a, b:\n    if x: return x\nreturn 9",
    "reversed": "for x in reversed((a, b)): pass\nfor y in list((a, b)): pass\nreturn x, y",
    "enumerate": "for place, x in enumerate((a, b)):\n    if x: return place",
    "while": "while a < b:\n    a += 1\n    if a == 2: break\nelse:\n    return 9\nreturn a",
    "raise": "if a: raise ValueError(a)\nreturn b",
    "assert": "assert a\nreturn b",
    "generator in tuple": "x = 5\nreturn tuple(x + b for x in (a, 1, b) if x if x != 2), x",
    "scope of a generator": "x = 5\nreturn tuple((a, b, x, y) for y in (1, 2)), x",
    "inner generator": "return tuple(tuple((a, b, x) for a in (x, 7)) for x in (a, b)), a",
    "match value": "match a:\n    case 0: return 5\n    case 1 | 7: return 6\n    case x: return x",
    "match singleton": "match a or None:\n    case None: return 5\n    case True: return 6",
    "match guard": "x = 9\nmatch a:\n    case x if b: return 5\nreturn x",
    "match as": "match a:\n    case (0 | 1) as x: return x\nreturn 9",
    "match class": "match Box(a, b):\n    case Pair(): return 5\n    case Box(0, y=y): return y",
    "failed match": "x = 9\nmatch Pair(a, b):\n    case Pair(x, 0): pass\nreturn x",
    "match sequence": "match a, b:\n    case 0, x: return x\n    case _, 1: return 5\nreturn 9",
}
"""With known arguments, the interpreter has just the one result."""

VAGUE = {
    "list": "x = [a]\ny = x\ny.append(b)\ny += [1]\nreturn len(x), bool(x)",
    "empty list": "x = []\ny = x and 1\nx.append(a)\nreturn 1 if y else 2",
    "dictionary": "x = {a: b, **{}}\nx[b] = a\nx[a] += 1\nreturn x[a], {a, b}",
    "text": "return f'{a:>{b}}!', 'a' * a, '%d' % a",
    "other operators": "return a << b, a ** b, a / 2, ~a, +a, a ^ b",
    "fraction": "return Fraction(a, 2) + 0.5 > b, math.ceil(a / 2)",
    "identity": "x = a, b\nreturn 1 if x is x else 2, 1 if (a, b) is x else 2",
    "lambda": "later = lambda: a\na = b\nreturn later()",
    "comprehensions": "return [x for x in (a, b)], {x for x in (a,)}, {x: b for x in (a,)}",
    "two loops": "return tuple(x + y for x in (a, b) for y in (a, b))",
    "late generator": "later = (x + a for x in (1, 2))\na = b\nreturn tuple(later)",
    "unknown loop": "n = 0\nfor x in range(10 * a):\n    n += 1\nelse:\n    n += b\nreturn n",
    "loop over a table": "for x in TABLE:\n    if x == a: return x\nreturn a in TABLE, len(TABLE)",
    "get": "return TABLE.get(a), TABLE.get(b, 5), [*TABLE.values()]",
    "records as keys": "return OF_RECORDS[a % 2, 7]",
    "starred call": "return minus(*[a, b]), minus(a, **{'y': b}), (*[a], b)",
    "unknown unpacking": "x, y = [a, b]\nz, *rest = a, b\nreturn x, y, rest",
    "generator function": "return next(numbers(a))",
    "recursion": "return down(5 * a)",
    "cache": "return twice(a)",
    "post init": "return Raised(a).x, dataclasses.replace(Raised(a), x=b).x",
    "default factory": "return Filled().x",
    "shadowed field": "return Shadow(a).x",
    "operators of a class": "x = Empty()\nreturn 1 if x else 2, x == a, x + a",
    "integer enum": "return 1 if Level.LOW else 2, Level.LOW == a",
    "equal records": "return Pair(a, b) == (a, b), Box(a) == Box(b)",
    "raising property": "return getattr(Box(a), 'odd', 9), hasattr(Box(a), 'odd')",
    "match property": "match Box(a):\n    case Box(odd=x): return x\nreturn 9",
    "match built-in": "match a:\n    case int(x): return x",
    "match star": "match a, b, 1:\n    case 0, *x: return x\n    case _, _: return 5\nreturn 9",
    "match list": "match [a, b]:\n    case x, 0: return x\nreturn 9",
    "logging": "logging.getLogger(__name__).debug('%s', a)\nreturn b",
}

WITH_NODE = {
    "outputs": "x = bool(tuple(node.outputs))\nif a: decide(node, 0)\nreturn x, not node.outputs",
    "alias": "said = node.outputs\nother = node\nsaid.append(Rejected(0, 0))\ndecide(other, 1)",
    "insert": "node.outputs.insert(len(node.outputs), Decided(1, a, b, None))",
    "extend": "node.outputs.extend((Decided(1, a, b, None), Decided(2, a, b, None))[:1])",
    "bound method": "emit = node.emit\nif a: emit(Decided(1, 0, 0, None))",
    "snapshot": "before = tuple(node.outputs)\ndecide(node, 1)\nreturn before",
    "setter": "old = node.state\nnode.log = a\ncount(node)\nreturn old.sample, node.id",
    "augmented attribute": "node.config = 1\nnode.config += count(node)\nreturn node.config",
    "order of operands": "return count(node) - count(node)",
    "order of arguments": "return minus(count(node), z=count(node))",
    "order in a dictionary": "{count(node): decide(node, count(node)), count(node): 0}",
    "short circuit": "return a and count(node), b or count(node), 0 < a < count(node)",
    "effect in a text": "f'{count(node)}'\n[count(node)]\nassert count(node)",
    "effect in a guard": "match a:\n    case 0 if not count(node): pass\n    case _: a = 3",
    "first loop": "[x for x in (node.emit(Rejected(0, 0)), a)]",
    "loop": "for x in range(a):\n    if node.state.sample < 2: decide(node, count(node))",
    "read later": "later = lambda: node.state.sample + node.id\ncount(node)\nreturn later()",
    "key": "max((0, 1), key=lambda x: node.state.rewards[x])",
}

NUMBERS = list(product(range(3), repeat=2))


def check(function, *given: object, is_precise: bool = False) -> None:
    """Give ``function`` known and unknown numbers, after the ``given`` arguments."""
    interpreter, ended = Interpreter(kept=["sample"]), 0
    for numbers in NUMBERS:
        try:
            real = function(*given, *numbers)
        except AssertionError, ValueError:
            continue
        ended += 1
        exact = tuple(map(interpreter.read, numbers))
        for values in product(*((value, UNKNOWN) for value in exact)):
            arguments = *map(interpreter.read, given), *values
            results = {one for one, _ in interpreter.follow(function, arguments, {}, None)}
            assert any(is_instance(real, one) for one in results), (numbers, values)
            if is_precise and values == exact:
                assert [*map(is_exact, results)] == [True], numbers
    interpreter.unfollowed.check()
    assert ended >= 3


@pytest.fixture(scope="module")
def defined() -> dict:
    return function_of("pass", DEFINITIONS).__globals__


def with_definitions(defined: dict, body: str, **options):
    function = function_of(body, **options)
    function.__globals__.update({**defined, **function.__globals__})
    return function


@pytest.mark.parametrize("kind", EXACT)
def test_known_values_give_the_result_of_cpython_and_unknown_ones_include_it(kind, defined):
    check(with_definitions(defined, EXACT[kind]), is_precise=True)


@pytest.mark.parametrize("kind", VAGUE)
def test_what_is_not_computed_includes_the_result_of_cpython(kind, defined):
    check(with_definitions(defined, VAGUE[kind]))


@pytest.mark.parametrize("targets", ["x,", "x, y", "*_, x", "x, *_, y", "x, y, *z", "*z, x, y"])
def test_a_tuple_of_each_length_matches_and_unpacks_as_in_cpython(targets):
    row = "(5, 6, 7, 8)[: a + b]"
    check(function_of(f"x = y = 0\nmatch {row}:\n    case {targets}: return x, y\nreturn 9"))
    fits = f"a + b {'>=' if '*' in targets else '=='} {targets.count('x') + targets.count('y')}"
    check(function_of(f"x = y = 0\nif {fits}: {targets} = {row}\nreturn x, y"), is_precise=True)


@pytest.mark.parametrize("kind", WITH_NODE)
def test_the_node_changes_as_in_cpython(kind, defined):
    inner = with_definitions(defined, WITH_NODE[kind], parameters="node, a, b")
    body = "node = Node(0, state)\nreturn inner(node, a, b), node.state, tuple(node.outputs)"
    outer = with_definitions({"inner": inner}, body, parameters="state, a, b")
    check(outer, initial(Config(2, 0), 0))
