"""The conformance check: the code, which may have been edited, takes only the proof's steps.

The real ``step`` is executed symbolically (:mod:`poqi_checker.symbolic`) from any state with an
invariant, for any event.  z3 shows that the invariant is kept, and that the step meets its
obligations.  Invariant and obligations are plain Python, so CPython confirms each refutation.

What is proved stands in :mod:`.invariant`, :mod:`.obligations`, :mod:`.ballots`, :mod:`.broadcast`
and :mod:`.outcome`.  :mod:`.check` is the entry.
"""
