"""The names of models, classes and samples, for runs on real data.

Steps keep their short numbers and letters.  The summary and a legend say what these stand for.
"""

import re
from collections.abc import Collection

from poqi_core.messages.prediction import Label
from poqi_core.runs.run import Run
from poqi_traces.text.words import letter

_MENTION = re.compile(r"\b(?:node \d+|sample \d+|label (?:[A-Z]\b|\(\d+\)))")

_LONGEST, _IN_A_TITLE = 60, 20
"""The number of characters of a name that are shown: in a sentence, and in a drawing."""

_MOST_IN_A_TITLE = 3
"""The most models that a row of a drawing names."""


def _known(run: Run) -> dict[str, dict[str, str]]:
    """Return for ``node``, ``sample`` and ``label`` the name of each number or letter."""
    if run.names is None:
        return {}
    names = {
        "node": {str(node): name for node, name in enumerate(run.names.models)},
        "sample": {str(sample): name for sample, name in enumerate(run.names.samples)},
        "label": {letter(label): name for label, name in run.names.classes},
    }
    return {kind: {key: _short(own[key]) for key in own} for kind, own in names.items()}


def _short(name: str, longest: int = _LONGEST) -> str:
    return name if len(name) <= longest else f"{name[: longest - 3]}..."


def with_names(sentence: str, run: Run) -> str:
    """Add names to ``sentence``: ``node 1`` becomes ``node 1 (vgg16)``, if the run has names."""
    known = _known(run)

    def named(found: re.Match[str]) -> str:
        kind, key = found[0].split()
        name = known.get(kind, {}).get(key)
        return found[0] if name in (None, key, found[0]) else f"{found[0]} ({name})"

    return _MENTION.sub(named, sentence)


def legend(run: Run) -> dict[str, str]:
    """Return the settings ``models``, ``samples`` and ``classes``; none if the run has no names."""
    headings = {"node": "models", "sample": "samples", "label": "classes"}
    return {
        headings[kind]: ", ".join(f"{key} = {name}" for key, name in names.items())
        for kind, names in _known(run).items()
    }


def model_names(run: Run, nodes: Collection[int]) -> str:
    """Return a title for some nodes, such as ``3 vgg16``; empty if they are many or unnamed."""
    known = _known(run).get("node", {})
    if len(nodes) > _MOST_IN_A_TITLE or not all(str(node) in known for node in nodes):
        return ""
    return ", ".join(f"{node} {_short(known[str(node)], _IN_A_TITLE)}" for node in sorted(nodes))


def class_name(run: Run, label: Label) -> str:
    """Return the name of a class for a title, or else its letter."""
    return _short(_known(run).get("label", {}).get(letter(label), letter(label)), _IN_A_TITLE)
