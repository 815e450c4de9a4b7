"""The kinds of answers: a folder for each, whose ``kind.py`` reads, votes, compares and writes.

The modules beside these folders have what several kinds share; ``registry.py`` lists the kinds.
"""
