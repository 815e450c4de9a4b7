"""The result of an experiment, from its parts: the runs of each core, each draw and each size."""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace
from itertools import product
from statistics import mean

from poqi.experimenting.certified import CertifiedColumn
from poqi.experimenting.running import CoreResults, mark_edited
from poqi_common.core_edits import edited_rules
from poqi_ensembles.experiments.caveats import list_caveats
from poqi_ensembles.experiments.design import Design
from poqi_ensembles.experiments.draws import LIARS, Draw
from poqi_ensembles.experiments.measurement import Measurement
from poqi_ensembles.experiments.methods import AnyMethod, Ensemble, find_protocol
from poqi_ensembles.experiments.result import Experiment
from poqi_ensembles.experiments.rows import BETWEEN_SEEDS, name_models, rows_of


def join_cores(*parts: CoreResults) -> CoreResults:
    """Return the results of all methods, each of which is in one of the ``parts``."""
    shares = {key: share for part in parts for key, share in part.certified.shares.items()}
    return CoreResults(
        {title: word for part in parts for title, word in part.rules.items()},
        {key: own for part in parts for key, own in part.runs.items()},
        CertifiedColumn(shares, [note for part in parts for note in part.certified.notes]),
    )


def join_draws(design: Design, parts: Sequence[tuple[Draw, CoreResults]]) -> CoreResults:
    """Return the results of all seeds, under the choices of liars that the design has.

    A certified share is the mean over the draws, as the accuracy is, and needs that of each.
    """
    rules = parts[0][1].rules
    titles = [method.title for method in mark_edited(design, rules).methods]
    runs: dict[tuple[str, str, tuple[int, ...]], list[Measurement]] = {}
    shares: dict[tuple[str, tuple[int, ...]], list[float]] = {}
    lacking: set[tuple[str, tuple[int, ...]]] = set()
    notes: dict[str, Sequence[str]] = {}
    for draw, part in parts:
        explained = len(lacking)
        for title, (choice, liars) in product(titles, draw.liars.items()):
            for attack in (attacker.title for attacker in design.attackers):
                own = map(draw.restore_order, part.runs[title, attack, liars])
                runs.setdefault((title, attack, choice), []).extend(own)
            if (title, liars) in part.certified.shares:
                shares.setdefault((title, choice), []).append(part.certified.shares[title, liars])
            else:
                lacking.add((title, choice))
        # The first seed's notes stand for all, but each missing certificate needs its reason.
        if not notes or len(lacking) > explained:
            notes[f"Seed {draw.seed}"] = part.certified.notes
    means = {key: mean(own) for key, own in shares.items() if key not in lacking}
    everywhere = [part.certified.notes for _, part in parts]
    return CoreResults(rules, runs, CertifiedColumn(means, [*_join_notes(notes, everywhere)]))


def join_sizes(results: Mapping[int, Experiment]) -> Experiment:
    """Return one result for these numbers of nodes; its models and its f are the largest one's."""
    notes = {f"N={size}": result.caveats for size, result in results.items()}
    return replace(
        results[max(results)],
        rows=tuple(row for result in results.values() for row in result.rows),
        runs={(*key, size): own for size, one in results.items() for key, own in one.runs.items()},
        caveats=tuple(_join_notes(notes, [*notes.values()])),
    )


def _join_notes(
    notes: Mapping[str, Sequence[str]], everywhere: Sequence[Sequence[str]]
) -> Iterator[str]:
    """Yield each note once; unless it is ``everywhere``, after the names of its parts."""
    for note in dict.fromkeys(note for own in notes.values() for note in own):
        parts = ", ".join(name for name, own in notes.items() if note in own)
        yield note if all(note in own for own in everywhere) else f"{parts}: {note}"


def sum_up(
    ensemble: Ensemble,
    design: Design,
    results: CoreResults,
    vary: Sequence[str],
    draws: Sequence[Draw],
) -> Experiment:
    """Return the rows and notes of a design, whose seeds have made the ``draws``."""
    marked, outputs = mark_edited(design, results.rules), ensemble.outputs
    rows = [*rows_of(marked, results.runs, results.certified.shares, outputs.names)]
    notes = [*results.certified.notes, *list_caveats(ensemble, marked, rows)]
    # Programs find a method under the title that they have given it.
    given = {new.title: old for new, old in zip(marked.methods, design.methods, strict=True)}
    choices = {len(choice): choice for choice in design.placements}
    for place, row in enumerate(rows):
        method, names = given[row.method], row.faulty_nodes
        if LIARS in vary and row.liars:
            each = (draw.liars[choices[row.liars]] for draw in draws)
            names = BETWEEN_SEEDS.join(name_models(liars, outputs.names) for liars in each)
        rows[place] = row._replace(
            method=method.title,
            faulty_nodes=names,
            rules=results.rules[method.title],
            nodes=outputs.nodes,
            faults=_find_faults(method, ensemble),
            drawn=", ".join(vary),
        )
    return Experiment(
        tuple(rows),
        outputs.names,
        outputs.samples,
        ensemble.faults,
        {
            (given[title].title, attack, len(liars) if LIARS in vary else liars): own
            for (title, attack, liars), own in results.runs.items()
        },
        tuple(notes),
        edited_rules(),
    )


def _find_faults(method: AnyMethod, ensemble: Ensemble) -> int:
    if (protocol := find_protocol(method)) is None:
        return ensemble.faults
    return protocol.make_rules(ensemble).assumed_faults(ensemble.outputs.nodes)
