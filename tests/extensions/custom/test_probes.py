"""Probes tell which blocks of some functions have not run, and leave the functions as they were."""

from poqi_custom.processes.probed_code import without_probes
from poqi_custom.processes.probes import Probes
from poqi_custom.processes.user_code import UserFunctions
from tests.checker.helpers.edited_functions import run_source

SOURCE = """\
def sign(x):
    if x < 0:
        if x < -9:
            return -2
        return -1
    return 1

def maker(x):
    def made():
        return x
    return lambda: made
"""


def defined(source=SOURCE):
    names = {}
    run_source(source, names)
    return names["sign"], names["maker"]


def lines(blocks):
    return [(block.function, block.first, block.last) for block in blocks]


def test_the_outermost_blocks_that_have_not_run_are_unreached():
    sign, maker = defined()
    plain = sign.__code__
    probes = Probes(UserFunctions([sign, maker], [], ()))
    with probes.in_place():
        assert without_probes(sign.__code__) is plain is not sign.__code__
        assert lines(probes.unreached()) == [("sign", 2, 6), ("maker", 9, 11)]
        assert (sign(1), callable(maker(0))) == (1, True)
        assert lines(probes.unreached()) == [("sign", 3, 5), ("made", 10, 10)]
        assert sign(-1) == -1
    assert sign.__code__ is plain
    assert lines(probes.unreached()) == [("sign", 4, 4), ("made", 10, 10)]
    assert probes.unwatched == ()


def test_another_function_of_the_file_counts_only_once_it_has_run():
    sign, maker = defined()
    probes = Probes(UserFunctions([], [sign, maker], ()))
    with probes.in_place():
        sign(1)
    assert lines(probes.unreached()) == [("sign", 3, 5)]


def test_what_another_process_has_reached_is_reached():
    sign, _ = defined()
    here, there = (Probes(UserFunctions([sign], [], ())) for _ in range(2))
    with there.in_place():
        sign(-10)
    assert lines(here.unreached(there.reached())) == [("sign", 5, 5), ("sign", 6, 6)]


def test_a_function_that_was_made_earlier_can_run_without_its_maker():
    sign, maker = defined()
    made = maker(0)()
    probes = Probes(UserFunctions([sign, maker, made], [], ()))
    with probes.in_place():
        sign(1)
        made()
    assert lines(probes.unreached()) == [("sign", 3, 5)]


def test_nothing_is_said_about_the_lines_of_a_hidden_function():
    sign, maker = defined()
    made = maker(0)()
    assert Probes(UserFunctions([sign], [], {sign})).unreached() is None
    probes = Probes(UserFunctions([sign, maker, made], [], {sign, maker}))
    assert lines(probes.unwatched) == [("sign", 1, 6), ("maker", 8, 11)]
    assert probes.unreached() == ()


def test_code_without_a_source_is_unwatched_unless_it_is_a_lambda_or_generated():
    names = {}
    exec("def handler(): pass\ndef generated(): pass\nshort = lambda: 1", names)
    probes = Probes(UserFunctions([names["handler"], names["short"]], [names["generated"]], ()))
    assert lines(probes.unwatched) == [("handler", 1, 1)]


def test_a_function_whose_probes_another_check_has_replaced_is_unwatched():
    sign, _ = defined()
    first, second = (Probes(UserFunctions([sign], [], ())) for _ in range(2))
    with first.in_place(), second.in_place():
        sign(1)
    assert (lines(first.unwatched), second.unwatched) == ([("sign", 1, 6)], ())
    assert first.unreached() == ()


def test_a_file_that_was_edited_and_run_again_is_watched(tmp_path):
    file = tmp_path / "protocol.py"
    for source in SOURCE, f"\n{SOURCE}":
        file.write_text(source)
        names = {}
        exec(compile(source, str(file), "exec"), names)
        assert Probes(UserFunctions([names["sign"]], [], ())).unwatched == ()


def test_functions_of_one_definition_count_as_one():
    _, maker = defined()
    first, second = maker(1)(), maker(2)()
    assert lines(Probes(UserFunctions([first], [second], ())).unreached()) == [("made", 10, 10)]
    hidden = Probes(UserFunctions([first], [second], {first, second}))
    assert lines(hidden.unwatched) == [("made", 9, 10)]
