"""What the user is told while a verdict is open."""

from poqi_checker.poqi_protocol.planner.termination import by_duties
from poqi_checker.poqi_protocol.results.verdicts import PropertyResult
from poqi_checker.progress import Progress, SearchProgress
from poqi_checker.verdict import Verdict
from poqi_common.progress import progress_times
from poqi_core.readings import HARDENED
from poqi_core.runs.faults_and_networks import PARTIALLY_SYNCHRONOUS
from tests.checker.helpers.partial_answers import STEP, asked, begun


def test_a_notice_is_printed_once_while_the_search_goes_on(capsys) -> None:
    progress_times.begin()  # Otherwise earlier tests can have made a line of progress due.
    with SearchProgress() as progress:
        for notice in "", "node 0 errs", "node 0 errs", "":
            progress.report(Progress(0, 1, 0, 0, 0, 0, notice=notice))
    assert capsys.readouterr() == ("", "note: node 0 errs\n")


def test_termination_says_why_it_has_few_runs_after_an_unsafe_edit() -> None:
    question = asked("agreement,termination", HARDENED, network=PARTIALLY_SYNCHRONOUS)
    agreement, termination = question.properties
    answer = begun(question)
    answer.take([PropertyResult("agreement", Verdict.VIOLATED)])
    answer.give_up_proof([agreement], STEP)
    by_duties(answer, question.about([termination]))
    assert "if it is checked alone; no violation in " in answer.result_of(termination).reason


def test_termination_names_the_time_limit() -> None:
    question = asked("termination", HARDENED, network=PARTIALLY_SYNCHRONOUS)
    by_duties(answer := begun(question, seconds=0), question)
    (result,) = answer.found.results
    assert (result.verdict, result.reason) == (Verdict.UNDETERMINED, "the time was up")
    assert result.stopped_by.value == "time"
