"""The way from the options of ``poqi robustness`` to its table; also for its function."""

import argparse
from collections.abc import Iterator

from poqi.evaluating.asking import add_model_options
from poqi.evaluating.inputs import add_outputs_options, labelled_answers
from poqi.evaluating.robustness import MOST_LIARS, Robustness, robustness
from poqi.options.common import add_reading_option
from poqi_core.readings import Readings
from poqi_runner.kinds.outputs import LoadedAnswers


def add_robustness_options(parser: argparse.ArgumentParser) -> None:
    """Declare the options that select the answers, and the rules of the protocol."""
    add_model_options(parser)
    add_outputs_options(parser)
    add_reading_option(parser)
    parser.set_defaults(profile="hardened")


def measured_robustness(
    arguments: argparse.Namespace, readings: Readings
) -> tuple[LoadedAnswers, Robustness, list[str]]:
    """Read the answers that the options name, and return ``(answers, robustness, warnings)``.

    Raises:
        DataError, ConfigError, QuestionError: the answers are invalid, or do not suit the rules.
    """
    reading, warnings = labelled_answers(arguments)
    return reading, robustness(reading.labelled_scores(), readings), warnings


def remarks_on_few_models(answer: Robustness) -> Iterator[str]:
    """Yield why the table has rows without a guarantee.

    Nothing in the input is wrong then, so only the command says it; the function has ``faults``.
    """
    if answer.faults < MOST_LIARS:
        yield (
            f"{len(answer.names)} models tolerate {'one liar' if answer.faults else 'no liar'}; "
            f"if more lie than the quorum assumes (f = {answer.faults}), nothing is guaranteed; "
            "tolerating one liar needs 4 models, and two liars 7"
        )
