"""A model of nodes that do their duties, in a network that has become timely.

The model has any number of nodes.  Its state is the :class:`.StateSummary` of each honest node, the
time, the timers, and the messages on their way.  Two things can happen:

- a *move*: an honest node handles an event, and its summary changes in any way that the duties
  allow.  Nothing else is assumed of the node.  A liar's message can be anything;
- a *tick*: time passes, but not beyond the latest arrival of a message or the end of a timer.

The network is timely from time 0 on, the global stabilization time (GST).  Older messages may
arrive at any time or never, and older timers may expire early.  The model follows only the messages
about one ballot of one sample, :data:`BALLOT` and :data:`SAMPLE`, which are arbitrary; all others
may be lost.
"""

from collections.abc import Callable, Iterator, Mapping
from functools import partial

import z3

from poqi_checker.poqi_protocol.conformance import duties
from poqi_checker.poqi_protocol.conformance.duties import (
    CHANGE,
    COMMIT,
    NO_MESSAGE,
    PREDICTION,
    PREPARE,
    PROOF,
    PROPOSAL,
)
from poqi_checker.poqi_protocol.proofs.duty_formulas import (
    DutyFormulas,
    Function,
    Node,
    Summary,
    each_honest,
    each_node,
    honest,
)

SAMPLE, BALLOT = z3.Ints("followed_sample followed_ballot")
PROOFS = z3.Int("proofs")
"""How many proofs a node keeps."""
DELAY, COLLECTION = z3.Reals("delay collection")
"""The longest delay of a message, and the longest collection."""
SHORTEST_TIMEOUT, TIMEOUT = z3.Reals("shortest_timeout timeout")
"""The shortest and the longest timeout."""
LENGTHS = z3.And(
    DELAY > 0,
    COLLECTION > 2 * DELAY,
    SHORTEST_TIMEOUT > COLLECTION + 5 * DELAY,
    TIMEOUT >= SHORTEST_TIMEOUT,
)
"""What ``poqi_core/step.py`` asks of a caller's timers."""

leader = z3.Function("leader", z3.IntSort(), z3.IntSort(), Node)
LEADER = leader(SAMPLE, BALLOT)

in_focus = z3.Function("in_focus", Node, z3.BoolSort())
_INT = z3.IntSort()
_BOOL = z3.BoolSort()
_REAL = z3.RealSort()
_OF_SUMMARY = {
    **dict.fromkeys(("sample", "ballot", "evidence", "lock"), _INT),
    **dict.fromkeys(("has_input", "begun", "prepared", "committed"), _BOOL),
}
_OF_KNOWN = {
    **dict.fromkeys(("ballot", "lock", "answered_sample", "answered_ballot"), _INT),
    **dict.fromkeys(("prediction", "prepare", "commit"), _BOOL),
}
KINDS = {
    "prediction": PREDICTION,
    "proposal": PROPOSAL,
    "prepare": PREPARE,
    "commit": COMMIT,
    "change": CHANGE,
    "proof": PROOF,
}
"""The kinds of messages, by the names that they have in a :class:`State`."""
BUFFERED = "prediction", "proposal", "prepare", "commit"
"""The kinds of messages that can come too early for a node in the same sample."""


class State:
    """A state of the model: functions of no, one or two nodes, as attributes.

    ``state.ballot(n)`` and the like are the fields of n's summary, and ``state.known_ballot(n, m)``
    and the like are what n holds of m.  ``age(n)`` is that of n's proof of the followed sample, and
    ``decided_since(n)`` counts n's decisions after that sample.

    ``started(n)`` is when n's timers began; it is negative if that was before time 0.
    ``closed(n)`` says that its collection has ended since.  ``rests(n)`` says that n is between two
    calls of ``step``.

    For each kind of message, ``sent_prepare(m, n)`` and the like say that m has sent n the followed
    message since time 0, first at the time ``at_prepare(m, n)``.  It may then have ``arrived``, be
    ``kept`` in the buffer, and have been ``tried`` in n's present state.

    ``opened()`` says that an honest node has begun the followed ballot, first at ``opened_at()``.
    ``was_there(n)`` says that n had entered it by then.
    ``report(n)`` is the ballot of the lock with which n has entered the followed ballot.
    """

    def __init__(self, functions: Mapping[str, Function]) -> None:
        self._functions = functions

    def __getattr__(self, name: str) -> Function:
        return self._functions[name]

    def __getitem__(self, name: str) -> Function:
        return self._functions[name]

    def changed(self, functions: Mapping[str, Function]) -> State:
        """Return this state with other values for some functions."""
        return State({**self._functions, **functions})

    def summary(self, node: z3.ExprRef) -> Summary:
        """Return the :class:`.StateSummary` of ``node``."""

        def known(peer: z3.ExprRef) -> Summary:
            return self.known(node, peer)

        fields = {name: self[name](node) for name in _OF_SUMMARY}
        leads = leader(fields["sample"], fields["ballot"])
        return {**fields, "node": node, "leader": leads, "own": known(node), "known": known}

    def known(self, node: z3.ExprRef, peer: z3.ExprRef) -> Summary:
        """Return what ``node`` holds of ``peer``, a :class:`.PeerKnowledge`."""
        return {"node": peer, **{name: self[f"known_{name}"](node, peer) for name in _OF_KNOWN}}


def any_state() -> State:
    """Return a state about which nothing is known."""
    sorts: dict[str, tuple[z3.SortRef, ...]] = {}
    sorts |= {name: (Node, sort) for name, sort in _OF_SUMMARY.items()}
    sorts |= {f"known_{name}": (Node, Node, sort) for name, sort in _OF_KNOWN.items()}
    sorts |= dict.fromkeys(("age", "decided_since", "report"), (Node, _INT))
    sorts |= {"started": (Node, _REAL), "closed": (Node, _BOOL), "rests": (Node, _BOOL)}
    sorts["was_there"] = Node, _BOOL
    sorts |= {"now": (_REAL,), "opened": (_BOOL,), "opened_at": (_REAL,)}
    for kind in KINDS:
        sorts[f"at_{kind}"] = Node, Node, _REAL
        for fact in "sent", "arrived", "kept", "tried":
            sorts[f"{fact}_{kind}"] = Node, Node, _BOOL
    return State({name: z3.Function(name, *sort) for name, sort in sorts.items()})


def any_message(name: str) -> dict[str, z3.ExprRef]:
    """Return any :class:`.MessageSummary`."""
    fields = {field: z3.Int(f"{name}_{field}") for field in ("kind", "sample", "ballot", "lock")}
    return {**fields, "evidence": z3.Int(f"{name}_evidence"), "is_valid": z3.Bool(f"{name}_valid")}


def is_followed(kind: str, message: Mapping[str, z3.ExprRef]) -> z3.BoolRef:
    """Return whether ``message`` is the one of that kind that the model follows."""
    is_about = z3.And(message["kind"] == KINDS[kind], message["sample"] == SAMPLE)
    if kind == "proof":
        return is_about
    if kind == "change":
        return z3.And(is_about, message["ballot"] >= BALLOT)
    return z3.And(is_about, message["ballot"] == (0 if kind == "prediction" else BALLOT))


class AnyMove:
    """Any move of an honest node from the state ``before``.

    Attributes:
        summary: the :class:`.duties.RuleMove`.
        after: the state after the move.
    """

    def __init__(self, before: State) -> None:
        self.before = before
        self.node, self.sender = z3.Consts("actor sender", Node)
        self.got = any_message("got")
        names = "is_input", "is_time_out", "is_collection", "waits", "restarts", "decides"
        self.flags = {name: z3.Bool(name) for name in (*names, "has_proof")}
        self._has_effect, self._is_retry = z3.Bools("has_effect is_retry")
        self._gets = {kind: z3.Function(f"gets_{kind}", Node, _BOOL) for kind in KINDS}
        self._moved = before.changed(self._new_summary())
        self.after = self._moved.changed({**self._new_history(), **self._new_messages()})
        sample = before.sample(self.node)
        ballot = before.ballot(self.node)
        self.summary = {
            **self.flags,
            "old": before.summary(self.node),
            "new": self._moved.summary(self.node),
            "sender": self.sender,
            "got": self.got,
            "leads_next": leader(sample, ballot + 1) == self.node,
        }

    def _at_actor(self, name: str, value: z3.ExprRef) -> Function:
        return lambda node: z3.If(node == self.node, value, self.before[name](node))

    def _new_summary(self) -> dict[str, Function]:
        """Let the node's summary be anything, unless the event has no effect."""

        def of_pair(name: str, sort: z3.SortRef) -> Function:
            new = z3.Function(f"new_{name}", Node, sort)
            old = self.before[name]
            return lambda node, peer: z3.If(self._changes(node), new(peer), old(node, peer))

        def of_node(name: str, sort: z3.SortRef) -> Function:
            new = z3.Const(f"new_{name}", sort)
            old = self.before[name]
            return lambda node: z3.If(self._changes(node), new, old(node))

        functions = {name: of_node(name, sort) for name, sort in _OF_SUMMARY.items()}
        for name, sort in _OF_KNOWN.items():
            functions[f"known_{name}"] = of_pair(f"known_{name}", sort)
        return {**functions, "age": of_node("age", _INT)}

    def _changes(self, node: z3.ExprRef) -> z3.BoolRef:
        return z3.And(node == self.node, self._has_effect)

    def _new_history(self) -> dict[str, Function]:
        """Return the timers after the move, and what the model notes about it."""
        before = self.before
        moved = self._moved
        node = self.node
        flags = self.flags
        # A caller starts both timers anew when they change, and when the timeout has expired.
        restarts = z3.Or(flags["restarts"], flags["is_time_out"])
        closed = z3.And(z3.Not(restarts), z3.Or(before.closed(node), flags["is_collection"]))
        is_later = z3.And(flags["decides"], before.sample(node) > SAMPLE)
        # The first honest node whose timer runs in the followed ballot opens it.
        is_first = z3.And(moved.ballot(node) == BALLOT, moved.begun(node))
        report = z3.If(before.ballot(node) < BALLOT, moved.lock(node), before.report(node))
        values = {
            "started": z3.If(restarts, before.now(), before.started(node)),
            "closed": closed,
            "rests": z3.Bool("ends_step"),
            "decided_since": before.decided_since(node) + z3.If(is_later, 1, 0),
            "report": report,
        }
        return {
            **{name: self._at_actor(name, value) for name, value in values.items()},
            "was_there": lambda other: z3.If(
                before.opened(), before.was_there(other), moved.ballot(other) >= BALLOT
            ),
            "opened": lambda: z3.Or(before.opened(), is_first),
            "opened_at": lambda: z3.If(before.opened(), before.opened_at(), before.now()),
        }

    def is_due(self, kind: str) -> z3.BoolRef:
        """Return whether a message of that kind, if the move sends one, counts as followed."""
        if kind == "proof":
            return self.got["sample"] == SAMPLE
        ballot = self._moved.ballot(self.node)
        is_there = ballot >= BALLOT if kind == "change" else ballot == BALLOT
        stays = z3.And(self.before.sample(self.node) == SAMPLE, z3.Not(self.flags["decides"]))
        return z3.And(stays, is_there)

    def _is_this(self, kind: str, sender: z3.ExprRef, node: z3.ExprRef) -> z3.BoolRef:
        """Return whether the move is on the followed message of ``sender`` to ``node``."""
        return z3.And(node == self.node, sender == self.sender, is_followed(kind, self.got))

    def _new_messages(self) -> dict[str, Function]:
        functions: dict[str, Function] = {}
        for kind in KINDS:
            functions |= self._new_messages_of(kind)
        return functions

    def _new_messages_of(self, kind: str) -> dict[str, Function]:
        before = self.before
        was_sent = before[f"sent_{kind}"]
        kept = z3.Function(f"new_kept_{kind}", Node, _BOOL)

        def sent(sender: z3.ExprRef, node: z3.ExprRef) -> z3.BoolRef:
            gets = z3.And(node != self.node, self._gets[kind](node))
            sends = z3.And(sender == self.node, gets, self.is_due(kind))
            return z3.Or(was_sent(sender, node), sends)

        def at(sender: z3.ExprRef, node: z3.ExprRef) -> z3.ExprRef:
            return z3.If(was_sent(sender, node), before[f"at_{kind}"](sender, node), before.now())

        def arrived(sender: z3.ExprRef, node: z3.ExprRef) -> z3.BoolRef:
            is_new = z3.And(self._is_this(kind, sender, node), z3.Not(self._is_retry))
            was_there = before[f"arrived_{kind}"](sender, node)
            return z3.Or(was_there, z3.And(is_new, was_sent(sender, node)))

        def is_kept(sender: z3.ExprRef, node: z3.ExprRef) -> z3.BoolRef:
            return z3.If(node == self.node, kept(sender), before[f"kept_{kind}"](sender, node))

        def tried(sender: z3.ExprRef, node: z3.ExprRef) -> z3.BoolRef:
            waits = z3.And(self._is_this(kind, sender, node), self.flags["waits"])
            # Any effect may make a kept message due, so it has to be tried again.
            was_tried = before[f"tried_{kind}"](sender, node)
            return z3.And(z3.Not(self._changes(node)), z3.Or(was_tried, waits))

        facts = {"sent": sent, "at": at, "arrived": arrived, "kept": is_kept, "tried": tried}
        return {f"{fact}_{kind}": function for fact, function in facts.items()}

    def is_possible(self) -> Iterator[z3.BoolRef]:
        """Yield what the caller and the meaning of the summaries say about the move."""
        before = self.before
        node = self.node
        flags = self.flags
        yield honest(node)
        # A move has one event, and a node sends itself no message.
        has_message = self.got["kind"] != NO_MESSAGE
        is_timer = z3.Or(flags["is_time_out"], flags["is_collection"])
        yield z3.Implies(has_message, z3.Not(z3.Or(is_timer, flags["is_input"])))
        yield z3.Implies(has_message, self.sender != node)
        # For the followed sample, ``has_proof`` and ``age`` are two views of the same proofs.
        yield z3.Implies(
            self.got["sample"] == SAMPLE, flags["has_proof"] == (before.age(node) >= 0)
        )
        # Honest nodes agree on each batch, so they go through the same numbers of samples.
        yield z3.Implies(before.sample(node) < SAMPLE, self.after.sample(node) <= SAMPLE)
        # A new event waits until ``step`` has returned.
        yield z3.If(self._is_retry, has_message, before.rests(node))
        # Only a timer from before GST can expire early.
        started = before.started(node)
        now = before.now()
        is_old = started < 0
        yield z3.Implies(flags["is_time_out"], z3.Or(is_old, now >= started + SHORTEST_TIMEOUT))
        yield z3.Implies(flags["is_collection"], z3.Or(is_old, now > started + 2 * DELAY))

    def does_duties(self, formulas: DutyFormulas) -> Iterator[z3.BoolRef]:
        """Yield the duties, but for those about sent messages.  This is all that code must do."""
        before = self.before
        after = self.after
        node = self.node
        move = self.summary
        yield formulas.shown(duties.of_state, node=move["new"])
        yield formulas.shown(duties.of_move, move=move)
        proof = {
            "sample": SAMPLE,
            "old_age": before.age(node),
            "new_age": after.age(node),
            "most": PROOFS,
        }
        yield formulas.shown(duties.of_proof, move=move, proof=proof)

        def towards(other: z3.ExprRef) -> z3.BoolRef:
            gets = {f"gets_{kind}": self._gets[kind](other) for kind in KINDS}
            peer = {"old": before.known(node, other), "new": after.known(node, other), **gets}
            return z3.Implies(other != node, formulas.shown(duties.towards, move=move, peer=peer))

        yield each_node(towards, "peer")
        for kind in BUFFERED:
            yield each_honest(partial(self._buffers, formulas, kind))

    def _buffers(self, formulas: DutyFormulas, kind: str, sender: z3.ExprRef) -> z3.BoolRef:
        before = self.before
        after = self.after
        node = self.node
        waits = self.flags["waits"]
        is_this = self._is_this(kind, sender, node)
        # No node sends a message about a sample or ballot that it has not reached.
        is_ahead = z3.Or(before.sample(sender) > SAMPLE, before.ballot(sender) > BALLOT)
        # A node that decides may do with its buffer as it likes.
        is_open = z3.And(before.sample(node) == SAMPLE, after.sample(node) == SAMPLE)
        kept = {
            "arrives_early": z3.And(is_this, self.got["is_valid"], waits, z3.Not(self._is_retry)),
            "was_kept": before[f"kept_{kind}"](sender, node),
            "is_kept": after[f"kept_{kind}"](sender, node),
            "is_handled": z3.And(is_this, z3.Not(waits)),
            "is_superseded": is_ahead,
            "is_tried": after[f"tried_{kind}"](sender, node),
            "ends_step": after.rests(node),
        }
        return z3.Implies(is_open, formulas.shown(duties.of_buffer, kept=kept))


def can_pass(state: State, time: z3.ExprRef) -> Iterator[z3.BoolRef]:
    """Yield what must be true if the clock is to reach ``time`` before the next move."""
    # A longer tick is the same as several short ones.
    yield z3.And(time >= state.now(), time <= state.now() + DELAY)

    def has_no_event_due(node: z3.ExprRef) -> z3.BoolRef:
        started = z3.If(state.started(node) < 0, 0, state.started(node))
        collects = z3.Or(state.closed(node), time <= started + COLLECTION)
        timers = z3.And(time <= started + TIMEOUT, collects)
        return z3.And(state.rests(node), z3.Implies(state.has_input(node), timers))

    # Steps take no time, since their retries end, and no timer is overdue.
    yield each_honest(has_no_event_due)

    def is_in_time(sender: z3.ExprRef, node: z3.ExprRef) -> z3.BoolRef:
        return z3.And([arrives_by(state, kind, sender, node, time) for kind in KINDS])

    # No followed message is overdue.
    yield each_pair(is_in_time)


def arrives_by(
    state: State, kind: str, sender: z3.ExprRef, node: z3.ExprRef, time: z3.ExprRef
) -> z3.BoolRef:
    """Return whether a followed message, if it is on its way, may still be so at ``time``."""
    is_on_way = z3.And(
        state[f"sent_{kind}"](sender, node), z3.Not(state[f"arrived_{kind}"](sender, node))
    )
    return z3.Implies(is_on_way, time <= state[f"at_{kind}"](sender, node) + DELAY)


def each_pair(body: Callable[[z3.ExprRef, z3.ExprRef], z3.BoolRef]) -> z3.BoolRef:
    """Return the formula that ``body`` is true of all honest nodes n and m, which may be equal.

    z3 applies it only to pairs with a node in focus, since all pairs would be too many.
    """
    n, m = z3.Consts("n m", Node)
    # ``MultiPattern`` does not keep its arguments alive.
    triggers = (in_focus(n), honest(m)), (honest(n), in_focus(m))
    pairs = [z3.MultiPattern(*terms) for terms in triggers]
    return z3.ForAll([n, m], z3.Implies(z3.And(honest(n), honest(m)), body(n, m)), patterns=pairs)
