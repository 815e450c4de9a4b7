"""Certificates as the object that ``poqi certify --json`` prints."""

import json

from poqi.certifying.certificate_text import describe_scope
from poqi.certifying.certificates import (
    Certificates,
    Certified,
    name_protocol,
)
from poqi.certifying.certification import (
    AVERAGE,
    AttackScenario,
)
from poqi_core.version import format_fields
from poqi_ensembles.findings.premises import LIES_ARE_PROBABILITIES
from poqi_ensembles.guessing import guess
from poqi_ensembles.kinds.outputs import LoadedAnswers


def format_json(
    certificates: Certificates,
    reading: LoadedAnswers,
    seconds: float,
    witness: str | None,
    warnings: list[str],
) -> str:
    """Return the result as one JSON object; ``witness`` is the command that shows a run."""
    scenario = certificates.scenario
    methods = certificates.methods
    if "synchronous" in certificates.protocols:
        # These come last, so that the other methods keep the places that they were released with.
        for title in name_protocol("synchronous"), *certificates.rules:
            methods[title] = methods.pop(title)
    return json.dumps(
        {
            **format_fields(3, "schema"),
            "nodes": list(scenario.outputs.names),
            "samples": scenario.outputs.samples,
            "faults": scenario.faults,
            "methods": [
                {"method": name, "undetermined": figures}
                if isinstance(figures, str)
                else {
                    "method": name,
                    **_collect_fields(scenario, figures),
                    **_state_assumption(name),
                }
                for name, figures in methods.items()
            ],
            "wrong_without_liars": float((~scenario.right_without_liars).mean()),
            "seconds": round(seconds, 3),
            "scope": describe_scope(certificates),
            "input": guess.as_json(reading),
            "warnings": warnings,
            "witness": witness,
        },
        indent=1,
    )


def _state_assumption(method: str) -> dict[str, str]:
    """Return what a method assumes beyond the ``scope``, which is about the network."""
    return {"assumption": LIES_ARE_PROBABILITIES} if method == AVERAGE else {}


def _collect_fields(scenario: AttackScenario, figures: Certified) -> dict[str, object]:
    """Return the JSON fields of one method."""
    each = zip(scenario.placements, figures.by_placement, strict=True)
    fields: dict[str, object] = {
        "every_placement": figures.shares,
        "placements": [{"faulty": list(liars), **shares} for liars, shares in each],
    }
    if figures.undetermined is not None:
        fields["undetermined"] = figures.undetermined
    if figures.quorum is not None:
        fields["quorum"] = figures.quorum
    if figures.if_named is not None and figures.known_to_break is not None:
        fields["if_named"] = _collect_fields(scenario, figures.if_named)
        fields["known_to_break"] = float(figures.known_to_break.mean())
        fields["samples_in_step"] = figures.in_step
        fields["run"] = figures.run and {
            "faulty": list(figures.run.liars),
            "victim": figures.run.victim,
            "wrong_labels": int(figures.run.wrong[figures.run.victim].sum()),
        }
    return fields
