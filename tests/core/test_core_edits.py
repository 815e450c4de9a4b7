"""An edit of the core is found in its files and in memory, and nothing else is taken for one."""

import compileall
import json
import os
import pickle
import re
import shutil
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from dataclasses import replace
from functools import partial
from pathlib import Path
from types import FunctionType

import pytest

import poqi_core
from poqi_common import core_edits, source
from poqi_common.core_edits import digest_core, edited_rules
from poqi_common.public_calls import public_call
from poqi_core import HARDENED, PROFILES, Config
from poqi_core.messages import valid_evidence
from poqi_core.node import state
from poqi_core.protocols import hardened, plurality, rules
from tests.checker.helpers.edited_functions import edit

RULES = "protocols/rules.py"

pytestmark = pytest.mark.usefixtures("compared_afresh")


@public_call()
def test_the_core_is_the_shipped_one_and_is_compared_once_in_a_call(monkeypatch) -> None:
    assert edited_rules() == (), "expected while you try an edit; see docs/contributing/shipping.md"
    monkeypatch.setattr(source, "module_source", None)
    assert edited_rules() == ()


def test_the_digests_hold_in_this_python_also_where_a_comment_has_changed() -> None:
    shipped = json.loads(Path(core_edits.__file__).with_name(core_edits.DIGESTS_FILE).read_text())
    running = digest_core()
    for digests in (*shipped.values(), *running.values()):
        del digests["text"]
    assert running == shipped


@pytest.mark.slow  # Parses the core for each edit.
@pytest.mark.parametrize(
    ("old", "new", "places"),
    [
        ("parts // 2  #", "(\n        parts//2\n    )  # Half.", []),
        ("Return the primary of", "Name the primary of", []),
        ("def halved(parts: int) -> int", "def halved(parts: 'int')", []),
        ("parts // 2", "parts // 3", [":halved"]),
        ("def halved(parts: int)", "def halved(parts: int, /)", [":halved"]),
        ("default=0)", "default=False)", [":most_qualified"]),
        ("-node)", "node)", [":most_honest"]),
        ("view % self.nodes", "0", [":Turns.primary"]),
        ("def halved(parts: int)", "def halved(parts: int = 1)", ["", ":halved"]),
        ("def halved(parts: int)", "def halved(*, parts: int = 1)", ["", ":halved"]),
        ("def halved(", "@cache\ndef halved(", [""]),
        ("def halved(", "def halved(): pass\ndef halved(", ["", ":halved"]),
        ("def halved(", "def half(", ["", ":half", ":halved"]),
        ("EARNED = 1", "EARNED = 1 + hash('') % 2", [""]),
        ("EARNED = 1", "import os\nEARNED = 1", [""]),
    ],
)
def test_a_file_counts_by_its_syntax(old, new, places, monkeypatch) -> None:
    read, load = source.module_source, source.stored_code
    text, code = read(vars(rules)), load(vars(rules))
    assert old in text
    with monkeypatch.context() as patch:
        edited = text.replace(old, new, 1)
        patch.setattr(source, "module_source", lambda m: edited if m is vars(rules) else read(m))
        patch.setattr(source, "stored_code", lambda m: code if m is vars(rules) else load(m))
        edits = edited_rules()
    assert edits == tuple(RULES + place for place in places)


CHANGES_IN_MEMORY = {
    "code": (
        lambda patch: edit(patch, hardened, "_ballot_of", "return -1", "return 0"),
        "protocols/hardened.py:_ballot_of",
    ),
    "import": (
        lambda patch: patch.setattr(hardened, "is_quorum", partial(valid_evidence.is_quorum)),
        "protocols/hardened.py",
    ),
    "function": (
        lambda patch: patch.setattr(hardened, "_log", lambda node, log: None),
        "protocols/hardened.py",
    ),
    "constant": (lambda patch: patch.setattr(plurality, "ABSTAINS", 0), "protocols/plurality.py"),
    "new name": (lambda patch: patch.setattr(rules, "BONUS", 1, raising=False), RULES),
    "property": (lambda patch: patch.setattr(rules.Thresholds, "quorum", property(len)), RULES),
    "override": (lambda patch: patch.setattr(Config, "support", rules.Turns.primary), "config.py"),
    "default": (lambda patch: patch.setattr(rules.halved, "__defaults__", (1,)), RULES),
    "default of a field": (
        lambda patch: patch.setattr(state.Candidate.__new__, "__defaults__", (0, True, 0)),
        "node/state.py",
    ),
    "default of a data class": (
        lambda patch: patch.setattr(Config.__init__, "__defaults__", (HARDENED, 1, True, 0)),
        "config.py",
    ),
    "type hint": (
        lambda patch: patch.setitem(state.Candidate.__annotations__, "commits", bool),
        "node/state.py",
    ),
    "item": (
        lambda patch: patch.setitem(PROFILES, "hardened", replace(HARDENED, timeout="none")),
        "__init__.py readings.py",
    ),
}


@pytest.mark.slow  # Parses the core for each edit.
@pytest.mark.parametrize("kind", CHANGES_IN_MEMORY)
def test_a_change_in_memory_is_an_edit_until_it_is_undone(kind, monkeypatch) -> None:
    change, places = CHANGES_IN_MEMORY[kind]
    assert edited_rules() == ()
    with monkeypatch.context() as patch:
        change(patch)
        assert edited_rules() == tuple(places.split())
    assert edited_rules() == ()


def test_a_change_of_a_frozen_record_is_an_edit() -> None:
    assert edited_rules() == ()
    object.__setattr__(HARDENED, "lock", "none")
    try:
        assert "readings.py" in edited_rules()
    finally:
        object.__setattr__(HARDENED, "lock", "highest")


def test_a_function_from_before_a_reload_is_an_edit_while_poqi_holds_it(monkeypatch) -> None:
    monkeypatch.setattr(source, "older", rules.halved, raising=False)
    monkeypatch.setattr(rules, "halved", FunctionType(rules.halved.__code__, vars(rules)))
    assert edited_rules() == (RULES,)


def test_ordinary_use_is_no_edit(monkeypatch) -> None:
    monkeypatch.setattr("builtins._", 42, raising=False)  # The last result of Python's prompt.
    pickle.dumps((HARDENED, Config(4, 1).quorum, Config(4, 1), state.NO_BALLOTS))
    assert edited_rules() == ()


def is_shipped_in(place: Path, *options: str) -> bool:
    """Return whether a new Python takes the core at ``place`` for the shipped one."""
    program = (
        "import poqi_core, poqi_common.core_edits\n"
        f"assert poqi_core.__file__.startswith({str(place)!r})\n"
        "print(not poqi_common.core_edits.edited_rules())"
    )
    # While an edit is being shipped, only the copy on this process's path has the new digests.
    path = os.pathsep.join([str(place), *filter(None, sys.path)])
    given = {"PYTHONPATH": path, "XDG_CACHE_HOME": str(place.parent / "cache")}
    command = [sys.executable, "-B", *options, "-c", program]
    return subprocess.check_output(command, env=os.environ | given, cwd=place.parent) == b"True\n"


@pytest.fixture
def site(tmp_path: Path) -> Path:
    ignored = shutil.ignore_patterns("__pycache__")
    shutil.copytree(poqi_core.__path__[0], tmp_path / "site/poqi_core", ignore=ignored)
    return tmp_path / "site"


@pytest.mark.slow  # Starts other programs.
def test_the_rules_are_the_shipped_ones_in_a_zip_file(site: Path) -> None:
    assert is_shipped_in(Path(shutil.make_archive(str(site), "zip", site)))


@pytest.mark.slow  # Starts other programs.
def test_the_rules_are_the_shipped_ones_without_docstrings(site: Path) -> None:
    assert is_shipped_in(site, "-OO")


@pytest.mark.slow  # Starts other programs.
def test_the_rules_are_the_shipped_ones_with_the_bytecode_of_another_compiler(site: Path) -> None:
    command = [sys.executable, "-X", "no_debug_ranges", "-m", "compileall", "-q", site]
    subprocess.run(command, check=True)
    assert is_shipped_in(site)


@pytest.mark.slow  # Starts other programs.
@pytest.mark.parametrize("mode", ["TIMESTAMP", "UNCHECKED_HASH"])
def test_stale_bytecode_does_not_pass_for_its_source(mode: str, site: Path) -> None:
    """Python runs the bytecode of an unsafe edit, which was undone within the same second."""
    file = site / "poqi_core/protocols/hardened.py"
    text, second = file.read_text(), int(file.stat().st_mtime) * 10**9
    file.write_text(text.replace("(change.lock) <= ballot", "(change.lock) >= ballot"))
    os.utime(file, ns=(second, second))
    modes = compileall.py_compile.PycInvalidationMode
    compileall.compile_file(file, quiet=1, invalidation_mode=modes[mode])
    os.utime(next(file.parent.glob("__pycache__/hardened.*")), ns=(second, second + 1_000))
    file.write_text(text)
    os.utime(file, ns=(second, second + 2_000))
    assert not is_shipped_in(site)


@pytest.mark.slow  # Starts other programs.
def test_a_comment_is_no_edit_of_an_imported_file(site: Path) -> None:
    file = site / "poqi_core" / RULES
    file.write_text(f"# A first line moves all others.\n{file.read_text()}")
    assert is_shipped_in(site)


@pytest.mark.parametrize(
    ("name", "value", "is_shipped"),
    [("__version__", "'99.0.1'", True), ("__version__", "str(1)", False), ("BEHAVIOUR", 99, False)],
)
@pytest.mark.slow  # Starts Python.
def test_a_new_version_number_is_no_edit(name, value, is_shipped, site: Path) -> None:
    file = site / "poqi_core/version.py"
    file.write_text(re.sub(rf"(?m)^{name} = .*", f"{name} = {value}", file.read_text()))
    assert is_shipped_in(site) == is_shipped


@pytest.mark.slow  # Starts other programs.
def test_a_module_that_cannot_be_imported_is_an_edit(site: Path) -> None:
    (site / "poqi_core/protocols/new_members.py").unlink()
    assert not is_shipped_in(site)


def test_threads_that_ask_at_once_get_the_same_answer(monkeypatch) -> None:
    monkeypatch.setattr(rules, "EARNED", 2)
    with ThreadPoolExecutor(2) as threads:
        assert list(threads.map(edited_rules, [None] * 2)) == [(RULES,)] * 2


def test_a_class_may_get_a_member_while_it_is_examined() -> None:
    """Python adds one when another thread asks for the type hints, or pickles an instance."""

    class Intruder:
        def __getattr__(self, name: str) -> object:
            Record.added = None
            raise AttributeError(name)

    class Record:
        first, last = Intruder(), None

    source.check_plain(Record)
    assert "added" in vars(Record)
