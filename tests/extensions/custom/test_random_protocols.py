"""Check random protocols, and compare the results with those of a plain reference search.

The plain search (``plain_protocol.py``) is slow, but easy to review.  The tests compare the verdict
on each property, the length of the counterexample, and the number of states, and they replay each
counterexample.  The protocols have every kind of container, object, network, fault and property.
"""

from collections import Counter
from collections.abc import Iterator
from contextlib import contextmanager
from copy import deepcopy
from dataclasses import replace
from itertools import count
from tempfile import TemporaryDirectory
from typing import Any

import pytest

from poqi import Process, Protocol, timer
from poqi_checker import budget
from poqi_checker.budget import Budget, Resource
from poqi_checker.engine import level_work
from poqi_checker.engine.compiled import machine_code
from poqi_checker.engine.compiled import search as compiled_search
from poqi_checker.engine.compiled.symmetry import SymmetricStore
from poqi_checker.model import Findings
from poqi_checker.shares import Shares
from poqi_checker.verdict import Verdict
from poqi_custom.engine import hybrid
from poqi_custom.network import delivery
from poqi_custom.network.terms import Term
from poqi_custom.processes import order
from poqi_custom.processes.freeze import freeze
from poqi_custom.processes.literals import literal
from poqi_custom.proof.values import Values
from poqi_custom.search import explore
from poqi_traces.custom.trace import ToldRun
from tests.extensions.custom.helpers.plain_network import Environment
from tests.extensions.custom.helpers.plain_protocol import (
    Actor,
    PlainSearch,
    TooManyStatesError,
    lies_from,
    signatures,
)
from tests.extensions.custom.helpers.plain_verdicts import (
    expected,
    plain_searches,
    with_invented_numbers,
)
from tests.extensions.custom.helpers.random_protocols import (
    VALUES,
    RandomProtocol,
    draw,
    draw_for_proof,
)
from tests.soaking import seed_range

WAYS = ("auto", "plain", "fast", "dropping", "in parts", "by splitting")
"""Three engines, ``fast`` with dead messages dropped, a saved search, and a proof by splitting."""
SEEDS = seed_range(ci=18, soak=450)

covered = Counter[str]()
"""How many of the compared protocols had each feature, or met each reduction."""


def arguments_of(environment: Environment | None) -> dict[str, object]:
    """Return the settings in ``environment``, such as ``network``, as arguments of ``Protocol``."""
    if environment is None:
        return {}

    def rule(pair: tuple[int, int]) -> type:
        class Order:
            last = None

            def record(self, process: int, values: int | dict[int, None]) -> None:
                for value in [values] if isinstance(values, int) else values:
                    assert (self.last, value) != pair
                    self.last = value

        return Order

    *others, forbidden, allowed, mid_step = environment
    names = "network", "loses", "capacity", "restarts"
    history = {name: rule(pair) for name, pair in forbidden.items()}
    arguments = {**dict(zip(names, others, strict=True)), "history": history}
    arguments["mid_step_crashes"] = mid_step
    if allowed is None:
        return arguments

    class Abstract(Process):
        def start(self) -> None:
            self.x = self.choose(*VALUES)

        @timer
        def changes(self) -> None:
            following = [after for before, after in sorted(allowed) if before == self.x]
            if following:
                self.x = self.choose(*following)

    return {**arguments, "refines": (Abstract, lambda all: {"x": all[0].x})}


def eager_shares(way: str, seed: int) -> Shares:
    """Return a policy by which even a small check has many turns, and uses ``way``."""
    seed //= len(WAYS)
    shares = Shares(
        shorter_runs=(0, 10**8)[seed % 4 > 0],
        first_turn=(1_000, 10_000, 10**6)[seed // 3 % 3],
        longer_turn=2,
        short_search=(0, 10**7)[seed % 2],
        afterwards=50_000,
    )
    if way == "by splitting":
        # The searches stall at once, and leave the work to the proof.
        slow = replace(shares, short_search=0, search_patience=0, stalled=1e-6)
        return replace(slow, methods=("searches", "proof", "goals"), proof_without_liars=10**6)
    if way == "dropping" or (way == "in parts" and seed % 2):
        return replace(shares, dropping_after=0, channels_after=0, channels_gain=0.001)
    return shares


@contextmanager
def eager(way: str, seed: int) -> Iterator[set[str]]:
    """Make even a small search use compiled code and reductions; yield those that it does use."""
    seed //= len(WAYS)  # Each way meets each setting.
    used, expand = set[str](), SymmetricStore.expand
    variants, blurred = dict[Term, int](), Values.blurred

    def expand_noted(store: SymmetricStore, *arguments: Any) -> Any:
        used.add("symmetry with cells" if len(arguments[0].results) else "symmetry")
        return expand(store, *arguments)

    def blurred_noted(values: Values, number: int) -> Term:
        term = blurred(values, number)
        if variants.setdefault(term, number) != number:
            used.add("variants")
        return term

    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(Values, "blurred", blurred_noted)
        patch.setattr(delivery, "_FEW_LIES", (0, 0, 30)[seed % 3])
        patch.setattr(level_work, "_FEWEST_STATES", (1, 3, 9)[seed % 3])
        patch.setattr(level_work, "_CALLS_A_STATE", 10**9)
        patch.setattr(order, "_FEW_ORDERS", (6, 1)[seed % 4 == 0])
        patch.setattr(order, "_MOST_ORDERS", (1_000, 2)[seed % 8 == 0])
        # Searches are interrupted at many places; they go on later, or another engine does.
        patch.setattr(budget, "_WORK_BETWEEN_CHECKS", 0)
        patch.setattr(hybrid, "_MOST_TO_RESUME", 20)
        patch.setattr(level_work, "_STATES_IN_PYTHON", 0)
        patch.setattr(level_work, "_STATES_BEFORE_LIVENESS", 0)
        patch.setattr(compiled_search, "STATES_BEFORE_SYMMETRY", (3, 30)[seed % 7 == 0])
        patch.setattr(machine_code, "are_ready", lambda **kind: True)
        patch.setattr(SymmetricStore, "expand", expand_noted)
        patch.setattr(explore, "what_grows", lambda system: ())  # Stubbed for speed.
        if way == "dropping" or (way == "in parts" and seed % 2):
            used.add("dropping")
        yield used


def in_parts(drawn: RandomProtocol, searches: list[PlainSearch], shares: Shares) -> Findings:
    """Search a protocol in several parts, each of which resumes the one before."""
    # A search is saved after each level, so each part must have room for the largest level.
    room = 5 + max(max(Counter(search.depths.values()).values()) for search in searches)
    with TemporaryDirectory() as folder:
        for part in count():
            found = protocol_of(drawn).check(
                "auto", Budget(states=room + part, shares=shares), folder
            )
            assert not any("anew" in note for note in found.notes), found.notes
            if found.exhausted is not Resource.STATES:
                covered["resumed"] += part > 0
                break
    return found


def protocol_of(drawn: RandomProtocol) -> Protocol[Any]:
    environment = arguments_of(drawn.environment)
    never = drawn.promises["never"]
    sometimes = {name: never[name] for name in asked_as_sometimes(drawn)}
    promises = {
        **drawn.promises,
        "never": {name: it for name, it in never.items() if name not in sometimes},
        "sometimes": sometimes,
    }
    return Protocol(drawn.kinds, **promises, **drawn.faults, **environment, within=drawn.within)


def asked_as_sometimes(drawn: RandomProtocol) -> list[str]:
    """Return the ``never`` properties that the checker gets as ``sometimes``."""
    return [*drawn.promises["never"]][len(drawn.kinds[0].rules) % 2 :: 2]


def as_never(drawn: RandomProtocol, searches: list[PlainSearch], found: Findings) -> Findings:
    """Reverse the verdicts on ``sometimes``, after checking those that rest on the bounds."""
    names, results = asked_as_sometimes(drawn), []
    leaves_bounds = drawn.within is not None and any(
        not all(map(drawn.within, search.look(world)))
        for search in searches
        for world in search.depths
        if not search.failed(world)
    )
    is_bounded = drawn.within is not None or (drawn.environment and drawn.environment.is_joint)
    for result in found.results:
        verdict = result.verdict
        if result.name in names:
            covered[f"sometimes {verdict.value}"] += 1
            assert (verdict is Verdict.HOLDS) == (result.run is not None)
            assert verdict is not Verdict.VIOLATED or not leaves_bounds
            assert verdict is not Verdict.UNDETERMINED or is_bounded
            verdict = Verdict.VIOLATED if verdict is Verdict.HOLDS else Verdict.HOLDS
        results.append(replace(result, verdict=verdict))
    return replace(found, results=tuple(results))


def features(drawn: RandomProtocol, searches: list[PlainSearch]) -> Iterator[str]:
    """Yield the features that have played a part in the plain search of a protocol."""
    environment = drawn.environment or Environment()
    yield from ["compared", environment.network, *["lossy"] * environment.loses]
    if any(kind.has_objects for kind in drawn.kinds):
        yield "objects"
    if any("Note" in words for search in searches for words in search.messages_sent()):
        yield "objects in messages"
    if environment.forbidden:
        yield "history"
    if environment.allowed:
        yield "refines"
    if any(signatures(lie) for search in searches for lie in search.lies):
        yield "signatures and liars"
    sent = frozenset().union(*(search.messages_sent() for search in searches))
    if any(it.lies.keys() > lies_from(sent, it.lying, assembles=False).keys() for it in searches):
        yield "assembled lies"
    if any(any(it.lies.values()) for it in searches):
        yield "built certificates"
    if "may_lie" in drawn.faults and len(set(drawn.kinds)) > 1:
        yield "may_lie"
    events = (step[0] for it in searches for steps in it.steps.values() for step in steps)
    if any(event[1][0] == "cut" for event in events):
        yield "crashes while sending"
    for search in searches[-1:]:
        for one in (
            it for world in search.depths if not search.failed(world) for it in search.look(world)
        ):
            if len(one.numbers()) > 1:
                yield "dicts" if one.container.can_drop_order else "other containers"
            if one.has_objects and one.numbers():
                yield f"a filled {type(one.box).__name__}"


def has_other_lies(run: ToldRun, searches: list[PlainSearch]) -> bool:
    """Return whether a run has a lie that the plain search lacks, as random runs tell them."""
    lies = {
        literal(freeze(deepcopy(Actor.messages[lie]))) for search in searches for lie in search.lies
    }
    return any(step.liars and step.message not in lies for step in run.every)


def missed_with_numbers(
    drawn: RandomProtocol, searches: list[PlainSearch], found: Findings
) -> list[str]:
    """Return what is said to hold against invented numbers, but is violated in a plain search."""
    if "or with a number" not in found.scope.partition("only random runs")[0]:
        return []
    try:
        repeated = with_invented_numbers(drawn, searches)
    except TooManyStatesError:
        return []
    covered["invented numbers"] += bool(repeated)
    wanted = expected(drawn, repeated)
    holding = [result.name for result in found.results if result.verdict is Verdict.HOLDS]
    return [name for name in holding if wanted[name][0] != "holds"]


def difference(seed: int) -> str | None:
    """Describe how the checker's results on a random protocol differ from those of a plain search.

    Returns None if there is no difference, or if the protocol is too large for the plain search.
    """
    way = WAYS[seed % len(WAYS)]
    drawn = (draw_for_proof if way == "by splitting" else draw)(seed)
    try:
        searches = plain_searches(drawn)
    except TooManyStatesError:
        return None
    protocol, wanted, has = (
        protocol_of(drawn),
        expected(drawn, searches),
        {*features(drawn, searches)},
    )
    shares, engine = (
        eager_shares(way, seed),
        {"dropping": "fast", "by splitting": "auto"}.get(way, way),
    )
    with eager(way, seed) as used:
        found = (
            in_parts(drawn, searches, shares)
            if way == "in parts"
            else protocol.check(engine, Budget(shares=shares))
        )
    found = as_never(drawn, searches, found)
    states = sum(len(search.depths) for search in searches)
    is_joint = drawn.environment is not None and drawn.environment.is_joint
    # A dropped message takes no room in its channel, so the search can cover more runs.
    covers_more = (
        "dropping" in used
        and is_joint
        and any(search.is_full(world[-1]) for search in searches for world in search.depths)
    )
    is_whole = (
        way != "auto" or is_joint or drawn.promises["in_the_end"] or drawn.promises["leads_to"]
    )
    if found.is_proved:
        has.add("proved by splitting")
    elif (
        is_whole
        and way != "by splitting"
        and not covers_more
        and found.verdict is not Verdict.VIOLATED
    ):
        may_merge = (
            "dicts" in has
            or "dropping" in used
            or (
                drawn.faults["liars"] and any(kind.container.can_drop_order for kind in drawn.kinds)
            )
        )
        if found.states > states or (found.states < states and not may_merge):
            return f"{way}: {found.states} states were counted in place of {states}"
        has |= {"fewer states"} if found.states < states else set()
    covered.update(has | used - {"dropping"})
    if missed := missed_with_numbers(drawn, searches, found):
        return f"{way}: {', '.join(missed)} does not hold with invented numbers"
    for result in found.results:
        verdict, steps = wanted.pop(result.name, ("holds", set()))
        if result.run is not None:
            protocol.replay(result.run, result.name)
            if has_other_lies(result.run, searches):
                covered["violated by other lies"] += 1
                continue
            if covers_more and all(result.length <= length for length in steps):
                continue
        if result.verdict.value != verdict:
            return f"{way}: {result.name} is {result.verdict.value} in place of {verdict}"
        # With liars, the run need not be shortest: the search may end before it knows all lies.
        # Nor need that to an error, which is looked for only as long as other properties are.
        may_be_longer = drawn.faults["liars"] or result.name == "no error"
        if steps and (
            result.length < min(steps) or (result.length > min(steps) and not may_be_longer)
        ):
            return f"{way}: {result.name} is violated in {result.length} steps, not {min(steps)}"
    if found.verdict is Verdict.VIOLATED:
        wanted.pop("no error", None)  # The search may stop before it reaches an error.
    return f"{way}: nothing is said of {', '.join(wanted)}" if wanted else None


@pytest.mark.slow  # Runs a search.
@pytest.mark.parametrize("way", WAYS)
def test_verdicts_are_those_of_a_plain_search(way: str) -> None:
    seeds = SEEDS[WAYS.index(way) :: len(WAYS)]
    assert {seed: found for seed in seeds if (found := difference(seed))} == {}
