"""Show a run whose liars are on time, if one violates the property in the given predictions.

Random runs and shrinking let liars send in any round, and the paper's authors could object to that.
In the run of :mod:`..adversary.splitting`, a node falls behind on votes that come at once.
"""

from dataclasses import replace

from poqi_checker.instance import Instance, Pattern
from poqi_checker.poqi_protocol.adversary.player import Player, up_to_violation
from poqi_checker.poqi_protocol.adversary.split_run import SplitRun
from poqi_checker.poqi_protocol.adversary.splitting import Split, splitting_primaries
from poqi_checker.poqi_protocol.conformance.shipped import is_edited
from poqi_checker.poqi_protocol.results.verdicts import QuestionResult
from poqi_checker.question import Question
from poqi_core.config import Config
from poqi_core.properties import Property
from poqi_core.runs.run import Run


def predictions_that_split(config: Config) -> tuple[Pattern, ...] | None:
    """Return two samples on which f liars can leave a node behind, such as ``AAB?,BBB?``.

    The result is None if there are none for so many nodes and liars.
    """
    honest, liars = config.nodes - config.faults, (None,) * config.faults
    against = max(1, config.objections_needed - config.faults)
    first = (*[0] * (honest - against), *[1] * against, *liars)
    if against >= honest or 0 not in splitting_primaries(config, first, Split.BEHIND):
        return None
    return first, (*[1] * honest, *liars)


def with_timely_liars(question: Question, found: QuestionResult) -> QuestionResult:
    """Return ``found``, in which the run with timely liars replaces each that it can."""
    is_planned = question.network == "rounds" and question.fault.forges and question.samples > 1
    has_all_lies = question.adversary_labels is None
    if question.predictions is None or not (is_planned and has_all_lies):
        return found
    instance = question.instance(question.predictions)
    splitting = splitting_primaries(instance.config, instance.predicted[0], Split.BEHIND)
    if instance.config.primary(instance.start_view) not in splitting or is_edited(question.config):
        return found
    results = []
    for entry, result in zip(question.properties, found.results, strict=True):
        is_open = result.run is not None and not (result.shortest or entry.when_stuck)
        run = _violating_run(instance, entry) if is_open else None
        results.append(result if run is None else replace(result, run=run))
    return replace(found, results=tuple(results))


def _violating_run(instance: Instance, entry: Property) -> Run | None:
    """Play the run within the bounds of ``instance``; return it if it violates ``entry``."""
    player = Player(instance.run("rounds", ()), [entry])
    planned = SplitRun(instance.config, instance.predicted, instance.start_view, Split.BEHIND)
    for node, event, number in planned.steps():
        while player.round < number:
            player.next_round()
        if player.take(node, event, player.effect(node, event)) is None:
            break
    played = player.result()
    return up_to_violation(played.run, entry) if played.violated else None
