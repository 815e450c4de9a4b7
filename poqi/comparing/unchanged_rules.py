"""The rules before the user's edit, from a commit or a copy of the core: ``--unchanged``."""

import io
import re
import shutil
import subprocess
import tarfile
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from pathlib import Path

import poqi_core
from poqi_common.arguments import spell_argument
from poqi_common.core_edits import have_same_rules
from poqi_common.core_release import release_of
from poqi_common.errors import CommandError
from poqi_common.temporary_folder import temporary_folder
from poqi_core.version import __version__

CORE = Path(poqi_core.__path__[0]).resolve()
"""Folder with the rules of the protocol."""

_PACKAGES = ("", "checker", "traces", "runner", "ensembles", "extensions", "cluster")
"""Folders of the repository that contain Python packages; only older commits have the last."""

_PATH = re.compile(r" \([^()]*\.py(, line \d+)?\)")
"""The place of an exception, which is in a temporary folder or in the checker."""


def names_same_rules(named: str | None) -> bool:
    """Return whether ``--unchanged`` names a folder that has the user's rules."""
    return named is not None and is_core(Path(named)) and have_same_rules(Path(named), CORE)


def is_core(folder: Path) -> bool:
    """Return whether a folder is a copy of ``poqi_core``."""
    # Without __init__.py, Python would pass over the folder, and import the user's rules.
    return all((folder / name).is_file() for name in ("__init__.py", "step.py"))


def describe_unfit_core(name: str, core: Path, error: str) -> str:
    """Say that this release cannot run the folder ``core``, with which it has raised ``error``."""
    release = release_of(core)
    origin = f", the core of PoQI {release}" if release and release != __version__ else ""
    return f"PoQI {__version__} cannot run {name}{origin} ({_PATH.sub('', error)})"


@contextmanager
def extract_unchanged_rules(named: str | None) -> Iterator[Sequence[Path]]:
    """Make the old, unedited version of the protocol's rules available in a ``with`` block.

    If the old rules are in a commit, all packages of that commit are extracted, because the current
    packages might not work with the old rules.

    Args:
        named: the commit with the old rules, or a copy of ``poqi_core`` under any name; None for
            the last commit.

    Yields:
        The folders from which to import the old rules; empty if no rule was edited.

    Raises:
        CommandError: there is no such commit or folder.
    """
    if named is not None and is_core(Path(named)):
        with _copy_core(Path(named)) as folder:
            yield (folder,)
        return
    since = named or "HEAD"
    exists = _has_core(since)
    if not exists and named is not None:
        raise CommandError(
            f"{spell_argument('unchanged', named)} is neither a commit nor a folder poqi_core, "
            "which has the files __init__.py and step.py"
        )
    # Outside a repository, poqi_core is an installed copy and is assumed to be unedited.
    if not exists or _git("diff", "--quiet", since, "--", CORE.name).returncode == 0:
        yield ()
        return
    archive = _git("archive", since)
    if archive.returncode:
        said = " ".join(archive.stderr.decode(errors="replace").split())
        raise CommandError(f"git cannot give the files of {since}: {said}")
    with temporary_folder() as folder:
        with tarfile.open(fileobj=io.BytesIO(archive.stdout)) as files:
            files.extractall(folder, filter(_is_of_package, files))
        yield [folder / package for package in _PACKAGES]


@contextmanager
def extract_unchanged_core(named: str | None) -> Iterator[Path]:
    """Do what :func:`extract_unchanged_rules` does, but yield a folder with only ``poqi_core``."""
    with (
        extract_unchanged_rules(named) as folders,
        _copy_core(folders[0] / CORE.name if folders else CORE) as folder,
    ):
        yield folder


def name_unchanged_rules(named: str | None) -> str:
    """Say where the unchanged rules are from, such as ``commit 1a2b3c4``."""
    if named is not None and is_core(Path(named)):
        return f"the folder {named}"
    found = _git("rev-list", "--max-count=1", "--abbrev-commit", named or "HEAD", "--")
    is_tracked = _has_core(named or "HEAD") and found.returncode == 0
    return f"commit {found.stdout.decode().strip()}" if is_tracked else f"the folder {CORE}"


@contextmanager
def _copy_core(core: Path) -> Iterator[Path]:
    # In a folder of its own, the copy has the right name, and nothing else is beside it.
    with temporary_folder() as folder:
        bytecode = shutil.ignore_patterns("__pycache__")
        shutil.copytree(core, folder / CORE.name, ignore=bytecode, ignore_dangling_symlinks=True)
        yield folder


def _has_core(commit: str) -> bool:
    found = _git("rev-parse", "--quiet", "--verify", f"{commit}:./{CORE.name}")
    # Git also verifies ^HEAD, which excludes a commit, and then prints that sign.
    return found.returncode == 0 and found.stdout.strip().isalnum()


def _is_of_package(member: tarfile.TarInfo) -> bool:
    """Return whether a file of a commit is PoQI's; another one could hide a module of Python."""
    top = member.name.partition("/")[0]
    return top in _PACKAGES or top.startswith("poqi")


def _git(*words: str) -> subprocess.CompletedProcess[bytes]:
    try:
        return subprocess.run(["git", *words], cwd=CORE.parent, capture_output=True)
    except OSError:  # Git is not installed.
        return subprocess.CompletedProcess(words, 128, b"", b"git is not installed")
