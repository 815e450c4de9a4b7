"""The one vote on class numbers, its result ``Agreement``, and the writer of agreed answers."""
