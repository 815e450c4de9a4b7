"""Free texts, which state a class."""
