"""The network of a custom protocol: which messages arrive, and what liars send."""
