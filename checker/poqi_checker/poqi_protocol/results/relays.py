"""Let liars relay a prepare only after its primary has sent it, wherever a run allows that.

The checker's liars can pass on any prepare, since the paper does not say that it is signed.  Its
authors may have meant that, so a run that needs no such forgery should not show one.
"""

from collections.abc import Callable, Iterator
from dataclasses import replace

from poqi_core.messages.events import Received
from poqi_core.messages.message_content import content_of
from poqi_core.messages.message_types import Prepare
from poqi_core.node.step_outputs import Send
from poqi_core.runs.possible_events import Execution
from poqi_core.runs.run import Delivery, Run


def with_late_relays(run: Run, is_kept: Callable[[Run], bool]) -> Run:
    """Return ``run`` with each early relay moved to the round after the primary's prepare.

    A relay stays where it is if ``is_kept`` refuses the run that would result.
    """
    if run.network != "rounds" or run.config.uses_evidence or not run.fault.forges:
        return run
    for relay, sent_in in list(_early_relays(run)):
        others = [one for one in run.deliveries if one is not relay]
        place = next((at for at, one in enumerate(others) if one.round > sent_in), len(others))
        moved = (*others[:place], relay._replace(round=sent_in + 1), *others[place:])
        if is_kept(later := replace(run, deliveries=moved)):
            run = later
    return run


def _early_relays(run: Run) -> Iterator[tuple[Delivery, int]]:
    """Yield each liar's relay that comes too early, with the round of the primary's prepare."""
    execution, relays = Execution(run), []
    sent_in: dict[object, int] = {}
    for delivery in run.deliveries:
        event = delivery.event
        for output in execution.perform(delivery).outputs:
            message = output.message if isinstance(output, Send) else None
            if isinstance(message, Prepare) and message.primary == delivery.node:
                sent_in[message.view, content_of(message)] = delivery.round
        if isinstance(event, Received) and isinstance(event.message, Prepare):
            if event.sender in run.faulty:
                relays.append((delivery, (event.message.view, content_of(event.message))))
    for delivery, prepare in relays:
        if delivery.round <= sent_in.get(prepare, -1):
            yield delivery, sent_in[prepare]
