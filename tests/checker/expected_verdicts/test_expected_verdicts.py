"""Regression tests of the verdicts of ``poqi check``.

``POQI_REWRITE_MATRIX=1`` writes the current verdicts; review the diff before you commit it.
"""

import json
import os
import shlex
from collections import Counter
from collections.abc import Mapping
from pathlib import Path

import pytest

from poqi.main import main
from poqi_core.readings import PROFILES
from tests.soaking import scaled

type Found = Mapping[str, str]
"""Property name -> verdict of ``poqi check``."""

EXPECTED = Path(__file__).with_name("expected.txt")
EXPECTED_LONG = Path(__file__).with_name("expected_long.txt")


def verdicts_in(file: Path) -> Mapping[str, Found]:
    """Return the expected verdicts in ``file``, by command."""
    blocks: dict[str, dict[str, str]] = {}
    for line in file.read_text(encoding="utf-8").splitlines():
        if line.startswith("poqi check"):
            found = blocks.setdefault(line, {})
        elif line.startswith("  "):
            name, verdict = line.split(maxsplit=1)
            found[name] = verdict
    return blocks


LARGER = list(verdicts_in(EXPECTED_LONG))


def rewritten(text: str, command: str, expected: Found, found: Found) -> str:
    """Return the text of a file with the expected verdicts replaced by the current ones."""
    before, after = (
        "\n".join([command, *(f"  {name:<20} {verdict}" for name, verdict in every.items()), ""])
        for every in (expected, found)
    )
    assert before in text
    return text.replace(before, after)


def check(file: Path, command: str, capsys: pytest.CaptureFixture[str]) -> None:
    expected = verdicts_in(file)[command]
    properties = [word for name in expected for word in ("--property", name)]
    main([*shlex.split(command)[1:], *properties, "--workers", "1", "--json"])
    found = {}
    for result in json.loads(capsys.readouterr().out)["results"]:
        steps = result["steps"]
        length = f" in {steps} step{'s' if steps > 1 else ''}" if steps else ""
        found[result["property"]] = (
            result["verdict"] + length + (" vacuously" if result["vacuous"] is True else "")
        )
    if os.environ.get("POQI_REWRITE_MATRIX"):
        text = rewritten(file.read_text(encoding="utf-8"), command, expected, found)
        file.write_text(text, encoding="utf-8")
    assert found == expected


@pytest.mark.slow  # Runs a search.
@pytest.mark.parametrize("command", verdicts_in(EXPECTED))
def test_no_verdict_has_changed(command: str, capsys: pytest.CaptureFixture[str]) -> None:
    check(EXPECTED, command, capsys)


@pytest.mark.slow  # Runs a search.
@pytest.mark.parametrize("command", scaled(ci=LARGER[:1], soak=LARGER))
def test_no_verdict_of_a_larger_question_has_changed(
    command: str, capsys: pytest.CaptureFixture[str]
) -> None:
    check(EXPECTED_LONG, command, capsys)


def test_some_verdicts_break_and_some_hold_in_every_profile_and_network() -> None:
    """In every profile and network, some properties hold and others are violated.

    So a checker that always gives the same answer fails these tests.  The profile ``hardened``
    is an exception: in lock-step rounds, all its properties may hold.
    """
    verdicts: Counter[tuple[str, str, str]] = Counter()
    undetermined = []
    for command, found in verdicts_in(EXPECTED).items():
        words = command.split()
        profile = words[words.index("--profile") + 1] if "--profile" in words else "paper"
        network = words[words.index("--network") + 1] if "--network" in words else "rounds"
        for name, verdict in found.items():
            verdicts[profile, network, verdict.split()[0]] += 1
            if verdict == "undetermined":
                undetermined.append((command, name))
    for profile in PROFILES:
        networks = ("rounds",) if profile == "synchronous" else ("asynchronous", "rounds")
        for network in networks:
            assert verdicts[profile, network, "holds"], (profile, network)
            if (profile, network) != ("hardened", "rounds"):
                assert verdicts[profile, network, "violated"], (profile, network)
    # Termination is undetermined where a run exceeds the bound on views or ballots.
    assert len(undetermined) == 3
    assert all("--views 2" in command or "hardened" in command for command, _ in undetermined)
    assert all(name == "termination" for _, name in undetermined)
