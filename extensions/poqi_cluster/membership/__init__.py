"""Cluster membership: the files that list members, and how nodes agree on changes."""
