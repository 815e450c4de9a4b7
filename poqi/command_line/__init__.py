"""Code shared by all commands: options, and the report of a failure."""
