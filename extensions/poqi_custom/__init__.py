"""Model checking of a custom protocol (:class:`.Protocol`).

A few modules here also serve protocols that are written as a :class:`.System`.
"""
