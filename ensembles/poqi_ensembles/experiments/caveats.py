"""What an experiment's figures do not show: warnings before the runs, and notes below the table."""

from collections.abc import Iterable, Iterator, Sequence
from functools import partial

import numpy as np

from poqi_common.words import counted, joined
from poqi_ensembles.experiments.adaptive import MOST_RIVALS, has_too_many_lies
from poqi_ensembles.experiments.design import Design
from poqi_ensembles.experiments.enumeration import Enumeration
from poqi_ensembles.experiments.methods import (
    AnyMethod,
    BaselineMethod,
    Ensemble,
    FunctionMethod,
    InsideMethod,
    ProtocolMethod,
    UsersMethod,
    find_protocol,
    is_unchanged,
)
from poqi_ensembles.experiments.missing_votes import describe_outvoting
from poqi_ensembles.experiments.premises import NoCertificateError, check_premises
from poqi_ensembles.experiments.rows import ExperimentRow
from poqi_ensembles.experiments.user_code import ExperimentError
from poqi_ensembles.kinds.outputs import LoadedAnswers
from poqi_ensembles.kinds.repeated_names import warnings_about_repeated_names
from poqi_ensembles.protocol_names import name_published
from poqi_runner.voting.baselines import most_trimmed
from poqi_runner.voting.tally import Integers


def warn_of_repeated_samples(reading: LoadedAnswers) -> Iterator[str]:
    """Yield a warning if samples fall into few named groups; the reader warns of other repeats."""
    if not warnings_about_repeated_names(reading):
        yield from warnings_about_repeated_names(reading, of_groups=True)


def warn_of_design(ensemble: Ensemble, design: Design) -> Iterator[str]:
    """Yield a warning for each method or attack that is not what its name says, on this table."""
    outputs = ensemble.outputs
    for method in design.methods:
        is_trimmed = isinstance(method, BaselineMethod) and method.name == "trimmed_mean"
        if is_trimmed and ensemble.faults >= most_trimmed(outputs.nodes):
            yield (
                f"with {counted(outputs.nodes, 'model')} and f={ensemble.faults}, the trimmed mean "
                f"({method.title}) keeps only the middle scores, and is the median"
            )
    partly_blind = [
        f"the attack {attacker.title}"
        for attacker in design.attackers
        if any(design.placements) and not attacker.is_adaptive
    ]
    partly_blind += [
        f"the method {method.title}"
        for method in design.methods
        if isinstance(method, FunctionMethod)
    ]
    if outputs.kept is not None and partly_blind:
        yield (
            f"{joined(partly_blind)} can see only {outputs.vectors.shape[2]} of the "
            f"{outputs.classes:,} classes, other ones in each sample: its votes, its true label "
            "and a few more; so random lies hit a vote too often, and a column is no fixed class; "
            "to use all classes, give the votes as one-hot probabilities"
        )


def decide_without_liars(ensemble: Ensemble, design: Design) -> dict[str, Integers]:
    """Return the title of each of the user's rules -> its labels for the models' own answers.

    Raises:
        ExperimentError: a rule raises an exception, or breaks its contract.
    """
    outputs = ensemble.outputs
    labels = {}
    for method in design.methods:
        if isinstance(method, FunctionMethod):
            labels[method.title] = method.decide(ensemble, ensemble.scores_for_users)
        elif isinstance(method, InsideMethod):
            labels[method.title] = method.decide(ensemble, outputs.classes_at(outputs.votes))
    return labels


def warn_of_memory(before: dict[str, Integers], after: dict[str, Integers]) -> Iterator[str]:
    """Compare :func:`decide_without_liars` before and after the runs, and yield the warnings."""
    for title, labels in before.items():
        if not np.array_equal(labels, after[title]):
            yield (
                f"the method {title} gives the same answers other labels after the runs than "
                "before; unless it draws lots, all nodes and runs share its state; keep that in an "
                "object that copy.deepcopy can copy, and give the object as the method"
            )


def list_caveats(
    ensemble: Ensemble, design: Design, rows: Sequence[ExperimentRow]
) -> Iterator[str]:
    """Yield the notes that say why an accuracy may be too high, or a certificate lower."""
    outputs = ensemble.outputs
    for rule in (method for method in design.methods if isinstance(method, InsideMethod)):
        decide = partial(rule.decide, ensemble)
        if mistake := describe_outvoting(decide, outputs.nodes, outputs.classes):
            yield f"{rule.title} {mistake}."
    if any(design.placements) and any(attacker.is_adaptive for attacker in design.attackers):
        yield from _describe_adaptive(ensemble, design)
    certified = {row.method for row in rows if row.certified is not None}
    if ensemble.faults and (titles := _join(filter(_has_ballots, design.methods), certified)):
        yield (
            f"{titles}: late messages can leave out up to f honest votes, which lowers certified. "
            "No attack here, not even adaptive, delays messages."
        )


def _describe_adaptive(ensemble: Ensemble, design: Design) -> Iterator[str]:
    learners = [method for method in design.methods if _may_learn(ensemble, method)]
    if learners:
        yield (
            f"{_join(learners)}: adaptive attacks each sample alone, or tips close votes. To a "
            "rule that learns across samples or draws lots, other attacks can do far more harm."
        )
    if functions := _join(one for one in design.methods if isinstance(one, FunctionMethod)):
        yield (
            f"{functions}: adaptive sends a function only one-hot scores. Soft scores can do far "
            "more harm, as to a rule of ranks; try them in an attack of your own."
        )
    if published := _join(filter(_is_published, design.methods)):
        which = "these rules" if any(map(is_unchanged, design.methods)) else name_published()
        yield (
            f"{published}: adaptive only sends wrong labels. To {which}, liars who "
            "equivocate or stay silent can do far more harm."
        )
    medians = (method for method in design.methods if _is_geometric_median(method))
    if ensemble.outputs.vectors.shape[2] > MOST_RIVALS + 1 and (titles := _join(medians)):
        yield f"{titles}: adaptive tries only a sample's {MOST_RIVALS} strongest wrong classes."
    most_liars = max(map(len, design.placements))
    if has_too_many_lies(ensemble.outputs, most_liars):
        inside = (method for method in design.methods if isinstance(method, InsideMethod))
        if titles := _join(
            rule for rule in inside if not _is_enumerated(ensemble, rule, most_liars)
        ):
            yield (
                f"{titles}: there are too many lies to try, so the adaptive liars all sign the "
                "same label. Other lies can do more harm."
            )


def _may_learn(ensemble: Ensemble, method: AnyMethod) -> bool:
    if not isinstance(method, UsersMethod):
        return False
    outputs = ensemble.outputs
    try:
        if isinstance(method, InsideMethod):
            check_premises(partial(method.decide, ensemble), outputs.classes_at(outputs.votes))
        else:
            check_premises(partial(method.decide, ensemble), ensemble.scores_for_users)
    except ExperimentError:  # A rule that needs the whole table may well fail on a part of it.
        return True
    return False


def _is_enumerated(ensemble: Ensemble, method: InsideMethod, liars: int) -> bool:
    try:
        Enumeration(partial(method.decide, ensemble), ensemble.outputs, liars, late=0)
    except NoCertificateError:
        return False
    return True


def _has_ballots(method: AnyMethod) -> bool:
    protocol = find_protocol(method)
    return protocol is not None and protocol.readings.agree_on == "evidence"


def _is_geometric_median(method: AnyMethod) -> bool:
    return isinstance(method, BaselineMethod) and method.name == "geometric_median"


def _is_published(method: AnyMethod) -> bool:
    return isinstance(method, ProtocolMethod) and method.readings.agree_on == "label"


def _join(methods: Iterable[AnyMethod], among: set[str] | None = None) -> str:
    """Return the titles of methods for a sentence; with ``among``, only those in it."""
    return joined([method.title for method in methods if among is None or method.title in among])
