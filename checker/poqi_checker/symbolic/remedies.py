"""What to write in place of Python that the executor cannot follow."""

_FOR_REWARDS = (
    "only add, subtract and compare the rewards in the node's state, and multiply them by "
    "integers, such as `3 * a > 2 * b` for `a > b * 2 / 3`"
)
_FOR_SCORES = (
    "there is no remedy, as no rule can read scores and be proved: test this edit with "
    "`poqi simulate`, or let the model itself choose its label or abstain"
)

_REMEDIES = {
    "an amount of reward": _FOR_REWARDS,
    "makes a Fraction": _FOR_REWARDS,
    "type tuple[fractions.Fraction": _FOR_REWARDS,
    "type <class 'fractions.Fraction'>": _FOR_REWARDS,
    "type tuple[float": _FOR_SCORES,
    "syntax Try": "test the condition with `if`, and return a value in place of the exception",
    "syntax Raise": "return a value in place of the exception, or rule out this case before",
    "syntax With": "write out what the context manager does, before and after the block",
    "syntax Import": "move the import to the top of the module",
    "syntax FunctionDef": "move the function to the top of the module, or use a lambda",
    "syntax Global": "keep the value in a field of the state",
    "changes a global": "keep the value in a field of the state",
    "cached_property": "return a number or a tuple, and keep what changes in a field of the state",
    "reads node.outputs": "only add to the outputs, and keep what a rule must know in the state",
    "from before the event": "keep the value in a field of the state",
    "outside the rules": "move this into a rule, such as `on_message`",
    "log call": 'pass plain values after the message, as in `warning("ballot %d", ballot)`',
    "log level": "let the level guard only calls of `logging`",
    "one object": "compare with `==`",
    "other processes": "compute it from the arguments and from constants alone",
    "shape": "keep a `while` on one flag around one `for` over the buffer",
    "with break": "return from the loop, or use a comprehension",
    "calls print": "use a call of `logging`",
    "is not that of its source": "start Python again, and keep each lambda on a line of its own",
    "with **": "name each argument",
    "variable number of arguments": "name each argument, or pass one tuple",
    "default factory": "give the field a constant default, or pass its value",
    "order of a set": "use a list, or `sorted`",
    "set for an integer": "use `in` with a comprehension, or keep the set as a bit mask",
    "a value of the type": "use an integer, a bit mask, a record, or a tuple of these",
    "float": "use integers, such as `2 * a > b` for `a > b / 2`",
    "operator Div": "use integers, such as `2 * a > b` for `a > b / 2`",
    "loops more than": "use a `for` loop over the nodes or over a tuple",
    "any length": "use `any`, `all` or a comprehension, or bound the length before",
    "unbound name": "assign the variable before, and in each round of a loop of any length",
    "iterator twice": "make a list of it first",
    "in a generator": "use a `for` loop over a tuple",
    "which defines": "use an ordinary method or function in place of the special method",
    "plain frozen": "use a named tuple, or a frozen data class that compares all its fields",
    "formats": "pass the values to `logging` as arguments, or format only integers",
    "makes a": "use a tuple, a list, a comprehension, a named tuple or a frozen data class",
    "calls ": "write it as a loop or comprehension, in a function without a cache",
    "reads the attribute": "use a comprehension or a loop in place of the method",
}
"""Words of a problem -> its remedy; the first that fits is taken."""

_OTHERWISE = "rule out this case before, or write the line in another way"


def remedy_for(what: str) -> str:
    """Return what to do about a problem of the executor, or that nothing helps."""
    remedy = next((advice for words, advice in _REMEDIES.items() if words in what), _OTHERWISE)
    return f"{remedy} (docs/design/python-subset.md lists what can be proved)"


def cannot_be_followed(what: str, place: str = "") -> str:
    """Say that the code does ``what``, which is outside the subset, and what to do about it."""
    return f"cannot be followed{place}, where it {what}; {remedy_for(what)}"
