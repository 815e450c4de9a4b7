"""The lies of the published protocol, made from the fields of its message types alone."""

from collections.abc import Iterator, Sequence
from dataclasses import fields
from fractions import Fraction
from itertools import product
from typing import get_args

from poqi_checker.instance import Instance
from poqi_checker.poqi_protocol.adversary.byzantine import byzantine_messages
from poqi_common.core_edits import edited_rules
from poqi_core.messages.events import Received
from poqi_core.messages.message_types import Commit, LabelMessage, ViewChange
from poqi_core.messages.prediction import ABSTAINS


def list_typed_lies(case: Instance, quotes: Sequence[Fraction] = ()) -> Iterator[Received]:
    """Yield each message within the bounds from each liar, whomever it names as its author.

    Without ``quotes``, the reward is 0, and the sender's own label in a commit is its final one.
    If the validation is edited, an abstention and None stand in place of each label too.
    """
    is_validation_edited = any(
        edit.startswith("node/message_validity.py:") for edit in edited_rules()
    )
    others = (ABSTAINS, None) if is_validation_edited else ()
    config, labels = case.config, (*range(case.labels), *others)
    views = range(case.start_view, case.start_view + len(case.predicted) * case.views)
    values = {
        **dict.fromkeys(("node", "primary"), range(config.nodes)),
        **dict.fromkeys(("label", "prediction", "final"), labels),
        "objection": (False, True),
        "reward": quotes or [Fraction(0)],
        "sample": {config.named(sample) for sample in range(len(case.predicted))},
    }
    for liar, kind in product(case.byzantine if case.fault.forges else (), get_args(LabelMessage)):
        values["view"] = [view + (kind is ViewChange) for view in views]
        for message in product(*(values[field.name] for field in fields(kind))):
            lie = kind(*message)
            if (
                quotes
                or kind is not Commit
                or lie.label == lie.final
                or {lie.label, lie.final} & {*others}
            ):
                yield Received(liar, lie)


def list_widest_lies(case: Instance) -> list[Received]:
    """Return the checker's lies, and those that it leaves out because it expects no effect."""
    listed = (lie.received for lie in byzantine_messages(case))
    return list(dict.fromkeys([*listed, *list_typed_lies(case)]))
