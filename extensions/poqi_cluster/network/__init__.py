"""Connections between nodes, and the messages sent over them."""
