"""Functions :func:`poqi.certify`, :func:`poqi.witness` and :func:`poqi.robustness`."""

import argparse
from collections.abc import Hashable, Iterable, Mapping, Sequence
from dataclasses import dataclass, replace
from pathlib import Path
from typing import TypeAlias, TypedDict, Unpack

import numpy as np
from numpy.typing import NDArray

from poqi.arguments.calls import CommandCall
from poqi.arguments.readings import GivenReadings, select_readings_for_classes
from poqi.arguments.values import plain_value
from poqi.evaluating.certificates import (
    add_certification_options,
    certification_request,
    of_profile,
)
from poqi.evaluating.certification import (
    CertificationRequest,
    about_other_f,
    as_estimate,
    certified_answer,
)
from poqi.evaluating.inputs import labelled_answers
from poqi.evaluating.measurement import add_robustness_options, measured_robustness
from poqi.evaluating.report import class_names as bundled_classes
from poqi.evaluating.report import honest_vote, with_class_names
from poqi.evaluating.robustness import Robustness
from poqi.evaluating.witness import SampleWitness, Witnesses
from poqi_checker.poqi_protocol.analyses.attacks import DAMAGES
from poqi_common.words import joined, percent
from poqi_runner.agreement.export import Results, save
from poqi_runner.kinds.classes.numbering import GivenClasses, class_names
from poqi_runner.kinds.outputs import LoadedAnswers
from poqi_runner.load import Networks
from poqi_runner.reading.containers import as_cells
from poqi_runner.reading.schema import GivenSchema, schemas_of
from poqi_runner.report.page import Report, ShortAnswer
from poqi_runner.report.vote import vote_report
from poqi_runner.voting.findings import VoteFindings

Truth: TypeAlias = Iterable[Hashable] | str | Path | None
"""True labels: one for each sample, the name of their column, or the path of their file."""


class AnswerOptions(TypedDict, total=False):
    """The options of the commands that select and describe answers, such as ``--samples``."""

    samples: int | None
    nodes: str | Sequence[str] | None
    exclude: str | Sequence[str] | None
    data_set: str | None
    sample_names: str | Path | Sequence[Hashable] | None
    text_type: str | None
    header: int | str | None
    index_col: str | None
    label_col: str | None
    usecols: str | Sequence[str] | None
    models_in: str | None
    sep: str | None
    decimal: str | None
    encoding: str | None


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
        known_to_break: those of these samples that a run over all samples has broken.
        faulty_nodes: the names of the models that lie; None if any ``faults`` of them may.
        right_without_liars: true for samples that a vote gets right if nobody lies; liars *spoil*
            those of them that are ``breakable``.  None in results of earlier releases.
        quorum: how many identical messages a node waits for; None for ``synchronous``.
        samples_in_step: for the published protocol, for how many samples from the first the nodes
            are sure to stay in step; otherwise None.
        is_crowd: true if a vote without ``faults`` would take f from the votes of each sample.
        undetermined: why all figures are only estimates, which happens only with edited rules;
            None if they are certified.
    """

    certified: NDArray[np.bool_]
    breakable: NDArray[np.bool_]
    faults: int
    nodes: int
    profile: str = "hardened"
    vote: VoteFindings | None = None
    certified_if_named: NDArray[np.bool_] | None = None
    known_to_break: NDArray[np.bool_] | None = None
    faulty_nodes: tuple[str, ...] | None = None
    right_without_liars: NDArray[np.bool_] | None = None
    quorum: int | None = None
    samples_in_step: int | None = None
    is_crowd: bool = False
    undetermined: str | None = None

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
        liars, who = self.faults, f"any {self.faults} of {self.nodes} models"
        if self.faulty_nodes is not None:
            liars, who = len(self.faulty_nodes), joined(self.faulty_nodes) or "no models"
        remark = about_other_f(self.faults, self.nodes, is_crowd=self.is_crowd)
        if self.certified_if_named is not None and self.known_to_break is not None:
            share, known = float(self.certified_if_named.mean()), self.known_to_break.sum()
            remark = (
                f" If messages named their sample, {percent(share)}% would be certified; one run "
                f"over all samples is known to break {known:,} of these.{remark}"
            )
        answer = certified_answer(liars, who, self.profile, self.certified, self.breakable, remark)
        return as_estimate(answer, self.undetermined)

    def _repr_html_(self) -> str | None:
        return None if self.vote is None else self.report().fragment()

    def __repr__(self) -> str:
        return self._answer().sentence


def certify(
    answers: Networks | None = None,
    truth: Truth = None,
    faults: int = 1,
    *,
    profile: str = "hardened",
    faulty_nodes: str | Iterable[int | str] | None = None,
    workers: int | None = None,
    kind: str | None = None,
    classes: GivenClasses = (),
    schema: GivenSchema | None = None,
    **options: Unpack[AnswerOptions],
) -> Certification:
    """Determine for each sample whether lying models can cause a wrong label.

    Liars can send anything, equivocate, and delay the messages of other models.  The samples are
    decided one after the other.  The command ``poqi certify`` does the same, and gives the same
    warnings.

    Args:
        answers: the answers of each model, as for :func:`poqi.agree`; None for the bundled ones.
        truth: the true label of each sample, the name of their column, or the path of their file.
            By default they are looked for beside the answers.
        faults: f, the number of models that lie, and that the vote tolerates.  The result covers
            every choice of f models.
        profile: the protocol, ``hardened``, ``synchronous`` or ``paper``.
        faulty_nodes: the models that lie, by name or number from 0, in place of every choice.
        workers: the number of processes; by default one for each core.
        kind: ``votes``, ``probabilities``, ``logits``, or None to infer it.
        classes: the names of the classes; empty if the answers contain them.
        schema: where things are in tables, as for :func:`poqi.agree`.
        **options: the command's other options about the answers, such as ``samples=100``,
            ``exclude=["vgg*"]`` or ``data_set="svhn"``.

    Raises:
        ValueError: the answers or labels are invalid, or there are too few models for f liars.

    Example:
        >>> import poqi
        >>> votes = {"ann": "aab", "bob": "aab", "eve": "aac", "joe": "abd"}
        >>> certified = poqi.certify({name: [*said] for name, said in votes.items()}, [*"aab"])
        >>> certified.certified
        array([ True, False, False])
    """
    call = CommandCall("certify", add_certification_options)
    with call.in_python():
        given = {"faults": faults, "faulty_nodes": faulty_nodes, "workers": workers, "kind": kind}
        arguments = call_arguments(call, given, options, answers, truth, classes, schema)
        reading, request = _answers_to_certify(call, arguments)
        figures = of_profile(request, profile)
    liars = None
    if not isinstance(request.liars, int):
        liars = tuple(request.outputs.names[node] for node in request.liars)
    return Certification(
        figures.harm.certified,
        figures.harm.breakable,
        request.faults,
        request.outputs.nodes,
        profile,
        with_class_names(honest_vote(reading, request.faults), arguments),
        certified_if_named=None if figures.if_named is None else figures.if_named.harm.certified,
        known_to_break=figures.known_to_break,
        faulty_nodes=liars,
        right_without_liars=request.right_without_liars,
        quorum=figures.quorum,
        samples_in_step=figures.in_step,
        undetermined=figures.undetermined,
        is_crowd=reading.is_crowd,
    )


def witness(
    answers: Networks | None = None,
    truth: Truth = None,
    faults: int = 1,
    *,
    sample: Hashable,
    damage: str = "breakable",
    profile: str = "hardened",
    faulty_nodes: str | Iterable[int | str] | None = None,
    workers: int | None = None,
    kind: str | None = None,
    classes: GivenClasses = (),
    schema: GivenSchema | None = None,
    **options: Unpack[AnswerOptions],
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
        profile: the protocol: ``hardened``, ``paper`` or ``experiments``.
        faulty_nodes: the models that lie, by name or number from 0, in place of every choice.
        workers: the number of processes; by default one for each core.
        kind: ``votes``, ``probabilities``, ``logits``, or None to infer it.
        classes: the names of the classes; empty if the answers contain them.
        schema: where things are in tables, as for :func:`poqi.agree`.
        **options: the command's other options about the answers, such as ``samples=100``,
            ``exclude=["vgg*"]`` or ``data_set="svhn"``.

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
    call = CommandCall("certify", add_certification_options)
    with call.in_python():
        given = {"faults": faults, "faulty_nodes": faulty_nodes, "workers": workers, "kind": kind}
        arguments = call_arguments(call, given, options, answers, truth, classes, schema)
        reading, request = _answers_to_certify(call, arguments)
        witnesses = Witnesses(request, reading, profile, bundled_classes(arguments))
        return witnesses.of(witnesses.number_of(sample), damage)


def _answers_to_certify(
    call: CommandCall, arguments: argparse.Namespace
) -> tuple[LoadedAnswers, CertificationRequest]:
    reading, warnings = labelled_answers(arguments)
    request = certification_request(arguments, reading)
    for warning in warnings:
        call.warn(warning)
    return reading, request


def robustness(
    answers: Networks | None = None,
    truth: Truth = None,
    *,
    readings: GivenReadings = (),
    kind: str | None = None,
    classes: GivenClasses = (),
    schema: GivenSchema | None = None,
    **options: Unpack[AnswerOptions],
) -> Robustness:
    """Compute how many samples still get the right label if one or two of the models lie.

    The command ``poqi robustness`` does the same, and gives the same warnings.

    Args:
        answers: the answers of each model, as for :func:`poqi.agree`; at least three models.
        truth: the true label of each sample, the name of their column, or the path of their file.
            By default they are looked for beside the answers.
        readings: changes to the rules of ``hardened``, such as ``{"outcome": "vote"}``.
        kind: ``votes``, ``probabilities``, ``logits``, or None to infer it.
        classes: the names of the classes; empty if the answers contain them.
        schema: where things are in tables, as for :func:`poqi.agree`.
        **options: the command's other options about the answers, such as ``samples=100``,
            ``exclude=["vgg*"]`` or ``data_set="svhn"``.

    Raises:
        ValueError: the answers or labels are invalid, or from a crowd, or from too few models.
    """
    call = CommandCall("robustness", add_robustness_options)
    with call.in_python():
        given = {"readings": readings, "kind": kind}
        arguments = call_arguments(call, given, options, answers, truth, classes, schema)
        selected = select_readings_for_classes(arguments.profile, arguments.reading)
        reading, result, warnings = measured_robustness(arguments, selected)
    for warning in warnings:
        call.warn(warning)
    return replace(result, vote=with_class_names(honest_vote(reading, result.faults), arguments))


def call_arguments(
    call: CommandCall,
    given: Mapping[str, object],
    options: AnswerOptions,
    answers: Networks | None,
    truth: Truth,
    classes: GivenClasses,
    schema: GivenSchema | None,
) -> argparse.Namespace:
    """Return the options of a command, with Python's objects where the command has files.

    Raises:
        TypeError: one of ``options`` is unknown.
        CommandError, ValueError: an argument is invalid.
    """
    if unknown := sorted(options.keys() - AnswerOptions.__optional_keys__):
        raise TypeError(f"got an unexpected keyword argument {unknown[0]!r}")
    if answers is not None and options.get("data_set") is not None:
        raise ValueError("data_set chooses answers that come with PoQI; leave out your own")
    words = {**given, **options}
    # A name can have a comma, as in "SVC(C=1, gamma=2)", so lists do not pass through text.
    lists = {
        name: [str(plain_value(item)) for item in items]
        for name in ("nodes", "exclude", "usecols", "faulty_nodes")
        if isinstance(items := plain_value(words.get(name)), Iterable)
        and not isinstance(items, str)
    }
    names = options.get("sample_names")
    if not isinstance(names, str | Path):
        words["sample_names"] = None
    if isinstance(truth, str) and Path(truth).suffix and Path(truth).is_file():
        truth = Path(truth)
    if isinstance(truth, str):
        words["label_col"] = truth
    arguments = call.parse(words | lists)
    vars(arguments).update(lists)
    if answers is not None:
        arguments.asked, arguments.outputs = answers, ()
    if not isinstance(names, str | Path | None):
        arguments.sample_names = [*as_cells(names).tolist()]
    if isinstance(truth, Path):
        arguments.labels = truth
    elif not isinstance(truth, str | None):
        arguments.labels = [*as_cells(truth if hasattr(truth, "__len__") else [*truth]).tolist()]
    arguments.class_names = class_names(classes)
    arguments.schemas = () if schema is None else schemas_of(schema)
    return arguments
