"""The client of a cluster: read inputs, ask the nodes, and verify their answers."""
