"""What to write instead, if the induction of :mod:`.any_sample` cannot follow the rules."""

from collections.abc import Iterable

from poqi_checker.poqi_protocol.results.verdicts import Status
from poqi_checker.poqi_protocol.stand_ins.scan import UnsupportedError
from poqi_common.arguments import spell_argument
from poqi_common.edited_lines import name_file

_BOTH_WAYS = "a comparison of rewards goes both ways here, and so does config.is_last"

_ADVICE = {
    Status.OUT_OF_STEP: (
        "let a timer end each sample when view - opened reaches the same multiple of N at all "
        f"nodes, and let all decide alike before ({_BOTH_WAYS})"
    ),
    Status.KEEPS_STATE: (
        "let waiting_for reset that field to the value that initial gives it, whichever sample "
        "follows, as only the rewards may outlast a sample"
    ),
    Status.LOOKS_AHEAD: "a node may name only its current sample, and no later view than its own",
    Status.HEEDS_OTHERS: (
        "ignore such an event first, by its sender, its view and its sample alone"
    ),
    Status.ACTS_EARLY: (
        "until it has stored its prediction, a node may only count or ignore a message"
    ),
    Status.USES_WHOLE_STATE: "read its fields by their names, and change it with _replace",
    Status.RULE_RAISES: f"raise nothing for any value of a reward or a sample, as {_BOTH_WAYS}",
    Status.FIELD_DECIDES_STEP: "let such an event always change another field too, such as the log",
    Status.SPURIOUS: f"let the property hold for either result, as {_BOTH_WAYS}",
    Status.MAY_NOT_END: f"let each sample end for either result, as {_BOTH_WAYS}",
}

_MOST_LINES = 3


def with_advice(error: UnsupportedError) -> UnsupportedError:
    """Return ``error``, with the usual advice for its status if it has none of its own."""
    if error.status is Status.EDITS_RUNS:
        error.advice = f"undo that edit, or check with {spell_argument('samples')} instead"
    error.advice = error.advice or _ADVICE.get(error.status, "")
    return error


def name_lines(lines: Iterable[tuple[str, int]]) -> str:
    """Name the last few of these pairs of a file and a line."""
    return " or ".join(f"{name_file(file)}, line {line}" for file, line in [*lines][-_MOST_LINES:])
