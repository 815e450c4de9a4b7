"""The paper's four properties for the published and the repaired protocol, side by side."""

import argparse
import json
import shlex
import time
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import replace
from typing import NamedTuple

import poqi_traces
from poqi.checking.paper_question import SAMPLES, question_of_the_paper
from poqi.checking.scope import limits_of_holds, proved_part, scope_of, searched, tested_part
from poqi.checking.scope_table import scope_table
from poqi.checking.wording import wording_of
from poqi_checker.answer import answer
from poqi_checker.budget import Limits
from poqi_checker.instance import QuestionError, parse_patterns
from poqi_checker.poqi_protocol.planner.notes import failure_notes
from poqi_checker.poqi_protocol.planner.timely_liars import predictions_that_split
from poqi_checker.poqi_protocol.results.verdicts import PropertyResult, QuestionResult
from poqi_checker.progress import Progress, SearchProgress
from poqi_checker.question import MOST_INSTANCES, Question, TooManyInstancesError
from poqi_checker.verdict import Verdict
from poqi_common.errors import CommandError, Exit
from poqi_common.interrupt import ctrl_c_ends_searches
from poqi_common.parallel import in_background
from poqi_common.terminal import fitted, table
from poqi_common.words import counted, joined
from poqi_core.config import ConfigError
from poqi_core.properties import OF_THE_PAPER, Property
from poqi_core.readings import PROFILES
from poqi_core.version import format_fields
from poqi_traces.text.run import short_summary

OPTIONS = ("paper", "nodes", "faulty", "json", "verbose", "max_seconds", "max_memory", "workers")
"""The options of ``poqi compare`` that can go with ``--paper``."""

_PROFILES = {"published": "paper", "repaired": "synchronous"}
"""Heading of a column -> its profile.  Both are made for the network that the paper assumes."""

_MEANINGS = {
    "validity": "honest nodes receive what an honest node broadcasts",
    "agreement": "honest nodes decide the same label for a sample",
    "integrity": "an honest node decides a sample at most once",
    "total-order": "honest nodes decide the same, in the same order",
    "participation": "honest nodes act on what an honest node broadcasts",
}
"""The paper's properties and a stronger one, in words that fit both protocols."""

_NODES, _FAULTS = 4, 1
"""The smallest system with a liar for which the paper's quorum of 2f+1 is meant."""

_STATES_FOR_A_SPLIT = 10_000
"""The work in which a check must find a violation in the predictions that split the nodes."""

_MOST_NAMED = 7
"""The most nodes with which ``name_sample=yes`` is checked too; its violations are rarer."""

_IF_NAMED = "If messages name their sample (--reading name_sample=yes)"

_AUDIT = "how each verdict was reached"

_VERBS = {
    "holds": ("holds", "hold"),
    "vacuous": ("holds vacuously", "hold vacuously"),
    "violated": ("stays violated", "stay violated"),
    "undetermined": ("is undetermined", "are undetermined"),
}
"""Verdict -> what is said of one property, and of several."""


class _Column(NamedTuple):
    """The answer for one protocol."""

    profile: str
    question: Question
    answer: QuestionResult


def compare_with_repair(arguments: argparse.Namespace, limits: Limits) -> int:
    """Run ``poqi compare --paper``.  A violation is an answer here, so it exits with status 0."""
    started, limits = time.monotonic(), replace(limits, shortest_work=0)
    questions = {profile: _question(arguments, profile) for profile in _PROFILES.values()}

    def column(profile: str, workers: int, report: Callable[[Progress], None] | None) -> _Column:
        question, own = questions[profile], replace(limits, workers=workers)
        try:
            # Of these runs only the predictions are shown.
            found = answer(question, replace(own, shrinks=False).since(started), report)
        except QuestionError as error:
            raise CommandError(str(error)) from error
        found = _with_runs_of_commands(question, found, own.since(started), report)
        return _Column(profile, question, found)

    def published_columns() -> tuple[_Column, list[_Column]]:
        plain = column(_PROFILES["published"], 1, None)
        if not (arguments.verbose or arguments.json):
            return plain, []
        return plain, _with_named_samples(plain, limits.since(started))

    # Random runs soon violate the published protocol.  It gets one core, or else the first turn.
    with (
        ctrl_c_ends_searches(),
        in_background(published_columns, limits.workers) as published,
        SearchProgress() as progress,
    ):
        repaired = column(_PROFILES["repaired"], limits.workers, progress.report)
        plain, named = published()
    columns = {"published": plain, "repaired": repaired}
    if arguments.json:
        print(json.dumps(_as_json(columns, named), indent=1))
    else:
        print(fitted("\n".join(_as_text(columns, named, arguments.verbose))))
    verdicts = {
        result.verdict for one in (*columns.values(), *named) for result in one.answer.results
    }
    return Exit.UNDETERMINED if Verdict.UNDETERMINED in verdicts else Exit.OK


def _with_named_samples(published: _Column, limits: Limits) -> list[_Column]:
    """Check the violated properties again with ``name_sample=yes``.

    With N = 3f+1, quorums of 2f+1 share an honest node, so one node more is checked too.
    """
    started, question = time.monotonic(), published.question
    violated = _to_check_with_names(published)
    readings = replace(question.readings, name_sample="yes")

    def column(nodes: int) -> _Column:
        asked = replace(question, nodes=nodes, readings=readings, properties=violated)
        found = answer(asked, replace(limits, workers=1, shrinks=False).since(started))
        return _Column(published.profile, asked, found)

    if not violated:
        return []
    if question.nodes != 3 * question.faults + 1:
        return [column(question.nodes)]
    return [column(question.nodes), column(question.nodes + 1)]


def _to_check_with_names(published: _Column) -> tuple[Property, ...]:
    """Return the paper's properties that are violated; none if there are too many nodes."""
    if published.question.nodes > _MOST_NAMED:
        return ()
    results = zip(published.question.properties, published.answer.results, strict=True)
    return tuple(
        entry
        for entry, result in results
        if result.verdict is Verdict.VIOLATED and entry.name in OF_THE_PAPER
    )


def _named_in_words(named: Sequence[_Column]) -> str:
    """Say which violations end if messages name their sample, and which remain."""
    sentences: list[str] = []
    for _, question, found in named:
        by_verdict: dict[str, list[str]] = {}
        for result in found.results:
            by_verdict.setdefault(_verdict(result), []).append(result.name.replace("-", " "))
        parts = [
            f"{joined(names)} {_VERBS[verdict][len(names) > 1]}"
            for verdict, names in sorted(by_verdict.items())
        ]
        case = f"With {question.nodes} nodes" if sentences else _IF_NAMED
        sentences.append(f"{case}, {'; '.join(parts)}.")
    return " ".join(sentences)


def _question(arguments: argparse.Namespace, profile: str) -> Question:
    faults = _FAULTS if arguments.faulty is None else arguments.faulty
    nodes: int = max(_NODES, 3 * faults + 1) if arguments.nodes is None else arguments.nodes
    try:
        return question_of_the_paper(nodes, faults, PROFILES[profile], _MEANINGS)
    except (QuestionError, ConfigError) as error:
        if not isinstance(error, TooManyInstancesError):
            raise CommandError(str(error)) from error
    pattern = "?" * faults + ("AB" * nodes)[: nodes - faults]
    common = f"-n {nodes} -f {faults} --network rounds"
    raise CommandError(
        f"there are more than {MOST_INSTANCES:,} combinations of predictions and faulty nodes.  "
        "Check one of them, or draw them at random; add --profile synchronous for the repair:\n"
        f"  poqi check {common} --predictions '{pattern},{pattern}'\n"
        f"  poqi simulate {common} --samples {SAMPLES}"
    )


def _with_runs_of_commands(
    question: Question,
    found: QuestionResult,
    limits: Limits,
    report: Callable[[Progress], None] | None,
) -> QuestionResult:
    """Return ``found`` with the runs that the printed commands show.

    A command checks one property in one instance, and so may find another run.  If a limit ends
    that search, the result has no run.  The predictions on which timely liars leave a node behind
    are tried first, since that run rests on no reading that the authors could deny.
    """
    started, results = time.monotonic(), []
    splitting = predictions_that_split(question.config)
    brief = replace(limits, states=_STATES_FOR_A_SPLIT)
    for entry, result in zip(question.properties, found.results, strict=True):
        if result.predictions is not None and splitting and entry.name in OF_THE_PAPER:
            asked = replace(question, predictions=splitting, properties=(entry,))
            (shown,) = answer(asked, brief.since(started), report).results
            if shown.run is not None:
                results.append(replace(result, run=shown.run, predictions=shown.predictions))
                continue
        if result.predictions is not None:
            predictions = parse_patterns(",".join(result.predictions))
            asked = replace(question, predictions=predictions, properties=(entry,))
            (shown,) = answer(asked, limits.since(started), report).results
            result = replace(result, run=shown.run)
        results.append(result)
    return replace(found, results=tuple(results))


def _as_text(
    columns: Mapping[str, _Column], named: Sequence[_Column], is_verbose: bool
) -> Iterator[str]:
    question = columns["published"].question
    yield (
        f"The paper's four properties, with {counted(question.faults, 'liar')} among "
        f"{counted(question.nodes, 'node')}, in the lock-step rounds that it assumes:"
    )
    rows = [["", *columns, ""], ["--profile", *_PROFILES.values(), ""]]
    for place, name in enumerate(_MEANINGS):
        verdicts = [
            wording_of(asked, found, replace(found.results[place], run=None)).summary
            for _, asked, found in columns.values()
        ]
        rows.append([name.replace("-", " "), *verdicts, _MEANINGS[name]])
    *of_the_paper, stronger = table(rows).splitlines()
    yield from (
        "",
        *of_the_paper,
        "",
        "Stronger than validity, and not in the paper:",
        stronger,
        "",
    )
    for heading, column in columns.items():
        for result in column.answer.results:
            name = result.name.replace("-", " ")
            name += "" if heading == "published" else f" ({heading})"
            wording = wording_of(column.question, column.answer, result)
            if result.predictions is not None:
                yield f"{name}: {_violation(result)}."
                yield f"  {_command(column, result)}"
            elif wording.detail:
                yield f"{name}: {wording.description}."
    yield from filter(None, [_named_in_words(named)])
    for heading, column in columns.items():
        yield from (f"note ({heading}): {note}" for note in _notes(column))
    yield ""
    yield _scope(columns, is_verbose)
    if is_verbose:
        return
    if not _to_check_with_names(columns["published"]):
        yield f"--verbose adds {_AUDIT}."
        return
    yield (
        f"To see {_AUDIT}, and which violations end if messages name their sample "
        "(--reading name_sample=yes):"
    )
    is_usual = (question.nodes, question.faults) == (_NODES, _FAULTS)
    size = "" if is_usual else f" -n {question.nodes} -f {question.faults}"
    yield f"  poqi compare --paper{size} --verbose"


def _notes(column: _Column) -> list[str]:
    return list(failure_notes(column.question, column.answer))


def _verdict(result: PropertyResult) -> str:
    return "vacuous" if result.vacuous else result.verdict.value


def _violation(result: PropertyResult) -> str:
    """Say in one sentence who lies in the violating run, and what goes wrong."""
    if result.run is None:
        return "a run violates it"
    sentence = short_summary(poqi_traces.record(result.run, result.name))
    return sentence[0].lower() + sentence[1:].removesuffix(".")


def _command(column: _Column, result: PropertyResult) -> str | None:
    """Return the command that prints a run in which a property is violated."""
    if result.predictions is None:
        return None
    question = column.question
    words = ["poqi", "check", "-n", str(question.nodes), "-f", str(question.faults)]
    words += ["--profile", column.profile] if column.profile != "paper" else []
    words += ["--reading", "name_sample=yes"] if question.config.names_samples else []
    words += ["--network", "rounds", "--predictions", ",".join(result.predictions)]
    return shlex.join([*words, "--property", result.name, "--first"])


def _scope(columns: Mapping[str, _Column], is_verbose: bool) -> str:
    """Say which runs the verdicts are about, and what limits a ``holds`` or how it was reached."""
    question = columns["published"].question
    labels = f"any predictions of {question.labels} labels"
    bounds = f"{SAMPLES} samples, {labels}, any lies, also with a third label"
    rows = [("bounds", bounds)]
    if not is_verbose:
        # The repaired protocol has every limit that the published one has, if anything holds.
        published, repaired = (dict(limits_of_holds(*column[1:])) for column in columns.values())
        rows += [(name, repaired[name] or published[name]) for name in repaired]
        return scope_table(rows)
    for heading, (_, asked, found) in columns.items():
        extent = searched(asked, found, "every run, up to each violation")
        rows += [(heading, extent), ("proved", proved := proved_part(asked, found))]
        rows.append(("tested", tested_part(asked, found) if proved else ""))
    runs = counted(sum(column.answer.random_runs for column in columns.values()), "random run")
    rows.append(("trusted", f"symmetry and other reductions, tested on random events and {runs}"))
    return scope_table(rows)


def _as_json(columns: Mapping[str, _Column], named: Sequence[_Column]) -> dict[str, object]:
    return {
        **format_fields(1, "schema"),
        **{heading: _fields(column) for heading, column in columns.items()},
        "if_named": [{"nodes": column.question.nodes, **_fields(column)} for column in named],
    }


def _fields(column: _Column) -> dict[str, object]:
    results = {
        result.name: {
            "verdict": result.verdict.value,
            "vacuous": result.vacuous,
            "reason": result.reason if result.predictions is None else _violation(result),
            "command": _command(column, result),
        }
        for result in column.answer.results
    }
    return {
        "profile": column.profile,
        "results": results,
        "notes": _notes(column),
        "scope": scope_of(*column),
    }
