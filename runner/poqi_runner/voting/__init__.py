"""Counting votes: the rule, weights, known answers, the baselines, and how sure an answer is."""
