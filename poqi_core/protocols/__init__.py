"""The three protocols: who leads, how many votes are enough, and what is decided."""
