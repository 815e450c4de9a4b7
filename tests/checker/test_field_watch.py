"""The watch sees each way to read a field, and nothing else."""

import collections
import dataclasses
import io
import logging
import sys
from concurrent.futures import ThreadPoolExecutor
from fractions import Fraction
from threading import Barrier
from types import FunctionType, MemberDescriptorType

import pytest

from poqi_checker.field_watch import FieldReadError, WatchedField, unwatched, watching_fields
from poqi_checker.poqi_protocol.results.attributes import list_attributes
from poqi_checker.poqi_protocol.results.cache import running_code
from poqi_common import core_edits
from poqi_core.messages.message_types import Commit
from poqi_core.protocols import published
from tests.checker.helpers.edited_functions import run_source

LIE = Commit(3, 0, 0, 0, Fraction(0))
REWARD = WatchedField(Commit, "reward", checks=(isinstance, type))


def rule_with(body: str, module: str = published.__name__):
    """Return a function of ``message``, which seems to be defined in ``module``."""
    names = {**vars(published), "__name__": module, "LIE": LIE}
    names |= {one.__name__: one for one in (collections, dataclasses, io, logging, sys)}
    run_source(f"def rule(message):\n    {body}\n", names)
    return names["rule"]


def read_by(rule, *watched: WatchedField) -> str | None:
    try:
        with watching_fields(watched or [REWARD]):
            rule(LIE)
    except FieldReadError as read:
        return read.field
    return None


@pytest.mark.slow_after_first
@pytest.mark.parametrize(
    "body",
    [
        "return message.reward",
        "return getattr(message, 'rew' + 'ard', None)",
        "match message:\n        case Commit(_, _, _, _, quoted): return quoted",
        "return dataclasses.replace(message, view=1)",
        "return dataclasses.astuple(message)",
        "return {message}",
        "return message == LIE",
        "return message in (Commit(2, 0, 0, 0, Fraction(0)),)",
        "return str(message)",
        "return [one.reward for one in (message,)]",
        "return isinstance(message.reward + 1, Fraction)",
        "return isinstance(1 if message.reward else message.view, int)",
        "return isinstance(message.view, type(None)) or bool(message.reward)",
        "type = bool\n    return type(message.reward)",
        "text = f'{message}'\n    print(text)",
        "print(text := str(message))",
        "print(hash(message))",
        "print(message == LIE)",
        "print(message.reward.numerator)",
        "print('quoted' if message.reward else '')",
        "print(message, file=io.StringIO())",
        "print(message, **{'file': io.StringIO()})",
        "print = [].append\n    print(str(message))",
        "str = [].append\n    print(str(message.reward))",
        "log = collections.Counter()\n    log.update(str(message))",
        "logging.getLogger(str(message))",
        "print(message)\n    return repr(message)",
        "return print('') or str(message)",
        "try:\n        message.reward\n    except BaseException:\n        pass",
    ],
)
def test_a_read_is_noticed(body: str) -> None:
    assert read_by(rule_with(body)) == "Commit.reward"


@pytest.mark.parametrize(
    "body",
    [
        "return message, message.view, message.label",
        "return Commit(message.node, 0, 0, 0, Fraction(7))",
        "return isinstance(message.reward, Fraction | int)",
        "return type(getattr(message, 'reward')) is Fraction",
    ],
)
def test_to_pass_a_message_on_or_to_check_its_form_is_no_read(body: str) -> None:
    assert read_by(rule_with(body)) is None


@pytest.mark.parametrize(
    "body",
    [
        "print('got', message)",
        "print(f'got {message!r:>9} with {message.reward}', file=sys.stderr)",
        "print('got ' + str(message), repr(message.reward), end='')",
        "print('got %s, %s' % (message, message.reward), '{} {a}'.format(message, a=message))",
        "print(\n        message\n        .reward\n    )",
        "print(f'{message=}' if message.view == 0 else '')",
        "logging.warning('got %s', message)",
        "logging.getLogger(__name__).warning(f'got {message}')",
        "log = logging.getLogger()\n    (log\n        .log(30, 'got %r', message))",
    ],
)
def test_a_text_that_goes_straight_to_a_print_or_a_log_is_no_read(body, capsys, caplog) -> None:
    assert read_by(rule_with(body)) is None
    assert "0" in "".join(capsys.readouterr()) + caplog.text


@pytest.mark.parametrize(
    ("read", "is_of_whole"),
    [("message.reward", False), ("{message}", True), ("str(message)", True)],
)
def test_a_read_has_its_line(read: str, is_of_whole: bool) -> None:
    rule = rule_with(f"pass\n    {read}")
    with pytest.raises(FieldReadError) as raised, watching_fields([REWARD]):
        rule(LIE)
    place = f"Commit.reward in {rule.__code__.co_filename}, line 3"
    assert (raised.value.place, raised.value.is_of_whole) == (place, is_of_whole)


def test_a_copy_of_a_check_is_that_check() -> None:
    rule, check = rule_with("return is_well_formed(message.label)"), published.is_well_formed
    rule.__globals__["is_well_formed"] = FunctionType(check.__code__, dict(check.__globals__))
    assert read_by(rule, WatchedField(Commit, "label", checks=[check])) is None


def test_a_form_is_read_if_the_field_has_several() -> None:
    rule = rule_with("return isinstance(message.reward, Fraction)")
    assert read_by(rule, WatchedField(Commit, "reward")) == "Commit.reward"


def test_a_helper_reads_for_whoever_has_called_it() -> None:
    helper = rule_with("return message.reward", "a_notebook")
    assert read_by(lambda _: rule_with("return message(LIE)")(helper)) == "Commit.reward"
    checker = rule_with("return message(LIE)", "poqi_checker.search")
    assert read_by(lambda _: checker(helper)) is None


def test_only_unexpected_values_count() -> None:
    reads, writes = rule_with("message.reward"), rule_with("Commit(0, 0, 0, 0, Fraction(2))")
    assert read_by(reads, REWARD._replace(readable=[0])) is None
    assert read_by(reads, REWARD._replace(readable=[1])) == "Commit.reward"
    assert read_by(writes, REWARD._replace(writable=[2])) is None
    assert read_by(writes, REWARD._replace(writable=[0])) == "Commit.reward"


def test_a_test_of_a_premise_is_not_watched() -> None:
    assert read_by(unwatched()(rule_with("message.reward"))) is None


@pytest.mark.slow
def test_a_watch_is_no_edit_and_leaves_nothing_behind() -> None:
    before, digest, attributes = dict(vars(Commit)), running_code(), list_attributes(LIE)
    with watching_fields([REWARD]):
        assert vars(Commit)["reward"] is not before["reward"]
        assert (core_edits.edited_rules(), running_code()) == ((), digest)
        assert list_attributes(LIE) == attributes
        assert core_edits.digest_core() == core_edits.read_shipped_digests()
    assert all(vars(Commit)[name] is member for name, member in before.items())


def test_each_thread_has_its_own_watch() -> None:
    barrier = Barrier(2, timeout=60)

    def watch(field: str) -> str | None:
        def rule(message: Commit) -> None:
            barrier.wait()
            if field == "reward":
                barrier.wait()  # The other watch has ended by now.
            rule_with("message.reward")(message)

        found = read_by(rule, WatchedField(Commit, field), WatchedField(Commit, "sample"))
        if field != "reward":
            barrier.wait()
        return found

    with ThreadPoolExecutor(2) as pool:
        assert [*pool.map(watch, ["reward", "label"])] == ["Commit.reward", None]
    assert isinstance(vars(Commit)["reward"], MemberDescriptorType)


def test_the_comparison_can_be_taken_from_a_watched_class() -> None:
    with watching_fields([REWARD]):
        assert Commit.__eq__(LIE, dataclasses.replace(LIE)) is True
        assert Commit.__eq__(LIE, dataclasses.replace(LIE, view=1)) is False
