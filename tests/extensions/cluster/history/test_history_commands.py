"""``poqi cluster history``, ``audit``, ``prove`` and ``verify --proof``, and Go's verifier."""

import asyncio
import csv
import json
import os
import re
import shutil
import subprocess
import tarfile
from contextlib import closing
from datetime import datetime
from pathlib import Path

import numpy as np
import pytest
from msgspec import structs

from poqi.main import main
from poqi_cluster.auth import member_token
from poqi_cluster.client.https import NodeRequests
from poqi_cluster.config import read_node, write_cluster
from poqi_cluster.history import keeper
from poqi_cluster.history.checkpoint import SignedHead
from poqi_cluster.history.store import HistoryStore
from poqi_cluster.history.tree import TILE
from poqi_core.messages.prediction import ZERO
from tests.extensions.cluster.helpers.cluster_folders import create_cluster, description_in
from tests.extensions.cluster.helpers.cluster_world import PATIENCE, QuickModel, inputs, run_lab
from tests.extensions.cluster.helpers.histories import (
    audit_of,
    create_single,
    edit,
    files_of,
    one_history,
)
from tests.extensions.cluster.helpers.new_members import NewMember, begun
from tests.extensions.cluster.helpers.operators import run_with_operators

GOPATH = Path("/usr/share/gocode")


class Poisoned(QuickModel):
    async def classify(self, inputs):
        return tuple(1 if row[0] == 7 else int(row[0]) for row in inputs)


@pytest.fixture(autouse=True)
def _quickly(monkeypatch):
    monkeypatch.setattr(keeper, "_SAVE_EVERY", 0.05)


async def save_answer(lab, path, *labels):
    path.write_text(json.dumps(vars(await lab.ask(*labels))))
    np.save(path.with_suffix(".npy"), inputs(*labels))


@pytest.fixture(scope="module")
def decided(tmp_path_factory):
    """Run a cluster in which node 2 gets a poisoned model; keep a certificate and a head."""
    folder = tmp_path_factory.mktemp("decided")

    async def scenario(lab):
        for number, model in enumerate(lab.models):
            model.name = f"zoo:model{number}"
        lab.start(0, 1, 2, 3)
        await lab.until(lambda: all(all(node.status().models) for node in lab.nodes.values()))
        await save_answer(lab, folder / "early.cert", 7, 3)
        await one_history(lab)
        (folder / "early").write_text(lab.nodes[0].history.recorder.store.checkpoint, "utf-8")
        (folder / "time").write_text(datetime.now().isoformat())
        poisoned = Poisoned()
        poisoned.name = "zoo:poisoned"
        await lab.nodes[2].change_model(poisoned)
        await lab.until(
            lambda: all("zoo:poisoned" in n.status().models for n in lab.nodes.values())
        )
        for more in range(6):
            await lab.ask(*[*range(10)] * (20 + more))
        await one_history(lab)

    run_lab(folder, scenario, nodes=())
    return folder


@pytest.fixture
def run(decided, tmp_path, monkeypatch, capsys):
    """Run ``poqi cluster`` in a copy of that cluster's surroundings, and return what it prints."""
    shutil.copytree(decided, tmp_path, dirs_exist_ok=True)
    monkeypatch.chdir(tmp_path)

    def run(words, status=0):
        ended, said = main(["cluster", *words.split()]), capsys.readouterr()
        assert ended == status, said
        return said.out + said.err

    return run


def named_files(folder="lab"):
    """Return the options with which an audit of a stopped cluster can pass."""
    return " ".join(f"--file {file}" for file in files_of(Path(folder)))


@pytest.mark.slow  # Runs real nodes.
def test_the_history_is_searched_by_input_and_time(run):
    found = [json.loads(line) for line in run("history lab --input early.npy --json").splitlines()]
    assert [(one["sample"], one["label"]) for one in found] == [(0, 7), (1, 3)]
    assert {"node": "node0", "model": "zoo:model0", "label": 7, "name": "7"} in found[0]["votes"]
    time = Path("time").read_text()
    before, after = run(f"history lab --until {time}"), run(f"history lab --since {time}")
    assert "epoch 0 begins with node0, node1, node2 and node3" in before
    assert "node2 declares the model zoo:poisoned" in after
    assert (before.count(" sample "), after.count(" sample ")) == (2, 1350)
    assert run("history lab").splitlines() == after.splitlines()[-20:]
    assert "sent in a batch with others" in run("history lab --text unknown", 1)


@pytest.mark.slow  # Runs real nodes.
def test_the_table_of_votes_names_the_poisoned_model(run, capsys):
    assert "on 1,352 inputs" in run("history lab --out votes.csv")
    rows = list(csv.DictReader(Path("votes.csv").read_text().splitlines()))
    first = json.loads(run("history lab --input early.npy --json").splitlines()[0])
    decision = {"time": first["time"], "request": first["request"], "agreed_label": "7"}
    assert rows[0] == {"sample": "0", "model": "node0 zoo:model0", "label": "7", **decision}
    assert main(["evaluate", "--outputs", "votes.csv"]) == 0
    assert "node2 zoo:poisoned is a suspect: it answers 1 for 7" in capsys.readouterr().out
    assert main(["evaluate", "--outputs", "votes.csv", "--verbose"]) == 0
    named = [line for line in capsys.readouterr().out.splitlines() if "1 instead of 7" in line]
    assert named
    assert all("node2 zoo:poisoned" in line for line in named)


@pytest.mark.slow  # Runs real nodes.
def test_the_table_of_a_cluster_of_numbers_is_read_as_numbers(run, tmp_path):
    async def scenario(lab):
        for number, model in enumerate(lab.models):
            model.answer = (ZERO + 150 + number // 3, ZERO - 25)
        await lab.nodes[0].classify(inputs(1, 2))
        await one_history(lab)

    shutil.rmtree("lab")
    create_cluster(tmp_path / "lab", "--kind", "numbers", "--decimals", 2)
    run_lab(tmp_path, scenario)
    assert "audit passed" in run(f"audit lab {named_files()}")
    run("history lab --out numbers.csv")
    assert main(["evaluate", "--outputs", "numbers.csv", "--save-labels", "agreed.csv"]) == 0
    rows = csv.DictReader(Path("agreed.csv").read_text().splitlines())
    assert [float(row["agreed_number"]) for row in rows] == [1.5, -0.25]


FLIPPED = (
    "CAST(substr({0}, 1, length({0}) - 1) || iif(substr({0}, -1) = x'00', x'01', x'00') AS BLOB)"
)
EDITS = [
    *(
        f"DELETE FROM {table} WHERE position = {at}"
        for table in ("leaves", "bodies", "search")
        for at in (0, 3, 7)
    ),
    *(
        f"UPDATE {table} SET {column} = {value.format(column)} WHERE position = {at}"
        for table, column in (
            ("leaves", "leaf"),
            ("bodies", "body"),
            ("bodies", "proof"),
            ("search", "requests"),
        )
        for value, at in ((FLIPPED, 1), (FLIPPED, 7), ("NULL", 3), ("'text'", 0))
    ),
    "UPDATE bodies SET (body, proof) = (SELECT body, proof FROM bodies WHERE position = 2) "
    "WHERE position = 3",
    "UPDATE search SET time = time + 60 WHERE position = 4",
    "UPDATE state SET size = size - 1",
    "UPDATE state SET checkpoint = replace(checkpoint, char(10) || '8', char(10) || '7')",
]


@pytest.mark.slow  # Runs real nodes.
def test_an_audit_names_the_node_at_which_any_row_was_changed_or_removed(run):
    files = files_of(Path("lab"))
    assert "audit passed" in run(f"audit lab {named_files()} --since early --save early")
    assert "extends the earlier head of 8 entries" in run("audit lab --since early", 3)
    whole = files[1].read_bytes()
    for statement in EDITS:
        files[1].write_bytes(whole)
        edit(files[1], statement)
        found = audit_of(Path("lab"), files=files[:2])
        assert [bool(node.violation) for node in found.nodes] == [False, True], statement
    assert "the history of node 1 is wrong" in run("audit lab --save late", 1)
    assert json.loads(run("audit lab --json", 1))["nodes"][1]["violation"]
    assert not Path("late").exists()
    assert " sample " in run("history lab")
    files[1].unlink()
    assert "node 1 could not be checked" in run("audit lab", 3)


@pytest.mark.slow  # Runs real nodes.
def test_only_running_nodes_make_a_history_current(run):
    last = json.loads(run("history lab --last 1 --json"))["time"]
    for files, status in ("", 3), (named_files(), 0):
        told = run(f"audit lab {files}", status)
        assert f"checked up to {last}; later decisions may be missing" in told
        assert "last decision" not in told
        found = json.loads(run(f"audit lab {files} --json", status))
        assert (found["until"], found["current"], found["checked"]) == (last, False, 8)
    cluster = Path("lab/cluster.toml")  # With several machines, the journals here are copies.
    cluster.write_text(cluster.read_text().replace("127.0.0.1", "localhost", 1))
    assert "too few running nodes" in run(f"audit lab {named_files()}", 3)


@pytest.mark.slow  # Runs real nodes.
def test_an_audit_of_what_is_new_finds_any_change_there_and_reads_nothing_old(run):
    files, early = files_of(Path("lab")), Path("early").read_text("utf-8")
    nightly = f"audit lab {named_files()} --since early --only-new"
    found = json.loads(run(f"{nightly} --json"))
    assert (found["not_reread"], found["checked"], found["unchecked"]) == (2, 6, 2)
    whole, since = files[1].read_bytes(), SignedHead.of(early).head
    for statement in EDITS:
        files[1].write_bytes(whole)
        edit(files[1], statement)
        is_old = statement.endswith("position = 0") and "leaves" not in statement
        found = audit_of(Path("lab"), since, files[:2], only_new=True)
        assert [bool(node.violation) for node in found.nodes] == [False, not is_old], statement
    files[1].write_bytes(whole)
    forged = audit_of(Path("lab"), since._replace(root=bytes(32)), only_new=True)
    assert "2 entries were changed" in forged.violation

    run("audit lab --since early --only-new --save early", 3)
    assert Path("early").read_text("utf-8") == early
    assert "the first 2 entries were not reread" in run(f"{nightly} --save early")
    assert "entries: 0 checked, 8 not checked" in run(nightly)
    edit(files[1], "DELETE FROM bodies WHERE position < 4")
    edit(files[1], "UPDATE state SET first_body = 4")
    assert "add --pruned 4" in run(nightly, 3)


@pytest.mark.slow  # Runs real nodes.
def test_an_earlier_head_shows_that_all_operators_have_rewritten_the_history(run, tmp_path):
    run("audit lab --save late", 3)

    async def scenario(lab):
        for label in range(3):
            await lab.ask(label)
        await one_history(lab)

    for node in Path("lab").glob("node?"):
        for file in node.glob("history.sqlite*"):
            file.unlink()
        (node / "journal").write_text("unused\n")
    run_lab(tmp_path, scenario)
    run(f"audit lab {named_files()}")
    assert "2 entries were changed" in run("audit lab --since early", 1)
    assert "no node has as many" in run("audit lab --since late", 1)
    assert "another decision" in run("prove early.cert --cluster lab", 1)


@pytest.mark.slow  # Runs real nodes.
def test_a_certificate_is_proved_to_be_in_the_history_offline(run):
    assert "entry 1 of 8" in run("prove early.cert --cluster lab")
    shutil.copy("lab/cluster.toml", ".")
    shutil.rmtree("lab")
    verify = "verify early.cert early.npy --cluster cluster.toml --proof early.tlog-proof"
    assert "it is entry 1 of the history" in run(verify)
    file = Path("early.tlog-proof")
    text = file.read_text("utf-8")
    lines = text.splitlines(keepends=True)
    for changed, reason in (
        (text.replace("index 1", "index 2"), "does not lead to the signed root"),
        (text.replace(lines[3], ""), "does not lead to the signed root"),
        (text.replace(lines[1], "extra AAAA\n"), "about another decision"),
        ("".join(lines[:12]), "too few known members"),
    ):
        file.write_text(changed, "utf-8")
        assert reason in run(verify, 1)
    file.write_bytes(b"\xff")
    assert "save it as UTF-8" in run(verify, 2)
    file.write_text("hello")
    assert "is not a proof" in run(verify, 2)


@pytest.mark.slow  # Runs real nodes.
@pytest.mark.parametrize(
    ("words", "told"),
    [
        ("history lab --out votes.parquet", "name votes.csv"),
        ("history lab --since 2030-01-01 --until 2020-01-01", "must be later"),
        ("history lab --json --out votes.csv", "only one of"),
        ("history lab --tiles lab", "is not an export"),
        ("history lab --file early.npy", "not a database"),
        ("audit lab --file nowhere", "there is no file"),
        ("history nowhere", "cannot read"),
        ("audit lab --since early.cert", "is not a checkpoint"),
        ("audit lab --only-new", "needs --since"),
        ("audit lab --save early.npy", "overwrites only its own"),
        ("prove early --cluster lab", "is not a certificate"),
    ],
)
def test_misuse_gets_one_clear_line(run, words, told):
    assert told in run(words, 2)


@pytest.mark.slow  # Runs real nodes.
def test_reading_the_history_needs_a_right_of_its_own(tmp_path, capsys):
    def get(lab, token, node, path):
        with closing(NodeRequests(description_in(lab.folder), token, PATIENCE)) as requests:
            return str(dict(requests.send([node], "GET", f"/v1/history/{path}"))[node])

    async def scenario(operators):
        lab, auditor = operators.lab, tmp_path / "auditor"
        await lab.ask(1)
        auditor.mkdir()
        for name in "cluster.toml", "token":
            shutil.copy(lab.folder / name, auditor)
        assert "audit = true" in await operators.run("history", auditor, status=2)
        for service in lab.services.values():
            clients = '[auditor]\ntoken = "a"\naudit = true\n[shop]\ntoken = "s"\n'
            (service.node.folder.path / "clients.toml").write_text(clients)
            await service.reload()
        (auditor / "token").write_text("a")
        assert "audit passed" in await operators.run("audit", auditor)
        assert "audit passed" in await operators.run("audit", lab.folder / "node3")
        node = read_node(lab.folder / "node3")
        for_node_0 = member_token(node.cluster.history, node.key, node.cluster.members[0])
        for token, number, path, told in (
            ("s", 0, "entries?first=0", "may not read"),
            (for_node_0, 0, "entries?first=0", "'leaf'"),
            (for_node_0, 1, "entries?first=0", "missing or wrong"),
            (member_token(node.cluster.history, bytes(32), node.member), 3, "checkpoint", "wrong"),
            ("a", 0, "entries?first=-1", ">= 0"),
            ("a", 0, "hashes?subtrees=1-3", "do not form a subtree"),
        ):
            assert told in await asyncio.to_thread(get, lab, token, number, path)

    run_with_operators(tmp_path, capsys, scenario)


@pytest.mark.slow  # Runs real nodes.
def test_a_cluster_without_a_history_begins_one(tmp_path, capsys):
    folder = tmp_path / "lab"
    cluster = description_in(create_cluster(folder))
    for path in folder, *folder.glob("node?"):
        write_cluster(path, structs.replace(cluster, history=""))

    async def scenario(operators):
        lab, run = operators.lab, operators.run
        await save_answer(lab, tmp_path / "old.cert", 1)
        assert "--start begins one" in await run("audit", folder, status=2)
        assert "start node 3" in await run("history", folder, "--start", status=4)
        lab.start(3)
        await operators.open(3)
        await lab.connected()
        assert "from epoch 1 on" in await run("history", folder, "--start")
        await begun(lab, 1)
        await lab.ask(2, 3)
        # A client of PoQI 0.3 that follows the change writes cluster.toml without the history.
        write_cluster(folder, structs.replace(description_in(folder), history=""))
        assert "already" in await run("history", folder, "--start")
        assert (await run("audit", folder)).count("2 entries; 2 labels") == 4
        old = tmp_path / "old.cert"
        await run("verify", old, tmp_path / "old.npy", "--cluster", folder)
        told = await run("prove", old, "--cluster", folder, status=3)
        assert "this history begins in epoch 1" in told

    run_with_operators(tmp_path, capsys, scenario, nodes=range(3))


@pytest.mark.slow  # Runs real nodes.
def test_the_last_whole_history_cannot_leave_and_a_lost_one_is_begun_again(
    tmp_path, capsys, monkeypatch
):
    folder = tmp_path / "lab"
    create_single(tmp_path)

    async def scenario(operators):
        lab, run = operators.lab, operators.run
        await lab.ask(1)
        await run("audit", folder, "--save", tmp_path / "early")
        monkeypatch.setattr(keeper.Transfer, "serve", lambda *asked: None)
        new = NewMember(lab, 1, (0,))
        lab.nodes[0].change(new.change)
        await begun(lab, 1)
        new.start()
        monkeypatch.setattr(lab.services[1], "clients", lab.services[0].clients)
        await operators.open(0, 1)
        await lab.connected()
        assert "not whole yet at node 1" in await run("remove", folder, 0, status=4)
        await lab.kill(0)
        (folder / "node0" / "history.sqlite").unlink()
        lab.start(0)
        await operators.open(0)
        await lab.connected()
        assert "no other node has the next" in lab.nodes[0].history.problem
        assert "from epoch 2 on" in await run("history", folder, "--start")
        await begun(lab, 2)
        await lab.ask(2)
        assert "the history up to epoch 1 is left out" in await run("audit", folder)
        told = await run("audit", folder, "--since", tmp_path / "early", status=1)
        assert "is of another history" in told

    run_with_operators(tmp_path, capsys, scenario, nodes=[0])


@pytest.mark.slow  # Runs real nodes.
def test_a_recovery_begins_another_history_that_shows_what_was_lost(run, tmp_path, monkeypatch):
    async def decide(lab):
        with monkeypatch.context() as patch:  # Only the journals have this decision.
            patch.setattr(HistoryStore, "save", lambda store: None)
            await lab.ask(4)
            await lab.caught_up()
            await lab.stop()

    async def decide_more(lab):
        await lab.ask(len(lab.nodes), description_in(lab.folder).epoch)
        await one_history(lab)

    run_lab(tmp_path, decide)
    run("backup lab lab.tar.gz")
    run_lab(tmp_path, decide_more)
    run("audit lab --save late", 3)
    shutil.rmtree("lab")
    with tarfile.open("lab.tar.gz") as archive:
        archive.extractall(**{"filter": "data"} if hasattr(tarfile, "data_filter") else {})
    run("recover lab")
    run_lab(tmp_path, decide_more)
    assert run(f"audit lab {named_files()}").count("2 entries; 2 labels") == 4
    assert "a recovery has lost 1 of" in run("audit lab --since late", 1)
    assert "with --file" in run("audit lab --since early", 3)
    (old,) = Path("lab/node0").glob("history.*.sqlite")
    for command in "history lab", "history lab --out votes.csv", "audit lab", "audit lab --json":
        assert f"--file {old} reads it" in run(command, 3 if "audit" in command else 0)
    assert f"--file {old}" in run("prove early.cert --cluster lab", 3)
    assert "9 entries; 1,353 labels" in run(f"audit lab --since early --file {old}")
    run(f"prove early.cert --cluster lab --file {old}")
    run("verify early.cert early.npy --cluster lab --proof early.tlog-proof")


@pytest.fixture(scope="module")
def verifier(tmp_path_factory):
    if not shutil.which("go") or not (GOPATH / "src/golang.org/x/mod/sumdb").is_dir():
        pytest.skip("Go's verifier needs the packages golang-go and golang-golang-x-mod-dev")
    program = tmp_path_factory.mktemp("go") / "verifier"
    settings = {"GOPATH": str(GOPATH), "GO111MODULE": "off", "GOFLAGS": ""}
    command = ["go", "build", "-o", program, Path(__file__).with_name("verifier.go")]
    subprocess.run(
        command, env={"GOCACHE": str(program.parent), **os.environ, **settings}, check=True
    )

    def verified(policy="export/policy", export="export", **settings):
        arguments = [program, policy, export, "early", "early.tlog-proof"]
        lines = subprocess.check_output(arguments, text=True, env=settings)
        return [line.split()[0] for line in lines.splitlines() if line.endswith(" verified")]

    return verified


@pytest.mark.slow  # Runs real nodes.
def test_go_verifies_head_inclusion_and_consistency(run, verifier):
    run("history lab --tiles export")
    run("prove early.cert --cluster lab")
    assert verifier() == ["head", "leaves", "consistency", "inclusion"]
    witnesses = re.findall("^witness .*", Path("export/policy").read_text(), re.MULTILINE)
    assert [line.split()[3][:8] for line in witnesses] == ["https://"] * 4
    receipt, leaves = Path("early.tlog-proof"), Path("export/tile/entries/000.p/8")
    receipt.write_text(receipt.read_text("utf-8").replace("index 1", "index 0"), "utf-8")
    leaves.write_bytes(leaves.read_bytes()[87:])
    assert verifier() == ["head", "consistency"]


@pytest.mark.slow  # Runs real nodes.
def test_go_reads_a_running_node_and_accepts_f_plus_one_signatures_but_not_f(
    run, verifier, tmp_path, capsys
):
    def keep_witnesses(file, count):
        lines = Path(file).read_text("utf-8").splitlines(keepends=True)
        witnesses = [line for line in lines if re.match(r"witness |— poqi/lab/\w+/", line)]
        assert len(witnesses) >= count
        Path(file).write_text(
            "".join(line for line in lines if line not in witnesses[count:]), "utf-8"
        )

    async def scenario(operators):
        def verified(token="a"):
            settings = {"TOKEN": token, "SSL_CERT_FILE": "lab/certificates.pem"}
            return asyncio.to_thread(verifier, "policy", "-", **settings)

        await operators.lab.ask(5)
        await one_history(operators.lab)
        assert "demands 2 of the 4" in await operators.run("history", "lab", "--policy", "policy")
        await operators.run("prove", "early.cert", "--cluster", "lab")
        keep_witnesses("early", 2)
        assert await verified() == ["head", "leaves", "consistency", "inclusion"]
        assert await verified(Path("lab/token").read_text().strip()) == []
        keep_witnesses("early", 1)  # The members' signatures as the log stay.
        assert await verified() == ["head", "leaves", "inclusion"]
        keep_witnesses("policy", 1)
        assert await verified() == []

    Path("lab/node0/clients.toml").write_text('[auditor]\ntoken = "a"\naudit = true\n')
    run_with_operators(tmp_path, capsys, scenario)


@pytest.mark.slow  # Runs real nodes.
def test_go_verifies_a_history_of_several_tiles_and_refuses_a_fork(run, verifier, tmp_path):
    shutil.rmtree("lab")
    create_single(tmp_path)
    shutil.copytree("lab", "fork/lab")

    async def scenario(lab):
        await save_answer(lab, tmp_path / "early.cert", 9)
        for number in range(TILE + 20):
            await lab.ask(number % 200, number // 200)
            if number == 100:
                await one_history(lab)
                Path("early").write_text(lab.nodes[0].history.recorder.store.checkpoint, "utf-8")
        await one_history(lab)

    async def fork(lab):
        await lab.ask(8)
        await one_history(lab)

    run_lab(tmp_path, scenario, nodes=[0])
    run("history lab --tiles export")
    run("prove early.cert --cluster lab")
    assert verifier() == ["head", "leaves", "consistency", "inclusion"]
    run_lab(tmp_path / "fork", fork, nodes=[0])
    run("audit fork/lab --save early", 3)
    assert verifier() == ["head", "leaves", "inclusion"]
    edit(files_of(Path("lab"))[0], "UPDATE subtrees SET hash = zeroblob(32)")
    assert "entries up to 255, or their hash, was changed" in run("audit lab", 1)
