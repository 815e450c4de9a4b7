"""Prove integrity from the text of the rules, for any messages, labels, views and network.

This is abstract interpretation.  ``docs/design/text-proof.md`` says why it is sound.

1. :mod:`.values`: values of which parts are unknown.
2. :mod:`.records`: the classes whose instances only hold their fields.
3. :mod:`.unfollowed`: code that is not followed must be unable to change what is known.
4. :mod:`.operations`: operators and built-in functions on such values.
5. :mod:`.calls`: attributes, calls, and the node.
6. :mod:`.interpreter`: statements and expressions, with every branch that the values leave open.
7. :mod:`.integrity`: the few states of a node that are left, and what it decides in them.
"""
