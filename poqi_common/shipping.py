"""Make the core of a clone the shipped one, after the tests for which its digests stand.

Commands skip proofs and take shortcuts for the shipped rules.  ``tests/shipping.toml`` lists the
tests that justify each of these.  They run on a copy of the clone, which has the new digests and an
empty cache.  So the clone never has digests that have not passed, even after an interruption.

A stage is skipped if its protocols run none of the edited files.  A stage that has passed is noted
in the user's cache, and is not run again for the same copy and the same installed packages.
"""

import argparse
import json
import os
import shutil
import subprocess
import sys
import tomllib
from collections.abc import Callable, Sequence
from contextlib import suppress
from hashlib import sha256
from importlib.metadata import distributions
from importlib.resources import files
from pathlib import Path
from typing import NamedTuple
from xml.etree import ElementTree

from poqi_common.errors import CommandError, Exit
from poqi_common.fileio import cache_folder, write_file
from poqi_common.temporary_folder import temporary_folder
from poqi_common.terminal import fitted
from poqi_common.words import first_of

TESTS_FILE = "tests/shipping.toml"

type IsRunBy = Callable[[str, str], bool]
"""Tells whether a file of the core may be run by the protocol with a value of ``agree_on``."""

_PASSED = "shipping"
"""The folder in the cache that has an empty file for each stage that has passed."""
_IMPORT_ROOTS = ".", "checker", "traces", "runner", "ensembles", "extensions"
_COPIED = "docs", "poqi", "poqi_common", "poqi_core", "tests", *_IMPORT_ROOTS[1:]
_WRITE_DIGESTS = """\
import json, pathlib, sys
from poqi_common.core_edits import digest_core
pathlib.Path(sys.argv[1]).write_text(json.dumps(digest_core(), indent=1) + "\\n")
"""


class _Stage(NamedTuple):
    """The tests of one claim; the head of ``tests/shipping.toml`` describes the fields."""

    claim: str
    tests: Sequence[str]
    trusted_by: Sequence[str] = ()
    protocols: Sequence[str] = ()
    cases: str = ""

    def is_untouched_by(self, edited: Sequence[str], is_run_by: IsRunBy) -> bool:
        """Return whether there are ``edited`` files, and the stage's protocols run none of them."""
        if not edited or not self.protocols:
            return False
        return not any(is_run_by(file, name) for file in edited for name in self.protocols)


def main(digests: Path, is_run_by: IsRunBy) -> Exit:
    """Run the command, which replaces the file ``digests`` if all tests pass."""
    argparse.ArgumentParser(
        prog="python -m poqi_common.core_edits",
        description="Make the core of this clone the shipped one, for a change that goes to main. "
        f"First run the proofs and tests that {TESTS_FILE} lists, and write nothing if one fails. "
        "To try an edit, you do not need this command.",
    ).parse_args()
    try:
        ship(digests.resolve(), is_run_by)
    except CommandError as error:
        print(fitted(f"The digests are unchanged: {error}"), file=sys.stderr)
        return error.status
    except KeyboardInterrupt:
        print("The digests are unchanged: interrupted", file=sys.stderr)
        return Exit.INTERRUPTED
    print(f"The tests have passed, so this core is now the shipped one.\nCommit {digests.name}.")
    return Exit.OK


def ship(digests: Path, is_run_by: IsRunBy) -> None:
    """Test a copy of the clone that has the file ``digests``, and then write that file.

    Raises:
        CommandError: a test has not passed, or the tests cannot be run.
    """
    clone = digests.parents[1]
    _check_clone(clone)
    with temporary_folder("poqi-shipping-") as folder:
        copy = folder / "clone"
        for name in _COPIED:
            shutil.copytree(clone / name, copy / name, ignore=shutil.ignore_patterns("__pycache__"))
        shutil.copy(clone / "pyproject.toml", copy)
        new_digests = copy / digests.relative_to(clone)
        if _run_python(copy, "-c", _WRITE_DIGESTS, str(new_digests)):
            raise CommandError("the core cannot be imported; see above", Exit.VIOLATED)
        _run_stages(copy, _list_edited_files(digests, new_digests), is_run_by)
        # These are the digests of what was tested, even if the clone was edited meanwhile.
        write_file(digests, new_digests.read_bytes())


def _check_clone(clone: Path) -> None:
    """Refuse a folder without the tests, or one whose core is not the imported one."""
    if not (clone / TESTS_FILE).is_file():
        raise CommandError(
            f"the rules must pass their tests first, but {clone} has no {TESTS_FILE}; run this "
            "command in a clone of PoQI that is installed with: pip install -e '.[dev]'"
        )
    try:
        core = Path(str(files("poqi_core"))).resolve()
    except Exception as error:  # An edit can raise anything.
        raise CommandError(f"the core cannot be imported: {error!r}", Exit.VIOLATED) from None
    if core != clone / "poqi_core":
        raise CommandError(f"Python imports the rules in {core}; move your edit into {clone}")


def _list_edited_files(old_digests: Path, new_digests: Path) -> list[str]:
    """Return the core's files whose rules differ; none if the old digests cannot tell."""

    def read_rules(digests: Path) -> dict[str, object]:
        modules = json.loads(digests.read_bytes())
        return {file: (module["syntax"], module["objects"]) for file, module in modules.items()}

    new = read_rules(new_digests)
    try:
        old = read_rules(old_digests)
    except OSError, ValueError, KeyError:  # A merge can leave a conflict in the file.
        return []
    return sorted(file for file in {*old, *new} if old.get(file) != new.get(file))


def _run_stages(copy: Path, edited: Sequence[str], is_run_by: IsRunBy) -> None:
    """Run the stages that the ``edited`` files touch, unless they have passed before."""
    listed = tomllib.loads((copy / TESTS_FILE).read_text(encoding="utf-8"))["stage"]
    tested = _digest_copy(copy)
    for number, stage in enumerate((_Stage(**fields) for fields in listed), 1):
        print(fitted(f"{number} of {len(listed)}: {stage.claim}"), flush=True)
        name = f"{tested}-{number}"
        if stage.is_untouched_by(edited, is_run_by):
            print(fitted(f"skipped: its protocols never run {first_of(edited, 3)}"))
        elif _has_passed(name):
            print("kept: it has passed for the same code and tests")
        else:
            _run_tests(copy, stage)
            _note_pass(name)


def _has_passed(name: str) -> bool:
    with suppress(OSError, RuntimeError):
        return (cache_folder() / _PASSED / name).exists()
    return False


def _note_pass(name: str) -> None:
    with suppress(OSError, RuntimeError):  # Without a cache, the next call runs the stage again.
        (folder := cache_folder() / _PASSED).mkdir(parents=True, exist_ok=True)
        (folder / name).touch()


def _digest_copy(copy: Path) -> str:
    """Return a digest of the files in ``copy``, and of the versions of Python and its packages."""
    contents = {
        path.relative_to(copy).as_posix(): sha256(path.read_bytes()).hexdigest()
        for path in sorted(copy.rglob("*"))
        if path.is_file() and "__pycache__" not in path.parts
    }
    packages = sorted(f"{package.name} {package.version}" for package in distributions())
    return sha256(json.dumps([contents, sys.version, packages]).encode()).hexdigest()[:32]


def _run_tests(copy: Path, stage: _Stage) -> None:
    """Run a stage's tests, slow or not, up to the first failure.  A skipped test has not passed."""
    report = copy.with_name("report.xml")
    options = "-qx", "-m", "", "-k", stage.cases, f"--junitxml={report}"
    if _run_python(copy, "-m", "pytest", *options, *stage.tests):
        raise CommandError("the tests above have not passed", Exit.VIOLATED)
    if ElementTree.parse(report).find(".//skipped") is not None:
        raise CommandError("a test was skipped; install what it needs", Exit.UNDETERMINED)


def _run_python(copy: Path, *arguments: str) -> int:
    """Run Python on the packages in ``copy``, with the cache beside it; return its exit status."""
    # Such variables could select tests, rewrite expected results, or name a filled cache.
    environment = {
        name: value
        for name, value in os.environ.items()
        if not name.startswith(("PYTEST_", "POQI_", "PYTHONOPTIMIZE"))
    }
    environment["PYTHONPATH"] = os.pathsep.join(str(copy / root) for root in _IMPORT_ROOTS)
    cache = copy.with_name("cache")
    cache.mkdir(exist_ok=True)
    # The stages share the cache, so that a proof is made once.
    environment["XDG_CACHE_HOME"] = environment["POQI_TEST_CACHE"] = str(cache)
    return subprocess.run([sys.executable, *arguments], cwd=copy, env=environment).returncode
