"""The history of a cluster: every decision, kept by every node, in a Merkle tree.

:mod:`.ledger` has the rules.  :mod:`.entry` and :mod:`.checkpoint` are the formats, and
:mod:`.store` is the file.  In a node, :mod:`.keeper` runs :mod:`.recorder`, :mod:`.heads` and
:mod:`.transfer`.  An auditor gets at the nodes through :mod:`.reader`.
"""
