"""A running node as a service: its HTTPS routes, its health, and its changes of settings."""
