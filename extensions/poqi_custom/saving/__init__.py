"""Save a long search on disk, and resume it in another process (``--save``)."""
