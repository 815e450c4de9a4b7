"""A request as a command, which a trace names so that anybody can ask the same again."""

import shlex

from poqi.arguments.values import plain_value
from poqi.checking.requests import CheckRequest, SimulationRequest, select_given
from poqi_common.arguments import spell_flag
from poqi_core.properties import Property


def spell_command(request: CheckRequest | SimulationRequest) -> str:
    """Return the command that asks the same; empty if it would need a user's own property."""
    if any(isinstance(entry, Property) for entry in request.question.properties):
        return ""
    values = select_given(request.question)
    if isinstance(request, CheckRequest):
        words = ["poqi", "check"]
        values |= {"members": request.members, "stolen": request.stolen}
        values |= select_given(request.search)
    else:
        words = ["poqi", "simulate"]
        values |= select_given(request.series)
    for name, value in values.items():
        words += _spell_option(name, value)
    return shlex.join(words)


def spell_nodes(nodes: tuple[int | None, ...]) -> str:
    """Return a list of nodes or of members as a command takes it."""
    return ",".join("new" if node is None else str(node) for node in nodes) or "none"


def _spell_option(name: str, value: object) -> list[str]:
    flag = "--faulty" if name == "faults" else spell_flag(name)
    if value is None:
        return []
    if value is True:
        return [flag]
    if name == "max_seconds" and value == 0:
        return []  # Only Python takes a limit of no time.
    if not isinstance(value, tuple):
        return [f"{flag}={plain_value(value)}"]
    if name in ("properties", "readings"):
        return [f"{flag}={item}" for item in value]
    return [f"{flag}={spell_nodes(value)}"]
