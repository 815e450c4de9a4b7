"""The plain search cross-checks a ``holds`` of edited rules.  Most of these are made up."""

from dataclasses import replace

import pytest

from poqi.checking.cross_check_notes import describe_cross_checks
from poqi.checking.question_report import build_report
from poqi.checking.scope import Scope
from poqi_checker.budget import Resource
from poqi_checker.poqi_protocol.adversary.player import RuleRaisesError
from poqi_checker.poqi_protocol.plain_search_in_rounds.engine import PlainSearchEngine
from poqi_checker.poqi_protocol.planner import cross_check
from poqi_checker.poqi_protocol.planner.conclusion import conclude
from poqi_checker.poqi_protocol.results.cache import notice_edits
from poqi_checker.poqi_protocol.results.counterexamples import violates
from poqi_checker.poqi_protocol.results.verdicts import CheckMethod
from poqi_checker.verdict import Verdict
from poqi_core.protocols import published
from tests.checker.helpers.check_command import report
from tests.checker.helpers.edited_functions import edit
from tests.checker.helpers.partial_answers import asked, begun, holding
from tests.checker.helpers.read_field_trials import decide_if
from tests.checker.helpers.safeguards import with_safeguards
from tests.checker.helpers.unsafe_edits import before_counting, decide_on_three_labels, harmless
from tests.soaking import scaled

SMALL = {"nodes": 3, "views": 1}


@pytest.fixture(autouse=True)
def _own_cache(monkeypatch, tmp_path) -> None:
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path))


def checked(question, method=CheckMethod.SINGLE_VIEWS, **limits):
    """Return the answer and its notes, if ``method`` has said that every property holds."""
    notice_edits()
    partial = begun(question, **limits)
    partial.take(holding(entry.name, method=method) for entry in question.properties)
    answer = conclude(partial)
    return answer, "\n".join(describe_cross_checks(Scope("paper", question, answer)))


def forbid_searches(monkeypatch, error: type[BaseException] = AssertionError) -> None:
    def fail(*_):
        raise error

    monkeypatch.setattr(PlainSearchEngine, "answer", fail)


@pytest.mark.slow
def test_the_shipped_rules_pass_the_cross_check(monkeypatch) -> None:
    """Commands leave it out, so it runs here before an edit counts as shipped."""
    with_safeguards(monkeypatch, tests_holds=True)
    answer, notes = checked(asked("agreement,decided-validity", case=scaled(ci="?AAB", soak=None)))
    assert answer
    assert answer.results[0].cross_check.searched[0].finished > 0
    assert "violates" not in notes


@pytest.mark.slow
@pytest.mark.parametrize(
    ("condition", "verdict"),
    [
        ("message.label == 2 and message.final == 0", "violated"),
        ("message.reward == 7", "undetermined"),
    ],
)
def test_the_cross_check_watches_what_the_rules_read(condition, verdict, monkeypatch) -> None:
    decide_if(monkeypatch, condition)
    for _ in range(2):  # The cache must not keep such a search as a finished one.
        (result,) = checked(asked(case="AB?", network="rounds", **SMALL))[0].results
        assert result.verdict.value == verdict
        assert ("(Commit.reward in " in (result.reason or "")) == (verdict == "undetermined")


@pytest.mark.slow
def test_the_cross_check_renames_no_labels(monkeypatch) -> None:
    lower = "if node.label == 1 and final_label == 0:\n    return _decide(node, 0)"
    before_counting(monkeypatch, "commit", lower)
    (result,) = checked(asked("unanimity", byzantine=(0,), **SMALL))[0].results
    assert (result.predictions, result.cross_check.is_refuted) == (("?BB",), True)


def test_shipped_rules_pay_nothing(monkeypatch) -> None:
    forbid_searches(monkeypatch)
    answer, notes = checked(asked(**SMALL))
    assert (bool(answer), notes) == (True, "")


@pytest.mark.slow
@pytest.mark.parametrize(
    ("method", "name", "engine", "is_checked"),
    [
        (CheckMethod.ONE_NODE, "integrity", "auto", True),
        (CheckMethod.COMPOSED, "agreement", "composed", True),
        (CheckMethod.REDUCED, "agreement", "auto", False),
        (CheckMethod.REDUCED, "agreement", "reduced", False),
        (CheckMethod.STATE_SETS, "agreement", "auto", False),
        (CheckMethod.COMPOSED, "termination", "auto", False),
    ],
)
def test_only_safety_by_views_is_cross_checked(method, name, engine, is_checked, monkeypatch):
    harmless(monkeypatch)
    answer, notes = checked(asked(name, engine=engine, case="AA?", **SMALL), method)
    assert answer
    assert ("in 1 of 1 case with 1 sample" in notes) == is_checked


@pytest.mark.slow
def test_the_note_counts_the_cases_and_the_cache_keeps_them(monkeypatch) -> None:
    harmless(monkeypatch)
    question = asked("agreement,unanimity", samples=2, byzantine=(2,), labels=1, **SMALL)
    note = (
        "the plain search has cross-checked agreement and unanimity in rounds, in 1 of 1 case with "
        "1 sample and 1 of 1 case with 2 samples"
    )
    assert checked(question)[1] == note
    forbid_searches(monkeypatch)
    assert checked(question)[1] == note
    with pytest.raises(AssertionError):
        checked(replace(question, views=2))


@pytest.mark.slow
def test_each_faulty_node_gets_a_case_before_the_rest(monkeypatch) -> None:
    harmless(monkeypatch)
    liars, search = [], PlainSearchEngine.answer

    def note_liar(engine, case, *rest):
        liars.extend(case.byzantine)
        return search(engine, case, *rest)

    monkeypatch.setattr(PlainSearchEngine, "answer", note_liar)
    assert checked(asked(**SMALL))[1].endswith("in 12 of 12 cases with 1 sample")
    assert liars == [0, 0, 1, 2, 1, 2, 0, 0, 1, 1, 2, 2]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("limits", "ending"),
    [
        ({"seconds": 0.0}, "then the time was up"),
        ({"states": 1}, "then the state limit was reached"),
        ({"mebibytes": 1}, "then the memory limit was reached"),
        ({}, "it gets a fixed amount of work"),
    ],
)
def test_a_limit_leaves_the_holds_and_says_so(limits, ending, monkeypatch) -> None:
    harmless(monkeypatch)
    if not limits:
        monkeypatch.setattr(cross_check, "WORK", 100)
    answer, notes = checked(asked(**SMALL), **limits)
    assert (bool(answer), answer.exhausted) == (True, None)
    assert notes.endswith(f"in 0 of 12 cases with 1 sample; {ending}")


@pytest.mark.slow
def test_ctrl_c_leaves_the_holds(monkeypatch) -> None:
    harmless(monkeypatch)
    forbid_searches(monkeypatch, KeyboardInterrupt)
    answer, notes = checked(asked(**SMALL))
    assert (bool(answer), answer.exhausted) == (True, Resource.CTRL_C)
    assert notes.endswith("then Ctrl-C was pressed")


@pytest.mark.slow
@pytest.mark.parametrize(
    "options",
    [{}, {"samples": 2}, {"network": "rounds", "samples": 2}, {"network": "lossy", "losses": 1}],
    ids=str,
)
def test_a_violation_is_a_run_of_the_question(options, monkeypatch) -> None:
    decide_on_three_labels(monkeypatch)
    question = asked(**SMALL, **options)
    answer, notes = checked(question)
    (result,) = answer.results
    assert (result.verdict, result.engine, result.shortest) == (Verdict.VIOLATED, "full", False)
    assert (result.run.network, result.run.config) == (question.network, question.config)
    assert violates(result.run, question.properties[0])
    assert "these rules break an assumption" in notes


@pytest.mark.slow
def test_a_run_outside_the_bounds_gets_a_note_with_its_command(monkeypatch) -> None:
    decide_on_three_labels(monkeypatch, "node.config.samples == 1")
    question = asked(case="AB?,AA?", **SMALL)
    answer, notes = checked(question)
    assert answer
    assert "does not replay within the bounds and network of this check" in notes
    screen = build_report(Scope("paper", question, answer)).as_text(is_verbose=False)
    (command,) = (line for line in screen.splitlines() if line.endswith("--engine plain --first"))
    (result,) = report(command.removeprefix("  poqi check"))["results"]
    assert result["verdict"] == "violated"


@pytest.mark.slow
def test_a_node_that_passes_the_default_views_leaves_no_holds(monkeypatch) -> None:
    edit(monkeypatch, published, "_reject_if_outvoted", "_declare_conflict(node)", "pass")
    for _ in "cold", "warm":
        (result,) = checked(asked(nodes=3, case="AB?"))[0].results
        assert (result.verdict, result.beyond) == (Verdict.UNDETERMINED, True)
        assert "goes past" in result.reason


@pytest.mark.slow
def test_a_rule_that_raises_is_the_users_error(monkeypatch) -> None:
    decide_on_three_labels(monkeypatch, "1 / 0")
    with pytest.raises(RuleRaisesError, match="a rule raises ZeroDivisionError"):
        checked(asked(case="AB?", **SMALL))


@pytest.mark.slow
def test_the_ordered_search_decides_what_no_longer_holds_in_rounds(monkeypatch) -> None:
    decide_on_three_labels(monkeypatch)
    answer, notes = checked(asked(network="ordered", case="AB?", **SMALL))
    assert answer.results[0].method is CheckMethod.ORDERED
    assert "so the ordered search ran" in notes
    assert "--network rounds" in notes
