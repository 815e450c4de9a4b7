"""Which rules of the protocol honest nodes apply in the random runs of a question.

A rule is a :class:`~poqi_core.node.rule_names.Clause`, which the core names in the outputs of a
step.  Random runs can show that a rule is reached, but never that it cannot be.
"""

from collections import Counter
from collections.abc import Mapping
from dataclasses import dataclass, replace
from itertools import islice
from random import Random

from poqi_checker.budget import Budget, ExhaustedError, Resource, bounded_by, check_budget
from poqi_checker.poqi_protocol.adversary.simulation import run_of
from poqi_checker.poqi_protocol.planner.directed import draw_cases
from poqi_checker.poqi_protocol.planner.effort import Effort
from poqi_checker.poqi_protocol.results.counterexamples import RuleError
from poqi_checker.question import Question
from poqi_core.config import Config
from poqi_core.node.rule_names import Clause
from poqi_core.node.step_outputs import AppliedRule
from poqi_core.runs.possible_events import Execution
from poqi_core.runs.run import Run
from poqi_traces.outcome_types import OutcomeTypeError

RULES = {clause.name.lower().replace("_", "-"): clause for clause in Clause}
"""The name by which a user knows a rule, such as ``most-honest`` -> the rule."""


@dataclass(frozen=True)
class RuleCoverage:
    """What the runs have reached.

    Attributes:
        runs: the number of whole runs.
        counts: the name of a rule -> the runs in which an honest node applies it.  A rule that the
            protocol lacks is listed only if a run has reached it all the same.
        examples: the name of each reached rule -> the shortest of those runs, up to its first use.
        exhausted: the limit that has ended the runs early; None if none has.
        error: the first error of an edited rule; such a run does not count.
    """

    runs: int
    counts: Mapping[str, int]
    examples: Mapping[str, Run]
    exhausted: Resource | None = None
    error: str | None = None


def measure_coverage(question: Question, budget: Budget) -> RuleCoverage:
    """Play the first random runs that a check of ``question`` would, as far as ``budget`` lasts."""
    runs, reached, error = 0, Counter[str](), None
    examples: dict[str, Run] = {}
    for instance, seed in islice(draw_cases(question), Effort(question).coverage_runs):
        try:
            with bounded_by(budget):
                run = run_of(question, instance, question.properties, Random(seed)).run
                uses = _find_first_uses(run)
        except ExhaustedError:
            break
        except (RuleError, OutcomeTypeError) as raised:
            error = error or str(raised)
            continue
        runs += 1
        reached.update(uses.keys())
        for name, steps in uses.items():
            if name not in examples or steps < len(examples[name].deliveries):
                examples[name] = replace(run, deliveries=run.deliveries[:steps], loop=None)
    lacking = list_lacking_rules(question.config)
    counts = {name: reached[name] for name in RULES if reached[name] or name not in lacking}
    return RuleCoverage(runs, counts, examples, budget.exhausted, error)


def _find_first_uses(run: Run) -> dict[str, int]:
    """Return the name of each rule that an honest node applies -> the number of that step."""
    execution, first = Execution(run), dict[Clause, int]()
    for number, delivery in enumerate(run.deliveries, 1):
        check_budget()
        for output in execution.perform(delivery).outputs:
            if isinstance(output, AppliedRule) and delivery.node in run.honest:
                first.setdefault(output.clause, number)
    return {name: first[clause] for name, clause in RULES.items() if clause in first}


def list_lacking_rules(config: Config) -> set[str]:
    """Return the rules of other protocols, and those that the readings switch off.

    A rule that an edit has added is not among them.
    """
    readings = config.readings
    is_published = not config.uses_evidence
    has_views = not config.orders_labels
    is_in_force = {
        "election agree object combine relay commit consensus": is_published,
        "convey obey": is_published and readings.decide == "obey",
        "other-view": config.votes_on_other_views,
        "time-out": readings.timeout == "vote",
        "collection-closed": is_published and config.collect is None,
        "collect": config.has_ballots or (is_published and config.collect != 1),
        "vote-log prepare-log commit-log": not config.has_broadcast,
        "rejection penalty reward experts": has_views,
        "most-honest": has_views and readings.conflict_rule != "group",
        "conflict": not config.decides_numbers,
        "hand-in propose-evidence prepare-evidence commit-evidence": config.has_ballots,
        "decide-evidence prove-decision": config.has_ballots,
        "ballot-change": readings.timeout == "ballot",
        "broadcast accept endorse equivocation round-over": config.has_broadcast,
        "compute": config.uses_evidence,
        "pass": config.uses_evidence and has_views,
        "plurality tie-break": config.counts_votes,
        "median": config.decides_numbers,
        "early": config.keep_early,
        "next-sample": False,  # Only an evaluation gives a sample up.
    }
    return {name for names, is_on in is_in_force.items() if not is_on for name in names.split()}
