"""TLC confirms a claimed deadlock if and only if a replay on the core does."""

import pytest

from poqi_traces.tla.validation import Validation, Verdict, validate
from tests.soaking import seed_range
from tests.spec.helpers import tlc
from tests.spec.helpers.cut_runs import draw_cut

pytestmark = [pytest.mark.slow, pytest.mark.skipif(bool(tlc.missing()), reason=tlc.missing())]

CUTS = [
    "hardened lossy: repetition after silence",
    "hardened lossy keeps: early message",
    "paper asynchronous: bound",
    "experiments lossy crash: stuck",
    "experiments lossy crash: faulty node",
    "experiments excerpt: timer",
    "paper excerpt: sample",
    "paper excerpt other_view=vote: stuck beside a duplicate",
]
"""What is drawn, and the only reason why the replay finds no deadlock at the cut, or ``stuck``."""


@pytest.mark.each_value
@pytest.mark.parametrize("seed", seed_range(ci=1, soak=10))
@pytest.mark.parametrize("cut", CUTS)
def test_tlc_and_the_replay_agree_on_a_cut_run(cut: str, seed: int) -> None:
    setting, ending = cut.split(": ")
    verdict = Verdict.CONFIRMED if ending.startswith("stuck") else Verdict.NOT_VIOLATED
    assert validate(draw_cut(seed, setting, ending), 500) == Validation(verdict, is_behaviour=True)
