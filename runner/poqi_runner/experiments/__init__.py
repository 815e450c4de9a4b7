"""Experiments: every method under every attack and choice of liars, with tables and a figure.

- :mod:`.design`: what the user asks for, and :mod:`.user_code`: how her functions are called.
- :mod:`.methods` and :mod:`.lying`: how labels are decided, and what liars send.
- :mod:`.measurement`: one run.  :mod:`.schedule` makes all runs, and :mod:`.store` keeps them.
- :mod:`.rows`: the statistics.  :mod:`.table`, :mod:`.figure` and :mod:`.result` show them.
"""
