"""Tables in memory: their rows, their columns by name, and data frames."""
