"""The inputs of models: read from folders, files and objects, and fitted to a model."""

from poqi_common.old_modules import forward_old_names

forward_old_names(__name__)  # Up to release 0.11, this was a module.
