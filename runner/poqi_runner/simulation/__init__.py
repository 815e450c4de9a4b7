"""Simulate the protocol on a test set for ``poqi evaluate``, with optional liars."""
