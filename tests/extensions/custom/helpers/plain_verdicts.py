"""Reference verdicts for a random protocol, computed by a plain search."""

from functools import partial
from itertools import combinations

from tests.extensions.custom.helpers.plain_lies import with_other_numbers
from tests.extensions.custom.helpers.plain_network import PlainNetworkSearch
from tests.extensions.custom.helpers.plain_protocol import (
    Actor,
    PlainSearch,
    ShortestRun,
    lies_from,
)
from tests.extensions.custom.helpers.random_protocols import RandomProtocol


def plain_searches(drawn: RandomProtocol) -> list[PlainSearch]:
    """Search the protocol for each choice of the crashing and the lying processes."""
    kinds, everybody = drawn.kinds, range(len(drawn.kinds))
    crashes, liars = drawn.faults["crashes"], drawn.faults["liars"]
    within, environment = drawn.within or (lambda one: True), drawn.environment
    may_lie = [one for one in everybody if drawn.faults.get("may_lie") in (None, kinds[one])]
    lies, tried = set[str](), None
    # Iterate to a fixed point: a liar can send every message that an earlier search has found.
    while lies != tried:
        tried = set(lies)
        told = partial(lies_from, frozenset(tried), assembles=drawn.faults["lies"] != "whole")
        searches = [
            PlainSearch(kinds, crashing, lying, told(lying), within)
            if environment is None
            else PlainNetworkSearch(kinds, crashing, lying, told(lying), within, environment)
            for number in range(liars + 1)
            for lying in combinations(may_lie, number)
            for crashing in combinations([one for one in everybody if one not in lying], crashes)
        ]
        lies = set[str]().union(*(search.messages_sent() for search in searches))
    return searches


def with_invented_numbers(drawn: RandomProtocol, searches: list[PlainSearch]) -> list[PlainSearch]:
    """Repeat the searches with liars, who now also claim numbers that nobody sends."""
    sent = [Actor.messages[words] for search in searches for words in search.messages_sent()]
    repeated = []
    for search in searches:
        known = [Actor.messages[words] for words in search.lies]
        invented = {repr(it): it for lie in known for it in with_other_numbers(lie, sent)}
        if invented:
            Actor.messages.update(invented)
            lies = dict.fromkeys(invented, True) | dict(search.lies)
            arguments = search.kinds, search.crashing, search.lying, lies, search.within
            repeated.append(
                PlainSearch(*arguments)
                if drawn.environment is None
                else PlainNetworkSearch(*arguments, drawn.environment)
            )
    return repeated


def expected(drawn: RandomProtocol, searches: list[PlainSearch]) -> dict[str, tuple[str, set[int]]]:
    """Map each property to ``(verdict, lengths of its shortest counterexamples)``.

    There is one length for each choice of faulty processes that leads to a violation.
    """
    found: dict[str, tuple[str, set[int]]] = {}

    def note(name: str, steps: list[int | None], *, leaves_bounds: bool = False) -> None:
        violated = {one for one in steps if one is not None}
        verdict = "violated" if violated else "undetermined" if leaves_bounds else "holds"
        found[name] = verdict, violated

    def note_liveness(name: str, runs: list[ShortestRun]) -> None:
        leaves_bounds = any(run.leaves_bounds for run in runs)
        note(name, [run.steps for run in runs], leaves_bounds=leaves_bounds)

    errors = [plain.shortest_error() for plain in searches]
    if any(one is not None for one in errors):
        note("no error", errors)
    for name, condition in drawn.promises["never"].items():
        note(name, [plain.shortest_violation(condition) for plain in searches])
    if drawn.environment is not None and drawn.environment.allowed is not None:
        note("refines Abstract", [plain.shortest_departure() for plain in searches])
    for name in drawn.environment.forbidden if drawn.environment else ():
        note(name, [plain.shortest_broken_rule(name) for plain in searches])
    pairs = {name: (None, effect) for name, effect in drawn.promises["in_the_end"].items()}
    for name, pair in (pairs | drawn.promises["leads_to"]).items():
        note_liveness(name, [plain.shortest_without_effect(*pair) for plain in searches])
    for name, holds in drawn.promises["settles"].items():
        note_liveness(name, [plain.shortest_unsettled(holds) for plain in searches])
    return found
