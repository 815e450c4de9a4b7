"""Data sets and loaders of torch: their items and batches, as inputs and true labels."""

from poqi_common.old_modules import forward_old_names

forward_old_names(__name__)  # Up to release 0.11, this was a module.
