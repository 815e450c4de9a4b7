"""Options that commands share with each other, and with their functions in Python."""
