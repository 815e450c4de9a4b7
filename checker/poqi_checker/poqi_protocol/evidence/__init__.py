"""Check the repaired protocols: agreement on evidence, then the resulting label."""
