"""Test whether nodes of the published protocol react to a proposal of another view.

They do with ``--reading other_view=vote``, and may after an edit.  The search by views cannot
follow that, and the liars of random runs then propose for views that the receiver is not in.
"""

from dataclasses import replace
from functools import lru_cache
from itertools import product

from poqi_checker.field_watch import unwatched
from poqi_checker.poqi_protocol.assumptions.added_messages import message_of
from poqi_checker.poqi_protocol.assumptions.tested_step import step
from poqi_checker.poqi_protocol.results.cache import until_edited
from poqi_core.config import Config
from poqi_core.messages.events import Received, Sample
from poqi_core.messages.message_content import MessageContent, with_value
from poqi_core.messages.message_types import LabelMessage, PrePrepare, view_of
from poqi_core.messages.prediction import Label
from poqi_core.node.state import initial
from poqi_traces.effects import has_effect


def proposal_for(config: Config, view: int, label: Label, sample: int) -> Received:
    """Return the event in which the primary of ``view`` proposes ``label`` for ``sample``."""
    primary, content = config.primary(view), MessageContent(PrePrepare, (label,))
    return Received(primary, message_of(content, primary, primary, view, config.named(sample)))


def move_to_view(config: Config, lie: Received, view: int) -> Received:
    """Return ``lie`` about ``view``.  What the primary has sent, the primary of ``view`` sends."""
    message, primary = lie.message, config.primary(view)
    assert isinstance(message, LabelMessage)
    moved = with_value(message, "view", message.view + view - view_of(message))
    is_primarys = getattr(message, "primary", None) == lie.sender
    return Received(primary if is_primarys else lie.sender, with_value(moved, "primary", primary))


@until_edited
@lru_cache
@unwatched()
def heeds_other_views(config: Config) -> bool:
    """Return whether a proposal of an earlier or a later view has an effect on a validator."""
    if config.uses_evidence:
        return False
    config, now = replace(config, keep_early=False), config.nodes
    others = (view for view in range(2 * now + 1) if view != now)
    try:
        state, _ = step(config, initial(config, config.primary(now + 1), now), Sample(0, 0))
        return any(
            has_effect(state, *step(config, state, proposal_for(config, view, label, 0)))
            for view, label in product(others, (0, 1))
        )
    except Exception:  # An edited rule has raised it.  A run with these proposals reports that.
        return True
