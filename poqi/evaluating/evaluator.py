"""The way from a request for ``evaluate`` to its results, for the command and the function."""

from collections.abc import Callable
from dataclasses import dataclass, replace
from typing import cast

from poqi.evaluating.converted_scores import convert_scores
from poqi.evaluating.crashed_nodes import withhold_votes
from poqi.evaluating.inputs import load_answers
from poqi.evaluating.report import list_bundled_classes, name_bundled_classes
from poqi.evaluating.requests import EvaluateRequest
from poqi.evaluating.rules import build_rules, hide_known_labels
from poqi.evaluating.sample_run import (
    EvaluatedSample,
    check_that_protocol_runs,
    evaluate_sample,
    find_sample,
)
from poqi.evaluating.voters import Voters
from poqi.evaluating.votes import warnings_about_long_simulation, warnings_about_missing_votes
from poqi_common.arguments import spell_argument
from poqi_common.errors import CommandError
from poqi_common.progress import StepProgress, TaskProgress
from poqi_core import ConfigError
from poqi_ensembles.agreement.result import Agreement
from poqi_ensembles.kinds.classes import kind as classes
from poqi_ensembles.kinds.classes.evaluation import KeepsSamples, needs_no_messages
from poqi_ensembles.kinds.comparison import TruthComparison
from poqi_ensembles.kinds.outputs import LoadedAnswers
from poqi_ensembles.kinds.registry import ANSWER_KINDS
from poqi_runner.errors import DataError
from poqi_runner.voting.rules import Rules


@dataclass(frozen=True)
class Evaluator:
    """A request whose answers are read, and whose rules are chosen.

    Its methods raise :class:`~poqi_common.errors.CommandError` if the rules do not fit the answers.
    """

    request: EvaluateRequest
    reading: LoadedAnswers
    rules: Rules

    def warnings_about_time(self, samples: int) -> list[str]:
        """Return a warning if the evaluation of so many ``samples`` can take minutes."""
        return [*warnings_about_long_simulation(self.reading, self.rules, samples)]

    def warnings_about_rules(self) -> list[str]:
        """Return warnings if the rules are not made for so many liars, or for missing votes."""
        warnings = [*self.rules.warnings(len(self.reading.sources))]
        if self.reading.has_classes:
            remedy = f"add {spell_argument('profile', 'hardened')}"
            warnings += warnings_about_missing_votes(
                self.reading, self.rules.readings, remedy, self.rules.crashed
            )
        return warnings

    def prepare_simulation(self) -> Evaluator:
        """Return an evaluator with converted scores, if a simulation will need all of them."""
        reading = self.reading
        if not reading.has_classes or needs_no_messages(self.rules, len(reading.sources)):
            return self
        try:
            return replace(self, reading=convert_scores(reading))
        except DataError as error:
            raise CommandError(str(error)) from None

    def compare(self, keep: KeepsSamples | None = None) -> TruthComparison[object]:
        """Let the models vote on all samples, and show the progress; ``keep`` is for a table."""
        # The report shows how the files were read, so the result need not.
        reading = replace(self.reading, answers=self.reading.answers._replace(guess=""))
        try:
            if reading.has_classes and not needs_no_messages(self.rules, len(reading.sources)):
                with StepProgress(reading.samples, "samples") as progress:
                    return TruthComparison(*classes.compare(reading, self.rules, progress, keep))
            with TaskProgress("counting the votes"):
                if reading.has_classes:  # Edited rules can need a simulation even so.
                    return TruthComparison(*classes.compare(reading, self.rules, keep=keep))
                return ANSWER_KINDS[reading.kind].compare(reading, self.rules)
        except ValueError as error:
            raise CommandError(str(error)) from None

    def name_classes(self, comparison: TruthComparison[object]) -> Agreement:
        """Return the vote on classes for a report, in which the bundled classes have names."""
        return name_bundled_classes(cast("Agreement", comparison.result), self.request.source)

    def find_sample(self, wanted: str) -> int:
        """Return the position of the sample to explain, which has this name or number."""
        has_known = self.rules.known is not None
        check_that_protocol_runs(Voters.of(self.reading), self.rules, has_known=has_known)
        return find_sample(self.reading, wanted)

    def explain(self, sample: int) -> EvaluatedSample:
        """Return the run of the sample at this position, and show the progress."""
        names, total = list_bundled_classes(self.request.source), sample + 1
        try:
            with StepProgress(total, "samples") as progress:
                return evaluate_sample(
                    self.reading, self.rules, sample, names, lambda done: progress(min(done, total))
                )
        except ValueError as error:
            raise CommandError(str(error)) from None


def load_evaluator(request: EvaluateRequest, warn: Callable[[str], object]) -> Evaluator:
    """Read the answers that the request names, and choose the rules for them.

    Raises:
        CommandError: the answers are invalid, or the request does not fit them.
    """
    is_simulated = request.profile in ("paper", "literal") or bool(request.faulty_nodes)
    needs_table = is_simulated and request.source.kind != "masks"
    try:
        reading = load_answers(
            request.source,
            needs_table=needs_table,
            faults=request.faults,
            crashed=request.crashed_nodes,
        )
        rules = build_rules(request, reading)
        reading = withhold_votes(reading, rules)
    except (DataError, ConfigError) as error:
        raise CommandError(str(error)) from None
    for warning in reading.answers.warnings:
        warn(warning)
    return Evaluator(request, hide_known_labels(reading, rules), rules)
