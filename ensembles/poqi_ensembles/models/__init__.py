"""Load models and run them on inputs, for :func:`poqi.ask` and for the nodes of a cluster."""
