"""A node's model: running it, scheduling inputs, and turning answers into labels."""
