"""Settings shown above a run's steps, such as the network and command."""

from poqi_core.messages.prediction import ABSTAINS
from poqi_core.readings import PAPER, PROFILES
from poqi_core.runs.run import Run
from poqi_traces.files.removed_settings import NOT_READINGS
from poqi_traces.text.letters import pattern
from poqi_traces.text.lists_in_words import briefly, counted, node_names
from poqi_traces.text.violation_text import meaning
from poqi_traces.trace import Trace

COMMAND = "found by"
"""The name of the setting that shows the command with which the run was found."""


def run_settings(trace: Trace) -> dict[str, str]:
    """Return the settings of a run as ``{name: text}``, omitting empty ones."""
    run, config = trace.run, trace.run.config
    known = {
        "property": "" if trace.breach is None else f"{trace.breach.property}: {meaning(trace)}",
        "nodes": f"N = {config.nodes}, f = {config.faults}, quorum {config.quorum}",
        "Byzantine" if run.fault.forges else "faulty": _faulty(trace),
        "predictions": ", ".join(
            briefly([pattern(predicted, config.nodes) for predicted in run.predicted])
        )
        + f"   (a letter a node, from node 0; {_signs(run)})",
        "network": f"{_network(run)}, from view {run.start_view}{_bounds(trace)}",
        "readings": _readings(trace),
        COMMAND: trace.origin.command,
        "recorded by": trace.origin.version and f"poqi {trace.origin.version}",
    }
    return {key: value for key, value in known.items() if value}


def _signs(run: Run) -> str:
    """Return the legend for the symbols ``?`` and ``_`` in the patterns of a run."""
    silent = any(ABSTAINS in labels.values() for labels in run.predicted)
    return f"? is {run.fault.adjective}" + (", _ has no answer" if silent else "")


def _faulty(trace: Trace) -> str:
    fault = trace.run.fault
    nodes = node_names(trace.byzantine) if trace.byzantine else "none"
    return nodes if fault.forges else f"{nodes}; fault {fault.name}: {fault.meaning}"


def _network(run: Run) -> str:
    if run.network != "lossy":
        return run.network
    partition = "" if run.partition is None else f", partition {run.partition.text()}"
    return f"lossy (at most {counted(run.losses, 'message')} lost{partition})"


def _bounds(trace: Trace) -> str:
    run, samples = trace.run, trace.run.config.samples
    bounds = []
    if samples is not None:
        bounds.append(counted(samples, "sample"))
    if run.views is not None:
        bounds.append(f"at most {counted(run.views, 'view')} a sample")
    if run.ballots is not None:
        bounds.append(f"at most {counted(run.ballots, 'ballot')} a sample")
    return "".join(f"; {bound}" for bound in bounds)


def _readings(trace: Trace) -> str:
    usual = dict(PROFILES.get(trace.origin.profile, PAPER).items())
    changed = [
        f"{name} = {value}"
        for name, value in trace.run.config.readings.items()
        if value != usual[name] and name not in trace.unknown_settings
    ]
    changed += [
        f"{name} = {trace.unknown_settings[name]}"
        for name in trace.unknown_settings
        if name not in NOT_READINGS
    ]
    return f"profile {trace.origin.profile}" + (f", but {', '.join(changed)}" if changed else "")
