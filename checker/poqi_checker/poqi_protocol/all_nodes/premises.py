"""Test on random events what the searches of all nodes together assume of the protocol's code.

- The searches of a repaired protocol skip an event that a node has ignored, forever or until its
  next sample or ballot.  The test delivers such events anyway, and the node must still do nothing.
- Searches defer the votes (prepares and commits) of faulty nodes until they can complete a quorum.
  The test checks that a vote has no effect before that.
- Searches keep only the number of the signers of a certificate.
"""

from collections import Counter
from collections.abc import Hashable, Iterable
from contextlib import suppress
from dataclasses import replace
from random import Random

from poqi_checker.instance import Instance
from poqi_checker.poqi_protocol.all_nodes.signers import anonymous_message, anonymous_output
from poqi_checker.poqi_protocol.all_nodes.system import (
    HonestMessage,
    PoqiSystem,
    PossibleEvent,
    can_wait,
)
from poqi_checker.poqi_protocol.assumptions.authors import ignores_impostors
from poqi_checker.poqi_protocol.assumptions.node_steps import list_node_steps, list_tested_configs
from poqi_checker.poqi_protocol.assumptions.sampling import Walk, passes_on_random_walks
from poqi_checker.poqi_protocol.results.cache import cached_on_disk
from poqi_checker.safeguards import Safeguards
from poqi_checker.system import Ignored, Outcome
from poqi_core.config import Config
from poqi_core.messages.events import Received
from poqi_core.node.step_outputs import Output
from poqi_core.sameness import Key, are_same, key_of
from poqi_core.step import step
from poqi_traces.effects import has_effect, results_in

_EVER = 10**6
"""A bound on views and ballots that is too high to be reached in this test."""


@cached_on_disk
def ignored_events_have_no_effect(config: Config) -> bool:
    """Test on random runs whether a node that has ignored an event ignores its repeats, too."""
    config = replace(config, proofs=0)
    if not passes_on_random_walks(config, _ignores_repeated_events):
        return False
    if not Safeguards.of(config).are_rules_edited:
        return True
    return all(map(_skips_no_lie_in_rare_states, list_tested_configs(config)))


def _skips_no_lie_in_rare_states(config: Config) -> bool:
    """Return whether a search would try each lie that has an effect after one of varied steps."""
    system = _build_system(config)
    for one in list_node_steps(config):
        node, before, after = one.after.node, one.before, one.after
        slots = system.slots(node, after) or ()
        is_same_stage = system.stage(node, before) == system.stage(node, after)
        for lie in one.probes:
            with suppress(Exception):  # If a run gets here, the search reports that.
                if not has_effect(after, *step(config, after, lie)):
                    continue
                was_ignored = system.ignores_until_next_stage(step(config, before, lie)[1][0])
                is_elsewhere = system.slot(PossibleEvent(lie, None)) not in slots
                if is_elsewhere or (was_ignored and is_same_stage):
                    return False
    return True


def _build_system(config: Config) -> PoqiSystem:
    predicted = ((0,) * config.nodes,) * (config.samples or 1)
    return PoqiSystem(Instance(config, predicted, _EVER, ballots=_EVER))


def _ignores_repeated_events(walk: Walk, random: Random) -> bool:
    node, system = walk.node, _build_system(walk.config)
    ignored: list[tuple[Hashable, PossibleEvent]] = []
    """The events that the node must ignore, as ``(stage, event)`` pairs.

    An event must be ignored as long as the node is in that stage (see :meth:`.PoqiSystem.stage`).
    A stage of None means that the event must be ignored forever.
    """

    def counts(possible: PossibleEvent) -> bool:
        return isinstance(system.step(node, walk.state, possible), Outcome)

    for event in walk.events():
        stage, slots = system.stage(node, walk.state), system.slots(node, walk.state) or ()
        again = [possible for when, possible in ignored if when in (None, stage)]
        if again and counts(random.choice(again)):
            return False
        # Searches skip messages for other ballots and samples, so these must have no effect.
        elsewhere = PossibleEvent(walk.elsewhere(), None)
        if system.slot(elsewhere) not in slots and counts(elsewhere):
            return False
        possible = PossibleEvent(event, None)
        answer = system.step(node, walk.state, possible)
        if isinstance(answer, Outcome):
            if system.slot(possible) not in slots:
                return False
            walk.state = answer.state
            stage = system.stage(node, walk.state)
            answer = system.step(node, walk.state, possible)
        if answer is Ignored.LASTING:
            ignored.append((stage, possible))
        if isinstance(event, Received):
            packet = HonestMessage(event.sender, (node,), event.message)
            if not system.heeds(node, walk.state, packet):
                ignored.append((None, possible))
    return True


def can_postpone_votes(config: Config) -> bool:
    """Return whether a search may postpone the votes of liars."""
    # The random votes of lets_votes_wait come from their authors.
    return ignores_impostors(config) and lets_votes_wait(config)


@cached_on_disk
def lets_votes_wait(config: Config) -> bool:
    """Return whether votes (prepares and commits) have no effect until they form a quorum."""
    return config.has_broadcast or passes_on_random_walks(config, _acts_alike_with_late_votes)


def _acts_alike_with_late_votes(walk: Walk, random: Random) -> bool:
    """Return whether a copy of the node behaves identically if liars' votes are delayed.

    The node gets random events.  The copy gets the same events, except that each vote of a faulty
    node is held back until the vote can complete a quorum.
    """
    config, copy = walk.config, walk.state
    liars = random.sample(walk.peers, min(config.faults, len(walk.peers)))
    faulty, held = sum(1 << liar for liar in liars), list[Received]()
    for event in walk.events():
        before = walk.state
        walk.state, outputs = step(config, before, event)
        told: tuple[Output, ...] = ()
        if isinstance(event, Received) and event.sender in liars and not _results(outputs):
            if not are_same(walk.state, before):
                held.append(event)
        else:
            copy, told = step(config, copy, event)
        while due := [vote for vote in held if not can_wait(config, faulty, copy, vote)]:
            held.remove(due[0])
            copy, more = step(config, copy, due[0])
            told += more
        if _results(outputs) != _results(told):
            return False
        # A search that defers a vote does not repeat it either.
        if event in held and has_effect(walk.state, *step(config, walk.state, event)):
            return False
    return True


def _results(outputs: Iterable[Output]) -> Counter[Key]:
    """Return the messages, decisions and other results of a step as a multiset.

    Signers of certificates are anonymised, since only their number matters.
    """
    return Counter(key_of(anonymous_output(one)) for one in results_in(outputs))


@cached_on_disk
def counts_signers(config: Config) -> bool:
    """Return whether nodes only count the signers of a certificate, ignoring their identity."""

    def trial(walk: Walk, random: Random) -> bool:
        copy = walk.state
        for event in walk.events():
            walk.state, outputs = step(walk.config, walk.state, event)
            if isinstance(event, Received):
                event = replace(event, message=anonymous_message(event.message))
            copy, said = step(walk.config, copy, event)
            if list(map(anonymous_output, outputs)) != list(map(anonymous_output, said)):
                return False
        return True

    return not config.has_ballots or passes_on_random_walks(config, trial)
