"""Real nodes on several machines, which agree on labels for clients' inputs.

Each node has its own model, and runs the same protocol code as the model checker
(:func:`poqi_core.step.step`).  A node records each event in its journal (a write-ahead log) before
sending the resulting messages, so it can resume after a crash.
"""
