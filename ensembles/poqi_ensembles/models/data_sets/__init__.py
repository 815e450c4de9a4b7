"""Data sets and loaders of torch: their items and batches, as inputs and true labels."""
