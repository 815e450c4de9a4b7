"""Whether the ``composed`` engine answers a question, with the rules as they are now."""

from poqi_checker.composable import Setting, is_composable, unmet_condition
from poqi_checker.poqi_protocol.assumptions.authors import ignores_impostors
from poqi_checker.poqi_protocol.assumptions.symmetry import compares_labels
from poqi_checker.poqi_protocol.compositional.independence import views_are_independent
from poqi_checker.poqi_protocol.compositional.premises import broken_premise, meets_premises
from poqi_core.config import Config
from poqi_core.properties import Property


def obstacle_to_composition(question: Setting) -> str | None:
    """Return why the ``composed`` engine cannot answer ``question``; None if it can.

    The question's properties are ignored here; :func:`is_composable` checks those.
    """
    reason = unmet_condition(question)
    if reason is None and (edit := obstacle_in_rules(question.config)) is not None:
        reason = f"{edit}, so the engine composed cannot be used; leave out --engine"
    return reason


def obstacle_in_rules(config: Config) -> str | None:
    """Return how edited rules keep views from being explored one at a time; None if they do not.

    ``config`` must have separate views (:func:`has_separate_views`).
    """
    if not ignores_impostors(config):
        return "these rules heed messages from nodes that may not send them"
    if not (compares_labels(config) and views_are_independent(config)):
        return "these rules do not treat all labels, nodes or views alike"
    return None if meets_premises(config) else f"with these rules, {broken_premise(config)}"


def composes(question: Setting, entry: Property) -> bool:
    """Return whether the ``composed`` engine is the one selected to check ``entry``."""
    if question.engine == "auto":
        return is_composable(question, entry) and obstacle_to_composition(question) is None
    return question.engine == "composed"
