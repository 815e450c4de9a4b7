"""Lemmas: nodes that do their duties decide, once the network is timely (from GST on).

Each lemma is an induction over the runs of :mod:`.timed_model`, for every N > 3f.  Let s be the
lowest sample of an honest node, and B the highest ballot of an honest node in it.  T is the longest
timeout, and D the longest delay.  As long as no honest node has left s:

1. ``always``: f+1 honest nodes are in ballot B-1 or beyond;
2. ``follow``: so all honest nodes are there after 2T + D;
3. ``advance``: all honest nodes get one ballot further in each 3T + D;
4. ``turns``: one of the ballots from B+2 to B+2+f has an honest leader;
5. ``meet`` and ``decide``: no honest node gets beyond that ballot.

So an honest node decides s.  Then:

6. ``late``: all other honest nodes decide s within 2T + 2D.

``sum`` adds these times up.  The lemmas that bring nodes into one ballot follow Bravo, Chockler and
Gotsman (Making Byzantine consensus live, DISC 2020).
"""

import time
from collections.abc import Iterator, Mapping

import z3
from z3 import And, Implies, Not, Or

from poqi_checker.poqi_protocol.conformance import duties
from poqi_checker.poqi_protocol.conformance.duties import (
    CHANGE,
    COMMIT,
    NONE,
    PREPARE,
    PROOF,
    PROPOSAL,
    timeouts_needed,
)
from poqi_checker.poqi_protocol.proofs.duty_formulas import (
    DutyFormulas,
    Function,
    Node,
    each_honest,
    honest,
    some_group,
    some_honest,
)
from poqi_checker.poqi_protocol.proofs.induction import QuantifiedLemma, TimedInvariant
from poqi_checker.poqi_protocol.proofs.solver import (
    Lemma,
    LemmaResult,
    ProofVerdict,
    Query,
    Theorem,
)
from poqi_checker.poqi_protocol.proofs.timed_model import (
    BALLOT,
    BUFFERED,
    COLLECTION,
    DELAY,
    KINDS,
    LEADER,
    LENGTHS,
    PROOFS,
    SAMPLE,
    SHORTEST_TIMEOUT,
    TIMEOUT,
    AnyMove,
    State,
    any_state,
    arrives_by,
    each_pair,
)

Clauses = Iterator[z3.BoolRef]
Message = Mapping[str, z3.ExprRef]
Pair = tuple[z3.ExprRef, z3.ExprRef]


def _at_most(pair: Pair, other: Pair) -> z3.BoolRef:
    """Compare two pairs of a sample and a ballot."""
    return Or(pair[0] < other[0], And(pair[0] == other[0], pair[1] <= other[1]))


def _place(s: State, n: z3.ExprRef) -> Pair:
    return s.sample(n), s.ballot(n)


def _answered(s: State, n: z3.ExprRef, m: z3.ExprRef) -> Pair:
    return s.known_answered_sample(n, m), s.known_answered_ballot(n, m)


# What is true in any network, from the very beginning


def _nothing_has_happened(s: State) -> Clauses:
    # Each node begins at or before the followed sample, in ballot 0, and has heard from nobody.
    yield each_honest(lambda n: And(s.sample(n) >= 0, s.sample(n) <= SAMPLE, s.ballot(n) == 0))
    yield each_honest(lambda n: s.decided_since(n) == 0)
    yield each_pair(lambda n, m: s.known_ballot(n, m) == NONE)
    yield each_pair(lambda n, m: s.known_answered_sample(n, m) == NONE)


def _always_of_pairs(s: State, n: z3.ExprRef, m: z3.ExprRef) -> Clauses:
    # Ballots begin at 0 and only rise, so ``NONE`` is below every ballot.
    yield s.ballot(n) >= 0
    # What n holds of an honest m, m has sent.  So it is not ahead of where m is.
    held = s.known_ballot(n, m)
    yield Implies(And(n != m, held != NONE), _at_most((s.sample(n), held), _place(s, m)))
    yield Implies(n != m, _at_most(_answered(s, n, m), _place(s, m)))
    # A node that has decided the sample keeps its proof, until later proofs push that out.
    yield s.decided_since(n) >= 0
    has_proof = And(s.age(n) >= 0, s.age(n) <= s.decided_since(n))
    yield Implies(And(s.sample(n) > SAMPLE, s.decided_since(n) < PROOFS), has_proof)
    yield Implies(s.sample(n) <= SAMPLE, s.decided_since(n) == 0)


def _has_begun(s: State, n: z3.ExprRef) -> z3.BoolRef:
    """Return whether n has begun the followed ballot, or left it."""
    return Or(s.ballot(n) > BALLOT, And(s.ballot(n) == BALLOT, s.begun(n)))


def _nobody_runs_ahead(s: State) -> Clauses:
    """Yield that an honest node begins or leaves a ballot only after f+1 have entered it."""
    is_ahead = some_honest(lambda n: And(s.sample(n) == SAMPLE, _has_begun(s, n)))
    has_decided = some_honest(lambda n: s.sample(n) > SAMPLE)
    have_entered = some_group(lambda n: And(s.sample(n) == SAMPLE, s.ballot(n) >= BALLOT))
    # A node begins a ballot on a quorum of changes, of which f+1 are honest.  It leaves only a
    # ballot that it has begun, or follows an honest node that is ahead already.
    yield Implies(And(BALLOT > 0, is_ahead), Or(has_decided, have_entered))


def _always_of_sent(s: State, m: z3.ExprRef, sent: Message) -> Clauses:
    # Peers have duties only towards valid messages.
    yield sent["is_valid"]
    # No node sends a message about a ballot that it has not reached.
    yield Implies(sent["kind"] != PROOF, _at_most((sent["sample"], sent["ballot"]), _place(s, m)))


ALWAYS = TimedInvariant(
    "always",
    start=_nothing_has_happened,
    of_pairs=_always_of_pairs,
    of_all=_nobody_runs_ahead,
    of_sent=_always_of_sent,
    claim=lambda s, n, m: _nobody_runs_ahead(s),
    finds_honest=True,
)


# What the lemmas about a timely network share


def _of_no_pair(relation: Function) -> z3.BoolRef:
    return each_pair(lambda n, m: Not(relation(n, m)))


def _is_time_zero(s: State) -> Clauses:
    """Yield that the network has just become timely.  Messages from before are not followed."""
    yield s.now() == 0
    # Every timer is an old one, which may expire early, and a step may be under way.
    yield each_honest(lambda n: And(s.started(n) == -1, Not(s.rests(n))))
    for kind in KINDS:
        yield _of_no_pair(s[f"sent_{kind}"])
        yield _of_no_pair(s[f"arrived_{kind}"])


def _nobody_has_decided(s: State) -> Clauses:
    yield each_honest(lambda n: And(s.sample(n) == SAMPLE, s.has_input(n)))


def _knows(s: State, n: z3.ExprRef, m: z3.ExprRef) -> z3.BoolRef:
    """Return whether n holds m's change to the followed ballot, or does not need it."""
    is_past = Or(s.ballot(n) > BALLOT, _has_prepared(s, n))
    return Or(s.known_ballot(n, m) >= BALLOT, is_past)


def _has_prepared(s: State, n: z3.ExprRef) -> z3.BoolRef:
    return And(s.ballot(n) == BALLOT, s.prepared(n))


def _changes_arrive(s: State, n: z3.ExprRef, m: z3.ExprRef) -> Clauses:
    yield s.now() >= 0
    # A node remembers a ballot change that has arrived, and none takes longer than D.
    yield Implies(s.arrived_change(m, n), And(n != m, _knows(s, n, m)))
    yield arrives_by(s, "change", m, n, s.now())


def _announces(s: State, m: z3.ExprRef, n: z3.ExprRef) -> z3.BoolRef:
    """Return that m, which is in the followed ballot or beyond, tells n so within 2T.

    Its timer restarts at most once before it expires, when a quorum has entered its ballot.
    """
    has_restarted = And(s.begun(m), s.started(m) >= 0, s.started(m) <= TIMEOUT)
    is_waiting = Or(
        And(s.started(m) < 0, s.now() <= TIMEOUT),
        And(has_restarted, s.now() <= s.started(m) + TIMEOUT),
    )
    in_time = z3.If(s.sent_change(m, n), s.at_change(m, n) <= 2 * TIMEOUT, is_waiting)
    return And(s.ballot(m) >= BALLOT, Implies(n != m, in_time))


# Nodes follow f+1 honest nodes

_is_ahead = z3.Function("is_ahead", Node, z3.BoolSort())
"""The honest nodes that are in the followed ballot, or beyond, at time 0."""
_FOLLOWED_BY = 2 * TIMEOUT + DELAY


def _some_are_ahead(s: State) -> Clauses:
    yield from _is_time_zero(s)
    # By ``always``, there are such f+1 nodes for the ballot below the highest.
    yield some_group(lambda n: s.ballot(n) >= BALLOT)
    yield each_honest(lambda n: _is_ahead(n) == (s.ballot(n) >= BALLOT))


def _follow_of_pairs(s: State, n: z3.ExprRef, m: z3.ExprRef) -> Clauses:
    yield from _changes_arrive(s, n, m)
    # By 2T + D, n has the ballot changes of f+1 nodes that are ahead, and so has followed them.
    yield Implies(_is_ahead(m), _announces(s, m, n))
    yield Implies(s.now() > _FOLLOWED_BY, s.ballot(n) >= BALLOT)


FOLLOW = TimedInvariant(
    "follow",
    start=_some_are_ahead,
    during=_nobody_has_decided,
    of_pairs=_follow_of_pairs,
    # Those who were ahead remain f+1, which is enough to be followed.
    of_all=lambda s: [some_group(_is_ahead)],
    claim=lambda s, n, m: [Implies(s.now() > _FOLLOWED_BY, s.ballot(n) >= BALLOT)],
    given=[ALWAYS],
)


# Nodes leave a ballot that all honest nodes have entered

_ADVANCED_BY = _FOLLOWED_BY + TIMEOUT


def _all_have_entered(s: State) -> Clauses:
    yield from _is_time_zero(s)
    yield each_honest(lambda n: s.ballot(n) >= BALLOT)


def _advance_of_pairs(s: State, n: z3.ExprRef, m: z3.ExprRef) -> Clauses:
    yield from _changes_arrive(s, n, m)
    # Earlier ballot changes may be lost, so each node must send its own again.
    yield _announces(s, m, n)
    is_there = s.ballot(n) == BALLOT
    # By 2T + D, n has the ballot change of every honest node.  These are a quorum, so its timer
    # runs.
    yield Implies(And(is_there, s.now() > _FOLLOWED_BY), s.begun(n))
    yield Implies(And(is_there, s.begun(n)), s.started(n) <= _FOLLOWED_BY)
    # That timer expires within T, and n leaves the ballot.
    yield Implies(is_there, s.now() <= _ADVANCED_BY)


ADVANCE = TimedInvariant(
    "advance",
    start=_all_have_entered,
    during=_nobody_has_decided,
    of_pairs=_advance_of_pairs,
    claim=lambda s, n, m: [Implies(s.now() > _ADVANCED_BY, s.ballot(n) > BALLOT)],
    given=[ALWAYS],
)


# Nodes meet in each ballot that is new after time 0.  Its *opening* is when an honest node first
# runs its timer.


def _nobody_has_entered(s: State) -> Clauses:
    yield from _is_time_zero(s)
    # The ballot is new, so none of its messages is lost, and none of its timers expires early.
    yield Not(s.opened())
    yield each_honest(lambda n: s.ballot(n) < BALLOT)


def _after_opening(s: State, time: z3.ExprRef) -> z3.BoolRef:
    """Return whether more than ``time`` has passed since the first node began the ballot."""
    return And(s.opened(), s.now() > s.opened_at() + time)


def _is_sent_by(s: State, kind: str, m: z3.ExprRef, n: z3.ExprRef, time: z3.ExprRef) -> z3.BoolRef:
    """Return whether m has sent n the followed message, at most ``time`` after the opening."""
    at = s[f"at_{kind}"](m, n)
    is_in_time = And(at <= s.now(), Implies(s.opened(), at <= s.opened_at() + time))
    return And(s[f"sent_{kind}"](m, n), is_in_time)


def _meet_of_pairs(s: State, n: z3.ExprRef, m: z3.ExprRef) -> Clauses:
    yield from _changes_arrive(s, n, m)
    # A node announces the ballot as it enters, which is at most D after the opening.
    yield Implies(s.sent_change(m, n), s.ballot(m) >= BALLOT)
    yield Implies(And(s.ballot(m) >= BALLOT, n != m), _is_sent_by(s, "change", m, n, DELAY))
    # No timer of the ballot starts before the opening, so nobody leaves for a whole timeout.
    is_running = And(s.ballot(n) == BALLOT, s.begun(n))
    yield Implies(is_running, And(s.opened(), s.started(n) >= s.opened_at()))
    is_over = And(s.opened(), s.now() >= s.opened_at() + SHORTEST_TIMEOUT)
    yield Implies(s.ballot(n) > BALLOT, is_over)
    # The quorum that opens the ballot has f+1 honest nodes.  They have announced it, so within D
    # all others follow.
    yield Implies(_after_opening(s, DELAY), s.ballot(n) >= BALLOT)
    # The opening lies after GST, and those who were there had sent their changes by then.
    yield Implies(s.opened(), And(s.opened_at() >= 0, s.opened_at() <= s.now()))
    has_announced = And(s.ballot(m) >= BALLOT, Or(n == m, s.at_change(m, n) <= s.opened_at()))
    yield Implies(And(s.opened(), s.was_there(m)), has_announced)
    # Nobody was in the ballot at time 0.  So it is not the first, which needs no quorum to begin.
    yield BALLOT > 0


def _stay_together(s: State, n: z3.ExprRef, m: z3.ExprRef, ballot: z3.ExprRef) -> z3.BoolRef:
    """Return that n does not leave ``ballot`` before m has entered it."""
    return Implies(s.ballot(n) > ballot, s.ballot(m) >= ballot)


MEET = TimedInvariant(
    "meet",
    start=_nobody_has_entered,
    during=_nobody_has_decided,
    of_pairs=_meet_of_pairs,
    # The quorum that has opened the ballot has f+1 honest nodes.
    of_all=lambda s: [Implies(s.opened(), some_group(s.was_there))],
    claim=lambda s, n, m: [_stay_together(s, n, m, BALLOT)],
    finds_honest=True,
    given=[ALWAYS],
)


# Nobody leaves such a ballot without a decision, if its leader is honest

_SENT_BY = {
    "prediction": DELAY,
    "proposal": 2 * DELAY + COLLECTION,
    "prepare": 3 * DELAY + COLLECTION,
    "commit": 4 * DELAY + COLLECTION,
}
"""How long after the opening of the ballot each honest node has sent its message."""


def _has_honest_leader(s: State) -> Clauses:
    yield from _nobody_has_decided(s)
    yield honest(LEADER)
    # This is the claim of ``meet`` for the ballot before.
    yield each_pair(lambda n, m: _stay_together(s, n, m, BALLOT - 1))


def _has_committed(s: State, n: z3.ExprRef) -> z3.BoolRef:
    return And(_has_prepared(s, n), s.committed(n))


def _is_used_or_kept(
    s: State, kind: str, m: z3.ExprRef, n: z3.ExprRef, is_used: z3.BoolRef, is_due: z3.BoolRef
) -> z3.BoolRef:
    """Return that a message that has arrived is used, or is kept until it ``is_due``."""
    is_kept = And(s[f"kept_{kind}"](m, n), Not(And(s[f"tried_{kind}"](m, n), is_due)))
    return Implies(s[f"arrived_{kind}"](m, n), Or(is_used, is_kept))


def _decide_of_pairs(s: State, n: z3.ExprRef, m: z3.ExprRef) -> Clauses:
    is_there = s.ballot(n) == BALLOT
    is_proposed = _has_prepared(s, LEADER)
    # The claim: a node decides before the first timeout, and liars alone cannot pull it ahead.
    yield s.ballot(n) <= BALLOT
    # All nodes learn the same lock of each honest node.
    yield Implies(And(is_there, Not(s.prepared(n))), s.lock(n) == s.report(n))
    yield Implies(And(n != m, s.known_ballot(n, m) == BALLOT), s.known_lock(n, m) == s.report(m))
    # All nodes vote for the leader's evidence.
    yield Implies(is_proposed, is_there)
    yield Implies(_has_prepared(s, n), And(is_proposed, s.evidence(n) == s.evidence(LEADER)))
    # Each message is sent in time, and arrives in time.
    must_send = {
        "prediction": And(s.ballot(m) == BALLOT, n == LEADER),
        "proposal": And(is_proposed, m == LEADER),
        "prepare": _has_prepared(s, m),
        "commit": _has_committed(s, m),
    }
    for kind in BUFFERED:
        is_sent = s[f"sent_{kind}"](m, n)
        time = _SENT_BY[kind]
        yield Implies(And(must_send[kind], n != m), _is_sent_by(s, kind, m, n, time))
        yield Implies(is_sent, And(s.ballot(m) == BALLOT, s[f"at_{kind}"](m, n) <= s.now()))
        yield Implies(s[f"arrived_{kind}"](m, n), And(n != m, is_sent))
        yield arrives_by(s, kind, m, n, s.now())
        # A step ends only when it has retried its buffer.
        yield Implies(And(s.rests(n), s[f"kept_{kind}"](m, n)), s[f"tried_{kind}"](m, n))
    # A message that has arrived is counted, or is in the buffer only until it can be.
    is_collected = And(is_there, Or(s.prepared(n), s.known_prediction(n, m)))
    yield Implies(n == LEADER, _is_used_or_kept(s, "prediction", m, n, is_collected, is_there))
    is_counted = And(_has_prepared(s, n), Or(s.committed(n), s.known_prepare(n, m)))
    yield _is_used_or_kept(s, "prepare", m, n, is_counted, _has_prepared(s, n))
    is_counted = And(_has_prepared(s, n), s.known_commit(n, m))
    yield _is_used_or_kept(s, "commit", m, n, is_counted, _has_prepared(s, n))
    # So each phase ends in time.
    yield Implies(_after_opening(s, _SENT_BY["prepare"]), _has_prepared(s, n))
    yield Implies(_after_opening(s, _SENT_BY["commit"]), _has_committed(s, n))


def _decide_of_node(s: State, n: z3.ExprRef) -> Clauses:
    # The honest nodes' ballot changes justify the proposal, as it has the latest of their locks.
    has_all_changes = each_honest(lambda m: Or(m == n, s.known_ballot(n, m) == BALLOT))
    yield _is_used_or_kept(s, "proposal", LEADER, n, _has_prepared(s, n), has_all_changes)


def _decide_of_all(s: State) -> Clauses:
    # The leader has all honest ballot changes 2D after the opening, and then collects.
    collects = And(s.ballot(LEADER) == BALLOT, Not(s.prepared(LEADER)))
    yield Implies(collects, s.known_prediction(LEADER, LEADER))
    is_running = And(s.started(LEADER) <= s.opened_at() + 2 * DELAY, Not(s.closed(LEADER)))
    yield Implies(And(collects, s.begun(LEADER)), is_running)
    yield Implies(_after_opening(s, 2 * DELAY), _has_begun(s, LEADER))
    # At the end of its collection it has N-f predictions, and proposes.
    yield Implies(_after_opening(s, _SENT_BY["proposal"]), _has_prepared(s, LEADER))
    # All commits have arrived by then, before any timeout.  So a node has decided, and time ends.
    yield Not(_after_opening(s, _SENT_BY["commit"] + DELAY))


def _decide_of_sent(s: State, m: z3.ExprRef, sent: Message) -> Clauses:
    def is_of(*kinds: int) -> z3.BoolRef:
        is_here = And(sent["sample"] == SAMPLE, sent["ballot"] == BALLOT)
        return And(is_here, Or([sent["kind"] == kind for kind in kinds]))

    # All messages of honest nodes in the ballot fit together, so no node refuses one.
    yield Implies(is_of(CHANGE), sent["lock"] == s.report(m))
    is_proposed = And(_has_prepared(s, LEADER), sent["evidence"] == s.evidence(LEADER))
    yield Implies(is_of(PROPOSAL, PREPARE, COMMIT), is_proposed)
    has_latest_lock = each_honest(lambda n: s.report(n) <= sent["lock"])
    yield Implies(And(is_of(PROPOSAL), m == LEADER), has_latest_lock)


DECIDE = TimedInvariant(
    "decide",
    start=_nobody_has_entered,
    during=_has_honest_leader,
    of_pairs=_decide_of_pairs,
    of_node=_decide_of_node,
    of_all=_decide_of_all,
    of_sent=_decide_of_sent,
    claim=lambda s, n, m: [s.ballot(n) <= BALLOT],
    given=[ALWAYS, MEET],
    named=[LEADER],
)


# A late node gets the proof from a node that has decided

_LATE, _HELPER = z3.Consts("late helper", Node)
_ANSWERED_BY = 2 * TIMEOUT + 2 * DELAY


def _is_late(s: State) -> Clauses:
    yield And(honest(_LATE), s.sample(_LATE) == SAMPLE, s.has_input(_LATE))
    yield And(honest(_HELPER), s.sample(_HELPER) > SAMPLE, s.decided_since(_HELPER) < PROOFS)


def _late_at_the_start(s: State) -> Clauses:
    yield from _is_time_zero(s)
    # The model then follows each ballot change that the late node can still send.
    yield s.ballot(_LATE) == BALLOT


def _late_of_all(s: State) -> Clauses:
    yield s.now() >= 0
    # The late node sends a ballot change within 2T.  It takes D, and so does the answer.
    yield _announces(s, _LATE, _HELPER)
    yield arrives_by(s, "change", _LATE, _HELPER, s.now())
    yield arrives_by(s, "proof", _HELPER, _LATE, s.now())
    # With the proof, the late node would have decided.
    yield Not(s.arrived_proof(_HELPER, _LATE))
    # The helper has noted no later question, so it answers this one at once.
    can_answer = _at_most(_answered(s, _HELPER, _LATE), (SAMPLE, BALLOT))
    is_not_asked = And(can_answer, Not(s.arrived_change(_LATE, _HELPER)))
    is_in_time = s.at_proof(_HELPER, _LATE) <= _FOLLOWED_BY
    yield z3.If(s.sent_proof(_HELPER, _LATE), is_in_time, is_not_asked)


LATE = TimedInvariant(
    "late",
    start=_late_at_the_start,
    during=_is_late,
    of_all=_late_of_all,
    claim=lambda s, n, m: [s.now() <= _ANSWERED_BY],
    given=[ALWAYS],
    named=[_LATE, _HELPER],
)


# Lemmas that need no induction


def _input(dropped: str | None) -> QuantifiedLemma:
    """Return the lemma that a node takes its input, and keeps it until it decides."""
    formulas = DutyFormulas(dropped)
    move = AnyMove(any_state())
    before = move.before
    after = move.after
    node = move.node
    has_input = Or(move.flags["is_input"], before.has_input(node))
    stays = And(after.has_input(node), after.sample(node) == before.sample(node))
    premises = *move.does_duties(formulas), has_input, Not(move.flags["decides"])
    return QuantifiedLemma("input", premises, [stays])


def _turns(dropped: str | None) -> QuantifiedLemma:
    formulas = DutyFormulas(dropped)
    leads = z3.Function("leads", Node, z3.BoolSort())
    turns = {"known": lambda node: {"node": node, "leads": leads(node)}}
    # More than f nodes lead, and at most f lie.
    duty = formulas.shown(duties.of_turns, turns=turns)
    return QuantifiedLemma("turns", (duty, *formulas.necessary), [some_honest(leads)])


def _thresholds() -> Query:
    """Return the lemma behind what :class:`.DutyFormulas` says of thresholds."""
    nodes, faults, liars, quorum = z3.Ints("N f liars quorum")
    smallest = (nodes + faults) / 2 + 1
    is_quorum = And(smallest <= quorum, quorum <= nodes - faults)
    # The honest nodes alone meet each threshold, and a quorum has more than f honest members.
    return Query(
        "thresholds",
        (nodes > 3 * faults, liars >= 0, liars <= faults),
        And(
            nodes - liars >= nodes - faults,
            nodes - faults >= smallest,
            Implies(is_quorum, quorum - liars > faults),
        ),
    )


def _sum() -> Query:
    """Return the lemma that the times of all lemmas add up to :func:`timeouts_needed`."""
    faults = z3.Real("f")
    # From ballot B-1 to beyond B+2+f.  Before and after, a node may wait D for its input.
    total = 2 * DELAY + _FOLLOWED_BY + (faults + 4) * _ADVANCED_BY + _ANSWERED_BY
    return Query("sum", (LENGTHS, faults >= 0), total < timeouts_needed(faults) * TIMEOUT)


def queries(dropped: str | None = None, named: str = "") -> Iterator[Lemma]:
    """Yield the queries whose names begin with ``named``, without the duty ``dropped``."""
    if "input".startswith(named):
        yield _input(dropped)
    yield from (
        query for query in (_thresholds(), _turns(dropped), _sum()) if query.name.startswith(named)
    )
    for lemma in ALWAYS, FOLLOW, ADVANCE, LATE, MEET, DECIDE:
        yield from lemma.queries(dropped, named)


class _AllQueries:
    """The lemma that every query is proved; the formulas are built only when it is checked."""

    name = "the duties lead to a decision"

    def answer(self, seconds: float | None) -> LemmaResult:
        started = time.monotonic()
        count = 0
        for query in queries():
            result = query.answer(seconds)
            count = count + 1
            if result.verdict is not ProofVerdict.PROVED:
                spent = time.monotonic() - started
                reason = f"{query.name}: {result.reason}"
                return LemmaResult(self.name, result.verdict, spent, reason=reason)
        spent = time.monotonic() - started
        return LemmaResult(self.name, ProofVerdict.PROVED, spent, f"{count} queries")


TERMINATION_THEOREM = Theorem(
    "termination-lemmas",
    "Once messages arrive in time, nodes that do their duties follow each other, advance, meet, "
    "decide under an honest leader, and answer late nodes; these times add up to 4f+22 timeouts.",
    "N >= 3f+1",
    (_AllQueries(),),
)
"""The theorem of ``poqi prove`` with the lemmas of this module."""
