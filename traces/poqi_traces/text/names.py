"""The names of models, classes and samples, for runs on real data.

Every text, drawing and page passes its words through :func:`in_own_names`, exactly once, and so
calls classes and samples by their names.  Nodes keep their numbers.  The steps in JSON and the
patterns of predictions keep the letters; a legend says what these stand for.
"""

import re
from collections.abc import Collection

from poqi_core.messages.prediction import Label
from poqi_core.runs.run import Run
from poqi_traces.text.words import letter

_NAMEABLE = re.compile(
    r"\b(?:[Nn]ode (\d+)|([Ss]ample) (\d+))\b"
    r"|(?:(?<=decided )label )?(\b[A-Z]\b|(?<!commits )(?<!prepares )\(\d+\))"
)
"""A node, a sample, or a label: its letter, or a number in parentheses that is no quorum."""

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
        "sample": {str(at): name for at, name in enumerate(run.names.samples, run.start_sample)},
        "label": {letter(label): name for label, name in run.names.classes},
    }
    return {kind: {key: _short(own[key]) for key in own} for kind, own in names.items()}


def _short(name: str, longest: int = _LONGEST) -> str:
    return name if len(name) <= longest else f"{name[: longest - 3]}..."


def in_own_names(text: str, run: Run, *, models: bool = False) -> str:
    """Put the run's names in place of letters and samples: ``decides bird for sample 36``.

    With ``models``, the first mention of a node has its model: ``node 1 (vgg16)``.
    """
    known, mentioned = _known(run), set[str]()

    def named(found: re.Match[str]) -> str:
        node, sample, index, label = found.groups()
        if node:
            model = known["node"].get(node) if models and node not in mentioned else None
            mentioned.add(node)
            return found[0] if model in (None, node, f"node {node}") else f"{found[0]} ({model})"
        if label:
            return known["label"].get(label, found[0])
        name = known["sample"].get(index)
        if name is None:
            return found[0]
        return name if name.startswith("sample ") else f"{sample} {name}"

    return _NAMEABLE.sub(named, text) if known else text


def legend(run: Run) -> dict[str, str]:
    """Return the settings ``models``, ``samples`` and ``classes``; none if the run has no names."""
    headings = {"node": "models", "sample": "samples", "label": "classes"}
    return {
        headings[kind]: ", ".join(f"{key} = {name}" for key, name in names.items())
        for kind, names in _known(run).items()
        if run.excerpt is None or any(key != name for key, name in names.items())
    }


def model_name(run: Run, node: int) -> str:
    """Return the name of a node's model; empty if the run has no names."""
    return _known(run).get("node", {}).get(str(node), "")


def model_names(run: Run, nodes: Collection[int]) -> str:
    """Return a title for some nodes, such as ``3 vgg16``; empty if they are many or unnamed."""
    known = _known(run).get("node", {})
    if len(nodes) > _MOST_IN_A_TITLE or not all(str(node) in known for node in nodes):
        return ""
    return ", ".join(f"{node} {_short(known[str(node)], _IN_A_TITLE)}" for node in sorted(nodes))


def class_name(run: Run, label: Label) -> str:
    """Return the name of a class for a title, or else its letter."""
    return _short(_known(run).get("label", {}).get(letter(label), letter(label)), _IN_A_TITLE)
