"""The link between the proofs and the protocol's code, which may have been edited.

Before a verdict rests on a proof, one node goes through every state that it can reach within small
bounds.  In each state it gets every message within them: the valid ones, and each of those with one
field wrong.  Every step must be a step of the proved model, with its outputs and its next state.

:mod:`.link` is the entry, and :mod:`.exploration` has the search.  :mod:`.ballots` and
:mod:`.broadcast` say which steps each proof allows, and :mod:`.settling` what follows a decision.
"""
