"""See how files are read, as a user does: by a vote, a certification or a report."""

import io
import json
import re
import warnings
from ast import literal_eval
from collections.abc import Iterator, Sequence
from contextlib import contextmanager, redirect_stderr, redirect_stdout
from pathlib import Path
from typing import Any

import pytest

import poqi
from poqi.main import main
from poqi_checker.poqi_protocol.analyses import worst_case
from poqi_ensembles.kinds.outputs import LoadedAnswers
from poqi_ensembles.load import read
from poqi_ensembles.reading.doubts import Doubt, without_doubts
from poqi_ensembles.reading.request import ReadRequest


def vote_and_warnings(answers: object, **arguments: object) -> tuple[poqi.Agreement, list[str]]:
    """Call ``poqi.agree``, and catch its warnings."""
    with warnings.catch_warnings(record=True) as caught:
        warnings.simplefilter("always")
        vote = poqi.agree(answers, **arguments)
    return vote, [str(warning.message) for warning in caught]


def vote_on(answers: object, **arguments: object) -> poqi.Agreement:
    """Call ``poqi.agree``, whatever it warns of."""
    return vote_and_warnings(answers, **arguments)[0]


def offered_for(answers: object, doubt: str = "", **arguments: object) -> list[dict[str, Any]]:
    """Return the schemas that ``poqi.agree`` offers in a question about ``doubt``."""
    with pytest.raises(ValueError, match=doubt or None) as question:
        vote_on(answers, **arguments)
    schemas = [*map(literal_eval, re.findall("^schema=(.*)", str(question.value), re.M))]
    # The last one is the template, which tests expect only beside fewer than two offers.
    return schemas[:-1] if len(schemas) > 2 else schemas


def doubt_about(answers: object, **arguments: object) -> str:
    """Return why ``poqi.agree`` stops; "" if it votes."""
    try:
        vote_on(answers, **arguments)
    except ValueError as error:
        return str(error)
    return ""


def offers_in(question: object) -> dict[str, dict[str, Any]]:
    """Return the schemas that a question of a function offers, by their captions."""
    found = re.findall(r"^# (.*): [\d,]+ models?, .*\nschema=(.*)", str(question), re.M)
    return {caption: literal_eval(schema) for caption, schema in found}


def as_guessed(answers: object, **arguments: object) -> poqi.Agreement:
    """Call ``poqi.agree``; if it doubts its guess, confirm that with the offered schema."""
    if doubt := doubt_about(answers, **arguments):
        arguments |= {"schema": offers_in(doubt)["as guessed"]}
    return vote_on(answers, **arguments)


@contextmanager
def passing_doubts() -> Iterator[None]:
    """Let a reading go on at a doubt that would stop it; the message becomes the last warning."""

    def passing(remarks: Sequence[str], *others: Any) -> tuple[str, ...]:
        try:
            return without_doubts(remarks, *others)
        except ValueError as error:
            findings = (one for one in remarks if not isinstance(one, Doubt))
            return (*findings, f"stop: {str(error).splitlines()[0]}")

    with pytest.MonkeyPatch.context() as patch:
        patch.setattr("poqi_ensembles.load.without_doubts", passing)
        yield


def read_past_doubts(source: object, request: ReadRequest) -> LoadedAnswers:
    """Read answers within :func:`passing_doubts`."""
    with passing_doubts():
        reading = read(source, request)
    about_order = [one for one in reading.answers.warnings if " go by " in one]
    assert all(one.startswith("stop: ") and "trust_labels" not in one for one in about_order)
    return reading


def true_labels(answers: object, truth: Path | None = None, **arguments: object) -> list[int]:
    """Return the class number of each true label, as ``poqi.certify`` finds them."""
    return vote_of_a_certificate(answers, truth, **arguments).truth.tolist()


def vote_of_a_certificate(answers: object, *truth: object, **arguments: object) -> poqi.Agreement:
    """Return what ``poqi.certify`` has read, without its proof for each number of models."""
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(worst_case, "forbidden_step_if_edited", lambda *_, **__: None)
        return poqi.certify(answers, *truth, faults=0, **arguments).vote


def _evaluate(outputs: Path, *options: object) -> tuple[int, str, str]:
    command = ["evaluate", "--json", "--profile", "hardened", "--outputs", outputs, *options]
    with redirect_stdout(io.StringIO()) as out, redirect_stderr(io.StringIO()) as err:
        status = main([*map(str, command)])
    return status, out.getvalue(), " ".join(err.getvalue().split())


def report_on(outputs: Path, *options: object) -> dict[str, Any]:
    """Return what ``poqi evaluate --json`` prints."""
    status, report, error = _evaluate(outputs, *options)
    assert status == 0, error
    return json.loads(report)


def screen_of(outputs: Path, *options: object, command: str = "evaluate") -> str:
    """Return the warnings and the report of a command, with single blanks between words."""
    with redirect_stdout(io.StringIO()) as out, redirect_stderr(out):
        status = main([*map(str, [command, "--outputs", outputs, *options])])
    assert status == 0, out.getvalue()
    return " ".join(out.getvalue().split())


def refusal_of(outputs: Path, *options: object) -> str:
    """Return why ``poqi evaluate`` refuses files, in one line."""
    status, _, error = _evaluate(outputs, *options)
    assert status == 2
    return error


def doubt_of(outputs: Path, *options: object) -> str:
    """Return why ``poqi evaluate`` stops, in one line; "" if it does not."""
    status, _, error = _evaluate(outputs, *options)
    assert status in (0, 2), error
    return error if status else ""


def models_in(report: dict[str, Any]) -> list[str]:
    """Return the names of the models in a report."""
    return [model["name"] for model in report["outputs"]]
