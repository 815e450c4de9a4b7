"""Two edits of the published protocol whose flaws no random test of a premise meets."""

from pathlib import Path

from tests.changed_cores import copy_with, edit_file

PUBLISHED = "protocols/published.py"

_LACKS_ONE_COMMIT = """def _lacks_one_commit(config: Config, state: NodeState) -> bool:
    have = [senders(state.log.commits, own, own).bit_count() for own in state.log.committed]
    return have == [config.quorum - 1] and _is_last_view(config, state)


def _is_last_view(config: Config, state: NodeState) -> bool:
    return state.view + 1 == state.opened + config.conflict_after


"""


def copy_with_announcements(folder: Path) -> None:
    """In the last view, a node that lacks one commit obeys any validator's decision."""
    refusal, helper = "        case Decision() if not obeys:\n", "def _named_sample("
    accepts = "        case Decision() if _lacks_one_commit(config, state) and (\n"
    accepts += "            message.primary != config.primary(message.view)\n        ):\n"
    announces = "not node.is_primary and _is_last_view(node.config, state)"
    copy_with(
        folder,
        PUBLISHED,
        (refusal, refusal, f"{accepts}            pass\n{refusal}"),
        (helper, helper, _LACKS_ONE_COMMIT + helper),
        ("def _decide(", 'node.is_primary and readings.decide == "obey"', announces),
    )


def copy_with_borrowed_labels(folder: Path) -> None:
    """A node whose model is silent for a whole view takes the label of each later primary."""
    own = "    own = node.prediction\n"
    borrows = "    if node.state.prediction is None and node.state.view > node.state.opened:\n"
    borrows += "        node.log = node.log._replace(borrowed=message.label)\n"
    copy_with(folder, PUBLISHED, ("def on_preprepare", own, borrows + own))
    field = "    heard: bool"
    edit_file(
        folder, "node/state.py", (field, field, f"    borrowed: Label | None = None\n{field}")
    )
    either = "return self.log.borrowed if prediction is None else prediction\n"
    edit_file(folder, "node/node_in_step.py", ("def prediction", "return prediction\n", either))
