"""Files that a node writes, such as the journal for crash recovery."""
