"""Further questions: a sample's worst case, attacks on a sample, and a membership change."""
