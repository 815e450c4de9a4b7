"""Doubt a guess that leaves out a column which fits: as the true labels, or as a further voter."""

from collections.abc import Iterator

from poqi_common.words import first_of
from poqi_ensembles.formats.table import Column, Table
from poqi_ensembles.guessing.layout import paths_of
from poqi_ensembles.guessing.repeated_votes import SELDOM, follows_from, predict_column
from poqi_ensembles.guessing.statistics import kind_of_cells
from poqi_ensembles.guessing.voters import kappa_of, with_voters
from poqi_ensembles.guessing.votes import cells_of
from poqi_ensembles.kinds.assembly import Found
from poqi_ensembles.kinds.outputs import LoadedAnswers
from poqi_ensembles.reading.answers import most
from poqi_ensembles.reading.doubts import Doubt, Rival
from poqi_ensembles.reading.names import (
    COMPUTED,
    ColumnRole,
    called_true,
    is_bookkeeping,
    is_variant,
    marks_right_answers,
    names_classes_or_steps,
    role_by_name,
    says,
)
from poqi_ensembles.reading.paths import path_of
from poqi_ensembles.reading.request import ReadRequest
from poqi_ensembles.reading.schema import Schema

_MOST_COLUMNS, _MOST_MODELS = 50, 7
"""Maximum numbers of unused columns, and of voters, that are compared."""

_ALIKE = 0.75
"""Share of the voters' own kappa from which a column agrees with them as they do."""


def _list_unused(found: Found, table: Table) -> list[str]:
    """Return the unused columns that can have classes; a constant one has nothing to tell."""
    unused = [one for name, one in table.scalars.items() if found.used.get(name) == ""]
    return [
        one.name
        for one in unused[:_MOST_COLUMNS]
        if len(one.texts.values) > 1 and kind_of_cells([one]) not in ("fraction", "nothing")
    ]


def truth_left_out(
    found: Found, reading: LoadedAnswers, table: Table, request: ReadRequest
) -> Iterator[Doubt]:
    """Doubt that there are no true labels, if they are wanted and a column is called like them."""
    if reading.truth or request.truth is not None or not reading.has_classes:
        return
    models = [one for one in found.models if not one.fault][:_MOST_MODELS]
    for name in called_true(_list_unused(found, table)):
        fields = ((one.field(path_of(name)), one) for one in models)
        # A name such as "label" or "category" can also be that of a topic, or of the answers.
        if role_by_name(name) is ColumnRole.TRUTH or (
            predict_column(models, path_of(name))
            and not most(cells and follows_from(cells, one, SELDOM) for cells, one in fields)
        ):
            rival = Rival(f"if {name} has the true labels", keys=Schema(truth=path_of(name)))
            yield Doubt(f"{name} is called like true labels, but does not fit the answers", [rival])


def voters_alike(
    found: Found, reading: LoadedAnswers, table: Table, request: ReadRequest
) -> Iterator[Doubt]:
    """Doubt a column of votes for each model, if another column agrees with them as they do."""
    voters = [name for name, key in found.used.items() if key == "answer" and name in table.scalars]
    if len(voters) < 2 or not (unused := _list_unused(found, table)):
        return
    true = [name for name in table.scalars if name == request.label_col or called_true([name])]
    # Copies, such as breed_id beside breed, add no voter.
    taken = [cells_of(table.scalars[name]) for name in (*true, *voters[:_MOST_COLUMNS])]
    some = voters[:_MOST_MODELS]
    least = _ALIKE * kappa_of(table, some) * len(some)
    alike = [
        name
        for name in unused
        if not (names_classes_or_steps(name) or is_bookkeeping(name) or marks_right_answers(name))
        if not (is_variant(name) or says(COMPUTED, [name]))
        if cells_of(table.scalars[name]) not in taken
        if not _has_truth(table.scalars[name], reading)
        if 0 < least <= sum(kappa_of(table, [name, one]) for one in some)
    ]
    if alike:
        kept = {*paths_of(*voters, *alike)}
        rival = with_voters(found, [name for name in table.scalars if path_of(name) in kept])
        yield Doubt(f"{first_of(alike, 5)} would not vote, but agrees as the models do", [rival])


def _has_truth(column: Column, reading: LoadedAnswers) -> bool:
    """Return whether a column has the true labels, under any names."""
    if reading.truth is None or reading.truth.values.ndim != 1:
        return False
    true = reading.truth.values
    return len({*zip(column.texts.codes.tolist(), true.tolist(), strict=False)}) == len({*true})
