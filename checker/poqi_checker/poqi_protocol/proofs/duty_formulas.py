"""The duties of :mod:`..conformance.duties` as formulas of z3, for every N and f.

The executor runs each duty on summaries whose fields are unknowns, named by their paths, such as
``move.old.ballot``.  The model then puts its own terms in place of these names.  A summary has no
list of nodes here.  So a duty can speak of several nodes only through a threshold, such as
``quorum``, which becomes a statement about sets of any size.
"""

import operator
import typing
from collections.abc import Callable, Mapping
from functools import cache, partial

import z3

from poqi_checker.poqi_protocol.conformance import duties
from poqi_checker.poqi_protocol.conformance.formulas import Formulas
from poqi_checker.symbolic.terms import Bool, Expr, Int, fresh, term
from poqi_checker.symbolic.values import Opaque, Struct, Value
from poqi_common.type_hints import read_hints

Node = z3.DeclareSort("Node")
Group = z3.DeclareSort("Group")
"""The sets of f+1 honest nodes."""
honest = z3.Function("honest", Node, z3.BoolSort())
in_group = z3.Function("in_group", Node, Group, z3.BoolSort())

_is_group = z3.Function("is_group", Group, z3.BoolSort())
"""Marks each group that a formula has named, so that z3 tries it wherever it needs one."""

Summary = Mapping[str, object]
"""The terms for a summary's fields.  For ``known``, it has a function from a node to a summary."""


class Function(typing.Protocol):
    """A function of any terms, states or summaries."""

    def __call__(self, *args: z3.ExprRef, **named: z3.ExprRef) -> z3.ExprRef:
        """Return a term, or several."""

    def __hash__(self) -> int: ...


_THRESHOLDS = duties.quorum, duties.more_than_f, duties.all_but_f, duties.everyone

_OPERATORS: dict[str, Function] = {
    "not": z3.Not,
    "and": z3.And,
    "ite": z3.If,
    "=": operator.eq,
    "<=": operator.le,
    "+": z3.Sum,
}


def each_node(body: Callable[[z3.ExprRef], z3.BoolRef], name: str = "k") -> z3.BoolRef:
    """Return the formula that ``body`` is true of every node.

    z3 applies it to each node of which it asks whether it is honest.
    """
    node = z3.Const(name, Node)
    return z3.ForAll([node], body(node), patterns=[honest(node)])


def each_honest(body: Callable[[z3.ExprRef], z3.BoolRef], name: str = "k") -> z3.BoolRef:
    """Return the formula that ``body`` is true of every honest node."""
    return each_node(lambda node: z3.Implies(honest(node), body(node)), name)


def some_honest(body: Callable[[z3.ExprRef], z3.BoolRef]) -> z3.BoolRef:
    """Return the formula that ``body`` is true of an honest node."""
    return z3.Not(each_honest(lambda node: z3.Not(body(node))))


def some_group(body: Callable[[z3.ExprRef], z3.BoolRef]) -> z3.BoolRef:
    """Return the formula that ``body`` is true of f+1 honest nodes."""
    group = z3.Const("group", Group)
    node = z3.Const("member", Node)
    is_member = in_group(node, group)
    of_member = z3.Implies(is_member, z3.And(honest(node), body(node)))
    of_all = z3.ForAll([node], of_member, patterns=[is_member])
    return z3.Exists([group], z3.And(_is_group(group), of_all), patterns=[_is_group(group)])


def _unknown(hint: object, path: str, lists: dict[int, tuple[str, type]]) -> Value:
    """Return a value of the type ``hint``; note the path and the item type of each list in it."""
    if typing.get_origin(hint) is tuple:
        nodes = Opaque("the list of all nodes", fresh())
        lists[id(nodes)] = path, typing.get_args(hint)[0]
        return nodes
    if hint in (int, bool, object):
        return term(f"?{path}", is_bool=hint is bool)
    assert isinstance(hint, type)
    hints = read_hints(hint)
    fields = {
        name: _unknown(field_hint, f"{path}.{name}", lists) for name, field_hint in hints.items()
    }
    return Struct(hint, fields, fresh())


@cache
def duties_by_words(function: Function) -> dict[str, Bool]:
    """Return the duties that ``function`` yields, by their words."""
    formulas = Formulas(1)
    lists = dict[int, tuple[str, type]]()
    executor = formulas.executor

    def threshold(name: str, summary: Struct, test: Value) -> Bool:
        path, item = lists[id(summary.fields["known"])]
        body = executor.truth(executor.call(test, [_unknown(item, "each", lists)], {}))
        return term(f"{name} {path}", body, is_bool=True)

    for counting in _THRESHOLDS:
        executor.natives[counting] = partial(threshold, counting.__name__)
    executor.natives[duties.more_than_f_turns] = executor.natives[duties.more_than_f]
    hints = read_hints(function)
    arguments = [_unknown(hint, name, lists) for name, hint in hints.items() if name != "return"]
    named, problems = formulas.obligations(function, *arguments)
    assert problems is False, executor.problems
    return named


class DutyFormulas:
    """Makes the formulas of duties for one lemma.

    Attributes:
        sufficient: when the thresholds in these formulas are met, if N > 3f and up to f nodes lie.
        necessary: what follows if they are met.
    """

    def __init__(self, dropped: str | None) -> None:
        """Leave out the duty with the words ``dropped``, to see whether a lemma needs it."""
        self._dropped = dropped
        self.sufficient: list[z3.BoolRef] = []
        self.necessary: list[z3.BoolRef] = []
        self._thresholds: dict[tuple[str, str], z3.BoolRef] = {}

    def shown(self, function: Function, **summaries: Summary) -> z3.BoolRef:
        """Return what the code is shown to do: the duties that ``function`` yields."""
        kept = [duty for words, duty in duties_by_words(function).items() if words != self._dropped]
        done: dict[Expr, z3.ExprRef] = {}
        return z3.And([self._translated(duty, summaries, done) for duty in kept])

    def stated(self, function: Function, **summaries: Summary) -> z3.BoolRef:
        """Return the same as :meth:`shown`, but never without a duty."""
        done: dict[Expr, z3.ExprRef] = {}
        return z3.And(
            [self._translated(duty, summaries, done) for duty in duties_by_words(function).values()]
        )

    def _translated(
        self, x: Int, summaries: Mapping[str, Summary], done: dict[Expr, z3.ExprRef]
    ) -> z3.ExprRef:
        if isinstance(x, bool):
            return z3.BoolVal(x)
        if isinstance(x, int):
            return z3.IntVal(x)
        if x not in done:
            if x.op.startswith("?"):
                done[x] = _at(summaries, x.op[1:])
            elif x.op in _OPERATORS:
                parts = [self._translated(argument, summaries, done) for argument in x.args]
                done[x] = _OPERATORS[x.op](*parts)
            else:
                name, path = x.op.split()
                node = z3.Const("counted", Node)
                each = {**summaries, "each": _at(summaries, path)(node)}
                done[x] = self._threshold(name, node, self._translated(x.args[0], each, {}))
        return done[x]

    def _threshold(self, name: str, node: z3.ExprRef, test: z3.BoolRef) -> z3.BoolRef:
        """Return whether enough nodes pass ``test``, which is a formula about ``node``."""

        def passes(other: z3.ExprRef) -> z3.BoolRef:
            return z3.substitute(test, (node, other))

        if name == "everyone":
            return each_node(passes)
        key = name, test.sexpr()
        if key in self._thresholds:
            return self._thresholds[key]
        is_met = self._thresholds[key] = z3.Bool(f"{name}_{len(self._thresholds)}")
        if name == "more_than_f":
            sufficient = some_group(passes)
            necessary = some_honest(passes)
        else:  # The honest nodes are N-f or more, and a quorum.  Both have f+1 honest members.
            sufficient = each_honest(passes)
            necessary = some_group(passes)
        self.sufficient.append(z3.Implies(sufficient, is_met))
        self.necessary.append(z3.Implies(is_met, necessary))
        return is_met


def _at(summaries: Mapping[str, object], path: str) -> z3.ExprRef:
    found: z3.ExprRef = summaries
    for name in path.split("."):
        found = found[name]
    return found
