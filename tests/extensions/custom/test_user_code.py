"""The functions of a protocol are those of the user that its processes can lead to."""

import json
import signal
import sys
from pathlib import Path
from types import ModuleType

import pytest

from poqi import Process
from poqi_custom.processes.user_code import functions_of, is_installed
from tests.checker.helpers.edited_functions import run_source

BEGINNING = """\
import functools, json, poqi, sys
def helper(): pass
class Node(poqi.Process):
    def start(self): {start}
"""


def functions_in(start="pass", rest="", *, restarts=False):
    """Return the names of the expected, other and hidden functions, without ``Node.start``."""
    names = {"__name__": "protocol", "PROPERTIES": []}
    run_source(BEGINNING.format(start=start) + rest, names)
    found = functions_of([names["Node"]()], names["PROPERTIES"], restarts=restarts)
    return [{function.__qualname__ for function in group} - {"Node.start"} for group in found]


DEEPEST = "[" * 8 + "helper" + "]" * 8
TOOL = "class Tool:\n    def use(self): pass\n"
PEER = "class Peer(poqi.Process):\n    def vote(self): pass\n"


@pytest.mark.slow  # Runs a search.
@pytest.mark.parametrize(
    ("start", "rest", "expected"),
    [
        ("helper(), json.dumps(1), json.JSONDecoder, poqi.check", "", {"helper"}),
        ("self.helper", "", set()),
        ("A", "A = {'a': [functools.partial(helper)]}", {"helper"}),
        ("A", "def g(h): return lambda: h\nA = g(helper)", {"helper", "g.<locals>.<lambda>"}),
        ("A", "A = functools.singledispatch(helper)", {"helper"}),
        ("A", "A = poqi.Rebuilt(list)\nA.append(helper)", set()),
        ("eval('helper()')", "", {"helper"}),
        ("pass", "    def __repr__(self): pass\n    def __own(self): pass", {"Node.__own"}),
        ("pass", "    def __init__(self): helper()\n    def restart(self): pass", set()),
        ("Child", TOOL + "class Child(Tool): pass", {"Tool.use"}),
        ("Peer", PEER, set()),
        ("Peer.vote(self)", PEER, {"Peer.vote"}),
        ("A", f"A = {DEEPEST}", {"helper"}),
        ("A", f"A = [{DEEPEST}]", set()),
        ("A", TOOL + f"A = {DEEPEST}".replace("helper", "Tool"), {"Tool.use"}),
    ],
)
def test_a_function_is_expected_if_a_process_leads_to_it(start, rest, expected):
    assert functions_in(start, rest)[0] == expected


def test_restart_is_expected_only_if_a_process_can_restart():
    assert functions_in(rest="    def restart(self): pass", restarts=True)[0] == {"Node.restart"}


def test_the_other_functions_are_the_rest_of_the_file_without_the_properties():
    rest = "def test_it(): pass\ndef is_safe(): pass\nPROPERTIES = [is_safe]\n"
    rest += "wrapped = functools.singledispatch(lambda x: x)"
    assert functions_in(rest=PEER + rest)[1] == {"helper", "Peer.vote", "test_it", "<lambda>"}


def test_a_test_of_pytest_and_what_only_it_holds_are_no_part_of_a_protocol():
    rest = "def test_it(case=lambda: 1): pass\nglobals()['@pytest_ar'] = None"
    assert functions_in(rest=rest)[1] == {"helper"}


@pytest.mark.parametrize(
    ("rest", "hidden"),
    [
        ("A = functools.cache(helper)", set()),
        ("A = functools.cache(helper)\nA()", {"helper"}),
        ("A = type('Jit', (), {'__module__': 'numba.core'})()\nA.py_func = helper", {"helper"}),
        ("A = type('Jit', (), {'__module__': 'numba.core'})()", set()),
    ],
)
def test_a_function_that_can_answer_without_running_is_hidden(rest, hidden):
    assert functions_in("A", rest)[2] == hidden


@pytest.fixture
def _without_a_hang():
    before = signal.signal(signal.SIGVTALRM, lambda *_: pytest.fail("the walk does not end"))
    signal.setitimer(signal.ITIMER_VIRTUAL, 3)
    yield
    signal.setitimer(signal.ITIMER_VIRTUAL, 0)
    signal.signal(signal.SIGVTALRM, before)


@pytest.mark.usefixtures("_without_a_hang")
@pytest.mark.parametrize(
    ("file", "expected"), [("package.py", {"vote"}), (json.__file__, set())], ids=["own", "Python"]
)
def test_a_name_is_followed_through_the_users_packages_also_in_a_circle(
    file, expected, monkeypatch
):
    package, handlers = ModuleType("package"), ModuleType("package.handlers")
    run_source("def vote(): pass\ndef veto(): pass", vars(handlers))
    vars(package).update(__file__=file, handlers=handlers)
    handlers.package = package
    monkeypatch.setitem(sys.modules, "package", package)
    assert functions_in("package.handlers.vote()", "import package")[0] == expected


def test_a_class_of_an_imported_module_is_the_users():
    class Tool:
        def use(self):
            pass

    node = Process()
    node.tool = Tool()
    assert Tool.use in functions_of([node], [], restarts=False).expected


def test_files_of_python_and_of_packages_are_installed(tmp_path: Path):
    assert is_installed(json.__file__)
    assert is_installed(str(tmp_path / "site-packages" / "raft.py"))
    assert not is_installed(str(tmp_path / "raft.py"))


@pytest.mark.parametrize("owner", [sys, json.JSONDecoder], ids=["sys", "json.JSONDecoder"])
def test_what_a_module_or_class_of_python_holds_is_not_followed(owner, monkeypatch):
    monkeypatch.setattr(owner, "hook", lambda: None, raising=False)
    assert functions_in("sys.hook, Decoder.hook", "Decoder = json.JSONDecoder")[0] == set()
