"""Text descriptions of runs: messages, steps, settings and violations."""
