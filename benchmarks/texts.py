"""Compare what PoQI reads in published texts of language models with their authors' parsers.

    python benchmarks/texts.py PATH...

A path is ``example_model_solutions.jsonl`` of GSM8K, a file of ``eval_results`` of MMLU-Pro (JSON,
or zipped), a file of ``outputs`` of JudgeBench, or a folder of such files.  docs/results/reading.md
says where they come from.
"""

import argparse
import json
import re
from collections import Counter
from collections.abc import Callable, Iterator
from fractions import Fraction
from functools import partial
from pathlib import Path
from time import process_time
from zipfile import ZipFile

from poqi import match_option
from poqi_runner.kinds.texts.statements import TextType, read_text
from poqi_runner.reading.replies import extracted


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
        if isinstance(row, dict):
            yield row.get("generated_text") or row.get("model_outputs", ""), row["pred"]


def spelling(text_type: TextType | None, text: str) -> str | None:
    """Return the answer that PoQI reads in a text."""
    stated = read_text(text, text_type)
    return stated and stated.spelling


def verdict(text: str) -> str | None:
    """Return what ``extract`` finds in the text of a judge."""
    return extracted(text, None, r"\[\[([AB<>=]+)\]\]").text


def outcome(ours: str | None, theirs: str | None) -> str:
    """Say how PoQI's reading of a text relates to the authors'."""
    if theirs is None:
        return "neither" if ours is None else "only PoQI"
    if ours is None:
        return "unread"
    try:
        return "same" if Fraction(ours) == Fraction(theirs) else "other"
    except ValueError:
        # JudgeBench does not tell "much better" from "better".
        return "same" if ours.replace(">>", ">") == theirs else "other"


def main() -> None:
    """Print a row for each path and way of reading."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("paths", nargs="+", type=Path)
    paths = parser.parse_args().paths
    print("| data | reading | texts | parsed | same | other | unread | only PoQI | ms a text |")
    for path in paths:
        files = sorted(path.iterdir()) if path.is_dir() else [path]
        texts = [pair for file in files for pair in texts_in(file)]
        readers: dict[str, Callable[[str], str | None]] = {"no type": partial(spelling, None)}
        if "judgebench" in files[0].name:
            readers["extract"] = verdict
        elif files[0].suffix == ".jsonl":
            readers["number"] = partial(spelling, "number")
        else:
            readers["options A to J"] = partial(match_option, options=[*"ABCDEFGHIJ"])
        for name, read in readers.items():
            start = process_time()
            counts = Counter(outcome(read(text), theirs) for text, theirs in texts)
            each = 1000 * (process_time() - start) / len(texts)
            parsed = counts["same"] + counts["other"] + counts["unread"]
            shares = " | ".join(
                f"{counts[one] / parsed:.2%}" for one in ("same", "other", "unread")
            )
            print(
                f"| {path} | {name} | {len(texts):,} | {parsed:,} | {shares} | "
                f"{counts['only PoQI']:,} | {each:.2f} |"
            )


if __name__ == "__main__":
    main()
