"""The plain search in rounds: every run of a case, with each listed lie in every state.

Unlike the general form in :mod:`poqi_checker.engine.plain_search`, it keeps a set of states for
each node, and never lists their combinations.  The seven files below import only each other,
the core, a case's bounds, the budget and ``poqi_traces.effects``.  Read them in this order, after
the rules of a round in ``poqi_core/runs/lock_step_rounds.py``:

1. :mod:`..all_nodes.records`: what properties see of a step.
2. :mod:`..all_nodes.shared_rules`: what the searches ask of ``step``.
3. :mod:`..all_nodes.node_events`: what can happen to one node within a round.
4. :mod:`.search`: the search, and why it reaches every combination of records.
5. :mod:`.quiet_lies`: why a lie that a node only notes can wait.
6. :mod:`..all_nodes.equal_messages`: whether a second copy of a message would have mattered.
7. :mod:`.violating_run`: how a violating run is rebuilt.  No ``holds`` depends on it.

:mod:`.engine` passes in the lies and the memory of steps, and judges the properties on the records.
"""
