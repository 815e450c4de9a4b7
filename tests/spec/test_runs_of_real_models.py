"""TLC follows excerpts of evaluations and witnesses, on the stored outputs of seven CNNs."""

import json
from pathlib import Path

import pytest

import poqi_traces
from poqi.main import main
from tests.spec.helpers import tlc

pytestmark = [pytest.mark.slow, pytest.mark.skipif(bool(tlc.missing()), reason=tlc.missing())]


def validated(command: str, file: Path, capsys) -> dict:
    main([*command.split(), "--trace", str(file)])
    capsys.readouterr()
    status = main(["trace", "validate", str(file), "--json"])
    return json.loads(capsys.readouterr().out) | {"status": status}


@pytest.mark.parametrize(
    ("options", "violated"),
    [
        ("--explain 37", "termination"),
        ("--explain 224 --faulty-nodes 6 --profile experiments", "agreement"),
    ],
)
def test_tlc_confirms_an_excerpt(options: str, violated: str | None, tmp_path, capsys) -> None:
    answer = validated(f"evaluate {options}", tmp_path / "run.json", capsys)
    assert (answer["status"], answer["property"]) == (0, violated), answer
    assert answer["unchecked"] == ["the first states", "the scores", "their average"]
    assert poqi_traces.read(tmp_path / "run.json").run.start_sample > 0


def test_tlc_follows_a_witness_to_its_end(tmp_path, capsys) -> None:
    command = "certify -f 2 --witness 88 --profile paper --workers 1"
    answer = validated(command, tmp_path / "run.json", capsys)
    assert (answer["status"], answer["is_behaviour"]) == (3, True), answer
    assert answer["steps_checked"] == answer["steps"]
    assert answer["lacking"] == ["the property true-label"]
    assert answer["unchecked"] == ["the scores", "their average"]
    assert "poqi trace replay" in answer["reason"]
