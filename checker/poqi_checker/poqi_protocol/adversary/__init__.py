"""What liars can send: every message for the searches, and random runs."""
