"""Guessing: propose a schema for tables that have none, check it, or ask the user."""
