"""Runs that ``poqi paper tables`` of PoQI 0.10 or earlier has stored.

Such a file is named by a hash of the outputs and the settings, but not of the rules.  It has the
figures of one protocol and of all baselines, but no result for each sample.
"""

import json
from collections.abc import Mapping
from contextlib import suppress
from hashlib import sha256
from pathlib import Path

import numpy as np

from poqi_core.readings import HARDENED, Readings, with_changes
from poqi_ensembles.experiments.design import Design
from poqi_ensembles.experiments.lying import RunSetting
from poqi_ensembles.experiments.measurement import Measurement
from poqi_ensembles.experiments.methods import AnyMethod, BaselineMethod, ProtocolMethod
from poqi_ensembles.paper.experiments import VARIANTS, EvaluatedFile
from poqi_runner.paper.published import AS_PUBLISHED
from poqi_runner.provenance import digest

_FIRST_RELEASE = "0.1.0"
"""The release whose files do not name it."""

_EARLIER_VARIANTS = {
    **{name: readings for name, readings in VARIANTS.items() if name != AS_PUBLISHED},
    "PoQI, hardened": with_changes(HARDENED, {"outcome": "vote"}),
}
"""The variants of the releases before 0.4."""


def runs_without_digest(folder: Path) -> list[Path]:
    """Return the runs of releases up to 0.10, which do not say by which rules they were made."""
    return list(folder.glob(f"{'[0-9a-f]' * 64}.json"))


def variants_of(folder: Path) -> Mapping[str, Readings]:
    """Return the variants for a folder of runs; other ones if a release before 0.4 began it."""
    for path in runs_without_digest(folder):
        with suppress(OSError, ValueError, TypeError, KeyError):
            if "tie_break" not in json.loads(path.read_bytes())["decided_by"]:
                return _EARLIER_VARIANTS
    return VARIANTS


class EarlierRuns:
    """The runs of earlier releases in a folder, for one file of outputs.

    Attributes:
        releases: the releases that made the runs which :meth:`load` has returned.
    """

    def __init__(self, folder: Path, source: EvaluatedFile, design: Design) -> None:
        """Open ``folder`` for the runs of ``design`` on ``source``."""
        self.releases: set[str] = set()
        self._folder = folder
        self._outputs = source.ensemble.outputs
        self._digest = source.path and digest(source.path)
        protocols = [method for method in design.methods if isinstance(method, ProtocolMethod)]
        # The attack ``experts`` follows rewards.  Baselines have none, so the paper's count.
        by_title = {protocol.title: protocol for protocol in protocols}
        has_every_attack = len(design.attackers) > 1
        self._with_baselines = by_title["PoQI, paper"] if has_every_attack else protocols[0]

    def load(self, method: AnyMethod, setting: RunSetting) -> Measurement | None:
        """Return a run, with an empty ``right``; None if there is none, or its file is damaged."""
        if self._digest is None:  # Such runs exist only for files of poqi paper outputs.
            return None
        protocol = method if isinstance(method, ProtocolMethod) else self._with_baselines
        rule = method.name if isinstance(method, BaselineMethod) else "poqi"
        try:
            fields = json.loads(self._path(protocol, setting).read_bytes())
            by_node = list(map(float, fields["accuracy"][rule]))
            differ = float(fields["differing"][rule])
            decided_by = {way: float(share) for way, share in dict(fields["decided_by"]).items()}
        except (OSError, ValueError, TypeError, KeyError):
            return None
        if len(by_node) != self._outputs.nodes - len(setting.liars):
            return None
        self.releases.add(str(fields.get("poqi", _FIRST_RELEASE)))
        ways = decided_by if rule == "poqi" else {}
        return Measurement(np.empty(0, np.int64), by_node, differ, ways, has_large_lies=False)

    def _path(self, protocol: ProtocolMethod, setting: RunSetting) -> Path:
        case = protocol.title, setting.attacker.title, setting.liars, setting.seed
        # Files of PoQI 0.3 have ``outcome=vote`` under the plain name, so plurality needs its own.
        outcome = ["plurality"] if protocol.readings.outcome == "plurality" else []
        key = self._digest, self._outputs.samples, *case, *outcome
        return self._folder / f"{sha256(repr(key).encode()).hexdigest()}.json"
