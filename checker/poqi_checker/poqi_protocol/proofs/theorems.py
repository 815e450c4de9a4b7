"""The list of all theorems, and the scope statement shown in reports."""

from poqi_checker.poqi_protocol.proofs.agreement import AGREEMENT_THEOREMS
from poqi_checker.poqi_protocol.proofs.conformance_lemmas import CONFORMANCE_THEOREM
from poqi_checker.poqi_protocol.proofs.median import MEDIAN_THEOREMS
from poqi_checker.poqi_protocol.proofs.plurality import PLURALITY_THEOREMS
from poqi_checker.poqi_protocol.proofs.quorums import THRESHOLD_THEOREMS
from poqi_checker.poqi_protocol.proofs.solver import Theorem
from poqi_checker.poqi_protocol.proofs.termination import TERMINATION_THEOREM

THEOREMS: tuple[Theorem, ...] = (
    *THRESHOLD_THEOREMS,
    *PLURALITY_THEOREMS,
    *MEDIAN_THEOREMS,
    *AGREEMENT_THEOREMS,
    TERMINATION_THEOREM,
    CONFORMANCE_THEOREM,
)
"""All theorems, in the order of the report."""

SCOPE = (
    "Scope: every N and f within the bound of each theorem, at most f Byzantine nodes, any "
    "asynchronous network, any number of ballots and labels; proved for the steps and thresholds "
    "in docs/design/proofs.md; that the code of the protocol takes only such steps is proved for "
    "four and seven nodes; nobody forges a signature; for termination, z3 proves the lemmas, "
    "docs/design/proofs.md chains them, and poqi check proves the duties of the code."
)
"""The sentence in reports that states what the proofs cover."""
