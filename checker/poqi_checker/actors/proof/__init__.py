"""Proofs of ``never`` properties by cases, for protocols with liars and too many states.

``docs/design/reductions.md`` says why they are sound.  Read :mod:`.effects`, :mod:`.automata`,
:mod:`.cases` and :mod:`.prover` in this order.
"""
