"""In which order, and how far, the default check takes its questions.

The checker's answers are made up.  The check begins in :mod:`poqi.checking.search`.
"""

import json
from dataclasses import replace

import pytest

import poqi
from poqi.checking import default_check, question_report, search
from poqi.checking.paper_question import question_of_the_paper
from poqi.checking.verdicts import build_verdict
from poqi.main import main
from poqi_checker.budget import Limits, Resource
from poqi_checker.poqi_protocol.planner.parallel import InstanceSweep
from poqi_checker.poqi_protocol.results.verdicts import PropertyResult, unanswered
from poqi_checker.progress import Progress, SearchProgress
from poqi_checker.question import TooManyInstancesError
from poqi_checker.verdict import Verdict
from poqi_core.protocols import published
from poqi_core.readings import PROFILES
from tests.checker.helpers.edited_functions import edit

BRIEF = default_check.MOST_STATES
CUT_SHORT = "undetermined cut short, as another property is violated"
AT_LIMIT = "undetermined the state limit was reached"


def answer_with(question, verdicts: dict[str, Verdict], stop: Resource | None = None):
    """Return an answer in which all properties hold, except for these ``verdicts``."""
    results = tuple(
        PropertyResult(entry.name, verdicts.get(entry.name, Verdict.HOLDS))
        for entry in question.properties
    )
    return replace(unanswered(question, stop), results=results)


@pytest.fixture
def make_up(monkeypatch):
    """Return a function that makes up the answers; it returns the limits that total order gets.

    Total order is stopped by ``stop``, if that is not a limit on states of over a million.
    """
    monkeypatch.setenv("COLUMNS", "1000")
    monkeypatch.setattr(question_report, "failure_notes", lambda *_: ())  # They test the rules.
    monkeypatch.setattr(default_check, "try_second_sample", lambda *_: None)

    def patch(violated: str = "", stop: Resource = Resource.STATES) -> list[Limits]:
        given = []

        def answer(question, limits, _):
            verdicts = {violated: Verdict.VIOLATED}
            names = [entry.name for entry in question.properties]
            if question.samples == 1 or "total-order" not in names:
                return answer_with(question, verdicts)
            given.append(limits)
            if stop is Resource.STATES and (limits.states is None or limits.states > 10**6):
                return answer_with(question, verdicts)
            return answer_with(question, verdicts | {"total-order": Verdict.UNDETERMINED}, stop)

        monkeypatch.setattr(default_check, "answer", answer)
        return given

    return patch


def check(options: str, capsys) -> tuple[int, str]:
    status = main(["check", "-n", "4", "-f", "1", "--workers", "1", *options.split()])
    return status, capsys.readouterr().out


@pytest.mark.parametrize(
    ("violated", "options", "states", "status", "words"),
    [
        ("", "", [BRIEF, None], 0, "holds"),
        ("termination", "", [BRIEF], 1, CUT_SHORT),
        ("integrity", "", [BRIEF], 1, CUT_SHORT),
        ("", f"--max-states {BRIEF + 1}", [BRIEF, BRIEF + 1], 3, AT_LIMIT),
        ("", f"--max-states {BRIEF}", [BRIEF], 3, AT_LIMIT),
        ("termination", "--max-states 5", [5], 1, AT_LIMIT),
    ],
)
def test_the_four_stop_early_only_if_the_status_is_1_anyway(
    violated, options, states, status, words, make_up, capsys
) -> None:
    given = make_up(violated)
    exit_status, text = check(options, capsys)
    assert (exit_status, " ".join(text.splitlines()[7].split())) == (status, f"total-order {words}")
    assert [(limits.states, limits.seconds) for limits in given] == [
        (most, None) for most in states
    ]
    command = "--samples 2 --network rounds --property total-order\n"
    assert (command in text) == (words != "holds")


def test_the_four_get_half_of_the_time_and_then_the_rest_and_no_0(make_up, capsys) -> None:
    given = make_up(stop=Resource.SECONDS)
    status, text = check("--max-seconds 6000", capsys)
    assert (status, "undetermined  the time was up" in text) == (3, True)
    assert [round(limits.seconds, -3) for limits in given] == [3000, 6000]
    assert given[0].seconds <= 3000
    assert poqi.check(4, 1, max_seconds=6000).holds is None


def test_without_time_the_four_get_no_second_try(make_up) -> None:
    given = make_up()
    four = poqi.check(4, 1, max_seconds=0).four_properties
    assert (len(given), four.descriptions["total-order"]) == (1, "undetermined (the time was up)")


@pytest.mark.parametrize(
    ("violated", "order"), [("", [2, 1, "runs", 2]), ("termination", [2, 1, "runs"])]
)
def test_the_four_come_first_and_their_rest_last(violated, order, make_up, monkeypatch, capsys):
    make_up(violated)
    made_up, asked = default_check.answer, []

    def answer(question, *others):
        asked.append(question.samples)
        return made_up(question, *others)

    monkeypatch.setattr(default_check, "answer", answer)
    monkeypatch.setattr(default_check, "try_second_sample", lambda *_: asked.append("runs"))
    check("", capsys)
    assert asked == order


def test_the_progress_of_one_sample_names_what_two_violate(make_up, monkeypatch, capsys) -> None:
    make_up("agreement")
    made_up, shown = default_check.answer, []

    def answer(question, limits, tell):
        tell(Progress(0, 1, 0, 0, 0, 0, ("termination",) if question.samples == 1 else ()))
        return made_up(question, limits, tell)

    monkeypatch.setattr(default_check, "answer", answer)
    monkeypatch.setattr(SearchProgress, "report", lambda _, now: shown.append(now.violated))
    check("", capsys)
    assert shown == [(), ("agreement", "termination")]


def test_ctrl_c_in_the_usual_question_keeps_the_four(make_up, monkeypatch, capsys) -> None:
    given = make_up()
    made_up = default_check.answer

    def answer(question, *others):
        stopped = unanswered(question, Resource.CTRL_C)
        return stopped if question.samples == 1 else made_up(question, *others)

    monkeypatch.setattr(default_check, "answer", answer)
    status, text = check("--json", capsys)
    summaries = [row["description"] for row in json.loads(text)["four_properties"]["results"]]
    assert (status, len(given)) == (3, 1)
    assert summaries == [*["holds"] * 3, "undetermined (Ctrl-C was pressed)"]


def test_too_many_cases_get_all_their_random_runs_and_are_not_checked(make_up, capsys) -> None:
    given = make_up(stop=Resource.CASES)
    status, text = check("", capsys)
    assert (status, [limits.states for limits in given]) == (0, [BRIEF, None])
    assert text.splitlines()[7].endswith("  not checked  the question is too large")
    assert "poqi simulate -n 4 -f 1 --samples 2 --network rounds --property total-order\n" in text
    assert ("undetermined" in text, "without a limit" in text) == (False, False)
    four = json.loads(check("--json", capsys)[1])["four_properties"]
    assert four["not_checked"] == ["total-order"]
    assert poqi.check(4, 1).holds is True


def test_a_refused_question_is_not_checked(make_up, monkeypatch, capsys) -> None:
    def refuse(*asked, is_drawn=False):
        if is_drawn:
            return question_of_the_paper(*asked, is_drawn=True)
        raise TooManyInstancesError

    make_up()
    made_up = default_check.answer

    def answer(question, *others):
        return made_up(question, *others) if question.samples == 1 else refuse()

    for name, refusing in ("answer", answer), ("question_of_the_paper", refuse):
        monkeypatch.setattr(default_check, name, refusing)
        status, text = check("", capsys)
        assert (status, text.count("not checked  the question is too large")) == (0, 4)


@pytest.mark.parametrize("other", [{"reason": "no proof"}, {"beyond": True}])
def test_a_limit_is_not_blamed_for_what_has_another_reason(other) -> None:
    question = question_of_the_paper(4, 1, PROFILES["paper"])
    answer = unanswered(question, Resource.CASES)
    assert build_verdict(question, answer, answer.results[1]).stopped_by is Resource.CASES
    assert build_verdict(question, answer, replace(answer.results[1], **other)).stopped_by is None


def test_ctrl_c_in_the_second_try_keeps_the_verdicts_of_the_first(make_up, monkeypatch, capsys):
    make_up()
    brief = default_check.answer

    def answer(question, limits, tell):
        if limits.states is None and question.samples == 2:
            return unanswered(question, Resource.CTRL_C)
        return brief(question, limits, tell)

    monkeypatch.setattr(default_check, "answer", answer)
    status, text = check("--json", capsys)
    verdicts = [row["verdict"] for row in json.loads(text)["four_properties"]["results"]]
    assert (status, verdicts) == (3, ["holds", "holds", "holds", "undetermined"])


@pytest.mark.parametrize(
    ("stop", "tries", "words"),
    [
        (Resource.SECONDS, [300, 600], "undetermined the time was up"),
        (Resource.STATES, [300, 600], "holds"),
        (Resource.MEMORY, [300], "undetermined the memory limit was reached"),
    ],
)
def test_what_is_left_of_a_stated_time_goes_to_the_four_also_after_a_violation(
    stop, tries, words, make_up, capsys
) -> None:
    given = make_up("termination", stop)
    status, text = check("--max-seconds 600", capsys)
    assert (status, " ".join(text.splitlines()[7].split())) == (1, f"total-order {words}")
    assert [round(limits.seconds, -2) for limits in given] == tries
    assert "cut short" not in text


def test_ctrl_c_starts_no_second_try(make_up, capsys) -> None:
    given = make_up(stop=Resource.CTRL_C)
    assert (check("", capsys)[0], [limits.states for limits in given]) == (3, [BRIEF])


def test_the_second_try_gives_the_reason_for_what_stays_undetermined(make_up, monkeypatch, capsys):
    make_up()
    brief = default_check.answer

    def answer(question, limits, tell):
        if limits.states is not None or question.samples == 1:
            return brief(question, limits, tell)
        answered = unanswered(question, None)
        results = (replace(result, reason="no proof") for result in answered.results)
        return replace(answered, results=tuple(results))

    monkeypatch.setattr(default_check, "answer", answer)
    assert check("", capsys)[1].splitlines()[7].endswith("undetermined  no proof")


def test_a_trace_that_cannot_be_written_is_refused_before_the_search(tmp_path, monkeypatch, capsys):
    monkeypatch.delattr(default_check, "answer")
    assert main(["check", "-n", "4", "-f", "1", "--trace", str(tmp_path / "no" / "run.json")]) == 2
    assert "there is no folder" in " ".join(capsys.readouterr().err.split())


@pytest.mark.slow_after_first
@pytest.mark.parametrize(
    ("options", "violated", "states", "words"),
    [
        ("other_view=vote", (1, "termination"), [BRIEF], CUT_SHORT),
        ("other_view=vote", (2, "agreement"), [BRIEF], CUT_SHORT),
        ("other_view=vote", (0, ""), [BRIEF, None], "holds"),
        (f"other_view=vote --max-states {BRIEF + 1}", (0, ""), [BRIEF, BRIEF + 1], AT_LIMIT),
        ("other_view=vote --max-states 5", (1, "termination"), [5], AT_LIMIT),
        ("other_view=vote --views 2", (1, "termination"), [None], "holds"),
        (f"reward=set --max-states {BRIEF + 1}", (1, "termination"), [BRIEF + 1], AT_LIMIT),
    ],
)
def test_votes_on_other_views_limit_one_sample_too_once_the_status_is_1(
    options, violated, states, words, make_up, monkeypatch, capsys
) -> None:
    given, warnings = [], []

    def answer(question, limits, _):
        warnings.append(capsys.readouterr().err)
        verdicts = {violated[1]: Verdict.VIOLATED} if question.samples == violated[0] else {}
        if question.samples == 1:
            given.append(limits.states)
        if question.samples > 1 or limits.states is None:
            return answer_with(question, verdicts)
        return answer_with(
            question, verdicts | {"unanimity": Verdict.UNDETERMINED}, Resource.STATES
        )

    for module in search, default_check:
        monkeypatch.setattr(module, "answer", answer)
    _, text = check(f"--reading {options}", capsys)
    assert (given, f"unanimity {words}" in " ".join(text.split())) == (states, True)
    assert ("may stay undetermined" in warnings[0]) == ("vote" in options)


@pytest.mark.slow  # Checks edited rules.
def test_no_search_comes_before_the_random_runs_of_both_questions(monkeypatch, capsys) -> None:
    """A node follows a richer primary, which rules out the search by views."""
    follows = (
        "if node.state.rewards[node.primary] > node.reward:\n"
        "        node.state = node.state._replace(prediction=(own := message.label))\n"
        "    agrees = "
    )
    edit(monkeypatch, published, "on_preprepare", "agrees = ", follows)

    def interrupt(*_):
        raise KeyboardInterrupt

    monkeypatch.setattr(InstanceSweep, "_search_until_change", interrupt)
    main(["check", "-n", "4", "-f", "1", "--workers", "1", "--json"])
    found = json.loads(capsys.readouterr().out)
    verdicts = {one["property"]: one["verdict"] for one in found["results"]}
    assert (verdicts["decided-validity"], verdicts["unanimity"]) == ("violated", "undetermined")
    assert found["four_properties"]["verdict"] == "violated"
