"""Print the first agreed answers; convert all to a pandas or polars table."""

from collections.abc import Hashable, Iterable, Iterator, Mapping, Sequence
from itertools import islice
from typing import TYPE_CHECKING

import numpy as np
from numpy.typing import NDArray

from poqi_common.arguments import spell_either
from poqi_common.file_kinds import AGREED_SETS
from poqi_common.fitted_tables import fitted_table, table_of_first_models
from poqi_common.terminal import fitted
from poqi_common.words import counted, percent
from poqi_core.messages.prediction import ABSTAINS
from poqi_core.readings import PROFILES
from poqi_ensembles.findings.findings import VoteFindings, count_running
from poqi_ensembles.findings.liars import (
    counts_only_honest_votes,
    describe_spent_faults,
    mark_liar,
    note_own_figures,
)
from poqi_ensembles.findings.premises import ON_ONE_MACHINE
from poqi_ensembles.findings.strays import without_strays
from poqi_ensembles.protocol_names import name_published
from poqi_runner.errors import setting
from poqi_runner.votes import SparseVotes
from poqi_runner.voting.certainty import Evidence
from poqi_runner.voting.decisions import UNDECIDED, Gate, decide
from poqi_runner.voting.tally import (
    Integers,
    VoteTable,
    find_unanswered,
    labels_of,
    matches_of,
    part_of,
    tallies,
    votes_of_models,
)

if TYPE_CHECKING:
    from pandas import DataFrame

_SHOWN = 10
"""Maximum number of samples, of models, and of suspects that are printed with the first samples."""

SAMPLE = "sample"
"""Header of the column with the names of the samples."""

MODELS_SHOWN = 20
"""Maximum number of models in a table that has a row for each."""


def list_paragraphs(agreement: VoteFindings) -> list[str]:
    """Return the paragraphs of an agreement's ``repr``: one of sentences, and then tables.

    The text says how sure the answers are, lists the first samples, and tells how often each model
    differs from the agreed answers.
    """
    agreement, strays = without_strays(agreement)
    counts = " ".join([*summary_of(agreement), *strays])
    summary = "\n".join([counts, *about_bloc(agreement), *suspects_of(agreement)])
    parts = [summary]
    if not is_mask(agreement):
        parts.append(table_of_first_models([*rows_of(agreement)], 3, len(agreement.node_names)))
    return list(filter(None, [*parts, table_of_differences(agreement), agreement.guess]))


def about_bloc(agreement: VoteFindings) -> list[str]:
    """Return a paragraph if the vote hangs on a bloc; else none."""
    bloc = agreement.bloc_evidence
    return [] if bloc is None else ["  ".join(bloc.sentences(agreement.node_names))]


def suspects_of(agreement: VoteFindings) -> list[str]:
    """Return a sentence on each of the most suspicious models, and count the others."""
    more = len(agreement.suspects) - _SHOWN
    sentences = [*map(str, agreement.suspects[:_SHOWN])]
    sentences += note_own_figures(agreement, [one.node for one in agreement.suspects[:_SHOWN]])
    return [*sentences, f"Further suspects: {more:,}."] if more > 0 else sentences


def table_of_differences(agreement: VoteFindings) -> str:
    """Format a table of each model's disagreement rate and its most frequent confusion.

    A frequent confusion of two classes hints at poisoning, so these models come first.  Both
    figures count only the decided samples that the model answers.
    """
    names, agreed = agreement.node_names, agreement.labels.ravel()
    equal, answered = matches_of(agreement.votes, agreed)
    confusions = _commonest_confusions(agreement.votes, agreed)
    shown = np.argsort([-times for *_, times in confusions], kind="stable")[:MODELS_SHOWN]
    rows = []
    for model in shown.tolist():
        right, wrong, times = confusions[model]
        often, share = "", "-"
        if times:
            given, instead = name_labels(agreement.classes, np.array([wrong, right]))
            own = labels_of(agreement.votes, np.array([model]))[0]
            asked = np.count_nonzero((agreed == right) & (own != ABSTAINS))
            often = f"{given} instead of {instead}: {times:,} of {asked:,}"
        if answered[model]:
            share = f"{percent((answered[model] - equal[model]) / answered[model])} %"
        rows.append([name_with_role(agreement, model), share, often])
    if len(names) > MODELS_SHOWN:
        rows.append([f"and {len(names) - MODELS_SHOWN:,} more", "", ""])
    table = fitted_table([["model", "differs from agreed label", "most often"], *rows])
    return "\n".join([table, *map(fitted, note_own_figures(agreement))])


def name_with_role(agreement: VoteFindings, model: int) -> str:
    """Return the name of a model, with a mark if it was down or a simulated liar."""
    name = agreement.node_names[model]
    return f"{name} (crashed)" if model in agreement.crashed else mark_liar(agreement, model, name)


def _commonest_confusions(vote_table: VoteTable, agreed: Integers) -> list[tuple[int, int, int]]:
    """Return for each model an agreed label, the one that it gives instead, and how often.

    A model that never differs has a count of 0.
    """
    models, size = vote_table.shape[0], 1 << 32
    mistakes: list[list[Integers]] = [[np.empty(0, dtype=np.int64)] for _ in range(models)]
    for tally in tallies(vote_table):
        common, votes = agreed[tally.where][tally.votes.sample], tally.votes
        differs = np.flatnonzero((common != UNDECIDED) & (common != votes.label))
        pairs = common[differs] * size + votes.label[differs]
        ends = votes.model[differs].searchsorted(np.arange(1, models))
        for own, more in zip(mistakes, np.split(pairs, ends), strict=True):
            own.append(more)
    found = []
    for own in mistakes:
        pairs, times = np.unique(np.concatenate(own), return_counts=True)
        right, wrong = divmod(int(pairs[times.argmax()]), size) if len(pairs) else (0, 0)
        found.append((right, wrong, int(times.max(initial=0))))
    return found


def is_mask(agreement: VoteFindings) -> bool:
    """Return whether the answers are masks: pictures with a class for each pixel."""
    return agreement.labels.ndim > 1 and not agreement.labels_of_sets


def summary_of(agreement: VoteFindings) -> Iterator[str]:
    """Yield sentences that count the agreed, tied and undecided samples."""
    nodes, total = count_running(agreement), agreement.labels.size
    labelled = np.count_nonzero(agreement.labels != UNDECIDED)
    # An evaluation counts each label that its accuracy counts.  To agree takes two models.
    decided = f"decided {labelled:,}"
    agreed = f"{'agrees' if nodes == 1 else 'agree'} on {labelled - agreement.rests_on_one.sum():,}"
    outcome = spell_either(command=decided, call=decided if agreement.accuracy else agreed)
    holding = agreement.holds_if_one_lies.sum()
    holds = (
        f"; {holding:,} {'answer holds' if holding == 1 else 'answers hold'} if any one node lies"
    )
    yield (
        f"{counted(nodes, 'node')} {outcome} of "
        f"{counted(total, 'sample' if agreement.labels.ndim == 1 else 'place')}"
        f"{holds if agreement.known is None else ''}."
    )
    if agreement.known is None and agreement.evidence is not None:
        yield from describe_spent_faults(agreement) or [ON_ONE_MACHINE]
    if counts_only_honest_votes(agreement):
        yield "Only honest votes are counted."
    yield from (f"Warning: {caveat}." for caveat in agreement.caveats)
    if agreement.known is not None:
        yield from agreement.known.sentences()
    if agreement.evidence is not None:
        rule = rule_of(agreement.evidence)
        yield f"{rule[0].upper()}{rule[1:]}."
    yield from doubts_of(agreement)
    if outcome == decided and agreement.tied.any():
        yield "A tie that gets one of its labels counts as decided."
    if agreement.unreadable:
        yield f"T{about_unread(agreement.unreadable)[1:]}."


def about_unread(count: int) -> str:
    """Say how many texts have no clear answer, and how the user can say where it is."""
    return (
        f"texts without a clear answer: {count:,}; to say where it is, use "
        f"{setting('extract', 'REGEX')} or {setting('json_field', 'NAME')}"
    )


def rule_of(evidence: Evidence) -> str:
    """Return a clause that says which votes an answer needs, and where f comes from."""
    gate, nodes = evidence.gate, evidence.votes.shape[0]
    if gate.faults is None:
        least = f"{gate.min_support} votes and " if gate.min_support > 1 else ""
        return f"the nodes are a crowd, so an answer needs {least}a third of its sample's votes"
    needed = max(gate.faults + 1, gate.min_support)
    fewer = ", and one vote fewer for each liar that equivocates" if evidence.drops_liars else ""
    return (
        f"an answer needs {counted(needed, 'vote')}, with f = {evidence.faults} for "
        f"{counted(nodes, 'node')}{fewer}"
    )


def doubts_of(agreement: VoteFindings, among: NDArray[np.bool_] | bool = True) -> Iterator[str]:
    """Yield sentences that count the answers without a clear majority, and say why.

    ``among`` marks the samples that count, in one flat array.  It must include all samples on which
    the models differ.
    """

    def count_of(flags: NDArray[np.bool_]) -> int:
        return int((flags.ravel() & among).sum())

    is_undecided, is_empty = agreement.labels == UNDECIDED, agreement.cast == 0
    is_empty.flat[find_unanswered(agreement.votes)] = True  # Simulated liars vote there too.
    is_undecided.flat[agreement.disagreements.astype(np.int64)] = False
    is_split = (agreement.labels == UNDECIDED) & ~is_undecided
    differing = "different labels at honest nodes"
    alone = agreement.rests_on_one
    evidence = agreement.evidence
    # The pages of robustness and certify have these sentences too, but not this option.
    without_f = spell_either(command="evaluate -f 0", call="faults=0")
    why = "" if evidence is None else ", as no answer has enough votes"
    if evidence is not None and evidence.gate.min_support <= (agreement.faults or 1):
        why += f"; {without_f} takes the leading one, which may be a liar's"
    if agreement.crashed and agreement.run and agreement.run.interventions:
        why = ""  # Nodes that are stuck never count the votes.
    gated = f"went against the weights, whose answer has too few votes; {without_f} follows them"
    overruled = "went by the weights, against the majority"
    one_node = "at most one honest node" if counts_only_honest_votes(agreement) else "only one node"
    # Other samples can have equal votes too, but no label, or one by the paper's consensus.
    settled = "that the rewards decided"
    if evidence is not None:
        settled = "that got a label, but not by the number of votes"
    for count, singular, plural in (
        (count_of(agreement.tied), f"is a tie {settled}", f"are ties {settled}"),
        (count_of(alone), f"has the answer of {one_node}", f"have the answer of {one_node}"),
        (count_of(agreement.overruled), overruled, overruled),
        (0 if evidence is None else evidence.gated, gated, gated),
        (count_of(is_split), f"has {differing}", f"have {differing}"),
        (count_of(is_undecided & ~is_empty), f"is undecided{why}", f"are undecided{why}"),
        (
            count_of(is_undecided & is_empty),
            "is undecided, as it has no votes",
            "are undecided, without votes",
        ),
    ):
        if count:
            yield f"{count:,} {singular if count == 1 else plural}."
    if agreement.is_crowd and not alone.any():
        yield "None has the answer of only one node."
    yield from about_overruled_majorities(agreement, among)


def overruled_majorities(agreement: VoteFindings, among: NDArray[np.bool_] | bool = True) -> int:
    """Count the samples that the published protocol decides against most models.

    The answers of faulty models do not count towards that majority, as they may have sent others.
    ``among`` marks the samples that count.
    """
    if agreement.evidence is not None:
        return 0
    nodes = len(agreement.node_names)
    honest = np.delete(agreement.predictions.reshape(nodes, -1), [*agreement.faulty], axis=0)
    majority = decide(honest, Gate(0, min_support=nodes // 2 + 1), independent=True).labels
    agreed = agreement.labels.ravel()
    return int(
        ((majority != UNDECIDED) & (agreed != UNDECIDED) & (agreed != majority) & among).sum()
    )


def about_overruled_majorities(
    agreement: VoteFindings, among: NDArray[np.bool_] | bool = True
) -> list[str]:
    """Return a sentence if the published protocol has overruled a clear majority; else none."""
    if not (count := overruled_majorities(agreement, among)):
        return []
    advice = f"; with {setting('profile', 'hardened')}, most votes win"
    # Readings that the user has changed may not fit another profile.
    has_changes = agreement.protocol not in ("", *PROFILES)
    return [
        f"In {counted(count, 'sample')}, {name_published(agreement.edited_rules)} overruled the "
        f"label of more than half of the models{'' if has_changes else advice}."
    ]


def rows_of(agreement: VoteFindings) -> Iterator[list[str]]:
    """Yield the header of the printed table, and a row for each of the first samples.

    A row has the agreed answer, the number of votes for it, and the answers of the models that
    answer most of these samples.
    """
    first = [*islice(np.ndindex(agreement.labels.shape), _SHOWN)]
    given = part_of(agreement.votes, np.arange(len(first)))
    shown = np.sort(np.argsort(-votes_of_models(given), kind="stable")[:_SHOWN])
    names, tied, voted = agreement.node_names, agreement.tied, agreement.voted
    nodes = [
        f"{names[node]} (faulty)" if node in agreement.faulty else name_with_role(agreement, node)
        for node in shown.tolist()
    ]
    yield ["sample", "agreed", "votes", *nodes]
    for place, (index, labels) in enumerate(zip(first, labels_of(given, shown).T, strict=True)):
        agreed, *predictions = name_labels(
            agreement.classes, np.append(agreement.labels[index], labels)
        )
        sample = agreement.samples[index[0]] if agreement.samples else index[0]
        inside = [agreement.labels_of_sets[index[1]]] if agreement.labels_of_sets else index[1:]
        votes = f"{agreement.support[index]} of {agreement.cast[index]}"
        yield [
            ", ".join(map(str, (sample, *inside))),
            why_without_label(agreement, place) if agreed is None else str(agreed),
            ""
            if agreed is None
            else "known"
            if not voted[index]
            else f"{votes}, tie"
            if tied[index]
            else votes,
            *("" if answer is None else str(answer) for answer in predictions),
        ]


def why_without_label(agreement: VoteFindings, place: int) -> str:
    """Return the word for a sample that has no agreed label."""
    return "disagreement" if place in agreement.disagreements else "undecided"


def columns_of_table(
    agreement: VoteFindings, *, with_models: bool = True
) -> dict[str, Sequence[object]]:
    """Return the columns of the per-sample result table, except for the sample names.

    In a multi-label task, each label gets a column: 1 if the sample has the label, 0 if not, and
    None if undecided.

    Raises:
        ValueError: the answers are masks.
    """
    if agreement.labels_of_sets:
        found: dict[str, Sequence[object]] = {
            AGREED_SETS[1]: ["; ".join(sorted(map(str, one))) for one in agreement.answers]
        }
        tags = apart_from(found, [*map(str, agreement.labels_of_sets)], "tag")
        for tag, cells in zip(tags, agreement.labels.T, strict=True):
            found[tag] = [None if cell == UNDECIDED else cell for cell in cells.tolist()]
        return found
    if agreement.labels.ndim > 1:
        raise ValueError(
            f"answers of shape {agreement.labels.shape} do not fit a table; use the attribute "
            "answers instead"
        )
    classes = () if agreement.keeps_numbers else agreement.classes
    columns: dict[str, Sequence[object]] = {
        "agreed_label": name_labels(classes, agreement.labels),
        "decided_by": [*agreement.decided_by],
        "support": agreement.support.tolist(),
        "tied": agreement.tied.tolist(),
        "holds_if_one_lies": agreement.holds_if_one_lies.tolist(),
    }
    last = {
        "liars_withstood": agreement.liars_withstood.tolist(),
        "overruled": agreement.overruled.tolist(),
    }
    if with_models and not isinstance(agreement.votes, SparseVotes):
        names = apart_from([*columns, *last], agreement.node_names, "model")
        for name, labels in zip(names, agreement.votes, strict=True):
            columns[name] = name_labels(classes, labels)
    return columns | last


def apart_from(own: Iterable[str], names: Sequence[str], meaning: str) -> list[str]:
    """Return a column name for each of the user's ``names`` that is not one of PoQI's ``own``.

    For example, a model that is called ``support`` gets the column ``support (model)``.
    """
    taken, given, found = {SAMPLE, *own}, {*names}, []
    for name in names:
        column = name
        while column in taken or (column != name and column in given):
            column = f"{column} ({meaning})"
        taken.add(column)
        found.append(column)
    return found


def make_frame(
    package: str, samples: Sequence[Hashable], columns: Mapping[str, Sequence[object]]
) -> DataFrame:
    """Create a data frame with one row per sample.

    ``package`` is ``pandas`` or ``polars``.  If ``samples`` is empty, the rows are numbered.

    Raises:
        ValueError: the package is not supported.
    """
    samples = samples or range(len(next(iter(columns.values()))))
    if package == "polars":
        import polars

        return polars.DataFrame({"sample": [*samples], **columns}, strict=False)
    if package != "pandas":
        raise ValueError(f"the package {package!r} is not supported; use 'pandas' or 'polars'")
    from pandas import DataFrame, Index, Series

    index = Index(samples)
    if index.nlevels == 1:  # A MultiIndex cannot take a single name.
        index = index.rename("sample")
    # Without dtype=object pandas would turn integers beside None into floats.
    held = {
        name: Series(cells, index, dtype=object if None in cells else None)
        for name, cells in columns.items()
    }
    return DataFrame(held, index)


def name_labels(classes: Sequence[Hashable], labels: NDArray[np.int64]) -> list[Hashable]:
    """Convert class numbers to class names; -1 (no answer) becomes None."""
    numbers = range(labels.max(initial=0) + 1)
    # Simulated liars can send a class that no model has named.
    names = [*classes, *(f"label {n}" for n in numbers[len(classes) :])] if classes else numbers
    return [None if label == UNDECIDED else names[label] for label in labels.tolist()]
