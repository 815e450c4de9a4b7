"""The report of a result: one HTML page without scripts or network access, also for notebooks."""
