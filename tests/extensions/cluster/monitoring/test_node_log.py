"""A node logs each problem once when it begins, and once when it ends."""

from collections.abc import Collection

from poqi_cluster.monitoring.log import NodeLog
from poqi_cluster.monitoring.metrics import Counts, Latency, NodeStatus, metrics
from poqi_cluster.network.transport import Unreached
from poqi_cluster.server.health import ProblemDetector


def status(peers: Collection[int] = (1, 2, 3), waiting: int = 0, **counts: int) -> NodeStatus:
    return NodeStatus(0, 7, 2, waiting, tuple(peers), Counts(**counts))


def said(watch: ProblemDetector, *looks: NodeStatus) -> list[str]:
    return [line for look in looks for line in watch.check(look, {}, {})]


def test_the_log_names_lost_nodes_and_says_when_too_few_are_left() -> None:
    watch = ProblemDetector(needed=3)
    assert said(watch, status()) == ["connected to nodes 1, 2 and 3; 4 nodes are connected"]
    assert said(watch, status(), status([1, 3]), status([1, 3])) == [
        "lost node 2; 3 nodes are connected"
    ]
    few = "lost node 3; 2 nodes are connected, too few to decide: 3 are needed"
    assert said(watch, status([1]), status([1])) == [few]
    assert said(watch, status([2])) == [f"connected to node 2 and {few.replace('3', '1', 1)}"]


def test_the_log_says_once_that_requests_wait_in_vain() -> None:
    watch = ProblemDetector(needed=3)
    said(watch, status(decisions=5))
    stuck = [status(waiting=4, decisions=5)] * 20
    expected = "no decision for 30 s although requests are waiting; now at ballot 2 of sample 7"
    assert said(watch, *stuck) == [expected]
    assert said(watch, status(decisions=6), status(decisions=6)) == ["the nodes decide again"]


def test_the_log_says_when_a_model_is_often_outvoted() -> None:
    watch = ProblemDetector(needed=3)
    said(watch, status(labels=500, outvoted=20))
    looks = [status(labels=500 + n * 100, outvoted=20 + n * 70) for n in (1, 2, 3)]
    (line,) = said(watch, *looks)
    assert line.startswith(
        "the other nodes have outvoted its model on 70 of the last 100 labels; check the model"
    )
    (line,) = said(watch, status(labels=1000, outvoted=231))
    assert line == "the other nodes have outvoted its model on 1 of the last 200 labels"


def test_metrics_are_what_prometheus_reads() -> None:
    lines = metrics(status([1, 3], failures=4), 4, {}, Latency(), {}).splitlines()
    assert "poqi_connected 2" in lines
    assert "poqi_failures 4" in lines
    assert lines[-3:] == ['poqi_peer{node="1"} 1', 'poqi_peer{node="2"} 0', 'poqi_peer{node="3"} 1']
    assert all(line.startswith(("# HELP poqi_", "# TYPE poqi_", "poqi_")) for line in lines)


def test_why_a_peer_is_not_reached_is_told_once_and_known_until_it_is() -> None:
    watch = ProblemDetector(3)
    refused = Unreached("10.0.0.2:7100", "Connection refused")
    silent = Unreached("10.0.0.3:7100", "no answer in time")
    unreached = {1: refused, 2: refused._replace(address="10.0.0.9:7100"), 3: silent}
    lines = [line for _ in range(9) for line in watch.check(status([]), {}, unreached)]
    told = (
        "cannot reach node 1 at 10.0.0.2:7100, node 2 at 10.0.0.9:7100: Connection refused; node "
        "3 at 10.0.0.3:7100: no answer in time; no other node is connected, too few to decide: 3 "
        "are needed"
    )
    assert lines == [told]
    assert watch.problems == {"peers": told}
    assert list(watch.check(status([1, 2]), {}, {3: silent})) == [
        "connected to nodes 1 and 2; 3 nodes are connected"
    ]
    told = "cannot reach node 3 at 10.0.0.3:7100: no answer in time"
    assert watch.problems == {"peers": told}


def test_what_is_wrong_with_the_node_itself_is_told_when_it_begins_and_when_it_is_over() -> None:
    watch = ProblemDetector(3)
    said(watch, status())
    nan, fine = {"model": "it gave NaN"}, dict[str, str]()
    lines = [
        list(watch.check(status(), found, {})) for found in (nan, fine, nan, nan, nan, fine, fine)
    ]
    assert lines == [[], [], [], ["it gave NaN"], [], ["the model gives labels again"], []]


def test_the_histogram_counts_each_answer_in_every_longer_time() -> None:
    latency = Latency()
    for seconds in (0.003, 0.1, 0.2, 100):
        latency.add(seconds)
    lines = metrics(status(), 4, {"model": True}, latency, {}).splitlines()
    assert 'poqi_problem{name="model"} 1' in lines
    buckets = {line for line in lines if line.startswith("poqi_latency_seconds")}
    assert {
        'poqi_latency_seconds_bucket{le="0.01"} 1',
        'poqi_latency_seconds_bucket{le="0.1"} 2',
        'poqi_latency_seconds_bucket{le="0.25"} 3',
        'poqi_latency_seconds_bucket{le="60.0"} 3',
        'poqi_latency_seconds_bucket{le="+Inf"} 4',
        "poqi_latency_seconds_sum 100.303000",
        "poqi_latency_seconds_count 4",
    } <= buckets


def test_a_log_in_text_prints_news_to_stdout_and_errors_to_stderr(capsys, monkeypatch) -> None:
    monkeypatch.setattr(NodeLog, "begin", lambda log, number: None)  # Keep pytest's logging.
    log = NodeLog(in_json=False)
    log.say("starting 4 nodes")
    log.say("node2 has ended", is_error=True)
    assert capsys.readouterr() == ("starting 4 nodes\n", "node2 has ended\n")
