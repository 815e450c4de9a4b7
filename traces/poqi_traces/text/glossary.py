"""Glossary of terms such as ``quorum``, for readers new to the protocol."""

import re
from collections.abc import Mapping

GLOSSARY: Mapping[str, str] = {
    "Byzantine": "a node that may lie, and tell each other node something else",
    "crash-faulty": "a node that follows the protocol until it crashes",
    "honest": "a node that follows the protocol",
    "sample": "an input that every node classifies, numbered from 0",
    "label": "a class that an input can belong to; A is the first, B the second",
    "view": "a turn, in which one node, the primary, proposes a label; numbered from 0",
    "primary": "the node whose turn it is to propose a label",
    "pre-prepare": "the primary's proposal of a label",
    "prediction": "what a node's own network says",
    "prepare": "a message that accepts the proposal",
    "commit": "a message by a node that is ready to decide, as enough others accept the proposal",
    "decision": "a message in which the primary tells what was decided",
    "view-change": "a vote against the primary",
    "vote against the primary": "with half of the nodes against it, the next view begins",
    "quorum": "the number of nodes that must say the same before a node acts on it",
    "reward": "what a node has earned as primary; it counts where votes settle no label",
    "conflict sample": "a sample for which every primary was rejected",
    "evidence": "signed predictions that decide the label: a letter for each node, - for none",
    "ballot": "an attempt to agree on evidence, which one node leads",
    "leader": "the node that proposes evidence in a ballot",
    "locked": "having committed evidence, a node keeps to it in later ballots",
    "timer": "the time after which a node stops waiting",
    "round": "a step in time: what is sent in one round arrives in the next",
}
"""Protocol term -> its meaning, with the most general terms first."""

_FORMS = {
    "classif(?:y|ies)": "sample",
    "votes? against the primary": "vote against the primary",
    "agrees with the proposal": "prediction",
}
"""Regular expression for a related phrase -> the term in :data:`GLOSSARY` that explains it.

For example, a reader of "classifies" needs the explanation of "sample".
"""

_WORDS = re.compile(
    "|".join(
        rf"\b(?:{form})s?\b(?!-)"
        for form in sorted([*_FORMS, *map(re.escape, GLOSSARY)], key=len, reverse=True)
    )
)


def meanings(text: str) -> dict[str, str]:
    """Return the words of :data:`GLOSSARY` that occur in ``text``, with their meanings."""
    found = set()
    for match in _WORDS.finditer(text):
        word = match[0] if match[0] in GLOSSARY else match[0].removesuffix("s")
        forms = (name for form, name in _FORMS.items() if re.fullmatch(form, match[0]))
        found.add(word if word in GLOSSARY else next(forms, ""))
    return {word: meaning for word, meaning in GLOSSARY.items() if word in found}
