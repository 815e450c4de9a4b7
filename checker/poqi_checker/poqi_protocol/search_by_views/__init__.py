"""The search by views: check the published protocol one view at a time.

A view is one primary's turn.  No step in a view depends on a message of another view, so the engine
explores each view separately and then composes the views into runs.  The modules build on each
other:

- :mod:`.node` derives the automaton of one node in one view from the protocol's code.
- :mod:`.view` explores a view with all its nodes, and lists how the view can end.  Nodes with the
  same prediction are anonymous there, and only counted (symmetry reduction).
- :mod:`.nodes` assigns node numbers to the anonymous nodes.
- :mod:`.search` composes views into runs of one sample, and :mod:`.samples` into runs of several.
- :mod:`.transitions` tracks what a node carries into the next view in runs with several samples.
- :mod:`.alone` follows one node that may receive anything, which settles integrity.
- :mod:`.any_order` settles one sample by single views, if the order of primaries cannot matter.
- :mod:`.premises` checks the automata against the protocol's code, which may have been edited.
- :mod:`.independence` tests on random events that views do not influence each other.
- :mod:`.reward_flow` reads in the source that rewards steer no node within a view.
- :mod:`.conditions` says whether the engine can answer a question.
- :mod:`.bounds` gives lower bounds on the length of a counterexample.
- :mod:`.liveness` finds nodes that never leave a view.
- :mod:`.engine` checks the properties.
- :mod:`.counterexamples` expands the views of a run into single events, and :mod:`.replay` tries
  them in lock-step rounds.

``docs/design/search-by-views.md`` explains when the engine applies and why it is exact.
"""
