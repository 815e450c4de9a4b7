"""Witnesses: from a figure of ``poqi certify`` to the run of the protocol that causes it."""

from collections import Counter
from collections.abc import Hashable, Iterator, Sequence
from dataclasses import dataclass, replace
from functools import partial
from itertools import chain, islice, takewhile
from pathlib import Path
from typing import TypeAlias

import numpy as np

import poqi_traces
from poqi.checking.api import Counterexample
from poqi.evaluating.certification import (
    MOST_SEARCHED_NODES,
    CertificationRequest,
    certify_protocol,
    with_liars,
)
from poqi.evaluating.harm import Flags, Placement, number_of
from poqi_checker.instance import QuestionError
from poqi_checker.poqi_protocol.adversary.player import up_to_violation
from poqi_checker.poqi_protocol.analyses.attacks import (
    DAMAGES,
    AttackedSample,
    AttackPlan,
    from_the_sample_before,
    play,
    within_the_sample,
)
from poqi_common.parallel import in_processes
from poqi_common.progress import StepProgress
from poqi_common.words import joined
from poqi_core import Config
from poqi_core.messages.prediction import ABSTAINS, Label, Prediction, Softmax
from poqi_core.properties import property_named
from poqi_core.readings import Readings, profile_named
from poqi_core.runs.run import Names, Run
from poqi_runner.errors import DataError
from poqi_runner.kinds.outputs import LoadedAnswers
from poqi_runner.votes import VoteScores
from poqi_runner.voting.tally import Integers

_Pair: TypeAlias = tuple[tuple[Label, ...], tuple[Label, ...]]
"""The labels of all models for a sample's predecessor and for the sample, whose true label is 0."""

_COUNTED_RUNS, _WITNESS_RUNS = 6, 40
"""How many attacks of a kind are played on one sample: for the count, and for a witness."""

_COUNTING_WORK = 100_000
"""The most pairs of patterns on which the count plays attacks, times the square of N."""

_LETTERS = 26
"""With more classes, a trace has the scores of only those classes that occur in the run."""


@dataclass(frozen=True, repr=False)
class SampleWitness:
    """Result of :func:`poqi.witness`: a run of the protocol in which liars attack one sample.

    It is true only if the verdict is ``holds``.

    Attributes:
        sample: the name of the sample, or its number.
        truth: the name of its true label.
        profile: the protocol.
        damage: what the liars aim at: ``breakable``, ``differ`` or ``blocked``.
        verdict: ``violated`` if the run shows the damage; ``holds`` if no liars can do it;
            ``undetermined`` if it is only within the upper bound of :func:`poqi.certify`.
        sentence: the result in words.
        trace: the run, for :mod:`poqi_traces`; None if there is none.  With ``holds``, it is the
            strongest attack on ``hardened``, which fails.
    """

    sample: str
    truth: str
    profile: str
    damage: str
    verdict: str
    sentence: str
    trace: poqi_traces.Trace | None = None

    def show(self) -> None:
        """Print the run step by step.

        Raises:
            ValueError: there is no run.
        """
        self._run().show()

    def save(self, path: str | Path) -> None:
        """Write the run to a file, as :meth:`poqi.Counterexample.save` does.

        Raises:
            ValueError: there is no run, or the extension is not supported.
            OSError: the file cannot be written.
        """
        self._run().save(path)

    def _run(self) -> Counterexample:
        if self.trace is None:
            raise ValueError(f"there is no run. {self.sentence}")
        return Counterexample(self.trace)

    def __bool__(self) -> bool:
        return self.verdict == "holds"

    def __repr__(self) -> str:
        return self.sentence


def broken_by_the_sample_before(
    request: CertificationRequest, readings: Readings, among: Flags
) -> Flags:
    """Return which samples ``among`` these get a wrong label from commits for the sample before.

    A sample counts only if a run of the protocol's code on its pattern of labels has shown that.
    """
    outputs = request.outputs
    labels, truth = _classes(request, request.labels).T.tolist(), _classes(request, outputs.truth)
    # If any nodes may lie, a rotation of the nodes is the same as another start view.
    turns = range(outputs.nodes if isinstance(request.liars, int) else 1)
    pairs = {
        sample: min(_pair(labels[sample - 1 : sample + 1], int(truth[sample]), by) for by in turns)
        for sample in sorted({*np.flatnonzero(among).tolist()} - {0, *outputs.after_gaps})
    }
    most = Counter(pairs.values()).most_common(_COUNTING_WORK // outputs.nodes**2)
    config, broken = Config(outputs.nodes, request.faults, readings), {}
    attacked = partial(_is_broken, config, request.placements)
    with StepProgress(len(most), "attacks") as progress:
        for pair, is_broken in in_processes(attacked, [pair for pair, _ in most], request.workers):
            broken[pair] = is_broken
            progress(len(broken))
    found = np.zeros_like(among)
    found[[sample for sample, pair in pairs.items() if broken.get(pair)]] = True
    return found


def _pair(rows: Sequence[Sequence[Label]], truth: Label, turn: int) -> _Pair:
    """Rotate the nodes of two samples by ``turn``, and number the labels as they come."""
    numbers = {truth: 0}
    before, own = (
        tuple(numbers.setdefault(label, len(numbers)) for label in (*row[turn:], *row[:turn]))
        for row in rows
    )
    return before, own


def _is_broken(config: Config, placements: Sequence[Placement], pair: _Pair) -> bool:
    before, own = pair
    targets = (
        AttackedSample(with_liars(own, liars), 0, 1, (with_liars(before, liars),))
        for liars in placements
    )
    attacks = (one for each in targets for one in from_the_sample_before(config, each, "breakable"))
    return any("breakable" in play(config, one).damages for one in islice(attacks, _COUNTED_RUNS))


def _classes(request: CertificationRequest, indexes: Integers) -> Integers:
    """Convert places in the vectors to class numbers, which mean the same in every sample."""
    return VoteScores(request.outputs.vectors, request.outputs.kept).classes_at(indexes)


class Witnesses:
    """The attacks of some liars on the samples of a request, under one protocol."""

    def __init__(
        self,
        request: CertificationRequest,
        reading: LoadedAnswers,
        profile: str,
        classes: Sequence[Hashable] = (),
    ) -> None:
        """Prepare the attacks; ``classes`` names the classes if ``reading`` does not.

        Raises:
            QuestionError: there are too many models, or no attacks on this profile.
        """
        outputs = request.outputs
        self._config = Config(outputs.nodes, request.faults, profile_named(profile))
        if outputs.nodes > MOST_SEARCHED_NODES:
            raise QuestionError(f"a witness takes at most {MOST_SEARCHED_NODES} models")
        if self._config.has_broadcast:
            raise QuestionError(f"the profile {profile} has no witnesses; take paper or hardened")
        self._request, self._reading, self._profile = request, reading, profile
        self._class_names = reading.answers.classes or classes
        answers = request.answers if self._config.has_ballots else request.labels
        self._labels, self._truth = _classes(request, answers), _classes(request, outputs.truth)

    def name_of(self, sample: int) -> str:
        """Return the name of a sample, or its number."""
        names = self._reading.answers.samples
        return str(names[sample] if names else sample)

    def number_of(self, name: Hashable) -> int:
        """Return the position of the sample that has this name, or this number if none has names.

        Raises:
            DataError: no sample with a true label has this name, or several do.
        """
        samples = range(self._request.outputs.samples)
        found = [sample for sample in samples if self.name_of(sample) == str(name)]
        if len(found) != 1:
            raise DataError(
                f"{len(found) or 'no'} samples with a true label are called {str(name)!r}; the "
                f"samples go from {self.name_of(0)!r} to {self.name_of(samples[-1])!r}"
            )
        return found[0]

    def shows(self, sample: int, damage: str) -> bool:
        """Return whether :meth:`of` has a run with that damage."""
        return self._first_success(sample, damage) is not None

    def of(self, sample: int, damage: str, command: str = "") -> SampleWitness:
        """Attack a sample, and record the run; ``command`` is stored in the trace."""
        name, attack = self.name_of(sample), self._first_success(sample, damage)
        about = name, self._class_name(int(self._truth[sample])), self._profile, damage
        harm, verdict, remark = _HARMS[damage].format(name), "violated", ""
        if attack is None:
            verdict, remark = self._without_run(sample, damage, harm)
            if verdict != "holds" or not self._config.has_ballots:
                return SampleWitness(*about, verdict, remark)
            attack = next(self._attacks(sample, "breakable"))
        run = self._on_real_scores(sample, attack)
        violated = DAMAGES[damage] if verdict == "violated" else None
        run = up_to_violation(run, property_named(violated)) if violated else run
        trace = poqi_traces.record(run, violated, profile=self._profile, command=command)
        sentence = f"{_in_words(trace, attack.target, damage)} {remark}".rstrip()
        return SampleWitness(*about, verdict, sentence, trace)

    def _class_name(self, label: Label) -> str:
        known = self._class_names
        return str(known[label]) if label < len(known) else f"class {label}"

    def _without_run(self, sample: int, damage: str, harm: str) -> tuple[str, str]:
        """Return the verdict on a sample that has withstood all attacks, and its reason."""
        request = self._request
        # No figure of a sample depends on later ones.
        outputs = request.outputs._replace(
            vectors=request.outputs.vectors[:, : sample + 1],
            truth=request.outputs.truth[: sample + 1],
            after_gaps=tuple(one for one in request.outputs.after_gaps if one <= sample),
        )
        request = replace(request, outputs=outputs)
        try:
            method = certify_protocol(request, self._config.readings, request.placements)
        except QuestionError as error:
            return "undetermined", f"No known attack can {harm}, but {error}."
        if getattr(method(request.liars), damage)[sample]:
            return "undetermined", f"No known attack can {harm}; it counts only in the upper bound."
        return "holds", f"No lies can {harm}."

    def _first_success(self, sample: int, damage: str) -> AttackPlan | None:
        attacks = self._attacks(sample, damage)
        return next((one for one in attacks if damage in play(self._config, one).damages), None)

    def _attacks(self, sample: int, damage: str) -> Iterator[AttackPlan]:
        is_right = self._labels[:, sample] == self._truth[sample]
        strongest = np.argsort(~is_right, kind="stable")[: number_of(self._request.liars)]
        placements = self._request.placements or [tuple(sorted(strongest.tolist()))]
        if self._config.has_ballots:  # Liars do most harm in the place of models that are right.
            placements = sorted(placements, key=lambda liars: -is_right[[*liars]].sum())
        targets = [self._target(sample, liars) for liars in placements]
        for kind in within_the_sample, from_the_sample_before:
            attacks = chain.from_iterable(kind(self._config, one, damage) for one in targets)
            yield from islice(attacks, _WITNESS_RUNS)

    def _target(self, sample: int, liars: Placement) -> AttackedSample:
        outputs, truth = self._request.outputs, int(self._truth[sample])
        reach, gaps = outputs.nodes - 1, {0, *outputs.after_gaps, outputs.samples}
        before = takewhile(lambda one: one + 1 not in gaps, range(sample - 1, sample - reach, -1))
        after = takewhile(lambda one: one not in gaps, range(sample + 1, sample + reach))
        earlier, (own,), later = (
            tuple(with_liars(self._labels[:, one].tolist(), liars) for one in samples)
            for samples in ([*before][::-1], [sample], after)
        )
        wrong = next((one for one in own if one not in (None, ABSTAINS, truth)), None)
        return AttackedSample(
            own, truth, int(truth == 0) if wrong is None else wrong, earlier, later
        )

    def _on_real_scores(self, sample: int, attack: AttackPlan) -> Run:
        """Play ``attack`` again with the models' scores, and give the run its names."""
        outputs, first = self._request.outputs, sample - attack.target
        used = attack.labels
        has_scores = self._reading.answers.scores is not None
        classes = [*range(outputs.vectors.shape[2])]
        if len(classes) > _LETTERS or outputs.kept is not None:
            classes = used
            attack = attack.renamed({label: place for place, label in enumerate(used)})

        def scores(number: int, node: int) -> Prediction:
            label = attack.predicted[number][node]
            assert label is not None
            if label == ABSTAINS or not has_scores:
                return label
            return Softmax(label, tuple(outputs.vectors[node, first + number, classes].tolist()))

        names = Names(
            outputs.names,
            tuple(self.name_of(first + number) for number in range(len(attack.predicted))),
            tuple((classes.index(one), self._class_name(one)) for one in used),
        )
        return replace(play(self._config, attack, scores).run, names=names)


_HARMS = {
    "breakable": "give sample {} a wrong label",
    "differ": "make honest nodes differ on sample {}",
    "blocked": "block sample {}",
}


def _in_words(trace: poqi_traces.Trace, target: int, damage: str) -> str:
    """Say who lies, what the honest models answer for the attacked sample, and how it ends."""
    run, names = trace.run, trace.run.names
    assert names is not None
    classes = {ABSTAINS: "nothing", **dict(names.classes)}
    liars = joined([names.models[node] for node in run.faulty]) if run.faulty else "Nobody"
    counts = Counter(run.predicted[target].values()).most_common()
    said = joined([f"{classes[label]} ({votes})" for label, votes in counts])
    deciders: dict[Label, list[str]] = {}
    for node, record in trace.snapshots[-1].records.items():
        for sample, label in record.history:
            if sample == target:
                deciders.setdefault(label, []).append(names.models[node])
    ends = [
        f"{'all' if len(who) == len(run.honest) else joined(who)} "
        f"decide{'s' * (len(who) == 1 < len(run.honest))} {classes[label]}"
        for label, who in deciders.items()
    ]
    stuck = "they wait forever" if damage == "blocked" and trace.breach else "none decides"
    return (
        f"{liars} lie{'s' * (len(run.faulty) < 2)}. The honest models answer {said}, and "
        f"{'; '.join(ends) or stuck}."
    )
