"""Where crashed nodes stop a protocol, in words for the terminal and the page."""

from collections.abc import Collection, Iterator

from poqi_common.arguments import spell_either
from poqi_common.words import counted
from poqi_core import Config
from poqi_ensembles.findings.findings import VoteFindings
from poqi_ensembles.report.markup import LONGEST_NAME, shortened
from poqi_ensembles.report.verdicts import name_leading_role, name_of_sample
from poqi_runner.simulation.crashes import (
    are_too_few_running,
    count_needed_nodes,
    find_helpful_timeout,
)


def describe_stop(vote: VoteFindings) -> Iterator[str]:
    """Yield sentences on where the protocol alone stops because of crashes, and on a remedy."""
    run = vote.run
    if run is None or run.settings is None:
        return
    config = run.settings.config
    if are_too_few_running(config, vote.crashed):
        yield f"The protocol cannot decide: {describe_shortage(config, vote.crashed)}."
    elif run.stuck_by_crash:
        first, role = run.stuck_by_crash[0], name_leading_role(config)
        name = shortened(str(name_of_sample(vote, first)), LONGEST_NAME)
        yield f"The protocol alone never gets past sample {name}, whose {role} is crashed."
        if first == run.interventions[0]:
            total = counted(len(vote.labels), "sample")
            yield f"It stops for good after {first:,} of {total}."
        if timeout := find_helpful_timeout(config, vote.crashed):
            option = spell_either(
                command=f"--reading timeout={timeout}", call=f"readings={ {'timeout': timeout} }"
            )
            yield f"To let the nodes replace a crashed {role}, add {option}."


def describe_shortage(config: Config, crashed: Collection[int]) -> str:
    """Return a clause that compares the running nodes with those that a decision needs."""
    running, needed = config.nodes - len(crashed), count_needed_nodes(config)
    verb = "is" if running == 1 else "are"
    return f"a decision needs {needed} nodes, but {running} of {config.nodes} {verb} running"
