"""Clients for chat models and other model servers."""
