"""On drawn rules, the plain search reaches what a search of single states reaches."""

from collections import Counter
from itertools import product
from random import Random

import pytest

from poqi_core.runs.faults_and_networks import BYZANTINE, CRASH
from tests.checker.helpers.edit_trials import summarise
from tests.checker.helpers.plain_rounds import PlainRounds
from tests.checker.plain_search.table_rules import build_search, follow
from tests.checker.reductions.test_plain_search_in_rounds import check_claim, list_stuck
from tests.soaking import seed_range

pytestmark = pytest.mark.slow


def draw_table(random: Random, events: list[str]) -> str:
    """Return rules for two pairs of phases; only a step out of a pair decides, so records end."""
    rules = []
    for phase, event in product(range(4), events):
        after = random.choice((*range(phase - phase % 2, 4), 10))
        # In ``PlainRounds`` only the long timer can resend.
        if random.random() < 0.5 or (event, after) == ("short", phase):
            continue
        action = str(after)
        if random.random() < (0.15 if event in "xy" else 0.5):
            action += f" send {random.choice('ab')}"
        if after // 2 > phase // 2 and random.random() < 0.6:
            action += f" decide {random.randrange(2)}"
        is_early = event in "ab" and random.random() < 0.3
        rules.append(f"{phase} {event} -> {'early' if is_early else action}")
    return "; ".join(rules)


@pytest.mark.parametrize(
    ("fault", "pattern", "lies"),
    [(BYZANTINE, "AA?", "xy"), (CRASH, "A?", "")],
    ids=["lie", "crash"],
)
def test_drawn_tables_reach_the_records_of_single_states(fault, pattern, lies) -> None:
    met = Counter()
    for seed in seed_range(ci=40, soak=5_000):
        random = Random(seed)
        events = [one for one in ("sample", *"ab", "short", "long", *lies) if random.random() < 0.8]
        tables = draw_table(random, events), draw_table(random, events)
        with pytest.MonkeyPatch.context() as patch:
            case = follow(patch, pattern, *tables, fault=fault)
            single, search = PlainRounds(case, 1_500), build_search(case)
            if not single.complete:
                continue
            assert summarise(search, case) == (single.records, single.stuck, single.is_cut), tables
            met.update(cut=single.is_cut, uncut=not single.is_cut, stuck=bool(single.stuck))
            if not search.nodes.events.rules.doubled:  # A replay would deliver each copy.
                assert (check_claim(case), list_stuck(case)) == (single.records, single.stuck)
                met["replayed"] += 1
    assert all(met[name] for name in ("cut", "uncut", "stuck", "replayed")), met
