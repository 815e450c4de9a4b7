"""The rules of a vote, from the options of ``poqi evaluate``."""

import argparse
from dataclasses import replace
from pathlib import Path

from poqi.arguments.readings import select_readings_for_classes
from poqi_common.errors import CommandError
from poqi_runner.errors import DataError
from poqi_runner.kinds.classes.evaluation import needs_no_messages
from poqi_runner.kinds.classes.known import known_labels, read_known
from poqi_runner.kinds.outputs import LoadedAnswers
from poqi_runner.reading.models import faulty_numbers
from poqi_runner.voting.known import KnownLabels
from poqi_runner.voting.rules import Rules
from poqi_runner.voting.weights import parse_weights

DEFAULT_ATTACK = "random"


def rules_of(arguments: argparse.Namespace, reading: LoadedAnswers) -> Rules:
    """Collect the rules of the vote from the options.

    Raises:
        CommandError: an option does not fit the others, or the answers.
        DataError: ``--faulty-nodes`` or ``--known`` does not fit the answers.
    """
    if arguments.attack is not None and not arguments.faulty_nodes:
        raise CommandError("--attack says how faulty nodes lie; name them with --faulty-nodes")
    try:
        weights = parse_weights(arguments.weights)
    except ValueError as error:
        raise CommandError(str(error)) from None
    rules = Rules(
        faulty=faulty_numbers(arguments.faulty_nodes, reading.names, reading.aliases),
        faults=arguments.assumed_faults,
        attack=arguments.attack,
        seed=arguments.seed,
        weights=weights,
    )
    complete = _for_classes if reading.has_classes else _for_other_kinds
    return complete(rules, arguments, reading)


def _for_classes(rules: Rules, arguments: argparse.Namespace, reading: LoadedAnswers) -> Rules:
    nodes, known = len(reading.sources), _known(arguments.known, reading)
    if (profile := arguments.profile) is None:
        are_votes = all(source.kind == "votes" for source in reading.sources)
        needs_count = (arguments.weights, arguments.html, arguments.known) != (None, None, None)
        counts_votes = needs_count or (are_votes and not arguments.reading)
        profile = "hardened" if counts_votes else "paper"
    readings = select_readings_for_classes(profile, arguments.reading)
    faults = rules.faults
    if faults is not None and not 0 <= faults < nodes:
        raise CommandError(f"-f {faults}: f must be from 0 to {nodes - 1}")
    if faults is None and profile == "experiments":
        faults = (nodes - 1) // 2  # The paper's experiments decide by a simple majority.
    rules = rules._replace(
        faults=faults,
        attack=(rules.attack or DEFAULT_ATTACK) if rules.faulty else None,
        profile=profile,
        known=known,
        changed_readings=readings,
        network=arguments.network,
        amplitude=arguments.amplitude,
    )
    if (known or rules.weights is not None) and not needs_no_messages(rules, nodes):
        raise CommandError(
            f"{'--known' if known else '--weights'} needs the profile hardened or "
            "synchronous, fewer assumed faults than a third of the models, and no "
            "--faulty-nodes, --reading or --network"
        )
    return rules


def _for_other_kinds(rules: Rules, arguments: argparse.Namespace, reading: LoadedAnswers) -> Rules:
    if arguments.known is not None:
        raise CommandError("--known needs one class for each sample; leave it out")
    if arguments.json:
        what = f"--kind {arguments.kind}" if arguments.kind else "these answers"
        what = "for boxes" if reading.kind == "boxes" else f"with {what}"
        raise CommandError(f"--json is not supported {what}; write the answers with --save-labels")
    if arguments.reading:
        raise CommandError("--reading applies only to scores and votes; use --profile instead")
    # The command's default, paper, would take too long for a million pixels.
    profile = "hardened" if arguments.profile in (None, "paper") else arguments.profile
    return rules._replace(profile=profile)


def _known(path: Path | None, reading: LoadedAnswers) -> KnownLabels | None:
    """Read the file of ``--known``.

    Raises:
        DataError: it does not fit the answers, or was read as those of a model.
    """
    if path is None:
        return None
    if any(source.path.resolve() == path.resolve() for source in reading.sources):
        raise DataError(f"--known {path} was also read as a model; move it out of the outputs")
    known = read_known(path, reading.answers)
    return known_labels(known, reading.answers, are_texts=reading.kind == "texts")


def without_known(reading: LoadedAnswers, rules: Rules) -> LoadedAnswers:
    """Take the samples that the vote is given out of the true labels, so that they do not count."""
    if rules.known is None or reading.truth is None:
        return reading
    labels = reading.truth.values.copy()
    labels[rules.known.samples] = -1
    truth = reading.truth._replace(values=labels) if labels.max() >= 0 else None
    return replace(reading, truth=truth)
