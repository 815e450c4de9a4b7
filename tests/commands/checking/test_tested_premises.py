"""A ``holds`` of edited rules names the list of lies, and admits the premises that are tested."""

import json
import shlex
import shutil
from dataclasses import replace
from pathlib import Path

import pytest

import poqi
from poqi.checking.follow_ups import find_checks_without_premises
from poqi.checking.scope import Scope
from poqi.checking.scope_text import describe_faults
from poqi.main import main
from poqi_checker.poqi_protocol.results.tested_premises import with_tested_premises
from poqi_checker.poqi_protocol.results.verdicts import CheckMethod
from poqi_core.readings import HARDENED, PAPER
from poqi_core.runs.faults_and_networks import NONE, SILENCE
from tests.changed_cores import CORE, copy_with, run_with
from tests.checker.helpers.check_command import report
from tests.checker.helpers.partial_answers import asked, found, holding
from tests.checker.helpers.safeguards import with_safeguards
from tests.checker.helpers.unsafe_edits import harmless

MARK = "(premises only tested)"
SMALL = "-n 3 -f 1 --samples 1 --views 1 --property agreement"
LEFT_OUT = "there are no scores, and nodes buffer no early messages"


def is_marked(question, method: CheckMethod, **fields) -> bool:
    answer = found(question, results=(holding("agreement", method=method, **fields),))
    return with_tested_premises(question, answer).results[0].premises_only_tested


def test_only_the_quick_methods_of_an_edited_paper_are_marked(monkeypatch) -> None:
    assert not any(is_marked(asked(), method) for method in CheckMethod)
    with_safeguards(monkeypatch, are_rules_edited=True)
    marked = {method.name for method in CheckMethod if is_marked(asked(), method)}
    assert marked == {"COMPOSED"}
    assert is_marked(asked(network="rounds", abstract=("rewards",)), CheckMethod.STATE_SETS)
    assert not is_marked(asked(readings=HARDENED), CheckMethod.COMPOSED)


@pytest.mark.parametrize(
    ("options", "ending"),
    [
        ({"network": "rounds"}, "--network rounds --property agreement --engine plain"),
        ({"engine": "views"}, "asynchronous --property agreement --engine reduced"),
        ({"network": "lossy", "losses": 1}, "--losses 1 --property agreement --engine reduced"),
        (
            {"network": "rounds", "abstract": ("heard",)},
            "rounds --property agreement --engine plain",
        ),
        ({"network": "rounds", "abstract": ("sample",)}, None),
        ({"nodes": 10, "faults": 3, "labels": 3}, None),  # Only renamed cases are few enough.
    ],
)
def test_the_command_asks_this_very_question(options, ending, monkeypatch) -> None:
    with_safeguards(monkeypatch, are_rules_edited=True)
    question = asked(**options)
    answer = found(question, results=(holding("agreement", premises_only_tested=True),))
    checks = find_checks_without_premises(Scope("paper", question, answer))
    assert [check.command[-len(ending or "") :] for check in checks] == [*filter(None, [ending])]


@pytest.mark.slow
@pytest.mark.parametrize("network", ["rounds"])
def test_the_last_line_has_the_mark_and_a_command_removes_it(network, monkeypatch, capsys):
    harmless(monkeypatch)
    question = f"{SMALL} --network {network} --engine views"
    assert main(["check", *question.split(), "--workers", "1"]) == 0
    lines = capsys.readouterr().out.splitlines()
    (row,) = [line for line in lines if line.startswith("agreement ")]
    assert MARK in row
    answered = report(question)
    (result,) = answered["results"]
    assert (result["premises_only_tested"], MARK in result["description"]) == (True, True)
    assert MARK.strip("()") in lines[-1]
    command = answered["follow_ups"][-1]["command"]
    assert command in map(str.strip, lines)
    assert main([*shlex.split(command)[1:], "--workers", "1", "--verbose"]) == 0
    printed = " ".join(capsys.readouterr().out.split())
    assert ("only tested" in printed, "not proved" in printed) == (False, False)
    assert "12 of 12 cases searched" in printed
    assert "beyond not searched, but tested on random events: scores change nothing;" in printed


@pytest.mark.slow
def test_python_has_the_mark_only_if_the_views_are_asked_for(monkeypatch) -> None:
    harmless(monkeypatch)
    quick = poqi.check(3, 1, "agreement", samples=1, views=1, engine="views")
    assert (quick.verdicts, quick.premises_only_tested) == ({"agreement": "holds"}, ("agreement",))
    assert all(MARK in text for text in (repr(quick), str(quick), quick.descriptions["agreement"]))
    confirmed = poqi.check(3, 1, "agreement", samples=1, views=1)
    assert confirmed.holds
    assert (confirmed.premises_only_tested, "only tested" in str(confirmed)) == ((), False)


@pytest.mark.slow
def test_a_table_of_sizes_has_the_mark_in_its_rows(monkeypatch, capsys) -> None:
    harmless(monkeypatch)
    options = "-n 3-4 -f 1 --samples 1 --views 1 --network asynchronous --engine views --workers 1"
    main(["check", *options.split(), "--property", "agreement,validity"])
    lines = capsys.readouterr().out.splitlines()
    assert sum(line.endswith("(premises only tested: agreement)") for line in lines) == 2
    assert any(line.endswith("--engine reduced") for line in lines)
    assert MARK.strip("()") in lines[-1]


@pytest.mark.slow
def test_compare_has_the_mark_in_its_table_and_its_last_line(tmp_path: Path) -> None:
    copy_with(tmp_path, "protocols/published.py", ("def rewarded", "reward + EARNED", "1 + reward"))
    unchanged = shutil.copytree(CORE, tmp_path / "old" / CORE.name)
    words = "poqi", "compare", *SMALL.split(), "--unchanged", str(unchanged), "--workers", "1"
    words += "--network", "asynchronous", "--engine", "views"
    lines = run_with(tmp_path, *words).out.splitlines()
    assert " ".join(" ".join(lines[:-1]).split()).partition("unchanged yours")[2].count(MARK) == 1
    assert sum("--engine reduced" in line for line in lines) == 1
    assert MARK.strip("()") in lines[-1]
    compared = json.loads(run_with(tmp_path, *words, "--json").out)
    sides = (compared[side]["agreement"] for side in ("unchanged", "yours"))
    assert [side.get("premises_only_tested") for side in sides] == [None, True]


NAMED = replace(PAPER, name_sample="yes")


@pytest.mark.parametrize(
    ("options", "sent"),
    [
        ({"case": "?AAB"}, "labels A to C, views 0 to 3{} and no sample number"),
        (
            {"samples": 2, "views": 1, "readings": NAMED},
            "labels A to one past the highest honest one, views 0 to 1{} and samples 0 to 1",
        ),
        ({"adversary_labels": 1, "views": 1}, "label A, view 0{} and no sample number"),
        ({"adversary_labels": 300}, "labels 0 to 299, views 0 to 3{} and no sample number"),
        (
            {"case": "?AAA", "readings": NAMED, "network": "rounds", "abstract": ("sample",)},
            "labels A to B, any view and any sample",
        ),
    ],
)
@pytest.mark.slow
def test_the_scope_names_the_list(options, sent, monkeypatch) -> None:
    assert "arbitrary messages" in describe_faults(Scope("paper", asked(**options)))
    harmless(monkeypatch)
    _, lies = describe_faults(Scope("paper", asked(**options))).split("; ", 1)
    assert sent.format(" (and proposals for each liar's next view)") in lies
    assert "in any node's name or nobody's, in or out of turn" in lies
    assert lies.endswith(LEFT_OUT)


@pytest.mark.parametrize("fault", [NONE, SILENCE], ids=["none", "silence"])
def test_without_liars_the_scope_names_what_is_left_out(fault, monkeypatch) -> None:
    with_safeguards(monkeypatch, are_rules_edited=True)
    described = describe_faults(Scope("paper", asked(fault=fault)))
    assert (described.endswith(f"; {LEFT_OUT}"), "liars" in described) == (True, False)


@pytest.mark.slow
def test_the_scope_of_the_search_by_views_has_its_shorter_list(monkeypatch) -> None:
    harmless(monkeypatch)
    described = describe_faults(Scope("paper", asked(engine="views")))
    assert ("in their own name and turn" in described, "next view" in described) == (True, False)
