"""Stored answers of models, and the signs that a model has changed since."""
