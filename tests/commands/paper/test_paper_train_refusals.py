"""``poqi paper train`` refuses a place for its weights before it loads torch or any images."""

from pathlib import Path

import pytest

from poqi.main import main


@pytest.mark.parametrize(
    ("output", "error"),
    [("-", "--output must be a file"), ("nowhere/net.safetensors", "there is no folder nowhere")],
)
def test_weights_need_a_file(output: str, error: str, tmp_path: Path, monkeypatch, capsys) -> None:
    monkeypatch.chdir(tmp_path)
    assert main(["paper", "train", "--network", "resnet20", "--data", ".", "--output", output]) == 2
    assert error in capsys.readouterr().err
