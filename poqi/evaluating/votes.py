"""Warnings about missing and odd votes, about the chosen samples, and about a long wait."""

from collections.abc import Iterator, Sequence

import numpy as np

from poqi_common.arguments import spell_argument
from poqi_common.words import counted
from poqi_core.readings import Readings
from poqi_ensembles.kinds.classes.kind import warnings_about_models
from poqi_ensembles.kinds.outputs import LoadedAnswers
from poqi_ensembles.protocol_names import name_published
from poqi_runner.voting.rules import Rules

_MANY_MODELS = 10
"""From so many models on, patterns of labels seldom repeat, and the simulation's caches fail."""

_MINUTE = 400_000
"""About a minute of simulation, in pairs of nodes times samples; each liar adds as many pairs."""


def would_stand_in(reading: LoadedAnswers, readings: Readings, crashed: Sequence[int] = ()) -> bool:
    """Return whether these rules would turn a missing answer of a running node into a vote."""
    return readings.agree_on == "label" and bool(
        np.delete(reading.answers.labels < 0, [*crashed], axis=0).any()
    )


def describe_stand_ins() -> str:
    """Say why PoQI does not choose the published protocol for missing answers."""
    return (
        f"some answers are missing, and {name_published()} would count them as votes for the "
        "first class"
    )


def warnings_about_missing_votes(
    reading: LoadedAnswers,
    readings: Readings,
    remedy: str = "add --profile hardened",
    crashed: Sequence[int] = (),
) -> Iterator[str]:
    """Yield a warning if votes are missing and the protocol does not support abstentions.

    ``remedy`` says how the user's command gets a protocol that does.  The ``crashed`` nodes have
    no votes that could be missing.
    """
    # Equal scores alone are worth no warning: the paper says what becomes of them.
    is_told = reading.answers.scores is None or reading.has_invalid_answers
    if is_told and would_stand_in(reading, readings, crashed):
        yield (
            f"{name_published()} has no abstention, so missing answers count as votes for the "
            "first class, though a label that no model gave is left out; to count them as "
            f"missing, {remedy}"
        )


def warnings_about_long_simulation(
    reading: LoadedAnswers, rules: Rules, samples: int
) -> Iterator[str]:
    """Yield a warning if the simulation of so many ``samples`` can take minutes."""
    nodes = len(reading.sources)
    work = nodes**2 * samples * (1 + len(rules.faulty))
    if (
        reading.has_classes
        and rules.exchanges_messages
        and nodes >= _MANY_MODELS
        and work >= _MINUTE
    ):
        faults = {
            "faulty_nodes": rules.faulty,
            "crashed_nodes": rules.crashed,
            "simulate": rules.simulate,
        }
        options = " and ".join(spell_argument(name) for name, given in faults.items() if given)
        yield (
            f"simulating the messages of {counted(nodes, 'model')} for "
            f"{counted(samples, 'sample')} can take minutes; "
            f"{spell_argument('profile', 'hardened')} counts their votes in seconds"
            + (f", if you leave out {options}" if options else "")
        )


def all_warnings(reading: LoadedAnswers) -> tuple[str, ...]:
    """Return the reader's warnings, and those about models that seem to swap classes or guess."""
    return (*reading.answers.warnings, *warnings_about_models(reading))


def warnings_about_first(first: int | None, reading: LoadedAnswers) -> Iterator[str]:
    """Yield a warning if the user has asked for the ``first`` samples, and they lack classes."""
    if first is None or reading.truth is None:
        return
    present = len(np.unique(reading.truth.values))
    if present < max(reading.classes, 2):
        of_all = (
            f" of the {counted(reading.classes, 'class')}"
            if present < reading.classes
            else " class"
        )
        yield (
            f"the true labels of the first {counted(first, 'sample')} have only "
            f"{present:,}{of_all}, and the figures say nothing about others; for all samples, "
            "leave out " + spell_argument("samples")
        )
