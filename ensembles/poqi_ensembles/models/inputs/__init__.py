"""The inputs of models: read from folders, files and objects, and fitted to a model."""
