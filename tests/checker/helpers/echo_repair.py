"""A small repair with two new message types, as a researcher would write it.

The primary of a conflict view announces a label, each node echoes that once, and a quorum of echoes
decides.  A node that has committed a label echoes no other.
"""

from pathlib import Path

from tests.changed_cores import copy_with, edit_file

ECHO = "Echo(node.id, own, node.state.view)"
"""The message that edits of the repair send."""

FUNCTIONS = "on_ruling", "on_echo", "_handle_message", "propose_if_primary", "_commit"
"""The functions to which the repair adds something."""

_TYPE = """\
@dataclass(frozen=True, slots=True)
class {}:
    {}: int
    label: Label
    view: int
    sample: int = field(default=UNNAMED, repr=False, metadata=OPTIONAL)


"""
_DISPATCH = """\
    if _is_conflict_view(node) != isinstance(message, Ruling | Echo):
        return Reason.NOT_BINDING
    match message:
        case Ruling():
            return on_ruling(node, message.label)
        case Echo():
            return on_echo(node, message.node, message.label)
"""
_ANNOUNCE = """\
    if _is_conflict_view(node):
        label = label if node.state.locked is None else node.state.locked
        node.send(Ruling(node.id, label, node.state.view))
        on_ruling(node, label)
        return
"""
_RULES = """\
def _is_conflict_view(node):
    return node.state.view - node.state.opened >= node.config.conflict_after


def on_ruling(node, label):
    if node.log.heard:
        return Reason.DUPLICATE
    if node.state.locked not in (None, label):
        return Reason.OTHER_LABEL
    node.applies(Clause.CONFLICT)
    node.log = node.log._replace(heard=True)
    node.send(Echo(node.id, label, node.state.view))
    on_echo(node, node.id, label)
    return None


def on_echo(node, sender, label):
    if any(is_in_mask(tally.senders, sender) for tally in node.log.echoes):
        return Reason.DUPLICATE
    node.applies(Clause.COMMIT_LOG)
    node.log = node.log._replace(echoes=count(node.log.echoes, sender, label, label))
    if senders(node.log.echoes, label, label).bit_count() >= node.config.quorum:
        _decide(node, label)
    return None


"""
_LOCK = "    node.state = node.state._replace(locked=prepared.final_label)\n"


def _before(anchor: str, text: str, new: str) -> tuple[str, str, str]:
    return anchor, text, new + text


def copy_with_repair(folder: Path) -> None:
    """Put a repaired copy of ``poqi_core`` into ``folder``."""
    types = _TYPE.format("Ruling", "primary") + _TYPE.format("Echo", "node")
    copy_with(
        folder,
        "messages/message_types.py",
        _before("class Decision", "EvidenceMessage: TypeAlias", types),
        ("LabelMessage: TypeAlias", "| Decision", "| Decision | Ruling | Echo"),
    )
    edit_file(
        folder,
        "node/state.py",
        _before("class ViewLog", "\n\nclass Conflict(", "    echoes: tuple[Tally, ...] = ()\n"),
        _before("class NodeState", "\n\nEMPTY_LOG = ", "    locked: Label | None = None\n"),
    )
    edit_file(
        folder,
        "protocols/published.py",
        _before("import", "    Decision,\n", "    Echo,\n    Ruling,\n"),
        ("def _reason_to_ignore", "| Decision():", "| Decision() | Ruling():"),
        ("def _handle_message", "    match message:\n", _DISPATCH),
        _before("def propose_if_primary", "    _remember_proposal(", _ANNOUNCE),
        ("def _reject_if_outvoted", "_declare_conflict(node)", "pass"),
        _before("def _commit(", "    node.log = ", _LOCK),
        _before("# III.3", "def _declare_conflict(", _RULES),
    )
