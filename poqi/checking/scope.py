"""Which nodes, network and faults a search has covered: as a sentence, and as a table."""

from dataclasses import replace

from poqi.checking.scope_table import scope_table
from poqi_checker.budget import STOP_REASONS, Resource
from poqi_checker.instance import pattern_text
from poqi_checker.poqi_protocol.conformance.duties import timeouts_needed
from poqi_checker.poqi_protocol.conformance.explanation import (
    is_proved_at_its_size,
    only_tested_of_the_code,
    proved_of_the_code,
)
from poqi_checker.poqi_protocol.results.verdicts import CheckMethod, PropertyResult, QuestionResult
from poqi_checker.question import Question
from poqi_checker.verdict import Verdict
from poqi_common.words import counted, joined
from poqi_core.readings import PROFILES
from poqi_traces.text.words import node_names

_ASSUMED = "; what the search assumes of the rules, such as symmetry, was tested on random events"
"""What limits every ``holds``: the tests in ``poqi_protocol/assumptions`` are not exhaustive."""

_REDUCTIONS = "symmetry and other reductions, whose conditions were tested on random events"
"""What :data:`_ASSUMED` says, for the row ``trusted`` of a table."""

_SEARCHED = {
    CheckMethod.ASSUMED: "nothing, as the network's assumption settles it",
    **dict.fromkeys(
        (CheckMethod.PROOF, CheckMethod.DUTIES),
        "the outcome of every set of predictions on which nodes can agree, on one node",
    ),
    CheckMethod.BROADCAST: (
        "exhaustively: all nodes' broadcast, by sample and author; then every outcome"
    ),
    CheckMethod.ONE_NODE: "one node alone",
    CheckMethod.SINGLE_VIEWS: "single views, for any order of the primaries",
    **dict.fromkeys((CheckMethod.RANDOM_RUN, CheckMethod.RUN_AFTER_SEARCH), "at random"),
}
"""Method -> what it has searched; the other methods go through the runs of each case."""

_UNBOUNDED = None, CheckMethod.RANDOM_RUN, CheckMethod.ASSUMED
"""The methods beside a proof that no bound on the ballots limits; None if no search has begun."""


def scope_of(profile: str, question: Question, answer: QuestionResult) -> str:
    """Return a sentence that says which runs a search has covered."""
    sentence = f"Scope: {_extent(answer)} {subject_of(profile, question, answer)}"
    if answer.rests_on_proof:
        sentence += _proved_in_a_sentence(question, answer)
    if parts := _of_termination(question, answer):
        sentence += "".join(f"; {words}" for _, words in parts)
    if _has_holds(answer):
        sentence += _ASSUMED
    return f"{sentence}."


def table_of_scope(profile: str, question: Question, answer: QuestionResult) -> str:
    """Return what :func:`scope_of` says, as a table."""
    trusted = [_REDUCTIONS] if _has_holds(answer) else []
    if _assumes_agreement(question, answer):
        trusted.insert(0, f"that the code keeps to the proof at N={question.nodes} too")
    rows = [
        ("searched", searched(question, answer)),
        ("proved", proved_part(question, answer)),
        ("tested", tested(question, answer)),
        ("trusted", "; ".join(trusted)),
        *_of_termination(question, answer),
    ]
    return scope_table([*rows_of_subject(profile, question, answer), *rows])


def limits_of_holds(question: Question, answer: QuestionResult) -> list[tuple[str, str]]:
    """Return the rows that say in plain words what a ``holds`` assumes, and what was only tested.

    The first screen has them.  :func:`table_of_scope` says the same exactly, with the methods.
    """
    assumed = []
    only_tested = []
    if _assumes_agreement(question, answer):
        assumed.append(f"that the code follows its proof with {question.nodes} nodes too")
    pairs = zip(question.properties, answer.results, strict=True)
    if any(question.assumes_timely(entry) and result for entry, result in pairs):
        assumed.append(
            "for termination, that all nodes get the same inputs, that timers run, and that from "
            "some point on honest messages arrive within a bound (partial synchrony)"
        )
        assumed.append("that the prose argument which joins its proved lemmas is right")
    if answer.rests_on_proof or CheckMethod.DUTIES in answer.methods:
        # The duties are proved only at the size of the question.
        is_mostly_proved = not answer.rests_on_proof or is_proved_at_its_size(question.config)
        only_tested.append(
            "the parts of the code that its proof leaves out"
            if is_mostly_proved
            else f"the code with {question.nodes} nodes, as it is proved with fewer"
        )
    if _has_holds(answer):
        only_tested.append("that the rules allow the search's shortcuts, such as swapping labels")
    return [("assumed", "; ".join(assumed)), ("only tested", "; ".join(only_tested))]


def _of_termination(question: Question, answer: QuestionResult) -> list[tuple[str, str]]:
    """Return the rows that say what a verdict under partial synchrony assumes, and rests on."""
    pairs = zip(question.properties, answer.results, strict=True)
    results = [result for entry, result in pairs if question.assumes_timely(entry)]
    if not results:
        return []
    assumed = (
        "termination assumes partial synchrony: from some point on, honest messages arrive within "
        "a bound, all nodes get the same inputs, and callers run timers as poqi_core/step.py says"
    )
    if not any(result.method is CheckMethod.DUTIES for result in results):
        return [("assumed", f"{assumed}; only random runs were tried")]
    proved = (
        f"z3 proved of the code at N={question.nodes} that each step does its duties, in ballots "
        "below 2^31-1, and with any buffer"
    )
    if not answer.rests_on_proof:
        proved += ", and keeps to the proof of agreement"
    modelled = (
        "z3 proves of a model, for every N and f, the lemmas that lead from the duties to a "
        f"decision (poqi prove); that they chain to {timeouts_needed(question.faults)} timeouts "
        "a sample is argued in docs/design/proofs.md"
    )
    return [("assumed", assumed), ("duties", proved), ("lemmas", modelled)]


def rows_of_subject(
    profile: str, question: Question, answer: QuestionResult | None = None
) -> list[tuple[str, str]]:
    """Return what :func:`subject_of` says, as rows of a table."""
    length = _length_of_sample(question, answer)
    return [
        ("protocol", f"{_protocol(profile, question)}, N={question.nodes}, f={question.faults}"),
        ("network", _network(question).removeprefix("network of ")),
        ("faults", _faults(question)),
        ("predictions", _predictions(question, answer).removeprefix("predictions ")),
        ("bounds", f"{counted(question.samples, 'sample')}, {length}"),
    ]


def searched(
    question: Question, answer: QuestionResult, extent: str = "every run within these bounds"
) -> str:
    """Say what was searched; "exhaustively" means that all nodes ran together, to ``extent``."""
    if answer.forbidden_step is not None:
        return "in part: only for a violation, at random"
    if answer.exhausted not in (None, Resource.PROPERTIES):
        return f"in part: {_progress(answer)}"
    names: dict[str, list[str]] = {}
    for result in answer.results:
        names.setdefault(_searched_for(answer, result, extent), []).append(result.name)
    if len(names) == 1:
        return next(iter(names))
    return "; ".join(f"{how} ({', '.join(some)})" for how, some in names.items())


def _searched_for(answer: QuestionResult, result: PropertyResult, extent: str) -> str:
    if result.method in _SEARCHED:
        return _SEARCHED[result.method]
    if result.verdict is Verdict.VIOLATED and answer.instances > 1:
        return "case by case, up to each violation"
    return f"exhaustively: {extent}"


def proved_part(question: Question, answer: QuestionResult) -> str:
    """Say what is proved of the code, and which proof of a model that lets the answer use."""
    if not answer.rests_on_proof:
        return ""
    of_the_code = f"of the code: {proved_of_the_code(question.config)}"
    if CheckMethod.PROOF not in answer.methods or not is_proved_at_its_size(question.config):
        return of_the_code
    if question.config.has_ballots:
        return f"{of_the_code}; so nodes agree on the predictions, by poqi prove"
    return f"{of_the_code}; so it is the broadcast of Dolev and Strong (1983)"


def tested_part(question: Question, answer: QuestionResult) -> str:
    """Say what the conformance check has only tested; empty if nothing."""
    return only_tested_of_the_code(question.config) if answer.rests_on_proof else ""


def tested(question: Question, answer: QuestionResult) -> str:
    """Say what was only tried on the code: beyond the conformance check, and in random runs."""
    if not (answer.random_runs and _has_holds(answer)):
        return ""
    runs = counted(answer.random_runs, "random run")
    if answer.rests_on_proof and question.config.has_ballots:
        runs += f", with up to {replace(question, drawn=True).ballots_a_sample} ballots,"
    runs += " found no violation"
    if any(result.verdict is Verdict.VIOLATED for result in answer.results):
        runs += " of what holds"
    return "; ".join(filter(None, [tested_part(question, answer), runs]))


def _proved_in_a_sentence(question: Question, answer: QuestionResult) -> str:
    how = "which is proved of a model for every N and f (Dolev and Strong, 1983)"
    if question.config.has_ballots:
        how = "which is proved of a model for every N and f (poqi prove)"
    elif CheckMethod.BROADCAST in answer.methods:
        how = "which was searched with all nodes together, by sample and author"
    agree = "honest nodes agree"
    if _assumes_agreement(question, answer):
        agree = "it is assumed that honest nodes agree"
    return (
        f"; {agree} on a set of predictions, {how}, and the search covers what follows "
        f"from each set; proved of the code: {proved_of_the_code(question.config)}"
        f"; only tested: {tested_part(question, answer)}"
    )


def _assumes_agreement(question: Question, answer: QuestionResult) -> bool:
    """Return whether a verdict uses a proof of agreement for more nodes than the code is proved."""
    uses_proof = answer.rests_on_proof and CheckMethod.PROOF in answer.methods
    return uses_proof and not is_proved_at_its_size(question.config)


def _has_holds(answer: QuestionResult) -> bool:
    """Return whether a search or an argument, not an assumption, says that a property holds."""
    return any(
        result.verdict is Verdict.HOLDS and result.method is not CheckMethod.ASSUMED
        for result in answer.results
    )


def subject_of(profile: str, question: Question, answer: QuestionResult | None = None) -> str:
    """Describe the runs that a question covers: protocol, network, predictions and faults."""
    return (
        f"profile {_protocol(profile, question)}, N={question.nodes} with quorums for "
        f"f={question.faults}, {_network(question)}, {_predictions(question, answer)}, "
        f"{_faults(question)}, {_bounds(question, answer)}"
    )


def _protocol(profile: str, question: Question) -> str:
    """Name the profile, and the readings that differ from it."""
    taken = PROFILES[profile]
    readings = question.readings.items()
    changes = [f"{name}={value}" for name, value in readings if value != taken.value(name)]
    return ", ".join([profile, *changes])


def _length_of_sample(
    question: Question, answer: QuestionResult | None, each: str = "per sample"
) -> str:
    """Describe the bound on the views or ballots of a sample."""
    if question.config.has_ballots:
        if all(map(question.assumes_timely, question.properties)):
            return "any number of ballots"
        bound = f"{counted(question.ballots_a_sample, 'ballot')} {each}"
        if answer is None or not (answer.rests_on_proof or answer.forbidden_step is not None):
            return bound
        if all(
            result.covers_all_ballots or result.method in _UNBOUNDED for result in answer.results
        ):
            return "any number of ballots"
        return f"{bound} in the search, and any number in the proof"
    views = question.views_a_sample
    conflict = " (up to a conflict)" if views == question.config.conflict_after else ""
    return f"{counted(views, 'view')} {each}{conflict}"


def _bounds(question: Question, answer: QuestionResult | None) -> str:
    # The JSON field keeps its released words.
    length = _length_of_sample(question, answer, "a sample")
    return f"{counted(question.samples, 'sample')} from view 0, {length}"


def _network(question: Question) -> str:
    match question.network:
        case "asynchronous":
            return "asynchronous network (the paper assumes synchrony)"
        case "partially-synchronous":
            return "partially synchronous network, in which nodes keep early messages"
        case "rounds":
            return "network of lock-step rounds (the synchrony that the paper assumes)"
    partition = question.partition
    besides = "" if partition is None else f" besides the partition {partition.text()}"
    return f"lock-step rounds with at most {counted(question.losses, 'message')} lost{besides}"


def _extent(answer: QuestionResult) -> str:
    """Return the opening words of the ``Scope`` sentence, which say how far the search got.

    For a complete search, the words are "every run of".
    """
    if answer.forbidden_step is not None or answer.exhausted is Resource.PROPERTIES:
        return "some runs of"
    if answer.methods == {CheckMethod.RANDOM_RUN} and answer.exhausted is None:
        return "some runs of"
    return "every run of" if answer.exhausted is None else f"{_progress(answer)}, of"


def _progress(answer: QuestionResult) -> str:
    """Say how far a search got that has stopped early."""
    assert answer.exhausted is not None
    reached = f", every run of fewer than {answer.covered} steps was checked"
    progress = (
        f"{answer.finished} of {answer.instances} cases were finished when "
        f"{STOP_REASONS[answer.exhausted]}{reached if answer.covered else ''}"
    )
    holding = [result.name for result in answer.results if result.verdict is Verdict.HOLDS]
    if not holding:
        return progress
    return f"all cases were settled for {joined(holding)}; for the other properties, {progress}"


def _predictions(question: Question, answer: QuestionResult | None) -> str:
    if question.predictions is not None:
        return f"predictions {', '.join(map(pattern_text, question.predictions))}"
    every = "random" if question.drawn else "all"
    bounded = (question.adversary_labels, question.adversary_evidence) != (None, None)
    of = _labels(question.labels) if bounded else f"up to {question.labels} labels"
    return f"{every} predictions of {of}{_abstentions(question, answer)}"


def _abstentions(question: Question, answer: QuestionResult | None) -> str:
    """Say whether honest nodes abstain, if the protocol allows that."""
    if not question.allows_abstentions:
        return ""
    results = () if answer is None else answer.results
    without = [result.name for result in results if result.omits_abstentions]
    if not without:
        return ", and abstentions"
    some = "" if len(without) == len(results) else f" for {joined(without)}"
    return f" (no honest node abstains in the search{some})"


def _faults(question: Question) -> str:
    adjective = question.fault.adjective
    if question.sweeps_placements:
        every = "random choices" if question.drawn else "every choice"
        name = f"{every} of {counted(question.faults, f'{adjective} node')}"
    elif question.placements == ((),):
        return "no faulty node"
    else:
        name = f"{node_names(question.placements[0])} {adjective}"
    return f"{name}{_lies(question)}"


def _lies(question: Question) -> str:
    if not question.fault.forges:
        return f" ({question.fault.meaning})"
    labels, evidence = question.adversary_labels, question.adversary_evidence
    are_numbers = question.config.decides_numbers
    if question.predictions is not None and labels is None:
        named = {label for row in question.predictions for label in row if label is not None}
        if len(named) <= max(named) or are_numbers:
            # Name the exact count: liars can also use unpredicted labels, such as B between A and
            # C.
            labels = next(question.instances()).labels
    more = "two labels" if are_numbers else "one label"
    bound = f"{more} more than honest nodes use" if labels is None else _labels(labels)
    if evidence is not None:
        bound += f" and {counted(evidence, 'set')} of predictions"
    return f", any lies, with {bound}"


def _labels(count: int) -> str:
    """Return words such as "the 3 lowest labels"."""
    return "the lowest label" if count == 1 else f"the {count} lowest labels"
