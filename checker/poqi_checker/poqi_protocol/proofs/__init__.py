"""``poqi prove``: z3 proofs for any number of nodes."""
