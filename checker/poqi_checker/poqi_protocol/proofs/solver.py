"""Prove theorems with z3, with a limit of work and a vacuity check per lemma.

A theorem consists of lemmas.  Most lemmas state that premises imply a conclusion.  The other
lemmas show that a bound is tight: the conclusion no longer follows if the bound is weakened, for
example by one node.

A lemma is undetermined if z3 reaches its limit of work, which is the same on every machine, or a
timeout that the user has set.  A lemma with contradictory premises is vacuous, and counts as
refuted.
"""

import time
from collections.abc import Callable, Iterable
from dataclasses import dataclass
from enum import Enum
from typing import Protocol

import z3

from poqi_checker.symbolic.solver import checked

_RESOURCES_OF_A_QUERY = 100_000_000
"""The limit of z3's own count of its work (``rlimit``) for a query without a timeout.

The largest query needs a hundredth of it.
"""


class ProofVerdict(Enum):
    """The verdict on a lemma or a theorem."""

    PROVED = "proved"
    REFUTED = "refuted"
    UNDETERMINED = "undetermined"


@dataclass(frozen=True)
class LemmaResult:
    """The result of checking a lemma.

    Attributes:
        shown: a counterexample or details of a successful check, as text; None if there are none.
        reason: why the lemma is not proved; None if it is.
    """

    name: str
    verdict: ProofVerdict
    seconds: float
    shown: str | None = None
    reason: str | None = None


class Lemma(Protocol):
    """A statement that must be true for a theorem to be proved."""

    @property
    def name(self) -> str:
        """The name of the lemma within its theorem."""

    def answer(self, seconds: float | None) -> LemmaResult:
        """Check the lemma, with a timeout of ``seconds``, unless that is None."""


@dataclass(frozen=True)
class Query:
    """A lemma for z3: the premises imply, or do not imply, the conclusion.

    Attributes:
        valid: True if the implication is claimed to hold; False if z3 must find a counterexample.
        occurs: a condition that must be satisfiable together with the premises, to rule out a
            vacuous proof.
        least: the integers to minimise in a counterexample, in order of priority.
        describe: formats a counterexample as text.
    """

    name: str
    premises: tuple[z3.BoolRef, ...]
    conclusion: z3.BoolRef
    valid: bool = True
    occurs: z3.BoolRef | None = None
    least: tuple[z3.ArithRef, ...] = ()
    describe: Callable[[z3.ModelRef], str] | None = None

    def answer(self, seconds: float | None) -> LemmaResult:
        """Check the lemma, with a timeout of ``seconds`` for each call to z3, unless None."""
        started = time.monotonic()
        verdict, shown, reason = self._ask(seconds)
        return LemmaResult(self.name, verdict, time.monotonic() - started, shown, reason)

    def _ask(self, seconds: float | None) -> tuple[ProofVerdict, str | None, str | None]:
        """Return ``(verdict, counterexample as text, reason why the lemma is not proved)``."""
        found, model = self._models(seconds, z3.Not(self.conclusion))
        if found == z3.unknown:
            return ProofVerdict.UNDETERMINED, None, "z3 does not know"
        shown = None if model is None or self.describe is None else self.describe(model)
        if not self.valid:
            if found == z3.sat:
                return ProofVerdict.PROVED, shown, None
            return ProofVerdict.REFUTED, None, "there is no counter-model"
        if found == z3.sat:
            return ProofVerdict.REFUTED, shown, "there is a counter-model"
        found, _ = self._models(seconds, z3.BoolVal(True) if self.occurs is None else self.occurs)
        if found == z3.unknown:
            return ProofVerdict.UNDETERMINED, None, "z3 does not know whether it is vacuous"
        if found == z3.unsat:
            return ProofVerdict.REFUTED, None, "it is vacuous: its premises never occur"
        return ProofVerdict.PROVED, None, None

    def _models(
        self, seconds: float | None, constraint: z3.BoolRef
    ) -> tuple[z3.CheckSatResult, z3.ModelRef | None]:
        """Check whether the premises and ``constraint`` are satisfiable together.

        Return z3's answer, and a model if the answer is ``sat``.
        """
        solver = z3.Optimize() if self.least else z3.Solver()
        if seconds is None:
            solver.set("rlimit", _RESOURCES_OF_A_QUERY)
        else:
            solver.set("timeout", max(1, int(1000 * seconds)))
        solver.add(*self.premises, constraint)
        for integer in self.least:
            solver.minimize(integer)
        found = checked(solver)
        return found, solver.model() if found == z3.sat else None


@dataclass(frozen=True)
class Theorem:
    """A statement in English, and the lemmas that together prove it.

    ``bound`` is the condition on N and f, as text.
    """

    name: str
    english: str
    bound: str
    lemmas: tuple[Lemma, ...]


def worst(verdicts: Iterable[ProofVerdict]) -> ProofVerdict:
    """Combine ``verdicts``: refuted if any is, else undetermined if any is, else proved."""
    found = set(verdicts)
    for verdict in (ProofVerdict.REFUTED, ProofVerdict.UNDETERMINED):
        if verdict in found:
            return verdict
    return ProofVerdict.PROVED
