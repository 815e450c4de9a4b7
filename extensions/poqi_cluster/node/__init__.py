"""What a node does from a client's request to the signed answer.

Nodes decide several requests together, as a *batch*.  Each attempt to decide a batch has a leader,
and is called a *ballot*.
"""
