"""The user's processes: their base class, their states as values, and the errors in their code."""
