"""Compare what PoQI reads in published texts of language models with their authors' parsers.

    python benchmarks/texts.py PATH... [--beside FOLDER]

A path is ``example_model_solutions.jsonl`` of GSM8K, a file of ``eval_results`` of MMLU-Pro (JSON,
or zipped), a file of ``outputs`` of JudgeBench, a file of ``result_dirs/math-l5`` of ZeroEval, or a
folder of such files.  docs/results/reading.md says where they come from.

FOLDER has the source of another release, which then reads the same texts.
"""

import argparse
import json
import os
import re
import subprocess
import sys
import warnings
from collections import Counter
from collections.abc import Iterator
from fractions import Fraction
from inspect import signature
from pathlib import Path
from time import process_time
from typing import Literal, TypedDict
from zipfile import ZipFile

import poqi

HEADER = (
    "| data | release | reading | texts | parsed | same | other | unread | only PoQI | ms a text |"
)


class Keywords(TypedDict, total=False):
    """Settings of ``poqi.agree`` that say how to read a text."""

    extract: str
    text_type: Literal["number"]
    options: list[str]


def texts_in(path: Path) -> Iterator[tuple[str, str | None]]:
    """Yield each text of a file, and the answer that its authors' parser read, or None."""
    if "judgebench" in path.name:
        for line in path.read_text(encoding="utf-8").split("\n"):
            for judged in filter(None, json.loads(line)["judgments"] if line else ()):
                if text := judged["judgment"].get("response"):  # Reward models write none.
                    yield text, judged["decision"]
        return
    if path.suffix == ".jsonl":
        for line in path.read_text(encoding="utf-8").splitlines():
            for model in json.loads(line).values():
                if isinstance(model, dict):
                    found = re.search(r"^A: (-?[\d.,]*\d)$", model["solution"], re.M)
                    yield model["solution"], found[1].replace(",", "") if found else None
        return
    if path.suffix == ".zip":
        with ZipFile(path) as archive:
            content = archive.read(max(archive.infolist(), key=lambda one: one.file_size))
    else:
        content = path.read_bytes()
    for row in json.loads(content):
        if isinstance(row, dict) and "pred" in row:
            yield row.get("generated_text") or row.get("model_outputs", ""), row["pred"]
        elif isinstance(row, dict):
            # ZeroEval compares only numbers.
            found = re.search(r'"answer"\s*:\s*"?(-?\d+(?:\.\d+)?)["\n]', row["output"][0])
            yield row["output"][0], found[1] if found else None


def true_answers(path: Path) -> list[str]:
    """Return the true answers in a file of ZeroEval; none for any other file."""
    rows = json.loads(path.read_bytes()) if path.suffix == ".json" else []
    return [row["answer"] for row in rows if isinstance(row, dict) and "chat_history" in row]


def readings(path: Path) -> dict[str, Keywords]:
    """Return the ways to read the texts of a file: a name -> keywords for ``poqi.agree``."""
    if "judgebench" in path.name:
        has_extract = "extract" in signature(poqi.agree).parameters
        return {"extract": {"extract": r"\[\[([AB<>=]+)\]\]"}} if has_extract else {}
    if path.suffix == ".jsonl":
        return {"number": {"text_type": "number"}}
    return {} if true_answers(path) else {"options A to J": {"options": [*"ABCDEFGHIJ"]}}


def outcome(ours: str | None, theirs: str | None) -> str:
    """Say how PoQI's reading of a text relates to the authors'."""
    if theirs is None:
        return "neither" if ours is None else "only PoQI"
    if ours is None:
        return "unread"
    try:
        return "same" if Fraction(ours) == Fraction(theirs) else "other"
    except ValueError, ZeroDivisionError:
        # JudgeBench does not tell "much better" from "better".
        return "same" if ours.upper().replace(">>", ">") == theirs else "other"


def measure(path: Path) -> None:
    """Print a row for each way of reading, and how often the vote is right if that is known."""
    files = sorted(path.iterdir()) if path.is_dir() else [path]
    by_model = [[*texts_in(file)] for file in files]
    texts, theirs = zip(*(pair for pairs in by_model for pair in pairs), strict=True)
    for name, keywords in ({"no type": Keywords()} | readings(files[0])).items():
        start = process_time()
        ours = poqi.agree({"model": [*texts]}, kind="texts", **keywords).answers
        each = 1000 * (process_time() - start) / len(texts)
        counts = Counter(map(outcome, ours, theirs, strict=False))
        parsed = counts["same"] + counts["other"] + counts["unread"]
        shares = " | ".join(f"{counts[one] / parsed:.2%}" for one in ("same", "other", "unread"))
        print(
            f"| {path} | {poqi.__version__} | {name} | {len(texts):,} | {parsed:,} | {shares} | "
            f"{counts['only PoQI']:,} | {each:.2f} |"
        )
    if truth := true_answers(files[0]):
        agreed = poqi.agree([[text for text, _ in own] for own in by_model], kind="texts").answers
        right = [*map(outcome, agreed, truth, strict=False)].count("same")
        print(f"| {path} | {poqi.__version__} | the vote is right in {right / len(truth):.1%} |")


def main() -> None:
    """Print the rows of each path, and below them those of the other release."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("paths", nargs="+", type=Path)
    parser.add_argument("--beside", metavar="FOLDER", type=Path, help="source of another release")
    parser.add_argument("--no-header", action="store_true", help=argparse.SUPPRESS)
    arguments = parser.parse_args()
    warnings.simplefilter("ignore")
    if not arguments.no_header:
        print(HEADER)
    for path in arguments.paths:
        measure(path)
        if arguments.beside:
            sys.stdout.flush()
            parts = "", "runner", "ensembles", "checker", "traces"
            packages = [arguments.beside / part for part in parts]
            environment = os.environ | {"PYTHONPATH": os.pathsep.join(map(str, packages))}
            command = [sys.executable, __file__, "--no-header", str(path)]
            subprocess.run(command, env=environment, check=True)


if __name__ == "__main__":
    main()
