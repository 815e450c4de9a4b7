"""Which faults a counterexample needs: each is taken away, and the run is replayed without it."""
