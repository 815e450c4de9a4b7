"""The ``Config`` that rules get in the induction of :mod:`.any_sample`.

Its number of samples is opaque, so nothing in it may come from the real number.  The constructor
therefore runs once on an unknown number, and a rule that reads an attribute which depends on that
is refused.  A cached property is computed anew in each step, until it is seen not to depend on it.

Real steps share one configuration, and here each gets a fresh one.  That is the same only if no
step changes it, which is checked.
"""

from collections.abc import Callable
from contextlib import AbstractContextManager, suppress
from dataclasses import fields
from functools import cached_property, partial
from typing import NoReturn, cast

from poqi_checker.poqi_protocol.abstraction.opaque_core import (
    OpaqueCore,
    has_opaque_part,
    refuse_memory,
)
from poqi_checker.poqi_protocol.abstraction.opaque_numbers import (
    Ask,
    Position,
    Unknown,
    list_branches,
)
from poqi_checker.poqi_protocol.results.verdicts import Status
from poqi_checker.poqi_protocol.stand_ins.scan import UnsupportedError
from poqi_core.config import Config, ConfigError

_ADVICE = "compute nothing from samples when a Config is built; let the rule ask config.is_last"
_MISSING = object()


class _Count(Unknown):
    """Any number from 1 on."""

    def __lt__(self, other: object = None, *_: object) -> bool:
        return not (type(other) is int and other <= 1) and self._ask()


def _refuse_attribute(name: str, _: object) -> NoReturn:
    raise UnsupportedError(Status.NEEDS_NUMBER, field=f"Config.{name}", advice=_ADVICE)


class OpaqueConfigs:
    """The source of configurations like ``config``; ``running`` watches a block that runs rules."""

    def __init__(
        self, config: Config, core: OpaqueCore, running: Callable[[], AbstractContextManager[None]]
    ) -> None:
        self._core, kind = core, core.copy(Config)
        self._is_general = False
        """True while all that the running step has computed is so for any number of samples."""

        def build(ask: Ask) -> dict[str, object] | None:
            samples = cast("int", _Count(ask))
            with running(), suppress(ConfigError):  # No run has such a number of samples.
                built = kind(config.nodes, config.faults, config.readings, samples=samples)
                return vars(built) if built.samples is samples else _refuse_attribute("samples", 0)
            return None

        try:
            branches = [*filter(None, list_branches(build))]
        except UnsupportedError as error:
            error.advice = _ADVICE
            raise
        given = {one.name: getattr(config, one.name) for one in fields(Config) if one.init}
        self._attributes, refused = dict[str, object](), dict[str, object]()
        for name in {name for branch in branches for name in branch} - {"samples"}:
            if isinstance(getattr(kind, name, None), cached_property):
                continue
            values = [branch.get(name, _MISSING) for branch in branches]
            if has_opaque_part(values) or any(one != given.get(name, values[0]) for one in values):
                refused[name] = property(partial(_refuse_attribute, name))
            else:
                self._attributes[name] = values[0]
        self._kind: type[Config] = type("Config", (kind,), refused)
        # Only what edits have added can change; the shipped fields are immutable.
        self._added = self._attributes.keys() - {
            "nodes",
            "faults",
            "readings",
            "keep_early",
            "proofs",
        }

    def begin_step(self, ask: Ask, *, is_over: bool = False) -> Config:
        """Return a fresh configuration, in which the current sample may or may not be the last.

        With ``is_over``, the sample before it was the last.
        """

        def ask_about_samples() -> bool:
            self._is_general = False
            return ask()

        self._is_general, more = not is_over, int(not is_over)
        self._attributes["samples"] = Position(ask_about_samples, "sample", 1, more, more)
        config = object.__new__(self._kind)
        vars(config).update(self._attributes)
        self._core.kept.clear()
        for name in self._added:
            self._core.keep(f"Config.{name}", self._attributes[name])
        return config

    def end_step(self, config: Config) -> None:
        """Raise ``UnsupportedError`` if the step has changed ``config``, or a cached value."""
        self._core.check_kept()
        cached = {name: contents[0] for name, contents in self._core.kept}
        for name, value in vars(config).items():
            if value is not self._attributes.get(name, _MISSING):
                if value is not cached.get(f"Config.{name}", _MISSING):
                    refuse_memory(f"Config.{name}")
                if self._is_general and type(value) in (bool, int):  # This only saves time.
                    self._attributes[name] = value
