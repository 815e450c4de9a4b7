"""Numbers, on whose median the models agree."""
