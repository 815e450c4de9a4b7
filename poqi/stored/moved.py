"""Where the classes and functions that old pickles name are today."""

from collections.abc import Iterator
from pkgutil import resolve_name

PACKAGES = {
    "poqi_checker.actors": "poqi_custom",
    "poqi_checker.examples": "poqi_custom.examples",
    "poqi_runner": "poqi_ensembles",
}
"""A package -> the one that has taken over modules of it, under the same names."""

MOVED = {
    "poqi.certifying.api": "Certification",
    "poqi.certifying.robustness": "Robustness RobustnessRow",
    "poqi.certifying.witness": "SampleWitness",
    "poqi.checking.api": "CheckResult Counterexample",
    "poqi_checker.poqi_protocol.results.verdicts": "PropertyResult QuestionResult",
    "poqi_core.messages.events": "BallotCollectionClosed BallotTimeOut CollectionClosed Crash "
    "NextSample Received RoundEnded Sample TimeOut",
    "poqi_core.messages.message_types": "BallotChange Commit Decision DecisionProof EvidenceCommit "
    "EvidencePrepare NodePrediction PrePrepare Prepare PreparedCertificate Proposal Relay "
    "SignedPrediction ViewChange",
    "poqi_core.messages.prediction": "Batch Softmax",
    "poqi_core.node.counted_messages": "Tally",
    "poqi_core.node.reasons_to_ignore": "Reason",
    "poqi_core.node.rule_names": "Clause",
    "poqi_core.node.state": "Answered BallotLog BroadcastLog Candidate Conflict NodeState ViewLog",
    "poqi_core.node.step_outputs": "AppliedRule Conflicted Decided IgnoredEvent Passed Rejected "
    "RewardsSoFar Send Settled Undecided",
    "poqi_core.runs.faults_and_networks": "Fault Partition",
    "poqi_core.runs.run": "Delivery Run",
    "poqi_custom.processes.process": "Packet Signed Turn",
    "poqi_custom.runs.result": "Findings ModelResult",
    "poqi_ensembles.agreement.result": "Agreement",
    "poqi_ensembles.agreement.vote": "_Histories _history_of_labels _history_of_run",
    "poqi_ensembles.findings.blocs": "Cohesion",
    "poqi_ensembles.findings.capture": "Counting DecidingBloc",
    "poqi_ensembles.findings.findings": "VoteFindings",
    "poqi_ensembles.kinds.boxes.detections": "BoxAnswers Detected",
    "poqi_ensembles.kinds.boxes.result": "AgreedBoxes",
    "poqi_ensembles.kinds.masks.pixels": "MaskAnswers",
    "poqi_ensembles.kinds.masks.result": "AgreedMasks",
    "poqi_ensembles.kinds.numbers.result": "AgreedNumbers",
    "poqi_ensembles.kinds.outputs": "LoadedAnswers Source",
    "poqi_ensembles.kinds.truth": "TrueLabels",
    "poqi_ensembles.models.inputs.input_set": "InputSet",
    "poqi_ensembles.models.tabular.rows": "Container NumberColumn SparseRows TableRow TableRows",
    "poqi_runner.simulation.run": "NodeRun SimulatedRun",
    "poqi_runner.votes": "NodeAnswers SparseVotes",
    "poqi_runner.voting.rules": "Rules",
    "poqi_traces.custom.trace": "OwnTrace ToldRun ToldStep",
}
"""A module of today -> the names that have moved into it, from wherever they were."""

RENAMED = {
    "poqi.agreed_labels:_Histories": "poqi.stored.migrations:HistoriesOfRuns",
    "poqi.evaluating.evaluation:_select_samples": "poqi.evaluating.converted_scores:select_samples",
    "poqi_checker.poqi_protocol.results.cross_checks:SearchedCases": (
        "poqi.stored.migrations:NoSearch"
    ),
    "poqi_checker.verdict:Answer": "poqi_checker.poqi_protocol.results.verdicts:QuestionResult",
    "poqi_core.history:Outcome": "poqi_core.history:ViewOutcome",
    "poqi_core.outputs:Rule": "poqi_core.node.step_outputs:DecisionRule",
    "poqi_core.properties:_of_any_records": "poqi_core.properties:_can_fail_from_the_start",
    "poqi_core.properties:_two_decide": "poqi_core.properties:_two_finish_samples",
}
"""What a pickle names -> what stands for it today, where that has another name."""


def find_today(module: str, name: str) -> object:
    """Return what a pickle of any release means by ``name`` in a ``module`` of PoQI.

    Raises:
        LookupError: this release has nothing of the kind.
    """
    for place in _list_places(module, name):
        try:
            return resolve_name(place)
        except AttributeError:
            continue
        except ModuleNotFoundError as error:
            if not f"{place.partition(':')[0]}.".startswith(f"{error.name}."):
                raise  # The module is there, but lacks a package.
    raise LookupError(f"{module}.{name}")


def _list_places(module: str, name: str) -> Iterator[str]:
    yield RENAMED.get(f"{module}:{name}", f"{module}:{name}")
    for old, new in PACKAGES.items():
        if module.startswith(f"{old}."):
            yield f"{new}{module.removeprefix(old)}:{name}"
    yield from (f"{home}:{name}" for home, names in MOVED.items() if name in names.split())
