"""Print, as JSON, the values of the enums that a release's results and outputs can hold."""

import json
from pkgutil import resolve_name

ENUMS = (
    "poqi_checker.budget:Resource",
    "poqi_checker.poqi_protocol.proofs.solver:ProofVerdict",
    "poqi_checker.poqi_protocol.results.verdicts:CheckMethod",
    "poqi_checker.poqi_protocol.results.verdicts:Status",
    "poqi_checker.verdict:Verdict",
    "poqi_common.errors:Exit",
    "poqi_core.history:Facet",
    "poqi_core.node.reasons_to_ignore:Reason",
    "poqi_core.node.rule_names:Clause",
    "poqi_core.node.step_outputs:DecisionRule",
    "poqi_runner.reading.label_match:LabelSource",
    "poqi_runner.reading.label_match:MatchedBy",
    "poqi_runner.reading.names:ColumnRole",
    "poqi_traces.common_order:Order",
    "poqi_traces.counterfactuals.conflicts:RuleInput",
    "poqi_traces.counterfactuals.missing_messages:Absence",
    "poqi_traces.playout:Timing",
    "poqi_traces.tla.failures:Shortage",
    "poqi_traces.tla.validation:Mismatch",
    "poqi_traces.tla.validation:Verdict",
)

if __name__ == "__main__":
    values = {name: {one.name: one.value for one in resolve_name(name)} for name in ENUMS}
    print(json.dumps(values, indent=1))
