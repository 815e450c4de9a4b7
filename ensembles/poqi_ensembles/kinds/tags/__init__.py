"""Tags, of which a sample can have several."""
