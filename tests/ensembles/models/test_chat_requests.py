"""Chat requests are sent as slots become free, repeated after a failure, and stored at once."""

import re
import time
from collections import Counter
from pathlib import Path
from threading import Barrier, Event, Lock

import pytest

import poqi
from poqi.main import main
from poqi_ensembles.models.load import digest_of, load_model
from tests.ensembles.helpers.chat_servers import Asked, chat_server, reply

pytestmark = pytest.mark.usefixtures("own_folder")

PATIENCE = 60
TEXTS = [f"text {number}" for number in range(41)]


def answers(model: str, texts: list[str] = TEXTS, **options: object) -> list[str]:
    asked = poqi.ask({"m": model}, texts, prompt="{input}", **options)
    return asked.arrays["m"]["answers"].tolist()


@pytest.mark.slow  # Runs models.
@pytest.mark.parametrize("batch_size", [None, 1])
def test_as_many_requests_are_under_way_as_parallel_says(batch_size: int | None) -> None:
    together, lock, under_way, counts = Barrier(20, timeout=PATIENCE), Lock(), set(), []

    def answer(asked: Asked) -> object:
        with lock:
            under_way.add(asked.question)
            counts.append(len(under_way))
        if asked.question != TEXTS[0]:  # The first goes alone.
            together.wait()
        with lock:
            under_way.remove(asked.question)
        return reply(asked.question)

    with chat_server(answer) as (api, _):
        assert answers(f"chat:m@{api}?parallel=20", batch_size=batch_size) == TEXTS
    assert max(counts) == 20


@pytest.mark.slow  # Runs models.
def test_a_slow_request_holds_up_neither_the_others_nor_their_storing() -> None:
    are_stored = Event()

    def answer(asked: Asked) -> object:
        ends = time.monotonic() + PATIENCE
        while asked.question == TEXTS[1] and not are_stored.is_set() and time.monotonic() < ends:
            (log,) = Path("poqi-outputs").glob(".replies-*")
            if log.read_text().count("paid") == len(TEXTS) - 1:
                are_stored.set()
            time.sleep(0.02)
        return reply("paid")

    with chat_server(answer) as (api, _):
        assert answers(f"chat:m@{api}?parallel=2") == ["paid"] * len(TEXTS)
    assert are_stored.is_set()


@pytest.mark.slow  # Runs models.
def test_each_status_from_500_on_is_repeated_and_no_refusal() -> None:
    def answer(asked: Asked) -> object:
        is_first = [one.question for one in requests].count(asked.question) == 1
        return (int(asked.question), {}) if is_first and asked.question != "200" else reply("yes")

    statuses = ["200", "500", "501", "502", "507", "520", "524", "599", "400", "422"]
    with chat_server(answer) as (api, requests):
        model = load_model(f"chat:m@{api}?parallel=10&prompt={{input}}")
        assert model(statuses) == ["yes"] * 8 + [None] * 2


@pytest.mark.slow  # Runs models.
def test_inputs_that_an_outage_has_cost_get_another_turn() -> None:
    def answer(asked: Asked) -> object:
        tries = Counter(one.question for one in requests)[asked.question]
        return (520, {}) if asked.question in TEXTS[3:5] and tries <= 4 else reply("yes")

    with chat_server(answer) as (api, requests):
        assert answers(f"chat:m@{api}?parallel=2", TEXTS[:12]) == ["yes"] * 12
    assert len(requests) == 12 + 2 * 4


@pytest.mark.slow  # Runs models.
@pytest.mark.parametrize("status", [500, 522])
def test_a_server_that_keeps_failing_ends_the_run(status: int) -> None:
    with chat_server(lambda _: (status, {}) if requests[5:] else reply("yes")) as (api, requests):
        with pytest.raises(ValueError, match=f"{status} .* continues where it stopped"):
            answers(f"chat:m@{api}?seconds=0.4")
        assert len(requests) < len(TEXTS)


@pytest.mark.slow  # Runs models.
def test_a_system_prompt_is_sent_and_has_its_own_replies() -> None:
    def answer(asked: Asked) -> object:
        return reply("|".join(f"{one['role']}:{one['content']}" for one in asked.body["messages"]))

    Path("own.txt").write_text("Say {classes}, as {JSON}.\n")
    with chat_server(answer) as (api, requests):
        model = f"chat:m@{api}"
        for _ in range(2):
            assert answers(model, ["a"]) == ["user:a"]
            assert answers(model, ["a"], system="Be brief.") == ["system:Be brief.|user:a"]
            said = answers(f"{model}?system=own.txt", ["a"], classes=["x", "y"])
            assert said == ["system:Say x, y, as {JSON}.|user:a"]
    assert [(one.path, "system" in one.body) for one in requests] == [
        ("/v1/chat/completions", False)
    ] * 3
    assert digest_of(f"{model}?prompt={{input}}") != digest_of(f"{model}?prompt={{input}}&system=a")


@pytest.mark.parametrize(
    ("system", "reason"),
    [
        ("prompts/sytem.txt", "there is no file prompts/sytem.txt"),
        ("Judge {input}", "same for all inputs"),
        ("One of {classes}", "but no classes="),
    ],
)
def test_a_wrong_system_prompt_is_refused(system: str, reason: str) -> None:
    with chat_server() as (api, requests), pytest.raises(ValueError, match=reason):
        answers(f"chat:m@{api}", system=system)
    assert not requests


@pytest.mark.slow
def test_the_command_prints_the_system_prompt(capsys: pytest.CaptureFixture[str]) -> None:
    Path("a.txt").write_text("text")
    with chat_server() as (api, requests):
        options = ["--inputs=a.txt", "--prompt={input}", "--system=Be brief."]
        assert main(["evaluate", *options, f"--model=chat:m@{api}"]) == 0
    assert "the system prompt for m:\n  Be brief.\n" in capsys.readouterr().err
    assert requests[0].body["messages"][0] == {"role": "system", "content": "Be brief."}


REFUSALS = [
    lambda asked: {"error": {"message": f"flagged: {asked.question}"}},
    lambda asked: {"error": {"message": "flagged for the word 'temperature'"}},
    lambda asked: {"error": {"message": "a temperature is private", "param": "messages"}},
    lambda asked: {"detail": [{"msg": "too long", "input": asked.body}]},
]


@pytest.mark.slow  # Runs models.
@pytest.mark.each_value
@pytest.mark.parametrize("place", [0, 2])
@pytest.mark.parametrize("refusal", REFUSALS)
def test_a_refused_input_costs_no_other_its_temperature(refusal, place: int) -> None:
    def answer(asked: Asked) -> object:
        if "temperature" in asked.question:
            return 400, refusal(asked)
        return reply(str(asked.body.get("temperature")))

    texts = [*TEXTS[:place], "my temperature is high", *TEXTS[place:4]]
    with chat_server(answer) as (api, _), pytest.warns(UserWarning, match="no answer for 1 of 5"):
        assert sorted(answers(f"chat:m@{api}?parallel=1", texts)) == ["", *"0000"]


@pytest.mark.slow  # Runs models.
def test_another_refused_field_does_not_take_the_temperature_along() -> None:
    def answer(asked: Asked) -> object:
        if "tenant" in asked.body:
            return 422, {"detail": [{"msg": "extra field", "input": asked.body}]}
        return reply(str(asked.body.get("temperature")))

    with chat_server(answer) as (api, _), pytest.warns(UserWarning, match="refuses 'tenant'"):
        assert answers(f"chat:m@{api}?tenant=x", ["a", "b"]) == ["0", "0"]


@pytest.mark.slow  # Runs models.
@pytest.mark.parametrize("named", [{}, {"param": "temperature"}])
def test_a_refused_temperature_is_told_also_from_the_cache(named: dict[str, str]) -> None:
    refusal = 400, {"error": {"message": "'temperature' takes only its default", **named}}
    with chat_server(lambda one: refusal if "temperature" in one.body else reply("y")) as (
        api,
        got,
    ):
        for _ in range(2):
            with pytest.warns(UserWarning, match="refuses the temperature"):
                assert answers(f"chat:m@{api}", ["the temperature rises", "b"]) == ["y", "y"]
    assert len(got) == 3


@pytest.mark.slow  # Runs models.
@pytest.mark.parametrize("limit", ["max_tokens", "max_completion_tokens", "num_predict"])
def test_a_cut_off_reply_names_the_limit_that_was_given(limit: str) -> None:
    cut = {"choices": [{"finish_reason": "length", "message": {"content": ""}}]}
    with chat_server(lambda _: cut) as (api, _), pytest.warns(UserWarning, match="cut off") as said:
        answers(f"chat:m@{api}?{limit}=5", ["a"])
    assert re.findall(r"(\w+)=N", str(said[0].message)) == [limit]
