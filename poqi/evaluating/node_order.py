"""When the order of the nodes matters, and the warning if saved outputs have changed it."""

from poqi.evaluating.requests import EvaluateRequest
from poqi.evaluating.source import AnswerSource
from poqi_ensembles.kinds.classes.evaluation import needs_no_messages
from poqi_ensembles.kinds.outputs import LoadedAnswers
from poqi_ensembles.models.cache.order import are_positional, warn_of_order
from poqi_runner.voting.rules import Rules


def warnings_about_order(source: AnswerSource, reading: LoadedAnswers) -> list[str]:
    """Return a warning if the models ran in another order, and the user has not chosen this one."""
    return [] if source.nodes else [*warn_of_order(source.paths, reading.sources)]


def depends_on_order(request: EvaluateRequest, reading: LoadedAnswers, rules: Rules) -> bool:
    """Return whether an evaluation simulates messages, or is given nodes by their positions."""
    if are_positional([*request.faulty_nodes, *request.crashed_nodes], rules.weights):
        return True
    if not reading.has_classes:
        return rules.exchanges_messages
    return request.explain is not None or not needs_no_messages(rules, len(reading.sources))
