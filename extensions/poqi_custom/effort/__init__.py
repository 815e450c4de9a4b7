"""Share the work of a check among random runs, searches and the proof."""
