"""A voter is the model that has answered, and servers are taken as they are."""

import json
import socket
import time
import warnings
from pathlib import Path
from threading import Lock

import joblib
import numpy as np
import pytest
from sklearn.dummy import DummyClassifier

import poqi
from poqi.main import main
from poqi_ensembles.models.servers import pacing
from poqi_ensembles.models.servers.pacing import Deadline
from tests.ensembles.helpers.chat_servers import Asked, chat_server, reply

pytestmark = [
    pytest.mark.usefixtures("own_folder"),
    pytest.mark.filterwarnings("ignore:no model uses prompt"),
]

TEXTS = [f"text {number}" for number in range(12)]


def answers(model: str, texts: list[str] = TEXTS) -> list[str]:
    return poqi.ask({"m": model}, texts, prompt="{input}").arrays["m"]["answers"].tolist()


@pytest.mark.slow  # Runs models.
def test_one_model_under_several_names_is_named_beside_the_guarantees(
    capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    def answer(asked: Asked) -> object:
        name = "other" if asked.body["model"] == "d" else "loaded<1b>"
        return reply(asked.question[:3], name) | {"system_fingerprint": asked.body["model"]}

    monkeypatch.setenv("COLUMNS", "300")
    Path("a.csv").write_text("text,label\nbad film,bad\nfun film,fun\n")
    warning = "one model, loaded<1b>, has answered for a, b and c;"
    with chat_server(answer) as (api, _):
        options = ["--inputs=a.csv", "--classes=bad,fun", "--prompt={input}"]
        options += [f"--model=chat:{name}@{api}" for name in "abcd"]
        assert main(["evaluate", *options, "--html=a.html"]) == 0
        (line,) = [one for one in capsys.readouterr().out.split("\n") if "if one lies" in one]
        assert warning in line
        assert "loaded<1b>" not in Path("a.html").read_text("utf-8")
        for command in (["robustness"], ["certify", "-f1", "--profile=hardened", "--workers=1"]):
            assert main([*command, *options, "--json"]) == 0
            assert warning in json.loads(capsys.readouterr().out)["warnings"][0]
        assert main(["evaluate", *options, "--nodes=c,d"]) == 0
        assert "one model," not in "".join(capsys.readouterr())
    warning = warning.replace("a, b and c", "c, a and b")  # The folder has the last run's order.
    with pytest.warns(UserWarning, match=warning):
        assert warning in repr(poqi.agree("poqi-outputs"))


@pytest.mark.slow  # Runs models.
@pytest.mark.parametrize("form", ["chat", "function"])
def test_the_cache_never_mixes_two_models(form: str) -> None:
    loaded = ["old"]
    with chat_server(lambda asked: reply(loaded[0], loaded[0])) as (api, _):
        Path("judge.py").write_text(
            "from poqi_cluster.language_model import choose\n"
            f"def judge(texts): return [*choose(texts, ['old', 'new'], '{api}', 'm')]"
        )
        model = f"chat:m@{api}" if form == "chat" else "judge:judge"
        assert answers(model, TEXTS[:4]) == ["old"] * 4
        loaded[0] = "new"
        assert answers(model, TEXTS[2:6]) == ["new"] * 4
        assert answers(model, TEXTS[:2]) == ["new"] * 2


@pytest.mark.slow  # Runs models.
def test_an_alias_tells_apart_models_that_their_servers_call_alike() -> None:
    with chat_server(lambda _: reply("yes", "model.gguf")) as (api, requests):

        def caveats(*after: str) -> str:
            models = {f"m{n}": f"chat:m{n}@{api}{query}" for n, query in enumerate(after)}
            with warnings.catch_warnings(action="ignore"):
                return " ".join(poqi.agree(poqi.ask(models, ["a"], prompt="{input}")).caveats)

        assert "for m0, m1 and m2; " in caveats("", "", "")
        assert "?alias=NAME" in caveats("", "", "")
        assert "for m0 and m2; " in caveats("?alias=llama", "?alias=qwen", "?alias=llama")
        assert caveats("?alias=llama", "?alias=qwen", "?alias=phi") == ""
    assert not any("alias" in one.body or "alias" in one.path for one in requests)


@pytest.mark.slow  # Runs models.
def test_files_with_one_name_are_listed(capsys: pytest.CaptureFixture[str]) -> None:
    for folder in "ab":
        Path(folder).mkdir()
        joblib.dump(DummyClassifier().fit([[0], [1]], [0, 1]), f"{folder}/model.joblib")
    np.save("rows.npy", [[0], [1]])
    main(["evaluate", "--inputs=rows.npy", "--model=a/model.joblib", "--model=b/model.joblib"])
    assert "model is a/model.joblib, b_model.joblib is b/model.joblib" in capsys.readouterr().err


@pytest.mark.slow
def test_a_fallback_costs_only_its_own_answers() -> None:
    def answer(asked: Asked) -> object:
        name = "spare" if asked.question == "hard" else "main"
        return reply(name, name)

    with chat_server(answer) as (api, requests):
        answers(f"chat:m@{api}")
        requests.clear()
        with pytest.warns(UserWarning, match="spare answers in place of main"):
            assert answers(f"chat:m@{api}", ["hard", *TEXTS]) == ["", *["main"] * 12]
        assert len(requests) <= 10


@pytest.mark.slow
def test_a_model_that_takes_over_during_a_run_stops_it() -> None:
    with chat_server(lambda _: reply("yes", "a" if len(requests) < 2 else "b")) as (api, requests):
        with pytest.raises(ValueError, match="b answers in place of a since the middle"):
            answers(f"chat:m@{api}")
        assert poqi.ask({"m": f"chat:m@{api}"}, TEXTS, prompt="{input}").cached == {"m": 0}


@pytest.mark.slow
def test_only_what_can_change_an_answer_is_in_the_key(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("KEY", "secret")
    Path("moved.txt").write_text("{input}")
    with chat_server() as (api, requests):
        answers(f"chat:m@{api}?seed=1&top_p=1", ["a"])
        same = "top_p=1&seconds=9&seed=1&key=KEY&parallel=2&prompt=moved.txt"
        answers(f"chat:m@{api}/chat/completions?{same}", ["a"])
        assert len(requests) == 1
        answers(f"chat:m@{api}?seed=2&top_p=1", ["a"])
        assert len(requests) == 2


@pytest.mark.slow
@pytest.mark.parametrize(
    "failure",
    [
        reply(None) | {"error": {"message": "upstream", "code": 400}},
        reply("half an ans") | {"error": "upstream"},
        {"choices": [{"message": {"content": ""}, "error": {"code": "overloaded"}}]},
        {"choices": [{"message": {"content": None}}]},
        *map(reply, ["", " \n", None]),
    ],
)
def test_an_error_with_the_status_200_is_not_stored(failure: object) -> None:
    replies = {"one": reply("yes"), "two": failure}
    with chat_server(lambda asked: replies[asked.question]) as (api, _):
        with pytest.warns(UserWarning, match="no answer for 1 of 2"):
            answers(f"chat:m@{api}", [*replies])
        replies["two"] = reply("no") | {"error": None}
        assert answers(f"chat:m@{api}", [*replies]) == ["yes", "no"]


@pytest.mark.slow
def test_a_rate_limit_with_the_status_200_is_waited_for() -> None:
    replies = [reply("yes"), {"error": {"code": 429}}]
    with chat_server(lambda _: replies.pop()) as (api, _):
        assert answers(f"chat:m@{api}", ["one"]) == ["yes"]


@pytest.mark.slow
def test_only_its_code_tells_an_account_without_credit_from_a_busy_server() -> None:
    replies = [reply("yes"), (429, {"error": {"message": "busy, but no insufficient_quota"}})]
    with chat_server(lambda _: replies.pop()) as (api, _):
        assert answers(f"chat:m@{api}", ["one"]) == ["yes"]
    refusal = 429, {"error": {"message": "Check your plan.", "code": "insufficient_quota"}}
    with chat_server(lambda _: refusal) as (api, requests):
        with pytest.raises(ValueError, match="429 Check your plan"):
            answers(f"chat:poor@{api}", ["one"])
        assert len(requests) == 1


@pytest.mark.slow
def test_answers_of_release_0_5_stay_except_the_empty_ones() -> None:
    with chat_server(lambda asked: reply(asked.question.strip("-"), "m")) as (api, requests):
        with pytest.warns(UserWarning, match="the reply is empty"):
            answers(f"chat:m@{api}?seconds=5", ["a", "-"])
        arrays = {**np.load("poqi-outputs/m.npz")}
        note = json.loads(str(arrays["note"]))
        note["about"] = {"kind": "texts", "served_as": "m fp_1"}
        np.savez("poqi-outputs/m.npz", **arrays | {"note": np.array(json.dumps(note))})
        next(Path("poqi-outputs").glob(".replies-*")).unlink()
        for _ in range(2):
            requests.clear()
            with pytest.warns(UserWarning, match="the reply is empty"):
                answers(f"chat:m@{api}", ["a", "-"])
            assert {request.question for request in requests} == {"-"}


@pytest.mark.slow
def test_an_empty_reply_that_release_0_23_has_stored_is_asked_for_again() -> None:
    replies = {"one": "yes", "two": "EMPTY"}
    with chat_server(lambda asked: reply(replies[asked.question], "m")) as (api, requests):
        answers(f"chat:m@{api}", [*replies])
        log = next(Path("poqi-outputs").glob(".replies-*"))
        log.write_text(log.read_text().replace('"EMPTY"', "null"))
        arrays = {**np.load("poqi-outputs/m.npz"), "answers": np.array(["yes", ""])}
        np.savez("poqi-outputs/m.npz", **arrays)
        replies["two"] = "no"
        assert answers(f"chat:m@{api}", [*replies]) == ["yes", "no"]
    assert [request.question for request in requests] == ["one", "two", "two"]


@pytest.mark.slow
def test_a_query_stays_in_the_address(monkeypatch: pytest.MonkeyPatch) -> None:
    def answer(asked: Asked) -> object:
        return (400, {"error": "unknown field 'tenant'"}) if "tenant" in asked.body else reply("y")

    monkeypatch.setenv("KEY", "secret")
    query = "api-version=2024-10-21&code=s%2Fecret&tenant=a+b&own_field=3"
    with chat_server(answer) as (api, requests), pytest.warns(UserWarning, match="'tenant' in a"):
        answers(f"chat:m@{api}?max_tokens=5&{query}&seconds=60&key=KEY", ["a"])
    path, body, headers = requests[-1]
    assert path == f"/v1/chat/completions?{query}"
    assert body.keys() == {"model", "messages", "temperature", "max_tokens", "own_field"}
    assert headers["api-key"] == "secret"
    assert "ecret" not in str(np.load("poqi-outputs/m.npz")["note"])


@pytest.mark.slow  # Runs models.
def test_other_servers_keep_their_query_and_name_their_model() -> None:
    said = {"model_name": "net", "outputs": [{"name": "label", "data": ["cat"]}]}
    with chat_server(lambda asked: said if asked.body else {}) as (api, requests):
        models = {name: f"{api[:-1]}2/models/{name}?tenant=x&seconds=60" for name in "ab"}
        asked = poqi.ask(models, ["text"])
    assert {request.path.partition("?")[2] for request in requests} == {"tenant=x"}
    with pytest.warns(UserWarning, match="one model, net, has answered for a and b"):
        poqi.agree(asked)


@pytest.mark.slow
@pytest.mark.usefixtures("without_backoff")
def test_a_server_that_refuses_a_second_request_loses_none() -> None:
    slot = Lock()

    def answer(_: Asked) -> object:
        if not slot.acquire(blocking=False):
            return 503, {"error": "no slot"}
        time.sleep(0.01)
        slot.release()
        return reply("yes")

    with chat_server(answer) as (api, _):
        assert answers(f"chat:m@{api}") == ["yes"] * 12


@pytest.mark.slow  # Runs models.
def test_a_reply_that_ends_before_its_length_is_asked_again() -> None:
    def answer(asked: Asked) -> object:
        is_first = [request.question for request in requests].count(asked.question) == 1
        return (200, {}, {"Content-Length": "99"}) if is_first else reply("yes")

    with chat_server(answer) as (api, requests):
        assert answers(f"chat:m@{api}", ["one"]) == ["yes"]


@pytest.mark.slow
@pytest.mark.parametrize("status", [429, 500, 503])
@pytest.mark.parametrize("parallel", [1, 4])
def test_a_pause_beyond_the_deadline_ends_the_run_without_a_further_request(
    status: int, parallel: int
) -> None:
    refusal = status, {"error": "later"}, {"Retry-After": "3600"}
    with chat_server(lambda _: refusal if requests[3:] else reply("yes")) as (api, requests):
        with pytest.raises(ValueError, match="later"):
            answers(f"chat:m@{api}?parallel={parallel}")
        assert len(requests) <= 3 + parallel  # These were under way.


def test_all_requests_for_a_model_wait_for_the_longest_pause(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    clock, arrivals = [100.0], []
    monkeypatch.setattr(pacing, "monotonic", lambda: clock[-1])
    monkeypatch.setattr(pacing, "sleep", lambda seconds: clock.append(clock[-1] + seconds))

    def send(pause: int, deadline: Deadline) -> None:
        deadline.pause.wait(deadline)
        arrivals.append(clock[-1])
        for seconds in pause, 1:
            deadline.pause.extend(seconds, "busy")

    replies = pacing.Pacer(60, 1, is_per_batch=False).each(send, [30, 5, 90, 0])
    assert arrivals == [100, 130, 135]
    assert str(replies[-1]) == "busy; it asks to wait 90 s"


def test_a_deadline_counts_from_the_last_reply(monkeypatch: pytest.MonkeyPatch) -> None:
    clock = {"now": 100.0, "reply": 0.0}
    monkeypatch.setattr(pacing, "monotonic", lambda: clock["now"])
    deadline = Deadline(10, lambda: clock["reply"], turns=3)
    for now, last_reply, left in (104, 90, 6), (112, 109, 7), (128, 127, 2):
        clock.update(now=now, reply=last_reply)
        assert deadline.left() == left


@pytest.mark.slow  # Runs models.
def test_a_server_that_queues_requests_loses_none() -> None:
    slot = Lock()

    def answer(_: Asked) -> object:
        with slot:
            time.sleep(1)
        return reply("yes")

    with chat_server(answer) as (api, _):
        assert answers(f"chat:m@{api}?seconds=5", TEXTS[:9]) == ["yes"] * 9


@pytest.mark.slow  # Runs models.
def test_a_late_request_is_hung_up() -> None:
    """Otherwise a local server would go on working on it, while the next ones wait."""
    with socket.create_server(("127.0.0.1", 0)) as server:
        with pytest.warns(UserWarning, match="does not answer in time; the option seconds=N"):
            answers(f"chat:m@http://127.0.0.1:{server.getsockname()[1]}?seconds=0.2", ["a"])
        server.settimeout(60)
        with server.accept()[0] as connection, connection.makefile("rb") as request:
            assert request.read()[:4] in (b"POST", b"")
