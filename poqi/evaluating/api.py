"""Functions :func:`poqi.certify`, :func:`poqi.witness` and :func:`poqi.robustness`."""

from collections.abc import Hashable, Iterable
from dataclasses import dataclass, replace
from pathlib import Path
from typing import TypeAlias
from warnings import warn

import numpy as np
from numpy.typing import NDArray

from poqi.evaluating.certification import (
    CertificationRequest,
    about_other_f,
    certified_answer,
    certify_protocol,
    certify_published,
)
from poqi.evaluating.report import honest_vote
from poqi.evaluating.robustness import Robustness
from poqi.evaluating.robustness import robustness as robustness_of
from poqi.evaluating.witness import SampleWitness, Witnesses, broken_by_the_sample_before
from poqi_checker.poqi_protocol.analyses.attacks import DAMAGES
from poqi_common.resources import cores
from poqi_common.words import percent
from poqi_core.readings import profile_named
from poqi_runner.agreement.export import Results, save
from poqi_runner.kinds.classes.numbering import GivenClasses
from poqi_runner.kinds.outputs import LoadedAnswers
from poqi_runner.load import Networks, python_request, read
from poqi_runner.reading.containers import as_cells
from poqi_runner.reading.schema import GivenSchema
from poqi_runner.report.page import Report, ShortAnswer
from poqi_runner.report.vote import vote_report
from poqi_runner.voting.findings import VoteFindings

Truth: TypeAlias = Iterable[Hashable] | str | Path | None
"""True labels: one for each sample, the name of their column, or the path of their file."""


@dataclass(frozen=True, eq=False, repr=False)
class Certification:
    """Result of :func:`poqi.certify`: the samples for which lying models can cause a wrong label.

    Attributes:
        certified: true for samples that get their true label whatever the liars do, without a
            tie; bool, shape (samples,).  Under the published protocol, they may also get none.
        breakable: true for samples that the liars may give a wrong label; bool, shape (samples,).
            It is an upper bound, and :func:`poqi.witness` has the runs.
            Both leave out samples without a true label; ``vote.samples`` names those that stay.
        faults: f, the number of models that lie.
        nodes: the number of models.
        profile: the protocol.
        vote: the vote without liars, for the report; None in results of earlier releases.
        certified_if_named: for the published protocol, ``certified`` if messages name their sample
            (the reading ``name_sample=yes``); otherwise None.
        known_to_break: those of these samples that a run has broken from the sample before.
    """

    certified: NDArray[np.bool_]
    breakable: NDArray[np.bool_]
    faults: int
    nodes: int
    profile: str = "hardened"
    vote: VoteFindings | None = None
    certified_if_named: NDArray[np.bool_] | None = None
    known_to_break: NDArray[np.bool_] | None = None

    def save(self, path: str | Path) -> None:
        """Write the report to an ``.html`` file.

        Raises:
            ValueError: the file has another extension.
            OSError: the file cannot be written.
        """
        save(Path(path), Results(report=self.report))

    def report(self) -> Report:
        """Return the content of the report that :meth:`save` writes and a notebook shows."""
        if self.vote is None:
            raise ValueError("this result has no votes for a report; call poqi.certify again")
        return vote_report(self.vote).with_analysis(self._answer())

    def _answer(self) -> ShortAnswer:
        who = f"any {self.faults} of {self.nodes} models"
        remark = about_other_f(self.faults, self.nodes)
        if self.certified_if_named is not None and self.known_to_break is not None:
            share, known = float(self.certified_if_named.mean()), self.known_to_break.sum()
            remark = (
                f" If messages named their sample, {percent(share)}% would be certified; an attack "
                f"from the sample before is known to break {known:,} of these.{remark}"
            )
        return certified_answer(
            self.faults, who, self.profile, self.certified, self.breakable, remark
        )

    def _repr_html_(self) -> str | None:
        return None if self.vote is None else self.report().fragment()

    def __repr__(self) -> str:
        return self._answer().sentence


def certify(
    answers: Networks,
    truth: Truth = None,
    faults: int = 1,
    *,
    profile: str = "hardened",
    kind: str | None = None,
    classes: GivenClasses = (),
    schema: GivenSchema | None = None,
) -> Certification:
    """Determine for each sample whether lying models can cause a wrong label.

    Liars can send anything, equivocate, and delay the messages of other models.  The samples are
    decided one after the other.  The command ``poqi certify`` does the same computation.

    Args:
        answers: the answers of each model, as for :func:`poqi.agree`.
        truth: the true label of each sample, the name of their column, or the path of their file.
            By default they are looked for beside the answers.
        faults: f, the number of models that lie, and that the vote tolerates.  The result covers
            every choice of f models.
        profile: the protocol, ``hardened`` or ``paper``.
        kind: ``votes``, ``probabilities``, ``logits``, or None to infer it.
        classes: the names of the classes; empty if the answers contain them.
        schema: where things are in tables, as for :func:`poqi.agree`.

    Raises:
        ValueError: the answers or labels are invalid, or there are too few models for f liars.

    Example:
        >>> import poqi
        >>> votes = {"ann": "aab", "bob": "aab", "eve": "aac", "joe": "abd"}
        >>> certified = poqi.certify({name: [*said] for name, said in votes.items()}, [*"aab"])
        >>> certified.certified
        array([ True, False, False])
    """
    reading = _reading_of(answers, truth, kind, classes, schema)
    request, readings = _request_of(reading, faults), profile_named(profile)
    faults, if_named, known = request.faults, None, None
    if readings.agree_on == "evidence":
        harm = certify_protocol(request, readings, request.placements)(faults)
    else:
        harm, named = (
            one(faults) for one in certify_published(request, readings, request.placements)
        )
        if_named = named.certified
        known = broken_by_the_sample_before(request, readings, if_named & ~harm.certified)
    about = faults, request.outputs.nodes, profile, honest_vote(reading, faults)
    return Certification(harm.certified, harm.breakable, *about, if_named, known)


def witness(
    answers: Networks,
    truth: Truth = None,
    faults: int = 1,
    *,
    sample: Hashable,
    damage: str = "breakable",
    profile: str = "hardened",
    kind: str | None = None,
    classes: GivenClasses = (),
    schema: GivenSchema | None = None,
) -> SampleWitness:
    """Run the protocol on the models' answers, with liars that attack one sample.

    The command ``poqi certify --witness`` does the same.

    Args:
        answers: the answers of each model, as for :func:`poqi.certify`.
        truth: the true labels, as for :func:`poqi.certify`.
        faults: f, the number of models that lie, and that the vote tolerates.
        sample: the name of the sample; its number from 0 if the samples have no names.
        damage: ``breakable`` for a wrong label, ``differ`` for honest nodes with different labels,
            or ``blocked`` for one that waits forever.
        profile: the protocol, ``hardened`` or ``paper``.
        kind: ``votes``, ``probabilities``, ``logits``, or None to infer it.
        classes: the names of the classes; empty if the answers contain them.
        schema: where things are in tables, as for :func:`poqi.agree`.

    Raises:
        ValueError: the answers or labels are invalid, or there is no such sample or damage.

    Example:
        >>> import poqi
        >>> votes = {"ann": ["dog"], "bob": ["dog"], "eve": ["dog"], "joe": ["fox"]}
        >>> poqi.witness(votes, ["dog"], sample=0).verdict
        'violated'
    """
    if damage not in DAMAGES:
        raise ValueError(f"damage must be one of {', '.join(DAMAGES)}, not {damage!r}")
    reading = _reading_of(answers, truth, kind, classes, schema)
    witnesses = Witnesses(_request_of(reading, faults), reading, profile)
    return witnesses.of(witnesses.number_of(sample), damage)


def _request_of(reading: LoadedAnswers, faults: int) -> CertificationRequest:
    outputs = reading.labelled_scores()
    if faults not in range(outputs.nodes):
        raise ValueError(f"faults must be from 0 to {outputs.nodes - 1}, not {faults}")
    return CertificationRequest(outputs, int(faults), int(faults), cores())


def robustness(
    answers: Networks,
    truth: Truth = None,
    *,
    kind: str | None = None,
    classes: GivenClasses = (),
    schema: GivenSchema | None = None,
) -> Robustness:
    """Compute how many samples still get the right label if one or two of the models lie.

    The command ``poqi robustness`` does the same.

    Args:
        answers: the answers of each model, as for :func:`poqi.agree`; at least three models.
        truth: the true label of each sample, the name of their column, or the path of their file.
            By default they are looked for beside the answers.
        kind: ``votes``, ``probabilities``, ``logits``, or None to infer it.
        classes: the names of the classes; empty if the answers contain them.
        schema: where things are in tables, as for :func:`poqi.agree`.

    Raises:
        ValueError: the answers or labels are invalid, or there are fewer than three models.
    """
    reading = _reading_of(answers, truth, kind, classes, schema)
    result = robustness_of(reading.labelled_scores())
    return replace(result, vote=honest_vote(reading, result.faults))


def _reading_of(
    answers: Networks,
    truth: Truth,
    kind: str | None,
    classes: GivenClasses,
    schema: GivenSchema | None,
) -> LoadedAnswers:
    """Read the answers to the samples that have a true label.

    Raises:
        ValueError: the answers are invalid, or the true labels do not fit them.
    """
    if isinstance(truth, str) and Path(truth).suffix and Path(truth).is_file():
        truth = Path(truth)
    request = python_request(
        schema, {"kind": kind, "truth": truth if isinstance(truth, str) else None}, classes
    )
    if truth is not None and not isinstance(truth, str):
        request = request._replace(
            truth=truth
            if isinstance(truth, Path)
            else [*as_cells(truth if hasattr(truth, "__len__") else [*truth]).tolist()]
        )
    reading = read(answers, request._replace(needs_table=True)).labelled()
    for warning in reading.answers.warnings:
        warn(warning, stacklevel=3)
    return reading
