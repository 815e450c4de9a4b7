"""The theorem of ``poqi prove`` that the code takes only steps of the proved model."""

import time
from dataclasses import dataclass

from poqi_checker.budget import Budget, ExhaustedError, bounded_by
from poqi_checker.poqi_protocol.conformance.check import forbidden_step
from poqi_checker.poqi_protocol.conformance.explanation import proved_of_the_code, step_in_words
from poqi_checker.poqi_protocol.proofs.solver import LemmaResult, ProofVerdict, Theorem
from poqi_common.resources import cores
from poqi_common.words import counted
from poqi_core.config import Config
from poqi_core.readings import HARDENED


@dataclass(frozen=True)
class ConformanceLemma:
    """The lemma that the code keeps to the proof with the N, f and readings of ``config``."""

    config: Config

    @property
    def name(self) -> str:
        """The size of the system."""
        return counted(self.config.nodes, "node")

    def answer(self, seconds: float | None) -> LemmaResult:
        """Run the check of :mod:`..conformance`, which ``poqi check`` also runs."""
        started = time.monotonic()
        verdict = ProofVerdict.PROVED
        shown = None
        reason = None
        try:
            with bounded_by(Budget(seconds=seconds)):
                step = forbidden_step(self.config, cores())
        except ExhaustedError:
            verdict = ProofVerdict.UNDETERMINED
            reason = "the time ran out"
        else:
            if step is None:
                shown = proved_of_the_code(self.config)
            else:
                verdict = ProofVerdict.REFUTED if step.is_confirmed else ProofVerdict.UNDETERMINED
                reason = step_in_words(step)
        return LemmaResult(self.name, verdict, time.monotonic() - started, shown, reason)


CONFORMANCE_THEOREM = Theorem(
    "core-keeps-to-relation",
    "Every step of the running protocol, profile hardened, is a step of the proved model.",
    "the N below, every state and event",
    (
        ConformanceLemma(Config(4, 1, HARDENED)),
        ConformanceLemma(Config(7, 2, HARDENED)),
    ),
)
"""The theorem that the running protocol takes only steps that the proof of agreement allows."""
