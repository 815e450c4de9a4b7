"""If edited rules accept an abstention or ``None`` in place of a label, liars send it."""

import json
import re
from fractions import Fraction
from pathlib import Path
from random import Random

import pytest

import poqi
from poqi_checker.poqi_protocol.adversary.byzantine import byzantine_messages
from poqi_checker.poqi_protocol.adversary.inputs import Inputs
from poqi_checker.poqi_protocol.adversary.views import ViewAdversary
from poqi_checker.poqi_protocol.assumptions.non_labels import list_sent_non_labels
from poqi_checker.poqi_protocol.results.cache import notice_edits
from poqi_checker.safeguards import Safeguards
from poqi_checker.verdict import Verdict
from poqi_core import Config
from poqi_core.history import Record
from poqi_core.messages import message_limits
from poqi_core.messages.events import Sample
from poqi_core.messages.message_types import Commit, ViewChange, author
from poqi_core.node import message_validity
from poqi_core.node.state import initial
from poqi_core.node.step_outputs import Send
from poqi_core.protocols import published
from poqi_core.runs.possible_events import ExecutedStep
from poqi_core.runs.run import Delivery
from tests.changed_cores import copy_with, edit_file, run_with
from tests.checker.helpers.edited_functions import edit
from tests.checker.helpers.partial_answers import asked
from tests.checker.helpers.read_field_trials import IN_VIEWS, decide_if, search
from tests.checker.helpers.safeguards import obstacle_to_views
from tests.checker.helpers.unsafe_edits import harmless

pytestmark = pytest.mark.slow  # Searches edited rules.

CONFIG = Config(4, 1, samples=1)
REFUSED = "these rules accept an abstention or None in place of a label"


def accept(monkeypatch, condition: str) -> None:
    """Let the validation pass a commit under ``condition``, which may ask the node's ``state``."""
    test = f"    if isinstance(message, Commit) and {condition}:\n"
    if "state" in condition:
        old = "    return None if _is_within"
        new = f"{test}        return None\n{old}"
        edit(monkeypatch, message_validity, "reason_to_ignore", old, new)
    else:
        old = "    if isinstance(message, LabelMessage)"
        new = f"{test}        return True\n{old}"
        edit(monkeypatch, message_validity, "_is_within_limits", old, new)


def list_lies() -> list:
    return [*byzantine_messages(*asked(case="?AAB", views=1).instances())]


def test_the_shipped_validation_refuses_them(monkeypatch) -> None:
    assert list_sent_non_labels(CONFIG, Safeguards(are_rules_edited=True)) == []
    shipped = list_lies()
    harmless(monkeypatch)
    assert [lie for lie in list_lies() if author(lie.received.message) < CONFIG.nodes] == shipped


@pytest.mark.each_value
@pytest.mark.parametrize("name", IN_VIEWS)
@pytest.mark.parametrize(
    "condition",
    [
        "message.final is None",
        "message.final == -1",
        "state.log.heard and message.final is None",
    ],
)
def test_each_search_of_all_nodes_sends_what_is_accepted(name, condition, monkeypatch) -> None:
    accept(monkeypatch, condition)
    decide_if(monkeypatch, "message.final in (None, -1)")
    old = "    reason = _reason_to_ignore"
    early = "    if node.label is None:\n        return Reason.EARLY\n"
    edit(monkeypatch, published, "on_message", old, early + old)
    assert search(name).verdict is Verdict.VIOLATED
    assert obstacle_to_views(CONFIG) == REFUSED


def test_a_lie_may_need_two_of_them(monkeypatch) -> None:
    accept(monkeypatch, "message.final is None and message.label == -1")
    sent = [lie.received.message for lie in list_lies()]
    assert {(one.label, one.final) for one in sent if getattr(one, "final", 0) is None} == {
        (-1, None)
    }


def test_the_shipped_rules_are_spared_the_question(monkeypatch) -> None:
    accept(monkeypatch, "message.final is None")
    assert list_sent_non_labels(CONFIG, Safeguards(are_rules_edited=True)) == [-1, None]
    assert list_sent_non_labels(CONFIG, Safeguards()) == []


def test_planned_liars_repeat_only_the_commits_that_are_within_their_labels() -> None:
    (case,) = asked(case="?AAB", views=1).instances()
    for seed in range(10):
        random = Random(seed)
        liars = ViewAdversary(case, Inputs(case, random, has_batches=False), random)
        liars.relent({})
        state = initial(case.config, 1)
        for final in None, case.labels:
            sent = Send((2,), Commit(1, 0, final, 0, Fraction(1)))
            liars.observe(ExecutedStep(Delivery(1, Sample(0, 0)), state, state, (sent,), Record()))
        told = [lie.message for lie in liars.lies(state)]
        assert {one.final for one in told if isinstance(one, Commit)} <= {*range(case.labels)}
        assert any(isinstance(one, ViewChange) for one in told)


def test_a_validation_that_raises_does_not_accept(monkeypatch) -> None:
    edit(monkeypatch, message_limits, "is_well_formed", "type(label) is not int or ", "")
    assert list_sent_non_labels(CONFIG, Safeguards.of(CONFIG)) == []


def test_another_edit_of_the_validation_keeps_the_search_by_views(monkeypatch) -> None:
    accept(monkeypatch, "state.view < 0")
    notice_edits()
    assert obstacle_to_views(CONFIG) is None


def test_the_scope_names_only_what_is_sent(monkeypatch) -> None:
    edit(monkeypatch, message_limits, "is_well_formed", "not 0 <=", "not ABSTAINS <=")
    result = poqi.check(3, 1, "agreement", network="rounds", predictions="?AA", views=1)
    assert "with labels A to B, abstentions, view 0 (" in result.scope


def test_a_rule_that_cannot_handle_them_is_the_users_error(monkeypatch) -> None:
    accept(monkeypatch, "message.final is None")  # The tallies cannot be sorted then.
    result = poqi.check(4, 1, "agreement", network="rounds", predictions="AAA?", views=1, workers=1)
    assert result.verdicts["agreement"] == "undetermined"
    assert re.search(r"(?s)final=None.*wherever\syour\svalidation", str(result))


NIL = """\
    if message.final is None:
        if is_in_mask(log.nils, message.node):
            return Reason.DUPLICATE
        node.applies(Clause.COMMIT_LOG)
        node.log = log._replace(nils=log.nils | 1 << message.node)
        return _reject_if_outvoted(node)
"""


def test_a_run_with_nil_votes_is_found_told_and_drawn(tmp_path: Path) -> None:
    """A node that objects also commits None, and by a slip both count against the primary."""
    is_nil = "return isinstance(message, Commit) and message.final is None or all("
    copy_with(tmp_path, "node/message_validity.py", ("def _is_within", "return all(", is_nil))
    declared = "class Commit", "final: Prediction", "final: Prediction | None"
    edit_file(tmp_path, "messages/message_types.py", declared)
    nils = "class ViewLog", "\n\nclass Conflict(", "    nils: int = 0\n\n\nclass Conflict("
    edit_file(tmp_path, "node/state.py", nils)
    objects, label = "    node.log = node.log._replace(objected=True)\n", "    final_label = "
    vote = "    node.send(Commit(node.id, node.label, None, view - 1, node.reward, sample))\n"
    edit_file(
        tmp_path,
        "protocols/published.py",
        ("def _vote_against", objects, objects + vote),
        ("def _reject_if", "bit_count()", "bit_count() + node.log.nils.bit_count()"),
        ("def on_commit", label, NIL + label),
    )
    delayed = "--predictions ?AAB --network asynchronous --engine reduced"
    for options in "--predictions AAA? --network rounds", delayed:
        question = f"-n 4 -f 1 --views 1 --property view-consistency {options} --workers 1"
        ended = run_with(tmp_path, "poqi", "check", *question.split(), "--trace", "out.json")
        assert ended.status == 1, ended.err
        shown = run_with(tmp_path, "poqi", "show", "--json", "out.json")
        assert json.loads(shown.out)
    question = question.replace(options, "--predictions AAA? --network rounds")
    ended = run_with(tmp_path, "poqi", "check", *question.split(), "--trace", "out.json")
    assert "None" in ended.out
    assert run_with(tmp_path, "poqi", "show", "--svg", "out.svg", "out.json").status == 0
