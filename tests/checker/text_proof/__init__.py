"""The proof of integrity from the text of the rules."""
