"""Code shared by commands: the options about a history, and the report of a failure."""
