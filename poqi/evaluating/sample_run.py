"""One sample of an evaluation as a run of the protocol: what it violates, and its trace."""

from collections.abc import Callable, Hashable, Iterator, Sequence
from dataclasses import dataclass, replace
from functools import cached_property, partial
from typing import NamedTuple

import numpy as np

import poqi_traces
from poqi.evaluating.voters import Voters
from poqi_common.arguments import spell_argument, spell_either
from poqi_common.errors import CommandError
from poqi_common.words import counted, first_of
from poqi_core.messages.events import Sample
from poqi_core.messages.prediction import ABSTAINS, Label, label_or_batch_of, labels_of
from poqi_core.properties import property_named
from poqi_core.runs.possible_events import ExecutedStep
from poqi_core.runs.run import Names, Run
from poqi_ensembles.agreement.vote import create_simulation, mixes_samples
from poqi_ensembles.kinds.classes.evaluation import name_what_nodes_lack, needs_no_messages
from poqi_ensembles.kinds.outputs import LoadedAnswers
from poqi_runner.simulation.crashes import are_too_few_running
from poqi_runner.simulation.excerpt import SampleRun, cut_from_count, cut_from_simulation
from poqi_runner.voting.edited_vote import MOST_NODES
from poqi_runner.voting.rules import Rules
from poqi_runner.voting.tally import find_unanswered
from poqi_traces import Breach, Trace
from poqi_traces.itf.file import LARGEST_FILE, is_too_large, write_readable
from poqi_traces.poqi_run import PoqiRun
from poqi_traces.shrinking.renaming import labels_in
from poqi_traces.text.words import node_names

_SAFETY = ("agreement", "integrity")
"""The properties that decisions about one sample can violate; the first that does is named."""

_RENUMBERED = (
    "The evaluation numbers so many classes anew for each sample.  Here the labels of the other "
    "samples are therefore named like those with the same number in this one."
)


class CountedTie(NamedTuple):
    """A tie that scores have broken; only the pickled explanations of earlier releases have one.

    Attributes:
        label: the label of the evaluation.
        scores: label -> the sum of the models' scores, for the labels with most votes.
    """

    label: Label
    scores: dict[Label, float]


@dataclass(frozen=True)
class EvaluatedSample:
    """The run of one sample in an evaluation.

    Attributes:
        number: the position of the sample, from 0.
        truth: the name of its true label; None if it has none.
        caveat: a sentence on what the run shows only in part; usually empty.
        first_given_up: the name of the first of the run's ``interventions``, if it has any.
        is_unanswered: True if no model answers the sample, so that it counts as undecided.
        lacks_votes: True if some running model does not answer it.
    """

    number: int
    found: SampleRun
    rules: Rules
    truth: str | None
    tie: CountedTie | None = None
    caveat: str = ""
    first_given_up: str = ""
    is_unanswered: bool = False
    lacks_votes: bool = False

    @property
    def is_given_up(self) -> bool:
        """True if a node was stuck on this sample, so that the simulation moved all nodes on."""
        return self.number in self.found.interventions

    @property
    def lacks_nodes(self) -> bool:
        """True if the sample was given up, and crashes leave too few nodes for any decision."""
        return self.is_given_up and are_too_few_running(self.run.config, self.rules.crashed)

    @property
    def note_on_crashes(self) -> str:
        """A sentence on how a trace stores the crashed nodes; empty without any."""
        crashed, kind = self.rules.crashed, self.run.fault.adjective
        stored = f"{kind} nodes that send" if crashed[1:] else f"a {kind} node that sends"
        return (
            f"A trace stores crashed {node_names(crashed)} as {stored} nothing." if crashed else ""
        )

    @property
    def run(self) -> Run:
        """The whole run, which can go on after a violation."""
        return self.found.run

    @cached_property
    def steps(self) -> Sequence[ExecutedStep]:
        """The steps of :attr:`run`."""
        return _replayed(self.run).executed_steps

    @cached_property
    def decisions(self) -> dict[int, list[Label]]:
        """Honest node -> the labels that it has decided for the sample in the evaluation."""
        if self.tie is not None:
            return {node: [self.tie.label] for node in self.run.honest}
        return _decisions(self.steps, self.run, self.number)

    @cached_property
    def ending(self) -> tuple[PoqiRun, Breach | None]:
        """The run up to its first violation, at which a trace must end, and that violation."""
        whole = _replayed(self.run)
        for entry in map(property_named, _SAFETY):
            if whole.violation(entry) is not None:
                ongoing = PoqiRun(self.run, [entry])
                for delivery in self.run.deliveries:
                    before = ongoing.records[delivery.node]
                    has_result = ongoing.perform(delivery).record != before
                    if has_result and (violation := ongoing.violation(entry)):
                        return ongoing, Breach(entry.name, *violation)
        whole.properties = [property_named("termination")]
        return whole, next((Breach(name, *how) for name, how in whole.violations().items()), None)

    def record(self, command: str) -> Trace:
        """Return the run as a trace; ``command`` is stored in it.

        Raises:
            CommandError: no trace file can hold the run.
        """
        if self.decisions != _decisions(self.steps, self.run, self.number):
            raise CommandError(
                "no run of the protocol has this label, as nodes sign no scores, so there is none "
                "to save"
            )
        ongoing, breach = self.ending
        run = replace(self.run, deliveries=self.run.deliveries[: ongoing.length])
        if breach is not None and breach.property in _SAFETY:
            run = _without_later_samples(run, self.number)
        if is_too_large(run):
            raise self._too_large()
        name = breach and breach.property
        scope = f"{self.note_on_crashes} {self.caveat}".strip()
        return poqi_traces.record(
            run, name, profile=self.rules.profile, scope=scope, command=command
        )

    def as_file(self, command: str) -> str:
        """Return the text of the trace file.

        Raises:
            CommandError: no trace file can hold the run.
        """
        text = write_readable(self.record(command))
        if text is None:
            raise self._too_large()
        return text

    def _too_large(self) -> CommandError:
        size = f"{counted(len(self.steps), 'step')} of {counted(len(self.run.honest), 'node')}"
        remedy = spell_either(command="leave out --trace, or ", call="")
        return CommandError(
            f"this run has {size}, too many for a trace file of at most "
            f"{LARGEST_FILE // 2**20} MiB; {remedy}evaluate fewer models"
        )


def _replayed(run: Run) -> PoqiRun:
    ongoing = PoqiRun(run, [])
    for delivery in run.deliveries:
        ongoing.perform(delivery)
    return ongoing


def _decisions(steps: Sequence[ExecutedStep], run: Run, sample: int) -> dict[int, list[Label]]:
    histories = {step.delivery.node: step.record.history for step in steps}
    return {
        node: [entry.label for entry in histories.get(node, ()) if entry.sample == sample]
        for node in run.honest
    }


def _without_later_samples(run: Run, sample: int) -> Run:
    """Drop the samples after ``sample`` that no node begins."""
    begun = (one.event.index for one in run.deliveries if isinstance(one.event, Sample))
    count = max(sample, *begun) + 1 - run.start_sample
    names = run.names and run.names._replace(samples=run.names.samples[:count])
    return replace(run, predicted=run.predicted[:count], names=names)


def find_sample(reading: LoadedAnswers, wanted: str) -> int:
    """Return the position of the sample that has the name ``wanted``, or else that number.

    Raises:
        CommandError: there is no such sample, or several have that name.
    """
    names, option = [*map(str, reading.answers.samples)], spell_argument("explain")
    found = [sample for sample, name in enumerate(names) if name == wanted]
    if len(found) > 1:
        raise CommandError(
            f"{option}: {len(found):,} samples are called {wanted!r}; name one by its number: "
            + first_of([*map(str, found)], 5)
        )
    if found:
        return found[0]
    digits = wanted.replace(",", "")  # Reports group the digits.
    if digits.isdecimal() and len(digits) < 20 and int(digits) < reading.samples:
        return int(digits)
    named = f", or a name, from {names[0]!r} to {names[-1]!r}" if names else ""
    raise CommandError(
        f"{option}: there is no sample {wanted!r}; give a number from 0 to "
        f"{reading.samples - 1}{named}"
    )


def check_that_protocol_runs(voters: Voters, rules: Rules, *, has_known: bool = False) -> None:
    """Check that nodes decide these answers, or that a count stands in for them.

    Raises:
        CommandError: they do not, so there is no run to explain.
    """
    answers = None if voters.reading is None else voters.reading.answers
    nodes = len(voters.names)
    if not voters.has_classes:
        why = f"these answers are {voters.kind}"
    elif has_known or rules.weights is not None:
        option = spell_argument("known" if has_known else "weights")
        why = f"{option} counts votes without one"
    elif answers and name_what_nodes_lack(answers, rules):
        why = "the votes of a crowd are counted without one"
    elif nodes > MOST_NODES and needs_no_messages(rules, nodes):
        why = f"the votes of more than {MOST_NODES} models are counted without one"
    else:
        return
    instead = spell_either(command="--save-labels FILE writes", call="vote.to_frame() has")
    raise CommandError(
        f"{spell_argument('explain')} needs a run of the protocol on classes, but {why}; {instead} "
        "the result of each sample"
    )


def evaluate_sample(
    reading: LoadedAnswers,
    rules: Rules,
    sample: int,
    classes: Sequence[Hashable] = (),
    progress: Callable[[int], object] = lambda done: None,
) -> EvaluatedSample:
    """Evaluate the samples up to ``sample``, and return its run.

    ``classes`` names the classes if ``reading`` does not.  ``progress`` gets the finished samples.

    Raises:
        ValueError: the rules do not fit the models.
    """
    nodes, caveat = len(reading.sources), ""
    rules.check(nodes)
    if needs_no_messages(rules, nodes):
        found = cut_from_count(rules.config(nodes), reading.answers.labels, sample)
    else:
        found, caveat = _simulated(reading, rules, sample, progress)
    known = reading.answers.classes or classes

    def class_name(label: Label) -> str:
        name = str(known[label] if label < len(known) else label)
        return f"class {name}" if name.isdecimal() else name

    def sample_name(number: int) -> str:
        return str(reading.answers.samples[number] if reading.answers.samples else number)

    samples = range(found.run.start_sample, found.run.start_sample + len(found.inputs))
    names = Names(
        tuple(reading.names),
        tuple(map(sample_name, samples)),
        tuple((one, class_name(one)) for one in sorted({*_labels_in(found)} - {ABSTAINS})),
    )
    true = ABSTAINS if reading.truth is None else int(reading.truth.values[sample])
    found = found._replace(run=replace(found.run, names=names))
    first_given_up = sample_name(found.interventions[0]) if found.interventions else ""
    truth = None if true < 0 else class_name(true)
    is_unanswered = sample in find_unanswered(reading.answers.votes)
    lacks_votes = bool(np.delete(reading.answers.labels[:, sample], [*rules.crashed]).min() < 0)
    return EvaluatedSample(
        sample, found, rules, truth, None, caveat, first_given_up, is_unanswered, lacks_votes
    )


def _simulated(
    reading: LoadedAnswers, rules: Rules, sample: int, progress: Callable[[int], object]
) -> tuple[SampleRun, str]:
    """Return the run of a sample in a simulation, and a caveat."""
    scores = reading.scores()
    cut = partial(cut_from_simulation, partial(create_simulation, scores, rules), sample)
    if (kept := scores.kept) is None:
        return cut(None, progress), ""
    found = cut(lambda number: kept[number].tolist(), progress)
    if not mixes_samples(found.run.config):
        return found, ""
    # If a message counts towards another sample, so does the index that the simulation sends.
    exact = cut(lambda number: kept[sample].tolist(), progress)
    own, theirs = (
        _decisions(_replayed(one.run).executed_steps, one.run, sample) for one in (found, exact)
    )
    return (found, "") if own == theirs else (exact, _RENUMBERED)


def _labels_in(found: SampleRun) -> Iterator[Label]:
    """Yield the labels that the inputs and the first states of a run have."""
    for labels, told in found.inputs:
        yield from labels
        for liar, claims in told.items():
            yield from (label for node, label in enumerate(claims) if node != liar)
    for state in map(found.run.initial_state, found.run.honest):
        yield from (
            () if state.prediction is None else labels_of(label_or_batch_of(state.prediction))
        )
        yield from (
            one for conflict in state.conflicts for one in conflict.labels if one is not None
        )
        yield from (*state.log.decided, *(tally.label for tally in state.log.commits))
        yield from (label for kept in state.early for label in labels_in(kept))
