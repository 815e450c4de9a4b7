"""Stored answers of models, and the signs that a model has changed since."""

from poqi_common.old_modules import forward_old_names

forward_old_names(__name__)  # Up to release 0.11, this was a module.
