"""No ``holds`` rests on a field of a message that the rules read, and liars do not exhaust."""

import json
from pathlib import Path
from random import Random

import pytest

import poqi
from poqi_checker.budget import Limits
from poqi_checker.field_watch import watching_fields
from poqi_checker.poqi_protocol.adversary.simulation import random_run
from poqi_checker.poqi_protocol.assumptions.node_steps import list_node_steps
from poqi_checker.poqi_protocol.assumptions.open_fields import list_open_fields
from poqi_checker.poqi_protocol.results.cache import notice_edits
from poqi_checker.poqi_protocol.search_by_views.named_fields import find_named_field
from poqi_checker.poqi_protocol.search_by_views.premises import broken_premise
from poqi_checker.verdict import Verdict
from poqi_core.config import Config
from poqi_core.protocols import published
from poqi_core.readings import HARDENED, PAPER, SYNCHRONOUS
from poqi_core.runs.faults_and_networks import CRASH, SILENCE
from poqi_core.step import step
from tests.changed_cores import answered, copy_with, edit_file, run_with
from tests.checker.edits.test_added_messages import SAMPLE, TYPES, run_script
from tests.checker.helpers.edited_functions import edit
from tests.checker.helpers.partial_answers import asked
from tests.checker.helpers.published_readings import random_published_readings
from tests.checker.helpers.read_field_trials import IN_VIEWS, decide_if, search
from tests.checker.helpers.safeguards import obstacle_to_views
from tests.checker.helpers.unsafe_edits import before_counting
from tests.checker.reductions import test_any_sample
from tests.soaking import seed_range

pytestmark = pytest.mark.slow  # Searches edited rules.

CONFIG = Config(4, 1, PAPER, 2)


def test_the_shipped_rules_read_no_open_field() -> None:
    drawn = [random_published_readings(Random(seed)) for seed in seed_range(ci=4, soak=100)]
    assert [*list_open_fields(CONFIG)] == [
        *(f"{form}.reward" for form in ("PrePrepare", "ViewChange", "Prepare")),
        *("Commit.label", "Commit.reward"),
    ]
    for readings in PAPER, HARDENED, SYNCHRONOUS, *drawn:
        question = asked(readings=readings, samples=2, network="rounds")
        fields = list_open_fields(question.config).values()
        with watching_fields(field.watched() for field in fields):
            for one in list_node_steps(question.config) if fields else ():
                for probe in one.probes:
                    step(question.config, one.after, probe)
            assert any(random_run(question, 0, number).decided for number in range(30))


@pytest.mark.parametrize("name", IN_VIEWS)
def test_a_quoted_reward_that_is_read_leaves_no_holds(name: str, monkeypatch) -> None:
    decide_if(monkeypatch, "message.reward == 7")
    result = search(name)
    assert (result.verdict, result.vacuous) == (Verdict.UNDETERMINED, False)
    file = published.on_commit.__code__.co_filename
    assert f"(Commit.reward in {file}, line 4); use the node's own table" in result.reason


@pytest.mark.parametrize("name", [name for name in IN_VIEWS if name not in ("ordered", "plain")])
def test_a_printed_message_keeps_the_verdict(name: str, monkeypatch) -> None:
    shipped = search(name)
    before_counting(monkeypatch, "commit", "print(message, f'quotes {message.reward}')")
    assert search(name) == shipped
    assert obstacle_to_views(CONFIG) is None


def test_a_stored_text_gets_its_own_advice(monkeypatch) -> None:
    before_counting(monkeypatch, "commit", "text = str(message)")
    assert "; that line uses a whole message; " in search("plain").reason


@pytest.mark.each_value
@pytest.mark.parametrize("name", IN_VIEWS)
@pytest.mark.parametrize("condition", ["message.reward > 7", "message.label == 2"])
def test_liars_vary_what_is_read(name: str, condition: str, monkeypatch) -> None:
    decide_if(monkeypatch, f"{condition} and message.final == 0")
    assert search(name).verdict is Verdict.VIOLATED


@pytest.mark.parametrize(
    "condition",
    ["message.label < 0", "not isinstance(message.reward, Fraction)", "node.reward + 1 < 0"],
)
def test_an_exhausted_or_unread_field_keeps_the_verdict(condition: str, monkeypatch) -> None:
    shipped = search("plain")
    decide_if(monkeypatch, condition)
    assert (search("plain"), search("plain").states) == (shipped, shipped.states)
    assert shipped.verdict is Verdict.HOLDS


def test_a_relayed_quote_counts_where_it_is_read(monkeypatch) -> None:
    before_counting(monkeypatch, "prepare", "if sender != message.primary:\n    message.reward")
    found = search("plain", nodes=4, predictions=((None, 0, 0, 0),))
    assert "(Prepare.reward in " in found.reason


@pytest.mark.parametrize("fault", [SILENCE, CRASH], ids=["silence", "crash"])
def test_without_lies_a_quote_may_be_read(fault, monkeypatch) -> None:
    decide_if(monkeypatch, "message.reward == 7")
    options = {"nodes": 4, "predictions": ((0, 0, 0, None),), "fault": fault}
    assert search("plain", **options).verdict is Verdict.HOLDS
    assert search("abstract", **options).verdict is Verdict.HOLDS


def test_an_abstraction_keeps_the_honest_quotes_that_are_read(monkeypatch) -> None:
    """With the quote 0 in place of the true one, nobody would decide another label."""
    decide = "if message.reward:\n    return _decide(node, node.id)"
    before_counting(monkeypatch, "commit", decide)
    options = {"nodes": 4, "predictions": ((0, 0, 0, None),), "fault": SILENCE}
    assert search("abstract", **options).verdict is Verdict.VIOLATED


def test_the_induction_over_samples_is_watched_too(monkeypatch) -> None:
    test_any_sample.clock.__wrapped__(monkeypatch)
    options = {"readings": test_any_sample.READINGS, "abstract": test_any_sample.FIELDS}
    options |= {"nodes": 4, "predictions": ((0, 0, 0, None),), "views": None, "adversary_labels": 1}
    assert search("plain", **options).verdict is Verdict.HOLDS
    before_counting(
        monkeypatch, "commit", "if node.config.is_last(node.state.sample):\n    message.reward"
    )
    assert "(Commit.reward in " in search("plain", **options).reason


def test_workers_and_saved_cases_give_no_holds_either(monkeypatch, tmp_path: Path) -> None:
    # Only the cases with another liar than the first read it, and workers search these.
    decide_if(monkeypatch, "message.node == 2 and node.state.log.objected and message.reward == 7")
    options = {"network": "rounds", "engine": "plain", "views": 1, "workers": 2, "save": tmp_path}
    for _ in range(2):
        result = poqi.check(3, 1, "agreement", samples=1, **options)
        assert result.verdicts["agreement"] == "undetermined"
        assert "Commit.reward" in str(result)


def test_no_run_is_called_shortest_if_a_lie_is_missing(monkeypatch) -> None:
    decide_if(monkeypatch, "message.reward > 7")
    result = search("reduced", Limits(shrinks=False), predictions=None, engine="plain")
    assert (result.verdict, result.shortest) == (Verdict.VIOLATED, False)


@pytest.mark.parametrize(
    ("read", "field"),
    [
        ("message.reward", "Commit.reward"),
        ("message.label", "Commit.label"),
        ("node.label + isinstance(message.reward, int)", None),
    ],
)
def test_the_search_by_views_notices_a_read_in_a_rare_state(read, field, monkeypatch) -> None:
    before_counting(monkeypatch, "commit", f"if node.state.view == 99 and {read}:\n    return None")
    notice_edits()
    place = f"{field} in {published.on_commit.__code__.co_filename}, line 17"
    assert obstacle_to_views(CONFIG) == (field and f"with these rules, a node reads {place}")


def test_the_search_by_views_watches_ignored_lies_in_later_views(monkeypatch) -> None:
    old = "    obeys = "
    new = "    if state.sample and type(message) is ViewChange and not message.objection:\n"
    new += "        getattr(message, 'reward')\n"
    edit(monkeypatch, published, "_reason_to_ignore", old, new + old)
    notice_edits()
    assert find_named_field(CONFIG) is None
    assert broken_premise(CONFIG).startswith("a node reads ViewChange.reward in ")


def test_another_order_of_a_sum_keeps_the_search_by_views(monkeypatch) -> None:
    edit(monkeypatch, published, "rewarded", "reward + EARNED", "EARNED + reward")
    notice_edits()
    assert obstacle_to_views(CONFIG) is None


# Added fields

IMPORTS = """\
import enum
from typing import Literal


class Mood(enum.Enum):
    CALM = "calm"
    GRIM = "grim"


class Rights(enum.Flag):
    READ = 1
    WRITE = 2


UNNAMED = -1
"""

FIELDS = """\
    urgent: bool = False
    phase: Literal[1, 2, 3] = 1
    mood: Mood | None = None
    since: int | None = None
    rights: Rights = Rights.READ
    proof: "tuple[Commit, ...]" = ()
"""

UNLISTED = "({} in its line); make it a bool, a Literal or an Enum"

TRIALS = [
    ("plain", "False", "holds"),
    ("plain", "message.urgent is None or message.phase == 4", "holds"),
    *((name, "message.urgent", "violated") for name in IN_VIEWS),
    ("plain", "message.urgent and message.phase == 3 and message.mood is not None", "violated"),
    ("plain", "message.mood is not None and message.mood.name == 'GRIM'", "violated"),
    ("plain", "message.since is not None", UNLISTED.format("Commit.since")),
    ("plain", "isinstance(message.since, int)", UNLISTED.format("Commit.since")),
    ("plain", "message.rights.value == 3", UNLISTED.format("Commit.rights")),
    ("ordered", "message.urgent and len(message.proof) > 2", UNLISTED.format("Commit.proof")),
    ("hardened", "False", "holds"),
    ("hardened", "isinstance(message, DecisionProof) and message.phase == 3", "violated"),
    ("hardened", "getattr(message, 'since', None) == 1", UNLISTED.format("DecisionProof.since")),
    (
        "hardened",
        "getattr(message, 'heavy', False)",
        "(SignedPrediction.heavy in its line); put the field",
    ),
    ("evidence", "getattr(message, 'since', None) == 1", UNLISTED.format("DecisionProof.since")),
    ("synchronous", "message.mood is not None", "violated"),
    ("synchronous", "message.since == 1", UNLISTED.format("Relay.since")),
]


def add_fields(folder: Path) -> None:
    copy_with(
        folder,
        TYPES,
        ("", "UNNAMED = -1\n", IMPORTS),
        ("class Commit", SAMPLE, SAMPLE + FIELDS),
        ("class Relay", "signers: int\n", "signers: int\n" + FIELDS),
        ("class DecisionProof", "signers: int\n", "signers: int\n" + FIELDS),
    )


def try_conditions(folder: Path, trials) -> None:
    program = "from tests.checker.helpers.read_field_trials import main; main()"
    found = json.loads(run_script(folder, program, json.dumps([one[:2] for one in trials])))
    assert [
        (*one, said) for one, said in zip(trials, found, strict=True) if one[2] not in said
    ] == []


def test_liars_try_each_listed_value_and_any_other_field_is_named(tmp_path: Path) -> None:
    add_fields(tmp_path)
    try_conditions(tmp_path, [trial for trial in TRIALS if "heavy" not in trial[1]])


def test_a_value_that_its_type_does_not_list_is_named(tmp_path: Path) -> None:
    """Python does not check a type, so its author may have forgotten to extend it."""
    add_fields(tmp_path)
    sent = "node.reward, _named_sample(node)"
    edit_file(tmp_path, "protocols/published.py", ("def _commit(", sent, f"{sent}, phase=4"))
    trial = "unanimous", "message.phase == 5", "(Commit.phase in its line); add it to the type"
    try_conditions(tmp_path, [trial])


@pytest.mark.parametrize("is_signed", [False, True])
def test_a_field_of_a_quoted_statement_is_named(is_signed: bool, tmp_path: Path) -> None:
    field = "    heavy: bool = False\n"
    if is_signed:  # No rule reads it, but liars could not quote these prepares.
        copy_with(tmp_path, TYPES, ("class EvidencePrepare", "Evidence\n", f"Evidence\n{field}"))
        sent = "EvidencePrepare(state.node, state.sample, log.ballot, evidence"
        edit_file(tmp_path, "protocols/hardened.py", ("def _prepare(", sent, f"{sent}, True"))
        try_conditions(
            tmp_path, [("hardened", "False", "(EvidencePrepare.heavy in its line); put the field")]
        )
    else:
        copy_with(tmp_path, TYPES, ("class SignedPrediction", "Batch\n", f"Batch\n{field}"))
        try_conditions(tmp_path, [trial for trial in TRIALS if "heavy" in trial[1]])


def test_the_command_finds_an_attack_by_a_literal_and_replays_it(tmp_path: Path) -> None:
    field = "    phase: Literal['usual', 'forced']\n"
    forced = (
        "    if message.phase == 'forced':\n"
        "        node.applies(Clause.AGREE)\n"
        "        return _decide(node, message.label)\n"
    )
    imports = "from typing import", "from typing import Literal,"
    copy_with(
        tmp_path, TYPES, ("", *imports), ("class PrePrepare", "    sample", f"{field}    sample")
    )
    edit_file(
        tmp_path,
        "protocols/published.py",
        ("def propose_if_primary", "node.reward, ", "node.reward, 'usual', "),
        (
            "def on_preprepare",
            "    agrees =",
            f"{forced}    agrees =",
        ),
    )
    trace = str(tmp_path / "out.itf.json")
    found = answered(
        tmp_path,
        f"-n 4 -f 1 --samples 1 --network asynchronous --property agreement --trace {trace}",
    )
    assert found["verdict"] == "violated"
    assert "forced" in Path(trace).read_text()
    assert "agreement is violated" in run_with(tmp_path, "poqi", "trace", "replay", trace).out


def test_a_message_that_liars_do_not_know_leaves_no_holds(tmp_path: Path) -> None:
    echo = "@dataclass(frozen=True, slots=True)\nclass Echo:\n    node: int\n\n\nEvidence: "
    copy_with(tmp_path, TYPES, ("class Relay", "Evidence: ", echo))
    program = (
        "from poqi_checker.poqi_protocol.assumptions.omitted_lies import find_omitted_lie\n"
        "from poqi_checker.instance import Instance\n"
        "from poqi_core import Config, PROFILES\n"
        "config = Config(3, 1, PROFILES['synchronous'], 1)\n"
        "print(find_omitted_lie(Instance(config, ((0, 0, None),), 1)))"
    )
    assert run_script(tmp_path, program) == "None\n"
    accepted = ("", "    Commit,\n", "    Commit,\n    Echo,\n"), ("", "(Relay,)", "(Relay, Echo)")
    edit_file(tmp_path, "node/message_validity.py", *accepted)
    assert "accept the message Echo, but liars send none" in run_script(tmp_path, program)


def test_an_event_that_no_search_knows_leaves_no_holds(tmp_path: Path) -> None:
    tick = "", "Event: TypeAlias =", "class Tick: ...\n\n\nEvent: TypeAlias = Tick |"
    copy_with(tmp_path, "messages/events.py", tick)
    question = "-n 3 -f 0 --network rounds --predictions AAA --views 1 --engine plain"
    (result,) = answered(tmp_path, f"{question} --property agreement")["results"]
    assert (result["verdict"], "event Tick" in result["reason"]) == ("undetermined", True)


@pytest.mark.each_value
@pytest.mark.parametrize("engine", ["auto", "plain", "reduced"])
@pytest.mark.parametrize("is_read", [False, True])
def test_an_added_field_of_an_event_matters_once_it_is_read(is_read, engine, tmp_path) -> None:
    late = "class Sample", "| Batch\n", "| Batch\n    late: bool = False\n"
    arrived = "class Received", ": Message\n", ": Message\n    arrived: float = 0.0\n"
    copy_with(tmp_path, "messages/events.py", late, arrived)
    if is_read:
        read = "def _take_sample", "if isinstance(", "if event.late or isinstance("
        edit_file(tmp_path, "protocols/published.py", read)
    question = (
        f"-n 3 -f 1 --network asynchronous --fault none --samples 1 --views 1 --engine {engine} "
        "--property agreement"
    )
    (result,) = answered(tmp_path, question)["results"]
    assert result["verdict"] == ("undetermined" if is_read else "holds")
    assert ("an event, to which" in str(result) and "Sample.late in pub" in str(result)) == is_read


DECLARED = """\
    prepared: Label | None = None
    quoted: "Optional[Label]" = None
    backed: Label = 0
    number: int | None = None
    marked: bool = field(default=False, compare=False)
"""

UNCOMPARED = "({} in its line); let the data class compare it"


def test_what_is_declared_decides_what_liars_try(tmp_path: Path) -> None:
    imports = "", "from typing import", "from typing import Optional,"
    copy_with(tmp_path, TYPES, imports, ("class Commit", SAMPLE, SAMPLE + DECLARED))
    trials = [
        ("plain", "False", "holds"),
        *((name, "message.prepared == 2", "violated") for name in IN_VIEWS),
        ("plain", "message.quoted == 1 and message.prepared is None", "violated"),
        ("plain", "message.backed == -1", "violated"),
        ("plain", "is_well_formed(message.prepared)", "violated"),
        ("plain", "message.prepared == 3 or message.backed is None", "holds"),
        ("plain", "message.number == 2", UNLISTED.format("Commit.number")),
        # The key tells apart what == leaves out.
        *((name, "message.marked", "violated") for name in IN_VIEWS),
        ("unanimous", "message.marked is None", UNCOMPARED.format("Commit.marked")),
    ]
    try_conditions(tmp_path, trials)


def test_to_ask_for_a_class_reads_a_field_that_can_have_several(tmp_path: Path) -> None:
    declared = {"proof": "object = None", "sloppy": "Prepare = None", "votes": "tuple = ()"}
    declared |= {"anything": "object = 0", "name": "str = ''"}
    added = "".join(f"    {name}: {rest}\n" for name, rest in declared.items())
    copy_with(tmp_path, TYPES, ("class Commit", SAMPLE, SAMPLE + added))
    expected = {name: UNLISTED.format(f"Commit.{name}") for name in declared} | {"name": "holds"}
    tests = "isinstance(message.{}, Tally)", "type(message.{}) is Prepare"
    trials = [("plain", test.format(name), expected[name]) for name in declared for test in tests]
    try_conditions(tmp_path, trials)


def test_a_label_field_that_holds_something_else_is_named(tmp_path: Path) -> None:
    copy_with(tmp_path, TYPES, ("class Commit", SAMPLE, f"{SAMPLE}    backed: Label = 0\n"))
    sent = "node.reward, _named_sample(node)"
    edit_file(tmp_path, "protocols/published.py", ("def _commit(", sent, f"{sent}, backed=None"))
    trial = "unanimous", "message.backed == 7", "(Commit.backed in its line); add it to the type"
    try_conditions(tmp_path, [trial])


@pytest.mark.parametrize(
    ("options", "read", "verdict"),
    [
        ("slots=True", "False", "holds"),
        ("slots=True", "node.log.note.is_set", "undetermined"),
        ("", "False", "undetermined"),
    ],
)
def test_a_field_that_equality_leaves_out_of_a_state(options, read, verdict, tmp_path) -> None:
    """Nobody lies here, but the search would take two different states for one."""
    note = f"@dataclass(frozen=True, {options})\nclass Note:\n"
    note += "    is_set: bool = field(default=False, compare=False)\n\n\nclass ViewLog("
    copy_with(
        tmp_path,
        "node/state.py",
        ("", "from fractions", "from dataclasses import dataclass, field\nfrom fractions"),
        ("", "class ViewLog(", note),
        ("class ViewLog", "\n\nclass Conflict(", "    note: Note = Note()\n\n\nclass Conflict("),
    )
    guard = "def on_commit", "    if message.node", f"    if {read} or message.node"
    edit_file(tmp_path, "protocols/published.py", guard)
    question = "-n 3 -f 0 --network rounds --predictions AAA --views 1 --property agreement"
    (result,) = answered(tmp_path, f"{question} --reading quorum=majority")["results"]
    assert (result["verdict"], "Note.is_set" in str(result)) == (verdict, verdict != "holds")
