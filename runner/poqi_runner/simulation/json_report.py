"""Fields of the JSON report of ``poqi evaluate --json``."""

from dataclasses import asdict

from poqi_core.version import format_fields
from poqi_runner.file_origin import Json
from poqi_runner.simulation.aggregation_rules import WEIGHTS
from poqi_runner.simulation.evaluation import Evaluation


def as_json(evaluation: Evaluation) -> dict[str, Json]:
    """Convert an evaluation to a JSON object, omitting the per-sample labels."""
    document: dict[str, Json] = asdict(evaluation)
    settings, labels = evaluation.settings, evaluation.labels
    del (
        document["agreed"],
        document["signed"],
        document["settings"],
        document["sources"],
        document["quorum"],
    )
    return {
        **format_fields(3, "schema"),
        **document,
        "accuracy": None if labels is None else document["accuracy"],
        "configuration": {
            "nodes": len(evaluation.sources),
            "assumed_faults": settings.assumed_faults,
            "quorum": evaluation.quorum,
            "faulty_nodes": [*settings.faulty_nodes],
            "attack": settings.attack if settings.faulty_nodes else None,
            "amplitude": settings.amplitude,
            "network": settings.network,
            "seed": settings.seed,
            "profile": settings.profile,
            "readings": {
                name: value if isinstance(value, int) else str(value)
                for name, value in settings.readings.items()
            },
            "weights": WEIGHTS,
        },
        "outputs": [
            {
                "node": node,
                "name": source.name,
                "file": str(source.path),
                "kind": source.kind,
            }
            for node, source in enumerate(evaluation.sources)
        ],
        "labels": None if labels is None else {"file": labels},
    }
