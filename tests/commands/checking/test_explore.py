"""``poqi explore`` offers exactly the events that are possible."""

import http.client
import os
import random
import re
import signal
import socket
import subprocess
import sys
import threading
from collections.abc import Iterator
from dataclasses import replace
from html import unescape
from urllib.request import urlopen

import pytest
from trace_runs import by_name

import poqi_traces
from poqi.explorer.poqi_protocol import (
    END_ROUND,
    PoqiRun,
    Scenario,
    scenario_of_question,
    scenario_of_trace,
)
from poqi.explorer.server import ExplorerServer
from poqi_checker.instance import QuestionError, parse_patterns
from poqi_checker.question import Question
from poqi_core.messages.events import Received
from poqi_core.readings import PROFILES
from poqi_core.runs.run import Delivery
from poqi_traces.itf.file import from_text


def scenario(
    predictions: str = "?AAB",
    *,
    faults: int = 1,
    network: str = "asynchronous",
    profile: str = "paper",
) -> Scenario:
    patterns = parse_patterns(predictions)
    question = Question(
        len(patterns[0]),
        faults,
        PROFILES[profile],
        network=network,
        predictions=patterns,
        samples=len(patterns),
    )
    return scenario_of_question(question, profile)


def random_steps(where: Scenario, seed: int, most: int = 25) -> Iterator[tuple[PoqiRun, Delivery]]:
    """Choose up to ``most`` random events; yield ``(run before the event, event)`` for each."""
    chance = random.Random(seed)
    explored = PoqiRun(where, ())
    for _ in range(most - 1):
        if explored.can_end_round and (not explored.possible_steps or chance.random() < 0.3):
            explored = explored.after(END_ROUND)
        elif explored.possible_steps:
            chosen = chance.randrange(len(explored.possible_steps))
            yield explored, explored.possible_steps[chosen]
            explored = explored.after(chosen)
        else:
            return


@pytest.mark.long
@pytest.mark.parametrize("network", ["asynchronous", "rounds"])
@pytest.mark.parametrize("profile", ["paper", "literal", "hardened"])
def test_a_choice_leads_to_the_step_that_its_text_describes(network: str, profile: str) -> None:
    where = scenario(
        "?AAB" if profile == "literal" else "?AAB,?ABA", network=network, profile=profile
    )
    for seed in range(3):
        for explored, chosen in random_steps(where, seed):
            described = explored.described(chosen)
            deliveries = (*explored.deliveries, chosen)
            trace = poqi_traces.record(where.run(deliveries), None, profile=profile)
            assert poqi_traces.story(trace)[-1] == described
            assert not described.changes[0].startswith("ignores it")


@pytest.mark.parametrize("profile", ["paper", "hardened"])
@pytest.mark.parametrize("predictions", ["?AAB", "?AAB,?ABA"])
def test_every_honest_step_is_offered_and_no_forged_name(predictions: str, profile: str) -> None:
    for explored, _ in random_steps(scenario(predictions, profile=profile), 3):
        lies = {
            delivery
            for delivery in explored.possible_steps
            if isinstance(delivery.event, Received) and delivery.event.sender == 0
        }
        assert {*explored.possible_steps} - lies == set(explored.execution.honest_steps())


def test_a_violated_property_is_shown_at_the_step_that_breaks_it() -> None:
    where = scenario_of_trace(by_name()["forged final"].trace())
    assert list(PoqiRun(where, where.start[:10]).violations()) == []
    ((entry, why),) = PoqiRun(where, where.start).violations()
    assert entry.name == "decided-validity"
    assert why == "node 2 decided label C for sample 0, which no honest node predicted"
    stuck = scenario_of_trace(by_name()["dead zone"].trace())
    assert [entry.name for entry, _ in PoqiRun(stuck, stuck.start).violations()] == ["termination"]


def test_a_node_beyond_the_last_ballot_is_not_called_stuck() -> None:
    """A node that exceeds the bound on ballots does not violate ``termination``.

    The bound only limits the search; the node itself could continue.
    """
    where = scenario("AAAB", profile="hardened")
    deliveries: tuple[Delivery, ...] = ()
    while alone := [
        delivery
        for delivery in PoqiRun(where, deliveries).possible_steps
        if not isinstance(delivery.event, Received)
    ]:
        deliveries = (*deliveries, alone[0])
    assert list(PoqiRun(where, deliveries).violations()) == []


def test_questions_too_large_to_explore_by_hand_are_refused() -> None:
    with pytest.raises(QuestionError, match="17 nodes are too many to explore by hand"):
        scenario("?" + "A" * 16)
    with pytest.raises(QuestionError, match="more than 50,000 messages"):
        scenario("??AABBAABB", faults=2, profile="hardened")
    run = replace(by_name()["two words"].run, deliveries=(), views=10**15)
    with pytest.raises(QuestionError, match="more than 50,000 messages"):
        scenario_of_trace(poqi_traces.record(run, None))


@pytest.fixture(scope="module")
def server() -> Iterator[ExplorerServer]:
    trace = by_name()["forged final"].trace()
    with ExplorerServer(scenario_of_trace(trace).pages(), 0) as running:
        thread = threading.Thread(target=running.serve_forever, args=(0.05,))
        thread.start()
        yield running
        running.shutdown()
        thread.join()


def get(server: ExplorerServer, path: str, host: str | None = None) -> tuple[int, str]:
    connection = http.client.HTTPConnection("127.0.0.1", server.server_port, timeout=240)
    connection.request("GET", path, headers={} if host is None else {"Host": host})
    response = connection.getresponse()
    status, text = response.status, response.read().decode()
    connection.close()
    return status, text


def test_links_lead_on_and_back(server: ExplorerServer) -> None:
    status, page = get(server, "/")
    assert status == 200
    assert "After 11 steps" in page
    assert 'href="/?walk=3#step-3"' in page
    assert "No step matches the filter" in get(server, "/?walk=3&only=nonsense")[1]
    _, earlier = get(server, "/?walk=3&only=CLASSIFIES")
    (choice,) = re.findall(r'<li><a href="(/\?walk=3\.[^"#]*)', earlier)
    _, further = get(server, unescape(choice))
    assert "After 4 steps" in further
    assert 'href="/?walk=3#step-3"' in further
    assert f'href="{choice}#step-4"' in further


def test_a_round_ends_by_a_link_once_nothing_is_left_in_it() -> None:
    pages, walk = scenario("AAAA", network="rounds").pages(), (0,)
    while "round 0 ends" not in (page := pages.html(walk).replace("\xa0", " ")):
        assert "It can end when" in page
        walk = (*walk, 0)
    assert f".{END_ROUND}#" in page
    assert "This is round 1." in pages.html((*walk, END_ROUND)).replace("\xa0", " ")


def test_a_saved_run_is_a_trace_with_or_without_a_violation(server: ExplorerServer) -> None:
    trace = by_name()["forged final"].trace()
    _, whole = get(server, "/walk.itf.json?walk=11")
    assert from_text(whole).breach == trace.breach
    _, half = get(server, "/walk.itf.json?walk=5")
    assert from_text(half).breach is None
    assert from_text(half).run.deliveries == trace.run.deliveries[:5]


@pytest.mark.parametrize(
    "walk", ["", "x", "12", "-1", "0.-1", "0.99999", "1e9", "9" * 5000, "0" + ".0" * 600]
)
def test_an_invalid_run_in_the_address_is_refused_in_one_line(
    server: ExplorerServer, walk: str
) -> None:
    for path in ("/", "/walk.itf.json"):
        status, reason = get(server, f"{path}?walk={walk or '.'}")
        assert status == 400
        assert reason.startswith("there is no such run: ")
        assert "\n" not in reason


@pytest.mark.parametrize(
    "host",
    ["", "evil.example", "evil.example:{port}", "127.0.0.1", "127.0.0.1:{port}.evil.example"],
)
def test_requests_for_another_host_name_are_refused(server: ExplorerServer, host: str) -> None:
    """A web page can try to reach the explorer by DNS rebinding.

    The name ``evil.example`` then resolves to this machine, and the browser sends this name as
    ``Host``.
    """
    assert get(server, "/", host.format(port=server.server_port))[0] == 403
    assert get(server, "/", f"localhost:{server.server_port}")[0] == 200
    assert server.server_address[0] == "127.0.0.1"


@pytest.mark.parametrize(
    "data",
    [b"", b"GET\r\n\r\n", b"\x16\x03\x01\x02", b"GET /" + b"a" * 100_000, b"POST / HTTP/1.1\r\n"],
)
def test_a_client_that_sends_nonsense_does_not_block_others(
    server: ExplorerServer, data: bytes, capfd: pytest.CaptureFixture[str]
) -> None:
    with socket.create_connection(("127.0.0.1", server.server_port)) as connection:
        connection.sendall(data)
        assert get(server, "/?walk=0")[0] == 200
    assert capfd.readouterr().err == ""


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
    served = re.fullmatch(r"exploring at (http://127\.0\.0\.1:\d+/)  \(Ctrl-C ends it\)\n", line)
    assert served is not None
    with urlopen(served[1]) as response:
        assert response.status == 200
    process.send_signal(signal.SIGINT)
    assert process.communicate(timeout=240) == ("\nended\n", "")
    assert process.returncode == 0
