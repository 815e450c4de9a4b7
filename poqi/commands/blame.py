"""Say which nodes provably lied in a trace, and show the proof.

Examples:
  poqi check -n 5 -f 1 --property agreement --trace out.itf.json
  poqi blame out.itf.json

Every message is assumed to be signed by its sender.  If edited rules do what would count as a lie,
nobody is convicted.
Exit status: 0 done, 2 the file is not a recorded run.
"""

import argparse
import json

import poqi_traces
from poqi.checking.loading import departure, load
from poqi_common.core_edits import list_edit_fields
from poqi_common.errors import Exit
from poqi_common.progress import TaskProgress
from poqi_common.terminal import print_message
from poqi_common.words import joined
from poqi_core.messages.events import Received
from poqi_core.messages.message_types import Message
from poqi_core.misbehaviour import Conviction
from poqi_core.version import format_fields
from poqi_traces.blame import find_misfit
from poqi_traces.itf.legacy_steps import recorded_steps
from poqi_traces.text.names import in_own_names
from poqi_traces.text.steps import message_in_words
from poqi_traces.text.words import node_names


def configure(parser: argparse.ArgumentParser) -> None:
    """Declare the options."""
    parser.add_argument("file", metavar="FILE", help="trace file, or - for standard input")
    parser.add_argument("--json", action="store_true", help="print one JSON object")


def run(arguments: argparse.Namespace) -> int:
    """Print which nodes provably lied, and the messages that prove it."""
    name: str = arguments.file
    trace = load(name)
    with TaskProgress("looking for proofs"):
        accusations = poqi_traces.blame(trace)
    if arguments.json:
        print(_as_json(name, trace, accusations))
    else:
        print_message(_as_text(trace, accusations))
    return Exit.OK


def _as_json(
    name: str, trace: poqi_traces.Trace, accusations: tuple[poqi_traces.Accusation, ...]
) -> str:
    document = {
        **format_fields(1, "schema"),
        "file": name,
        "property": None if trace.breach is None else trace.breach.property,
        "departure": departure(trace),
        **list_edit_fields(trace.edited_rules),
        "fits_rules": find_misfit(recorded_steps(trace)) is None,
        "faulty": list(trace.byzantine),
        "accused": sorted({accusation.node for accusation in accusations}),
        "proofs": [
            {
                "node": accusation.node,
                "misbehaviour": accusation.misbehaviour.name,
                "description": accusation.misbehaviour.description,
                "readings": accusation.misbehaviour.where,
                "messages": [
                    {"step": step, "message": _describe(trace, message, accusation.node)}
                    for step, message in accusation.proof
                ],
            }
            for accusation in accusations
        ],
        "unproved": [
            {"node": node, "reason": reason} for node, reason in poqi_traces.unproved(trace).items()
        ],
    }
    return json.dumps(document, indent=1)


def _as_text(trace: poqi_traces.Trace, accusations: tuple[poqi_traces.Accusation, ...]) -> str:
    nodes = sorted({accusation.node for accusation in accusations})
    lines = [_summary(trace, nodes)]
    executed = recorded_steps(trace)
    if executed.caveat:
        lines.append(executed.caveat)
    if (misfit := find_misfit(executed)) is not None:
        lines.append(_explain_misfit(trace, misfit))
    for node in nodes:
        lines.append("")
        for accusation in accusations:
            if accusation.node != node:
                continue
            found = accusation.misbehaviour
            lines.append(f"node {node} {found.description} ({found.name})")
            lines += (
                f"  step {step:>3}  {_describe(trace, message, node)}"
                f"{_recipient(trace, step, node)}"
                for step, message in accusation.proof
            )
    excuses = [*poqi_traces.unproved(trace).values()]
    lines += ["", *excuses] if nodes and excuses else excuses
    if nodes:
        lines += ["", "It is proof only if every message is signed, which the paper leaves open."]
        if trace.edited_rules:
            lines.append(
                f"It also assumes that no honest node of {trace.profile_name} does the same.  This "
                "trace shows none that does; check --property blame-soundness to try other runs."
            )
    elif misfit is not None:
        lines.append("To judge these rules, adapt poqi_core/misbehaviour.py to their roles.")
    elif trace.run.excerpt is not None and trace.run.start_sample and trace.byzantine:
        lines.append("The trace lacks the evaluation's earlier messages, which may prove a lie.")
    elif trace.breach is not None:
        lines.append("So the protocol is at fault.")
    if trace.origin.scope and not nodes:
        lines += ["", f"Scope: {trace.origin.scope.removeprefix('Scope: ')}"]
    return "\n".join(lines)


def _explain_misfit(trace: poqi_traces.Trace, misfit: Conviction) -> str:
    node, misbehaviour, messages = misfit
    proof = joined([f'"{_describe(trace, message, node)}"' for message in messages])
    return (
        f"This command does not fit the rules of {trace.profile_name}.  Node {node} ran them, but "
        f"would be accused ({misbehaviour.name}) of {proof}."
    )


def _describe(trace: poqi_traces.Trace, message: Message, author: int) -> str:
    return in_own_names(message_in_words(message, author), trace.run)


def _recipient(trace: poqi_traces.Trace, step: int, author: int) -> str:
    """Return a suffix such as " -> node 2" if ``author`` sent this step's message; otherwise ""."""
    node, event, _ = trace.run.deliveries[step - 1]
    sent = isinstance(event, Received) and event.sender == author
    return f" -> node {node}" if sent else ""


def _summary(trace: poqi_traces.Trace, nodes: list[int]) -> str:
    """Return a line that says which nodes provably lied."""
    event = "this run" if trace.breach is None else f"this violation of {trace.breach.property}"
    return f"{event} convicts {node_names(nodes) if nodes else 'nobody'}"
