"""One step of a process: calling the user's methods, and what a search learns from that."""
