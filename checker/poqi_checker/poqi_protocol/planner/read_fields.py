"""Search cases while the fields that liars do not vary are watched, and go on if rules read one.

The search then begins again, and liars vary that field (:mod:`..assumptions.open_fields`).  If
they cannot try all its values, the search can still find a violation, but nothing holds.
"""

from collections.abc import Mapping, Sequence
from contextlib import AbstractContextManager, nullcontext
from dataclasses import replace

from poqi_checker.field_watch import FieldReadError, watching_fields
from poqi_checker.instance import Instance
from poqi_checker.poqi_protocol.all_nodes.remembered_rules import WentBackError
from poqi_checker.poqi_protocol.assumptions.open_fields import OpenField, list_open_fields
from poqi_checker.poqi_protocol.results.verdicts import Finding, InstanceResult, Status
from poqi_checker.question import Question
from poqi_core.properties import Property

_OF_WHOLE = (
    "that line uses a whole message; use only the fields that you need, or pass its text straight "
    "to print or logging"
)


class ReadFields:
    """What the searches of some cases of ``question`` have seen the rules read."""

    def __init__(self, question: Question) -> None:
        self._open = (
            list_open_fields(question.config) if question.safeguards.are_rules_edited else {}
        )
        self._drops_quotes = "rewards" in question.abstract and not question.is_for_any_sample
        self._varied: frozenset[str] = frozenset()
        self._may_go_back = False
        self._unexhausted: dict[str, tuple[Status, str]] = {
            name: (Status.READS_UNCOMPARED, f"perhaps {name}, whose class has no slots to watch")
            for name, field in self._open.items()
            if not (field.is_compared or field.can_be_watched)
        }
        """The fields of which a search lacks a value that can matter, with reason and place."""

    def vary_in(self, case: Instance) -> Instance:
        """Return ``case`` with liars that vary the fields that have been read."""
        if self._varied or self._may_go_back:
            return replace(case, read_fields=self._varied, may_go_back=self._may_go_back)
        return case

    def watching(self, case: Instance) -> AbstractContextManager[None]:
        """Raise :class:`.FieldReadError` if the block's search of ``case`` must begin again."""
        watched = [
            field.watched(is_varied=name in self._varied)
            for name, field in self._open.items()
            if self._is_needed(field, case) and name not in self._unexhausted
            if not (field.is_label and name in self._varied)
        ]
        return watching_fields(watched) if watched else nullcontext()

    def _is_needed(self, field: OpenField, case: Instance) -> bool:
        # An abstraction of the rewards also lets honest nodes quote 0, until that is read.
        return _lacks_values(field, case) or (self._drops_quotes and field.is_reward)

    def take(self, read: FieldReadError | WentBackError) -> None:
        """Let the next searches vary the field that has ended one, or forget no message."""
        if isinstance(read, WentBackError):
            self._may_go_back = True
            return
        if (status := self._explain(read)) is not None:
            is_of_whole = read.is_of_whole and status in (Status.READS_REWARD, Status.READS_FIELD)
            place = f"{read.place}; {_OF_WHOLE}" if is_of_whole else read.place
            self._unexhausted[read.field] = status, place
        self._varied |= {read.field}

    def _explain(self, read: FieldReadError) -> Status | None:
        """Return why nothing can hold after ``read``; None if liars can try all values."""
        field = self._open[read.field]
        if not field.is_compared:
            return Status.READS_UNCOMPARED
        if field.is_of_event:
            return Status.READS_EVENT
        if read.is_written or field.is_in_other_messages:
            return Status.SIGNS_FIELD
        if read.field in self._varied:  # It has a value that its type does not list.
            return Status.EXCEEDS_TYPE
        if field.can_be_exhausted:
            return None
        return Status.READS_REWARD if field.is_reward else Status.READS_FIELD

    def find_gap(self, case: Instance) -> tuple[Status, str] | None:
        """Return why nothing holds in ``case``, and the place in the rules; None if it may."""
        gaps = self._unexhausted.items()
        return next((gap for name, gap in gaps if _lacks_values(self._open[name], case)), None)

    def judge(
        self, case: Instance, result: InstanceResult, properties: Sequence[Property]
    ) -> InstanceResult:
        """Return the ``result`` of ``case``, without a ``holds`` that other values may refute."""
        result = replace(result, instance=case, is_watched=True)
        if (gap := self.find_gap(case)) is None:
            return result
        status, place = gap
        # A property that these predictions make vacuous is so for all lies.
        asked = {entry.name for entry in properties if entry.premise(case.predicted_by_honest)}
        withdrawn: Mapping[str, Finding] = {
            one: status
            for one, finding in result.findings.items()
            if one in asked and finding in (Status.HOLDS, Status.VACUOUS)
        }
        if not withdrawn:
            return result
        findings = {**result.findings, **withdrawn}
        return replace(result, findings=findings, met=result.met._replace(place=place))


def _lacks_values(field: OpenField, case: Instance) -> bool:
    return not field.needs_liars or (bool(case.byzantine) and case.fault.forges)
