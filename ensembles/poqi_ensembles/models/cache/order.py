"""The order in which models last ran, which a hidden file beside their outputs records.

A folder is read in the order of its files' names, so a node's number can then mean another model.
"""

import json
from collections.abc import Iterable, Iterator, Sequence
from contextlib import suppress
from pathlib import Path

from poqi_common.arguments import spell_argument
from poqi_common.fileio import write_file
from poqi_core.version import format_fields
from poqi_ensembles.kinds.outputs import Source

_FILE = ".order"
_FORMAT = 1


def record_order(files: Sequence[Path]) -> None:
    """Record the order of the outputs files of one run; a single model has none."""
    folder, names = files[0].parent, [file.name for file in files]
    if len(names) > 1 and names != _read_order(folder):
        with suppress(OSError):  # A full cache can be read-only.
            write_file(folder / _FILE, json.dumps({**format_fields(_FORMAT), "files": names}))


def _read_order(folder: Path) -> list[str]:
    """Return the recorded names of files; none if the record is missing or damaged."""
    with suppress(OSError, ValueError, KeyError, TypeError):
        record = json.loads((folder / _FILE).read_bytes())
        if record["format"] == _FORMAT:
            return [*map(str, record["files"])]
    return []


def are_positional(nodes: Iterable[object], weights: object = None) -> bool:
    """Return whether the user gives one of the nodes by number, or the weights without names."""
    is_list = not isinstance(weights, str | None) and not hasattr(weights, "keys")
    return is_list or any(str(node).isdecimal() for node in nodes)


def warn_of_order(
    paths: Sequence[Path], sources: Sequence[Source], *, takes_nodes: bool = True
) -> Iterator[str]:
    """Yield a warning if ``paths`` is one folder, whose models last ran in another order.

    ``takes_nodes`` is False for a function without the argument ``nodes``.
    """
    if len(paths) != 1:
        return
    places = {name: place for place, name in enumerate(_read_order(paths[0]))}
    ordered = sorted(sources, key=lambda source: places.get(source.path.name, len(places)))
    node = next((node for node, source in enumerate(sources) if source != ordered[node]), None)
    if node is None:
        return
    if takes_nodes:
        # In a command, a comma would split a name; as a pattern, ? matches it.
        names = [source.name.replace(",", "?") for source in ordered]
        remedy = f"add {spell_argument('nodes', names)}"
    else:
        remedy = f"pass the files as {[*dict.fromkeys(str(source.path) for source in ordered)]}"
    yield (
        f"the files in {paths[0]} are read by name, so node {node} is {sources[node].name}, and "
        f"not {ordered[node].name}; for the order in which the models last ran, {remedy}"
    )
