"""An engine has one name: in ``--engine``, in Python, on the screen and in JSON."""

import json
import re

import pytest

import poqi
from poqi.main import main
from poqi_checker.question import Question

CHECK = "check -n 3 -f 1 --predictions AA? --views 1 --property agreement --workers 1"


@pytest.fixture
def run(capsys):
    def run(line: str, status: int) -> str:
        assert main(line.split()) == status
        return " ".join("".join(capsys.readouterr()).split())

    return run


@pytest.mark.slow
@pytest.mark.parametrize(
    ("name", "network", "method"),
    [
        ("plain", "rounds", "plain search"),
        ("plain", "asynchronous", "plain search"),
        ("views", "asynchronous", "search by views"),
    ],
)
def test_programs_get_the_names_that_people_read(name, network, method, run) -> None:
    check = f"{CHECK} --network {network} --engine {name}"
    (result,) = json.loads(run(f"{check} --json", 0))["results"]
    assert (result["engine"], result["method"]) == (name, method)
    assert Question(3, 1, network=network, engine=name, samples=1).engine == name
    text = run(f"{check} --verbose", 0)
    assert f"engine {name}" in text
    assert method in text
    # The manual says that this tells the two forms of the plain search apart.
    assert ("counted a state of the plain search in rounds" in text) == (network == "rounds")


@pytest.mark.parametrize("name", ["full", "composed"])
def test_another_name_is_refused_with_the_choices(name, run) -> None:
    with pytest.raises(ValueError, match="invalid choice") as called:
        poqi.check(3, 1, engine=name)
    for text in run(f"{CHECK} --engine {name}", 2), str(called.value):
        assert re.search(r"auto\W+views\W+reduced\W+plain\W+fast", text)
