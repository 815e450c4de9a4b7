"""Runs in TLA+, and their validation by TLC against the specification."""
