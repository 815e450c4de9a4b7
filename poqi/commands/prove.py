"""Prove properties of the protocol for any N and f.

Examples:
  poqi prove
  poqi prove --list
  poqi prove --only inductive-invariant --only agreement


Exit status: 0 everything is proved, 1 something is refuted, 2 misuse, 3 undetermined.
"""

import argparse
import json
from itertools import count

import z3

from poqi.options.common import seconds
from poqi_checker.poqi_protocol.proofs.solver import (
    LemmaResult,
    ProofVerdict,
    Theorem,
    worst,
)
from poqi_checker.poqi_protocol.proofs.theorems import SCOPE, THEOREMS
from poqi_common.errors import CommandError, Exit
from poqi_common.progress import StepProgress
from poqi_common.terminal import fitted
from poqi_common.words import counted
from poqi_core.version import format_fields

type Proof = tuple[Theorem, list[LemmaResult]]
"""Pair of a theorem and the results of its lemmas."""

_LONGEST_TIMEOUT = (2**32 - 1) // 1000
"""Seconds that z3 can count, in 32 bits of milliseconds; these are 49 days."""


def configure(parser: argparse.ArgumentParser) -> None:
    """Declare the options."""
    parser.usage = "%(prog)s [options]"
    parser.add_argument(
        "--only", action="append", metavar="NAME", help="prove only this theorem; repeatable"
    )
    parser.add_argument(
        "--list", action="store_true", help="list the theorems without proving them"
    )
    parser.add_argument(
        "--query-seconds",
        type=seconds,
        metavar="S",
        help="timeout in seconds for each step of a proof (default: a limit of work instead)",
    )
    parser.add_argument("--json", action="store_true", help="print one JSON object")


def run(arguments: argparse.Namespace) -> int:
    """Prove the selected theorems, and print the results."""
    chosen = _chosen(arguments.only)
    if arguments.list:
        print(fitted("\n\n".join(f"{theorem.name}\n{_stated(theorem)}" for theorem in chosen)))
        return Exit.OK
    proofs: list[Proof] = []
    done = count(1)
    timeout = arguments.query_seconds and min(arguments.query_seconds, _LONGEST_TIMEOUT)
    with StepProgress(sum(len(theorem.lemmas) for theorem in chosen), "queries") as progress:
        for theorem in chosen:
            answers: list[LemmaResult] = []
            proofs.append((theorem, answers))
            for lemma in theorem.lemmas:
                answers.append(lemma.answer(timeout))
                progress(next(done))
            if not arguments.json:
                progress.clear()
                print(fitted(_as_text(theorem, answers)), flush=True)
    verdict = worst(answer.verdict for _, answers in proofs for answer in answers)
    if arguments.json:
        print(_as_json(proofs, verdict))
    else:
        proved = sum(_verdict(answers) is ProofVerdict.PROVED for _, answers in proofs)
        print(
            f"{proved} of {counted(len(proofs), 'theorem')} proved (z3 {z3.get_version_string()})"
        )
        print(fitted(SCOPE))
    return Exit.of_verdict(verdict.value)


def _chosen(names: list[str] | None) -> tuple[Theorem, ...]:
    """Return the theorems with these names; return all theorems if ``names`` is None.

    Raises:
        CommandError: there is no such theorem.
    """
    known = {theorem.name for theorem in THEOREMS}
    for name in names or ():
        if name not in known:
            raise CommandError(f"there is no theorem {name!r}; poqi prove --list names them")
    return tuple(theorem for theorem in THEOREMS if names is None or theorem.name in names)


def _verdict(answers: list[LemmaResult]) -> ProofVerdict:
    """Return a theorem's verdict, which is the worst verdict of its lemmas."""
    return worst(answer.verdict for answer in answers)


def _stated(theorem: Theorem) -> str:
    return f"    {theorem.english}\n    bound: {theorem.bound}"


def _as_text(theorem: Theorem, answers: list[LemmaResult]) -> str:
    """Format the result for one theorem, listing each lemma that was not proved."""
    took = sum(answer.seconds for answer in answers)
    lines = [f"{theorem.name:<24}{_verdict(answers).value:<14}{took:6.2f} s", _stated(theorem)]
    for answer in answers:
        found = ": ".join(filter(None, (answer.reason, answer.shown)))
        if answer.verdict is not ProofVerdict.PROVED:
            lines.append(f"    ! {answer.name}: {answer.verdict.value}, {found}")
        elif found:
            lines.append(f"    {answer.name}: {found}")
    return "\n".join([*lines, ""])


def _as_json(proofs: list[Proof], verdict: ProofVerdict) -> str:
    return json.dumps(
        {
            **format_fields(1, "schema"),
            "verdict": verdict.value,
            "theorems": [
                {
                    "name": theorem.name,
                    "english": theorem.english,
                    "bound": theorem.bound,
                    "verdict": _verdict(answers).value,
                    "queries": [
                        {
                            "name": answer.name,
                            "verdict": answer.verdict.value,
                            "shown": answer.shown,
                            "reason": answer.reason,
                            "seconds": round(answer.seconds, 3),
                        }
                        for answer in answers
                    ],
                }
                for theorem, answers in proofs
            ],
            "z3": z3.get_version_string(),
            "scope": SCOPE,
        },
        indent=1,
    )
