"""Random runs of ``Process`` classes, which ``poqi simulate`` draws and ``poqi check`` begins with.

They only suggest counterexamples: a run is shown after the guarded steps of a search have replayed
it.  Begin with :mod:`.fuzzer`.
"""
