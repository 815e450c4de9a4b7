"""Select by name which models take part and which lie; suggest names for typos."""

from collections import Counter
from collections.abc import Mapping, Sequence
from difflib import get_close_matches
from fnmatch import fnmatchcase
from pathlib import Path

from poqi_common.arguments import spell_argument, spell_either
from poqi_common.words import first_of
from poqi_ensembles.formats.registry import READ, stem_of
from poqi_runner.errors import DataError, RequestError

EXCLUDED_BY_DEFAULT = ("*crossval*",)
"""Glob patterns for the models that are left out unless the user selects or excludes models.

Outputs named ``crossval`` come from cross-validation, so their models were trained on some of the
test samples.
"""


def names_in(listing: str | Sequence[str]) -> list[str]:
    """Return the names in a list, or in a text with commas between them."""
    names = listing.split(",") if isinstance(listing, str) else listing
    return [name.strip() for name in names if name.strip()]


def matching(
    pattern: str, names: Sequence[str], aliases: Mapping[str, str] | None = None
) -> list[str]:
    """Return the names that match a pattern such as ``vgg*``.

    ``aliases`` maps names to second names, which count if the pattern matches none of ``names``.

    Raises:
        DataError: no name matches the pattern.
    """
    found = [name for name in names if _matches(name, pattern)]
    if not found and aliases:
        found = [name for name in names if aliases[name] and _matches(aliases[name], pattern)]
    if not found:
        near = get_close_matches(pattern, names)
        known = (
            f"did you mean {' or '.join(near)}?" if near else f"the nodes are {', '.join(names)}"
        )
        raise RequestError(f"there is no node called {pattern!r}; {known}")
    return found


def _matches(name: str, pattern: str) -> bool:
    # The pattern can also be the name of a file, such as vgg16.npy for the model vgg16.
    is_file = Path(pattern).suffix.lower() in READ and pattern.rpartition(".")[0] == name
    return is_file or any(
        pattern == spelled or fnmatchcase(spelled, pattern) for spelled in (name, f"{name}.npy")
    )


def names_file(pattern: str, place: str) -> bool:
    """Return whether a pattern matches a file, or a name that the file would have as a model."""
    folder, _, name = place.rpartition("/")
    spellings = (place, name, stem_of(name), folder, folder and f"{folder}/{stem_of(name)}")
    return any(_matches(spelling, pattern) for spelling in spellings if spelling)


def choose_nodes(
    names: Sequence[str],
    wanted: Sequence[str] | None,
    unwanted: Sequence[str] | None,
    path: Path,
    aliases: Mapping[str, str] | None = None,
    unused: Sequence[str] = (),
) -> tuple[list[str], list[str]]:
    """Return the names of the models that take part, in the order of ``wanted``, and warnings.

    Args:
        names: the names of all models.
        wanted: names, or patterns such as ``vgg*``, of the models that take part.  None for all
            models, in the order of ``names``.
        unwanted: names or patterns of the models to leave out.  If both ``wanted`` and ``unwanted``
            are None, the models in :data:`EXCLUDED_BY_DEFAULT` are left out.
        path: the folder or file that an error message names.
        aliases: the second name of each model, or an empty one.
        unused: the places of the files that are left out anyway, which ``unwanted`` may name too.

    Raises:
        DataError: a pattern matches no name, a model is named twice, or none is left.
    """
    _refuse_repeats(wanted or (), names, aliases)
    if unwanted is None:
        by_default = EXCLUDED_BY_DEFAULT if wanted is None else ()
        excluded = {name for name in names for pattern in by_default if _matches(name, pattern)}
    else:
        excluded = set()
        for pattern in unwanted:
            try:
                excluded.update(matching(pattern, names, aliases))
            except DataError:
                if not any(names_file(pattern, place) for place in unused):
                    raise
    chosen = dict.fromkeys(
        name for pattern in wanted or ("*",) for name in matching(pattern, names, aliases)
    )
    nodes = [name for name in chosen if name not in excluded]
    warnings = [_explain_default(sorted(excluded))] if excluded and unwanted is None else []
    if not nodes:
        raise RequestError(f"every node in {path} is left out: {', '.join(warnings or chosen)}")
    return nodes, warnings


def _refuse_repeats(
    wanted: Sequence[str], names: Sequence[str], aliases: Mapping[str, str] | None
) -> None:
    """Refuse a model that is named twice.  A pattern may cover it again, as in ``vgg16,*``."""
    named = Counter(
        name
        for pattern in wanted
        if pattern in names or wanted.count(pattern) > 1 or {*"*?["}.isdisjoint(pattern)
        for name in matching(pattern, names, aliases)
    )
    if twice := [name for name, count in named.items() if count > 1]:
        raise RequestError(
            f"{spell_argument('nodes')} names {first_of(twice, 3)} twice, but a model can be only "
            "one node; name it once"
        )


def _explain_default(names: Sequence[str]) -> str:
    remedy = spell_either(
        command="add --exclude ''", call="pass exclude=[], or rename it for poqi.agree"
    )
    return (
        f"no vote for {first_of(names, 5)}: a model with crossval in its name may have been "
        f"trained on the test samples; to include it, {remedy}"
    )


def faulty_numbers(
    listing: str | Sequence[str],
    names: Sequence[str],
    aliases: Mapping[str, str] | None = None,
    option: str = "faulty_nodes",
) -> tuple[int, ...]:
    """Return the numbers of the models that the ``option`` lists, in ascending order.

    The list contains numbers, names or patterns such as ``vgg*``, separated by commas.  ``names``
    contains the names of all models, in the order of their numbers, and ``aliases`` their second
    names.

    Raises:
        DataError: no model has a listed number or name, a model is listed twice, or a number is
            also the name of another model.
    """
    nodes: list[int] = []
    for part in names_in(listing):
        if not (part.isascii() and part.isdigit()):
            nodes += [names.index(name) for name in matching(part, names, aliases)]
            continue
        if part in names and str(names.index(part)) != part:
            raise DataError(
                f"{spell_argument(option, part)} can mean node {part}, or the file "
                f"{part}.npy, which is node {names.index(part)}; write {part}.npy for the file"
            )
        if len(part) > 9 or int(part) >= len(names):
            raise DataError(
                f"there is no node {part}; the nodes are 0 to {len(names) - 1}: {', '.join(names)}"
            )
        nodes.append(int(part))
    if len(set(nodes)) < len(nodes):
        argument = spell_argument(option, names_in(listing))
        raise DataError(f"{argument} names a node twice; leave one out")
    return tuple(sorted(nodes))
