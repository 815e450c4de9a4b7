"""Options that several commands share: how they are declared, and read into a request."""
