"""An input that always fails stops no other; a server that fails on everything is given up."""

from contextlib import nullcontext

import numpy as np
import pytest

import poqi
from tests.ensembles.helpers.chat_servers import Asked, chat_server, reply

pytestmark = pytest.mark.usefixtures("own_folder")

TEXTS = [f"text {number}" for number in range(200)]


def ask(model: str, texts: list[str]) -> list[str]:
    return poqi.ask({"m": model}, texts, prompt="{input}").arrays["m"]["answers"].tolist()


@pytest.mark.slow  # Runs models.
@pytest.mark.parametrize(
    ("seed", "status"),
    [
        (0, 503),
        (1, 400),
        *enumerate((402, 503, 504), 2),
    ],
)
@pytest.mark.usefixtures("without_backoff")
def test_failing_inputs_cost_only_their_own_votes_in_each_run(seed: int, status: int) -> None:
    random = np.random.default_rng(seed)
    is_bad = random.random(24) < 0.1
    is_bad[: 1 if status == 504 else random.integers(4, 14)] = True
    texts = [f"{'very long' if bad else 'ok'} {number}" for number, bad in enumerate(is_bad)]
    seconds = 1 if status == 504 else 60

    def answer(asked: Asked) -> object:
        return (status, {"error": "too large"}) if "long" in asked.question else reply("yes")

    with chat_server(answer) as (api, _):
        for _ in range(2):
            with pytest.warns(UserWarning, match=f"no answer for {is_bad.sum()} of 24.*too large"):
                said = ask(f"chat:m@{api}?parallel={1 + seed % 3}&seconds={seconds}", texts)
            assert said == ["" if bad else "yes" for bad in is_bad]


@pytest.mark.slow  # Runs models.
@pytest.mark.filterwarnings("ignore:no model uses prompt")
@pytest.mark.usefixtures("without_backoff")
def test_one_input_does_not_stop_a_server_of_tensors() -> None:
    def answer(asked: Asked) -> object:
        if not asked.body:
            return {}
        texts = asked.body["inputs"][0]["data"]
        outputs = {"outputs": [{"name": "label", "data": texts}]}
        return (503, {}) if TEXTS[0] in texts else outputs

    with chat_server(answer) as (api, _):
        for _ in range(2):
            with pytest.warns(UserWarning, match="no answer for 1 of 12"):
                assert ask(f"{api[:-1]}2/models/m", TEXTS[:12]) == ["", *TEXTS[1:12]]


@pytest.mark.slow  # Runs models.
@pytest.mark.each_value
@pytest.mark.parametrize("cached", [0, 3])
@pytest.mark.parametrize("status", [400, 401, 503])
@pytest.mark.usefixtures("without_backoff")
def test_a_server_that_refuses_everything_is_given_up_early(status: int, cached: int) -> None:
    said = [reply("yes")]
    with chat_server(lambda _: said[0]) as (api, requests):
        if cached:
            ask(f"chat:m@{api}", TEXTS[:cached])
        said[0] = status, {"error": "wrong key"}
        requests.clear()
        with (
            pytest.warns(UserWarning, match=f"no answer for {200 - cached} of 200.*wrong key")
            if status == 400
            else nullcontext(),
            nullcontext() if status == 400 else pytest.raises(ValueError, match="wrong key"),
        ):
            ask(f"chat:m@{api}", TEXTS)
        assert len(requests) <= (20 if status == 400 else 4)


@pytest.mark.usefixtures("without_backoff")
def test_a_server_that_goes_down_ends_the_run_and_keeps_its_replies() -> None:
    with chat_server(lambda _: reply("yes") if len(requests) <= up else (503, {})) as (
        api,
        requests,
    ):
        up = 9
        with pytest.raises(ValueError, match=r"503 .* continues where it stopped"):
            ask(f"chat:m@{api}?parallel=1", TEXTS[:40])
        assert len(requests) < 20
        up = 1000
        assert poqi.ask([f"chat:m@{api}"], TEXTS[:40], prompt="{input}").cached == {"m": 9}
