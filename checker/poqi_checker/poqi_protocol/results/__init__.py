"""What the engines return: verdicts, counterexamples, and the checks that have passed."""
