"""What ``verdicts`` and ``scope`` say of a verdict, and how ``comparison`` sets two side by side.

These are tests of words, so their answers are made up.
"""

from dataclasses import replace

import pytest

from poqi.checking import scope, scope_text
from poqi.checking.scope import Scope
from poqi.checking.scope_text import (
    LEFT_TO_CI,
    describe_reductions,
    describe_scope,
    describe_tests,
    list_limits,
    list_runs,
)
from poqi.checking.verdicts import build_verdict
from poqi.comparing.comparison import Comparison
from poqi_checker.budget import Resource
from poqi_checker.poqi_protocol.conformance.explanation import Premise
from poqi_checker.poqi_protocol.results.deciding_bounds import with_deciding_bounds
from poqi_checker.poqi_protocol.results.verdicts import CheckMethod, PropertyResult, unanswered
from poqi_checker.question import Question, properties_named
from poqi_checker.verdict import Verdict
from poqi_core.readings import HARDENED, SYNCHRONOUS
from tests.checker.helpers.partial_answers import STEP, found

HOLDS = PropertyResult("agreement", Verdict.HOLDS)


@pytest.fixture(autouse=True)
def no_proof(monkeypatch: pytest.MonkeyPatch) -> None:
    """Make up what is proved of the code, as finding that out takes a proof."""
    monkeypatch.setattr(scope, "is_proved_at_its_size", lambda config: config.nodes <= 10)
    monkeypatch.setattr(
        scope_text, "only_tested_of_the_code", lambda config: Premise("the retries")
    )


def holding(nodes: int, methods: dict[str, CheckMethod], network: str = "asynchronous"):
    """Return a question about ``hardened``, and the answer that these methods find it to hold."""
    question = Question(
        nodes, 1, HARDENED, network, properties=properties_named(methods), samples=1
    )
    results = (PropertyResult(name, Verdict.HOLDS, method=how) for name, how in methods.items())
    answer = replace(unanswered(question, None), results=tuple(results))
    return question, with_deciding_bounds(question, answer)


def limits_of_holds(question, answer) -> list[tuple[str, str]]:
    return list_limits(Scope("hardened", question, answer))[-2:]


def summaries(question, answer) -> list[str]:
    return [build_verdict(question, answer, result).summary for result in answer.results]


@pytest.mark.parametrize("method", [CheckMethod.PROOF, CheckMethod.BROADCAST])
@pytest.mark.parametrize("readings", [HARDENED, SYNCHRONOUS])
def test_a_proof_of_the_broadcast_names_dolev_and_strong(readings, method) -> None:
    question = Question(4, 1, readings)
    verdict = build_verdict(question, unanswered(question, None), replace(HOLDS, method=method))
    (words,) = verdict.as_row().details
    assert ("z3, Dolev and Strong" in words) == (readings is SYNCHRONOUS)
    assert verdict.as_json(None)["method"] in ("proof (z3)", "proof and search")


def test_only_a_search_is_bounded_by_its_ballots() -> None:
    proved = {"agreement": CheckMethod.PROOF}
    searched = {"blame-soundness": CheckMethod.REDUCED}
    assert summaries(*holding(4, proved | searched)) == [
        "holds",
        "holds for 2 ballots per sample and 2 labels",
    ]
    bounds = [
        dict(list_runs(Scope("hardened", *holding(4, methods))))["bounds"]
        for methods in (proved, searched, proved | searched)
    ]
    assert bounds == [
        "any number of samples, any number of ballots",
        "1 sample, 2 ballots per sample",
        "1 sample (any number in a proof), "
        "2 ballots per sample in the search, and any number in the proof",
    ]


@pytest.mark.parametrize(
    ("stop", "fields", "why"),
    [
        (Resource.STATES, {}, "the state limit was reached"),
        (Resource.TURN, {}, "no method has settled it"),
        (Resource.SECONDS, {"beyond": True}, "some runs continue past"),
        (Resource.TURN, {"reason": "no loss violates it"}, "no loss violates it"),
        (None, {}, "violated if messages can be late"),
        (Resource.PROPERTIES, {}, "violated if messages can be late"),
    ],
)
def test_undetermined_says_why(stop, fields, why: str) -> None:
    question = Question(4, 1, network="asynchronous", samples=1)
    result = PropertyResult("agreement", Verdict.UNDETERMINED, **fields)
    wording = build_verdict(question, unanswered(question, stop), result)
    assert wording.describe().startswith(f"undetermined ({why}")


def test_an_assumption_needs_no_bound_but_another_reason_keeps_it() -> None:
    question = Question(
        4, 1, properties=properties_named(["validity,agreement"]), network="asynchronous", samples=1
    )
    results = (
        PropertyResult("validity", Verdict.HOLDS, method=CheckMethod.ASSUMED, reason="assumed"),
        PropertyResult("agreement", Verdict.HOLDS, reason="perhaps vacuously"),
    )
    answer = with_deciding_bounds(question, replace(unanswered(question, None), results=results))
    assert [build_verdict(question, answer, result).describe() for result in answer.results] == [
        "holds (assumed)",
        "holds for one sample and 2 labels (perhaps vacuously)",
    ]


def test_termination_says_what_it_assumes() -> None:
    question, answer = holding(4, {"termination": CheckMethod.DUTIES}, "partially-synchronous")
    assert summaries(question, answer) == ["holds under partial synchrony"]
    limits = dict(limits_of_holds(question, answer))
    assert "partial synchrony" in limits["assumed"]
    assert "prose argument" in limits["assumed"]
    assert "the retries" in limits["only tested"]
    assert [text for _, text in limits_of_holds(question, unanswered(question, None))] == ["", ""]


@pytest.mark.parametrize(("nodes", "is_proved"), [(10, True), (11, False)])
def test_the_first_screen_says_if_the_code_is_only_tested(nodes, is_proved) -> None:
    limits = dict(limits_of_holds(*holding(nodes, {"agreement": CheckMethod.PROOF})))
    assert ("follows its proof with 11 nodes" not in limits["assumed"]) == is_proved
    assert limits["only tested"] == "the retries"


def row(summary: str, name: str = "agreement") -> dict:
    verdict = summary.split()[0]
    description = f"{summary} (the time was up)" if verdict == "undetermined" else summary
    fields = {"verdict": verdict, "summary": summary, "description": description}
    return {"property": name, **fields}


def plain(agreement: str) -> dict:
    """Return the JSON of the default check with this verdict on agreement."""
    results = [row(agreement), row("holds", "unanimity")]
    return {"results": results, "scope": "Scope: all.", "limits": {"bounds": "4 views"}}


def test_a_comparison_has_one_table_below_its_scope() -> None:
    comparison = Comparison(plain("violated in 9 steps"), plain("holds"), is_default=True)
    assert comparison.as_text(is_verbose=False).splitlines() == [
        "Scope",
        "  bounds      4 views",
        "",
        "property   unchanged            yours",
        "agreement  violated in 9 steps  holds",
        "unanimity  holds                holds",
        "",
        "1 verdict changed",
    ]


def test_the_four_are_a_part_of_a_default_comparison() -> None:
    fields = Comparison(plain("holds"), plain("violated"), is_default=True).as_json()
    assert fields["changed"] == fields["four_properties"]["changed"] == ["agreement"]
    assert fields["four_properties"]["yours"] == {"agreement": fields["yours"]["agreement"]}
    assert "four_properties" not in Comparison(plain("holds"), plain("violated")).as_json()


@pytest.mark.parametrize(
    ("before", "after", "count", "status"),
    [
        ("violated", "undetermined", "0 verdicts changed, 1 undetermined", 3),
        ("undetermined", "holds", "0 verdicts changed, 1 undetermined", 3),
        ("undetermined", "undetermined", "0 verdicts changed, 1 undetermined", 3),
        ("violated", "holds", "1 verdict changed", 1),
        ("violated", "violated", "0 verdicts changed", 0),
    ],
)
def test_a_limit_is_called_undetermined_and_no_change(before, after, count, status) -> None:
    comparison = Comparison(plain(before), plain(after))
    text = comparison.as_text(is_verbose=False)
    assert (text.splitlines()[-1], comparison.status) == (count, status)
    assert ("agreement: undetermined (the time was up)" in text) == (after == "undetermined")
    fields = comparison.as_json()
    assert fields["undetermined"] == ["agreement"] * (status == 3)
    assert fields["changed"] == ["agreement"] * (status == 1)


def test_a_difference_counts_beside_a_property_without_a_verdict() -> None:
    after = {"results": [row("violated"), row("undetermined", "unanimity")], "scope": ""}
    comparison = Comparison(plain("holds"), after)
    assert (comparison.status, comparison.undetermined) == (1, ["unanimity"])


def test_verbose_adds_the_scope_of_each_side() -> None:
    same = Comparison(plain("holds"), plain("holds"))
    assert [same.as_text(is_verbose=flag).count("Scope: ") for flag in (False, True)] == [0, 2]


def test_the_unchanged_rules_can_be_those_of_an_earlier_release() -> None:
    results = [{"property": "agreement", "verdict": "violated", "steps": 9}]
    before = {"results": results, "unchecked": [{"property": "validity", "summary": "holds"}]}
    after = plain("violated")
    after["results"].append(row("holds", "validity"))
    comparison = Comparison(before, after)
    lines = [" ".join(line.split()) for line in comparison.as_text(is_verbose=False).splitlines()]
    assert lines[4:7] == [
        "validity holds holds",
        "agreement violated in 9 steps violated",
        "unanimity not asked holds",
    ]
    assert (comparison.changes, comparison.undetermined) == ([], ["unanimity"])


def test_a_single_question_has_its_changes_caveats_and_notes() -> None:
    violated = row("violated") | {"description": "violated, with predictions ?AAB"}
    before = {"results": [row("holds"), row("holds", "integrity")], "scope": ""}
    after = {"results": [violated, row("holds", "integrity")], "scope": "", "notes": ["edited"]}
    assert Comparison(before, after).as_text(is_verbose=False).splitlines() == [
        "note: edited",
        "",
        "property   unchanged  yours",
        "agreement  holds      violated",
        "integrity  holds      holds",
        "",
        "1 verdict changed",
    ]


def test_a_comparison_tells_what_could_overturn_a_holds_of_yours() -> None:
    bounded = row("holds for 2 labels")
    more = {"properties": ["agreement"], "change": "with 3 labels", "command": "poqi check"}
    report = {"results": [bounded], "follow_ups": [more], "scope": ""}
    assert Comparison(report, report).as_text(is_verbose=False).splitlines() == [
        "for a verdict on agreement with 3 labels:",
        "  poqi check",
        "",
        "property   unchanged           yours",
        "agreement  holds for 2 labels  holds for 2 labels",
        "",
        "0 verdicts changed",
    ]


@pytest.mark.parametrize(
    ("result", "is_advised"),
    [(row("holds"), True), (row("violated"), False), (row("holds") | {"engine": "assumed"}, False)],
)
def test_the_advice_on_an_edit_follows_only_a_checked_holds(result, is_advised) -> None:
    report = {"results": [result, row("violated", "unanimity")], "scope": ""}
    text = Comparison(report, report, advice=["try more"]).as_text(is_verbose=False)
    assert ("try more" in text) == is_advised


def test_a_holds_is_a_caveat_only_with_a_reason() -> None:
    assumed = row("holds") | {"reason": "assumed", "description": "holds (assumed)"}
    of_a_custom_protocol = {"property": "safe", "verdict": "undetermined"}
    report = {"results": [assumed, row("holds", "integrity"), of_a_custom_protocol], "scope": ""}
    text = Comparison(report, report).as_text(is_verbose=False)
    assert text.partition("\n\nproperty ")[0] == "agreement: holds (assumed)"


RUN = replace(
    next(Question(4, 1, network="asynchronous", samples=1).instances()).run("asynchronous", ()),
    deliveries=(None,) * 3,
)
SEARCHED = {"method": CheckMethod.FULL, "states": 1200}
EMPTY = {"vacuous": True, "reason": "one label; add another"}


@pytest.mark.parametrize(
    ("result", "row", "words"),
    [
        (HOLDS, ("holds", [], ""), "holds"),
        (replace(HOLDS, **SEARCHED), ("holds", ["plain search, 1,200 states"], ""), "holds"),
        (replace(HOLDS, method=CheckMethod.PROOF), ("holds", ["proof (z3)"], ""), "holds"),
        (
            replace(HOLDS, method=CheckMethod.ASSUMED, reason="by the network"),
            ("holds", ["assumed: reliable links"], ""),
            "holds (by the network)",
        ),
        (
            replace(HOLDS, method=CheckMethod.VACUOUS, **EMPTY),
            ("vacuous", [], "one label"),
            "vacuous: one label; add another",
        ),
        (
            replace(HOLDS, **SEARCHED, **EMPTY),
            ("vacuous", ["plain search, 1,200 states"], "one label"),
            "vacuous: one label; add another",
        ),
        (
            PropertyResult(
                "agreement", Verdict.VIOLATED, predictions=("?AAB", "?ABB"), run=RUN, **SEARCHED
            ),
            ("violated", ["plain search, 1,200 states", "3 steps", "predictions ?AAB,?ABB"], ""),
            "violated in 3 steps, predictions ?AAB, ?ABB, no fault",
        ),
    ],
)
def test_a_row_has_the_method_the_states_and_the_case(result, row, words: str) -> None:
    question = Question(4, 1, network="asynchronous", samples=1)
    verdict = build_verdict(question, unanswered(question, None), result)
    _, word, details, reason, *_ = verdict.as_row()
    assert ((word, list(details), reason), verdict.describe()) == (row, words)
    assert (verdict.as_json(None)["method"] is None) == (result.method is None)


def test_a_property_that_is_not_checked_says_why() -> None:
    question = Question(4, 1, network="asynchronous", samples=1)
    answer = unanswered(question, Resource.CASES)
    verdict = replace(build_verdict(question, answer, answer.results[0]), is_unchecked=True)
    assert replace(verdict, obstacle="too large").describe() == "not checked: too large"
    assert replace(verdict, obstacle=None).as_row().reason == ""


def test_rules_outside_the_proof_are_not_blamed_on_a_limit() -> None:
    question = Question(4, 1, HARDENED, properties=properties_named(["agreement"]), samples=1)
    answer = replace(unanswered(question, Resource.SECONDS), forbidden_step=STEP)
    verdict = build_verdict(question, answer, answer.results[0])
    assert verdict.stopped_by is None
    assert verdict.obstacle == "the proof does not cover these rules; the time was up"
    searched = replace(answer, results=(replace(HOLDS, method=CheckMethod.REDUCED),))
    bounds = dict(list_runs(Scope("hardened", question, searched)))["bounds"]
    assert bounds.endswith("in the search, and any number in the proof")


def searched_scope(result: PropertyResult = HOLDS, **fields) -> Scope:
    question = Question(
        4, 1, properties=properties_named([result.name]), network="asynchronous", samples=1
    )
    return Scope("paper", question, found(question, results=(result,), **fields))


@pytest.mark.parametrize(
    ("fields", "tested"),
    [
        ({}, ""),
        ({"random_runs": 5}, "5 random runs found no violation"),
        ({"premises_left_to_ci": True}, f"no random run in this check; {LEFT_TO_CI}"),
        (
            {"random_runs": 1, "premises_left_to_ci": True},
            f"1 random run found no violation; {LEFT_TO_CI}",
        ),
    ],
)
def test_only_a_holds_tells_its_random_runs_and_what_is_left_to_the_test_suite(fields, tested):
    assert describe_tests(searched_scope(**fields)) == tested
    assert describe_tests(searched_scope(replace(HOLDS, verdict=Verdict.VIOLATED), **fields)) == ""


def test_the_scope_of_a_holds_says_who_has_tested_the_reductions() -> None:
    by_views = replace(HOLDS, method=CheckMethod.COMPOSED)
    own, left = searched_scope(by_views), searched_scope(by_views, premises_left_to_ci=True)
    assert "; tested, not proved: views are independent" in describe_scope(own)
    assert describe_reductions([own, left]).startswith("tested by PoQI's test suite, not proved")
    violated = searched_scope(replace(by_views, verdict=Verdict.VIOLATED))
    assert "not proved" not in describe_scope(violated)


def test_a_column_of_short_verdicts_leaves_its_room_to_the_other(monkeypatch) -> None:
    monkeypatch.setenv("COLUMNS", "80")
    long = "holds for one sample, 2 ballots per sample and 2 labels"
    before, after = ({"results": [row(summary)], "scope": ""} for summary in ("violated", long))
    assert f"agreement  violated   {long}\n" in Comparison(before, after).as_text(is_verbose=False)
