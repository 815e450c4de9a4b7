"""Whether the second process has the state on which a user's rules and attacks depend.

That process imports the user's modules afresh, and so lacks what a script has put into them, such
as learned weights.  No copy can cover all state.  So both processes call the code on the same
inputs, and compare.
"""

import random
import sys
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from functools import partial
from typing import NamedTuple

import numpy as np
from numpy.typing import NDArray

from poqi_common.arguments import spell_either
from poqi_ensembles.experiments.design import Design
from poqi_ensembles.experiments.lying import Attacker, Conspiracy, RunSetting
from poqi_ensembles.experiments.methods import Ensemble, InsideMethod
from poqi_ensembles.experiments.user_code import ExperimentError

_RANDOM_SAMPLES, _MOST_TABLES = 200, 20
"""A rule gets random votes for so many samples, in tables of the real size."""

_ATTACKED_SAMPLES = 20

type _Array = NDArray[np.int64] | NDArray[np.float64]

type _Result = _Array | None
"""What a call has returned; None if it has failed, which the real run will report."""


class Probe(NamedTuple):
    """What a rule or an attack returns for fixed inputs, twice; and the module that has it."""

    first: Sequence[_Result]
    second: Sequence[_Result]
    module: str


class GeneratorStates(NamedTuple):
    """The states of the global random generators of Python, numpy and torch."""

    python: tuple[object, ...]
    numpy: object
    torch: NDArray[np.uint8] | None

    @classmethod
    def read(cls) -> GeneratorStates:
        """Return the present states; torch is not imported for that."""
        torch = sys.modules.get("torch")
        of_torch = None if torch is None else torch.get_rng_state().numpy()
        return cls(random.getstate(), np.random.get_state(legacy=False), of_torch)

    def restore(self) -> None:
        """Give the generators these states."""
        random.setstate(self.python)
        np.random.set_state(self.numpy)  # type: ignore[arg-type]
        if self.torch is not None and (torch := sys.modules.get("torch")) is not None:
            torch.set_rng_state(torch.from_numpy(self.torch))


def probe_user_code(ensemble: Ensemble, design: Design) -> dict[str, Probe]:
    """Return a name such as "the method mine" -> its probe, for the code that runs elsewhere."""
    probes = {}
    for method in design.methods:
        if isinstance(method, InsideMethod):
            calls = [partial(method.decide, ensemble, votes) for votes in _list_tables(ensemble)]
            probes[f"the method {method.title}"] = _probe(calls, method.function)
    liars = max(design.placements, key=len)
    for attacker in design.attackers:
        # An attack that is a function is only called in the first process.
        if liars and attacker.is_users and attacker.kind is not None:
            attack = partial(_attack_first_samples, ensemble, attacker, liars)
            probes[f"the attack {attacker.title}"] = _probe([attack], attacker.kind)
    return probes


def compare_probes(
    expected: Mapping[str, Probe], found: Mapping[str, Probe], *, is_same_core: bool
) -> Iterator[str]:
    """Yield a warning for each code whose results differ, perhaps by its lots or by the core.

    Raises:
        ExperimentError: some results differ, and only a lack of state can be the cause.
    """
    remedy = spell_either(
        command="let its file compute or load that state",
        call="keep that state in an object that you pass",
    )
    for who, (first, second, module) in expected.items():
        if _are_equal(first, found[who].first):
            continue
        differs = f"{who} gives other results for the same input on the unchanged rules"
        cause = (
            f"their process imports {module} afresh, and lacks what you have changed since, such "
            f"as learned weights; {remedy}"
        )
        if not _are_equal(first, second):
            yield f"{differs}; if that is not only by the lots that it draws, {cause}"
        elif not is_same_core:
            yield f"{differs}; unless it calls what you have edited in poqi_core, {cause}"
        else:
            raise ExperimentError(f"{differs}: {cause}")


def _list_tables(ensemble: Ensemble) -> list[NDArray[np.int64]]:
    """Return the real votes, and random ones, since weights only show where models differ."""
    outputs = ensemble.outputs
    tables = min(_MOST_TABLES, -(-_RANDOM_SAMPLES // outputs.samples))
    classes = outputs.vectors.shape[2]
    drawn = np.random.default_rng(0).integers(classes, size=(tables, *outputs.votes.shape))
    return [*map(outputs.classes_at, (outputs.votes, *drawn))]


def _attack_first_samples(ensemble: Ensemble, attacker: Attacker, liars: tuple[int, ...]) -> _Array:
    return Conspiracy(ensemble, RunSetting(attacker, liars, 0)).try_attack(_ATTACKED_SAMPLES)


def _probe(calls: Sequence[Callable[[], _Array]], code: object) -> Probe:
    first, second = ([*map(_try, calls)] for _ in range(2))
    module = getattr(getattr(code, "func", code), "__module__", None)
    return Probe(first, second, "your modules" if module in (None, "__main__") else str(module))


def _try(call: Callable[[], _Array]) -> _Result:
    with _generators_kept():
        try:
            return call()
        except ExperimentError:
            return None


@contextmanager
def _generators_kept() -> Iterator[None]:
    states = GeneratorStates.read()
    try:
        yield
    finally:
        states.restore()


def _are_equal(ones: Sequence[_Result], others: Sequence[_Result]) -> bool:
    # Another number of threads can change the last bits of a sum.
    return all(
        one is other if one is None or other is None else np.allclose(one, other, rtol=1e-6)
        for one, other in zip(ones, others, strict=True)
    )
