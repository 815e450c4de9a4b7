"""Run statements and expressions on values of which parts are unknown, with every possible result.

A test of an unknown value takes both branches, and a loop over one runs until no point is new.  An
exception ends a step without a result, since nothing catches it.  Syntax that is not listed here
raises :class:`.UnreadableError`.

A lambda or a comprehension may run at any later time.  It is not followed, so each value that one
of its variables ever gets is forgotten, and of the node it may only read the state.
"""

import ast
import inspect
from collections.abc import Callable, Collection, Iterable, Sequence
from enum import Enum, auto
from types import FunctionType
from typing import NamedTuple

from poqi_checker.budget import check_budget
from poqi_checker.poqi_protocol.text_proof.calls import Calls, Outcomes, Slots, list_reads, said_by
from poqi_checker.poqi_protocol.text_proof.operations import is_same, is_tuple
from poqi_checker.poqi_protocol.text_proof.records import MISSING, member_of
from poqi_checker.poqi_protocol.text_proof.unfollowed import global_of, syntax_of, walk
from poqi_checker.poqi_protocol.text_proof.values import (
    FALSE,
    NODE,
    NONE,
    OUTPUTS,
    TRUE,
    UNKNOWN,
    Known,
    Made,
    Place,
    UnreadableError,
    Value,
    known,
    made,
)

_MOST_POINTS = 2_000
"""The most points between two statements, or at the head of a loop."""

_EXACT_TURNS, _MOST_TURNS = 8, 40
"""After the first number of turns, a loop forgets the variables that it still changes."""

_COMPREHENSIONS = ast.GeneratorExp, ast.ListComp, ast.SetComp, ast.DictComp
_SUSPENDS = inspect.CO_GENERATOR | inspect.CO_COROUTINE | inspect.CO_ASYNC_GENERATOR


class _Point(NamedTuple):
    """The variables of a function, with None for one that has no value yet; and the node."""

    variables: tuple[Value | None, ...]
    node: Slots


class _Jump(Enum):
    ON = auto()
    BREAK = auto()
    CONTINUE = auto()

    __hash__ = object.__hash__


type _Results[Result] = list[tuple[Result, _Point]]
"""Each possible result, with the point after it."""

type _Flows = _Results[_Jump | Value]
"""Each way to leave a statement; a value is returned."""


def _distinct[Item](items: Iterable[Item]) -> list[Item]:
    found = [*dict.fromkeys(items)]
    if len(found) > _MOST_POINTS:
        raise UnreadableError("there are too many paths")
    return found


def _unknown_syntax(part: ast.AST) -> UnreadableError:
    return UnreadableError(f"this form of the syntax {type(part).__name__} is not followed")


class Interpreter(Calls):
    """Follows functions; :meth:`follow` gives their outcomes."""

    def __init__(self, kept: Collection[str] = (), over: Collection[int] = ()) -> None:
        super().__init__(kept, over)
        self._bodies: dict[FunctionType, _Statements] = {}

    def _run_body(self, function: FunctionType, values: Sequence[Value], node: Slots) -> Outcomes:
        check_budget()
        if function not in self._bodies:
            self._bodies[function] = _Statements(self, function)
        return self._bodies[function].run_function(values, node)


class _Expressions:
    """The variables and the expressions of one function."""

    def __init__(self, calls: Calls, function: FunctionType) -> None:
        self._calls, self._function, self._body = calls, function, syntax_of(function)
        code = function.__code__
        self._start = Place(code.co_filename, code.co_firstlineno)
        if code.co_flags & _SUSPENDS:
            raise UnreadableError(f"{code.co_name} is a generator", self._start)
        names = dict.fromkeys((*code.co_varnames, *code.co_cellvars))
        self._places = {name: place for place, name in enumerate(names)}
        later: list[ast.AST] = []
        for part in (one for statement in self._body for one in walk(statement)):
            if isinstance(part, ast.Global | ast.Nonlocal):
                place = Place(code.co_filename, part.lineno)
                raise UnreadableError(f"{part.names[0]} is a variable outside the node", place)
            later += _list_later_parts(part)
        self._read_later = list_reads(later)

    def _assign(self, name: str, value: Value, at: _Point) -> _Point:
        if name.startswith("__") or name not in self._places:
            raise UnreadableError(f"the name {name} is set")
        for attribute in self._read_later.get(name, ()):
            if value is NODE:
                self._calls.check_only_read(attribute)
            else:
                self._calls.forget(value)
        place, variables = self._places[name], at.variables
        return _Point((*variables[:place], value, *variables[place + 1 :]), at.node)

    def _look_up(self, name: str, at: _Point) -> Value:
        if name in self._places:
            value = at.variables[self._places[name]]
        else:
            outer = global_of(self._function, name)
            is_inner = name.startswith("__") and name != "__name__"
            value = None if outer is MISSING or is_inner else self._calls.read(outer)
        if value is None:
            raise UnreadableError(f"the name {name} may have no value")
        return value

    def _bind(self, target: ast.expr, value: Value, at: _Point) -> list[_Point]:
        match target:
            case ast.Name(name):
                return [self._assign(name, value, at)]
            case ast.Attribute(owner, name):
                owners = self._eval(owner, at)
                return [end for one, now in owners for end in self._put(one, name, value, now)]
            case ast.Subscript(owner, index):  # Only what is unknown can be changed.
                changed = self._eval_all((owner, index), at)
                self._calls.forget(value, *(one for both, _ in changed for one in both))
                return [now for _, now in changed]
            case ast.Tuple(parts) | ast.List(parts):
                points = [at]
                for part, one in zip(parts, self._unpack(value, parts), strict=True):
                    inner = part.value if isinstance(part, ast.Starred) else part
                    points = [end for now in points for end in self._bind(inner, one, now)]
                return points
        raise _unknown_syntax(target)

    def _put(self, owner: Value, name: str, value: Value, at: _Point) -> list[_Point]:
        if owner is not NODE:
            raise UnreadableError(f"the attribute {name} is set outside the node")
        return [_Point(at.variables, node) for node in self._calls.put(name, value, at.node)]

    def _unpack(self, many: Value, targets: Sequence[ast.AST]) -> Sequence[Value]:
        """Return a value for each of the ``targets``; the list of a starred one is unknown."""
        stars = [isinstance(one, ast.Starred | ast.MatchStar) for one in targets]
        if isinstance(many, Made) and is_tuple(many):
            parts, extra = many.parts, len(many.parts) - len(targets)
            if any(stars) and extra >= -1:
                start = stars.index(True)
                rest = self._calls.forget(*parts[start : start + extra + 1])
                return *parts[:start], rest, *parts[start + extra + 1 :]
            if extra == 0:
                return parts
        return [self._calls.look_into(many)] * len(targets)

    def _test(self, test: ast.expr, at: _Point) -> _Results[bool]:
        if isinstance(test, ast.BoolOp):  # An unknown value that has ended it is not asked again.
            goes_on = isinstance(test.op, ast.And)
            results = [(goes_on, at)]
            for part in test.values:
                results = _distinct(
                    one
                    for yes, now in results
                    for one in (self._test(part, now) if yes == goes_on else [(yes, now)])
                )
            return results
        values = self._eval(test, at)
        return _distinct((yes, now) for one, now in values for yes in self._list_truths(one, now))

    def _list_truths(self, value: Value, at: _Point) -> tuple[bool, ...]:
        return self._calls.list_truths(said_by(at.node) if value is OUTPUTS else value)

    def _eval_all(
        self, parts: Iterable[ast.expr | None], at: _Point
    ) -> _Results[tuple[Value, ...]]:
        results: _Results[tuple[Value, ...]] = [((), at)]
        for part in parts:
            results = [
                ((*values, one), end)
                for values, now in results
                for one, end in ([(NONE, now)] if part is None else self._eval(part, now))
            ]
            if len(results) > 1:
                results = _distinct(results)
        return results

    def _eval(self, expression: ast.expr, at: _Point) -> _Results[Value]:
        match expression:
            case ast.Name(name):
                return [(self._look_up(name, at), at)]
            case ast.Constant(constant):
                return [(self._calls.read(constant), at)]
            case ast.Attribute(owner, name):
                return [
                    (value, _Point(now.variables, node))
                    for one, now in self._eval(owner, at)
                    for value, node in self._calls.get(one, name, now.node)
                ]
            case ast.Call():
                return _distinct(self._call(expression, at))
            case ast.NamedExpr(ast.Name(name), value):
                return [(one, self._assign(name, one, now)) for one, now in self._eval(value, at)]
            case ast.IfExp(test, body, other):
                branches = ((body if yes else other, now) for yes, now in self._test(test, at))
                return _distinct(one for branch in branches for one in self._eval(*branch))
            case ast.BoolOp(sign, parts):
                return self._eval_until(isinstance(sign, ast.Or), parts, at)
            case ast.UnaryOp(ast.Not(), operand):
                return [(FALSE if yes else TRUE, now) for yes, now in self._test(operand, at)]
            case ast.UnaryOp(sign, operand):
                return [(self._calls.apply(sign, one), now) for one, now in self._eval(operand, at)]
            case ast.BinOp(left, sign, right):
                pairs = self._eval_all((left, right), at)
                return _distinct((self._calls.apply(sign, *pair), now) for pair, now in pairs)
            case ast.Compare(left, signs, rights):
                firsts = self._eval(left, at)
                return _distinct(one for x in firsts for one in self._compare(signs, rights, *x))
        return _distinct(self._eval_container(expression, at))

    def _eval_until(self, ends: bool, parts: Sequence[ast.expr], at: _Point) -> _Results[Value]:
        """Return the results of ``or`` if a true value ``ends`` it, and else those of ``and``."""
        results = self._eval(parts[0], at)
        if len(parts) == 1:
            return results
        return _distinct(
            one
            for value, now in results
            for yes in self._list_truths(value, now)
            for one in ([(value, now)] if yes == ends else self._eval_until(ends, parts[1:], now))
        )

    def _compare(
        self, signs: Sequence[ast.cmpop], rights: Sequence[ast.expr], left: Value, at: _Point
    ) -> _Results[Value]:
        results: _Results[Value] = []
        for right, now in self._eval(rights[0], at):
            value = self._calls.apply(signs[0], left, right)
            for goes_on in self._list_truths(value, now) if signs[1:] else [False]:
                rest = signs[1:], rights[1:], right, now
                results += self._compare(*rest) if goes_on else [(value, now)]
        return results

    def _eval_container(self, expression: ast.expr, at: _Point) -> _Results[Value]:
        calls = self._calls
        match expression:
            case ast.Subscript(owner, ast.Slice(lower, upper, stride)):
                cuts = self._eval_all((owner, lower, upper, stride), at)
                return [(calls.cut(*values), now) for values, now in cuts]
            case ast.Subscript(owner, index):
                pairs = self._eval_all((owner, index), at)
                return [(one, now) for pair, now in pairs for one in calls.list_items(*pair)]
            case ast.Tuple(parts):
                rows = self._eval_row(parts, at)
                return [(UNKNOWN if row is None else made(tuple, row), now) for row, now in rows]
            case ast.List(parts) | ast.Set(parts) | ast.JoinedStr(parts):
                return [(calls.forget(*(row or ())), now) for row, now in self._eval_row(parts, at)]
            case ast.Dict(keys, values):
                pieces = (one for pair in zip(keys, values, strict=True) for one in pair)
                return [(calls.forget(*row), now) for row, now in self._eval_all(pieces, at)]
            case ast.FormattedValue(value, _, form):
                return [(calls.forget(*row), now) for row, now in self._eval_all((value, form), at)]
            case ast.Lambda():
                return [(self._leave(expression), at)]
            case _ if isinstance(expression, _COMPREHENSIONS):
                firsts = self._eval(expression.generators[0].iter, at)
                return [(self._leave(expression, many), now) for many, now in firsts]
        raise _unknown_syntax(expression)

    def _leave(self, expression: ast.expr, many: Value = NONE) -> Value:
        """Return the value of a lambda, or of a comprehension over ``many``."""
        for part in _list_later_parts(expression):
            _refuse_assignments(part)
        self._calls.unfollowed.add_syntax(expression, self._function)
        return self._calls.look_into(many)

    def _eval_row(
        self, parts: Sequence[ast.expr], at: _Point
    ) -> _Results[tuple[Value, ...] | None]:
        """Return the items of a display; None, with all forgotten, if their number is unknown."""
        stars = [isinstance(part, ast.Starred) for part in parts]
        inner = (part.value if isinstance(part, ast.Starred) else part for part in parts)
        results: _Results[tuple[Value, ...] | None] = []
        for values, now in self._eval_all(inner, at):
            row: list[Value] = []
            is_open = False
            for is_starred, value in zip(stars, values, strict=True):
                if is_starred and isinstance(value, Made) and is_tuple(value):
                    row += value.parts
                else:
                    row.append(self._calls.look_into(value) if is_starred else value)
                    is_open |= is_starred
            if is_open:
                self._calls.forget(*row)
            results.append((None if is_open else tuple(row), now))
        return results

    def _call(self, call: ast.Call, at: _Point) -> Iterable[tuple[Value, _Point]]:
        calls, names = self._calls, [keyword.arg for keyword in call.keywords]
        for function, start in self._eval(call.func, at):
            if isinstance(function, Known) and function.value is tuple and not names:
                if len(call.args) == 1 and isinstance(call.args[0], ast.GeneratorExp):
                    yield from self._collect(call.args[0], start)
                    continue
            for values, now in self._eval_row(call.args, start):
                for others, end in self._eval_all((one.value for one in call.keywords), now):
                    if values is None or None in names:
                        yield calls.forget(function, *(values or ()), *others), end
                        continue
                    named = dict(zip(map(str, names), others, strict=True))
                    for value, node in calls.call(function, values, named, end.node):
                        yield value, _Point(end.variables, node)

    def _collect(self, generator: ast.GeneratorExp, at: _Point) -> Iterable[tuple[Value, _Point]]:
        """Return the tuple of a ``generator``; a single loop over a short tuple is followed."""
        loop, *inner = generator.generators
        for many, start in self._eval(loop.iter, at):
            unknown = self._leave(generator, many)
            if inner or not (isinstance(many, Made) and is_tuple(many) and len(many.parts) < 8):
                yield unknown, start
                continue
            body = _Generator(self, generator)
            rows: list[tuple[Value, ...]] = [()]
            for item in many.parts:
                rows = _distinct(row + more for more in body.take(item, start) for row in rows)
            yield from ((made(tuple, row), start) for row in rows)


class _Generator(_Expressions):
    """The body of a generator with one loop, whose variables hide those of the function.

    It has been left as code that is not followed, too.  So it cannot change the node.
    """

    def __init__(self, outer: _Expressions, generator: ast.GeneratorExp) -> None:
        vars(self).update(vars(outer))
        self._loop, self._item = generator.generators[0], generator.elt
        names = (one.id for one in walk(self._loop.target) if isinstance(one, ast.Name))
        self._own = dict.fromkeys(names)
        first = max(outer._places.values(), default=-1) + 1
        self._places = outer._places | {name: at for at, name in enumerate(self._own, first)}

    def take(self, item: Value, at: _Point) -> list[tuple[Value, ...]]:
        """Return what the generator may yield for one ``item``: a value, or none."""
        start = _Point((*at.variables, *self._own.values()), at.node)
        test = ast.BoolOp(ast.And(), self._loop.ifs)
        return [
            more
            for bound in self._bind(self._loop.target, item, start)
            for yes, now in self._test(test, bound)
            for more in ([(one,) for one, _ in self._eval(self._item, now)] if yes else [()])
        ]


def _list_later_parts(part: ast.AST) -> list[ast.AST]:
    """Return what a lambda or a comprehension runs in a scope of its own."""
    if isinstance(part, ast.Lambda):
        return [part]
    if not isinstance(part, _COMPREHENSIONS):
        return []
    first = part.generators[0]
    others = (one for one in ast.iter_child_nodes(part) if one is not first)
    return [first.target, *first.ifs, *others]


def _refuse_assignments(part: ast.AST) -> None:
    if any(isinstance(one, ast.NamedExpr) for one in walk(part)):
        raise UnreadableError("a lambda or a comprehension has an assignment")


class _Statements(_Expressions):
    """The statements of one function."""

    def run_function(self, values: Sequence[Value], node: Slots) -> Outcomes:
        """Return the outcomes of a call, with a value for each parameter."""
        at = _Point((None,) * len(self._places), node)
        self._calls.place = self._start
        try:
            for name, value in zip(self._places, values, strict=False):
                at = self._assign(name, value, at)
        except UnreadableError as error:
            error.places.append(self._start)
            raise
        try:
            flows = self._run(self._body, at)
        except _InStatementError as located:
            raise located.error from None
        return _distinct((NONE if isinstance(how, _Jump) else how, end.node) for how, end in flows)

    def _run(self, body: Sequence[ast.stmt], *points: _Point) -> _Flows:
        left: _Flows = []
        going = [*points]
        for statement in body:
            place = Place(self._start.file, statement.lineno)
            flows: _Flows = []
            try:
                for at in going:
                    self._calls.place = place
                    flows += self._do(statement, at)
                going = _distinct(now for how, now in flows if how is _Jump.ON)
            except UnreadableError as error:
                error.places.append(place)
                raise _InStatementError(error) from None
            left += (flow for flow in flows if flow[0] is not _Jump.ON)
        return [*left, *((_Jump.ON, now) for now in going)]

    def _do(self, statement: ast.stmt, at: _Point) -> _Flows:
        match statement:
            case ast.If(test, body, other):
                tests = self._test(test, at)
                flows = self._run(body, *(now for yes, now in tests if yes))
                return flows + self._run(other, *(now for yes, now in tests if not yes))
            case ast.Return(value):
                return [(one, now) for (one,), now in self._eval_all([value], at)]
            case ast.Expr(value):
                return [(_Jump.ON, now) for _, now in self._eval(value, at)]
            case ast.Pass() | ast.AnnAssign(ast.Name(), value=None):
                return [(_Jump.ON, at)]
            case ast.Break():
                return [(_Jump.BREAK, at)]
            case ast.Continue():
                return [(_Jump.CONTINUE, at)]
            case ast.Raise():
                return []
            case ast.Assert(test):  # Python may leave it out.
                return [(_Jump.ON, at), *((_Jump.ON, now) for _, now in self._test(test, at))]
            case ast.Match(subject, cases):
                subjects = self._eval(subject, at)
                return [one for value, now in subjects for one in self._choose(value, cases, now)]
            case ast.While(test, body, other):
                return self._repeat(lambda now: self._test(test, now), body, other, at)
            case ast.For(iter=many):
                rows = self._list_turns(many, at)
                return [one for items, now in rows for one in self._loop(statement, items, now)]
        return [(_Jump.ON, now) for now in self._do_assignment(statement, at)]

    def _do_assignment(self, statement: ast.stmt, at: _Point) -> Iterable[_Point]:
        match statement:
            case ast.Assign([ast.Attribute(ast.Name(owner), name)], ast.List([])) | ast.AnnAssign(
                ast.Attribute(ast.Name(owner), name), _, ast.List([])
            ) if self._look_up(owner, at) is NODE:
                yield _Point(at.variables, self._calls.begin_outputs(name, at.node))
            case ast.AnnAssign(hinted, _, ast.expr() as value):
                yield from self._do_assignment(ast.Assign([hinted], value), at)
            case ast.Assign(targets, value):
                for one, start in self._eval(value, at):
                    points = [start]
                    for target in targets:
                        points = [end for now in points for end in self._bind(target, one, now)]
                    yield from points
            case ast.AugAssign(ast.Name(name), sign, value):
                for pair, now in self._eval_all((ast.Name(name), value), at):
                    yield self._assign(name, self._calls.apply(sign, *pair), now)
            case ast.AugAssign(ast.Attribute(ast.Name(owner), name) as target, sign, value):
                changed = self._look_up(owner, at)
                for pair, now in self._eval_all((target, value), at):
                    yield from self._put(changed, name, self._calls.apply(sign, *pair), now)
            case ast.AugAssign(ast.Subscript(owner, index), _, value):
                for values, now in self._eval_all((owner, index, value), at):
                    self._calls.forget(*values)
                    yield now
            case _:
                raise _unknown_syntax(statement)

    # Loops

    def _list_turns(self, many: ast.expr, at: _Point) -> _Results[Sequence[Value] | None]:
        """Return the items of a loop; None if their number is unknown."""
        match many:
            case ast.Call(ast.Name(name), [inner], []) if not isinstance(inner, ast.Starred):
                function = self._look_up(name, at)
                if isinstance(function, Known) and function.value in (enumerate, list, reversed):
                    return [
                        (items and _rearrange(function.value, items), now)
                        for value, now in self._eval(inner, at)
                        for items in [self._list_parts(value)]
                    ]
        return [(self._list_parts(value), now) for value, now in self._eval(many, at)]

    def _list_parts(self, many: Value) -> Sequence[Value] | None:
        if isinstance(many, Made) and is_tuple(many):
            return many.parts
        self._calls.look_into(many)
        return None

    def _loop(self, loop: ast.For, items: Sequence[Value] | None, at: _Point) -> _Flows:
        if items is None:

            def take_next(now: _Point) -> _Results[bool]:
                return [
                    (False, now),
                    *((True, one) for one in self._bind(loop.target, UNKNOWN, now)),
                ]

            return self._repeat(take_next, loop.body, loop.orelse, at)
        done: _Flows = []
        going = [at]
        for item in items:
            starts = [start for now in going for start in self._bind(loop.target, item, now)]
            going = _end_turn(self._run(loop.body, *starts), done)
        return done + self._run(loop.orelse, *going)

    def _repeat(
        self,
        test: Callable[[_Point], _Results[bool]],
        body: Sequence[ast.stmt],
        other: Sequence[ast.stmt],
        at: _Point,
    ) -> _Flows:
        done: _Flows = []
        queue, seen = [(at, 0)], {at}
        for point, turns in queue:
            if turns > _MOST_TURNS or len(queue) > _MOST_POINTS:
                raise UnreadableError("a loop may not end")
            tests = test(point)
            done += self._run(other, *(now for yes, now in tests if not yes))
            for end in _end_turn(self._run(body, *(now for yes, now in tests if yes)), done):
                later = end if turns < _EXACT_TURNS or end in seen else self._widen(point, end)
                if later not in seen:
                    seen.add(later)
                    queue.append((later, turns + 1))
        return done

    def _widen(self, before: _Point, after: _Point) -> _Point:
        pairs = zip(before.variables, after.variables, strict=True)
        variables = (
            new if new is None or new == old else self._calls.forget(new) for old, new in pairs
        )
        return _Point(tuple(variables), after.node)

    # Patterns

    def _choose(self, value: Value, cases: Sequence[ast.match_case], at: _Point) -> _Flows:
        flows: _Flows = []
        going = [at]
        for case in cases:
            tests: _Results[bool] = []
            for start in going:
                for matches, now in self._match(case.pattern, value, start):
                    if not matches:  # Only a whole pattern binds its names.
                        tests.append((False, start))
                    else:
                        tests += (
                            [(True, now)] if case.guard is None else self._test(case.guard, now)
                        )
            flows += self._run(case.body, *_distinct(now for yes, now in tests if yes))
            going = _distinct(now for yes, now in tests if not yes)
        return [*flows, *((_Jump.ON, now) for now in going)]

    def _match(self, pattern: ast.pattern, value: Value, at: _Point) -> _Results[bool]:
        calls = self._calls
        match pattern:
            case ast.MatchAs(None, name) | ast.MatchStar(name):
                return [(True, at if name is None else self._assign(name, value, at))]
            case ast.MatchAs(ast.pattern() as inner, str(name)):
                results = self._match(inner, value, at)
                return [
                    (yes, self._assign(name, value, now) if yes else at) for yes, now in results
                ]
            case ast.MatchOr([first, *others]):
                results = self._match(first, value, at)
                if not others or all(yes for yes, _ in results):
                    return results
                rest = self._match(ast.MatchOr(others), value, at)
                return [*(one for one in results if one[0]), *rest]
            case ast.MatchSingleton(single):
                return [(yes, at) for yes in calls.list_truths(is_same(value, known(single)))]
            case ast.MatchValue(expression):
                equal = calls.apply(ast.Eq(), value, self._eval_constant(expression, at))
                return [(yes, at) for yes in calls.list_truths(equal)]
            case ast.MatchSequence(parts):
                is_exact = isinstance(value, Made) and is_tuple(value)
                fits = isinstance(value, Made) and len(value.parts) == len(parts) and is_exact
                results = self._match_all(parts, self._unpack(value, parts), at)
                return results if fits else [*results, (False, at)]
            case ast.MatchClass():
                return self._match_class(pattern, value, at)
        raise _unknown_syntax(pattern)

    def _eval_constant(self, expression: ast.expr, at: _Point) -> Value:
        match self._eval(expression, at):
            case [(value, now)] if now == at:
                return value
        raise UnreadableError("a pattern computes one of its values")

    def _match_class(self, pattern: ast.MatchClass, value: Value, at: _Point) -> _Results[bool]:
        calls, kind = self._calls, self._eval_constant(pattern.cls, at)
        truths = calls.list_truths(calls.is_instance(value, kind))
        parts = [*pattern.patterns, *pattern.kwd_patterns]
        if truths == (False,) or not parts:
            return [(yes, at) for yes in truths]
        if truths == (True,) and isinstance(kind, Known) and isinstance(kind.value, type):
            firsts = member_of(kind.value, "__match_args__")
            firsts = firsts[: len(pattern.patterns)] if type(firsts) is tuple else ()
            fields = (calls.find_field(value, name) for name in (*firsts, *pattern.kwd_attrs))
            if len(found := [one for one in fields if one is not None]) == len(parts):
                return self._match_all(parts, found, at)
        for name in pattern.kwd_attrs:
            calls.unfollowed.mention(name)
        return [*self._match_all(parts, [calls.forget(value, kind)] * len(parts), at), (False, at)]

    def _match_all(
        self, patterns: Sequence[ast.pattern], values: Sequence[Value], at: _Point
    ) -> _Results[bool]:
        results = [(True, at)]
        for pattern, value in zip(patterns, values, strict=True):
            results = _distinct(
                one
                for yes, now in results
                for one in (self._match(pattern, value, now) if yes else [(False, at)])
            )
        return results


class _InStatementError(Exception):
    """Carries an ``error`` that has its line already, past the statements around that line."""

    def __init__(self, error: UnreadableError) -> None:
        self.error = error


def _rearrange(function: object, items: Sequence[Value]) -> Sequence[Value]:
    if function is enumerate:
        return [made(tuple, (known(place), item)) for place, item in enumerate(items)]
    return items[::-1] if function is reversed else items


def _end_turn(flows: _Flows, done: _Flows) -> list[_Point]:
    """Add the ``flows`` that leave a loop to ``done``, and return the points that stay in it."""
    stays = _Jump.ON, _Jump.CONTINUE
    done += (
        (_Jump.ON if how is _Jump.BREAK else how, now) for how, now in flows if how not in stays
    )
    return _distinct(now for how, now in flows if how in stays)
