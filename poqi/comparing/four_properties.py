"""The paper's four properties for the published and the repaired protocol, side by side."""

import time
from collections.abc import Callable, Iterable, Iterator
from dataclasses import dataclass, replace

import poqi_traces
from poqi.checking.follow_ups import (
    find_follow_ups,
    group_follow_ups,
    spell_follow_ups,
)
from poqi.checking.report import TableReport
from poqi.checking.requests import PaperComparisonRequest, QuestionRequest
from poqi.checking.scope import Scope
from poqi.checking.scope_table import scope_table
from poqi.checking.scope_text import (
    PURE_RULES,
    SAME_ROUND,
    describe_arguments,
    describe_faults,
    describe_missing_proof,
    describe_premises,
    describe_proved_code,
    describe_reductions,
    describe_scope,
    describe_search,
    describe_tests,
)
from poqi.checking.spelling import build_request, spell_check
from poqi.checking.unreached_notes import describe_unreached, list_unreached_fields
from poqi.checking.verdict_table import WIDTH
from poqi.checking.verdicts import SearchVerdict, build_verdict
from poqi_checker.answer import answer
from poqi_checker.budget import Limits
from poqi_checker.instance import QuestionError, parse_patterns
from poqi_checker.poqi_protocol.planner.notes import (
    failure_notes,
    list_obstacles,
    select_main_notes,
)
from poqi_checker.poqi_protocol.results.verdicts import (
    SINGLE_RUNS,
    CheckMethod,
    PropertyResult,
    QuestionResult,
)
from poqi_checker.progress import Progress, SearchProgress
from poqi_checker.question import (
    MOST_INSTANCES,
    SAMPLES,
    Question,
    TooManyInstancesError,
    properties_named,
)
from poqi_checker.verdict import Verdict
from poqi_common.core_edits import list_edit_fields
from poqi_common.errors import CommandError, Exit
from poqi_common.interrupt import ctrl_c_ends_searches
from poqi_common.parallel import in_background
from poqi_common.terminal import fitted, join_paragraphs, table
from poqi_common.words import counted, joined
from poqi_core.config import ConfigError
from poqi_core.properties import OF_THE_PAPER, Property
from poqi_core.readings import PROFILES
from poqi_core.version import format_fields
from poqi_traces.text.run import mechanism, short_summary

_MEANINGS = {
    "validity": "an honest node's broadcast arrives",
    "agreement": "honest nodes decide the same label",
    "integrity": "a node decides a sample at most once",
    "total-order": "honest nodes decide in the same order",
    "participation": "honest nodes act on an honest broadcast",
}
"""The paper's properties and a stronger one, in words that fit both protocols."""

_MOST_NAMED = 7
"""The most nodes with which ``name_sample=yes`` is checked too; its violations are rarer."""

_MOST_EXPLAINED = 7
"""The most nodes with which a run is shrunk and explained; with more, that takes long."""

_IF_NAMED = "If messages carry a sample number (the reading name_sample=yes)"

_VERBS = {
    (Verdict.HOLDS, False): ("holds", "hold"),
    (Verdict.UNDETERMINED, False): ("is undetermined", "are undetermined"),
    (Verdict.HOLDS, True): ("holds vacuously", "hold vacuously"),
    (Verdict.VIOLATED, False): ("stays violated", "stay violated"),
}
"""A verdict, and whether it is vacuous -> what is said of one property, and of several."""

type _Teller = Callable[[Progress], None] | None


@dataclass(frozen=True)
class PaperComparison:
    """The answers for both protocols, which are made for the network that the paper assumes.

    Attributes:
        if_named: the answers for the published protocol if its messages name their sample.
    """

    published: Scope
    repaired: Scope
    if_named: tuple[Scope, ...] = ()

    @property
    def status(self) -> Exit:
        """The exit status.  A violation is an answer here, and so gives 0."""
        scopes = self.published, self.repaired, *self.if_named
        verdicts = {result.verdict for scope in scopes for result in scope.answer.results}
        return Exit.UNDETERMINED if Verdict.UNDETERMINED in verdicts else Exit.OK

    @property
    def _columns(self) -> dict[str, Scope]:
        return {"published": self.published, "repaired": self.repaired}

    def as_json(self) -> dict[str, object]:
        """Return what ``--json`` prints."""
        return {
            **format_fields(1, "schema"),
            **{heading: _list_fields(scope) for heading, scope in self._columns.items()},
            "if_named": [
                {"nodes": scope.question.nodes, **_list_fields(scope)} for scope in self.if_named
            ],
        }

    def as_text(self, *, is_verbose: bool) -> str:
        """Return the table, the reasons for its verdicts, and the next step.

        The verbose reasons are longer than a screen, and so stand above the table.
        """
        lines = [*self._explain_verdicts(with_commands=is_verbose)]
        if self.if_named:
            lines.append(self._describe_named_samples())
        for heading, scope in self._columns.items():
            notes = [*failure_notes(scope.question, scope.answer), *describe_unreached(scope)]
            shown = notes if is_verbose else select_main_notes(notes, list_obstacles(scope.answer))
            lines += [f"note ({heading}): {note}" for note in shown]
        if is_verbose:
            parts = [*lines, "", self._tabulate_scope()], self._tabulate_verdicts()
        else:
            parts = self._tabulate_verdicts(), [*lines, self._describe_premises()]
        return join_paragraphs(fitted("\n".join(part)) for part in (*parts, self._suggest_next()))

    def _tabulate_verdicts(self) -> list[str]:
        question = self.published.question
        title = (
            f"The paper's four properties: N={question.nodes}, f={question.faults}, lock-step "
            f"rounds; {SAMPLES} samples, {counted(question.labels, 'label')}"
        )
        rows = [["", *self._columns, ""]]
        rows.append(["--profile", self.published.profile_name, self.repaired.profile_name, ""])
        pairs = zip(_list_verdicts(self.published), _list_verdicts(self.repaired), strict=True)
        for published, repaired in pairs:
            name = published.name
            rows.append([_spell_out(name), published.summary, repaired.summary, _MEANINGS[name]])
        lines = table(rows).splitlines()
        if max(map(len, lines)) > WIDTH:  # Longer verdicts leave no room for the meanings.
            lines = table([row[:-1] for row in rows]).splitlines()
        if self.published.question.properties[-1].name not in OF_THE_PAPER:
            lines[-1:-1] = ["", "Stronger than validity, and not in the paper:"]
        return [title, describe_faults(self.published), "", *lines]

    def _explain_verdicts(self, *, with_commands: bool) -> Iterator[str]:
        for heading, scope in self._columns.items():
            earlier_run, earlier_cause = None, ""
            for entry in _list_verdicts(scope):
                name, result = _spell_out(entry.name), entry.result
                if scope is self.repaired:
                    name += f" ({heading})"
                if result.predictions is not None:
                    if result.run is not None and result.run == earlier_run:
                        yield f"{name}: the same run violates it."
                    else:
                        what, cause = _describe_violation(result)
                        why = (
                            "The cause is the same." if cause and cause == earlier_cause else cause
                        )
                        earlier_run, earlier_cause = result.run, cause
                        yield f"{name}: {what}. {why}".rstrip()
                    if with_commands:
                        yield f"  {_spell(scope, result)}"
                elif entry.detail:
                    row = entry.as_row()
                    yield f"{name}: {row.verdict}; {row.reason or row.details[0]}."
        follow_ups = group_follow_ups(
            follow_up
            for scope in self._columns.values()
            for result in scope.answer.results
            for follow_up in find_follow_ups(scope.profile, scope.question, result)
        )
        yield from spell_follow_ups(follow_ups)

    def _describe_named_samples(self) -> str:
        """Say which violations end if messages name their sample, and which remain."""
        sentences: list[str] = []
        for scope in self.if_named:
            parts = []
            for verdict, verbs in _VERBS.items():
                results = [
                    result
                    for result in scope.answer.results
                    if (result.verdict, result.vacuous) == verdict
                ]
                if results:
                    names = joined([_spell_out(result.name) for result in results])
                    bounds = "" if results[0].vacuous else results[0].bounds
                    parts.append(f"{names} {verbs[len(results) > 1]} {bounds}".rstrip())
            case = f"With {counted(scope.question.nodes, 'node')}" if sentences else _IF_NAMED
            sentences.append(f"{case}, {'; '.join(parts)}.")
        return " ".join(sentences)

    def _tabulate_scope(self) -> str:
        """Say how each verdict was reached."""
        rows = []
        for heading, scope in self._columns.items():
            rows.append((heading, describe_search(scope, "every run, up to each violation")))
            rows += [("proved", describe_proved_code(scope)), ("argued", describe_arguments(scope))]
            rows.append(("not proved", describe_missing_proof(scope)))
            rows.append(("tested", describe_tests(scope)))
        of_text = [PURE_RULES] if self.published.is_proved_from_text else []
        rows.append(("assumed", "; ".join([SAME_ROUND, *of_text])))
        return scope_table([*rows, ("trusted", describe_reductions([*self._columns.values()]))])

    def _describe_premises(self) -> str:
        """Say what a ``holds`` rests on, and what ``--verbose`` adds."""
        sentences = TableReport.add_offers(describe_premises([self.repaired, self.published]))
        if _select_for_named_samples(self.published):
            sentences.append("It also says which violations end if messages carry a sample number.")
        return " ".join(sentences)

    def _suggest_next(self) -> list[str]:
        """Return the command that saves the first violation, or else checks more properties."""
        question = self.published.question
        violated = _select_violated(self.published)
        if not violated:
            command = spell_check(QuestionRequest(question.nodes, question.faults))
            return ["Next, check the further properties:", f"  {command}"]
        name = violated[0].name
        (result,) = (one for one in self.published.answer.results if one.name == name)
        return [
            f"Next, save the run that violates {_spell_out(name)}:",
            f"  {_spell(self.published, result, trace='out.itf.json')}",
        ]


def _ask_for_run(question: Question, result: PropertyResult) -> Question:
    """Return the question whose answer shows a violation: that about its property alone.

    If it took a search to find the violation, the question keeps only its case.
    """
    asked = question.about([one for one in question.properties if one.name == result.name])
    if result.method in SINGLE_RUNS or result.predictions is None:
        return asked
    return replace(asked, predictions=parse_patterns(",".join(result.predictions)))


def _spell(scope: Scope, result: PropertyResult, **settings: object) -> str:
    """Return the command that shows the run of a violation."""
    asked = _ask_for_run(scope.question, result)
    return spell_check(build_request(scope.profile, asked, result.name), "check", **settings)


def _spell_out(name: str) -> str:
    return name.replace("-", " ")


def _list_verdicts(scope: Scope) -> list[SearchVerdict]:
    """Return the verdicts; the length of a run is told with the run."""
    return [
        replace(build_verdict(scope.question, scope.answer, result), tells_steps=False)
        for result in scope.answer.results
    ]


def _describe_violation(result: PropertyResult) -> tuple[str, str]:
    """Say who lies in the violating run and what goes wrong, and which rules let that happen."""
    kind = result.method_in_words if result.method is CheckMethod.KNOWN_ATTACK else "run"
    if result.run is None or result.run.config.nodes > _MOST_EXPLAINED:
        return f"a {kind} violates it", ""
    trace = poqi_traces.record(result.run, result.name)
    sentence = short_summary(trace).removesuffix(".")
    lead = f"in a {kind} of {counted(len(result.run.deliveries), 'step')}"
    return f"{lead}, {sentence[0].lower()}{sentence[1:]}", mechanism(trace)


def _list_reasons(result: PropertyResult) -> dict[str, str | None]:
    if result.predictions is None:
        return {"reason": result.reason, "cause": None}
    what, why = _describe_violation(result)
    return {"reason": what, "cause": why or None}


def _list_fields(scope: Scope) -> dict[str, object]:
    results = {
        result.name: {
            "verdict": result.verdict.value,
            "vacuous": result.vacuous,
            **_list_reasons(result),
            "command": None if result.predictions is None else _spell(scope, result),
        }
        for result in scope.answer.results
    }
    return {
        "profile": scope.profile,
        **list_edit_fields(scope.edits),
        "results": results,
        "notes": list(failure_notes(scope.question, scope.answer)),
        **list_unreached_fields(scope),
        "scope": describe_scope(scope),
    }


def compare_with_repair(request: PaperComparisonRequest) -> PaperComparison:
    """Check the published protocol and the repaired one.

    Raises:
        CommandError: there is no such protocol, or the question is too large.
    """
    started = time.monotonic()
    nodes, faults = request.size
    of_a_check = request.search.build_limits(nodes)
    limits = replace(of_a_check, shortest_work=0, shows_runs=False, shrinks=False)
    names = tuple(_MEANINGS) if request.is_full else OF_THE_PAPER
    questions = {
        profile: _build_question(nodes, faults, profile, names)
        for profile in ("paper", "synchronous")
    }

    def check_profile(profile: str, workers: int, tell: _Teller) -> Scope:
        question = questions[profile]
        try:
            answered = answer(question, replace(limits, workers=workers).since(started), tell)
        except QuestionError as error:
            raise CommandError(str(error)) from error
        if nodes <= _MOST_EXPLAINED:
            left = replace(of_a_check, workers=workers).since(started)
            answered = _find_runs_of_commands(question, answered, left, tell)
        return Scope(profile, question, answered)

    def check_published() -> tuple[Scope, tuple[Scope, ...]]:
        published = check_profile("paper", 1, None)
        if not request.is_full:
            return published, ()
        return published, _check_named_samples(published, limits.since(started))

    # Random runs soon violate the published protocol.  It gets one core, or else the first turn.
    with (
        ctrl_c_ends_searches(),
        in_background(check_published, limits.workers) as wait_for_published,
        SearchProgress() as progress,
    ):
        repaired = check_profile("synchronous", limits.workers, progress.report)
        published, if_named = wait_for_published()
    return PaperComparison(published, repaired, if_named)


def _build_question(nodes: int, faults: int, profile: str, names: Iterable[str]) -> Question:
    try:
        asked = properties_named(names)
        return Question(nodes, faults, PROFILES[profile], samples=SAMPLES, properties=asked)
    except (QuestionError, ConfigError) as error:
        if not isinstance(error, TooManyInstancesError):
            raise CommandError(str(error)) from error
    pattern = "?" * faults + ("AB" * nodes)[: nodes - faults]
    runs = QuestionRequest(nodes, faults)
    one_case = spell_check(replace(runs, predictions=f"{pattern},{pattern}"))
    raise CommandError(
        f"there are more than {MOST_INSTANCES:,} combinations of predictions and faulty nodes.  "
        "Check one of them, or draw them at random; add --profile synchronous for the repair:\n"
        f"  {one_case}\n"
        f"  {spell_check(runs, 'simulate')}"
    )


def _check_named_samples(published: Scope, limits: Limits) -> tuple[Scope, ...]:
    """Check the violated properties again with ``name_sample=yes``.

    With N = 3f+1, quorums of 2f+1 share an honest node, so one node more is checked too.
    """
    started = time.monotonic()
    question = published.question
    violated = _select_for_named_samples(published)
    if not violated:
        return ()
    readings = replace(question.readings, name_sample="yes")
    sizes = [question.nodes]
    if question.nodes == 3 * question.faults + 1:
        sizes.append(question.nodes + 1)
    scopes = []
    for nodes in sizes:
        asked = replace(question, nodes=nodes, readings=readings, properties=violated)
        answered = answer(asked, replace(limits, workers=1).since(started))
        scopes.append(Scope(published.profile, asked, answered))
    return tuple(scopes)


def _select_for_named_samples(published: Scope) -> tuple[Property, ...]:
    """Return the paper's properties that are violated; none if there are too many nodes."""
    return () if published.question.nodes > _MOST_NAMED else _select_violated(published)


def _select_violated(published: Scope) -> tuple[Property, ...]:
    """Return the paper's properties that are violated."""
    results = zip(published.question.properties, published.answer.results, strict=True)
    return tuple(
        entry
        for entry, result in results
        if result.verdict is Verdict.VIOLATED and entry.name in OF_THE_PAPER
    )


def _find_runs_of_commands(
    question: Question, answered: QuestionResult, limits: Limits, tell: _Teller
) -> QuestionResult:
    """Return ``answered`` with the runs that the printed commands show.

    A command checks one property, and shortens its run.  If a limit ends that check, the result has
    no run.
    """
    started = time.monotonic()
    results = []
    for result in answered.results:
        if result.predictions is not None:
            (shown,) = answer(_ask_for_run(question, result), limits.since(started), tell).results
            predictions = shown.predictions or result.predictions
            result = replace(result, run=shown.run, predictions=predictions)
        results.append(result)
    return replace(answered, results=tuple(results))
