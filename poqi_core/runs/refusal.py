"""The reason why a step is impossible, if an event or a signature is lacking."""

from typing import Self

from poqi_core.messages.quoted_signatures import Statement
from poqi_core.runs.run import Delivery


class Refusal(str):
    """A reason that keeps its parts, for callers that have better words for messages.

    Attributes:
        lead: the start of the sentence, such as "round 2 cannot end before".
        lacking: the event that must come first, or the statement that was never signed.
    """

    lead: str
    lacking: Delivery | Statement

    def __new__(cls, lead: str, lacking: Delivery | Statement) -> Self:
        """Return the sentence, which ends with the repr of what is lacking."""
        if isinstance(lacking, Delivery):
            text = f"{lead} node {lacking.node} handles {lacking.event}"
        else:
            text = f"{lead} {lacking}"
        refusal = super().__new__(cls, text)
        refusal.lead, refusal.lacking = lead, lacking
        return refusal

    def __reduce__(self) -> tuple[object, ...]:
        return type(self), (self.lead, self.lacking)
