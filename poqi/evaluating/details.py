"""What ``poqi evaluate --verbose`` adds to the report on classes."""

from collections.abc import Callable, Mapping

from poqi.evaluating.fields import messages_by_kind, rewards_by_node
from poqi_common.fitted_tables import fitted_table
from poqi_common.terminal import fitted
from poqi_ensembles.findings.findings import VoteFindings, is_on_one_machine
from poqi_ensembles.findings.table import name_with_role, table_of_differences
from poqi_runner.voting.accuracy_weights import WEIGHTS
from poqi_runner.voting.rules import Rules

_MOST_REWARDS = 100


def list_details(vote: VoteFindings, rules: Rules, seconds: float) -> dict[str, Callable[[], str]]:
    """Return the name of each detail that this vote has -> a function that formats it.

    The report promises these names, so that it promises only what ``--verbose`` prints.
    """
    details: dict[str, Callable[[], str]] = {}
    if vote.truth is not None:
        details["notes on the baselines"] = lambda: _describe_baselines(vote)
    if versions := vote.versions:
        details["each model's version"] = lambda: _format_versions(versions)
    details["each model's mistakes"] = lambda: table_of_differences(vote)
    if not is_on_one_machine(vote):
        details["rewards"] = lambda: _describe_rewards(vote)
        details["messages"] = lambda: _describe_messages(vote, rules)
    details["times"] = lambda: _describe_times(vote, seconds)
    return details


def _describe_baselines(vote: VoteFindings) -> str:
    received = "" if vote.run is None else "  Each node uses what it has received."
    return fitted(
        f"Weights of the weighted average: {WEIGHTS}.\nMedian and trimmed mean are taken class by "
        f"class; geometric: the geometric median.{received}"
    )


def _format_versions(versions: Mapping[str, str]) -> str:
    return fitted_table([("model", "version"), *versions.items()])


def _describe_rewards(vote: VoteFindings) -> str:
    by_node = rewards_by_node(vote)
    first = min(by_node)
    title = "rewards: the same at every honest node"
    if len({*by_node.values()}) > 1:
        title = f"rewards: as node {first} counts them (other nodes have recorded other rewards)"
    rows = [
        (f"{node:>2}  {name_with_role(vote, node)}", f"{reward:.6g}")
        for node, reward in enumerate(by_node[first][:_MOST_REWARDS])
    ]
    if more := len(vote.node_names) - len(rows):
        rows.append((f"    and {more:,} more", ""))
    return f"{fitted(title)}\n{fitted_table(rows)}"


def _describe_messages(vote: VoteFindings, rules: Rules) -> str:
    sent = sum(messages_by_kind(vote, rules.config(len(vote.node_names))).values())
    decided = len(vote.labels) - len(vote.undecided)
    remark = ", if nodes had sent them"
    if (run := vote.run) is not None:
        remark = f", {run.sent_by_faulty:,} by faulty nodes" if run.sent_by_faulty else ""
    each = f"; {sent / decided:.1f} for each decided sample" if sent and decided else ""
    return fitted(f"messages: {sent:,}{remark}{each}")


def _describe_times(vote: VoteFindings, seconds: float) -> str:
    assert vote.accuracy is not None
    spent = vote.accuracy.vote_seconds
    part = f"vote {spent:.1f} s"
    if vote.run is not None:
        part = f"protocol {spent:.1f} s: {len(vote.labels) / spent:,.0f} samples a second"
    return fitted(f"time: {seconds:.1f} s, of which the {part}")
