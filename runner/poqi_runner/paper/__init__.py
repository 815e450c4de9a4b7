"""The paper's networks: their data sets, their training, and their stored outputs."""
