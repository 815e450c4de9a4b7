"""The conformance check: the code, which may have been edited, takes only the proof's steps.

The real ``step`` is executed symbolically (:mod:`poqi_checker.symbolic`) from any state that
satisfies the invariant, for any event.  z3 shows that the invariant is kept, and that the step
meets its obligations.  Both are plain Python, so CPython confirms each refutation.

Safety, or what a step may do:

- What is proved: :mod:`.invariant` with :mod:`.layout`, :mod:`.first_state`, :mod:`.obligations`
  with :mod:`.ballots`, :mod:`.guards` and :mod:`.broadcast`, and :mod:`.outcome`.  A certificate
  also needs the steps to take none of the :mod:`.liberties`.
- The formulas: :mod:`.arbitrary` makes the inputs for :mod:`.start`, :mod:`.steps` with
  :mod:`.buffer`, and :mod:`.votes`.  :mod:`.formulas` is the base of all.

Termination, or what a step must do:

- What is proved: :mod:`.duties`, of the :mod:`.summaries` of states and steps, and :mod:`.quotes`.
- The formulas: :mod:`.duty_check` for the rules, and :mod:`.quote_check`.  With a
  :mod:`.rule_stand_in`, :mod:`.buffer_duties` and :mod:`.retry_duties` for the rest of ``step``.

:mod:`.check` is the entry.  It proves one formula for each of the :mod:`.kinds`, and makes the
:mod:`.concrete_checks`.  :mod:`.shipped` says whether the rules are edited.  No proof rests on
:mod:`.refutation`'s search for a small step, :mod:`.examples`, :mod:`.reach_step` or
:mod:`.explanation`.

``docs/design/proofs.md`` has the chain from a step to agreement.  :mod:`.premises` lists what the
formulas assume.
"""
