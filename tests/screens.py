"""What a reader sees of a command's output in a terminal of 24 rows and 80 columns."""

import re

_COLUMNS, _ROWS = 80, 23  # The next prompt takes a row.

_VERDICT = r"^[a-z-]+  +(?:holds|violated|vacuous|undetermined|not checked)\b"

_ANSWERS = (
    (r"compare --paper", [r"^ +published +repaired", r"^agreement  ", r"^total order  "]),
    (r"compare", [r"^property +unchanged +yours", r"^\d+ verdicts? changed"]),
    (r"check .*--coverage", [_VERDICT, r"^Rules that no random run has reached"]),
    (r"check", [_VERDICT]),
    (r"certify .*--witness", [r"^paper: \w+$", r"^hardened: \w+$"]),
    (r"certify", [r"^% of samples +certified", r"^PoQI, hardened"]),
    (r"experiment .*--costs", [r"^method +accuracy", r"^method +messages"]),
    (r"experiment", [r"^method +accuracy", r"^  \S.* \d+\.\d\d–\d+\.\d\d"]),
    (r"robustness", [r"^right labels in %", r"^nobody lies", r"^If one of your"]),
    (r"evaluate .*--explain", [r"^Sample \d+ "]),
    (r"evaluate", [r"^accuracy in %(?! of each)", r"PoQI is ahead on"]),
    (r"show .*--step", [r"^after step \d+ of"]),
    (r"show .*--node", [r"^messages that node \d+ never took"]),  # The end of a long listing.
    (r"show .*--svg", [r"; drawn in"]),
    (r"show", [r"^[a-z-]+ is violated after"]),
    (r"trace", [r"^\S+\.itf\.json\b"]),
)
"""The start of a command -> the lines of its answer; of several that match, the last counts."""


def assert_answer_is_on_screen(command: str, printed: str) -> None:
    """Check that the answer of ``command``, which follows the word ``poqi``, is still visible."""
    patterns = next(lines for start, lines in _ANSWERS if re.match(start, command))
    rows = [
        line[at : at + _COLUMNS]
        for line in printed.splitlines()
        for at in range(0, len(line) or 1, _COLUMNS)
    ]
    screen = "\n".join(rows[-_ROWS:])
    # The verdicts of a check are one table, and none of them may be lost.
    if _VERDICT in patterns:
        patterns = [*patterns, *map(re.escape, re.findall(_VERDICT, printed, re.M))]
    lost = [pattern for pattern in patterns if not re.search(pattern, screen, re.M)]
    assert not lost, f"poqi {command} loses {lost}; the screen shows:\n{screen}"
