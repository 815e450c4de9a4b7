"""What ``poqi certify --witness`` prints, and the trace that it writes."""

import json
import shlex
from pathlib import Path

import poqi_traces
from poqi.certifying.witness import SampleWitness
from poqi_checker.verdict import Verdict
from poqi_common.errors import Exit
from poqi_common.output import STANDARD_STREAM, print_answer, write_result
from poqi_common.terminal import fitted
from poqi_core.version import format_fields
from poqi_ensembles.protocol_names import name_profile


def print_witnesses(witnesses: list[SampleWitness], file: Path | None, *, is_json: bool) -> Exit:
    """Print how each attack has ended, and write the most telling run to ``file``."""
    violated_first = sorted(witnesses, key=lambda witness: witness.verdict != "violated")
    traces = (witness.trace for witness in violated_first if witness.trace)
    trace = next(traces, None) if file else None
    first = witnesses[0]
    lines = [f"Sample {first.sample} has the true label {first.truth}."]
    for witness in witnesses:
        lines += ["", f"{name_profile(witness.profile)}: {witness.verdict}", witness.sentence]
        if witness.verdict == "holds":
            lines.append("That is between machines, where honest votes can come too late.")
    if file is not None and trace is not None:
        write_result(file, poqi_traces.write(trace))
        show = shlex.join(["poqi", "show", str(file)])
        if file != STANDARD_STREAM:
            lines += [
                "",
                f"The run under {trace.profile_name} is in {file}. To read it:",
                f"  {show}",
            ]
    elif file is not None:
        lines += ["", f"There is no run, so {file} was not written."]
    if is_json:
        document = {
            **format_fields(1, "schema"),
            "sample": first.sample,
            "truth": first.truth,
            "damage": first.damage,
            "witnesses": [
                {name: getattr(witness, name) for name in ("profile", "verdict", "sentence")}
                for witness in witnesses
            ],
            "trace": trace and str(file),
        }
        print(json.dumps(document, indent=1))
    else:
        print_answer(fitted("\n".join(lines)), file)
    verdict = Verdict.of_all(Verdict(witness.verdict) for witness in witnesses)
    return Exit.of_verdict(verdict.value)
