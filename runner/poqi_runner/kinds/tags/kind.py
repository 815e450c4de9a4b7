"""Vote on tags: yes or no on each tag of each sample."""

from dataclasses import replace

import numpy as np

from poqi_runner.agreement.export import Results, results_of
from poqi_runner.agreement.result import Agreement
from poqi_runner.agreement.vote import vote
from poqi_runner.kinds.comparison import TruthComparison, accuracies, on_samples, true_like
from poqi_runner.kinds.outputs import LoadedAnswers
from poqi_runner.voting.rules import Rules
from poqi_runner.voting.strays import without_strays


def agree_on(reading: LoadedAnswers, rules: Rules) -> Agreement:
    """Let models agree on the tags of each sample."""
    result = replace(vote(reading.answers, rules), previews=reading.previews)
    if reading.truth is None:
        return result
    return replace(result, truth=true_like(result.labels, reading.truth.values).astype(np.int64))


def compare(result: Agreement, reading: LoadedAnswers) -> TruthComparison:
    """Compute the shares of right votes on the tags, without the strays."""
    if result.truth is None:
        return TruthComparison()
    return accuracies(without_strays(result)[0], on_samples(result.truth >= 0))


def write(result: Agreement, reading: LoadedAnswers, comparison: TruthComparison) -> Results:
    """Return the table, with a column for each tag, and the other files of a vote."""
    return results_of(result)
