"""Learn which fields of a node's state a step reads, by running it on a stand-in for the state.

:mod:`.state` has the stand-in, and :mod:`.scan` refuses the code that could tell it from a state.
:mod:`.step_memory` uses both, so that a search runs a step once for many states.
"""
