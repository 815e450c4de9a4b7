"""The timed model allows all that a caller may do, and notes what happens in a move.

The delay is 1, the collection 3, and a timeout from 10 to 20.  Node 0 moves, and node 1 sends.
"""

import z3

from poqi_checker.poqi_protocol.conformance.duties import CHANGE, COMMIT, PROOF
from poqi_checker.poqi_protocol.proofs.timed_model import AnyMove, any_state, can_pass, is_followed
from tests.checker.helpers.boundary_cases import MUST, MUST_NOT, Flip, case
from tests.checker.helpers.small_model import check_formulas


def test_which_moves_are_possible():
    cases = [
        case(actor=Flip(2, 3)),
        case(got_kind=COMMIT, is_time_out=MUST_NOT),
        case(got_kind=COMMIT, sender=Flip(1, 0)),
        case(got_sample=5, age=0, has_proof=MUST),
        case(has_effect=True, sample=4, new_sample=Flip(5, 6)),
        case(has_effect=True, sample=Flip(5, 4), new_sample=6),
        case(rests=False, got_kind=COMMIT, is_retry=MUST),
        case(is_time_out=True, started=Flip(-1, 0)),
        case(is_time_out=True, started=0, now=Flip(10, 9)),
        case(is_collection=True, started=0, now=Flip(3, 2)),
    ]
    check_formulas(AnyMove(any_state()).is_possible(), cases, sender=1, rests=True)


def test_time_passes_only_up_to_the_next_timer_or_arrival():
    cases = [
        case(later=Flip(0, -1)),
        case(later=Flip(1, 2)),
        case(rests={2: MUST}),
        case(now=3, later=Flip(3, 4)),
        case(started=1, closed=True, now=21, later=Flip(21, 22)),
        case(now=30, later=30, has_input=MUST_NOT),
        case(sent_proof={(2, 0): True}, now=1, later=Flip(1, 2)),
    ]
    check_formulas(can_pass(any_state(), z3.Real("later")), cases, rests=True)


def test_what_the_model_notes_of_a_move():
    move = AnyMove(any_state())
    after = move.after
    pair = move.sender, move.node
    commits = case(got_kind=COMMIT, got_ballot=2, sent_commit=True)
    noted = [
        (is_followed("proof", move.got), case(got_kind=PROOF, got_sample=Flip(5, 6))),
        (is_followed("change", move.got), case(got_kind=CHANGE, got_ballot=Flip(3, 1))),
        (is_followed("change", move.got), case(got_kind=CHANGE, got_ballot=Flip(2, 1))),
        (move.is_due("proof"), case(got_sample=Flip(5, 6))),
        (move.is_due("change"), case(new_ballot=Flip(2, 1))),
        (move.summary["leads_next"], case(leader={(5, 3): Flip(0, 2)})),
        (after.decided_since(move.node) == 1, case(decides=True, sample=Flip(6, 5))),
        (after.report(move.node) == 1, case(new_lock=1, ballot=Flip(1, 2))),
        (after.was_there(move.node), case(new_ballot=Flip(2, 1))),
        (after.arrived_commit(*pair), case(commits, is_retry=MUST_NOT)),
    ]
    for formula, values in noted:
        check_formulas([formula], [values], sender=1, got_sample=5, has_effect=True)
