"""Translate PoQI's own protocol to Promela, for ``spin_and_tlc.py``.

The checker finds the transitions of each node first (:mod:`poqi_checker.engine.transition_table`).
In the Promela model, each node is a process whose state is a number.  That state determines which
messages the node has sent, and a transition is enabled once the messages that it needs were sent.
The model therefore has the same global states and transitions as the checker.
"""

from collections.abc import Hashable, Sequence
from dataclasses import dataclass

from poqi_checker.engine.transition_table import Automaton, Edge

_MOST_MESSAGES = 64
"""Maximum number of distinct messages, as each takes one bit of a machine word."""
_MOST_LOCALS = 2**16
"""Maximum number of local states per node, as a state is stored in an unsigned short."""


@dataclass(frozen=True)
class Model:
    """A model for Spin.

    Attributes:
        promela: the text of the model.
        tables: the text of the C file that the model includes.
    """

    promela: str
    tables: str


def model_of[State: Hashable, Event: Hashable, Message: Hashable, Shown: Hashable, Seen: Hashable](
    automata: Sequence[Automaton[State, Event, Message, Shown, Seen]],
    filled: Sequence[Sequence[Sequence[Edge]]],
) -> Model:
    """Return the model for Spin.

    Args:
        automata: the nodes.
        filled: the outgoing transitions, indexed by node and then by local state.

    Raises:
        ValueError: there are too many messages or states, or a node has several initial states.
    """
    most = max(len(edges) for process in filled for edges in process)
    rows: list[tuple[int, int]] = []
    needs: list[int] = []
    targets: list[int] = []
    sent: list[int] = []
    first_rows = []
    for automaton, process in zip(automata, filled, strict=True):
        first_rows.append(len(rows))
        for local, edges in enumerate(process):
            rows.append((len(needs), len(edges)))
            sent.append(automaton.sent_mask[local])
            needs += [edge.needs for edge in edges]
            targets += [edge.target for edge in edges]
        if len(process) > _MOST_LOCALS:
            raise ValueError(f"{len(process)} local states are more than a short holds")
    if max(sent, default=0) >> _MOST_MESSAGES:
        raise ValueError(f"the model takes {_MOST_MESSAGES} messages at most")
    # With a table in C, the model does not need a line of Promela for each transition.
    tables = "\n".join(
        (
            _array("int", "first_edge", [first for first, _ in rows]),
            _array("int", "edges", [count for _, count in rows]),
            _array("unsigned long", "sent", sent, "UL"),
            _array("unsigned long", "needs", needs, "UL"),
            _array("unsigned short", "target", targets),
        )
    )
    places = range(len(automata))
    available = " | ".join(f"sent[{first_rows[place]} + now.at{place}]" for place in places)
    lines = [
        "c_decl {",
        '\\#include "tables.h"',
        "}",
        *(f"unsigned at{place} : 16 = {_initial(automata[place])};" for place in places),
        "c_code {",
        "static int can_follow(int row, int edge)",
        "{",
        "    if (edge >= edges[row]) return 0;",
        f"    unsigned long available = {available};",
        "    return !(needs[first_edge[row] + edge] & ~available);",
        "}",
        "}",
    ]
    for place in places:
        row = f"{first_rows[place]} + now.at{place}"
        # Spin refuses an expression that begins with the name of a C function and a parenthesis,
        # because a function can have side effects.  So the name is in parentheses, too.
        lines += [f"active proctype node{place}() {{", "    do"]
        lines += [
            f"    :: d_step {{ c_expr {{ (can_follow)({row}, {edge}) }} -> "
            f"c_code {{ now.at{place} = target[first_edge[{row}] + {edge}]; }} }}"
            for edge in range(most)
        ]
        lines += ["    od", "}"]
    return Model("\n".join(lines) + "\n", tables)


def _initial[State: Hashable, Event: Hashable, Message: Hashable, Shown: Hashable, Seen: Hashable](
    automaton: Automaton[State, Event, Message, Shown, Seen],
) -> int:
    numbers = automaton.initial()
    if len(numbers) > 1:
        raise ValueError("the model takes one initial state a process")
    return numbers[0]


def _array(kind: str, name: str, values: Sequence[int], suffix: str = "") -> str:
    """Return the text of a C array."""
    listed = ", ".join(f"{value}{suffix}" for value in values)
    return f"static const {kind} {name}[] = {{ {listed} }};"
