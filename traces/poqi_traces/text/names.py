"""The names of models, classes and samples, for runs on real data.

Steps keep their short numbers and letters.  The summary and a legend say what these stand for.
"""

import re

from poqi_core.runs.run import Run
from poqi_traces.text.words import letter

_MENTION = re.compile(r"\b(?:node \d+|sample \d+|label (?:is )?(?:[A-Z]\b|\(\d+\)))")

_LONGEST = 40
"""The number of characters of a name that are shown."""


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
        kind, *_, key = found[0].split()
        name = known.get(kind, {}).get(key)
        return found[0] if name in (None, found[0]) else f"{found[0]} ({name})"

    return _MENTION.sub(named, sentence)


def legend(run: Run) -> dict[str, str]:
    """Return the settings ``models``, ``samples`` and ``classes``; none if the run has no names."""
    headings = {"node": "models", "sample": "samples", "label": "classes"}
    return {
        headings[kind]: ", ".join(f"{key} = {name}" for key, name in names.items())
        for kind, names in _known(run).items()
    }


def model_name(run: Run, node: int, longest: int) -> str:
    """Return the name of a node's model in at most so many characters; empty if it has none."""
    return _short(_known(run).get("node", {}).get(str(node), ""), longest)
