"""Plan the search: engines, worker processes, effort, and which counterexample is shown."""
