"""``poqi certify`` is true of the sequence of samples, and its claims of damage have witnesses."""

import json
import re
import shlex
from io import BytesIO
from pathlib import Path

import numpy as np
import pytest

import poqi
import poqi_traces
from poqi.certifying import searched_attacks, witness
from poqi.main import main
from poqi_checker.instance import QuestionError
from poqi_core.messages.events import Received, Sample
from poqi_core.messages.message_types import Prepare
from poqi_core.node.step_outputs import Send
from tests.soaking import in_soak, scaled
from tests.traces.helpers.served_explorer import exploring

SPLIT_THEN_UNANIMOUS = "ann,bob,eve,joe,label\ncat,dog,cat,cat,cat\ndog,dog,dog,dog,dog\n"


def certify(table: str, folder: Path, capsys, *options: str) -> tuple[int, str]:
    (folder / "votes.csv").write_text(table)
    status = main(["certify", "-f", "1", "--outputs", str(folder / "votes.csv"), *options])
    return status, capsys.readouterr().out


def paper(table: str, folder: Path, capsys, *options: str) -> dict:
    _, printed = certify(table, folder, capsys, "--profile", "paper", "--json", *options)
    return json.loads(printed)["methods"][0]


@pytest.mark.slow  # Computes certificates.
def test_a_sample_after_a_split_is_broken_by_the_command_that_ends_the_report(
    tmp_path: Path, capsys, monkeypatch
) -> None:
    monkeypatch.chdir(tmp_path)
    row = paper(SPLIT_THEN_UNANIMOUS, tmp_path, capsys, "--faulty-nodes", "eve")
    assert row["every_placement"]["certified"] == 0
    assert row["if_named"]["every_placement"]["certified"] == row["known_to_break"] == 0.5
    _, report = certify(SPLIT_THEN_UNANIMOUS, tmp_path, capsys, "--profile=paper")
    assert main(shlex.split(report.splitlines()[-1])[1:]) == 1
    assert "predict dog, and bob decides cat" in " ".join(capsys.readouterr().out.split())
    assert main(["trace", "replay", "out.itf.json"]) == 0
    assert "node 1 (bob) decided cat for sample" in capsys.readouterr().out
    assert main(["show", "--svg", "slide.svg", "--html", "page.html", "out.itf.json"]) == 0
    assert all("bob" in Path(name).read_text("utf-8") for name in ("slide.svg", "page.html"))


@pytest.mark.slow  # Replays runs.
@pytest.mark.parametrize("profile", ["paper", "hardened"])
def test_the_explorer_continues_a_witness(profile: str, tmp_path: Path) -> None:
    votes = [[0, 1], [0, 1], [0, 1], [2, 1]]
    scores = {f"net{node}": 0.1 + 0.7 * np.eye(3)[own] for node, own in enumerate(votes)}
    poqi.witness(scores, [0, 1], sample=0, profile=profile).save(tmp_path / "run.json")
    recorded = poqi_traces.read(tmp_path / "run.json")
    with exploring(str(tmp_path / "run.json")) as explorer:
        assert "net3" in explorer.page(str(recorded.steps))
        saved = poqi_traces.read_stream(BytesIO(explorer.file(str(recorded.steps)).encode()), "")
    assert (saved.run, saved.breach) == (recorded.run, recorded.breach)


@pytest.mark.slow  # Computes certificates.
@pytest.mark.parametrize(
    ("rows", "certified"),
    [
        ("a,a,a,a,a b,b,b,b,b a,b,a,a,a b,b,b,b,b", 2 / 4),
        ("a,a,a,a,a a,b,a,a, b,b,b,b,b", 1 / 2),  # The split is on a sample without true label.
        ("a,a,a,a,a b,b,b,b,a b,b,b,b,b", 2 / 3),  # Nodes that are wrong together stay in step.
    ],
)
def test_paper_is_certified_until_the_nodes_can_be_out_of_step(
    rows: str, certified: float, tmp_path: Path, capsys
) -> None:
    table = "\n".join(["m0,m1,m2,m3,label", *rows.split()])
    assert paper(table, tmp_path, capsys)["every_placement"]["certified"] == certified


@pytest.mark.slow  # Computes certificates.
@pytest.mark.parametrize(
    ("nodes", "faults", "classes"),
    [
        (4, 1, 3),
        (4, 1, 30),
        *in_soak((7, 2, 30), (7, 1, 2)),
    ],
)
def test_witnesses_run_on_the_real_scores_and_stay_within_the_figures(
    nodes: int, faults: int, classes: int, tmp_path: Path, monkeypatch
) -> None:
    monkeypatch.setattr(searched_attacks, "MOST_NODES", scaled(ci=0, soak=5))  # It takes seconds.
    random = np.random.default_rng(0)
    truth = random.integers(classes, size=6)
    wrong = (truth + random.integers(1, min(classes, 3), (nodes, 6))) % classes
    votes = np.where(random.random((nodes, 6)) < [0.3, 0, 0.5, 0, 0.3, 0], wrong, truth)
    scores = 0.6 * np.eye(classes)[votes] + 0.4 * random.dirichlet([1] * classes, (nodes, 6))
    answers, shown = {f"net{node}": own for node, own in enumerate(scores)}, 0
    for profile in "paper", "hardened":
        figures = poqi.certify(answers, truth, faults, profile=profile)
        for sample in range(6):
            found = poqi.witness(answers, truth, faults, sample=sample, profile=profile)
            assert (found.verdict == "holds") == (not figures.breakable[sample])
            if profile == "paper" and figures.known_to_break[sample]:
                assert found.verdict == "violated"
            if found.verdict == "violated":
                shown += 1
                found.save(tmp_path / "run.json")
                trace = poqi_traces.read(tmp_path / "run.json")
                poqi_traces.replay(trace)
                for node, event, _ in trace.run.deliveries:
                    if isinstance(event, Sample):
                        real = scores[node, int(trace.run.names.samples[event.index])]
                        assert event.prediction.vector[event.prediction.label] == pytest.approx(
                            real.max()
                        )
    assert shown > 3


@pytest.mark.slow  # Computes certificates.
@pytest.mark.parametrize(
    ("profile", "sample", "damage", "verdict", "violated"),
    [
        ("paper", 0, "breakable", "violated", "true-label"),  # Through a conflict.
        ("paper", 0, "differ", "violated", "agreement"),
        ("paper", 1, "differ", "violated", "agreement"),  # Through the sample before.
        ("paper", 1, "blocked", "violated", "termination"),
        ("paper", 2, "breakable", "undetermined", None),
        ("experiments", 2, "breakable", "violated", "true-label"),  # Nodes obey a lying primary.
        ("experiments", 2, "differ", "violated", "agreement"),
        ("hardened", 1, "blocked", "holds", None),
    ],
)
def test_each_damage_has_its_run_or_is_called_an_upper_bound(
    profile: str, sample: int, damage: str, verdict: str, violated: str | None
) -> None:
    votes = {"ann": [*"abb"], "bob": [*"bbb"], "eve": [*"abb"], "joe": [*"abb"]}
    found = poqi.witness(votes, [*"abb"], sample=sample, damage=damage, profile=profile)
    assert found.verdict == verdict
    assert (found.trace and found.trace.breach and found.trace.breach.property) == violated
    assert ("upper bound" in repr(found)) == (verdict == "undetermined")


@pytest.mark.parametrize(
    "options",
    [
        "--witness 2",
        "--trace out.json",
        "--witness 0 --html a.html",
        "--damage differ",
        "--profile experiments",
    ],
)
def test_a_witness_needs_a_sample_that_exists(options: str, tmp_path: Path, capsys) -> None:
    assert certify(SPLIT_THEN_UNANIMOUS, tmp_path, capsys, *options.split()) == (2, "")


def labels_for(sample: str, trace: poqi_traces.Trace) -> set[int]:
    """Return the labels that honest nodes have for a sample at the end of a trace."""
    place, records = trace.run.names.samples.index(sample), trace.snapshots[-1].records.values()
    return {label for record in records for one, label in record.history if one == place}


def after_a_split(samples: int) -> tuple[dict[str, list[str]], list[str]]:
    """Return the votes of four models that differ only on the first sample, and the true labels."""
    truth = [*"abc" * samples][:samples]
    return {"ann": truth, "bob": ["b", *truth[1:]], "eve": truth, "joe": truth}, truth


@pytest.mark.slow  # Replays runs.
@pytest.mark.parametrize(
    ("sample", "damage", "traced"),
    [
        (3, "breakable", "0 1 2 3 4"),
        (3, "differ", "0 1 2 3 4"),  # The nodes differ on sample 1 already.
        (38, "breakable", "0 38 39"),
    ],
)
def test_a_node_stays_behind_and_the_trace_has_the_damage_on_the_sample_asked_for(
    sample: int, damage: str, traced: str, tmp_path: Path
) -> None:
    votes, truth = after_a_split(40)
    found = poqi.witness(votes, truth, sample=sample, damage=damage, profile="paper")
    assert found.verdict == "violated"
    found.save(tmp_path / "run.json")
    trace = poqi_traces.read(tmp_path / "run.json")
    poqi_traces.replay(trace)
    assert " ".join(trace.run.names.samples).startswith(traced)
    assert ("too long" in found.sentence) == (sample == 38)
    labels = labels_for(str(sample), trace)
    assert labels - {sample % 3}
    assert len(labels) >= 1 + (damage == "differ")


@pytest.mark.slow  # Computes certificates.
def test_one_run_breaks_all_samples_after_a_split_and_none_of_hardened() -> None:
    votes, truth = after_a_split(40)
    paper = poqi.certify(votes, truth, profile="paper")
    assert (paper.quorum, paper.samples_in_step) == (3, 0)
    assert paper.known_to_break.tolist() == [False, *[True] * 39]
    assert poqi.certify(votes, truth).certified[1:].all()


@pytest.mark.slow  # Shrinks runs.
@pytest.mark.parametrize(
    ("rows", "sample", "damage"),
    [
        ("b,a,a,a,a b,b,b,b,b", "1", "breakable"),
        ("b,b,a,a,a,a,a c,c,c,c,c,c,c", "1", "differ"),
        ("a,a,b,b,c,c,a,a b,b,b,b,b,b,b,b", "0", "breakable"),
    ],
)
def test_liars_relay_no_prepare_before_the_primary_has_sent_it(
    rows: str, sample: str, damage: str
) -> None:
    *votes, truth = zip(*(row.split(",") for row in rows.split()), strict=True)
    found = poqi.witness([*map(list, votes)], truth, sample=sample, damage=damage, profile="paper")
    sent_in: dict[Prepare, int] = {}
    for delivery, _, _, outputs, _ in poqi_traces.replay(found.trace):
        sent = [(delivery.node, one.message) for one in outputs if isinstance(one, Send)]
        if isinstance(delivery.event, Received):
            sent.append((delivery.event.sender, delivery.event.message))
        for sender, message in sent:
            if isinstance(message, Prepare) and sender == message.primary:
                sent_in.setdefault(message, delivery.round)
            elif isinstance(message, Prepare) and sender in found.trace.run.faulty:
                assert sent_in[message] < delivery.round
    assert len(labels_for(sample, found.trace)) >= 1 + (damage == "differ")


@pytest.mark.slow  # Computes certificates.
def test_the_report_tells_what_liars_spoil_and_offers_such_a_sample(tmp_path: Path, capsys) -> None:
    rows = (
        "dog,dog,dog,dog,cat",
        "dog,dog,dog,cat,dog",
        "cat,cat,cat,cat,cat",
        "dog,dog,dog,dog,dog",
    )
    table = "\n".join(["ann,bob,eve,joe,label", *rows])
    _, printed = certify(table, tmp_path, capsys, "--profile", "hardened", "--json")
    report = json.loads(printed)
    shares = report["methods"][0]["every_placement"]
    assert (report["wrong_without_liars"], shares["breakable"], shares["spoiled"]) == (
        0.25,
        0.5,
        0.25,
    )
    assert "--witness 1 " in report["witness"]
    text = " ".join(certify(table, tmp_path, capsys, "--profile", "paper")[1].split())
    assert "2f+1 = 3 of 4 nodes. The nodes stay in step for 1 sample. From sample 1 on" in text


@pytest.mark.parametrize(
    ("liar", "deed"), [("ann", "may lie, but no lie is needed"), ("joe", "lies")]
)
def test_a_model_that_sends_its_own_answer_has_not_lied(liar: str, deed: str) -> None:
    votes = {"ann": ["cat"], "bob": ["cat"], "eve": ["cat"], "joe": ["dog"]}
    found = poqi.witness(votes, ["dog"], sample=0, profile="paper", faulty_nodes=liar)
    assert found.sentence.startswith(f"{liar} {deed}. ")
    text = " ".join(poqi_traces.show(found.trace).split())
    assert f"({liar}) is cat: node" in text
    assert "No fault is needed if the real answer of node" in text
    assert "lied" not in text


@pytest.mark.slow  # Shrinks runs.
def test_the_last_sample_is_left_to_a_node_that_goes_ahead() -> None:
    votes, truth = after_a_split(3)
    middle, last = (poqi.witness(votes, truth, sample=at, profile="paper") for at in (1, 2))
    assert "bob decides c" in middle.sentence
    assert "bob decides b" in last.sentence


@pytest.mark.slow  # Shrinks runs.
def test_every_view_of_a_witness_has_its_names(tmp_path: Path, capsys) -> None:
    rows = "1,cat,dog,cat,cat,cat", "0,cat,cat,cat,cat,cat", "7,dog,dog,dog,dog,dog"
    table = "\n".join(["id,ann,bob,eve,joe,truth", *rows])
    file = str(tmp_path / "run.json")
    assert certify(table, tmp_path, capsys, "--witness", "0", "--trace", file)[0] == 1
    trace = poqi_traces.read(Path(file))
    assert main(["trace", "replay", file]) == 0
    assert main(["trace", "replay", file, "--property", "true-label"]) == 0
    with exploring(file) as explorer:
        explored = explorer.page(str(trace.steps - 1)) + explorer.page(str(trace.steps))
    views = {
        "replay": capsys.readouterr().out,
        "text": poqi_traces.show(trace, everything=True),
        "slide": poqi_traces.svg(trace),
        "drawing": poqi_traces.svg(trace, everything=True),
        "page": poqi_traces.html(trace),
        "explorer": explored,
    }
    for name, view in views.items():
        words = " ".join(re.sub(r"<(script|style)>.*?</\1>|<[^>]+>", " ", view, flags=re.S).split())
        assert re.search(r"node 1 (\(bob\) )?decided dog for sample 0,", words), name
        assert not re.findall(r"(?:as|label|commit|prepare|predicts|decided) [AB]\b", words), name
        assert "sample 2" not in words, name
        assert "true-label is violated" not in words, name
        if name not in ("replay", "slide"):
            # These names are numbers too, and must not be replaced a second time.
            assert "node 1 classifies sample 1 as dog" in words, name


@pytest.mark.slow  # Computes certificates.
def test_a_search_finds_the_witness_that_no_plan_has(monkeypatch) -> None:
    votes = [[1, 1, 0], [0, 1, 0], [0, 0, 0], [1, 1, 0]]
    scores = {f"net{node}": 0.1 + 0.8 * np.eye(2)[own] for node, own in enumerate(votes)}
    asked = {"sample": 2, "damage": "differ", "profile": "paper", "faulty_nodes": [3]}
    monkeypatch.setattr(searched_attacks, "MOST_NODES", 4)
    found = poqi.witness(scores, [1, 1, 0], **asked)
    assert labels_for("2", found.trace) == {0, 1}
    events = (step.delivery.event for step in poqi_traces.replay(found.trace))
    assert {max(event.prediction.vector) for event in events if isinstance(event, Sample)} == {0.9}
    monkeypatch.setattr(searched_attacks, "MOST_NODES", 3)
    assert poqi.witness(scores, [1, 1, 0], **asked).verdict == "undetermined"


def attacked(rows: str, sample: int = 0, **options) -> poqi.SampleWitness:
    """Attack ``paper``; a row has a letter for each vote, or ``-`` for none, and the true label."""
    *votes, truth = zip(*rows.split(), strict=True)
    answers = {
        f"m{node}": [None if vote == "-" else vote for vote in own]
        for node, own in enumerate(votes)
    }
    options = {"profile": "paper", "workers": 1, "faulty_nodes": [0], **options}
    return poqi.witness(answers, [*truth], sample=sample, **options)


@pytest.mark.slow_after_first
@pytest.mark.parametrize(
    ("rows", "options", "begin"),
    [
        (
            "aaaab bbbbb",
            {"damage": "blocked"},
            "m0 lies. 3 honest models predict a, and they wait",
        ),
        ("-aaab bbbbb", {}, "m0 lies. "),
        ("baaaaaab", {"faults": 2, "faulty_nodes": [0, 1]}, "m0 and m1 lie. "),
    ],
)
def test_the_sentence_says_who_lies_and_how_the_run_ends(rows, options, begin) -> None:
    assert attacked(rows, **options).sentence.startswith(begin)


@pytest.mark.parametrize(("deciders", "verdict"), [([1], "violated"), ([1, 2, 3], "undetermined")])
def test_a_sample_is_blocked_unless_all_nodes_decide_it(deciders, verdict, monkeypatch) -> None:
    record = poqi_traces.record

    def with_a_decision(*arguments, **named):
        trace = record(*arguments, **named)
        records = trace.snapshots[-1].records
        for node in deciders:
            records[node] = records[node]._replace(history=((0, 0),))
        return trace

    monkeypatch.setattr(poqi_traces, "record", with_a_decision)
    monkeypatch.setattr(witness, "certify_protocol", too_large)
    assert attacked("aaaab bbbbb", damage="blocked").verdict == verdict


def too_large(*_) -> None:
    raise QuestionError("that is too large")


@pytest.mark.parametrize(
    ("rows", "sample", "options", "window"),
    [
        ("aaaaa bbbbb " * 3, 0, {}, (4, 0, False)),
        ("aaaaa bbbbb " * 3, 3, {}, (4, 2, False)),
        ("aaaaa bbbbb " * 3, 5, {}, (4, 3, False)),
        ("aaaaa bbbbb", 1, {}, (2, 1, True)),
        ("aaaaaa bbbbbb", 1, {}, (2, 1, True)),
        ("aaaaaaa bbbbbbb", 0, {}, None),
        ("aaaaa bbbbb", 1, {"profile": "hardened"}, None),
    ],
)
def test_the_last_resort_searches_four_samples_of_up_to_five_models(
    rows, sample, options, window, monkeypatch
) -> None:
    searches = []

    def search(config, plan, damage, classes, is_thorough) -> None:
        searches.append((len(plan.predicted), plan.target, is_thorough))

    monkeypatch.setattr(witness, "certify_protocol", too_large)
    monkeypatch.setattr(searched_attacks, "searched_attack", search)
    found = attacked(rows, sample, damage="differ", **options)
    assert (found.verdict, found.trace) == ("undetermined", None)
    assert searches == ([window] if window else [])


@pytest.mark.parametrize(("gap", "verdict"), [(None, "holds"), ("it is edited", "undetermined")])
def test_only_a_certificate_says_that_no_lies_can_harm(gap, verdict, monkeypatch) -> None:
    monkeypatch.setattr(witness, "why_estimated", lambda *_: gap)
    found = attacked("aaaaa bbbbb", profile="hardened")
    assert (found.verdict, "No lies can" in found.sentence) == (verdict, gap is None)


def test_a_long_run_without_an_excerpt_is_told_without_a_trace(monkeypatch) -> None:
    monkeypatch.setattr(witness.AttackedSequence, "abridged", lambda *_: ())
    found = attacked("abaaa " + "bbbbb ccccc " * 8, 15)
    assert (found.verdict, found.trace) == ("violated", None)
    assert found.sentence == (
        "In a run from sample 0, m0 can give sample 15 a wrong label. "
        "That run is too long for a trace."
    )


@pytest.mark.slow  # Computes certificates.
@pytest.mark.parametrize(("sample", "traced"), [(1, 3), (14, 15)])
def test_a_trace_has_only_the_samples_that_it_needs_and_up_to_fifteen(sample, traced) -> None:
    found = attacked("abaaa " + "bbbbb ccccc " * 8, sample)
    assert (len(found.trace.run.names.samples), "too long" in found.sentence) == (traced, False)
