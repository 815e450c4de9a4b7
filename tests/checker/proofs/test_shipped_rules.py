"""The digest with which a certificate skips the proof is that of rules which are proved."""

import ast
import compileall
import os
import re
import shutil
import subprocess
import sys
from dataclasses import replace
from pathlib import Path

import pytest
from edited_functions import edit
from soaking import in_soak

import poqi_core
from poqi_checker.instance import QuestionError
from poqi_checker.poqi_protocol.analyses.worst_case import RepairedProtocol
from poqi_checker.poqi_protocol.conformance import refutation, shipped, start, votes
from poqi_checker.poqi_protocol.conformance.check import forbidden_step, forbidden_step_if_edited
from poqi_checker.poqi_protocol.results.cache import notice_edits
from poqi_checker.symbolic.fingerprint import ReadLog
from poqi_core import Config
from poqi_core.node import state
from poqi_core.protocols import hardened, plurality, rules
from poqi_core.readings import HARDENED, SYNCHRONOUS

OUTDATED = f"the rules have changed; write their digest with: python -m {shipped.__name__}"


@pytest.fixture(autouse=True)
def _no_verdict_outlasts_an_edit(monkeypatch):
    notice_edits()
    yield
    monkeypatch.undo()
    notice_edits()


def test_the_last_result_of_a_prompt_is_not_an_edit(monkeypatch) -> None:
    monkeypatch.setattr("builtins._", 42, raising=False)
    assert shipped.running_rules().digest == shipped.DIGEST


def test_the_digest_is_that_of_the_running_rules() -> None:
    assert shipped.running_rules().digest == shipped.DIGEST, OUTDATED


@pytest.mark.parametrize(
    "config",
    [
        *(Config(4, 1, readings) for readings in shipped.PROVED_READINGS),
        *in_soak(Config(9, 2, HARDENED), Config(10, 3, HARDENED)),
        *in_soak(Config(7, 3, SYNCHRONOUS)),
    ],
    ids=lambda config: (
        f"{config.readings.agree_on}-{config.readings.outcome}-{config.nodes}-{config.faults}"
    ),
)
def test_the_rules_with_the_digest_are_proved(config: Config, monkeypatch) -> None:
    """A run of the tests begins with an empty cache, so this proof is one of these very rules."""
    assert shipped.is_proved_as_shipped(config), OUTDATED
    described, names = shipped.running_rules().opened, ReadLog.names

    def names_if_described(log: ReadLog):
        of_core = {one for one in log.definitions if one.__module__.startswith("poqi_core")}
        assert of_core <= described, "the proof reads code that the digest leaves out"
        return names(log)

    monkeypatch.setattr(ReadLog, "names", names_if_described)
    assert forbidden_step(config, with_buffer=config.readings == HARDENED) is None


def test_the_digest_has_all_that_a_proof_reads() -> None:
    """The test above sees only the proofs that no earlier test has left in the cache."""
    config, described = Config(2, 0, HARDENED), shipped.running_rules()
    kind = refutation.StepKind(replace(config, keep_early=True), True, hardened.DecisionProof)
    names = {(one.__module__, one.__qualname__) for one in described.opened}
    proofs = refutation.check(kind, 10**9), start.check_start(config, True, 10**9)
    for proved in (*proofs, votes.in_all_votes(config, 2, 1, 10**9)):
        assert {one for one in proved.reads.definitions if one[0].startswith("poqi_core")} <= names


def test_a_certificate_runs_no_proof_of_the_shipped_rules(tmp_path, monkeypatch) -> None:
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path))
    monkeypatch.setattr(start, "check_start", lambda *_: pytest.fail("a proof was begun"))
    assert RepairedProtocol(9, 2).takes_most_votes


def test_a_certificate_proves_other_readings() -> None:
    config = Config(4, 1, replace(HARDENED, lock="none"))
    assert not shipped.is_proved_as_shipped(config)
    assert forbidden_step_if_edited(replace(config, nodes=13)) is not None


def test_a_certificate_proves_edited_rules(monkeypatch) -> None:
    edit(monkeypatch, plurality, "plurality", "votes < max(1, support)", "votes < 1")
    with pytest.raises(QuestionError, match="lacks support"):
        RepairedProtocol(4, 1)


@pytest.mark.parametrize(
    "change",
    [
        lambda patch: edit(patch, hardened, "_ballot_of", "return -1", "return 0"),
        lambda patch: patch.setattr(hardened, "is_quorum", lambda config, signers: True),
        lambda patch: patch.setattr(plurality, "ABSTAINS", 0),
        lambda patch: patch.setattr(rules.Thresholds, "quorum", property(lambda config: 1)),
        lambda patch: patch.setattr(state.Candidate.__new__, "__defaults__", (0, True, 0)),
        lambda patch: patch.setitem(state.Candidate.__annotations__, "commits", bool),
    ],
    ids=["code", "function", "constant", "property", "default", "type hint"],
)
def test_rules_that_are_edited_in_memory_are_not_the_shipped_ones(change, monkeypatch) -> None:
    assert shipped.are_rules_shipped(), OUTDATED
    change(monkeypatch)
    notice_edits()
    assert not shipped.are_rules_shipped()


def is_shipped_in(place: Path, *options: str) -> bool:
    """Return whether a new Python takes the core at ``place`` for the shipped one."""
    program = (
        f"import poqi_core, {shipped.__name__} as shipped\n"
        f"assert poqi_core.__file__.startswith({str(place)!r})\n"
        "print(shipped.are_rules_shipped())"
    )
    given = {"PYTHONPATH": str(place), "XDG_CACHE_HOME": str(place.parent / "cache")}
    command = [sys.executable, "-B", *options, "-c", program]
    return subprocess.check_output(command, env=os.environ | given, cwd=place.parent) == b"True\n"


@pytest.fixture
def site(tmp_path: Path) -> Path:
    ignored = shutil.ignore_patterns("__pycache__")
    shutil.copytree(poqi_core.__path__[0], tmp_path / "site/poqi_core", ignore=ignored)
    return tmp_path / "site"


def test_the_rules_are_the_shipped_ones_in_a_zip_file(site: Path) -> None:
    assert is_shipped_in(Path(shutil.make_archive(str(site), "zip", site)))


def test_the_rules_are_the_shipped_ones_without_docstrings(site: Path) -> None:
    assert is_shipped_in(site, "-OO")


def test_the_rules_are_the_shipped_ones_with_the_bytecode_of_another_compiler(site: Path) -> None:
    command = [sys.executable, "-X", "no_debug_ranges", "-m", "compileall", "-q", site]
    subprocess.run(command, check=True)
    assert is_shipped_in(site)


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


def test_no_data_class_with_slots_has_a_method_that_an_early_python_would_replace() -> None:
    """Python 3.11.2, as in Debian 12, would then have other rules, and misread old pickles."""
    for file in Path(poqi_core.__path__[0]).rglob("*.py"):
        for node in ast.walk(ast.parse(file.read_text(encoding="utf-8"))):
            if isinstance(node, ast.ClassDef):
                has_slots = any("slots=True" in ast.unparse(one) for one in node.decorator_list)
                has_method = re.search("__[gs]etstate__", ast.unparse(node))
                assert not (has_slots and has_method), f"{node.name} needs poqi_core.pickles"
