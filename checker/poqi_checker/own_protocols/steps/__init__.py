"""Steps of a user's own protocol: method calls, and the resulting states."""
