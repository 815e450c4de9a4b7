"""Searches, random runs and proofs for PoQI itself, not a user's own protocol."""
