"""Cluster errors, such as a node that has left, is already running, or is not yet accepted."""


class ClusterError(Exception):
    """Failure to create, read, reach or trust a cluster.  The message is one line."""


class LeftError(ClusterError):
    """Error for a node that has left the cluster and can no longer run."""


class RunsError(ClusterError):
    """Error for a node folder that is in use by a running node."""


class NotYetError(ClusterError):
    """Error for a new node whose keys the cluster has not accepted yet."""
