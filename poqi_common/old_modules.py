"""Modules of earlier releases, and where their contents are today.

Old programs import them, and a pickled result names the modules in which its classes were defined.
"""

import sys
from collections.abc import Mapping, Sequence
from functools import partial
from importlib import import_module
from importlib.machinery import ModuleSpec
from importlib.util import find_spec
from types import CodeType, ModuleType
from typing import TYPE_CHECKING, cast

if TYPE_CHECKING:  # At run time, this import would load thirty modules.
    from importlib.abc import InspectLoader, Loader
else:
    Loader = object

_PUBLIC = ("agree", "boxes", "masks", "numbers")
"""Modules of the runner that had :func:`poqi.agree` and its results."""

_ACTORS = {
    "processes": "order freeze process unread state literals faults properties.observation "
    "diagnostics.errors diagnostics.lint diagnostics.guard",
    "steps": "step interruption diagnostics.purity diagnostics.growth",
    "runs": "run replay simulation runnable result",
    "search": "explore coupling transit_and_history network.dead_messages",
    "effort": "turns random_turns invented_numbers",
    "saving": "checkpoint journal digest fingerprint user_files",
}
"""Folder of ``poqi_checker.actors`` -> the former names of the modules that moved into it."""

_POQI_PROTOCOL = {
    "assumptions.independence": "search_by_views.independence",
    "assumptions.notes": "planner.notes",
    "broadcast_search": "search_of_evidence.broadcast_search",
    "byzantine": "adversary.byzantine",
    "declared_parts": "results.declared_parts",
    "monolithic.abstract_engine": "abstraction.engine",
    "monolithic.abstract_numbers": "abstraction.opaque_numbers",
    "monolithic.abstract_premises": "abstraction.premises",
    "monolithic.abstract_sample": "abstraction.any_sample",
    "monolithic.abstract_scan": "stand_ins.scan",
    "monolithic.abstract_search": "abstraction.search",
    "monolithic.abstract_steps": "abstraction.steps",
    "monolithic.ordered_search": "ordered_search",
    "monolithic.quiet_lies": "plain_search_in_rounds.quiet_lies",
    "monolithic.state_sets": "plain_search_in_rounds.search",
    "monolithic.state_sets_engine": "plain_search_in_rounds.engine",
    "monolithic.state_sets_run": "plain_search_in_rounds.violating_run",
    "outcomes": "analyses.outcomes",
    "plain_search.equal_messages": "all_nodes.equal_messages",
    "plain_search.node_events": "all_nodes.node_events",
    "plain_search.records": "all_nodes.records",
    "plain_search.state_sets": "plain_search_in_rounds.search",
    "plain_search.state_sets_run": "plain_search_in_rounds.violating_run",
    "planner.counterexamples": "results.counterexamples",
    "planner.vacuity": "results.vacuity",
    "planner.verdicts": "results.verdicts",
    "proofs.guards": "conformance.guards",
    "simulation.adversary": "adversary.forger",
    "simulation.run": "adversary.simulation",
    "worst_case": "analyses.worst_case",
}
"""Former module of ``poqi_checker.poqi_protocol`` -> its name today."""

_SEARCHES = {
    "compositional": "search_by_views",
    "evidence": "search_of_evidence",
    "monolithic": "all_nodes",
    "plain_search": "plain_search_in_rounds",
}
"""Former folder of ``poqi_checker.poqi_protocol`` -> its name today."""

_MODELS = {
    "answers": "folders labels tables true_labels",
    "asking": "answering batch_size batches calling chatting checks forms outages pending",
    "cache": "authors reads replies weights",
    "data_sets": "collation items loaders own_batches",
    "estimators": "categories estimator features",
    "images": "pictures preparation published",
    "inputs": "files frame_files leaks needs prompts tensors written",
    "networks": "checkpoints forward hub onnx torch",
    "servers": "chat http pacing remote",
    "tabular": "columns frames rows",
}
"""Folder of ``poqi_runner.models`` -> the modules that moved into it."""

_ENSEMBLES = (
    "agree agreement experiments formats guessing kinds load models paper.earlier_runs "
    "paper.experiments paper.tables protocol_names reading report"
)
"""Folders and modules of ``poqi_runner`` that have the same names in ``poqi_ensembles``."""

_FINDINGS = "answer_array blocs capture findings liars picture premises strays suspects table"
"""Modules of ``poqi_runner.voting`` that moved into ``poqi_ensembles.findings``."""

_USES = {
    ("checking", "comparing"): "baseline comparison four_properties new_deadlock "
    "termination_worker",
    ("checking", "replaying"): "fate recorded replay_answer trace_check validation_answer",
    ("evaluating", "certifying"): "api certificate_json certificate_page certificate_text "
    "certificates certification harm measurement remarks robustness rule_certificates "
    "searched_attacks suggestion whole_run witness witness_output",
}
"""Former and present folder of ``poqi`` -> the modules that moved between them."""

MOVED_MODULES: Mapping[str, tuple[str, ...]] = {
    "checker.ever_shown": ("poqi_checker.system",),
    "checker.model": ("poqi_checker.model",),
    "checker.question": ("poqi_checker.question", "poqi_checker.instance"),
    "checker.simple_system": ("poqi_checker.system",),
    "checker.sweep": ("poqi_checker.answer",),
    "checker.system": ("poqi_checker.system",),
    **{
        f"poqi.{old}.{name}": (f"poqi.{new}.{name}",)
        for (old, new), modules in _USES.items()
        for name in modules.split()
    },
    "poqi.agreed_labels": ("poqi", "poqi.old_names"),
    "poqi.checking.check_from_python": ("poqi",),
    "poqi.clusters.https_requests": ("poqi_cluster.client.https",),
    "poqi.evaluating.certify_from_python": ("poqi",),
    "poqi.help": ("poqi.command_line.dispatch",),
    "poqi.model_checking": ("poqi",),
    "poqi.voting.agreement": ("poqi",),
    "poqi.voting.boxes": ("poqi",),
    "poqi.voting.numbers": ("poqi",),
    **{
        f"poqi_checker.actors.{old}": (f"poqi_custom.{folder}.{old.rpartition('.')[2]}",)
        for folder, modules in _ACTORS.items()
        for old in modules.split()
    },
    "poqi_checker.model": ("poqi_custom.model",),
    "poqi_checker.actors.scheduler": ("poqi_custom.search.engines",),
    "poqi_checker.poqi_protocol.analyses.membership": ("poqi_custom.membership",),
    "poqi_checker.poqi_protocol.membership": ("poqi_custom.membership",),
    **{
        f"poqi_checker.poqi_protocol.{old}": (f"poqi_checker.poqi_protocol.{new}",)
        for old, new in _POQI_PROTOCOL.items()
    },
    "poqi_core.faults_and_partitions": ("poqi_core.runs.faults_and_networks",),
    "poqi_core.history": (),
    "poqi_core.messages": ("poqi_core.messages.events", "poqi_core.messages.message_types"),
    "poqi_core.outputs": ("poqi_core.node.step_outputs",),
    **{
        f"poqi_core.protocols.{name}": ("poqi_core.protocols.rules",)
        for name in ("primary_and_leader", "rewards", "thresholds", "ties")
    },
    "poqi_core.run": ("poqi_core.runs.run",),
    "poqi_core.state": ("poqi_core.node.state", "poqi_core.node.counted_messages"),
    **{f"poqi_runner.agreement.{name}": ("poqi",) for name in _PUBLIC},
    "poqi_runner.answers.boxes": ("poqi_ensembles.kinds.boxes.detections",),
    "poqi_runner.answers.masks": ("poqi_ensembles.kinds.masks.pixels",),
    "poqi_runner.answers.model": ("poqi_ensembles.reading.answers",),
    "poqi_runner.answers.options": ("poqi",),
    "poqi_runner.answers.votes": ("poqi_runner.votes",),
    "poqi_runner.formats.numpy": ("poqi_runner.numpy_files", "poqi_ensembles.formats.numpy"),
    "poqi_runner.kinds.options": ("poqi",),
    "poqi_runner.kinds.votes": ("poqi_runner.votes",),
    "poqi_runner.layouts.layout": ("poqi_ensembles.guessing.layout",),
    "poqi_runner.loading.bundled": ("poqi_runner.paper.outputs",),
    "poqi_runner.loading.outputs": ("poqi_ensembles.kinds.outputs",),
    **{
        f"poqi_runner.models.{name}": (f"poqi_ensembles.models.{folder}.{name}",)
        for folder, modules in _MODELS.items()
        for name in modules.split()
    },
    "poqi_runner.models.cache": ("poqi_ensembles.models.cache.outputs",),
    "poqi_runner.models.data_sets": ("poqi_ensembles.models.data_sets.content",),
    "poqi_runner.models.inputs": (
        "poqi_ensembles.models.inputs.input_set",
        "poqi_ensembles.models.inputs.sources",
        "poqi_ensembles.models.inputs.roles",
        "poqi_ensembles.models.inputs.hashes",
        "poqi_ensembles.models.inputs.tables",
    ),
    "poqi_runner.reading.bundled": ("poqi_runner.paper.outputs", "poqi_ensembles.paper.schema"),
    "poqi_runner.run_over_data_set": ("poqi_runner.simulation.run",),
    **{f"poqi_runner.voting.{name}": ("poqi",) for name in (*_PUBLIC, "result")},
    "poqi_runner.voting.vote": ("poqi_ensembles.agreement.vote",),
    "runner.outputs_file": ("poqi_runner.paper.outputs",),
}
"""Old module -> the modules that have its classes and functions today."""

MOVED_PACKAGES: Mapping[str, str] = {
    "poqi_checker.actors": "poqi_custom",
    "poqi_checker.composable": "poqi_checker.separate_views",
    "poqi_checker.engine.hybrid": "poqi_custom.engine.hybrid",
    "poqi_checker.engine.interleavings": "poqi_checker.engine.plain_search",
    "poqi_checker.engine.macro_steps": "poqi_checker.engine.reduced_search",
    "poqi_checker.engine.waiting_events": "poqi_custom.engine.waiting_events",
    "poqi_checker.examples": "poqi_custom.examples",
    **{
        f"poqi_checker.poqi_protocol.{old}": f"poqi_checker.poqi_protocol.{new}"
        for old, new in _SEARCHES.items()
    },
    "poqi_core.ledger": "poqi_cluster.history.ledger",
    **{f"poqi_runner.{name}": f"poqi_ensembles.{name}" for name in _ENSEMBLES.split()},
    **{
        f"poqi_runner.voting.{name}": f"poqi_ensembles.findings.{name}"
        for name in _FINDINGS.split()
    },
}
"""Old package or module -> its name today; the modules of a package have kept their names."""

_MOVED_PREFIXES = tuple(f"{old}." for old in MOVED_PACKAGES)

RENAMED: Mapping[str, str] = {
    "checker.simple_system.SimpleSystem": "System",
    "poqi.agreed_labels._Histories": "StoredHistories",
    "poqi_core.history.Outcome": "ViewOutcome",
    "poqi_core.outputs.Rule": "DecisionRule",
}
"""Class of an old module -> its name today, where that is another."""

_STILL_THERE = ("poqi_core.history", "poqi_core.messages")
"""Old modules whose names are still in use, so that Python does not ask the hook for them."""


def _find_places(module: str) -> tuple[str, ...]:
    """Return the modules that have the contents of an old one today."""
    if module in MOVED_MODULES:
        return MOVED_MODULES[module]
    return () if (today := _find_moved(module)) is None else (today.name,)


def _find_moved(module: str) -> ModuleSpec | None:
    """Return today's spec of a module in one of :data:`MOVED_PACKAGES`; None for other names."""
    for old, new in MOVED_PACKAGES.items():
        if f"{module}.".startswith(f"{old}."):
            return find_spec(new + module.removeprefix(old))
    return None


def _attribute(module: str, name: str) -> object:
    """Import an attribute of an old module from where it is today."""
    today = RENAMED.get(f"{module}.{name}", name)
    places = _find_places(module) if not name.startswith("__") else ()
    for place in (*places, module) if today != name else places:
        if hasattr(import_module(place), today):
            return getattr(import_module(place), today)
    raise AttributeError(f"module {module!r} has no attribute {name!r}")


class _SameModule(Loader):
    """Loader that gives today's module under its old name, also to ``python -m``."""

    def __init__(self, today: ModuleSpec) -> None:
        self._today = today

    def create_module(self, spec: ModuleSpec) -> None:
        """Return None, so that Python creates an empty module."""

    def exec_module(self, module: ModuleType) -> None:
        """Replace the empty module by today's."""
        sys.modules[module.__name__] = import_module(self._today.name)

    def get_code(self, name: str) -> CodeType | None:
        """Return the code of today's module."""
        return cast("InspectLoader", self._today.loader).get_code(self._today.name)


class _OldModules(Loader):
    """Import hook for the names in :data:`MOVED_MODULES` and :data:`MOVED_PACKAGES`."""

    def find_spec(
        self, name: str, path: Sequence[str] | None = None, target: ModuleType | None = None
    ) -> ModuleSpec | None:
        """Return a module spec if ``name`` is an old module or its package; otherwise None."""
        if any(f"{old}.".startswith(f"{name}.") for old in MOVED_MODULES):
            return ModuleSpec(name, self, is_package=True)
        if (today := _find_moved(name)) is None:
            return None
        if today.submodule_search_locations is None:
            return ModuleSpec(name, _SameModule(today), origin=today.origin)
        # With today's package in its place, Python would load each of its modules a second time.
        return ModuleSpec(name, self, is_package=True)

    def create_module(self, spec: ModuleSpec) -> None:
        """Return None, so that Python creates an empty module."""

    def exec_module(self, module: ModuleType) -> None:
        """Make an old module forward attribute lookups to their current locations."""
        for old in (module, *map(import_module, _STILL_THERE)):
            forward_old_names(old.__name__)


class _LeftFolders(_OldModules):
    """Import hook that comes before Python's own, for the names in :data:`MOVED_PACKAGES`.

    Git leaves a former folder in place if it holds compiled files, and Python would import it as an
    empty package.
    """

    def find_spec(
        self, name: str, path: Sequence[str] | None = None, target: ModuleType | None = None
    ) -> ModuleSpec | None:
        """Return a module spec if ``name`` is in a package that has moved; otherwise None."""
        return super().find_spec(name) if f"{name}.".startswith(_MOVED_PREFIXES) else None


def forward_old_names(module: str) -> None:
    """Let an imported module find the names that it once had, such as one that is now a package."""
    vars(sys.modules[module])["__getattr__"] = partial(_attribute, module)


def forwards_old_names(value: object) -> bool:
    """Return whether ``value`` is the hook that :func:`forward_old_names` gives a module."""
    return type(value) is partial and value.func is _attribute


def find_old_modules() -> None:
    """Install the import hooks that keep old module names importable."""
    if not any(isinstance(finder, _OldModules) for finder in sys.meta_path):
        sys.meta_path.insert(0, _LeftFolders())
        sys.meta_path.append(_OldModules())
