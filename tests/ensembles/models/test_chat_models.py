"""A chat model's vote is its own whole reply, even if its server refuses, is busy or is slow."""

import asyncio
import json
import sys
from collections.abc import Iterator
from contextlib import suppress
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from threading import Event, Thread

import numpy as np
import pytest

import poqi
from poqi.main import main
from poqi_cluster.inputs import inputs_of
from poqi_cluster.language_model import LanguageModelError, choose
from poqi_cluster.models.worker import ModelProcess

CLASSES = ("Negative", "Positive")


class Api(ThreadingHTTPServer):
    """Server whose models repeat the question, or take it as a command such as ``wait``."""

    request_queue_size = 64

    def __init__(self) -> None:
        super().__init__(("127.0.0.1", 0), _Handler)
        self.address = f"http://127.0.0.1:{self.server_port}/v1"
        self.asked: list[str] = []
        self.keys: set[str | None] = set()
        self.has_credit, self.is_over = False, Event()


class _Handler(BaseHTTPRequestHandler):
    server: Api

    def do_GET(self) -> None:
        """Describe a model of the Open Inference Protocol, after it has been busy once."""
        self.server.asked.append(self.path)
        self._say(503 if len(self.server.asked) == 1 else 200, {}, "0")

    def do_POST(self) -> None:
        body = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        text = (
            body["messages"][0]["content"] if "messages" in body else body["inputs"][0]["data"][0]
        )
        self.server.asked.append(text)
        self.server.keys.add(self.headers["Authorization"])
        if not self.headers["User-Agent"].startswith("poqi/") or body.get("model") == "absent":
            self._say(404, {"detail": f"no such model for {self.headers['Authorization']}"})
        elif body.get("model") == "thinker" and "temperature" in body:
            self._say(400, {"error": {"message": "'temperature' does not support 0"}})
        elif text.startswith("wait") and self.server.asked.count(text) == 1:
            self._say(429, {"error": {"message": "slow down"}}, "0.01")
        elif text == "wait forever":
            self._await_other_questions()
            self._say(429, {}, "3600")
        elif text == "filter" or (text.startswith("costly") and not self.server.has_credit):
            self._say(400, {"error": {"message": "filtered"}})
        elif text == "trickle":
            self._say(200, {})
            with suppress(OSError):
                while not self.server.is_over.wait(0.02):
                    self.wfile.write(b"\n")
        elif "messages" not in body:
            self._say(200, {"outputs": [{"name": "label", "data": [text]}]})
        else:
            content, _, end = text.partition("|")
            message = {"content": None if text == "refuse" else content}
            choices = [{"message": message, "finish_reason": end or "stop"}]
            self._say(200, {"model": f"{body['model']}-0613", "choices": choices})

    def _await_other_questions(self) -> None:
        """Let all ``QUESTIONS`` and their retry arrive, since a long pause stops every request."""
        asked = self.server.asked
        if "positive" not in asked:  # Only the failed questions are being repeated.
            return
        for _ in range(500):
            if set(asked) >= set(QUESTIONS) and asked.count("wait, positive") > 1:
                return
            self.server.is_over.wait(0.01)

    def _say(self, status: int, document: object, pause: str = "") -> None:
        self.send_response(status)
        self.send_header("Retry-After", pause)
        self.end_headers()
        self.wfile.write(json.dumps(document).encode())

    def log_message(self, *_: object) -> None:
        """Log nothing."""


@pytest.fixture
def api(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Api]:
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(sys, "path", [*sys.path])
    with Api() as server:
        Thread(target=server.serve_forever, args=(0.01,)).start()
        yield server
        server.is_over.set()
        server.shutdown()


QUESTIONS = {
    "positive": "Positive",
    "**Negative.**": "Negative",
    "<think>\nIs it negative?\n</think>\n\nPositive": "Positive",
    "It is not positive": None,
    "Positive or negative": None,
    "Positive remarks open it, but|length": None,
    "Positive|content_filter": None,
    "refuse": None,
    "filter": None,
    "wait, positive": "Positive",
    "wait forever": None,
}


@pytest.mark.slow
def test_each_text_gets_a_class_or_none(api: Api) -> None:
    assert choose([*QUESTIONS], CLASSES, api.address, "m", seconds=60) == [*QUESTIONS.values()]
    assert api.asked.count("wait, positive") == 2
    with pytest.warns(UserWarning, match="refuses the temperature"):
        assert choose(["positive"], CLASSES, api.address, "thinker") == ["Positive"]
    with pytest.raises(LanguageModelError, match="refuses: 400 filtered"):
        choose(["filter", "filter"], CLASSES, api.address, "m")


@pytest.mark.slow  # Runs models.
def test_a_model_by_name_answers_alike_and_only_failures_are_asked_again(api: Api) -> None:
    def ask() -> poqi.AskedModels:
        with pytest.warns(UserWarning, match="no answer for 5 of 11 inputs, such as 5: .* cut off"):
            return poqi.ask(
                [f"chat:m@{api.address}"], [*QUESTIONS], classes=CLASSES, prompt="{input}"
            )

    asked = ask()
    with pytest.warns(UserWarning, match="m does not name one class in 2 .* 'It is not positive'"):
        assert poqi.agree(asked).answers.tolist() == [*QUESTIONS.values()]
    api.asked.clear()
    assert ask().cached == {"m": 6}
    cut_off = [text for text in QUESTIONS if "|" in text]
    assert {*api.asked} == {"filter", "refuse", "wait forever", *cut_off}


@pytest.mark.slow  # Runs models.
def test_a_failure_inside_a_function_is_not_kept(api: Api) -> None:
    Path("judge.py").write_text(
        "from poqi_cluster.language_model import choose\n"
        f"def judge(texts): return [*choose(texts, {CLASSES}, '{api.address}', 'm')]"
    )
    with pytest.warns(UserWarning, match="such as 1: .* refuses: 400 filtered"):
        poqi.ask(["judge:judge"], ["positive", "costly negative"])
    api.has_credit = True
    asked = poqi.ask(["judge:judge"], ["positive", "costly negative"])
    assert (asked.cached, asked.unanswered) == ({"judge": 0}, {"judge": 0})


@pytest.mark.slow  # Runs models.
def test_both_kinds_of_servers_are_waited_for_until_the_deadline(api: Api) -> None:
    """The server never ends its reply to ``trickle``, so a missed deadline would hang."""
    served = api.address.replace("/v1", "/v2/models/m")
    assert poqi.agree(poqi.ask([served], ["wait"])).answers.tolist() == ["wait"]
    assert (api.asked[:2], api.asked.count("wait")) == (["/v2/models/m"] * 2, 2)
    with pytest.raises(ValueError, match="does not answer in time"):
        poqi.ask([f"{served}?seconds=0.3"], ["trickle"])
    with pytest.raises(LanguageModelError, match="does not answer in time"):
        choose(["trickle"] * 200, CLASSES, api.address, "m", seconds=0.3)
    assert api.asked.count("trickle") <= 9  # Eight at a time, and none after the deadline.


@pytest.mark.slow  # Runs models.
def test_a_panel_gives_its_page_and_keeps_its_secrets(
    api: Api, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.setenv("OPENAI_API_KEY", "secret-of-another-server")
    monkeypatch.setenv("JUDGE_KEY", "secret-key")
    Path("pairs.csv").write_text("question,reply,label\nWhy?,{question} good,good\nHow?,bad,bad\n")
    Path("prompt.txt").write_text('{"of": "{classes}"} {question}\n  Verdict: {reply}\n')
    guarded = api.address.replace("//", "//me:secret-word@")
    models = [f"a@{api.address}", f"org/b:7b@{api.address}?key=JUDGE_KEY", f"c@{guarded}"]
    command = ["evaluate", "--inputs=pairs.csv", "--classes=bad,good", "--prompt=prompt.txt"]
    command += [f"--model=chat:{model}" for model in models]
    assert main([*command, f"--model=chat:absent@{api.address}?key=JUDGE_KEY"]) == 2
    refusal = capsys.readouterr().err
    assert "refuses: 404 no such model for Bearer ***" in refusal
    assert main([*command, "--html=report.html"]) == 0
    printed, page = capsys.readouterr(), Path("report.html").read_text("utf-8")
    assert "3 of 6 answers from the cache" in printed.err
    assert "All models say the same on 2 of 2 samples" in printed.out
    assert '{"of": "bad, good"} Why?\n  Verdict: {question} good' in api.asked
    assert "org/b:7b-0613; prompt " in page
    assert api.keys == {None, "Bearer secret-key", "Basic bWU6c2VjcmV0LXdvcmQ="}
    notes = [
        str(np.load(file)["note"]) if file.suffix == ".npz" else file.read_text()
        for file in Path("poqi-outputs").iterdir()
    ]
    assert "secret-" not in "".join([refusal, *printed, page, *notes])
    Path("prompt.txt").write_text("{reply}")
    assert main(command) == 0
    assert "0 of 6 answers from the cache" in capsys.readouterr().err


@pytest.mark.slow  # Runs models.
def test_without_classes_the_replies_are_texts_whose_verdict_can_be_named(api: Api) -> None:
    Path("texts.txt").write_text("The answer is B. GRADE: C\nThe answer is 12. GRADE: I\n")
    models = [f"chat:{name}@{api.address}" for name in "abcd"]
    assert poqi.agree(poqi.ask(models, ["So the answer is 12."], prompt="{input}")).answers == [
        "12"
    ]
    command = ["evaluate", "--inputs=texts.txt", "--prompt={input}", "--save-labels=agreed.csv"]
    assert (
        main([*command, *(f"--model={m}" for m in models), "--schema", r"extract=GRADE: (\w)"]) == 0
    )
    assert [line.split(",")[1] for line in Path("agreed.csv").read_text().split()[1:]] == ["C", "I"]


@pytest.mark.slow  # Runs models.
def test_one_long_reply_does_not_make_all_long(api: Api) -> None:
    texts = ["Hm. " * 50_000 + "The answer is 7.", *(f"The answer is {n}." for n in range(24))]
    for cached in (0, 25):
        asked = poqi.ask([f"chat:m@{api.address}"], texts, prompt="{input}")
        assert (asked.cached["m"], asked.files["m"].stat().st_size < 300_000) == (cached, True)
    for source in (asked, "poqi-outputs"):
        assert poqi.agree(source).answers.tolist() == ["7", *map(str, range(24))]


@pytest.mark.slow_after_first
@pytest.mark.parametrize(
    ("after", "prompt", "reason"),
    [
        ("", "", "needs a prompt with a place for the input"),
        ("", "promt.txt", "'promt.txt' is neither a file nor"),
        ("", "{text}", r"has \{text\}, but there is only 'input'"),
        ("?key=sk-12345", "{input}", "variable after key= must hold the API key$"),
        ("?seconds=-1", "{input}", "seconds must be a positive number"),
    ],
)
def test_misuse_is_refused_before_any_question(
    api: Api, after: str, prompt: str, reason: str
) -> None:
    with pytest.raises(ValueError, match=reason):
        poqi.ask([f"chat:a@{api.address}", f"chat:b@{api.address}{after}"], ["text"], prompt=prompt)
    assert api.asked == []


@pytest.mark.slow  # Runs real nodes.
def test_a_node_takes_the_same_name(api: Api) -> None:
    Path("prompt.txt").write_text("{input}")

    async def classify() -> object:
        model = ModelProcess(f"chat:m@{api.address}?prompt=prompt.txt", 60, CLASSES)
        try:
            return await model.classify(inputs_of(["positive", "negative|length"])), model.problem[
                :21
            ]
        finally:
            model.stop()

    assert asyncio.run(classify()) == ((1, -1), "the reply was cut off")
