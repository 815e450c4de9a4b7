"""The memory of steps, and the stand-ins with which it sees what a step reads."""
