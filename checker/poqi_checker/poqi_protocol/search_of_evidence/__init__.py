"""The engine for the repaired protocols, whose nodes agree on evidence."""
