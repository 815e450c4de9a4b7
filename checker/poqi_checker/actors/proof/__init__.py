"""Proofs of ``never`` properties by splitting, for protocols with liars and too many states.

``docs/design/reductions.md`` says why they are sound.  Read :mod:`.effects`, :mod:`.automata`,
:mod:`.splitting` and :mod:`.prover` in this order.
"""
