"""Finished runs as files, so that an interrupted experiment goes on where it stopped.

A file's name is a digest of all that its run depends on: the core, this package, the answers and
the settings.  A run with a user's method or attack is never stored, as no digest covers all that
her code may read.
"""

import base64
import json
import zlib
from contextlib import suppress
from hashlib import sha256
from pathlib import Path

import numpy as np

import poqi_runner
from poqi_common.fileio import write_file
from poqi_core.version import format_fields
from poqi_ensembles.experiments.lying import RunSetting
from poqi_ensembles.experiments.measurement import Measurement
from poqi_ensembles.experiments.methods import AnyMethod, Ensemble, UsersMethod
from poqi_runner.errors import DataError, writing
from poqi_runner.simulation.costs import Costs

_FORMAT = 1


def _digest_of_source() -> str:
    digest = sha256()
    folders = Path(poqi_runner.__path__[0]), Path(__file__).parent.parent
    for file in (file for folder in folders for file in sorted(folder.rglob("*.py"))):
        with suppress(OSError):  # Such as an editor's lock file.
            digest.update(file.read_bytes())
    return digest.hexdigest()


_SOURCE = _digest_of_source()
"""The source of this package and of the runner, which has the attacks and the baselines."""


def has_users_code(method: AnyMethod, setting: RunSetting) -> bool:
    """Return whether a run calls a method or an attack that does not come with PoQI."""
    return isinstance(method, UsersMethod) or setting.attacker.is_users


class RunStore:
    """A folder with the runs on one ensemble."""

    def __init__(
        self, folder: Path, ensemble: Ensemble, core: str, *, is_optional: bool = False
    ) -> None:
        """Open ``folder`` for runs of the rules that have the digest ``core``.

        With ``is_optional``, a run that cannot be written is only not kept.
        """
        self._folder = folder
        self._is_optional = is_optional
        outputs = ensemble.outputs
        table = outputs.vectors.shape, outputs.are_votes, outputs.is_crowd
        # The bytes count the classes for which the vectors have no entry too.
        options = ensemble.given_faults, ensemble.simulate, ensemble.costs and outputs.classes
        settings = core, _SOURCE, np.__version__, options, table
        digest = sha256(repr(settings).encode())
        for array in (*outputs.vectors, outputs.votes, outputs.truth):
            digest.update(np.ascontiguousarray(array).data)
        self._digest = digest.hexdigest()

    def load(self, method: AnyMethod, setting: RunSetting) -> Measurement | None:
        """Return a stored run; None if there is none, or its file is damaged."""
        if has_users_code(method, setting):
            return None
        try:
            fields = json.loads(self._path(method, setting).read_bytes())
            right = np.frombuffer(zlib.decompress(base64.b64decode(fields["right"])), "<i8")
            if fields["costs"] is not None:
                fields["costs"] = Costs(*([*map(tuple, one)] for one in fields["costs"]))
            return Measurement(right, *(fields[name] for name in Measurement._fields[1:]))
        except OSError, ValueError, TypeError, KeyError, zlib.error:
            return None

    def save(self, method: AnyMethod, setting: RunSetting, measurement: Measurement) -> None:
        """Keep a run, unless it has called a user's code.

        Raises:
            DataError: the file cannot be written, and the store is not optional.
        """
        if has_users_code(method, setting):
            return
        right = base64.b64encode(zlib.compress(measurement.right.astype("<i8").tobytes())).decode()
        fields = {**format_fields(_FORMAT), **measurement._asdict(), "right": right}
        path = self._path(method, setting)
        try:
            with writing(path):
                self._folder.mkdir(parents=True, exist_ok=True)
                write_file(path, json.dumps(fields))
        except DataError:
            if not self._is_optional:
                raise

    def _path(self, method: AnyMethod, setting: RunSetting) -> Path:
        assert not isinstance(method, UsersMethod)
        rule = repr(method._replace(title=""))
        kind = setting.attacker.kind
        key = self._digest, rule, kind and kind.__name__, setting.liars, setting.seed
        return self._folder / f"run-{sha256(repr(key).encode()).hexdigest()}.json"
