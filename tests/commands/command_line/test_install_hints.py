"""The hint at a missing extra is a command that works without a clone."""

import shlex
import sys
import tomllib
from pathlib import Path

import pytest
from packaging.requirements import Requirement

from poqi_common.errors import install_hint
from poqi_common.terminal import wrapped

PROJECT = tomllib.loads((Path(__file__).parents[3] / "pyproject.toml").read_text())["project"]
EXTRAS = PROJECT["optional-dependencies"]


@pytest.mark.parametrize("platform", ["linux", "win32"])
@pytest.mark.parametrize("extra", sorted(EXTRAS.keys() - {"dev", "prove"}))
def test_a_hint_installs_the_requirements_of_its_extra(extra, platform, monkeypatch) -> None:
    needed = [
        f"{one.name}{one.specifier}"
        for one in map(Requirement, EXTRAS[extra])
        if one.marker is None or one.marker.evaluate({"sys_platform": platform})
    ]
    with monkeypatch.context() as patch:
        patch.setattr(sys, "platform", platform)
        hint = install_hint(extra)
    words = shlex.shlex(hint.removeprefix("run: "), posix=True, punctuation_chars=True)
    assert [*words] == ["pip", "install", *needed]


def test_a_narrow_terminal_keeps_the_command_on_one_line() -> None:
    hint = install_hint("cluster")
    sentence, command = wrapped(f"this needs msgspec; {hint}", 40)
    assert f"{sentence} {command.strip()}" == f"this needs msgspec; {hint}"
    assert wrapped(command, 40) == [command]
