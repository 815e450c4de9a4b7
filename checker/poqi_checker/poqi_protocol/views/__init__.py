"""The ``composed`` engine: check the published protocol one view at a time.

A view is one primary's turn.  No step in a view depends on a message of another view, so the engine
explores each view separately and then composes the views into runs.  The modules build on each
other:

- ``one_node_in_a_view.py`` derives the automaton of one node in one view from the protocol's code.
- ``all_nodes_in_a_view.py`` explores a view with all its nodes, and lists how the view can end.
  Nodes with the same prediction are anonymous there, and only counted (symmetry reduction).
- ``numbered_nodes.py`` assigns node numbers to the anonymous nodes.
- ``one_sample_search.py`` and ``several_samples_search.py`` compose views into runs.
- ``node_between_views.py`` tracks what a node carries into the next view in runs with several
  samples.
- ``blocked_nodes.py`` finds nodes that never leave a view.
- ``composed_engine.py`` checks the properties.
- ``counterexample_from_views.py`` expands the views of a run into single events.

Sections 11 to 18 of ``docs/reductions.md`` explain when the engine applies and why it is exact.
"""
