"""The plain search in rounds: every run of a case, with every lie in every state.

This folder imports only the core, a case's bounds, the budget and ``poqi_traces.effects``.  Its
caller passes in the lies, and for the shipped rules a premise.  Read it in this order, after the
rules of a round in ``poqi_core/runs/lock_step_rounds.py``:

1. :mod:`.records`: what properties see of a step.
2. :mod:`.node_events`: what can happen to one node within a round.
3. :mod:`.state_sets`: the search, and why it reaches every combination of records.
4. :mod:`.quiet_lies`: why a lie that a node only notes can wait.
5. :mod:`.equal_messages`: whether a second copy of a message would have mattered.
6. :mod:`.state_sets_run`: how a violating run is rebuilt.  No ``holds`` depends on it.

The caller, :mod:`..monolithic.state_sets_engine`, judges the properties on these records.
"""
