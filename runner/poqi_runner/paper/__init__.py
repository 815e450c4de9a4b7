"""Reproduce the paper's experiments: data sets, networks, training, results."""
