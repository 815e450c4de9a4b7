"""Administration of a cluster: create it, change its members, start and recover its nodes."""
