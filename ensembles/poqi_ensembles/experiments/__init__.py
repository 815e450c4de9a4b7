"""Experiments: every method under every attack and choice of liars, with tables and a figure.

- :mod:`.design`: what the user asks for, and :mod:`.user_code`: how her functions are called.
- :mod:`.methods`, :mod:`.lying` and :mod:`.adaptive`: how labels are decided, and what liars send.
  :mod:`.close_votes` finds the votes that they can tip.
- :mod:`.inside`: a user's rule in a protocol.  :mod:`.enumeration` finds its worst case, once it
  has passed the tests of :mod:`.premises`.  :mod:`.missing_votes` tells if it takes -1 for a class.
- :mod:`.measurement`: one run.  :mod:`.schedule` makes all runs, and :mod:`.store` keeps them.
- :mod:`.rows`: the statistics, and :mod:`.caveats`: what they do not show.
- :mod:`.table` (with :mod:`.columns` and :mod:`.latex`), :mod:`.figure` and :mod:`.result` show
  them, and each file states its :mod:`.provenance`.
"""
