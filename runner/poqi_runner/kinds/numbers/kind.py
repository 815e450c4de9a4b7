"""Agree on the median of the models' numbers, and bound the effect of lies."""

import numpy as np

from poqi_runner.agreement.export import Results
from poqi_runner.errors import setting
from poqi_runner.kinds.comparison import TruthComparison, compared, on_samples, true_like
from poqi_runner.kinds.numbers.result import AgreedNumbers
from poqi_runner.kinds.outputs import LoadedAnswers
from poqi_runner.voting.medians import medians_of
from poqi_runner.voting.rules import Rules


def agree_on(reading: LoadedAnswers, rules: Rules) -> AgreedNumbers:
    """Let models agree on the median of their numbers.

    ``rules`` supplies f and ``min_support``, the minimum number of answers per sample.

    Raises:
        ValueError: there are too few models for f liars, or ``rules`` asks for an attack or the
            published protocol.
    """
    if rules.exchanges_messages:
        raise ValueError(
            f"{setting('kind', 'numbers')} cannot be combined with {setting('attack')}, or with "
            f"{setting('profile', 'paper')} or {setting('profile', 'literal')}"
        )
    if rules.weights is not None or rules.known is not None:
        option = setting("weights" if rules.known is None else "known")
        raise ValueError(f"the median of numbers has no weights; leave out {option}")
    matched = reading.numbers
    assert matched is not None
    numbers = np.stack([*matched.nodes.values()])
    gate = rules.gate(np.where(np.isnan(numbers), -1, 0), may_be_crowd=matched.may_be_crowd)
    return AgreedNumbers(
        *medians_of(numbers, gate.faults, gate.min_support),
        predictions=numbers,
        faults=rules.tolerated_faults(len(numbers)),
        nodes=reading.answers.nodes,
        samples=matched.samples,
        gate=gate,
    )


def compare(result: AgreedNumbers, reading: LoadedAnswers) -> TruthComparison:
    """Compute the mean absolute errors."""
    if reading.truth is None:
        return TruthComparison()
    true = true_like(result.answers, reading.truth.values)
    errors = [f"{np.nanmean(abs(own - true)):g}" for own in (result.answers, *result.predictions)]
    return compared(f"mean error{on_samples(~np.isnan(true))}", reading.names, errors)


def write(result: AgreedNumbers, reading: LoadedAnswers, comparison: TruthComparison) -> Results:
    """Return the table of the agreed numbers and their ranges."""
    return result.results(with_models=False)
