"""Lies with an abstention or ``None`` where a label stands.

The shipped validation refuses them before any rule of the published protocol sees them.  An edit
may let nodes abstain, or vote for no label, and liars can then do so too.
"""

from collections.abc import Iterable, Iterator
from contextlib import suppress
from itertools import chain, islice, product

from poqi_checker.poqi_protocol.assumptions.added_messages import contents, message_of
from poqi_checker.poqi_protocol.assumptions.node_steps import list_node_steps, list_tested_configs
from poqi_checker.poqi_protocol.results.cache import cached_on_disk
from poqi_checker.safeguards import Safeguards
from poqi_core.config import Config
from poqi_core.messages.events import Received
from poqi_core.messages.message_content import with_value
from poqi_core.messages.message_types import LABEL_MESSAGES, LABELS_IN
from poqi_core.messages.prediction import ABSTAINS, Label
from poqi_core.node.message_validity import reason_to_ignore
from poqi_core.node.state import initial
from poqi_core.step import step
from poqi_traces.effects import has_effect

_NON_LABELS = ABSTAINS, None


def list_lies_without_labels(
    config: Config, safeguards: Safeguards, lies: Iterable[Received]
) -> list[Received]:
    """Return ``lies`` with each choice of non-labels that some state may accept."""
    if not safeguards.are_rules_edited:
        return []
    odd = dict.fromkeys(one for usual in lies for one in _take_labels_away(usual))
    return [lie for lie in odd if may_pass_validation(config, safeguards, lie)]


def may_pass_validation(config: Config, safeguards: Safeguards, lie: Received) -> bool:
    """Return whether some state may accept the form of ``lie``.

    Unless the rules have another validation, one state stands for all: the code that refuses a
    malformed message is given no state.
    """
    state = initial(config, (lie.sender + 1) % config.nodes)
    try:
        reason = reason_to_ignore(config, state, lie.sender, lie.message)
    except Exception:  # A validation that cannot handle a value does not accept it.
        return False
    return reason is None or safeguards.has_other_validation


def _take_labels_away(lie: Received) -> Iterator[Received]:
    message = lie.message
    names = LABELS_IN[type(message)] if isinstance(message, LABEL_MESSAGES) else ()
    choices = product(*((getattr(message, name), *_NON_LABELS) for name in names))
    for chosen in islice(choices, 1, None):
        for name, value in zip(names, chosen, strict=True):
            message = with_value(message, name, value)
        yield Received(lie.sender, message)


def list_sent_non_labels(config: Config, safeguards: Safeguards) -> list[Label | None]:
    """Return the non-labels that occur in the lies of a search of all nodes."""
    primary, sample = config.primary(0), config.named(0)
    lies = (Received(primary, message_of(one, primary, primary, 0, sample)) for one in contents(2))
    sent = (lie.message for lie in list_lies_without_labels(config, safeguards, lies))
    found = {getattr(one, name, 0) for one in sent for name in chain(*LABELS_IN.values())}
    return [value for value in _NON_LABELS if value in found]


def refuses_non_labels(config: Config, safeguards: Safeguards) -> bool:
    """Return whether no node heeds such a lie; with another validation, that is only tested."""
    if list_sent_non_labels(config, safeguards._replace(has_other_validation=False)):
        return False
    return not safeguards.has_other_validation or ignores_random_non_labels(config)


@cached_on_disk
def ignores_random_non_labels(config: Config) -> bool:
    """Return whether after varied steps no probe has an effect without its labels."""
    for tested in list_tested_configs(config):
        for one in list_node_steps(tested):
            for lie in (odd for probe in one.probes for odd in _take_labels_away(probe)):
                with suppress(Exception):
                    if has_effect(one.after, *step(tested, one.after, lie)):
                        return False
    return True
