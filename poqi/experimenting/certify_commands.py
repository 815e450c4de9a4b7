"""The commands that compute the certificates which an experiment has left out."""

import shlex
from collections.abc import Mapping, Sequence
from typing import NamedTuple

from poqi.certifying.certification import AttackScenario
from poqi.experimenting.request import ExperimentRequest
from poqi.experimenting.worst_liars import spell_option
from poqi_common.core_edits import name_with_edits
from poqi_common.terminal import printable
from poqi_common.words import without_passwords
from poqi_ensembles.experiments.design import Design
from poqi_ensembles.experiments.methods import AnyMethod, InsideMethod


class CertifyCommands(NamedTuple):
    """What a command must know of an experiment's request.

    Attributes:
        source: the options that name the answers; None if they are in memory.
        models: the names of all models in these.
        rules: the title of a method -> its ``FILE.py:NAME``, if it has one.
    """

    source: Sequence[str] | None
    models: tuple[str, ...]
    rules: Mapping[str, str]

    def spell(self, scenario: AttackScenario, method: AnyMethod, profile: str) -> str:
        """Return the command for one method and choice of liars, or the call if there is none."""
        names, (liars,) = scenario.outputs.names, scenario.placements
        is_part, is_rule = names != self.models, isinstance(method, InsideMethod)
        if self.source is None:
            arguments = [f"faults={scenario.faults}", f"faulty_nodes={[*liars]}", f"{profile=}"]
            arguments += ["rule=..."] * is_rule + [f"nodes={[*names]}"] * is_part
            return printable(f"poqi.certify(..., {', '.join(arguments)})")
        words = ["poqi", "certify", "-f", str(scenario.faults), *self.source]
        if is_part:
            words += spell_option("--nodes", ",".join(names))
        words += ["--faulty-nodes", ",".join(map(str, liars)), "--profile", profile]
        if is_rule:
            words += spell_option("--rule", self.rules.get(method.title, "FILE.py:NAME"))
        return printable(without_passwords(shlex.join(words)))


def prepare_commands(
    request: ExperimentRequest, design: Design, source: Sequence[str] | None, models: Sequence[str]
) -> CertifyCommands:
    """Return the commands for the methods of a design, also once these are called edited."""
    rules = {
        name_with_edits(method.title, is_edited): rule
        for method, rule in zip(design.methods, request.list_rules_in_files(), strict=True)
        for is_edited in (False, True)
        if rule
    }
    return CertifyCommands(source, (*models,), rules)
