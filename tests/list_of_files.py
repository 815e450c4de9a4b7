"""Write the list of files into the README, with the first sentence of each file."""

import ast
import re
import subprocess
from collections.abc import Iterator
from pathlib import Path

ROOT = Path(__file__).parent.parent

PACKAGES = {
    "poqi_core": "the rules of the protocol, which all other packages call through step.py",
    "traces/poqi_traces": "recorded runs, to show, draw, replay and shorten",
    "checker/poqi_checker": "poqi check, simulate, prove and certify",
    "runner/poqi_runner": "outputs of networks, for poqi evaluate, robustness and paper",
    "cluster/poqi_cluster": "real nodes",
    "poqi": "the command poqi, and import poqi",
    "benchmarks": "how fast PoQI is; models/ has protocols for PoQI, Spin (.pml) and TLC (.tla)",
}

LIST = re.compile(r"(?<=<!-- files -->\n).*(?=\n<!-- end of files -->)", re.S)
"""Place of the list in the README."""


def list_of_files() -> str:
    """Return the README's list of files, as one collapsible Markdown table per package."""
    tracked = subprocess.run(["git", "ls-files", "*.py"], cwd=ROOT, capture_output=True, text=True)
    files = [Path(name) for name in tracked.stdout.split()]
    return "\n\n".join(
        f"<details>\n<summary><b>{package}</b>: {purpose}</summary>\n\n"
        "| | |\n| --- | --- |\n" + "\n".join(rows(Path(package), files)) + "\n\n</details>"
        for package, purpose in PACKAGES.items()
    )


def rows(package: Path, files: list[Path]) -> Iterator[str]:
    """Yield the rows of the README's table of the files in ``package``.

    The top-level files come first, then each subfolder with its files.
    """
    folder = package
    folders = {package, *(file.parent for file in files if file.stem == "__init__")}
    inside = [file for file in files if file.is_relative_to(package) and file.parent in folders]
    for file in sorted(inside, key=lambda file: (file.parent, file.stem != "__init__", file)):
        if file.parent != folder:
            folder = file.parent
            yield f"| **{folder.relative_to(package).as_posix()}/** | **{first_sentence(file)}** |"
        elif file.stem[:2] != "__":
            yield f"| `{file.name}` | {first_sentence(file)} |"


def first_sentence(file: Path) -> str:
    """Return the first sentence of a module's docstring in Markdown, without its full stop."""
    text = ast.get_docstring(ast.parse((ROOT / file).read_text(encoding="utf-8"))) or ""
    sentence = re.split(r"\.\s", text.split("\n\n")[0] + "\n")[0]
    return re.sub(r":\w+:`[.~]?", "`", sentence.replace("``", "`"))


if __name__ == "__main__":
    page = ROOT / "README.md"
    readme = page.read_text(encoding="utf-8")
    page.write_text(LIST.sub(lambda _: list_of_files(), readme), encoding="utf-8")
