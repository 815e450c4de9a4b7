"""The words on what is proved of the code name each part with the size of its proof."""

import pytest

from poqi_checker.poqi_protocol.conformance import explanation
from poqi_core import Config
from poqi_core.readings import HARDENED

ALL = "for all ballots, samples and labels, and any buffer"
RETRIES = "the retries from the buffer"
BATCH = "the outcome of a batch of up to 2 inputs at N=4"


@pytest.mark.parametrize(
    ("sizes", "proved", "tested"),
    [
        (
            (7, 7, 7),
            f"every step and outcome at N=7, {ALL}; {BATCH}",
            "how nodes decide several inputs together",
        ),
        (
            (7, 4, 5),
            f"every step at N=7, {ALL}; every outcome at N=5; {RETRIES} and {BATCH}",
            "how nodes handle messages that arrive early and compute the label from the votes",
        ),
        (
            (6, 6, None),
            f"every step at N=6, {ALL}",
            "how nodes handle messages, count quorums and compute the label from the votes",
        ),
    ],
)
def test_what_is_proved_at_a_smaller_size_is_only_tested(sizes, proved, tested, monkeypatch):
    for part, nodes in zip(("proved", "retry", "outcome"), sizes, strict=True):
        config = nodes and Config(nodes, 1, HARDENED)
        monkeypatch.setattr(explanation, f"{part}_config", lambda _, config=config: config)
    asked = Config(7, 1, HARDENED)
    assert explanation.proved_of_the_code(asked) == proved
    assert explanation.only_tested_of_the_code(asked) == (tested, 7)
