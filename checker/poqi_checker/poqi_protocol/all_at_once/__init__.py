"""The ``reduced``, ``full`` and ``fast`` engines: explore all nodes together, not by view."""
