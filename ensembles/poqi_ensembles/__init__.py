"""Ensembles: turn files and models into votes, let the runner decide, and show the result.

Torch is needed only to run networks (:mod:`.models`).
"""

from poqi_common.old_modules import find_old_modules

find_old_modules()  # A pickled result imports this package first.
