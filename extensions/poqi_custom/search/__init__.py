"""The exhaustive search of a custom protocol, for one choice of faulty processes."""
