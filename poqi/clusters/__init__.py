"""Create and change clusters, start their nodes, and send them requests.

``poqi cluster`` and the Python client use these modules.  The options and the printed results of
``poqi cluster`` are in ``commands/``.
"""
