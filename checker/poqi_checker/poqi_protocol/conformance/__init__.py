"""The conformance check: the code, which may have been edited, takes only the proof's steps.

The real ``step`` is executed symbolically (:mod:`poqi_checker.symbolic`) from any state that
satisfies the invariant, for any event.  z3 shows that the invariant is kept, and that the step
meets its obligations.  Both are plain Python, so CPython confirms each refutation.

- What is proved: :mod:`.invariant` with :mod:`.layout`, :mod:`.first_state`, :mod:`.obligations`
  with :mod:`.ballots` and :mod:`.broadcast`, and :mod:`.outcome`.
- The formulas: :mod:`.arbitrary` makes the inputs for :mod:`.start`, :mod:`.steps` with
  :mod:`.buffer`, and :mod:`.votes`.
- A refutation, on which no proof rests: :mod:`.examples` and :mod:`.reach_step`.

:mod:`.check` is the entry.  ``docs/design/proofs.md`` has the chain from a step to agreement.
"""
