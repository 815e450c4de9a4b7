"""Counting votes: the rule, weights, known answers, how sure an answer is, and who may lie."""
