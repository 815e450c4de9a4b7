"""The report of a vote on classes, texts, tags, masks or boxes."""

from collections.abc import Collection, Hashable, Iterator, Sequence
from dataclasses import replace
from typing import NamedTuple

import numpy as np
from numpy.typing import NDArray

from poqi_common.words import counted, percent, percent_at_least
from poqi_core.messages.prediction import ABSTAINS
from poqi_ensembles.findings.capture import advice
from poqi_ensembles.findings.findings import (
    VoteFindings,
    count_running,
    describe_paired_test,
    has_truth,
    is_on_one_machine,
    voter_records,
)
from poqi_ensembles.findings.liars import (
    counts_only_honest_votes,
    describe_spent_faults,
    mark_liar,
    note_own_figures,
    simulated_liars,
)
from poqi_ensembles.findings.picture import models_to_draw, shares_of_equal_answers
from poqi_ensembles.findings.premises import NOT_THE_PROTOCOL, ON_ONE_MACHINE
from poqi_ensembles.findings.strays import without_strays
from poqi_ensembles.findings.table import about_unread, doubts_of, is_mask, rule_of
from poqi_ensembles.protocol_names import is_as_published, name_protocol, name_published
from poqi_ensembles.report.cards import card_grid
from poqi_ensembles.report.charts import Bar, bar_chart, matrix_chart
from poqi_ensembles.report.examples import (
    Dissent,
    contradicted,
    dissent_of,
    most_disputed,
    sample_cards,
    typical_of,
)
from poqi_ensembles.report.markup import LONGEST_NAME, Markup, named, shortened, tag, titled
from poqi_ensembles.report.masks import MaskPictures, mask_cards, mask_pictures
from poqi_ensembles.report.page import Accuracies, Report, ShortAnswer, section
from poqi_ensembles.report.run import properties_section, run_report
from poqi_ensembles.report.suspicion import MarkedModel, marked_models, suspicion_of
from poqi_runner.voting.accuracy import VoterRecords
from poqi_runner.voting.crowd import is_crowd_beside
from poqi_runner.voting.significance import SIGNIFICANCE, p_as_text, paired_test
from poqi_runner.voting.tally import is_mostly_empty, labels_of

_MODELS = 14
"""Maximum number of models in a chart."""

_SUSPECTS, _SUSPECTS_WITH_EXAMPLES, _EXAMPLES = 12, 2, 6
"""Number of suspects that are named, of those that get examples, and of the examples of each."""

_MEMBERS = 30
"""Maximum number of members of a bloc that are named."""

_CONTRADICTED = 24
"""Maximum number of samples that are shown because no model gives their true label."""

_VERSIONS, _LONGEST_VERSION = 40, 400

_TRIED = 20
"""Number of samples of which one must have an input, or else a note says that none fits."""


class _View(NamedTuple):
    """What the sections of a report share.

    Attributes:
        unit: what a row of the vote stands for, such as "sample".
        place: what has one answer, such as "pixel".
    """

    findings: VoteFindings
    dissent: Dissent
    suspects: Collection[int]
    unit: str
    place: str

    @property
    def is_sparse(self) -> bool:
        """True if most voters were not asked about most samples."""
        # A model that PoQI has run was asked about every sample, unlike a voter in a crowd.
        findings = self.findings
        return is_mostly_empty(findings.votes) and not (findings.versions or findings.crashed)

    def cards(self, places: NDArray[np.int64], *, names_silent: bool) -> list[Markup]:
        findings, suspects = self.findings, self.suspects
        return [*sample_cards(findings, suspects, places, self.unit, names_silent=names_silent)]


def vote_report(
    findings: VoteFindings, unit: str = "sample", pictures: MaskPictures | None = None
) -> Report:
    """Report on a vote, in time that grows with the votes and in a size that does not.

    Args:
        findings: the result of the vote.
        unit: what a row of the vote stands for.
        pictures: the pictures of masks, if the shape of the labels does not tell them.
    """
    findings, strays = without_strays(findings)
    if pictures is None and is_mask(findings):
        pictures = mask_pictures(findings)
    size, place = counted(len(findings.labels), unit), unit
    if pictures:
        size, place = counted(len(pictures.shapes), "image"), "pixel"
    elif findings.labels_of_sets:
        place = "possible tag"
    marked = marked_models(findings)
    view = _View(findings, dissent_of(findings), {one.model for one in marked}, unit, place)
    accuracies = _accuracies(findings, view.suspects, place, view.is_sparse)
    doubts = [*doubts_of(findings)]
    recorded = _view_recorded_votes(view)
    disputed_doubts = [*doubts_of(findings, recorded.dissent.against > 0)]
    disputed = [*_most_disputed(recorded, pictures, disputed_doubts)]
    run = run_report(findings, has_samples=place == "sample")
    properties = []
    if findings.run and not run and place == "sample":  # Edited rules have replaced the count.
        properties.append(properties_section(findings, findings.run))
    suspicion = suspicion_of(marked, count_running(findings), findings.agreeing_by_chance)
    agreement = _agreement(view.dissent, len(findings.node_names), place)
    if simulated_liars(findings):  # These two answers are about the models, not about their lies.
        agreement = agreement._replace(question="Are they unanimous before any lie is added?")
        suspicion = suspicion._replace(question="Who stands out before any lie is added?")
    sections = (
        *properties,
        _accuracy_section(accuracies),
        _pairs(findings, view.suspects),
        *_about_suspects(view, marked, with_examples=pictures is None),
        *disputed,
        *(_against_truth(view) if pictures is None else ()),
        *([_versions(findings)] if findings.versions else []),
    )
    unread = [f"T{about_unread(findings.unreadable)[1:]}."] if findings.unreadable else []
    notes = _notes(findings, pictures.names if pictures else findings.samples)
    return Report(
        f"{counted(len(findings.node_names), 'model')} on {size}",
        (*_facts(findings, recorded.dissent),),
        agreement,
        suspicion,
        _lies(findings, place),
        sections,
        (*notes, *strays, *(_doubts_of_all(view, doubts, disputed_doubts) if disputed else doubts)),
        accuracies,
        (*doubts, *unread),
        findings.caveats,
        _about_bloc(findings),
        run,
    )


def _view_recorded_votes(view: _View) -> _View:
    """Return the view on the votes that simulated nodes had; without a simulation, the same."""
    if (votes := view.findings.recorded_votes) is None:
        return view
    findings = replace(view.findings, votes=votes)
    return view._replace(findings=findings, dissent=dissent_of(findings))


def _about_bloc(findings: VoteFindings) -> tuple[str, ...]:
    """Return a heading and paragraphs if the vote hangs on a bloc, whose members are not marked."""
    if (bloc := findings.bloc_evidence) is None:
        return ()
    members = [named(titled(name, "model")) for name in findings.bloc[:_MEMBERS]]
    listed = [part for member in members for part in (", ", member)][1:]
    more = len(bloc.members) - len(members)
    return (
        f"The vote hangs on a bloc of {counted(len(bloc.members), 'model')}.",
        bloc.observation(),
        advice(),
        tag("span.faint", "Members: ", *listed, f" and {more:,} more." if more else "."),
    )


def _accuracy_section(accuracies: Accuracies) -> Markup:
    verdicts = filter(None, [accuracies.verdict, accuracies.against_majority])
    content = [bar_chart(accuracies.bars), *(tag("p.verdict", verdict) for verdict in verdicts)]
    return section(accuracies.title, accuracies.caption, *content, is_half=True)


def _about_suspects(
    view: _View, marked: Sequence[MarkedModel], *, with_examples: bool
) -> Iterator[Markup]:
    """Yield examples of the first suspects, and a list of all if there are more."""
    shown = marked[:_SUSPECTS_WITH_EXAMPLES] if with_examples else []
    for one in shown:
        places = np.array(one.examples, dtype=np.int64)
        if not one.examples:
            places = typical_of(view.findings, view.dissent, one.model, _EXAMPLES)
        title = tag("span", "Where ", named(one.name, "bdi.suspect"), " differs")
        yield section(title, one.sentence, card_grid(view.cards(places, names_silent=False)))
    if len(marked) > max(len(shown), 1):  # The head of the page names one suspect already.
        yield _list_of(marked)


def _most_disputed(
    view: _View, pictures: MaskPictures | None, doubts: Sequence[str]
) -> Iterator[Markup]:
    """Yield the section on the samples with most dissent, unless all models agree."""
    differing = int((view.dissent.against > 0).sum())
    who = "The models"
    if counts_only_honest_votes(view.findings):
        who = "The honest models"
    elif simulated_liars(view.findings):
        who = "The agreed votes, lies included,"
    sentences = [f"{who} differ on {counted(differing, view.place)}."]
    if pictures is None:
        cards = view.cards(most_disputed(view.dissent), names_silent=not view.is_sparse)
    else:
        cards = [*mask_cards(view.findings, view.suspects, view.dissent, pictures)]
        sentences.append("They are orange in the drawings.")
    if cards:
        caption = " ".join([*sentences, *doubts])
        yield section("Most disputed", caption, card_grid(cards))


def _doubts_of_all(view: _View, doubts: Sequence[str], disputed: Sequence[str]) -> list[str]:
    """Return a note for each doubt that concerns further samples than the ``disputed`` ones."""
    total = counted(view.findings.labels.size, view.place)
    return [f"Among all {total}: {doubt}" for doubt in doubts if doubt not in disputed]


def _against_truth(view: _View) -> Iterator[Markup]:
    """Yield the section on the samples whose true label no model gives, if there are any."""
    wrong = contradicted(view.findings, view.dissent)
    if not wrong.size:
        return
    caption = (
        f"No model gives the true label of {counted(len(wrong), view.place)}.  On "
        f"{(view.dissent.against[wrong] == 0).sum():,} of them all that answer say the same, so "
        "the label itself may be wrong."
    )
    cards = view.cards(wrong[:_CONTRADICTED], names_silent=not view.is_sparse)
    yield section("All against the true label", caption, card_grid(cards))


def _facts(findings: VoteFindings, dissent: Dissent) -> Iterator[str]:
    if findings.labels_of_sets:
        yield counted(len(findings.labels_of_sets), "tag")
    elif findings.classes:
        yield counted(len(findings.classes), "class")
    vote = "honest vote" if counts_only_honest_votes(findings) else "vote"
    yield counted(int(dissent.cast.sum()), vote)
    if findings.unreadable:
        yield f"{counted(findings.unreadable, 'text')} without a clear answer"
    if is_on_one_machine(findings):
        yield NOT_THE_PROTOCOL
    elif findings.protocol:
        yield f"profile {name_protocol(findings.protocol, findings.edited_rules)}"
    if findings.evidence is None:
        yield f"decided by {name_published(findings.edited_rules)}"
    else:
        yield "the weights choose" if findings.evidence.is_weighted else "most votes win"
        yield rule_of(findings.evidence)


def _notes(findings: VoteFindings, names: Sequence[Hashable]) -> Iterator[str]:
    if findings.label_match:
        yield findings.label_match.describe()
    if findings.renumbering:
        yield f"Renumbered: {findings.renumbering}."
    first = [*map(str, names[:_TRIED] or range(_TRIED))]
    if findings.previews is not None and not any(map(findings.previews.get, first)):
        yield (
            f"Inputs are matched to samples by name, and none is called {first[0]}; to see them, "
            "give the samples the names of the inputs."
        )
    if findings.faulty and not simulated_liars(findings):
        names = ", ".join(findings.node_names[model] for model in findings.faulty)
        yield f"Declared faulty: {names}.  The page shows their own answers, not simulated lies."


def _agreement(dissent: Dissent, models: int, place: str) -> ShortAnswer:
    compared = dissent.cast > 1
    total, united = int(compared.sum()), int((compared & (dissent.against == 0)).sum())
    if not total:
        return ShortAnswer("Unknown", f"No {place} has the answers of two models.")
    who = "All models" if dissent.cast.min() == models else "All models that answer"
    which = "" if compared.all() else " with two or more votes"
    return ShortAnswer(
        f"{percent(united / total)} %",
        f"{who} say the same on {united:,} of {counted(total, place)}{which}.",
    )


def _lies(findings: VoteFindings, place: str) -> ShortAnswer:
    if findings.evidence is None and not is_as_published(findings.edited_rules):
        advice = "This run says nothing about other lies; poqi check tries them on your rules."
        return ShortAnswer("No guarantee", advice, is_alarming=True)
    if findings.evidence is None:
        return ShortAnswer(
            "No guarantee",
            "One liar can break the published protocol; the profile hardened withstands it.",
            is_alarming=True,
        )
    if spent := describe_spent_faults(findings):
        return ShortAnswer("No guarantee", " ".join(spent), is_alarming=True)
    if findings.known is not None:
        return ShortAnswer("No guarantee", " ".join(findings.known.sentences()))
    holds = findings.holds_if_one_lies
    total, holding = holds.size, int(holds.sum())
    return ShortAnswer(
        f"{percent_at_least(holding / max(total, 1))} %",
        f"The agreed answer stays the same on {holding:,} of {counted(total, place)}, whatever "
        f"any one model answers. {ON_ONE_MACHINE}",
    )


def _names(findings: VoteFindings) -> list[str]:
    titles = (titled(name, "model") for name in findings.node_names)
    return [mark_liar(findings, model, title) for model, title in enumerate(titles)]


def _role(model: int, suspects: Collection[int]) -> str:
    return "suspect" if model in suspects else ""


def _accuracies(
    findings: VoteFindings, suspects: Collection[int], place: str, is_sparse: bool
) -> Accuracies:
    """Return bars of each model's accuracy or, without true labels, its agreement with the vote."""
    truth, records = findings.truth, voter_records(findings)
    bars = _bars_of_models(findings, records, suspects, is_sparse)
    total = counted(records.samples, place)
    notes = ["Each model is measured on those that it answers."] if records.has_gaps else []
    notes += note_own_figures(findings)
    if not has_truth(findings):
        caption = "  ".join([f"Share of the {total} that are decided.", *notes])
        return Accuracies("Agreement with the vote", caption, (*bars,), "")
    is_right = ((findings.labels == truth) & (truth != ABSTAINS)).ravel()
    agreed = _bar("agreed answer", is_right.sum() / records.samples, "agreed")
    # In a crowd, the best voter is one who happened to get easy samples.
    is_crowd = is_crowd_beside(findings.votes, findings.crashed)
    verdict = "" if is_crowd else _verdict(findings, records, is_right, place)
    caption = "  ".join([f"Right answers on {total} with a true label.", *notes])
    # The page of a simulation has this test beside the baselines.
    is_simulated = findings.run and findings.run.settings
    sentences = [] if is_simulated else describe_paired_test(findings)
    return Accuracies("Accuracy", caption, (agreed, *bars), verdict, " ".join(sentences))


def _bar(name: str, share: float, role: str, coverage: str = "") -> Bar:
    return Bar(name, share, "–" if np.isnan(share) else f"{percent(share, 2)} %", role, coverage)


def _bars_of_models(
    findings: VoteFindings, records: VoterRecords, suspects: Collection[int], is_sparse: bool
) -> list[Bar]:
    """Return a bar for each of some models, the best first, and one for the median of the rest."""
    shares, coverage, names = records.accuracy, records.coverage, _names(findings)

    def answered(share: float) -> str:
        if not records.has_gaps:
            return ""
        return "answers < 1 %" if 0 < share < 0.01 else f"answers {percent(share, 0)} %"

    shown = _models_for_bars(findings, shares, is_sparse)
    bars = [
        _bar(
            names[one],
            shares[one],
            _role(one, suspects),
            "crashed" if one in findings.crashed else answered(coverage[one]),
        )
        for one in shown
    ]
    if (others := np.delete(shares, shown)).size:
        measured = others[~np.isnan(others)]
        median = float(np.median(measured)) if measured.size else np.nan
        above = sum(one.length >= median for one in bars) if measured.size else len(bars)
        usual = answered(float(np.median(np.delete(coverage, shown))))
        bars.insert(above, _bar(f"{len(others):,} more, median", median, "others", usual))
    return bars


def _verdict(
    findings: VoteFindings, records: VoterRecords, is_right: NDArray[np.bool_], place: str
) -> str:
    """Say whether the best model beats the vote, on the samples that this model answers.

    One beats the other only if a paired test shows it, which needs independent samples.
    """
    if not records.coverage.any():
        return ""
    # A model that answers only a few samples could be perfect by luck.
    is_busy = 2 * records.coverage >= records.coverage.max()
    best = int(np.where(is_busy, records.accuracy, -1).argmax())
    assert findings.truth is not None
    labels = labels_of(findings.votes, np.array([best])).ravel()
    is_answered = labels != ABSTAINS
    right_alone = is_answered & (labels == findings.truth.ravel())
    right_together = is_answered & is_right
    own = int(right_alone.sum())
    agreed = int(right_together.sum())
    name = shortened(_names(findings)[best], LONGEST_NAME)
    model = "running model" if findings.crashed else "model"
    scope = ""
    if records.answered[best] < records.samples:
        scope = f", on the {counted(int(records.answered[best]), place)} that it answers"
    if own == agreed:
        return f"The vote is right as often as the best {model}, {name}{scope}."
    counts = (
        f"The vote has {agreed:,} right answers and the best {model}, {name}, has {own:,}{scope}"
    )
    if place != "sample":  # The pixels, tags or boxes of one input tend to be wrong together.
        return f"{counts}."
    p_value = paired_test(right_alone, right_together)
    backing = f"paired test: {p_as_text(p_value)}"
    if p_value >= SIGNIFICANCE:
        return f"{counts}; that may be chance ({backing})."
    if own > agreed:
        counts = f"{own:,} right answers against {agreed:,}"
        return f"The best {model}, {name}, beats the vote{scope}: {counts} ({backing})."
    counts = f"{agreed:,} right answers against {own:,}"
    return f"The vote beats the best {model}, {name}{scope}: {counts} ({backing})."


def _versions(findings: VoteFindings) -> Markup:
    versions = findings.versions or {}
    names = [name for name in findings.node_names if name in versions]
    rows = (
        tag(
            "tr",
            tag("th", named(name), scope="row"),
            tag("td", shortened(versions[name], _LONGEST_VERSION)),
        )
        for name in names[:_VERSIONS]
    )
    part = f"  The first {_VERSIONS} of {len(names):,}." if names[_VERSIONS:] else ""
    return section(
        "Models", f"Who has answered, and in which version.{part}", tag("table.versions", *rows)
    )


def _models_for_bars(
    findings: VoteFindings, shares: NDArray[np.float64], is_sparse: bool
) -> list[int]:
    """Return all models, or of many some suspects and the best and worst; the best first."""
    ranked: list[int] = np.argsort(-shares, kind="stable").tolist()
    if is_sparse or len(ranked) <= _MODELS:
        # In a crowd, the best and the worst are those who happen to answer once.
        chosen = {*models_to_draw(findings, _MODELS).tolist()}
    else:
        chosen = {one.node for one in findings.suspects[: _MODELS // 3]}
        others, each = [one for one in ranked if one not in chosen], (_MODELS - len(chosen)) // 2
        chosen |= {*others[:each], *others[-each:]}
    chosen.update(findings.crashed[:_MODELS])
    return [model for model in ranked if model in chosen]


def _pairs(findings: VoteFindings, suspects: Collection[int]) -> Markup:
    shown, names = models_to_draw(findings, _MODELS), _names(findings)
    caption = "Equal answers in % of those that both models give."
    if len(shown) < count_running(findings):
        who = "Suspects and the models" if findings.suspects else "The models"
        caption += f"  {who} with most votes: {len(shown)} of {len(findings.node_names):,}."
    caption = "  ".join([caption, *note_own_figures(findings, shown)])
    chart = matrix_chart(
        shares_of_equal_answers(labels_of(findings.votes, shown)),
        [names[model] for model in shown],
        [_role(model, suspects) for model in shown],
    )
    return section("Who agrees with whom", caption, chart, is_half=True)


def _list_of(marked: Sequence[MarkedModel]) -> Markup:
    shown = marked[:_SUSPECTS]
    part = f"{len(shown)} of {len(marked):,}, the" if len(shown) < len(marked) else "The"
    sentences = (tag("p.suspicion", one.sentence) for one in shown)
    return section("Suspects", f"{part} most suspicious first.", *sentences)
