"""``poqi explore`` offers exactly the events that are possible."""

import os
import random
import re
import signal
import socket
import subprocess
import sys
from collections.abc import Iterator
from dataclasses import replace
from html import unescape
from io import BytesIO
from pathlib import Path
from random import Random
from urllib.parse import urljoin
from urllib.request import urlopen

import pytest

import poqi_traces
from poqi.explorer.poqi_protocol import ScenarioRun, scenario_of_question
from poqi.main import main
from poqi_checker.instance import parse_patterns
from poqi_checker.question import Question
from poqi_core.messages.events import Received
from poqi_core.readings import PROFILES
from tests.soaking import seed_range
from tests.traces.helpers.served_explorer import Explorer, exploring, words
from tests.traces.helpers.trace_runs import by_name


def options(predictions: str, more: str = "", faults: int = 1) -> list[str]:
    nodes = len(predictions.partition(",")[0])
    return f"-n {nodes} -f {faults} --predictions {predictions} {more}".split()


def saved(trace: poqi_traces.Trace, folder: Path) -> str:
    path = folder / "run.itf.json"
    path.write_text(poqi_traces.write(trace), encoding="utf-8")
    return str(path)


def trace_of(explorer: Explorer, walk: str) -> poqi_traces.Trace:
    return poqi_traces.read_stream(BytesIO(explorer.file(walk).encode()), "walk")


@pytest.fixture(scope="module")
def server(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Explorer]:
    trace = by_name()["forged final"].trace()
    with exploring(saved(trace, tmp_path_factory.mktemp("explored"))) as explorer:
        yield explorer


@pytest.mark.slow  # Replays runs.
@pytest.mark.parametrize("network", ["asynchronous", "rounds"])
@pytest.mark.parametrize("profile", ["paper"])
def test_a_choice_leads_to_the_step_that_its_text_describes(network: str, profile: str) -> None:
    predictions = "?AAB" if profile == "literal" else "?AAB,?ABA"
    with exploring(*options(predictions, f"--network {network} --profile {profile}")) as explorer:
        for seed in seed_range(ci=1, soak=3):
            chance, walk = random.Random(seed), "0"
            while walk.count(".") < 24 and (offered := list(explorer.offered(walk).items())):
                ends = [link for link in offered if re.fullmatch(r"round \d+ ends", link[1])]
                walk, text = chance.choice(ends if ends and chance.random() < 0.3 else offered)
                if (walk, text) not in ends:
                    step = poqi_traces.story(trace_of(explorer, walk))[-1]
                    outcome = "; ".join([*step.changes, *(f"sends {sent}" for sent in step.sent)])
                    assert text == f"{step.what} {outcome}".replace("->", "→")
                    assert not step.changes[0].startswith("ignores it")


@pytest.mark.slow  # Plays many steps of the core.
@pytest.mark.each_value
@pytest.mark.parametrize("profile", ["paper", "hardened"])
@pytest.mark.parametrize("predictions", ["?AAB", "?AAB,?ABA"])
def test_every_honest_step_is_offered_and_no_forged_name(predictions: str, profile: str) -> None:
    """The explorer lists steps as the checker does; the core lists the honest ones by itself."""
    patterns = parse_patterns(predictions)
    question = Question(
        4, 1, PROFILES[profile], predictions=patterns, samples=len(patterns), network="asynchronous"
    )
    run, chance = ScenarioRun(scenario_of_question(question, profile)), random.Random(3)
    while run.length < 24 and (offered := list(run.next_steps())):
        lies = {
            delivery
            for delivery in offered
            if isinstance(delivery.event, Received) and delivery.event.sender == 0
        }
        assert {*offered} - lies == set(run.honest_steps())
        run.take(chance.choice(offered))


@pytest.mark.slow  # Replays runs.
def test_a_violated_property_is_shown_at_the_step_that_breaks_it(
    server: Explorer, tmp_path: Path
) -> None:
    assert "Nothing is violated so far" in server.page("10")
    assert re.findall(r"\S+ is violated.*?(?= Save as)", server.page("11")) == [
        "decided-validity is violated : node 2 decided label C for sample 0, which no honest node "
        "predicted"
    ]
    with exploring(saved(by_name()["dead zone"].trace(), tmp_path)) as stuck:
        assert re.findall(r"(\S+) is violated", words(stuck.get("/")[1])) == ["termination"]


@pytest.mark.slow
def test_a_node_beyond_the_last_ballot_is_not_called_stuck() -> None:
    """A node that exceeds the bound on ballots does not violate ``termination``.

    The bound only limits the search; the node itself could continue.
    """
    with exploring(*options("AAAB", "--profile hardened --ballots 1")) as explorer:
        walk = "0"
        while alone := [
            longer
            for longer, text in explorer.offered(walk).items()
            if not re.match(r"node \d →", text)
        ]:
            walk = alone[0]
        assert explorer.offered(walk) == {}
        assert "Nothing is violated so far" in explorer.page(walk)


@pytest.mark.slow  # Runs a search.
def test_questions_too_large_to_explore_by_hand_are_refused(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    run = replace(by_name()["two words"].run, deliveries=(), views=10**15)
    for arguments, complaint in (
        (options("?" + "A" * 16), "17 nodes are too many to explore by hand"),
        (options("??AABBAABB", "--profile hardened", faults=2), "more than 50,000 messages"),
        ([saved(poqi_traces.record(run, None), tmp_path)], "more than 50,000 messages"),
    ):
        assert main(["explore", *arguments]) == 2
        assert complaint in capsys.readouterr().err


@pytest.mark.slow
def test_links_lead_on_and_back(server: Explorer) -> None:
    status, page = server.get("/")
    assert status == 200
    assert "After 11 steps" in page
    assert 'href="?walk=3#step-3"' in page
    assert "No step matches the filter" in server.get("/?walk=3&only=nonsense")[1]
    _, earlier = server.get("/?walk=3&only=CLASSIFIES")
    (choice,) = re.findall(r'<li><a href="(\?walk=3\.[^"#]*)', earlier)
    _, further = server.get(unescape(choice))
    assert "After 4 steps" in further
    assert 'href="?walk=3#step-3"' in further
    assert f'href="{choice}#step-4"' in further


def test_a_round_ends_by_a_link_once_nothing_is_left_in_it() -> None:
    with exploring(*options("AAAA", "--network rounds")) as explorer:
        walk = "0"
        while "round 0 ends" not in (page := explorer.page(walk)):
            assert "It can end when" in page
            walk += ".0"
        (end,) = (to for to, text in explorer.offered(walk).items() if text == "round 0 ends")
        assert "This is round 1." in explorer.page(end)


@pytest.mark.slow
def test_a_saved_run_is_a_trace_with_or_without_a_violation(server: Explorer) -> None:
    trace = by_name()["forged final"].trace()
    assert trace_of(server, "11").breach == trace.breach
    half = trace_of(server, "5")
    assert half.breach is None
    assert half.run.deliveries == trace.run.deliveries[:5]


@pytest.mark.parametrize(
    "walk", ["", "x", "12", "-1", "0.-1", "0.99999", "1e9", "9" * 5000, "0" + ".0" * 600]
)
def test_an_invalid_run_in_the_address_is_refused_in_one_line(server: Explorer, walk: str) -> None:
    for path in ("/", "/walk.itf.json"):
        status, reason = server.get(f"{path}?walk={walk or '.'}")
        assert status == 400
        assert reason.startswith("there is no such run: ")
        assert "\n" not in reason


@pytest.mark.parametrize(
    "host",
    ["", "evil.example", "evil.example:{port}", "127.0.0.1", "127.0.0.1:{port}.evil.example"],
)
def test_requests_for_another_host_name_are_refused(server: Explorer, host: str) -> None:
    """A web page can try to reach the explorer by DNS rebinding.

    The name ``evil.example`` then resolves to this machine, and the browser sends this name as
    ``Host``.
    """
    assert server.get("/", host.format(port=server.port))[0] == 403
    assert server.get("/", f"localhost:{server.port}")[0] == 200
    assert server.host == "127.0.0.1"


def test_only_the_printed_address_is_answered(server: Explorer) -> None:
    secret = server.url.split("/")[3]
    random = Random(0)
    wrong = ["", "/", f"/{secret[:-1]}", f"/{secret}0", f"/x/{secret}"]
    wrong += [f"/{secret[:at]}x{secret[at + 1 :]}" for at in random.sample(range(len(secret)), 5)]
    refused = [server.get("/", "evil.example")]
    for folder in wrong:
        refused += [server.get_exactly(f"{folder}/{page}") for page in ("", "walk.itf.json?walk=0")]
    assert {status for status, _ in refused} == {403}
    assert not any(secret in text for _, text in refused)
    links = re.findall(r'(?:href|action)="([^"]*)"', server.get("/?walk=0")[1])
    assert len(links) > 3
    for link in links[:5]:
        path = urljoin(server.url, link).partition("#")[0].partition(str(server.port))[2]
        assert server.get_exactly(path)[0] == 200
    with exploring("-n", "3", "-f", "0", "--predictions", "AAA") as other:
        assert other.get_exactly(f"/{secret}/")[0] == 403


@pytest.mark.parametrize(
    "data",
    [b"", b"GET\r\n\r\n", b"\x16\x03\x01\x02", b"GET /" + b"a" * 100_000, b"POST / HTTP/1.1\r\n"],
)
def test_a_client_that_sends_nonsense_does_not_block_others(
    server: Explorer, data: bytes, capfd: pytest.CaptureFixture[str]
) -> None:
    with socket.create_connection(("127.0.0.1", server.port)) as connection:
        connection.sendall(data)
        assert server.get("/?walk=0")[0] == 200
    assert capfd.readouterr().err == ""


@pytest.mark.slow  # Starts other programs.
def test_the_command_says_where_it_serves_and_ends_with_ctrl_c() -> None:
    process = subprocess.Popen(
        [sys.executable, "-m", "poqi", "explore", "-n", "4", "-f", "1", "--predictions", "?AAB"],
        env={**os.environ, "PYTHONPATH": os.pathsep.join(sys.path)},
        stdout=subprocess.PIPE,
        stderr=subprocess.PIPE,
        text=True,
    )
    assert process.stdout is not None
    line = process.stdout.readline()
    served = re.fullmatch(r"exploring at (http://[\d.:]+/\w+/)  \(Ctrl-C ends it\)\n", line)
    assert served is not None
    with urlopen(served[1]) as response:
        assert response.status == 200
    process.send_signal(signal.SIGINT)
    assert process.communicate(timeout=240) == ("\nended\n", "")
    assert process.returncode == 0
