"""``poqi evaluate`` for masks, numbers and tags: the vote, and its comparison with the truth."""

import argparse
from collections.abc import Sequence
from dataclasses import replace
from pathlib import Path

import numpy as np
from numpy.typing import NDArray

from poqi.evaluating.inputs import how_it_was_read, paths_of, reading_of, request_of
from poqi.evaluating.report import write_html
from poqi_common.errors import CommandError, Exit
from poqi_common.output import print_answer
from poqi_common.progress import TaskProgress
from poqi_common.terminal import fitted, print_warnings, table
from poqi_runner.answers.masks import (
    counted_pixels,
    mask_files,
    pictures_in,
    read_masks,
    true_masks,
    without_ignored,
)
from poqi_runner.answers.pictures import matched_pictures
from poqi_runner.layouts.columns import true_columns
from poqi_runner.loading.models import choose_nodes, faulty_numbers
from poqi_runner.loading.outputs import LoadedAnswers
from poqi_runner.report.markup import percent
from poqi_runner.report.page import Report
from poqi_runner.report.vote import vote_report
from poqi_runner.voting.export import (
    ARRAYS,
    TABLES,
    Results,
    check_save_labels,
    results_of,
    save_labels,
)
from poqi_runner.voting.masks import AgreedMasks, agree_on_masks
from poqi_runner.voting.numbers import NO_PAGE, AgreedNumbers, agree_on_numbers
from poqi_runner.voting.result import Agreement
from poqi_runner.voting.strays import without_strays
from poqi_runner.voting.table import is_mask
from poqi_runner.voting.vote import Rules, vote
from poqi_runner.voting.weights import parse_weights


def evaluate_masks_or_numbers(
    arguments: argparse.Namespace, reading: LoadedAnswers | None = None
) -> int:
    """Run ``poqi evaluate`` on masks, numbers or multi-label answers, and print the report.

    ``reading`` has the answers if they are read already, because only a schema told their kind.

    Returns:
        The exit status of the command.

    Raises:
        CommandError: an option or a file is invalid.
    """
    kind, path = arguments.kind, arguments.save_labels
    if arguments.json:
        raise CommandError(
            f"--json is not supported with {f'--kind {kind}' if kind else 'these answers'}; write "
            "the answers with --save-labels"
        )
    if reading is None:
        check_save_labels(path, ARRAYS if kind == "masks" else TABLES)
    result: Agreement | AgreedNumbers
    try:
        if kind == "masks" and (pictures := mask_files(paths_of(arguments))):
            return _evaluate_pictures(arguments, pictures)
        reading = reading or reading_of(arguments)
        answers = without_ignored(reading.answers) if kind == "masks" else reading.answers
        print_warnings("evaluate", answers.warnings)
        rules = rules_of(arguments, reading.names)
        if reading.numbers is not None:
            if arguments.html is not None:
                raise CommandError(f"cannot write {arguments.html}: {NO_PAGE}")
            result = agree_on_numbers(reading.numbers, rules)
        else:
            result = vote(answers._replace(guess=""), rules)
        truth = reading.truth and reading.truth.values
        text = f"{result!r}\n\n{_comparison_with_truth(result, [*reading.names], truth)}".rstrip()
    except ValueError as error:
        raise CommandError(str(error)) from None
    print_answer(fitted(text) + how_it_was_read(arguments, reading), path)
    if path is not None:
        if isinstance(result, AgreedNumbers):
            save_labels(path, result.results(with_models=False))
        else:
            save_labels(path, results_of(result))
    if isinstance(voted := result, Agreement):
        write_html(arguments.html, lambda: _page(arguments, voted, truth), answers.warnings)
    return Exit.OK


def _evaluate_pictures(arguments: argparse.Namespace, pictures: dict[str, dict[str, Path]]) -> int:
    """Vote on the masks in the picture files of each model, and print the report."""
    request, true = request_of(arguments), None
    for model in true_columns([*pictures]):
        true = pictures.pop(model)
    if arguments.labels is not None:
        true = pictures_in(arguments.labels)
        pictures = {name: own for name, own in pictures.items() if own != true}
    nodes = choose_nodes([*pictures], request.wanted, request.unwanted, paths_of(arguments)[0])
    rules = rules_of(arguments, nodes)
    chosen, faults = {name: pictures[name] for name in nodes}, rules.tolerated_faults(len(nodes))
    matched = matched_pictures(chosen, faults, first=arguments.samples)
    with TaskProgress("reading the masks"):
        read = read_masks(matched, request.classes)
        truth, warnings = (None, []) if true is None else true_masks(true, read)
    warnings = [*read.answers.warnings, *warnings]
    print_warnings("evaluate", warnings)
    result = agree_on_masks(read, rules)
    voted = result.vote if isinstance(result, AgreedMasks) else result
    text = f"{result!r}\n\n{_comparison_with_truth(voted, nodes, truth)}".rstrip()
    print_answer(fitted(text), arguments.save_labels)
    if arguments.save_labels is not None:
        results = (
            Results(arrays=result.arrays) if isinstance(result, AgreedMasks) else results_of(result)
        )
        save_labels(arguments.save_labels, results)
    write_html(arguments.html, lambda: _page(arguments, result, truth), warnings)
    return Exit.OK


def _page(arguments: argparse.Namespace, result: Agreement | AgreedMasks, truth: object) -> Report:
    """Return the report of masks or tags; ``truth`` has the shape of the votes, or is None."""
    voted, true = result.vote if isinstance(result, AgreedMasks) else result, None
    if truth is not None:
        right = np.nan_to_num(np.asarray(truth, dtype=np.float64), nan=-1)
        right, counted = counted_pixels(right, voted.labels)
        true = np.where(counted, right, -1).astype(np.int64)
    voted = replace(voted, truth=true, previews=arguments.previews)
    if isinstance(result, AgreedMasks):
        return replace(result, vote=voted).report()
    return vote_report(voted)


def rules_of(arguments: argparse.Namespace, nodes: Sequence[str]) -> Rules:
    """Build the rules of the vote from the command-line options.

    Raises:
        CommandError: ``--reading`` is given, or ``--attack`` is given without ``--faulty-nodes``.
        poqi_runner.errors.DataError: ``--faulty-nodes`` names an unknown model, or names one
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
        weights=parse_weights(arguments.weights),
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
    if isinstance(result, Agreement) and result.labels_of_sets:
        result, _ = without_strays(replace(result, truth=right.astype(np.int64)))
        right, agreed = np.asarray(result.truth, np.float64), result.labels.astype(np.float64)
    if isinstance(result, Agreement) and is_mask(result):
        right, counted = counted_pixels(right, result.labels)
        if not counted.all():
            header += f" of the {counted.sum():,} pixels with a true class"
    else:
        counted = ~np.isnan(right) if isinstance(result, AgreedNumbers) else right >= 0
        if not counted.all():
            known = counted.reshape(len(counted), -1).any(axis=1).sum()
            header += f" on the {known:,} samples with a true answer"
    rows = [["", header]]
    for name, answers in zip(["agreed", *nodes], [agreed, *result.predictions], strict=True):
        if isinstance(result, AgreedNumbers):
            rows.append([name, f"{np.nanmean(abs(answers - right)):g}"])
        else:
            rows.append([name, percent((answers == right)[counted].mean(), 2)])
    return table(rows)
