"""``poqi evaluate`` for tags, numbers, masks and boxes: the vote, the truth, and the files."""

import argparse
from dataclasses import replace

from poqi.evaluating.inputs import how_it_was_read
from poqi.evaluating.report import write_html
from poqi_common.errors import CommandError, Exit
from poqi_common.output import print_answer
from poqi_common.progress import TaskProgress
from poqi_common.terminal import fitted, print_warnings, table
from poqi_runner.agreement.export import check_save_labels, save_labels
from poqi_runner.kinds.numbers.result import NO_PAGE
from poqi_runner.kinds.outputs import LoadedAnswers
from poqi_runner.kinds.registry import kind_of
from poqi_runner.reading.models import faulty_numbers
from poqi_runner.voting.rules import Rules
from poqi_runner.voting.weights import parse_weights


def evaluate_kind(arguments: argparse.Namespace, reading: LoadedAnswers) -> int:
    """Let models vote on answers that are not one class each; print, and return the exit status.

    Raises:
        CommandError: an option or a file is invalid.
    """
    if arguments.known is not None:
        raise CommandError("--known needs one class for each sample; leave it out")
    if arguments.json:
        what = f"--kind {arguments.kind}" if arguments.kind else "these answers"
        what = f"with {what}" if reading.boxes is None else "for boxes"
        raise CommandError(f"--json is not supported {what}; write the answers with --save-labels")
    if arguments.reading:
        raise CommandError("--reading applies only to scores and votes; use --profile instead")
    # The command's default, paper, would take too long for a million pixels.
    profile = "hardened" if arguments.profile in (None, "paper") else arguments.profile
    kind, path = kind_of(reading), arguments.save_labels
    shown = replace(
        reading, answers=reading.answers._replace(guess=""), previews=arguments.previews
    )
    print_warnings("evaluate", reading.answers.warnings)
    try:
        with TaskProgress("counting the votes"):
            result = kind.agree_on(shown, rules_of(arguments, reading, profile))
            comparison = kind.compare(result, reading)
    except ValueError as error:
        raise CommandError(str(error)) from None
    print_warnings("evaluate", comparison.warnings)
    results = kind.write(result, reading, comparison)
    check_save_labels(path, results.endings)
    if arguments.html is not None and results.report is None:
        raise CommandError(f"cannot write {arguments.html}: {NO_PAGE}")
    figures = f"\n\n{table(comparison.rows)}" if comparison.rows else ""
    print_answer(fitted(f"{result!r}{figures}") + how_it_was_read(arguments, reading), path)
    if path is not None:
        save_labels(path, results)
    if results.report is not None:
        write_html(
            arguments.html, results.report, (*reading.answers.warnings, *comparison.warnings)
        )
    return Exit.OK


def rules_of(arguments: argparse.Namespace, reading: LoadedAnswers, profile: str) -> Rules:
    """Collect the rules that all kinds of answers have from the command-line options.

    Raises:
        CommandError: ``--attack`` is given without ``--faulty-nodes``, or ``--weights`` is invalid.
        poqi_runner.errors.DataError: ``--faulty-nodes`` names an unknown model, or names one
            twice.
    """
    if arguments.attack is not None and not arguments.faulty_nodes:
        raise CommandError("--attack says how faulty nodes lie; name them with --faulty-nodes")
    try:
        weights = parse_weights(arguments.weights)
    except ValueError as error:
        raise CommandError(str(error)) from None
    return Rules(
        faulty=faulty_numbers(arguments.faulty_nodes, reading.names, reading.aliases),
        faults=arguments.assumed_faults,
        attack=arguments.attack,
        profile=profile,
        seed=arguments.seed,
        weights=weights,
    )
