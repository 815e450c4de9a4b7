"""Witnesses: from a figure of ``poqi certify`` to the run of the protocol that causes it."""

from collections import Counter
from collections.abc import Hashable, Iterator, Sequence
from dataclasses import dataclass, replace
from itertools import chain, islice
from pathlib import Path
from typing import NamedTuple

import numpy as np

import poqi_traces
from poqi.certifying import searched_attacks
from poqi.certifying.certification import (
    MOST_SEARCHED_NODES,
    AttackScenario,
    certify_protocol,
    why_estimated,
)
from poqi.certifying.harm import Placement, number_of
from poqi.certifying.whole_run import AttackedSequence, Piece
from poqi.checking.api import Counterexample
from poqi_checker.instance import QuestionError
from poqi_checker.poqi_protocol.adversary.player import up_to_violation
from poqi_checker.poqi_protocol.adversary.splitting import Split
from poqi_checker.poqi_protocol.analyses.attacks import (
    DAMAGES,
    AttackedSample,
    AttackPlan,
    PlayedAttack,
    by_a_lying_primary,
    damages_of,
    damages_of_labels,
    play,
    within_the_sample,
)
from poqi_common.output import KnowsInputs, save_result
from poqi_common.words import counted, joined
from poqi_core import Config
from poqi_core.messages.prediction import ABSTAINS, Label, Prediction, Softmax
from poqi_core.properties import property_named
from poqi_core.readings import profile_named
from poqi_core.runs.run import Names
from poqi_ensembles.kinds.outputs import LoadedAnswers
from poqi_runner.errors import DataError
from poqi_traces.counterfactuals.needed_faults import cause_of
from poqi_traces.itf.legacy_steps import recorded_steps

PROFILES_WITH_WITNESSES = ("paper", "hardened")
"""The profiles that ``poqi certify --witness`` attacks by default."""

_WITNESS_RUNS = 40
"""How many attacks of a kind are played on one sample."""

_TRACE_SIZE, _TRACED_SAMPLES = 600, range(3, 16)
"""The most samples of a trace times the square of N, and the range of that many samples."""

_SHORT_RUN = 100
"""The most steps of a run whose sentence is worth the test whether it needs a lie."""

_LETTERS = 26
"""With more classes, a trace has the scores of only those classes that occur in the run."""


@dataclass(frozen=True, repr=False)
class SampleWitness(KnowsInputs):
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
            strongest attack on ``hardened``, which fails.  Of a long run it has only some samples,
            which ``sentence`` names; rarely there is no such excerpt, and it is None.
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

    def save(self, path: str | Path, *, overwrite: bool = False) -> None:
        """Write the run to a file, as :meth:`poqi.Counterexample.save` does.

        Raises:
            ValueError: there is no run, or the extension is not supported.
            FileExistsError: the file was read for this result, or needs ``overwrite``.
            OSError: the file cannot be written.
        """
        save_result(Path(path), self._run()._content(Path(path)), self._inputs, overwrite=overwrite)

    def _run(self) -> Counterexample:
        if self.trace is None:
            raise ValueError(f"there is no run. {self.sentence}")
        return Counterexample(self.trace)

    def __bool__(self) -> bool:
        return self.verdict == "holds"

    def __repr__(self) -> str:
        return self.sentence


class _Attack(NamedTuple):
    """A plan, and the positions of its samples among all."""

    plan: AttackPlan
    samples: Sequence[int]


class Witnesses:
    """The attacks of some liars on the samples of a scenario, under one protocol."""

    def __init__(
        self,
        scenario: AttackScenario,
        reading: LoadedAnswers,
        profile: str,
        classes: Sequence[Hashable] = (),
    ) -> None:
        """Prepare the attacks; ``classes`` names the classes if ``reading`` does not.

        Raises:
            QuestionError: there are too many models, or no attacks on this profile.
        """
        outputs = scenario.outputs
        readings = profile_named(profile)
        self._config = Config(outputs.nodes, scenario.faults, readings, keep_early=False, proofs=0)
        if outputs.nodes > MOST_SEARCHED_NODES:
            raise QuestionError(f"a witness takes at most {MOST_SEARCHED_NODES} models")
        if self._config.has_broadcast:
            raise QuestionError(
                f"the profile {profile} has no witnesses; take paper, experiments or hardened"
            )
        self._scenario, self._reading, self._profile = scenario, reading, profile
        self._class_names = reading.answers.classes or classes
        self._sequence = AttackedSequence(scenario, self._config)

    def name_of(self, sample: int) -> str:
        """Return the name of a sample, or its number."""
        names = self._reading.answers.samples
        return str(names[sample] if names else sample)

    def number_of(self, name: Hashable) -> int:
        """Return the position of the sample that has this name, or else this number.

        Raises:
            DataError: no sample with a true label has this name, or several do.
        """
        samples = range(self._scenario.outputs.samples)
        found = [sample for sample in samples if self.name_of(sample) == str(name)]
        found = found or [sample for sample in samples if str(sample) == str(name)]
        if len(found) != 1:
            raise DataError(
                f"{len(found) or 'no'} samples with a true label are called {str(name)!r}; the "
                f"samples go from {self.name_of(0)!r} to {self.name_of(samples[-1])!r}"
            )
        return found[0]

    def shows(self, sample: int, damage: str) -> bool:
        """Return whether :meth:`of` finds that damage in a run that a trace holds whole."""
        return self._first_trace(self._short_attacks(sample, damage), damage, "") is not None

    def of(self, sample: int, damage: str, command: str = "") -> SampleWitness:
        """Attack a sample, and record the run; ``command`` is stored in the trace."""
        name = self.name_of(sample)
        about = name, self._class_name(int(self._sequence.truth[sample])), self._profile, damage
        if found := self._first_trace(self._short_attacks(sample, damage), damage, command):
            attack, trace = found
            return SampleWitness(*about, "violated", self._in_words(trace, attack, damage), trace)
        harm = _HARMS[damage].format(name)
        if abridged := self._of_a_long_run(sample, damage, command):
            return SampleWitness(*about, "violated", *abridged)
        verdict, remark, suspects = self._without_run(sample, damage, harm)
        if found := self._first_trace(self._searched(sample, damage, suspects), damage, command):
            attack, trace = found
            return SampleWitness(*about, "violated", self._in_words(trace, attack, damage), trace)
        if verdict != "holds" or not self._config.has_ballots:
            return SampleWitness(*about, verdict, remark)
        attack = next(self._within_the_sample(sample, "breakable"))
        run = self._on_real_scores(attack).run
        trace = poqi_traces.record(run, None, profile=self._profile, command=command)
        return SampleWitness(
            *about, verdict, f"{self._in_words(trace, attack, damage)} {remark}", trace
        )

    def _of_a_long_run(
        self, sample: int, damage: str, command: str
    ) -> tuple[str, poqi_traces.Trace | None] | None:
        """Return the sentence and the trace for a long run, if possible for one with an excerpt."""
        without_trace = None
        for piece in self._long_pieces(sample, damage):
            sentence, trace = self._abridged(piece, sample, damage, command)
            if trace is not None:
                return sentence, trace
            without_trace = without_trace or (sentence, None)
        return without_trace

    def _abridged(
        self, piece: Piece, sample: int, damage: str, command: str
    ) -> tuple[str, poqi_traces.Trace | None]:
        """Return the sentence and the trace for a piece that does the damage, but is too long."""
        shorter = self._sequence.abridged(piece, sample, self._most_samples)
        found = self._first_trace(
            (self._attack_of(one, sample) for one in shorter), damage, command
        )
        liars = joined([self._scenario.outputs.names[node] for node in piece.liars])
        whole = (
            f"In a run from sample {self.name_of(piece.samples[0])}, {liars} "
            f"can {_HARMS[damage].format(self.name_of(sample))}. That run is too long for a trace"
        )
        if found is None:
            return f"{whole}.", None
        attack, trace = found
        kept = joined([self.name_of(one) for one in attack.samples])
        return (
            f"{whole}, which has only the samples {kept}. {self._in_words(trace, attack, damage)}",
            trace,
        )

    def _in_words(self, trace: poqi_traces.Trace, attack: _Attack, damage: str) -> str:
        """Say who lies, if the run needs a lie, and how it ends."""
        run, models = trace.run, self._scenario.outputs.names
        who = joined([models[node] for node in run.faulty]) if run.faulty else "Nobody"
        deed = "lies" if len(run.faulty) < 2 else "lie"
        if trace.breach and run.faulty and self._needs_no_lie(trace, attack):
            deed = "may lie, but no lie is needed"
        return f"{who} {deed}. {_outcome_in_words(trace, attack, damage)}"

    def _needs_no_lie(self, trace: poqi_traces.Trace, attack: _Attack) -> bool:
        """Return whether the damage remains if the liars are honest, with their own answers."""
        if trace.steps > _SHORT_RUN:
            return False
        honest_run, names = cause_of(recorded_steps(trace)).honest_run, trace.run.names
        if honest_run is None or names is None:
            return False
        classes = dict(names.classes)

        def is_own(answer: Label, own: Label) -> bool:
            if ABSTAINS in (answer, own):
                return answer == own
            return classes.get(answer) == self._class_name(own)

        return all(
            is_own(row[node], int(self._sequence.votes[sample, node]))
            for sample, row in zip(attack.samples, honest_run.predicted, strict=True)
            for node in trace.run.faulty
        )

    def _class_name(self, label: Label) -> str:
        known = self._class_names
        return str(known[label]) if label < len(known) else f"class {label}"

    def _without_run(self, sample: int, damage: str, harm: str) -> tuple[str, str, list[Placement]]:
        """Return the verdict on a sample that has withstood all plans, and its reason.

        The third value has the liars for whom the damage is not ruled out.
        """
        scenario = self._scenario
        # No figure of a sample depends on later ones.
        outputs = scenario.outputs._replace(
            vectors=scenario.outputs.vectors[:, : sample + 1],
            truth=scenario.outputs.truth[: sample + 1],
            votes=scenario.outputs.votes[:, : sample + 1],
            after_gaps=tuple(one for one in scenario.outputs.after_gaps if one <= sample),
        )
        scenario = replace(scenario, outputs=outputs)
        placements = [*scenario.placements]
        try:
            method = certify_protocol(scenario, self._config.readings, scenario.placements)
        except QuestionError as error:
            return "undetermined", f"No known attack can {harm}, but {error}.", placements
        if not getattr(method(scenario.liars), damage)[sample]:
            if (gap := why_estimated(scenario, self._config.readings)) is not None:
                return "undetermined", f"No known attack can {harm}, but {gap}.", []
            return "holds", f"No lies can {harm}.", []
        unknown = f"No known attack can {harm}; it counts only in the upper bound."
        if ABSTAINS in self._sequence.votes[sample] and not self._config.uses_evidence:
            unknown += " The published protocol has no run in which an honest model has no answer."
        suspects = [liars for liars in placements if getattr(method(liars), damage)[sample]]
        return "undetermined", unknown, suspects

    def _searched(self, sample: int, damage: str, suspects: list[Placement]) -> Iterator[_Attack]:
        """Yield what a search finds around a sample, if there are few models."""
        config, sequence, most = self._config, self._sequence, searched_attacks.MOST_SAMPLES
        if (
            damage == "blocked"
            or config.uses_evidence
            or config.nodes > searched_attacks.MOST_NODES
        ):
            return
        classes = np.setdiff1d(np.append(sequence.votes, sequence.truth), [ABSTAINS]).tolist()
        for liars in suspects:
            stretch = sequence.stretch_with(sample, liars)
            # The window has the next sample too, whose decision a node that is behind takes.
            start = max(stretch.start, min(sample + 2, stretch.stop) - most)
            samples = range(start, min(start + most, stretch.stop))
            if sample in samples:
                predicted = tuple(sequence.pattern(number, liars) for number in samples)
                plan = AttackPlan(predicted, sample - start, int(sequence.truth[sample]))
                if found := searched_attacks.searched_attack(
                    config, plan, damage, classes, is_thorough=samples == stretch
                ):
                    yield _Attack(found, samples)

    @property
    def _most_samples(self) -> int:
        """The most samples of a run that is recorded."""
        fitting = _TRACE_SIZE // self._config.nodes**2
        return min(max(fitting, _TRACED_SAMPLES[0]), _TRACED_SAMPLES[-1])

    def _first_trace(
        self, attacks: Iterator[_Attack], damage: str, command: str
    ) -> tuple[_Attack, poqi_traces.Trace] | None:
        """Return the first attack whose trace on the real scores has the damage on its target."""
        for attack in attacks:
            played = self._on_real_scores(attack)
            if damage not in played.damages:
                continue
            name = DAMAGES[damage]
            run = up_to_violation(played.run, property_named(name))
            trace = poqi_traces.record(run, name, profile=self._profile, command=command)
            if not _shows(trace, attack.plan.target, damage):
                # A trace ends with its first violation, which is about an earlier sample.
                trace = poqi_traces.record(played.run, None, profile=self._profile, command=command)
            if _shows(trace, attack.plan.target, damage):
                return attack, trace
        return None

    def _short_attacks(self, sample: int, damage: str) -> Iterator[_Attack]:
        """Yield the attacks that a trace holds whole, those first that rest on fewest readings."""
        yield from islice(self._within_the_sample(sample, damage), _WITNESS_RUNS)
        yield from self._short_pieces(sample, damage, Split.BEHIND)
        for target in self._targets(sample) if damage != "blocked" else ():
            yield from (
                _Attack(plan, [sample]) for plan in by_a_lying_primary(self._config, target)
            )
        yield from self._short_pieces(sample, damage, Split.AHEAD)

    def _short_pieces(self, sample: int, damage: str, split: Split) -> Iterator[_Attack]:
        for piece in self._pieces(sample, damage, split):
            if len(piece.samples) <= self._most_samples:
                yield self._attack_of(piece, sample)

    def _long_pieces(self, sample: int, damage: str) -> Iterator[Piece]:
        """Yield for each split a run that does the damage, and is longer than a trace should be."""
        for split in Split:
            for piece in self._pieces(sample, damage, split):
                if len(piece.samples) > self._most_samples:
                    if damage in damages_of(self._config, self._sequence.plan(piece, sample)):
                        yield piece
                        break

    def _pieces(self, sample: int, damage: str, split: Split) -> Iterator[Piece]:
        if damage != "blocked" and not self._config.uses_evidence:
            yield from islice(self._sequence.pieces_up_to(sample, split), _WITNESS_RUNS)
            yield from self._sequence.piece_of_whole_run(sample, split)

    def _attack_of(self, piece: Piece, sample: int) -> _Attack:
        return _Attack(self._sequence.plan(piece, sample), piece.samples)

    def _within_the_sample(self, sample: int, damage: str) -> Iterator[_Attack]:
        for plan in chain.from_iterable(
            within_the_sample(self._config, target, damage) for target in self._targets(sample)
        ):
            first = sample - plan.target
            yield _Attack(plan, range(first, first + len(plan.predicted)))

    def _targets(self, sample: int) -> Iterator[AttackedSample]:
        """Yield the sample as each choice of liars sees it."""
        is_right = self._sequence.votes[sample] == self._sequence.truth[sample]
        strongest = np.argsort(~is_right, kind="stable")[: number_of(self._scenario.liars)]
        placements = self._scenario.placements or [tuple(sorted(strongest.tolist()))]
        if self._config.has_ballots:  # Liars do most harm in the place of models that are right.
            placements = sorted(placements, key=lambda liars: -is_right[[*liars]].sum())
        for liars in placements:
            if self._sequence.stretch_with(sample, liars):
                yield self._target(sample, liars)

    def _target(self, sample: int, liars: Placement) -> AttackedSample:
        sequence, reach = self._sequence, self._config.nodes - 1
        stretch, truth = sequence.stretch_with(sample, liars), int(sequence.truth[sample])
        before = range(max(stretch.start, sample - reach + 1), sample)
        after = range(sample + 1, min(stretch.stop, sample + reach))
        own = sequence.pattern(sample, liars)
        wrong = next((one for one in own if one not in (None, ABSTAINS, truth)), None)
        return AttackedSample(
            own,
            truth,
            int(truth == 0) if wrong is None else wrong,
            tuple(sequence.pattern(one, liars) for one in before),
            tuple(sequence.pattern(one, liars) for one in after),
        )

    def _on_real_scores(self, attack: _Attack) -> PlayedAttack:
        """Play ``attack`` with the models' scores, and give the run its names."""
        outputs, (plan, samples) = self._scenario.outputs, attack
        used = plan.labels
        has_scores = self._reading.answers.scores is not None
        classes = [*range(outputs.vectors.shape[2])]
        if len(classes) > _LETTERS or outputs.kept is not None:
            classes = used
            plan = plan.renamed({label: place for place, label in enumerate(used)})

        def scores(number: int, node: int) -> Prediction:
            label = plan.predicted[number][node]
            assert label is not None
            if label == ABSTAINS or not has_scores:
                return label
            return Softmax(label, tuple(outputs.vectors[node, samples[number], classes].tolist()))

        names = Names(
            outputs.names,
            tuple(map(self.name_of, samples)),
            tuple((classes.index(one), self._class_name(one)) for one in used),
        )
        played = play(self._config, plan, scores)
        return played._replace(run=replace(played.run, names=names))


def _shows(trace: poqi_traces.Trace, target: int, damage: str) -> bool:
    """Return whether the last state of ``trace`` has the damage on the sample ``target``."""
    histories = [dict(record.history) for record in trace.snapshots[-1].records.values()]
    if damage == "blocked":
        return trace.breach is not None and any(target not in history for history in histories)
    decided = (history[target] for history in histories if target in history)
    return damage in damages_of_labels(decided, dict(trace.run.truth)[target])


_HARMS = {
    "breakable": "give sample {} a wrong label",
    "differ": "make honest nodes differ on sample {}",
    "blocked": "block sample {}",
}


def _outcome_in_words(trace: poqi_traces.Trace, attack: _Attack, damage: str) -> str:
    """Say what the honest models predict for the attacked sample, and how it ends."""
    run, names, target = trace.run, trace.run.names, attack.plan.target
    assert names is not None
    classes = {ABSTAINS: "nothing", **dict(names.classes)}
    counts = Counter(run.predicted[target].values()).most_common()
    said = [
        f"{votes if place else counted(votes, 'honest model')} "
        f"predict{'s' * (votes == 1)} {classes[label]}"
        for place, (label, votes) in enumerate(counts)
    ]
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
    return f"{joined(said)}, and {'; '.join(ends) or stuck}."
