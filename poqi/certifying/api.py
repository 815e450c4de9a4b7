"""Functions :func:`poqi.certify`, :func:`poqi.witness` and :func:`poqi.robustness`."""

from collections.abc import Callable, Hashable, Iterable
from dataclasses import dataclass, replace
from pathlib import Path
from typing import TYPE_CHECKING, NamedTuple, Unpack

import numpy as np
from numpy.typing import NDArray

from poqi.arguments.calls import call_from_python, warn_at_call
from poqi.arguments.readings import GivenReadings, list_readings
from poqi.certifying.certificates import certify_profile, load_scenario
from poqi.certifying.certification import about_other_f, as_estimate, certified_answer
from poqi.certifying.measurement import measure_robustness
from poqi.certifying.robustness import Robustness
from poqi.certifying.rule_certificates import load_rule
from poqi.certifying.witness import SampleWitness, Witnesses
from poqi.evaluating.given_truth import Truth
from poqi.evaluating.report import list_bundled_classes, vote_without_liars
from poqi.evaluating.requests import CertifyRequest, RobustnessRequest, WitnessRequest
from poqi.evaluating.source import AnswerOptions, build_source, list_names
from poqi_common.output import KnowsInputs
from poqi_common.public_calls import public_call
from poqi_common.words import counted, joined, percent_at_least
from poqi_ensembles.agreement.export import Results, save
from poqi_ensembles.findings.findings import VoteFindings
from poqi_ensembles.kinds.classes.numbering import GivenClasses
from poqi_ensembles.load import Networks
from poqi_ensembles.reading.schema import GivenSchema
from poqi_ensembles.report.page import Report, ShortAnswer, section
from poqi_ensembles.report.vote import vote_report


class Figures(NamedTuple):
    """The attributes of a :class:`Certification` that promise something."""

    certified: NDArray[np.bool_]
    breakable: NDArray[np.bool_]
    certified_if_named: NDArray[np.bool_] | None
    samples_in_step: int | None


@dataclass(frozen=True, eq=False, repr=False)
class Certification(KnowsInputs):
    """Result of :func:`poqi.certify`: the samples for which lying models can cause a wrong label.

    If edited rules have only an estimate, ``certified``, ``breakable``, ``certified_if_named`` and
    ``samples_in_step`` raise a ``ValueError``, and ``estimate`` has these figures.

    Attributes:
        certified: true for samples that get their true label whatever the liars do, without a
            tie; bool, shape (samples,).  Under the published protocol, they may also get none.
        breakable: true for samples that the liars may give a wrong label; bool, shape (samples,).
            It is an upper bound, and :func:`poqi.witness` has the runs.
            Both leave out samples without a true label; ``vote.samples`` names those that stay.
        faults: f, the number of models that lie.
        nodes: the number of models.
        profile: the protocol.
        vote: the vote without liars, for the report.
        certified_if_named: for the published protocol, ``certified`` if messages name their sample
            (the reading ``name_sample=yes``); otherwise None.
        known_to_break: those of these samples that a run over all samples has broken.
        faulty_nodes: the names of the models that lie; None if any ``faults`` of them may.
        right_without_liars: true for samples that a vote gets right if nobody lies; liars *spoil*
            those of them that are ``breakable``.
        quorum: how many identical messages a node waits for; None for ``synchronous``.
        samples_in_step: for the published protocol, for how many samples from the first the nodes
            are sure to stay in step; otherwise None.
        is_crowd: true if a vote without ``faults`` would take f from the votes of each sample.
        undetermined: why there is only an estimate, which happens only with edited rules; None if
            the figures are certified.
        rule: the name of the user's rule that decides inside the protocol; None without one.
        code_proved: at which N and f the protocol's code is proved; None for the published
            protocol, which is searched, and for estimates.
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
    rule: str | None = None
    code_proved: str | None = None

    if not TYPE_CHECKING:  # A type checker would take any name for an attribute.

        def __getattribute__(self, name: str) -> object:
            value = object.__getattribute__(self, name)
            if name in Figures._fields and value is not None and self.undetermined is not None:
                raise ValueError(
                    f"nothing is certified, as {self.undetermined}; an estimate, which promises "
                    f"nothing, is in .estimate.{name}"
                )
            return value

    @property
    def estimate(self) -> Figures | None:
        """The figures if they are only estimated, as in ``estimate.certified``; otherwise None."""
        return None if self.undetermined is None else self._figures

    @property
    def _figures(self) -> Figures:
        return Figures._make(object.__getattribute__(self, name) for name in Figures._fields)

    def save(self, path: str | Path, *, overwrite: bool = False) -> None:
        """Write the report to an ``.html`` file.

        Raises:
            ValueError: the file has another extension.
            FileExistsError: the file was read for this result, or needs ``overwrite``.
            OSError: the file cannot be written.
        """
        save(Path(path), Results(report=self.report), self._inputs, overwrite=overwrite)

    def report(self) -> Report:
        """Return the content of the report that :meth:`save` writes and a notebook shows."""
        if self.vote is None:
            raise ValueError("this result has no votes for a report; call poqi.certify again")
        proved = f"The code of {self.profile} is proved {self.code_proved}."
        scope = [section("Scope", proved)] if self.code_proved else []
        return vote_report(self.vote).with_analysis(self._answer(), *scope)

    def _answer(self) -> ShortAnswer:
        liars, who = self.faults, f"any {self.faults} of {counted(self.nodes, 'model')}"
        if self.faulty_nodes is not None:
            liars, who = len(self.faulty_nodes), joined(self.faulty_nodes) or "no models"
        remark = about_other_f(self.faults, self.nodes, is_crowd=self.is_crowd)
        certified, breakable, if_named, _ = self._figures
        if if_named is not None and self.known_to_break is not None:
            share, known = float(if_named.mean()), self.known_to_break.sum()
            remark = (
                f" If messages named their sample, {percent_at_least(share)}% would be certified; "
                f"one run over all samples is known to break {known:,} of these.{remark}"
            )
        if self.rule is not None:
            remark = (
                f" That is for the rule {self.rule} inside {self.profile}. It is about the rule "
                f"applied to one sample at a time.{remark}"
            )
        answer = certified_answer(
            liars, who, self.profile, self.faults, certified, breakable, remark
        )
        return as_estimate(answer, self.undetermined)

    def _repr_html_(self) -> str | None:
        return None if self.vote is None else self.report().fragment()

    def __repr__(self) -> str:
        match = self.vote and self.vote.label_match
        return "\n".join([self._answer().sentence, *([match.describe()] if match else [])])


@public_call()
def certify(
    answers: Networks | None = None,
    truth: Truth = None,
    faults: int = 1,
    *,
    profile: str = "hardened",
    rule: Callable[[NDArray[np.int64]], object] | str | None = None,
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
        truth: the true labels, their column or their file, as for :func:`poqi.evaluate`.
        faults: f, the number of models that lie, and that the vote tolerates.  The result covers
            every choice of f models.
        profile: the protocol, ``hardened``, ``synchronous`` or ``paper``.
        rule: your own function of the votes, as for :func:`poqi.inside`, or ``FILE.py:NAME``.  It
            decides in place of the plurality, inside ``hardened`` or ``synchronous``.  The
            certificate is about the rule applied to one sample at a time.  That it is
            deterministic, and decides a whole table alike, is only tested.
        faulty_nodes: the models that lie, by name or number from 0, in place of every choice.
        workers: the number of processes; by default one for each core.
        kind: ``votes``, ``probabilities``, ``logits``, or None to infer it.
        classes: the names of the classes; empty if the answers contain them.
        schema: where things are in tables, as for :func:`poqi.agree`.
        **options: the command's other options about the answers, such as ``samples=100``,
            ``exclude=["vgg*"]`` or ``data_set="fashion_mnist"``.

    Raises:
        ValueError: the answers or labels are invalid, or there are too few models for f liars.
            Or the rule fails, or cannot have a certificate.

    Example:
        >>> import poqi
        >>> votes = {"ann": "aab", "bob": "aab", "eve": "aac", "joe": "abd"}
        >>> certified = poqi.certify({name: [*said] for name, said in votes.items()}, [*"aab"])
        >>> certified.certified
        array([ True, False, False])
    """
    with call_from_python():
        source = build_source(
            answers, truth, kind=kind, classes=classes, schema=schema, options=options
        )
        request = CertifyRequest(
            source=source,
            faults=faults,
            faulty_nodes=list_names(faulty_nodes),
            profile=profile,
            workers=workers,
            rule=rule,
        )
        own_rule = None if rule is None else load_rule(rule)
        reading, scenario = load_scenario(request, warn_at_call)
        if own_rule is None:
            figures = certify_profile(scenario, profile)
        else:
            for warning in own_rule.list_warnings(scenario):
                warn_at_call(warning)
            figures = own_rule.certify(scenario, profile)
    liars = None
    if not isinstance(scenario.liars, int):
        liars = tuple(scenario.outputs.names[node] for node in scenario.liars)
    return Certification(
        figures.harm.certified,
        figures.harm.breakable,
        scenario.faults,
        scenario.outputs.nodes,
        profile,
        vote_without_liars(source, reading, scenario.faults),
        certified_if_named=None if figures.if_named is None else figures.if_named.harm.certified,
        known_to_break=figures.known_to_break,
        faulty_nodes=liars,
        right_without_liars=figures.right_without_liars,
        quorum=figures.quorum,
        samples_in_step=figures.in_step,
        undetermined=figures.undetermined,
        code_proved=figures.code_proved,
        is_crowd=reading.is_crowd,
        rule=None if own_rule is None else own_rule.name,
    )


@public_call()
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
            ``exclude=["vgg*"]`` or ``data_set="fashion_mnist"``.

    Raises:
        ValueError: the answers or labels are invalid, or there is no such sample or damage.

    Example:
        >>> import poqi
        >>> votes = {"ann": ["dog"], "bob": ["dog"], "eve": ["dog"], "joe": ["fox"]}
        >>> poqi.witness(votes, ["dog"], sample=0).verdict
        'violated'
    """
    with call_from_python():
        source = build_source(
            answers, truth, kind=kind, classes=classes, schema=schema, options=options
        )
        request = WitnessRequest(
            source=source,
            faults=faults,
            faulty_nodes=list_names(faulty_nodes),
            profile=profile,
            workers=workers,
            sample=str(sample),
            damage=damage,
        )
        reading, scenario = load_scenario(request, warn_at_call)
        witnesses = Witnesses(scenario, reading, profile, list_bundled_classes(source))
        return witnesses.of(witnesses.number_of(request.sample), request.damage)


@public_call()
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
        truth: the true labels, their column or their file, as for :func:`poqi.evaluate`.
        readings: changes to the rules of ``hardened``, such as ``{"outcome": "vote"}``.
        kind: ``votes``, ``probabilities``, ``logits``, or None to infer it.
        classes: the names of the classes; empty if the answers contain them.
        schema: where things are in tables, as for :func:`poqi.agree`.
        **options: the command's other options about the answers, such as ``samples=100``,
            ``exclude=["vgg*"]`` or ``data_set="fashion_mnist"``.

    Raises:
        ValueError: the answers or labels are invalid, or from a crowd, or from too few models.
    """
    with call_from_python():
        source = build_source(
            answers, truth, kind=kind, classes=classes, schema=schema, options=options
        )
        request = RobustnessRequest(source=source, readings=list_readings(readings))
        reading, result, warnings = measure_robustness(request)
    for warning in warnings:
        warn_at_call(warning)
    return replace(result, vote=vote_without_liars(source, reading, result.faults))
