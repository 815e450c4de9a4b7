"""Let the shipped rules get what only edited ones do."""

from poqi_checker.poqi_protocol.search_by_views.conditions import obstacle_in_rules
from poqi_checker.safeguards import Safeguards


def with_safeguards(monkeypatch, **fields: bool) -> None:
    """Give every check just these safeguards, whatever its rules are."""
    monkeypatch.setattr(Safeguards, "of", lambda _: Safeguards(**fields))


def obstacle_to_views(config) -> str | None:
    """Return how the rules in memory keep views from being explored one at a time."""
    return obstacle_in_rules(config, Safeguards.of(config))
