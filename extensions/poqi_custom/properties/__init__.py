"""Properties of a custom protocol: safety, liveness, history rules and refinement."""
