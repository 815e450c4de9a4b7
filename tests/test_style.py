"""The whole tree is well formatted, free of lint, typed, and written in plain sentences."""

import ast
import io
import re
import subprocess
import sys
import tokenize
from collections.abc import Iterator
from pathlib import Path

import pytest

ROOT = Path(__file__).parent.parent

NO_SUBJECT = re.compile(
    r"(The same|As many|As much|So many|So much|Those|These|That|This|They|It|Its|Who|Whoever"
    r"|Whatever|What it|Else|And)\b"
)
"""Vague words that must not begin a docstring, such as "It" or "The same"."""

NO_VERB = re.compile(
    r"(The|A|An|Whether|What|How|Why|Which|Where|When|All|Every|Each|Everything|Something|Nothing"
    r"|Some|Any|One|For|If|In)\b"
)
"""Words such as "The" that must not begin a function's docstring, which needs a verb first."""

IS_NO = re.compile(
    r"(?<!there )\b(is|are|was|were) no "
    r"(?!(longer|more|less|fewer|later|earlier|better|worse)\b)\w+",
    re.IGNORECASE,
)
"""Phrases such as "is no value of JSON", which should be "is not valid JSON"."""

TERMS = {
    r"timers? (that )?(runs?|ran) out": "a timer expires",
    r"change places": "commute, or are symmetric",
    r"changes? of members": "membership change",
    r"for ever": "forever",
}
"""Regular expression for a forbidden paraphrase -> the term to write instead."""

PARAPHRASE = re.compile(rf"\b({'|'.join(TERMS)})\b", re.IGNORECASE)
"""Pattern that matches any paraphrase in :data:`TERMS`."""


@pytest.mark.parametrize(
    "command",
    ["ruff format --check .", "ruff check .", pytest.param("mypy", marks=pytest.mark.slow)],
    ids=["format", "lint", "types"],
)
def test_the_tree_passes(command: str) -> None:
    ran = subprocess.run(
        [sys.executable, "-m", *command.split()], cwd=ROOT, capture_output=True, text=True
    )
    assert ran.returncode == 0, ran.stdout + ran.stderr


@pytest.mark.slow
def test_sentences_have_a_subject_and_functions_a_verb() -> None:
    findings = [finding for path in python_files() for finding in habits(path)]
    assert not findings, "\n".join(findings)


def test_each_habit_is_found_in_a_bad_example(tmp_path: Path) -> None:
    path = tmp_path / "riddles.py"
    path.write_text(
        '"""The separator of a table."""\n\n'
        "ROWS = 20\n"
        '"""So many rows tell what a table is like."""\n\n\n'
        "def columns() -> int:\n"
        '    """The number of columns."""\n'
        '    raise ValueError("line 3 is no value of JSON")  # A tab is no separator here.\n'
        "# The node waits until its timer runs out.\n",
        encoding="utf-8",
    )
    assert [finding.split(":")[1] for finding in habits(path)] == ["4", "8", "9", "9", "10"]


def python_files() -> Iterator[Path]:
    """Yield all Python files except this one, which has bad sentences as examples."""
    for top in ROOT.iterdir():
        if top.name[0] != ".":
            for path in top.rglob("*.py") if top.is_dir() else [top]:
                if path.suffix == ".py" and path != Path(__file__):
                    yield path


def habits(path: Path) -> Iterator[str]:
    """Yield a message for each bad sentence in a Python file: its place, and what to change.

    No docstring may begin with a vague word such as "It", and a function's docstring must begin
    with a verb.  No text may contain a phrase such as "is no number", or a wording that
    :data:`TERMS` forbids.
    """
    source = path.read_text(encoding="utf-8")
    tree = ast.parse(source)
    for line, text, belongs_to_function in docstrings(tree):
        if NO_SUBJECT.match(text):
            yield f"{path}:{line}: name the subject: {text}"
        elif belongs_to_function and NO_VERB.match(text):
            yield f"{path}:{line}: begin with a verb: {text}"
    noted = comments(source) if IS_NO.search(source) or PARAPHRASE.search(source) else ()
    for line, text in (*strings(tree), *noted):
        if IS_NO.search(text):
            yield f"{path}:{line}: write 'is not a ...': {text}"
        if found := PARAPHRASE.search(text):
            term = next(TERMS[one] for one in TERMS if re.fullmatch(one, found[0], re.IGNORECASE))
            yield f"{path}:{line}: write {term!r}, not {found[0]!r}"


def strings(tree: ast.Module) -> Iterator[tuple[int, str]]:
    """Yield the line and the text of each string."""
    for node in ast.walk(tree):
        if isinstance(node, ast.Constant) and isinstance(node.value, str):
            yield node.lineno, node.value


def comments(source: str) -> Iterator[tuple[int, str]]:
    """Yield the line and the text of each comment."""
    for token in tokenize.generate_tokens(io.StringIO(source).readline):
        if token.type == tokenize.COMMENT:
            yield token.start[0], token.string


def docstrings(tree: ast.Module) -> Iterator[tuple[int, str, bool]]:
    """Yield the line and the text of each docstring, and whether it must begin with a verb.

    A verb is required for functions and methods, but not for tests or a ``@property``.
    """
    for owner in ast.walk(tree):
        body = getattr(owner, "body", None)
        for place, statement in enumerate(body if isinstance(body, list) else ()):
            match statement:
                case ast.Expr(value=ast.Constant(value=str(text))):
                    acts = isinstance(owner, ast.FunctionDef | ast.AsyncFunctionDef) and not (
                        owner.name.startswith("test_")
                        or any("property" in ast.unparse(one) for one in owner.decorator_list)
                    )
                    yield statement.lineno, text, acts and place == 0
