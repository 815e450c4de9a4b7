"""``poqi check --ray`` starts no Ray, and gives the same results as a single process."""

import json
import socket

import pytest

from poqi.checking.ray_address import find_cluster
from poqi.main import main
from poqi_checker.budget import WorkerDiedError
from tests.commands.helpers.ray_stand_in import standing_in

SPLIT = "-n 3 -f 1 --network asynchronous --views 1 --predictions ?AA --reading check_final=no"


@pytest.fixture
def ray():
    with standing_in() as stand_in:
        yield stand_in


def count_and_judge(capsys, options):
    assert main(["check", *SPLIT.split(), *options, "--json"]) == 1
    answer = json.loads(capsys.readouterr().out)
    findings = [(one["property"], one["verdict"], one["steps"]) for one in answer["results"]]
    return answer["states"], answer["transitions"], findings


@pytest.mark.slow  # Compiles the engine.
@pytest.mark.parametrize(
    ("address", "variable"),
    [([], ""), ([], "127.0.0.1:1"), (["local"], ""), ([""], ""), (["auto"], "local")],
)
def test_no_address_for_which_ray_would_start_a_head_reaches_it(
    address, variable, ray, monkeypatch
) -> None:
    def refuse(*_):
        pytest.fail("a socket was used")

    for name in ("connect", "bind", "sendto"):
        monkeypatch.setattr(socket.socket, name, refuse)
    monkeypatch.setenv("RAY_ADDRESS", variable)
    question = "-n 1 -f 0 --predictions A --property agreement --workers 1"
    assert main(["check", *question.split(), "--ray", *address]) == 0
    assert ray.joined == []


def test_only_an_address_or_auto_names_a_cluster(ray, monkeypatch) -> None:
    monkeypatch.setenv("RAY_ADDRESS", "local")
    assert {*map(find_cluster, (None, "", "local", "auto"))} == {None}
    assert find_cluster(ray.address) == ray.address
    monkeypatch.setenv("RAY_ADDRESS", ray.address)
    assert find_cluster("auto") == ray.address
    monkeypatch.delenv("RAY_ADDRESS")
    assert find_cluster("auto") == "auto"


@pytest.mark.slow  # Compiles the engine.
def test_they_give_the_counts_and_verdicts_of_one_process(ray, capsys) -> None:
    alone = count_and_judge(capsys, ["--engine", "fast"])
    assert count_and_judge(capsys, ["--ray"]) == alone
    assert ray.calls == 0
    assert count_and_judge(capsys, ["--ray", ray.address]) == alone
    assert [settings["address"] for settings in ray.joined] == [ray.address]
    assert ray.calls > 0


@pytest.mark.slow  # Compiles the engine.
def test_a_case_whose_states_were_spread_is_saved(ray, capsys, tmp_path) -> None:
    options = ["--ray", ray.address, "--save", str(tmp_path)]
    first, ray.calls = count_and_judge(capsys, options), 0
    assert count_and_judge(capsys, options) == first
    assert ray.calls == 0


@pytest.mark.slow  # Compiles the engine.
@pytest.mark.parametrize("share", [0.1, 0.5, 0.8])
def test_the_others_take_over_from_a_worker_that_is_killed(share, ray, capsys) -> None:
    undisturbed = count_and_judge(capsys, ["--ray", ray.address])
    ray.fatal_call, ray.calls = int(share * ray.calls), 0
    assert count_and_judge(capsys, ["--ray", ray.address]) == undisturbed
    assert ray.cores == 2


def test_a_partition_that_ray_ended_to_save_memory_is_one_that_died(ray) -> None:
    from poqi.checking.distributed import errors_told

    out_of_memory = ray.exceptions.OutOfMemoryError("the node is running low on memory")
    for error in (out_of_memory, ray.exceptions.RayTaskError("receive", "", out_of_memory)):
        with pytest.raises(WorkerDiedError), errors_told():
            raise error


def test_what_ray_prints_does_not_get_into_the_answer(ray, capsys) -> None:
    from poqi.checking.distributed import connected

    with connected(ray.address):
        print("The node with node id 0 has been marked dead")
    out, err = capsys.readouterr()
    assert out == ""
    assert "has been marked dead" in err
