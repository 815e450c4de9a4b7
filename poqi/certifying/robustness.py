"""Compute accuracy with one or two lying models, for ``poqi robustness``."""

from collections.abc import Iterator
from dataclasses import dataclass, field
from itertools import combinations
from pathlib import Path
from typing import NamedTuple

import numpy as np

from poqi.certifying.certification import (
    AttackScenario,
    certify_protocol,
    estimated,
    where_proved,
    why_estimated,
)
from poqi.certifying.harm import Placement
from poqi.checking.scope_table import scope_table
from poqi_checker.instance import QuestionError
from poqi_checker.poqi_protocol.analyses.worst_case import RepairedProtocol
from poqi_common.arguments import spell_either
from poqi_common.core_edits import edited_rules
from poqi_common.fitted_tables import fitted_table
from poqi_common.output import KnowsInputs
from poqi_common.parallel import in_processes
from poqi_common.progress import StepProgress
from poqi_common.resources import cores
from poqi_common.terminal import fitted, join_paragraphs
from poqi_common.words import counted, percent, percent_at_least
from poqi_core.readings import HARDENED, Readings
from poqi_ensembles.agreement.export import Results, save
from poqi_ensembles.findings.findings import VoteFindings
from poqi_ensembles.findings.premises import describe_late_votes
from poqi_ensembles.kinds.outputs import LabelledScores
from poqi_ensembles.protocol_names import name_profile
from poqi_ensembles.report.charts import figure_table
from poqi_ensembles.report.markup import tag
from poqi_ensembles.report.page import Report, ShortAnswer, section
from poqi_ensembles.report.vote import vote_report
from poqi_runner.errors import DataError
from poqi_runner.simulation.attacks import ATTACKS, NOBODY
from poqi_runner.simulation.network import NETWORKS
from poqi_runner.simulation.run import Simulation
from poqi_runner.voting.decisions import Gate, decide
from poqi_runner.voting.rules import Rules

MOST_LIARS = 2
"""Maximum number of simultaneous liars that is evaluated."""

_HEADER = ("right labels in %", "random lies", "guaranteed", "one machine")
_FORMATS = percent, percent_at_least, percent_at_least


class RobustnessRow(NamedTuple):
    """Accuracy, from 0 to 1, with one particular set of liars.

    Attributes:
        liars: the numbers of the lying models, in ascending order; empty if nobody lies.
        random_lies: the accuracy if the liars answer at random.
        guaranteed: the worst-case accuracy over all lies and message orders.  None if there are
            more liars than the protocol tolerates, or if edited rules have only an estimate.
        majority_vote: the worst-case accuracy of :func:`poqi.agree`, on a trusted machine.
    """

    liars: Placement
    random_lies: float
    guaranteed: float | None
    majority_vote: float


@dataclass(frozen=True, repr=False)
class Robustness(KnowsInputs):
    """Result of ``poqi robustness``: accuracy with up to two liars.  ``repr`` prints a table.

    Attributes:
        names: the names of the models.
        samples: the number of samples.
        faults: f, the number of lying models that the protocol tolerates.
        readings: the variant of the protocol that was evaluated.
        rows: one row without liars, one for each model as the only liar, and one for the worst
            pair.
        vote: the vote without liars, for the report.
        undetermined: why no row has a ``guaranteed``, which happens only with edited rules; None if
            the figures are certified.
        code_proved: at which N and f the protocol's code is proved; None for an estimate.
        estimate: if ``undetermined``, the rows with an estimate of ``guaranteed``; otherwise None.
    """

    names: tuple[str, ...]
    samples: int
    faults: int
    readings: Readings
    rows: tuple[RobustnessRow, ...]
    vote: VoteFindings | None = field(default=None, compare=False)
    undetermined: str | None = None
    code_proved: str | None = None
    estimate: tuple[RobustnessRow, ...] | None = None

    @property
    def _shown_rows(self) -> tuple[RobustnessRow, ...]:
        return self.estimate or self.rows

    @property
    def _with_one_liar(self) -> float:
        return min(row.guaranteed or 0 for row in self._shown_rows if len(row.liars) == 1)

    @property
    def sentence(self) -> str:
        """The result in one sentence; an estimate comes after its reason."""
        return estimated(self._promise, self.undetermined)

    @property
    def _promise(self) -> str:
        share = self._with_one_liar
        pair = self._shown_rows[-1]
        begin = f"If one of your {counted(len(self.names), 'model')} lies, "
        if not share:
            return f"{begin}no sample is guaranteed to get the right label."
        return (
            f"{begin}the agreed label is still right for at least {percent_at_least(share)} % of "
            "the samples, whatever the liar does; if two lie, "
            + (
                f"for {percent_at_least(pair.guaranteed)} %."
                if pair.guaranteed
                else "nothing is guaranteed, but a majority vote on one machine that you trust is "
                f"right for {percent_at_least(pair.majority_vote)} %."
            )
        )

    def __repr__(self) -> str:
        match = self.vote and self.vote.label_match
        return join_paragraphs([fitted(match.describe()) if match else "", as_text(self)])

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
            raise ValueError("this result has no votes for a report; call poqi.robustness again")
        share = self._with_one_liar
        headline = f"{percent_at_least(share)} %" if share else "No guarantee"
        if self.undetermined is not None:
            headline = "Undetermined"
        figures = figure_table(_HEADER, _titled_rows(self), _FORMATS)
        remarks = (
            tag("p.verdict", f"One liar is {remark}.") for remark in _compare_with_certify(self)
        )
        return vote_report(self.vote).with_analysis(
            ShortAnswer(headline, _summarize(self), is_alarming=not share),
            section("If one or two lie", self.scope, figures, *remarks),
        )

    def _repr_html_(self) -> str | None:
        return None if self.vote is None else self.report().fragment()

    @property
    def scope(self) -> str:
        """Sentence that states which samples, rules and liars the figures cover."""
        proved = f"; code proved {self.code_proved}" if self.code_proved else ""
        return (
            f"Scope: {counted(self.samples, 'sample')}, {_protocol_of(self)}; random lies: one run "
            "each; guaranteed: against every lie and every order of messages; one machine: "
            "guaranteed by a majority vote on one trusted machine; ties and undecided samples "
            f"count as wrong; pair: {_worst_pair_of(self)}{proved}."
        )


def _protocol_of(answer: Robustness) -> str:
    rules = Rules(changed_readings=answer.readings)
    profile, changed = name_profile(rules.protocol), ", ".join(rules.changes)
    return f"profile {profile} with f = {answer.faults}{changed and f' and {changed}'}"


def _summarize(answer: Robustness) -> str:
    """Return the result in one sentence, followed by its setting."""
    setting = f"The protocol runs between machines, where {describe_late_votes(answer.faults)}."
    return f"{answer.sentence} {setting}"


def _compare_with_certify(answer: Robustness) -> Iterator[str]:
    """Yield why the figure for one liar can be above that of ``certify`` with the same f."""
    if faults := answer.faults:
        certify = spell_either(command="poqi certify -f ", call="poqi.certify with faults=")
        liars = "liar" if faults == 1 else f"{faults} liars"
        yield (
            f"the same model on all samples; {certify}{faults} takes the worst "
            f"{liars} for each sample, so its figure can be lower"
        )


def _worst_pair_of(answer: Robustness) -> str:
    harm = "a majority vote" if answer._shown_rows[-1].guaranteed is None else "the guarantee"
    return f"the one that harms {harm} most"


def robustness(outputs: LabelledScores, readings: Readings = HARDENED) -> Robustness:
    """Compute the accuracy for every choice of up to two lying models.

    ``readings`` selects the rules of the protocol.

    Raises:
        DataError: there are fewer than three models, or they are a crowd.
        ConfigError: the rules cannot be used with this number of models.
        QuestionError: the checker cannot compute the result for these rules.
    """
    nodes = outputs.nodes
    truth = outputs.truth
    if nodes <= MOST_LIARS:
        raise DataError(
            f"robustness needs at least three models, but there are only {nodes}; add the "
            "outputs of other models"
        )
    if outputs.is_crowd:
        raise DataError(
            "robustness has one f for all samples, but these voters are a crowd, whose f follows "
            "from the votes of each sample; a vote says how many liars each answer withstands, and "
            "certify takes a fixed f"
        )
    config = Rules(changed_readings=readings).config(nodes)
    if config.has_broadcast:
        raise QuestionError("with these readings, nodes do not agree on evidence in ballots")
    faults = config.faults
    support = config.support(nodes)
    single = [(node,) for node in range(nodes)]
    pairs = [*combinations(range(nodes), MOST_LIARS)]
    placements = [(), *single, *pairs]
    tolerable = [liars for liars in placements if len(liars) <= faults]

    scenario = AttackScenario(outputs, faults, MOST_LIARS, cores())
    harm = certify_protocol(scenario, readings, tolerable)
    guaranteed = {}
    voted = {}
    with StepProgress(len(placements), "choices of liars") as progress:
        for liars in placements:
            voted[liars] = float(scenario.margins.holds(liars, support).mean())
            if len(liars) <= faults:
                guaranteed[liars] = float(harm(liars).certified.mean())
            progress(len(voted))

    # Among equally harmful pairs take the one that harms a majority vote most.
    worst = min(pairs, key=lambda pair: (guaranteed.get(pair, 0), voted[pair]))
    if not guaranteed.get(worst):  # The sentence then promises this figure for any two liars.
        voted[worst] = min(voted[pair] for pair in pairs)
    protocol = RepairedProtocol(nodes, faults, readings, scenario.workers)
    # An edited rule may take most votes and still break a tie otherwise, so it is simulated.
    is_counted = protocol.takes_most_votes and not edited_rules(readings.agree_on)
    answers = outputs.votes
    classes = outputs.vectors.shape[2]

    def right_with_random_lies(liars: Placement) -> float:
        """Return the accuracy if ``liars`` answer at random."""
        if is_counted:
            votes = answers.copy()
            random = np.random.default_rng(0)
            votes[[*liars]] = random.integers(classes, size=(len(liars), len(truth)))
            # Nodes sign no scores, so none break a tie.
            return float((decide(votes, Gate(0, support)).labels == truth).mean())
        attack = ATTACKS["random"](liars) if liars else NOBODY
        network = NETWORKS["rounds"](0)
        run = Simulation(config, outputs.vectors, attack, network).run()
        return float((run.labels == truth).all(axis=0).mean())

    chosen = [(), *single, worst]
    measured = {}
    with StepProgress(len(chosen), "runs") as progress:
        # Simulations with more liars take longer, so start them first.
        workers = 1 if is_counted else scenario.workers
        for liars, share in in_processes(right_with_random_lies, chosen[::-1], workers):
            measured[liars] = share
            progress(len(measured))
    rows = [RobustnessRow(who, measured[who], guaranteed.get(who), voted[who]) for who in chosen]
    reason = why_estimated(scenario, readings)
    return Robustness(
        outputs.names,
        outputs.samples,
        faults,
        readings,
        tuple(row._replace(guaranteed=None) if reason else row for row in rows),
        undetermined=reason,
        code_proved=None if reason else where_proved(scenario, readings),
        estimate=tuple(rows) if reason else None,
    )


def _titled_rows(answer: Robustness) -> Iterator[tuple[str, tuple[float | None, ...]]]:
    """Yield who lies in each row, in words, and the row's figures."""
    for row in answer._shown_rows:
        names = " and ".join(answer.names[node] for node in row.liars)
        pair = "pair" if row.guaranteed is None else "worst pair"
        yield ("nobody lies", f"{names} lies", f"{pair}: {names}")[len(row.liars)], row[1:]


def as_text(answer: Robustness) -> str:
    """Format the result as the scope of the figures, a table, and a summary sentence."""
    rows = [[*_HEADER]]
    for who, figures in _titled_rows(answer):
        shares = (
            "-" if share is None else formatted(share, 2)
            for formatted, share in zip(_FORMATS, figures, strict=True)
        )
        rows.append([who, *map(str.rjust, shares, map(len, _HEADER[1:]), strict=False)])
    scope = [
        ("protocol", _protocol_of(answer)),
        (
            "bounds",
            f"{counted(answer.samples, 'sample')}; ties and undecided samples count as wrong",
        ),
        ("random lies", "one run each"),
        ("guaranteed", "against every lie and every order of messages"),
        ("one machine", "guaranteed by a majority vote on one trusted machine"),
        *(("one liar", remark) for remark in _compare_with_certify(answer)),
        ("worst pair", _worst_pair_of(answer)),
        ("code proved", answer.code_proved or ""),
    ]
    return join_paragraphs([scope_table(scope), fitted_table(rows), fitted(_summarize(answer))])
