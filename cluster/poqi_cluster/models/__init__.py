"""A node's model: how it runs, whose inputs come next, and what its answers mean."""
