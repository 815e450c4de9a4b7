"""A chat model's reply is stored under the request that was sent, and only ``fresh`` drops it."""

import hashlib
import json
import shutil
from collections import Counter
from pathlib import Path

import numpy as np
import pandas as pd
import pytest

import poqi
from poqi.main import main
from poqi_ensembles.models.cache.outputs import REQUESTS
from tests.ensembles.helpers.chat_servers import Asked, chat_server, reply
from tests.soaking import scaled

pytestmark = pytest.mark.usefixtures("own_folder")

TEXTS = [f"text {number}" for number in range(6)]


def echo(asked: Asked) -> object:
    return reply(f"{asked.body['model']} got {asked.question}", asked.body["model"])


def answers(model: str, inputs: object, prompt: str = "{input}", **options: object) -> list[str]:
    (arrays,) = poqi.ask([model], inputs, prompt=prompt, **options).arrays.values()
    return arrays["answers"].tolist()


@pytest.mark.slow  # Runs models.
@pytest.mark.parametrize("seed", range(scaled(ci=1, soak=3)))
def test_no_request_is_sent_twice(seed: int) -> None:
    random = np.random.default_rng(seed)
    with chat_server(echo) as (api, requests):
        for _ in range(12):
            texts = random.choice(TEXTS, random.integers(1, 5))
            table = pd.DataFrame({"text": texts, "unused": random.random(len(texts))})
            word, model, voter = (random.choice([*letters]) for letters in ("AB", "mn", "uv"))
            said = answers(f"{voter}=chat:{model}@{api}", table, f"{word} {{text}}")
            assert said == [f"{model} got {word} {text}" for text in texts]
    assert max(Counter((one.body["model"], one.question) for one in requests).values()) == 1


@pytest.mark.slow  # Runs models.
def test_fresh_drops_the_replies_but_not_before_there_is_a_new_one() -> None:
    said = [reply("old")]
    with chat_server(lambda _: said[0]) as (api, _):
        model = f"chat:m@{api}"
        answers(model, TEXTS)
        said[0] = 401, {"error": "no key"}
        with pytest.raises(ValueError, match="no key"):
            answers(model, TEXTS, fresh=True)
        said[0] = reply("new")
        assert answers(model, TEXTS) == ["old"] * 6
        assert answers(model, TEXTS[:1], fresh=True) == ["new"]
        assert answers(model, TEXTS) == answers(f"renamed={model}", TEXTS) == ["new"] * 6


@pytest.mark.slow  # Runs models.
@pytest.mark.parametrize("voter", ["m", "renamed"])
def test_fresh_uses_no_stored_reply(voter: str) -> None:
    Path("a.txt").write_text("\n".join(TEXTS))
    said = ["old"]
    with chat_server(lambda _: reply(said[0])) as (api, requests):
        answers(f"chat:m@{api}", TEXTS)
        said[0] = "new"
        command = ["evaluate", "--inputs=a.txt", "--prompt={input}", "--fresh"]
        assert main([*command, f"--model={voter}=chat:m@{api}"]) == 0
    assert np.load(f"poqi-outputs/{voter}.npz")["answers"].tolist() == ["new"] * 6
    assert len(requests) == 12


@pytest.mark.slow  # Runs models.
@pytest.mark.parametrize("seed", range(scaled(ci=1, soak=3)))
def test_voters_share_replies_only_under_one_alias(seed: int) -> None:
    """One port serves one model after the other, and calls all alike."""
    random, paid = np.random.default_rng(seed), set()
    with chat_server(lambda _: reply(f"by {alias}", "model.gguf")) as (api, requests):
        for _ in range(14):
            alias, voter = random.choice(["", "a", "b"]), random.choice(["u", "v"])
            texts = random.choice(TEXTS[:3], 2).tolist()
            requests.clear()
            said = answers(f"{voter}=chat:model.gguf@{api}?alias={alias}", texts)
            assert said == [f"by {alias}".strip()] * 2
            wanted = {(alias, text) for text in texts}
            assert {(alias, one.question) for one in requests} == wanted - paid
            paid |= wanted


@pytest.mark.slow
def test_fresh_leaves_the_replies_of_other_aliases() -> None:
    with chat_server() as (api, requests):
        for voter, alias, fresh in ("u", "a", False), ("u", "b", True), ("v", "a", False):
            answers(f"{voter}=chat:m@{api}?alias={alias}", ["a"], fresh=fresh)
    assert len(requests) == 2


@pytest.mark.slow
def test_voters_that_sample_from_one_model_keep_their_own_replies() -> None:
    with chat_server(lambda _: reply(f"draw {len(requests)}")) as (api, requests):
        said = [answers(f"{name}=chat:m@{api}?temperature=1", ["a"]) for name in "uvuv"]
    assert said == [["draw 1"], ["draw 2"]] * 2


@pytest.mark.slow  # Runs models.
def test_the_replies_of_a_model_count_again_when_it_is_back() -> None:
    loaded = ["old"]
    with chat_server(lambda _: reply(loaded[0], loaded[0])) as (api, requests):
        texts = [f"text {number}" for number in range(30)]
        answers(f"chat:m@{api}", texts)
        loaded[0] = "new"
        assert answers(f"chat:m@{api}", ["a", texts[0]]) == ["new"] * 2
        loaded[0] = "old"
        requests.clear()
        assert answers(f"chat:m@{api}", ["b", *texts]) == ["old"] * 31
        assert len(requests) <= 12


@pytest.mark.slow
def test_neither_half_a_line_nor_a_lost_log_costs_a_reply() -> None:
    with chat_server(echo) as (api, requests):
        answers(f"chat:m@{api}", TEXTS[:2])
        with next(Path("poqi-outputs").glob(".replies-*")).open("a") as log:
            log.write('\n{"format": 1, "vot')
        answers(f"chat:m@{api}", TEXTS[2:])
        answers(f"chat:m@{api}", TEXTS)
        Path("copy").mkdir()
        shutil.copy("poqi-outputs/m.npz", "copy")
        answers(f"chat:m@{api}", TEXTS, cache="copy")
    assert len(requests) == len(TEXTS)


def stored_by_0_6(file: str, model: str, prompt: str, said: dict[str, str]) -> None:
    """Write replies under their inputs, which are given as the bytes that were hashed."""
    note = {
        "format": 1,
        "poqi": "0.6.0",
        "model": {"name": model, "digest": hashlib.sha256(prompt.encode()).hexdigest()},
        "about": {"kind": "texts", "answered_by": {}},
    }
    hashes = b"".join(hashlib.sha256(one.encode()).digest()[:16] for one in said)
    Path("poqi-outputs").mkdir(exist_ok=True)
    with Path("poqi-outputs", file).open("wb") as stream:
        np.savez(
            stream,
            samples=[*map(str, range(len(said)))],
            answers=[*said.values()],
            hashes=np.frombuffer(hashes, np.uint8),
            note=json.dumps(note),
        )


@pytest.mark.slow
def test_an_old_cache_survives_a_trial_with_another_prompt() -> None:
    with chat_server(echo) as (api, requests):
        stored_by_0_6("m.npz", f"chat:m@{api}", "{input}", {"text a": "paid a"})
        stored_by_0_6(".m.earlier", f"chat:m@{api}", "{input}", {"text b": "paid b"})
        assert answers(f"chat:m@{api}", ["a"], "Try {input}") == ["m got Try a"]
        assert answers(f"chat:m@{api}", ["b", "a"]) == ["paid b", "paid a"]
    assert len(requests) == 1


@pytest.mark.slow
def test_an_old_reply_to_a_rewritten_cell_does_not_count() -> None:
    Path("a.jsonl").write_text('{"v": 3.9}\n{"v": 3.10}\n')
    with chat_server(echo) as (api, _):
        stored_by_0_6("m.npz", f"chat:m@{api}", "{v}", {'{"v": 3.9}': "paid", '{"v": 3.1}': "paid"})
        assert answers(f"chat:m@{api}", "a.jsonl", "{v}") == ["paid", "m got 3.10"]


def test_an_old_reply_to_a_trimmed_cell_counts() -> None:
    Path("a.csv").write_text("text,label\ngood film ,1\nbad film ,0\n")
    with chat_server(echo) as (api, _):
        stored_by_0_6("m.npz", f"chat:m@{api}", "{input}!", {"text good film": "paid"})
        assert answers(f"chat:m@{api}", "a.csv", "{input}!") == ["paid", "m got bad film !"]


@pytest.mark.slow
def test_an_old_file_still_opens_after_a_run_with_another_prompt() -> None:
    with chat_server(echo) as (api, _):
        stored_by_0_6("m.npz", f"chat:m@{api}", "{input}", {"text a": "paid a", "text c": "paid c"})
        stored_by_0_6(".m.earlier", f"chat:m@{api}", "{input}", {"text b": "paid b"})
        stored = [Path("poqi-outputs", file).read_bytes() for file in ("m.npz", ".m.earlier")]
        for _ in range(2):
            assert answers(f"chat:m@{api}", ["b", "a"], "{input}!") == ["m got b!", "m got a!"]
    copies = {file.read_bytes(): file for file in Path("poqi-outputs").glob(".m.*.npz")}
    assert copies.keys() == {*stored}
    assert poqi.agree([copies[stored[0]]]).answers.tolist() == ["paid a", "paid c"]
    assert poqi.agree("poqi-outputs").answers.tolist() == ["m got b!", "m got a!"]


@pytest.mark.slow
def test_a_file_of_0_7_gives_its_replies_without_a_log() -> None:
    with chat_server(echo) as (api, requests):
        paid = answers(f"chat:m@{api}", ["a", "b"])
        arrays = dict(np.load("poqi-outputs/m.npz"))
        note = json.loads(str(arrays["note"]))
        note["about"][REQUESTS] = arrays.pop("keys").tobytes().hex()
        np.savez("poqi-outputs/m.npz", **arrays | {"note": json.dumps(note)})
        for log in Path("poqi-outputs").glob(".replies-*"):
            log.unlink()
        answers(f"chat:m@{api}", ["c"], "Try {input}")
        assert answers(f"chat:m@{api}", ["a", "b"]) == paid
    assert len(requests) == 3
