"""What the commands print that create a cluster, ask it, and check its answers.

Tests of :mod:`poqi.commands.cluster.create`, :mod:`poqi.commands.cluster.classify`,
:mod:`poqi.commands.cluster.status`, :mod:`poqi.commands.cluster.verify`,
:mod:`poqi.commands.cluster.prove`, :mod:`poqi.commands.cluster.audit`,
:mod:`poqi.commands.cluster.history` and :mod:`poqi.commands.cluster.keygen`.
"""

import json
import re
import shutil
from pathlib import Path

import numpy as np
import pytest

from poqi.main import main
from poqi_cluster.certificate import certificate_text
from poqi_cluster.history import keeper
from poqi_cluster.server import service
from poqi_core.messages.prediction import ABSTAINS
from tests.extensions.cluster.helpers.cluster_folders import create_cluster, description_in
from tests.extensions.cluster.helpers.cluster_world import inputs, run_lab
from tests.extensions.cluster.helpers.histories import create_single, one_history
from tests.extensions.cluster.helpers.operators import run_with_operators


@pytest.fixture(autouse=True)
def in_a_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    np.save("asked.npy", inputs(7, 3))


@pytest.fixture
def run(capsys):
    """Return a function that runs ``poqi cluster``, and returns its output and its errors."""

    def run(words, status=0):
        ended, said = main(["cluster", *words.split()]), capsys.readouterr()
        assert ended == status, said
        return said

    return run


@pytest.mark.slow
def test_a_cluster_with_the_example_models_suggests_an_image_that_exists(run):
    assert run("create lab").out.splitlines() == [
        "lab: 4 nodes, of which 1 may lie",
        "try: poqi cluster start lab",
        "and: poqi cluster classify lab lab/images/7.png",
    ]
    assert Path("lab/images/7.png").is_file()


def test_a_small_cluster_of_numbers_names_its_limits(run):
    said = run("create lab --nodes 3 --model mine:rent --kind numbers --decimals 6")
    assert said.out.splitlines() == [
        "lab: 3 nodes, of which 0 may lie",
        "answers are numbers with 6 decimals, from -4000000000 to 4000000000",
        "to tolerate a node that lies, create at least 4",
    ]


def test_nodes_with_their_own_keys_are_told_which_files_to_exchange(run):
    said = run("keygen own --host 127.0.0.1 --port 7300 --model mine:predict")
    assert said.out.splitlines()[:2] == [
        "own has the keys of a node at 127.0.0.1:7300",
        "give own/member.toml, which is public, to poqi cluster create --member",
    ]
    last = run("create lab --member own/member.toml").out.splitlines()[-1]
    assert last == "copy cluster.toml and token from lab into each node's folder, and start it"


@pytest.mark.slow
def test_an_answer_names_its_labels_and_a_missing_one_the_logs(capsys):
    async def scenario(operators):
        said = await operators.run("classify", "lab", "asked.npy")
        signed = "signed by node 0, of which at most 0 may lie"
        assert re.fullmatch(rf"asked\.npy: 7, 3  \({signed}; \d+ ms\)\n", said)
        found = json.loads(await operators.run("classify", "lab", "asked.npy", "--json"))
        assert (found["file"], found["names"]) == ("asked.npy", ["7", "3"])
        operators.lab.models[0].answer = (ABSTAINS,)
        said = await operators.run("classify", "lab", "--text", "hello", status=3)
        assert "the nodes did not agree on a label for hello; " in said
        assert "the logs of the nodes say why" in said

    create_single(Path())
    run_with_operators(Path(), capsys, scenario, [0])


@pytest.mark.slow  # Runs real nodes.
def test_the_status_has_the_counts_model_history_and_problems_of_a_node(capsys, monkeypatch):
    monkeypatch.setattr(service, "CHECK_EVERY", 0.1)

    async def scenario(operators):
        lab = operators.lab
        for number in range(4):
            lab.models[number].name = f"zoo:model{number}"
        lab.start(0, 1, 2, 3)
        await operators.open(0, 1, 2)
        await lab.connected()
        lab.models[2].answer, lab.models[2].problem = (ABSTAINS,) * 2, "it gave NaN"
        await lab.ask(7, 3)
        await one_history(lab)
        await lab.until(lambda: "model" in lab.services[2].detector.problems)
        nodes = re.split("(?m)^(?=node )", await operators.run("status", "lab"))[1:]
        counts, model, history, *_ = nodes[0].splitlines()
        assert counts == (
            f"node 0  {description_in(lab.folder).members[0].http}  2 labels since its start, "
            "outvoted on 0; 0 requests waiting; connected to 3 nodes"
        )
        assert model == "        model zoo:model0; lag 0"
        assert history.startswith("        history: 2 entries, 2 under a signed head; ")
        assert ["it gave NaN" in node for node in nodes] == [False, False, True, False]
        assert re.fullmatch("node 3  .*refused.*\n", nodes[3])

    run_with_operators(Path(), capsys, scenario, ())


@pytest.mark.slow
def test_the_status_names_a_folder_whose_name_is_not_that_of_its_node(run):
    create_cluster(Path("lab"))
    Path("lab/node1").rename("lab/node7")
    lines = run("status lab", 4).out.splitlines()
    assert [line[:6] for line in lines] == ["node 0", "node 1", " " * 6, "node 2", "node 3"]
    assert lines[2].strip() == "its folder is lab/node7"


@pytest.mark.slow  # Runs real nodes.
def test_a_history_is_begun_once_and_names_its_new_limit(capsys):
    async def scenario(operators):
        assert await operators.run("history", "lab", "--start") == "lab keeps a history already\n"
        said = await operators.run("history", "lab", "--days", 30)
        assert said == "lab prunes at history_days = 30 from now on\n"

    create_single(Path())
    run_with_operators(Path(), capsys, scenario, [0])


@pytest.fixture(scope="module")
def decided(tmp_path_factory):
    """Run a cluster of one node for two requests; ``earlier`` is a copy from between them."""
    folder = tmp_path_factory.mktemp("decided")
    create_single(folder)
    for name, labels in ("first", (7, 3)), ("second", (5,)):

        async def scenario(lab, name=name, labels=labels):
            (folder / f"{name}.cert").write_text(certificate_text(vars(await lab.ask(*labels))))
            await one_history(lab)

        with pytest.MonkeyPatch.context() as patch:
            patch.setattr(keeper, "_SAVE_EVERY", 0.05)
            run_lab(folder, scenario, [0])
        if name == "first":
            shutil.copytree(folder / "lab", folder / "earlier")
    return folder


@pytest.fixture
def stopped(decided, tmp_path):
    shutil.copytree(decided, tmp_path, dirs_exist_ok=True)


def test_a_certificate_proves_the_labels_of_its_own_inputs_only(run, stopped):
    said = run("verify first.cert asked.npy --cluster lab").out
    assert said == "asked.npy is 7, 3: node 0 of lab says so\n"
    other = "verify second.cert asked.npy --cluster lab"
    found = json.loads(run(f"{other} --json", 1).out)
    assert (found["file"], found["proved"]) == ("asked.npy", False)
    assert run(other, 1).out == f"second.cert proves nothing about asked.npy: {found['error']}\n"


def test_a_proof_is_written_beside_its_certificate_and_never_over_it(run, stopped):
    said = run("prove second.cert --cluster lab").out
    place = "entry 2 of 3, under a head of node 0"  # Entry 0 names the members.
    assert said == f"second.cert is {place}; the proof is in second.tlog-proof\n"
    kept = Path("second.cert").rename("second.tlog-proof")
    certificate = kept.read_bytes()
    assert "the proof would replace" in run(f"prove {kept} --cluster lab", 2).err
    assert kept.read_bytes() == certificate


def test_a_certificate_without_a_proof_is_too_new_or_false(run, stopped):
    said = run("prove second.cert --cluster earlier", 3).out
    assert said.startswith("second.cert cannot be proved to be in the history: no head")
    changed = json.loads(Path("first.cert").read_text()) | {"sample": 1}
    Path("changed.cert").write_text(json.dumps(changed))
    said = run("prove changed.cert --cluster lab", 1).out
    assert said.startswith("changed.cert is not in the history: node 0 has not signed it")
    assert not [*Path().glob("*.tlog-proof")]


@pytest.mark.slow
def test_the_report_of_an_audit_makes_room_for_a_head_on_the_standard_output(run, stopped):
    audit = "audit lab --file lab/node0/history.sqlite"
    text, fields = run(audit).out, run(f"{audit} --json").out
    assert "entries: 3 checked, 0 not checked" in text
    assert (json.loads(fields)["verdict"], json.loads(fields)["checked"]) == ("holds", 3)
    for options, report in ("", text), ("--json", fields):
        said = run(f"{audit} {options} --save -")
        assert (said.out[:9], said.err) == ("poqi/lab/", report)


def test_the_history_is_listed_searched_and_exported(run, stopped):
    lines = run("history lab --input asked.npy").out.splitlines()
    form = r"[\d-]{10} [\d:]{8}  sample (\d)  request \w{8}  (\d)  \(node0 \2\)"
    assert [re.fullmatch(form, line).groups() for line in lines] == [("0", "7"), ("1", "3")]
    assert run("history lab --until 2001-01-01", 1) == (
        "",
        "poqi cluster history: nothing was found\n",
    )
    said = run("history lab --tiles export").out
    assert said == "export has the history up to its checkpoint of 3 entries\n"
