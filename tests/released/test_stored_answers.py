"""What release 0.7.0 has cached is used, except what was not the model's own answer."""

import sys
from pathlib import Path
from zipfile import ZipFile

import pytest

import poqi
from tests.ensembles.helpers.chat_servers import chat_server, reply

PORT = 21_970
"""Port of the server whose replies are stored."""


@pytest.fixture(autouse=True)
def stored(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(sys, "path", [*sys.path])
    with ZipFile(Path(__file__).parent / "92c7ecd5" / "asked.zip") as archive:
        archive.extractall()


def test_replies_count_for_the_alias_that_has_got_them() -> None:
    """The file of ``second`` has the replies of ``first``, which 0.7.0 has taken from the log."""
    with chat_server(lambda _: reply("new", "model.gguf"), PORT) as (api, requests):

        def said(voter: str, alias: str, text: str = "a", prompt: str = "{input}") -> str:
            model = f"{voter}=chat:model.gguf@{api}?alias={alias}"
            return poqi.ask([model], [text], prompt=prompt).arrays[voter]["answers"].item()

        assert said("renamed", "first") == "first on a"
        assert said("first", "first", prompt="Old {input}") == "first on Old a"
        assert said("plain", "", "c") == said("other", "", "c") == "plain on c"
        assert not requests
        assert said("second", "second") == said("plain", "") == "new"
        # The file that has shown the alias is replaced.
        assert said("first", "third", "b") == "new"
        assert said("first", "first", "b") == "first on b"


@pytest.mark.slow  # Runs models.
def test_an_estimator_answers_a_table_again_and_a_function_does_not() -> None:
    asked = poqi.ask(["mine:estimator", "mine:function"], "table.csv")
    assert asked.cached == {"mine.estimator": 0, "mine.function": 2}
    assert asked.arrays["mine.estimator"]["answers"].tolist() == ["text", "gap"]
