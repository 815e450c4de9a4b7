"""The way from a request for ``robustness`` to its table, for the command and the function."""

from collections.abc import Iterator

from poqi.certifying.robustness import MOST_LIARS, Robustness, robustness
from poqi.evaluating.inputs import load_labelled_answers
from poqi.evaluating.requests import RobustnessRequest
from poqi_common.words import counted, inflected
from poqi_ensembles.kinds.outputs import LoadedAnswers


def measure_robustness(request: RobustnessRequest) -> tuple[LoadedAnswers, Robustness, list[str]]:
    """Read the answers that the request names, and return ``(answers, robustness, warnings)``.

    Raises:
        DataError, ConfigError, QuestionError: the answers are invalid, or do not suit the rules.
    """
    reading, warnings = load_labelled_answers(request.source)
    return reading, robustness(reading.labelled_scores(), request.select_readings()), warnings


def remarks_on_few_models(answer: Robustness) -> Iterator[str]:
    """Yield why the table has rows without a guarantee.

    Nothing in the input is wrong then, so only the command says it; the function has ``faults``.
    """
    if answer.faults < MOST_LIARS:
        yield (
            f"{counted(len(answer.names), 'model')} "
            f"{inflected(len(answer.names), 'tolerates', 'tolerate')} "
            f"{'one liar' if answer.faults else 'no liar'}; if more lie than the quorum assumes (f "
            f"= {answer.faults}), nothing is guaranteed; tolerating one liar needs 4 models, and "
            "two liars 7"
        )
