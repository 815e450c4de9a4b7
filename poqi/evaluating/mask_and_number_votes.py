"""Vote on masks, numbers or tags in files, and compare with the truth."""

import argparse
from collections.abc import Sequence

import numpy as np
from numpy.typing import NDArray

from poqi.answers.accepted_types import GivenAnswers
from poqi.answers.multilabel import read_label_sets
from poqi.answers.votes_or_scores import read_answers
from poqi.command_line.errors import CommandError, Exit, with_options
from poqi.command_line.progress import StepProgress
from poqi.command_line.terminal import fitted, table
from poqi.command_line.written_files import (
    check_writable,
    print_answer,
    write_result,
)
from poqi.evaluating.mask_and_number_files import read_answer_files
from poqi.evaluating.outputs_options import plan_of
from poqi.voting.agreement import Agreement
from poqi.voting.agreement_files import agreed_masks_or_tags, agreed_numbers, check_ending
from poqi.voting.numbers import AgreedNumbers, agree_on_numbers
from poqi.voting.vote import Rules, vote
from poqi_runner.data_errors import DataError
from poqi_runner.models_and_labels.node_choice import faulty_numbers


def evaluate_masks_or_numbers(arguments: argparse.Namespace) -> int:
    """Run ``poqi evaluate`` on masks, numbers or multi-label answers, and print the report.

    Returns:
        The exit status of the command.

    Raises:
        CommandError: an option or a file is invalid.
    """
    kind, path = arguments.kind, arguments.save_labels
    if arguments.json:
        raise CommandError(
            f"--json is not supported with --kind {kind}; write the answers with --save-labels"
        )
    if path is not None:
        check_ending(path, kind)
    check_writable(path)
    plan = plan_of(arguments)
    try:
        with StepProgress(None, "files read") as progress:
            files = read_answer_files(plan, progress.of)
        nodes = [*files.given.nodes]
        rules = rules_of(arguments, nodes)
        truth = files.truth
        result: Agreement | AgreedNumbers
        if kind == "numbers":
            result = agree_on_numbers(files.given, rules, plan.samples)
        elif kind == "multilabel":
            # Treat the truth as one more model, to align its samples and labels by name.
            every = files.given.nodes if truth is None else {**files.given.nodes, "truth": truth}
            read = read_label_sets(GivenAnswers(every, are_named=True), plan.classes, plan.samples)
            truth = None if truth is None else read.labels[-1]
            result = vote(
                read._replace(labels=read.labels[: len(nodes)], nodes=tuple(nodes)), rules
            )
        else:
            read = read_answers(
                files.given,
                "votes" if files.are_classes else None,
                plan.classes,
                with_vectors=rules.exchanges_messages,
            )
            result = vote(read, rules)
        text = f"{result!r}\n\n{_comparison_with_truth(result, nodes, truth)}".rstrip()
    except DataError as error:
        raise CommandError(str(error)) from None
    except ValueError as error:
        raise CommandError(f"{plan.paths[0]}: {with_options(str(error))}") from None
    print_answer(fitted(text), path)
    if path is not None:
        if isinstance(result, AgreedNumbers):
            write_result(path, agreed_numbers(path, result))
        else:
            write_result(path, agreed_masks_or_tags(path, result))
    return Exit.OK


def rules_of(arguments: argparse.Namespace, nodes: Sequence[str]) -> Rules:
    """Build the rules of the vote from the command-line options.

    Raises:
        CommandError: ``--reading`` is given, or ``--attack`` is given without ``--faulty-nodes``.
        poqi_runner.data_errors.DataError: ``--faulty-nodes`` names an unknown model, or names one
            twice.
    """
    if arguments.reading:
        raise CommandError("--reading applies only to scores and votes; use --profile instead")
    if arguments.attack is not None and not arguments.faulty_nodes:
        raise CommandError("--attack says how faulty nodes lie; name them with --faulty-nodes")
    return Rules(
        faulty=faulty_numbers(arguments.faulty_nodes, nodes),
        faults=arguments.assumed_faults,
        attack=arguments.attack,
        seed=arguments.seed,
        # The command's default, paper, would take too long for a million pixels.
        profile="hardened" if arguments.profile == "paper" else arguments.profile,
    )


def _comparison_with_truth(
    result: Agreement | AgreedNumbers, nodes: list[str], truth: object
) -> str:
    """Format a table with the accuracy of the agreed answers and of each model.

    For numbers, the table shows the mean absolute error.  Return "" if ``truth`` is None.

    Raises:
        ValueError: the true and the agreed answers differ in shape.
    """
    if truth is None:
        return ""
    right: NDArray[np.float64] = np.asarray(truth, dtype=np.float64)
    if isinstance(result, AgreedNumbers):
        header, agreed = "mean error", result.answers
    else:
        header, agreed = "right in %", result.labels.astype(np.float64)
    if right.shape != agreed.shape:
        raise ValueError(f"the answers have shape {agreed.shape}, and the true ones {right.shape}")
    rows = [["", header]]
    for name, answers in zip(["agreed", *nodes], [agreed, *result.predictions], strict=True):
        if isinstance(result, AgreedNumbers):
            rows.append([name, f"{np.nanmean(abs(answers - right)):g}"])
        else:
            rows.append([name, f"{100 * (answers == right).mean():.2f}"])
    return table(rows)
