"""The option ``--crashed-nodes``: where it applies, and the answers without the unsent votes."""

from collections.abc import Mapping
from dataclasses import replace

from poqi.evaluating.source import list_names
from poqi.evaluating.voters import Voters
from poqi_common.arguments import spell_argument
from poqi_common.errors import CommandError
from poqi_core.messages.prediction import ABSTAINS
from poqi_ensembles.kinds.checks import agreeing_by_chance
from poqi_ensembles.kinds.outputs import LoadedAnswers
from poqi_runner.voting.crowd import is_crowd_beside
from poqi_runner.voting.rules import Rules


def list_crashed_nodes(given: object) -> tuple[str, ...]:
    """Return the names or numbers in the argument ``crashed_nodes``.

    Raises:
        CommandError: it is a dict, whose values would be lost.
    """
    if isinstance(given, Mapping):
        raise CommandError(
            "crashed_nodes names nodes that are down for the whole run; give a list, not a dict"
        )
    return list_names(given) or ()


def check_that_nodes_can_crash(voters: Voters, rules: Rules, *, has_known: bool) -> None:
    """Check that messages can be simulated, if the rules have crashed nodes.

    Raises:
        CommandError: the vote can only be counted.
    """
    if not rules.crashed:
        return
    if not voters.has_classes:
        why = f"these answers are {voters.kind}"
    elif has_known or rules.weights is not None:
        why = f"with {spell_argument('known' if has_known else 'weights')} votes are only counted"
    elif rules.faults is None and voters.reading is not None and _is_crowd(voters.reading, rules):
        why = f"the votes of a crowd are only counted, unless you give {spell_argument('faults')}"
    else:
        return
    exclude = spell_argument("exclude", [voters.names[node] for node in rules.crashed])
    raise CommandError(
        f"{spell_argument('crashed_nodes')} needs simulated messages about classes, but {why}; to "
        f"vote without these models, use {exclude} instead"
    )


def _is_crowd(reading: LoadedAnswers, rules: Rules) -> bool:
    return reading.answers.may_be_crowd and is_crowd_beside(reading.answers.votes, rules.crashed)


def withhold_votes(reading: LoadedAnswers, rules: Rules) -> LoadedAnswers:
    """Move the votes of the crashed nodes to ``unsent``, so that nothing can count them.

    Raises:
        DataError: a table of all votes would be too large.
    """
    if not rules.crashed:
        return reading
    votes, crashed = reading.answers.labels.copy(), [*rules.crashed]
    unsent = votes[crashed]
    votes[crashed] = ABSTAINS
    answers = reading.answers._replace(
        votes=votes,
        unsent=unsent,
        may_be_crowd=False,  # The empty rows must not make the models look like one.
        agreeing_by_chance=(*agreeing_by_chance(reading.names, votes),),
    )
    return replace(reading, answers=answers)
