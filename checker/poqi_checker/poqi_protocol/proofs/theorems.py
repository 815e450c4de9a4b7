"""The list of all theorems, and the scope statement shown in reports."""

from poqi_checker.poqi_protocol.proofs.agreement import AGREEMENT_THEOREMS
from poqi_checker.poqi_protocol.proofs.conformance_lemmas import CONFORMANCE_THEOREM
from poqi_checker.poqi_protocol.proofs.median import MEDIAN_THEOREMS
from poqi_checker.poqi_protocol.proofs.plurality import PLURALITY_THEOREMS
from poqi_checker.poqi_protocol.proofs.quorums import THRESHOLD_THEOREMS
from poqi_checker.poqi_protocol.proofs.solver import Theorem

THEOREMS: tuple[Theorem, ...] = (
    *THRESHOLD_THEOREMS,
    *PLURALITY_THEOREMS,
    *MEDIAN_THEOREMS,
    *AGREEMENT_THEOREMS,
    CONFORMANCE_THEOREM,
)
"""All theorems, in the order of the report."""

SCOPE = (
    "Scope: every N and f within the bound of each theorem, at most f Byzantine nodes, any "
    "asynchronous network, any number of ballots and labels; proved for the steps and thresholds "
    "in docs/design/proofs.md; that the code of the protocol takes only such steps is proved for "
    "four and seven nodes; nobody forges a signature; termination is not proved."
)
"""The sentence in reports that states what the proofs cover."""
