"""Model checking of a custom protocol (:class:`.Protocol`).

A few modules here also serve protocols that are written as a :class:`.System`.
"""

from poqi_common.old_modules import find_old_modules

find_old_modules()  # A pickled result imports this package first.
