"""``poqi check --ray`` gives the same results as a single process."""

import json
from importlib.util import find_spec

import pytest

from poqi.main import main
from poqi_checker.budget import WorkerDiedError

Capture = pytest.CaptureFixture[str]


def words(text: str) -> list[str]:
    return text.split()


SPLIT = words("-n 3 -f 1 --views 1 --predictions ?AA --reading check_final=no")
pytestmark = [
    pytest.mark.torch,
    pytest.mark.skipif(find_spec("ray") is None, reason="needs ray: pip install '.[ray]'"),
]


def test_they_give_the_counts_and_verdicts_of_one_process(capsys: Capture) -> None:
    answers = []
    for more in (["--engine", "fast"], ["--ray"]):
        assert main(["check", *SPLIT, *more, "--json"]) == 1
        answer = json.loads(capsys.readouterr().out)
        findings = [
            (result["property"], result["verdict"], result["steps"]) for result in answer["results"]
        ]
        answers.append((answer["states"], answer["transitions"], findings))
    assert answers[0] == answers[1]


def test_a_partition_that_ray_ended_to_save_memory_is_one_that_died() -> None:
    import ray

    from poqi.checking.distributed import _errors_told

    out_of_memory = ray.exceptions.OutOfMemoryError("the node is running low on memory")
    for error in (out_of_memory, ray.exceptions.RayTaskError("receive", "", out_of_memory)):
        with pytest.raises(WorkerDiedError), _errors_told():
            raise error


def test_what_ray_prints_does_not_get_into_the_answer(capsys: Capture) -> None:
    from poqi.checking.distributed import connected

    with connected("local"):
        print("The node with node id 0 has been marked dead")
    out, err = capsys.readouterr()
    assert out == ""
    assert "has been marked dead" in err
