"""Say how many answers stay right if one or two of your models lie.

Examples:
  poqi robustness
  poqi robustness --outputs DIR --labels FILE
  poqi robustness --data-set fashion_mnist --json

The table has a row for the case that nobody lies, a row for each model as the only liar, and a row
for the worst pair of liars.  Its columns say for how many samples the agreed label is right:

random lies   if the liars answer at random
guaranteed    whatever the liars send, and in whatever order messages arrive
one machine   whatever the liars answer, if a machine that you trust takes a majority vote

The last two count a tie and an undecided sample as wrong.
"""

import argparse
import json
from dataclasses import replace

from poqi.certifying.measurement import measure_robustness, remarks_on_few_models
from poqi.certifying.robustness import as_text
from poqi.evaluating.asking import ask_models
from poqi.evaluating.inputs import describe_reading
from poqi.evaluating.report import check_html, vote_without_liars, write_html
from poqi.evaluating.requests import RobustnessRequest
from poqi.options.answers import add_source_options, read_source
from poqi.options.common import add_reading_option
from poqi.options.report import add_html_option
from poqi_checker.instance import QuestionError
from poqi_common.errors import CommandError, Exit
from poqi_common.terminal import join_paragraphs, print_warnings
from poqi_core import Config, ConfigError
from poqi_core.version import format_fields
from poqi_ensembles.guessing import guess
from poqi_runner.errors import DataError


def configure(parser: argparse.ArgumentParser) -> None:
    """Declare the options."""
    parser.usage = "%(prog)s [options]"
    add_source_options(parser)
    add_reading_option(parser)
    add_html_option(parser)
    parser.add_argument("--json", action="store_true", help="print one JSON object")


def read_request(arguments: argparse.Namespace) -> RobustnessRequest:
    """Return what the options ask for."""
    return RobustnessRequest(source=read_source(arguments), readings=tuple(arguments.reading))


def run(arguments: argparse.Namespace) -> int:
    """Compute the accuracy with up to two liars, and print the table."""
    check_html(arguments.html)
    request = read_request(arguments)
    source = ask_models(
        request.source,
        "robustness",
        needs_truth=True,
        check=lambda voters: Config(len(voters.names), 0, request.select_readings()),
    )
    try:
        reading, answer, warnings = measure_robustness(replace(request, source=source))
    except (DataError, ConfigError, QuestionError) as error:
        raise CommandError(str(error)) from None
    warnings += remarks_on_few_models(answer)
    print_warnings("robustness", warnings)
    if arguments.json:
        print(
            json.dumps(
                {
                    **format_fields(3, "schema"),
                    "answer": answer.sentence,
                    **({"undetermined": answer.undetermined} if answer.undetermined else {}),
                    "nodes": answer.names,
                    "samples": answer.samples,
                    "assumed_faults": answer.faults,
                    "rows": [row._asdict() for row in answer.estimate or answer.rows],
                    "scope": answer.scope,
                    "warnings": warnings,
                    "input": guess.as_json(reading),
                },
                indent=1,
            )
        )
    else:
        print(join_paragraphs([describe_reading(source, reading), as_text(answer)]))
    if arguments.html is not None:
        vote = vote_without_liars(source, reading, answer.faults)
        write_html(arguments.html, replace(answer, vote=vote).report, reading, warnings)
    return Exit.OK if answer.undetermined is None else Exit.UNDETERMINED
