"""An edit that drops a check of the author gets a verdict, since liars also use nobody's name."""

import pytest

import poqi
import poqi_traces
from poqi_core.node import message_validity
from poqi_core.protocols import published
from poqi_traces.itf.file import from_text
from tests.checker.helpers.edited_functions import edit

pytestmark = pytest.mark.slow

OF_PRIMARY = "if message.primary != config.primary(message.view):"
OF_SENDER = "author(message) != sender"


def check_unanimity():
    return poqi.check(4, 1, "unanimity", network="rounds", predictions="?AAA", views=1, workers=1)


def test_unanimity_holds_without_the_check_of_the_primary(monkeypatch) -> None:
    edit(monkeypatch, published, "_reason_to_ignore", OF_PRIMARY, "if False:")
    assert check_unanimity().verdicts["unanimity"] == "holds"


@pytest.mark.parametrize("form", ["Commit", "Prepare"])
def test_a_violation_that_needs_a_name_of_no_node_is_found_and_shown(form, monkeypatch) -> None:
    obeys = (
        f"    if isinstance(message, {form}) and author(message) >= node.config.nodes:\n"
        "        return _decide(node, 1)\n"
    )
    monkeypatch.setattr(published, "author", message_validity.author, raising=False)
    edit(monkeypatch, published, "on_message", '"""\n', f'"""\n{obeys}')
    edit(monkeypatch, message_validity, "reason_to_ignore", OF_SENDER, f"4 > {OF_SENDER}")
    trace = from_text(poqi_traces.write(check_unanimity().counterexamples["unanimity"].trace))
    assert len(poqi_traces.replay(trace)) == trace.steps
    for tell in poqi_traces.show, poqi_traces.html, poqi_traces.svg:
        assert "unanimity" in tell(trace)
