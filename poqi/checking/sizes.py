"""One question for several sizes: an ordinary check for each N and f."""

from collections.abc import Callable, Iterator, Sequence
from contextlib import suppress
from dataclasses import dataclass, field, replace
from itertools import product
from typing import NamedTuple

from poqi.checking.question_report import QuestionReport, build_report
from poqi.checking.question_warnings import find_warnings, note_single_node
from poqi.checking.requests import QuestionRequest, SearchSettings
from poqi.checking.scope import Scope
from poqi_checker.answer import answer
from poqi_checker.budget import STOP_REASONS, Resource
from poqi_checker.instance import QuestionError
from poqi_checker.progress import Progress, SearchProgress
from poqi_checker.question import ORDERED, Question, explain_need_for_rounds
from poqi_checker.verdict import Verdict
from poqi_common.errors import CommandError, Exit
from poqi_common.interrupt import interrupted
from poqi_common.terminal import has_reader_left
from poqi_core.properties import OF_THE_PAPER
from poqi_core.version import format_fields

SECONDS_OF_A_SIZE = 60.0
"""The time limit of each check, unless the user sets one."""

MOST_SIZES = 1_000
"""The most pairs of N and f that one request can name."""


class Size(NamedTuple):
    """N and f."""

    nodes: int
    faults: int

    def __str__(self) -> str:
        return f"N={self.nodes} f={self.faults}"

    @property
    def is_too_small(self) -> bool:
        """True if there are fewer than the 2f+1 nodes that the paper asks for."""
        return self.nodes < 2 * self.faults + 1


@dataclass(frozen=True)
class SizesRequest:
    """The paper's question for each pair of ``nodes`` and ``faults``.

    Attributes:
        question: what the user has changed of that question; its own N and f do not count.
    """

    nodes: tuple[int, ...]
    faults: tuple[int, ...]
    question: QuestionRequest
    search: SearchSettings = field(default_factory=SearchSettings)

    def __post_init__(self) -> None:
        if self.question.network == ORDERED:
            raise CommandError(explain_need_for_rounds("a table of sizes"))
        if len(self.nodes) * len(self.faults) > MOST_SIZES:
            raise CommandError(f"-n and -f name more than {MOST_SIZES:,} sizes; name fewer")
        if all(size.is_too_small for size in self.sizes):
            raise CommandError("every size has N < 2f+1, so none is checked; raise -n, or lower -f")

    @property
    def sizes(self) -> list[Size]:
        """All pairs, also those that are too small for a check."""
        return [Size(*pair) for pair in product(self.nodes, self.faults)]

    def build_questions(self) -> dict[Size, Question | str]:
        """Return the question of each size that is large enough, or why it is refused.

        Raises:
            CommandError: all sizes are refused.
        """
        built = {size: self._build_question(size) for size in self.sizes if not size.is_too_small}
        if any(isinstance(question, Question) for question in built.values()):
            return built
        first, *others = built.values()
        if all(reason == first for reason in others):
            raise CommandError(str(first))
        reasons = (f"  {size}: {reason}" for size, reason in built.items())
        raise CommandError("\n".join(["every size is refused:", *reasons]))

    def _build_question(self, size: Size) -> Question | str:
        given = self.question
        is_any = "sample" in given.abstract  # It has its own properties.
        properties = given.properties or (() if is_any else OF_THE_PAPER)
        request = replace(given, nodes=size.nodes, faults=size.faults, properties=properties)
        try:
            return request.build_question(self.search.engine)
        except CommandError as error:
            return str(error)


class SizeResult(NamedTuple):
    """The report on one size, or else the reason why it is not checked."""

    size: Size
    report: QuestionReport | None
    refusal: str | None = None

    @property
    def verdict(self) -> Verdict:
        """The worst verdict; a size that is not checked is undetermined."""
        return Verdict.UNDETERMINED if self.report is None else self.report.verdict

    def as_json(self) -> dict[str, object]:
        """Return the size, and the fields of its check."""
        head = {**self.size._asdict(), "refused": self.refusal}
        if self.report is not None:
            return head | self.report.as_json(None)
        version = format_fields(QuestionReport.schema, "schema")
        return {**head, **version, "verdict": self.verdict.value, "results": []}


class _ReaderLeftError(Exception):
    """Ends a check whose row nobody would read."""


def check_sizes(request: SizesRequest, warn: Callable[[str], None]) -> Iterator[SizeResult]:
    """Give each warning once, and return an iterator that checks one size after the other.

    It ends early if nobody reads the output, once a violation has settled the exit status.

    Raises:
        CommandError: all sizes are refused.
    """
    questions = request.build_questions()
    asked = [question for question in questions.values() if isinstance(question, Question)]
    for warning in dict.fromkeys(text for question in asked for text in find_warnings(question)):
        warn(warning)
    note_single_node(asked)
    return _check_each(request, questions)


def _check_each(
    request: SizesRequest, questions: dict[Size, Question | str]
) -> Iterator[SizeResult]:
    is_settled = False

    def stop_if_unread() -> None:
        if is_settled and has_reader_left():
            raise _ReaderLeftError

    def report(progress: Progress) -> None:
        stop_if_unread()
        line.report(progress)

    with suppress(_ReaderLeftError):
        for size, question in questions.items():
            stop_if_unread()
            with SearchProgress() as line:
                result = _check_size(request, size, question, report)
            is_settled |= result.verdict is Verdict.VIOLATED
            yield result


def _check_size(
    request: SizesRequest, size: Size, question: Question | str, report: Callable[[Progress], None]
) -> SizeResult:
    if isinstance(question, str):
        return SizeResult(size, None, question)
    if interrupted():
        return SizeResult(size, None, STOP_REASONS[Resource.CTRL_C])
    limits = request.search.build_limits(size.nodes)
    seconds = SECONDS_OF_A_SIZE if limits.seconds is None else limits.seconds
    limits = replace(limits, seconds=seconds, shortest_work=0, shrinks=False, shows_runs=False)
    try:
        answered = answer(question, limits, report)
    except QuestionError as error:
        return SizeResult(size, None, str(error))
    return SizeResult(size, build_report(Scope(request.question.profile, question, answered)))


def judge_sizes(results: Sequence[SizeResult]) -> Exit:
    """Return the exit status of the worst verdict, or that of misuse if no size was checked."""
    if all(result.report is None for result in results):
        return Exit.MISUSE
    return Exit.of_verdict(Verdict.of_all(result.verdict for result in results).value)
