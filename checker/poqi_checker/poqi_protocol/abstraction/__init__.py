"""The plain search with fields of a node's state left open, as ``--abstract`` asks.

Read :mod:`..plain_search_in_rounds` first, and then:

1. :mod:`.steps`: the steps of a node whose fields range over pools, and why they lose no run.
2. :mod:`..stand_ins`: what keeps a rule from telling such a state from a real one.
3. :mod:`.search`: the plain search on these steps.
4. :mod:`.engine`: the verdicts; a violation counts only if it replays.

``--abstract sample`` adds an induction over samples, in :mod:`.any_sample`.  Its rules get
:mod:`.opaque_numbers`, an :mod:`.opaque_config` and an :mod:`.opaque_core`.  :mod:`.premises` tests
what it trusts, and :mod:`.advice` says what to write if it cannot follow a rule.
"""
