"""Simulate the protocol on a test set, message by message, with optional liars."""
