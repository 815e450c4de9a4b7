"""One class for each sample, given as a vote or as scores."""
