"""Choose and run a method for each property, and choose the counterexample that is shown.

Begin with the table in :mod:`.methods`.  Its methods add their verdicts to a
:mod:`.partial_answer`, which :mod:`.conclusion` completes.  Each ``holds`` then passes
:mod:`.gate`.
"""
