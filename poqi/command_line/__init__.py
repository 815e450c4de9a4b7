"""Code shared by all commands: help, errors, colours, progress and output files."""
