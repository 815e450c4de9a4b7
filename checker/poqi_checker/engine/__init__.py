"""Safety and liveness searches in plain Python; ``compiled/`` has the fast ones.

Nothing in this folder is specific to PoQI.  Read ``transition_table.py`` first, then ``search.py``.
"""
