"""No value of an address's query is printed or stored, and paid replies are still found."""

import hashlib
import json
import logging
import random
import shlex
import string
from pathlib import Path
from urllib.parse import quote

import numpy as np
import pytest

import poqi
from poqi.main import main
from poqi_common.words import without_passwords
from tests.ensembles.helpers.chat_servers import chat_server, reply
from tests.soaking import scaled

pytestmark = pytest.mark.usefixtures("own_folder")

TEXTS = ["a", "b"]


def draw_query(draw: random.Random) -> tuple[str, list[str]]:
    """Return a query with made-up names, and the telling part of each value."""
    names = ["apiKey", "subscription-key", "code", "".join(draw.choices(string.ascii_letters, k=7))]
    marks = [f"S{draw.randrange(10**9)}" for _ in names]
    values = [quote(draw.choice(["", "a b", "/+=", 'é"']), safe="") + mark for mark in marks]
    pairs = [*map("=".join, zip(names, values, strict=True)), "seconds=20"]
    draw.shuffle(pairs)
    return "&".join(pairs), marks


def all_files() -> str:
    files = [path for path in Path().rglob("*") if path.is_file()]
    return "".join(f"{one} {one.read_bytes().replace(bytes(1), b'')}" for one in files)


def answers(*models: str, texts: list[str] = TEXTS) -> list[list[str]]:
    asked = poqi.ask(models, texts, prompt="{input}")
    return [arrays["answers"].tolist() for arrays in asked.arrays.values()]


def test_only_the_values_of_own_options_are_shown(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("MY_KEY", "x")
    own = "prompt=It's {input} &seconds=9&key=MY_KEY"
    model, shown = (f"chat:m@https://h/v1?{own}&{end}" for end in ("t=a b#c&S", "t=***&***"))
    assert without_passwords(model) == shown
    assert without_passwords("http://h/m?key=UNSET&fields=a#b") == "http://h/m?key=***&fields=a#b"
    others = ["--model", "net.onnx?scale=2", "--prompt", "Good? a=b"]
    command = without_passwords(shlex.join(["poqi", model, *others]))
    assert shlex.split(command) == ["poqi", shown, *others]


@pytest.mark.parametrize("before", ["", "Is it down? ", "what?why? "])
@pytest.mark.parametrize("scheme", ["http", "HTTPS", "Http"])
def test_an_address_in_a_sentence_shows_no_secret(before: str, scheme: str) -> None:
    shown = without_passwords(f"{before}{scheme}://ann:SECRET@h/m?a=SECRET")
    assert shown == f"{before}{scheme}://h/m?a=***"


@pytest.mark.slow  # Runs models.
@pytest.mark.each_value
@pytest.mark.parametrize("seed", range(scaled(ci=1, soak=2)))
@pytest.mark.parametrize("status", [200, 400, 401])
@pytest.mark.parametrize("form", ["chat:m@{api}?{query}", "{api}/v2/models/m?{query}"])
def test_no_value_is_printed_or_stored(form, status, seed, capsys, caplog) -> None:
    def answer(asked):
        if asked.body and status != 200:
            return status, {"error": {"message": f"not with {asked.path} and {asked.body}"}}
        labels = asked.body.get("inputs", [{}])[0].get("data")
        return reply("a") | {"outputs": [{"name": "label", "data": labels}]}

    draw = random.Random(seed)
    queries, marks = zip(*(draw_query(draw) for _ in range(3)), strict=True)
    Path("in.csv").write_text("text,label\na,a\nb,b\n")
    caplog.set_level(logging.INFO)
    with chat_server(answer) as (api, requests):
        models = [f"--model={form.format(api=api, query=query)}" for query in queries]
        options = ["--inputs=in.csv", "--classes=a,b", "--prompt={input}", "--verbose"]
        assert main(["evaluate", *options, *models, "--html=a.html"]) == (0 if status == 200 else 2)
    assert all(mark in requests[0].path for mark in marks[0])
    everything = "".join([*capsys.readouterr(), caplog.text, all_files()])
    assert [mark for own in marks for mark in own if mark in everything] == []


@pytest.mark.parametrize(
    "model",
    [
        "chat:m@localhost:1/v1?apiKey=SECRET",
        "localhost/v2/models/m?apiKey=SECRET",
        "chat:m@http://127.0.0.1:1/v1?key=SECRET",
        "http://127.0.0.1:1/v2/models/m?key=SECRET",
    ],
)
def test_a_mistake_in_an_address_shows_no_value(model: str) -> None:
    with pytest.raises(ValueError, match=r"file|model|option|variable") as refusal:
        answers(model)
    assert "SECRET" not in str(refusal.value)


def test_an_internal_error_shows_no_value(monkeypatch: pytest.MonkeyPatch, capsys) -> None:
    monkeypatch.setattr("poqi_ensembles.models.ask.ask_in_turn", lambda *_: 1 / 0)
    assert main(["evaluate", "--inputs=a.txt", "--model=http://127.0.0.1:1/m?a=SECRET"]) == 4
    assert "SECRET" not in capsys.readouterr().err


def test_a_copied_command_does_not_send_its_stars() -> None:
    with chat_server() as (api, requests), pytest.raises(ValueError, match="write the value"):
        answers(without_passwords(f"chat:m@{api}?seed=1"))
    assert not requests


@pytest.mark.slow  # Runs models.
@pytest.mark.parametrize("name", ["code", "token", "deployment"])
def test_addresses_that_differ_in_a_hidden_value_share_no_replies(name: str) -> None:
    with chat_server(lambda asked: reply(asked.path[-1])) as (api, requests):
        for value in "1212":
            assert answers(f"chat:m@{api}?{name}={value}") == [[value] * 2]
    assert len(requests) == 4


def log_as_0_22(voter: str, api: str, options: dict[str, str], said: str) -> None:
    """Log a reply to each text, under the ``options`` as that release has kept them."""
    with chat_server(lambda _: reply(said)) as (other, _):
        poqi.ask({voter: f"chat:m@{other}"}, TEXTS, prompt="{input}", cache=f"made{said}")
    asked = json.dumps(["m", f"{api}/chat/completions", [], "", options], sort_keys=True)
    Path("poqi-outputs").mkdir(exist_ok=True)
    log = Path(f"poqi-outputs/.replies-{hashlib.sha256(asked.encode()).hexdigest()[:16]}.jsonl")
    with log.open("a") as file:
        file.write(next(Path(f"made{said}").glob(".replies-*")).read_text())
    arrays = {**np.load(f"made{said}/{voter}.npz")}
    note = json.loads(str(arrays["note"]))
    note["model"]["name"] = f"chat:m@{api}?{'&'.join(map('='.join, options.items()))}"
    np.savez(f"poqi-outputs/{voter}.npz", **arrays | {"note": np.array(json.dumps(note))})


@pytest.mark.slow  # Runs models.
@pytest.mark.each_value
@pytest.mark.parametrize("voter", ["m", "renamed"])
@pytest.mark.parametrize(("name", "kept"), [("code", "***"), ("apiKey", "SECRET")])
def test_the_replies_of_release_0_22_are_found_by_one_address(name, kept, voter, capsys) -> None:
    with chat_server() as (api, requests):
        log_as_0_22("m", api, {name: kept}, "paid")
        assert main(["evaluate", "--outputs=poqi-outputs", "--html=a.html"]) == 0
        assert "SECRET" not in "".join(capsys.readouterr()) + Path("a.html").read_text("utf-8")
        for _ in range(2):
            assert answers(f"{voter}=chat:m@{api}?{name}=SECRET") == [["paid"] * 2]
        assert not requests
        assert answers(f"{voter}=chat:m@{api}?{name}=OTHER") == [["yes"] * 2]


@pytest.mark.slow  # Runs models.
def test_voters_of_release_0_22_keep_their_own_replies_and_lose_the_key_in_their_name() -> None:
    with chat_server() as (api, requests):
        options = {"temperature": "1", "code": "***", "apiKey": "SECRET"}
        port = api.split(":")[2].partition("/")[0]
        second = f"chat_m@http_127.0.0.1_{port}_v1_temperature_1_code_apiKey_SECRET"
        log_as_0_22("m", api, options, "first")
        log_as_0_22(second, api, options, "second")
        models = [f"chat:m@{api}?temperature=1&code={code}&apiKey=SECRET" for code in "12"]
        for _ in range(2):
            assert answers(*models) == [["first"] * 2, ["second"] * 2]
    assert not requests
    assert len([*Path("poqi-outputs").glob("*.npz")]) == 2
    assert not any(
        "SECRET" in f"{one} {one.read_bytes()}" for one in Path("poqi-outputs").iterdir()
    )
