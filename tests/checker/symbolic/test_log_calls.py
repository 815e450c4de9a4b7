"""The executor passes over a log call only if that has no effect, at any level."""

import logging

import pytest

from tests.checker.helpers.symbolic_programs import compare, program, refusals

LOGGER = """
    LOG = logging.getLogger("program")
    class Talker:
        def __repr__(self): raise SystemExit
    class Loud(Enum):
        ONE = 1
        def __str__(self): raise SystemExit
    talker = Talker()
"""
LOG_CALLS = [
    "LOG.warning('%d', x)",
    "LOG.warning('%d and %d', x)",
    "LOG.debug(f'{x}', exc_info=False, stack_info=False, stacklevel=2)",
    "LOG.info(msg='a', extra={'ballot': x})",
    "LOG.log(logging.INFO, 'a', [x, (None, 1.5)])",
    "logging.getLogger('a').isEnabledFor(10)",
    "LOG.warning('a', ballot=x)",
    "logging.error('a', ballot=x)",
    "LOG.debug()",
    "LOG.debug('a', msg='b')",
    "LOG.log('INFO', 'a')",
    "LOG.log(20)",
    "LOG.isEnabledFor('DEBUG')",
    "LOG.info('a', extra={'name': x})",
    "LOG.info('a', extra={'message': x})",
    "LOG.info('a', extra=x)",
    "LOG.info('a', stacklevel=None)",
    "LOG.info('%s', (x, [talker]))",
    "logging.getLogger(x)",
    "logging.getLogger(f'node {x}').info('a')",
    "logging.getLogger('a' if x == 0 else x)",
    "LOG.log(20 if x == 0 else 'INFO', 'a')",
    "LOG.info('%s', Pair(x, talker))",
    "LOG.info(msg=talker)",
    "LOG.info('%s', Loud.ONE)",
    "LOG.info('%s', (Colour.RED, Pair(x), int, b'a', spread, lambda: x))",
    "s = [x]\ns.append(s)\nLOG.info('%s', s)",
]


@pytest.mark.slow_after_first
@pytest.mark.parametrize("call", LOG_CALLS)
def test_a_log_call_is_refused_exactly_if_python_raises(call, caplog, monkeypatch):
    function = program(f"x = a\n{call}", LOGGER)
    # As outside of tests, a line that cannot be formatted is no error.
    monkeypatch.setattr(caplog.handler.__class__, "handleError", lambda *_: None)
    caplog.set_level(logging.DEBUG)
    try:
        function(1, 0, 0)
        raises = False
    except TypeError, KeyError, SystemExit:
        raises = True
    assert bool(refusals(function)) == raises


def test_a_result_is_open_if_it_depends_on_the_level():
    function = program("return LOG.isEnabledFor(10)", LOGGER)
    assert compare(function, [(0, 0, 0)]) == {"loose": 1}


@pytest.mark.parametrize(
    ("arguments", "reason"),
    [
        ("extra={f'{a}': 1}", "an extra key that a record may have"),
        ("extra=[('key', 1)]", "an extra that is no dictionary"),
        ("None if a else talker", "a Talker"),
    ],
)
def test_a_refusal_names_the_argument(arguments, reason):
    function = program(f"LOG.info('a', {arguments})", LOGGER)
    assert refusals(function) == {f"gives a log call {reason}"}


@pytest.mark.parametrize("method", ["info", "isEnabledFor"])
def test_a_logger_with_a_replaced_method_is_refused(method, monkeypatch):
    monkeypatch.setitem(vars(logging.getLogger("program")), method, print)
    function = program("LOG.debug('a')", LOGGER)
    assert refusals(function) == {"makes a log call whose method has been replaced"}
