"""A check that is stopped and resumed from its folder gives the answer of one that was not."""

import json
import os
import sys
import time
from dataclasses import dataclass, fields, replace
from functools import partial
from hashlib import sha256
from pathlib import Path
from random import Random
from types import ModuleType, SimpleNamespace

import pytest

from poqi_checker.answer import answer
from poqi_checker.budget import Limits, Resource
from poqi_checker.instance import QuestionError
from poqi_checker.poqi_protocol.planner import parallel
from poqi_checker.poqi_protocol.planner.parallel import InstanceSweep
from poqi_checker.poqi_protocol.results import cache, check_identity, saved_cases
from poqi_checker.poqi_protocol.results.check_identity import name_task
from poqi_checker.poqi_protocol.results.saved_cases import CaseFolder, name_view
from poqi_checker.poqi_protocol.results.verdicts import CheckMethod, InstanceResult
from poqi_checker.question import Question, properties_named
from poqi_checker.verdict import Verdict
from poqi_core.config import ConfigError
from poqi_core.history import EVERY_FACET
from poqi_core.protocols.rules import Thresholds
from poqi_core.readings import HARDENED, PAPER, PROFILES, with_changes
from poqi_core.runs.faults_and_networks import BYZANTINE, CRASH, FAULTS, SILENCE, Partition
from poqi_core.version import __version__
from poqi_traces.itf.codec import UnstorableError
from tests.checker.helpers.random_questions import random_readings
from tests.soaking import seed_range

pytestmark = pytest.mark.usefixtures("a_file_for_each_case")

SMALL = Question(
    3,
    1,
    network="rounds",
    engine="plain",
    fault=SILENCE,
    views=1,
    properties=properties_named(["agreement", "integrity"]),
    samples=1,
)
"""Six cases, each of which takes milliseconds."""

STUCK = replace(SMALL, network="asynchronous", properties=properties_named(["termination"]))
"""Each case has a violation, and the later ones are searched for a shorter run."""

BY_VIEWS = Question(3, 1, engine="views", views=1, network="asynchronous", samples=1)


@pytest.fixture
def a_file_for_each_case(monkeypatch) -> None:
    monkeypatch.setattr(saved_cases, "SECONDS_BETWEEN_FILES", 0)


@dataclass
class Searches:
    """The tasks of the cases that are searched; the one at ``stop_at`` meets Ctrl-C."""

    tasks: list
    stop_at: int | None = None


@pytest.fixture
def searches(monkeypatch) -> Searches:
    noted, search = Searches([]), parallel.answer_instance

    def noting(asked, *engines):
        if not asked.shortest:
            if len(noted.tasks) == noted.stop_at:
                raise KeyboardInterrupt
            noted.tasks.append((asked.instance, asked.properties, dict(asked.limits)))
        return search(asked, *engines)

    monkeypatch.setattr(parallel, "answer_instance", noting)
    return noted


def check(question: Question, path: Path, warn=pytest.fail, **limits):
    folder = CaseFolder(path, question, warn)
    return answer(question, Limits(**{"shortest_work": 1} | limits, case_folder=folder)), folder


def verdicts(found) -> list:
    return [
        (one.name, one.verdict, one.vacuous, one.beyond, one.method, one.reason)
        for one in found.results
    ]


def files_in(path: Path) -> dict[Path, bytes]:
    return {file: file.read_bytes() for file in sorted(path.iterdir())}


def draw_question(random: Random) -> Question:
    while True:
        readings = random_readings(random, most_changes=2)
        on_label, fault = readings.agree_on == "label", random.choice([*FAULTS.values()])
        network = random.choice(["rounds", "rounds", "asynchronous", "lossy"])
        nodes = 2 if fault.forges or not on_label else 3
        most = 1 if fault.forges and not on_label else None
        try:
            return Question(
                nodes,
                1,
                readings,
                network,
                random.choice(["plain", "reduced", "views"]),
                samples=random.choice([1, 2]) if nodes == 2 and on_label else 1,
                views=1 if on_label else None,
                ballots=1,
                adversary_labels=most,
                adversary_evidence=most,
                fault=fault,
                losses=int(network == "lossy"),
            )
        except ConfigError, QuestionError:
            continue


def compare_with_one_go(question, path, searches, random) -> None:
    searches.tasks, searches.stop_at = [], None
    whole = answer(question, Limits(shortest_work=1))
    tasks, searches.tasks = searches.tasks, []
    for searches.stop_at in sorted(random.sample(range(len(tasks)), min(2, len(tasks)))):
        check(question, path)
    done, searches.stop_at = len(searches.tasks), None
    resumed, folder = check(question, path)
    assert verdicts(resumed) == verdicts(whole)
    assert (resumed.finished, resumed.exhausted) == (whole.finished, whole.exhausted)
    assert (folder.found, folder.added) == (done, len(tasks) - done)
    assert [task[:2] for task in searches.tasks] == [task[:2] for task in tasks], "each case once"
    assert check(question, path)[0].results == resumed.results
    assert len(searches.tasks) == len(tasks)


@pytest.mark.slow
@pytest.mark.parametrize("question", [SMALL, STUCK], ids=["holds", "violated"])
def test_a_resumed_check_searches_only_the_other_cases(question, searches, tmp_path) -> None:
    compare_with_one_go(question, tmp_path, searches, Random(0))
    assert len(searches.tasks) == 6


@pytest.mark.slow
@pytest.mark.parametrize("seed", seed_range(ci=4, soak=400))
def test_drawn_questions_that_are_stopped_at_drawn_cases(seed, searches, tmp_path) -> None:
    random = Random(seed)
    compare_with_one_go(draw_question(random), tmp_path, searches, random)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("question", "method"),
    [
        (BY_VIEWS, "COMPOSED"),
        (replace(BY_VIEWS, network="lossy", losses=1, properties=SMALL.properties), "COMPOSED"),
        (replace(SMALL, fault=CRASH, properties=()), None),
        (replace(SMALL, properties=properties_named(["agreement"])), "STATE_SETS"),
        (replace(SMALL, abstract=("rewards",), properties=STUCK.properties), "STATE_SETS"),
        (Question(2, 1, HARDENED, "rounds", ballots=1, fault=SILENCE, samples=1), None),
        (Question(2, 1, PROFILES["synchronous"], "rounds", adversary_evidence=1, samples=1), None),
    ],
)
def test_a_saved_result_comes_back_with_all_its_fields(question, method, tmp_path) -> None:
    methods = {entry.name: CheckMethod[method] for entry in question.properties if method}
    results: list[tuple[str, InstanceResult]] = []
    folder = CaseFolder(tmp_path, question, pytest.fail)
    add, cases = folder.add, tuple(question.instances())
    folder.add = lambda task, result: (results.append((task, result)), add(task, result))
    InstanceSweep(question, cases, Limits(case_folder=folder), None, methods).answer()
    again = CaseFolder(tmp_path, question, pytest.fail)
    assert results
    for task, result in results:
        views = {
            name: {name_view(key): size for key, size in some.items()}
            for name, some in result.views.items()
        }
        assert again.recall(question, task, cases)[result.instance] == replace(result, views=views)


@pytest.mark.slow
def test_the_states_of_views_count_once_for_saved_and_new_cases(searches, tmp_path) -> None:
    question = BY_VIEWS
    whole = answer(question, Limits(shortest_work=1))
    searches.tasks, searches.stop_at = [], 4
    check(question, tmp_path)
    searches.stop_at = None
    resumed, folder = check(question, tmp_path)
    assert folder.found == 4
    assert (resumed.states, resumed.shared_states) == (whole.states, whole.shared_states)
    assert whole.shared_states


@pytest.mark.parametrize("workers", [1, pytest.param(2, marks=pytest.mark.slow)])
def test_the_same_limit_on_states_gets_further_each_time(workers, tmp_path) -> None:
    # Participation has a pass of its own, which the states of the first pass must not starve.
    question = replace(SMALL, properties=properties_named(["agreement", "participation"]))
    whole = answer(question, Limits(shortest_work=1))
    found = []
    for _ in range(12):
        resumed, folder = check(question, tmp_path, states=whole.states // 4, workers=workers)
        found.append(folder.found)
        if resumed.exhausted is not Resource.STATES:
            break
    assert verdicts(resumed) == verdicts(whole)
    assert resumed.states == whole.states
    assert len(found) > 1
    assert found == sorted(set(found))


@pytest.mark.slow
def test_saved_cases_need_no_time_and_a_stopped_one_is_not_saved(tmp_path) -> None:
    stopped, folder = check(SMALL, tmp_path, seconds=0)
    assert (stopped.exhausted, folder.added) == (Resource.SECONDS, 0)
    whole, _ = check(SMALL, tmp_path)
    assert verdicts(check(SMALL, tmp_path, seconds=0, states=1)[0]) == verdicts(whole)


def test_a_case_is_not_reused_for_another_task(searches, tmp_path) -> None:
    cases = tuple(STUCK.instances())

    def search(question=STUCK, among=cases[1:2], methods=None) -> int:
        folder = CaseFolder(tmp_path, STUCK, pytest.fail)
        InstanceSweep(question, among, Limits(case_folder=folder), None, methods or {}).answer()
        return folder.found

    assert (search(), search()) == (0, 1)
    assert search(among=cases[:2]) == 0, "the first case now bounds the length"
    assert search(replace(STUCK, properties=SMALL.properties)) == 0
    assert search(methods={"termination": CheckMethod.COMPOSED}) == 0
    assert search(replace(STUCK, views=2)) == 0


@pytest.mark.slow
def test_a_case_is_saved_while_its_chunk_and_an_earlier_one_go_on(monkeypatch, tmp_path) -> None:
    search, (*_, third, _, _, sixth) = parallel.answer_instance, SMALL.instances()

    def hanging(asked, *engines):
        if asked.instance in (third, sixth):
            time.sleep(600)
        return search(asked, *engines)

    def stop_at_third_case(_) -> None:
        if folder.added == 3:
            raise KeyboardInterrupt

    folder = CaseFolder(tmp_path, SMALL, pytest.fail)
    with monkeypatch.context() as patch:
        patch.setattr(parallel, "answer_instance", hanging)
        limits = Limits(workers=2, case_folder=folder)
        assert answer(SMALL, limits, stop_at_third_case).finished == 2
    assert check(SMALL, tmp_path)[1].found == 3


@pytest.mark.slow
@pytest.mark.parametrize("name", ["agreement", "termination,agreement"])
def test_the_ordered_search_is_resumed_group_by_group(name, monkeypatch, tmp_path) -> None:
    from poqi_checker.poqi_protocol.planner.common_order import by_ordered_search
    from poqi_checker.poqi_protocol.planner.partial_answer import PartialAnswer

    question = Question(
        3, 1, network="ordered", views=1, properties=properties_named([name]), samples=1
    )

    def search(**limits):
        found = PartialAnswer(question, Limits(**limits), None, time.monotonic())
        by_ordered_search(found, question)
        return found.whole()

    whole = search()
    for _ in range(4):
        folder = CaseFolder(tmp_path, question, pytest.fail)
        resumed = search(states=whole.states * 2 // 3, case_folder=folder)
        assert folder.added
        if resumed.exhausted is not Resource.STATES:
            break
    assert folder.found
    assert replace(resumed, seconds=0) == replace(whole, seconds=0)


def refusal(question: Question, path: Path) -> str:
    before = files_in(path)
    with pytest.raises(QuestionError, match="name another folder") as raised:
        CaseFolder(path, question, pytest.fail)
    assert files_in(path) == before
    return str(raised.value)


def restart(question: Question, path: Path) -> str:
    """Return the warning of a check that takes no case from ``path``, and keeps its files."""
    before, warnings = files_in(path), []
    folder = check(question, path, warnings.append)[1]
    assert (folder.found, warnings) == (0, [folder.restart])
    assert before.items() < files_in(path).items()
    assert folder.restart.endswith("so the check starts again; the old files stay")
    return folder.restart


@pytest.mark.slow
@pytest.mark.parametrize(
    ("change", "words"),
    [
        ({"engine": "reduced"}, "(engine is plain there, and reduced here)"),
        ({"abstract": ("rewards",)}, "(abstract is empty there, and rewards here)"),
        ({"predictions": ((0, 1, None),)}, "predictions is not given there, and AB? here"),
        ({"views": None}, "(views is 1 there, and not given here)"),
        ({"byzantine": (1,)}, "(faulty_nodes is not given there, and 1 here)"),
        ({"properties": SMALL.properties[:1]}, "agreement,integrity there, and agreement here"),
        (
            {"readings": with_changes(PAPER, {"name_sample": "yes"})},
            "(readings.name_sample is no there, and yes here)",
        ),
    ],
)
def test_another_question_is_refused_with_what_differs(change, words, tmp_path) -> None:
    check(SMALL, tmp_path)
    assert words in refusal(replace(SMALL, **change), tmp_path)


@pytest.mark.slow_after_first
@pytest.mark.parametrize(
    ("one", "other"),
    [
        ({"abstract": ("rewards",)}, {"abstract": ("sample",)}),
        ({}, {"nodes": 4}),
        ({}, {"faults": 0}),
        ({}, {"network": "asynchronous"}),
        ({}, {"labels": 3}),
        ({}, {"samples": 2}),
        ({}, {"start_view": 1}),
        ({}, {"fault": CRASH}),
        ({}, {"drawn": True}),
        ({}, {"renames_labels": False}),
        ({}, {"abstentions": True}),
        ({"byzantine": (1,)}, {"byzantine": (2,)}),
        ({"predictions": ((0, 0, None),)}, {"predictions": ((0, 1, None),)}),
        (
            {"network": "lossy", "partition": Partition(((0,), (1, 2)))},
            {"partition": Partition(((0, 1), (2,)))},
        ),
        ({"network": "lossy", "losses": 1}, {"losses": 2}),
        ({"readings": HARDENED, "views": None, "ballots": 1}, {"ballots": 2}),
        ({"fault": BYZANTINE, "adversary_labels": 1}, {"adversary_labels": 2}),
        ({"readings": HARDENED, "views": None, "fault": BYZANTINE}, {"adversary_evidence": 1}),
    ],
    ids=lambda change: "+".join(change),
)
def test_one_changed_option_makes_another_question(one, other, tmp_path) -> None:
    question = replace(SMALL, **{"views": None} | one)
    CaseFolder(tmp_path, question, pytest.fail)
    (name,) = other
    words = refusal(replace(question, **other), tmp_path)
    assert f"({'faulty_nodes' if name == 'byzantine' else name} is " in words


def test_each_part_of_a_task_changes_its_name() -> None:
    agreement, integrity = SMALL.properties
    task = {"question": SMALL, "methods": {}, "wanted": [agreement], "bounds": {"agreement": 3}}
    changes = [
        {},
        {"question": replace(SMALL, views=2)},
        {"methods": {"agreement": CheckMethod.COMPOSED}},
        {"methods": {"agreement": CheckMethod.STATE_SETS}},
        {"wanted": [integrity._replace(facets=agreement.facets)]},
        {"wanted": [agreement._replace(facets=EVERY_FACET)]},
        {"bounds": {"agreement": 4}},
    ]
    assert len({name_task(**task | change) for change in changes}) == len(changes)


def test_each_field_of_a_question_belongs_to_the_folder(tmp_path) -> None:
    @dataclass(frozen=True)
    class Later(Question):
        option: frozenset[str] = frozenset()

    given = {field.name: getattr(SMALL, field.name) for field in fields(SMALL)}
    CaseFolder(tmp_path, Later(**given, option=frozenset("ab")), pytest.fail)
    CaseFolder(tmp_path, Later(**given, option=frozenset("ba")), pytest.fail)
    assert "option is a,b there" in refusal(Later(**given), tmp_path)


@pytest.mark.slow
def test_the_order_of_the_properties_does_not_matter(tmp_path) -> None:
    check(SMALL, tmp_path)
    assert check(replace(SMALL, properties=SMALL.properties[::-1]), tmp_path)[1].found == 6


@pytest.mark.slow
def test_after_an_upgrade_the_check_starts_again_and_keeps_the_files(monkeypatch, tmp_path) -> None:
    @dataclass(frozen=True)
    class Later(Question):
        option: int = 0

    check(SMALL, tmp_path)
    before, warnings = files_in(tmp_path), []
    later = Later(**{field.name: getattr(SMALL, field.name) for field in fields(SMALL)})
    with monkeypatch.context() as patch:
        patch.setattr(cache, "_CHECKER", "another")
        patch.setattr(saved_cases, "__version__", "99.0")
        assert "(views is 1 there, and 2 here)" in refusal(replace(later, views=2), tmp_path)
        folder = check(later, tmp_path, warnings.append)[1]
        assert (folder.found, folder.added) == (0, 6)
        assert check(later, tmp_path)[1].found == 6
    assert [f"PoQI {__version__}, so the check starts again" in one for one in warnings] == [True]
    assert before.items() < files_in(tmp_path).items()
    assert check(SMALL, tmp_path)[1].found == 6


@pytest.mark.slow
def test_another_build_or_python_starts_the_check_again(monkeypatch, tmp_path) -> None:
    check(SMALL, tmp_path)
    monkeypatch.setattr(cache, "_CHECKER", "another")
    assert f"of another build of PoQI {__version__}, so" in restart(SMALL, tmp_path)
    major, minor = sys.version_info[:2]
    later = SimpleNamespace(version_info=SimpleNamespace(major=major, minor=minor + 1))
    monkeypatch.setattr(check_identity, "sys", later)
    assert f"of PoQI under Python {major}.{minor}, so" in restart(SMALL, tmp_path)


@pytest.mark.slow
def test_rules_that_are_edited_in_memory_start_the_check_again(monkeypatch, tmp_path) -> None:
    check(SMALL, tmp_path)
    settings = ModuleType("settings")
    settings.size = 2
    monkeypatch.setattr(Thresholds, "quorum", property(lambda self: settings.size))
    assert "(views is 1 there, and 2 here)" in refusal(replace(SMALL, views=2), tmp_path)
    assert "of other code (the rules differ), so" in restart(SMALL, tmp_path)
    assert check(SMALL, tmp_path)[1].found == 12  # With the renamed cases.
    settings.size = 1
    assert "(the rules differ)" in restart(SMALL, tmp_path)
    monkeypatch.undo()
    assert check(SMALL, tmp_path)[1].found == 6


class Limit:
    most = 0

    def judge(self, records, predicted):
        return None if self.most < 9 else self.most


def judge(most, records, predicted):
    return None


def bound_to(most):
    limit = Limit()
    limit.most = most
    return limit.judge


@pytest.mark.parametrize(
    "build",
    [lambda most: lambda records, _: judge(most, records, _), partial(partial, judge), bound_to],
    ids=["closure", "partial", "object"],
)
@pytest.mark.slow
def test_a_users_property_counts_with_its_values(build, tmp_path) -> None:
    def ask(most) -> Question:
        mine = SMALL.properties[0]._replace(name="mine", violation=build(most))
        return replace(SMALL, properties=(mine,))

    check(ask(1), tmp_path)
    assert check(ask(1), tmp_path)[1].found == 6
    assert "(the code or the values of your properties differ)" in restart(ask(2), tmp_path)


def test_a_newer_format_and_a_custom_protocols_folder_are_refused(tmp_path) -> None:
    CaseFolder(tmp_path, SMALL, pytest.fail)
    (file,) = tmp_path.iterdir()
    file.write_text(json.dumps({"format": saved_cases.FORMAT + 1, "poqi": "9.0"}))
    assert "PoQI 9.0 reads it" in refusal(SMALL, tmp_path)
    (tmp_path / "part-0").mkdir()
    (tmp_path / "part-0" / "search.json").touch()
    with pytest.raises(QuestionError, match="custom protocol"):
        CaseFolder(tmp_path, SMALL, pytest.fail)


DAMAGES = {
    "empty": lambda text: "",
    "cut": lambda text: text[: len(text) // 2],
    "other JSON": lambda text: "[1]",
    "nested": lambda text: "[" * 100_000,
    "status": lambda text: text.replace('"VACUOUS"', '"HOLDS"'),
    "question": lambda text: text.replace('"nodes": 3', '"nodes": 4'),
}


@pytest.mark.slow
@pytest.mark.parametrize("damage", DAMAGES)
def test_a_damaged_file_costs_only_its_own_cases(damage, tmp_path) -> None:
    whole, _ = check(SMALL, tmp_path)
    file = [*files_in(tmp_path)][3]
    file.write_text(DAMAGES[damage](file.read_text()))
    warnings: list[str] = []
    resumed, folder = check(SMALL, tmp_path, warnings.append)
    assert resumed.results == whole.results
    assert (folder.found, folder.added) == (5, 1)
    assert [f"{file} is damaged" in warning for warning in warnings] == [True]


@pytest.mark.slow
def test_each_file_says_whose_folder_it_is(tmp_path) -> None:
    check(SMALL, tmp_path)
    next(iter(files_in(tmp_path))).write_text("")
    assert "engine is plain there" in refusal(replace(SMALL, engine="reduced"), tmp_path)


@pytest.mark.parametrize(
    "edit", [lambda steps: steps[:-1], lambda steps: steps[:1] * 2], ids=["no violation", "no run"]
)
def test_a_saved_run_counts_only_if_it_replays(edit, tmp_path) -> None:
    whole, _ = check(STUCK, tmp_path)
    assert whole.verdict is Verdict.VIOLATED
    file = [*files_in(tmp_path)][1]
    content = json.loads(file.read_text())
    run = content["cases"][0]["result"]["runs"]["termination"]
    run["deliveries"] = edit(run["deliveries"])
    signed = json.dumps([content["check"], content["cases"]], sort_keys=True)
    file.write_text(json.dumps(content | {"checksum": sha256(signed.encode()).hexdigest()}))
    warnings: list[str] = []
    resumed, folder = check(STUCK, tmp_path, warnings.append)
    assert resumed.results == whole.results
    assert (folder.found, ["is searched again" in one for one in warnings]) == (5, [True])
    assert check(STUCK, tmp_path)[1].found == 6


@pytest.mark.slow
def test_a_full_disk_costs_no_verdict_and_one_warning(monkeypatch, tmp_path) -> None:
    def fail(descriptor) -> None:
        raise OSError(28, "No space left on device")

    whole, warnings = answer(SMALL, Limits(shortest_work=1)), []
    CaseFolder(tmp_path, SMALL, pytest.fail)
    for name in ("fsync", "fdatasync"):
        monkeypatch.setattr(os, name, fail)
    found, folder = check(SMALL, tmp_path, warnings.append)
    assert (found.results, folder.added) == (whole.results, 0)
    assert ["No space left" in warning for warning in warnings] == [True]


@pytest.mark.slow
def test_a_run_that_no_file_can_hold_costs_no_verdict(monkeypatch, tmp_path) -> None:
    def refuse(*_) -> None:
        raise UnstorableError("a field has a type that files do not hold")

    monkeypatch.setattr(saved_cases, "encode", refuse)
    found, folder = check(STUCK, tmp_path)
    assert (found.verdict, folder.added) == (Verdict.VIOLATED, 0)


@pytest.mark.slow
def test_quick_cases_share_a_file(monkeypatch, tmp_path) -> None:
    monkeypatch.setattr(saved_cases, "SECONDS_BETWEEN_FILES", 600)
    check(SMALL, tmp_path)
    assert [len(json.loads(text)["cases"]) for text in files_in(tmp_path).values()] == [0, 1, 5]
