"""The largest numbers that a question takes, and the warning that it leaves out termination."""

from argparse import ArgumentTypeError

import pytest

from poqi.arguments.values import check_integer
from poqi.main import main
from poqi.options.common import whole_number_from
from poqi_checker.instance import QuestionError
from poqi_checker.question import Question
from poqi_common.errors import CommandError


def test_the_largest_number_is_taken_and_the_next_is_refused() -> None:
    assert whole_number_from(1, 1000)("1000") == check_integer("seeds", 1000, 1, 1000) == 1000
    with pytest.raises(ArgumentTypeError, match="at most 1,000, not 1001"):
        whole_number_from(1, 1000)("1001")
    with pytest.raises(CommandError, match="at most 1,000, not 1001"):
        check_integer("seeds", 1001, 1, 1000)


def test_liars_have_at_most_100_000_labels() -> None:
    assert (
        Question(4, 1, adversary_labels=100_000, network="asynchronous", samples=1).adversary_labels
        == 100_000
    )
    for drawn in False, True:
        with pytest.raises(QuestionError, match="at most 100,000"):
            Question(4, 1, adversary_labels=100_001, network="asynchronous", drawn=drawn)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("options", "advice"),
    [
        ("-n 3 -f 0", "-f 1 --fault none"),
        ("-n 2 -f 0", "-f 1 --fault none with at least three nodes"),
        ("-n 1 -f 0", ""),
        ("-n 3 -f 0 --reading quorum=majority", ""),
        ("-n 3 -f 1 --fault none", ""),
    ],
)
def test_a_quorum_of_one_node_is_pointed_out(options, advice, capsys) -> None:
    assert main(["check", *options.split(), "--property", "validity", "--views", "1"]) == 0
    printed = capsys.readouterr().err
    assert ("single node" in printed, printed.partition(" use ")[2].strip()) == (
        bool(advice),
        advice,
    )
