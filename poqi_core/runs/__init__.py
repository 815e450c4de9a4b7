"""Runs of several nodes: faults, networks, and which events are possible when."""
