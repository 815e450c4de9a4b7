"""The executor and CPython run the same programs.

A program is a function of three integers.  It is executed once symbolically, and z3 then says what
the formula allows for each of some inputs.
"""

import textwrap
from collections import Counter
from random import Random

import pytest

from poqi_checker.budget import ExhaustedError
from poqi_checker.symbolic import terms
from poqi_checker.symbolic.executor import Executor
from poqi_checker.symbolic.solver import OutOfWorkError, Solver
from poqi_checker.symbolic.terms import and_, eq, forget_terms, fresh, or_, term
from poqi_checker.symbolic.values import Shape, Vector
from tests.checker.helpers.symbolic_programs import INPUTS, WIDTH, compare, program
from tests.soaking import seed_range

STOP_GROWING = "if len(items) > 20 or len(alias) > 20: break"
"""Line that ends a loop that would append to its own list forever."""


class Programs:
    """Random programs on integers, a list, a dictionary, a record and an object."""

    def __init__(self, random: Random) -> None:
        self.random = random

    def fill(self, forms: list[str], depth: int) -> str:
        form = self.random.choice(forms)
        makers = {"$i": self.integer, "$b": self.truth, "$s": self.sequence}
        while (at := form.find("$")) >= 0:
            form = form[:at] + makers[form[at : at + 2]](depth - 1) + form[at + 2 :]
        return form

    def integer(self, depth: int) -> str:
        leaves = ["a", "b", "c", "x", "0", "1", "2", "-1", "box.held", "pair.value"]
        if depth <= 0 or self.random.random() < 0.2:
            return self.random.choice(leaves)
        forms = (
            "($i + $i); ($i - $i); (3 * $i); ($i // 2); ($i % 3); -($i); abs($i);"
            "($i if $b else $i); ($i % 16).bit_count();"
            "len($s); sum($s); max($s, default=$i); min($s); $s[$i]; $s[0]; $s[-1]; ($i or $i);"
            "($i and $i); max($s, key=lambda k: k % 2, default=5); $s.count($i); $s.index($i);"
            "table.get($i, $i); table[$i]; Counter($s)[$i]; len(set($s)); bump(box, $i); int($b);"
            "($i % 8 | 1 << $i % 4); ($i % 16 & $i % 16); ($i % 16 >> $i % 3);"
            "($i % 16).bit_length(); next((k for k in $s if k > $i), $i); Pair($i, $i).total;"
            "sum(k > $i for k in $s); spread($i, *$s); pair._replace(value=$i).value; len(table);"
            "replace(Point($i, $i), y=$i).x; min(Pair($i, $i), Pair($i)).value"
        )
        return self.fill([form.strip() for form in forms.split(";")], depth)

    def truth(self, depth: int) -> str:
        if depth <= 0:
            return self.random.choice(["a < b", "c == 1", "x > 0", "b != c", "maybe is None"])
        forms = (
            "$i < $i; $i == $i; $i >= $i; $i < $i <= $i; not ($b); ($b and $b); ($b or $b);"
            "$i in $s; bool($s);"
            "$i not in table; $s == $s; all(k > $i for k in $s); any(k == $i for k in $s);"
            "($i, $i) < ($i, $i); Point($i, 1) == Point($i, $i); Pair($i) == ($i, 7); maybe == $i;"
            "isinstance(maybe, int); all(p < q for p, q in pairwise($s)); bool(maybe)"
        )
        return f"({self.fill([form.strip() for form in forms.split(';')], depth)})"

    def sequence(self, depth: int) -> str:
        if depth <= 0:
            return self.random.choice(["items", "items", "(a, b, c)", "[x, 1]", "()"])
        forms = (
            "[$i, $i]; (*$s, $i); [k + $i for k in $s if k != $i]; sorted($s); tuple($s); $s[1:];"
            "sorted($s, key=lambda k: k % 2, reverse=True); $s[:$i]; $s[$i:-1]; ($s if $b else $s);"
            "list(upto($i, $s)); list(table.values()); list(table); list(range($i % 4));"
            "[k + j for j, k in enumerate($s, $i)]; (list($s) + [$i]); sorted(set($s));"
            "list(Counter($s).values()); list({k % 2: k for k in $s}.values());"
            "list(reversed(tuple($s))); list(map(abs, $s)); [k - j for k in $s for j in (0, a)]"
        )
        return self.fill([form.strip() for form in forms.split(";")], depth)

    def block(self, depth: int, in_loop: bool = False) -> str:
        simple = (
            "x = $i; x += $i; items.append($i); table[$i] = $i; box.held = $i; items[$i] += $i;"
            "items += $s; alias.append($i); items = list($s); a, b = b, $i; x, *items = $s;"
            "maybe = $i if $b else None; pair = Pair($i, $i); del table[$i]; items.insert(0, $i);"
            "assert $b; table = {**table, $i: $i}"
        )
        lines = []
        for _ in range(self.random.randint(1, 3)):
            kind = self.random.choice(
                ["plain"] * 3 + ["leave"] + ["if", "for", "while", "match"] * bool(depth)
            )

            def inner(in_loop=in_loop, indent="    "):
                return textwrap.indent(self.block(depth - 1, in_loop), indent)

            if kind == "plain":
                lines.append(self.fill(simple.split(";"), 2).strip())
            elif kind == "leave":
                leave = self.random.choice(["return $i", *["break", "continue"] * in_loop])
                lines.append(self.fill([f"if $b: {leave}"], 2))
            elif kind == "if":
                lines += self.fill(["if $b:"], 2), inner(), "else:", inner()
            elif kind == "for":
                lines += self.fill(["for c in $s:"], 2), f"    {STOP_GROWING}", inner(True)
                lines += "else:", inner()
            elif kind == "while":
                lines += f"n{depth} = 0", self.fill([f"while n{depth} < 3 and $b:"], 1)
                lines += f"    n{depth} += 1", inner(True)
            else:
                lines += self.fill(["match maybe if $b else pair:"], 1), "    case None:"
                lines += inner(indent=" " * 8), self.fill(["    case Pair(x, 7) if $b:"], 1)
                lines += inner(indent=" " * 8), "    case int(b):", inner(indent=" " * 8)
        return "\n".join(lines)

    def whole(self) -> str:
        start = "x, maybe, pair, box, table = 0, None, Pair(a), Box(b), {a: 1, 2: c}\n"
        end = "\nreturn a, b, c, x, maybe, pair, box.held, items, alias, list(table.items())"
        return f"{start}items = alias = [c, a]\n{self.block(2)}{end}"


def limited_term(*args, **named):
    """Give up a program whose nested loops multiply its lists: z3 would take minutes for it."""
    made = term(*args, **named)
    if made.serial > 20_000:
        raise ExhaustedError("the formula is too large")
    return made


def test_random_programs_do_what_they_do_in_cpython(monkeypatch) -> None:
    monkeypatch.setattr(terms, "term", limited_term)
    seen = Counter()
    for seed in seed_range(ci=40, soak=1_200):
        random = Random(seed)
        source = Programs(random).whole()
        inputs = [[random.randint(-2, 3) for _ in range(3)] for _ in range(4)]
        try:
            seen += compare(program(source), inputs)
        except ExhaustedError, OutOfWorkError:
            seen["too large"] += len(inputs)
        except AssertionError as error:
            raise AssertionError(f"seed {seed}: {error}\n{source}") from error
    assert seen["exact"] > 4 * (seen["refused"] + seen["loose"] + seen["too large"]), seen
    assert seen["raises"]


@pytest.mark.slow  # Runs a proof.
def test_random_sorts_chains_and_inversions_do_what_they_do_in_cpython() -> None:
    source = """
        s = t = list(chain((~a, b), [k for k in (c, a) if k > 0]))
        if b > c: s.sort(key=abs, reverse=True)
        return t, (c % 16 | 2) & ~(1 << a % 4)
    """
    random = Random(0)
    inputs = [[random.randint(-3, 3) for _ in range(3)] for _ in range(12)]
    assert compare(program(source), inputs) == {"exact": len(inputs)}


EXACT = {
    "a variable is bound late in a lambda": "x = a\ng = lambda: x\nx = b\nreturn g()",
    "a generator reads a variable late": "x = a\ng = (x for _ in 'ab')\nx = b\nreturn list(g)",
    "a generator takes its source at once": "s = (a,)\ng = (k for k in s)\ns = ()\nreturn list(g)",
    "two names for one list": "s = t = [a]\nif b: s.append(c)\nt += [1]\nreturn s",
    "a tuple is not changed in place": "s = t = (a,)\nt += (b,)\nreturn s, t",
    "a comprehension has effects": "s = []\n[s.append(k) for k in (a, b) if k]\nreturn s",
    "a comprehension hides its variable": "k = a\n[k for k in (b, c)]\nreturn k",
    "True is a key like 1": "return {1: a, True: b, c: 0}.get(1)",
    "a failed pattern binds nothing": "match (a, b):\n    case (c, 1): pass\nreturn c",
    "identity of records": "p = Point(a, b)\nq = p if c > 0 else Point(a, b)\nreturn p is q",
    "members of an enum": "k = Colour.RED if a else Colour.BLUE\nreturn k is Colour.RED, k.value",
    "a stable sort": "return sorted([Pair(a, 0), Pair(b, 1), Pair(c, 2)], key=lambda p: p.key)",
    "a list is sorted in place": "s = t = [a, b, c]\nif b: s.sort(reverse=True)\nreturn t",
    "an inverted mask": "return ~(1 << a % 4), ~a, ~(a > 1), (a % 16 | 1) & ~(1 << b % 4)",
    "keyword patterns": (
        "match Point(a, b) if c > 0 else Pair(a, b):\n"
        "    case Point(y=1, x=k): return k\n"
        "    case Pair(3, total=k): return -k"
    ),
    "chains": "return list(chain.from_iterable([k, c] for k in chain((a,), [b]) if k))",
    "a log line": (
        "s = []\nlogging.getLogger('test').debug('%s', s.append(a), exc_info=False)\nreturn s"
    ),
    "a sort into buckets": (
        "s = [Pair(k, b) for k in range(4) if k != a]\nreturn sorted([Pair(a, c), *s])"
    ),
}


@pytest.mark.parametrize("name", EXACT)
def test_a_subtle_program_has_its_exact_result(name: str) -> None:
    assert compare(program(EXACT[name]), INPUTS) == {"exact": len(INPUTS)}


OUTSIDE = {
    "try": ("try: return a\nfinally: pass", ""),
    "a global variable": ("global X\nX = a", ""),
    "a change of a global list": ("GLOBAL.append(a)", ""),
    "a change of a default": ("return g(a)", "def g(x, s=[]): s.append(x)"),
    "a local name before its assignment": ("x = GLOBAL\nGLOBAL = 1", ""),
    "a cache": ("return g(a)", "@cache\ndef g(x): return x"),
    "a method for equality": (
        "return K(a) == K(b)",
        "@dataclass(frozen=True)\nclass K:\n    x: int\n    def __eq__(self, other): return True",
    ),
    "a field that is not compared": (
        "return K(a) == K(b)",
        "from dataclasses import field\n@dataclass(frozen=True)\nclass K:\n"
        "    x: int = field(compare=False)",
    ),
    "a method for truth": (
        "return not K(a)",
        "class K(NamedTuple):\n    x: int\n    def __bool__(self): return False",
    ),
    "an enum of integers": ("return K.ONE == a", "class K(IntEnum):\n    ONE = 1"),
    "a cached property that can change": (
        "k = K(a)\nk.seen.append(b)\nreturn k.seen",
        "@dataclass(frozen=True)\nclass K:\n    x: int\n"
        "    @cached_property\n    def seen(self): return []",
    ),
    "a cached property with a part that can change": (
        "k = K(a)\nk.seen[0].held = b\nreturn k.seen[0].held",
        "@dataclass(frozen=True)\nclass K:\n    x: int\n"
        "    @cached_property\n    def seen(self): return (Box(0),)",
    ),
    "a cached property of something that changes": (
        "k = K([])\nk.size\nk.x.append(a)\nreturn k.size",
        "@dataclass(frozen=True)\nclass K:\n    x: list\n"
        "    @cached_property\n    def size(self): return len(self.x)",
    ),
    "an argument of a log line that raises": ("logging.debug('%d', 1 // 0)", ""),
    "a key that reads the list that is sorted": ("s = [a, b]\ns.sort(key=lambda k: len(s))", ""),
    "a float": ("return a == 1.0", ""),
    "a shadowed function": ("return len(a)", "from math import floor as len"),
    "a generator with effects": ("s = []\nany(s.append(k) is None for k in (a, b))\nreturn s", ""),
    "a generator that is used twice": ("g = (k for k in (a, b))\nnext(g)\nreturn list(g)", ""),
    "a list that grows in its loop": ("s = [a]\nfor k in s:\n    if len(s) < 3: s.append(k)", ""),
    "a loop that changes what its generator reads": (
        "x = 0\nfor k in (x for _ in 'ab'): x = k + 1\nreturn x",
        "",
    ),
    "a generator that changes what it has yielded": (
        "return [len(s) for s in g()]",
        "def g():\n    s = []\n    yield s\n    s.append(1)\n    yield s",
    ),
    "lambdas from a generator": ("return [g() for g in ((lambda: k) for k in (a, b))]", ""),
    "the order of a set": ("return list({a, b, 9})", ""),
    "a long while loop": ("k = 0\nwhile k < 9: k += 1", ""),
    "a long range": ("for k in range(a + 9): pass", ""),
    "a function without a source": ("return g(a)", "g = eval('lambda x: x')"),
    "code that is not that of the source": (
        "return g(a)",
        "def g(x): return 1\ng.__code__ = g.__code__.replace(co_consts=(None, 2))",
    ),
}


@pytest.mark.parametrize("name", OUTSIDE)
def test_a_program_outside_the_subset_has_a_problem(name: str) -> None:
    assert compare(program(*OUTSIDE[name]), INPUTS).keys() <= {"refused", "raises"}


LOOPS = {
    "a flag": "found = False\nfor k in s:\n    if k == 2: found = True\nreturn found",
    "a flag of the round before": (
        "odd = False\nfor k in s:\n    if odd: return 1\n    odd = True\nreturn 0"
    ),
    "a return and an else": (
        "for k in s:\n    if k == 1: return 1\n    if k == 3: break\nelse: return 2\nreturn 3"
    ),
    "a filter": "t = []\nfor k in s:\n    if k != 2: t.append(k)\nreturn len(t), 2 in t, 1 in t",
    "a filter and a break": (
        "t = []\nfor k in s:\n    if k == 3: break\n    t.append(k)\nreturn any(k == 1 for k in t)"
    ),
    "a sort": "t = sorted((*s, 2), key=lambda k: (-k, 0))\nreturn len(t), t == [*s, 2]",
    "an item that raises": "for k in s: 1 // (k - 3)",
    "a counter": "n = 0\nfor k in s: n += 1\nreturn n",
    "a flag that becomes a number": "n = False\nfor k in s: n = n + 1\nreturn n",
    "the last item": "k = 0\nfor k in s: pass\nreturn k",
    "an item that is returned": "for k in s: return k",
    "a list that is read as it grows": (
        "t = []\nfor k in s:\n    if len(t) > 1: return 1\n    t.append(k)"
    ),
    "an object that changes": "box = Box(0)\nfor k in s: box.held += 1\nreturn box.held",
    "an iterator in each round": "g = (j for j in (1,))\nfor k in s: next(g)",
    "two loops over one list": (
        "t = [k for k in s if k]\nfor k in t:\n    for j in t:\n        if j != k: return 1"
    ),
}
FOLLOWED = list(LOOPS)[:6]


@pytest.mark.parametrize("name", LOOPS)
def test_a_loop_of_any_length_allows_what_cpython_does(name: str) -> None:
    function = program("pass", f"def g(s):\n{textwrap.indent(LOOPS[name], '    ')}").__globals__[
        "g"
    ]
    forget_terms()
    executor, number = Executor(WIDTH), fresh()
    items = Vector(Shape(lambda _, at: term("?item", at), 0), number)
    found = executor.under(True, lambda: executor.call(function, [items], {}))
    stuck = or_(*(problem.condition for problem in executor.problems))
    solver = Solver(True, 10**8)
    assert (solver.model(stuck) is None) == (name in FOLLOWED)
    for real in (), (1,), (2, 2), (0, 1, 3), (3, 2, 1, 0):
        given = [eq(term("?item", at), item) for at, item in enumerate(real)]
        given.append(eq(executor.length(items), len(real)))
        try:
            result = executor.lift(function(real))
        except StopIteration, ZeroDivisionError:
            assert solver.model(and_(*given, stuck)), real
            continue
        is_allowed = executor.equal(found[0][1], result) if found else False
        assert solver.model(and_(*given, or_(stuck, is_allowed))), real


def test_a_decorator_is_followed_and_not_skipped() -> None:
    negating = """
        def negated(function):
            @wraps(function)
            def wrapper(*args): return -function(*args)
            return wrapper
        @negated
        def g(x, y=1): return x + y
    """
    assert compare(program("return g(a), g(b, c)", negating), INPUTS) == {"exact": 3}


def test_a_problem_names_its_file_and_line() -> None:
    function, executor = program("x = a\nif b:\n    import os"), Executor(WIDTH)
    executor.call(function, [fresh(), fresh(), fresh()], {})
    ((_, what, file, line),) = executor.problems
    assert (what, file) == ("uses the syntax Import", function.__code__.co_filename)
    assert line == function.__code__.co_firstlineno + 3
