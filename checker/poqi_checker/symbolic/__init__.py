"""Symbolic execution of a subset of Python, which turns a call into one formula for z3.

Both arms of an ``if`` run, each under its condition, and their values are merged.  Whatever would
raise, and whatever is outside the subset, is recorded as a *problem* with the condition under which
it is reached.  A result says nothing unless all problems are shown to be impossible.

Where a value is not modelled exactly, a fresh variable stands in.  So the formula allows all that
CPython can do, and maybe more: a proof is sound, and a counterexample has to be confirmed.

This package is trusted code, and knows nothing of PoQI.  Each module imports only earlier ones:
:mod:`.terms`, :mod:`.solver`, :mod:`.remedies`, :mod:`.read_sets`, :mod:`.values`,
:mod:`.log_calls`, :mod:`.import_time`, :mod:`.purity`, :mod:`.paths`, :mod:`.integers`,
:mod:`.containers`, :mod:`.functions`, :mod:`.executor`.  The last begins with an example.
:mod:`poqi_common.source` finds the syntax of a running function.  ``docs/design/python-subset.md``
lists the subset.
"""
