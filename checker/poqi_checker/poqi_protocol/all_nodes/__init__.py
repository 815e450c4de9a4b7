"""What the searches of all nodes together share: a node's events, the observers, and the premises.

:mod:`.engine` gives PoQI, as a :mod:`.system`, to the plain search and to the reduced search of
:mod:`poqi_checker.engine`.  In rounds, both take their steps from :mod:`.rounds`.
"""
