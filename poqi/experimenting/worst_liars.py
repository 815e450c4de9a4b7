"""The note below an experiment that says how to find the liars who do most harm."""

import shlex
from collections.abc import Sequence
from functools import partial
from math import comb
from pathlib import Path

from poqi.certifying.certification import MOST_PLACEMENTS
from poqi.evaluating.source import AnswerOptions, AnswerSource
from poqi.experimenting.request import ExperimentRequest
from poqi_common.arguments import spell_either, spell_flag
from poqi_common.terminal import printable
from poqi_common.words import counted, without_passwords
from poqi_core import Config
from poqi_core.readings import profile_named
from poqi_ensembles.experiments.design import Design
from poqi_ensembles.experiments.enumeration import Enumeration, count_late_votes
from poqi_ensembles.experiments.methods import Ensemble, InsideMethod, find_protocol, is_unchanged
from poqi_ensembles.experiments.premises import NoCertificateError
from poqi_ensembles.formats.table import NO_HEADER

_NODES_PER_FAULT = {"hardened": 3, "synchronous": 2}
"""Profile -> the k for which its certificate needs N > k f."""


def advise_on_liars(
    request: ExperimentRequest, design: Design, ensemble: Ensemble, source: Sequence[str] | None
) -> str:
    """Return the note, with its commands on lines of their own; nothing if no model lies.

    ``source`` has the options that name the answers in a command; None if they are in memory.
    Only commands that get a verdict are suggested.
    """
    nodes, liars = ensemble.outputs.nodes, max(map(len, design.placements))
    if not liars:
        return ""
    note = "Other liars can do more harm, and change the order of the methods."
    faults = max(liars, request.faults or 0)
    profiles = _choose_profiles(design, nodes, faults)
    # poqi certify would take the user's rules in place of the unchanged ones.
    if any(map(is_unchanged, design.methods)):
        profiles = []
    if source is None or not profiles:
        each = spell_either(
            command=f"name other choices of {counted(liars, 'liar')} with --liars",
            call=f"pass liars=itertools.combinations(range({nodes}), {liars})",
        )
        note += f" To find the worst, {each}."
        if not profiles:
            return note
        command = " ".join(["poqi certify -f", str(faults), *_spell_profile(profiles[0])])
        return f"{note} If the answers are in files, {command} --verbose is faster."
    rules = [
        (method.protocol.profile, rule)
        for method, rule in zip(design.methods, request.list_rules_in_files(), strict=True)
        if isinstance(method, InsideMethod) and _can_certify(method, ensemble, faults)
    ]
    if any(rule is None for _, rule in rules):
        note += " For your own rule, add --rule FILE.py:NAME to the command below."
    if comb(nodes, faults) <= MOST_PLACEMENTS:
        worst = "liar" if faults == 1 else f"{faults} liars"
        note += f" For methods with a certificate, this finds the worst {worst}:"
    else:
        note += f" There are too many choices to list, but this bounds the harm of any {faults}:"
    in_files = [(profile, rule) for profile, rule in dict.fromkeys(rules) if rule]
    # The table of a rule has its profile and the baselines too.
    endings = [_spell_profile(one) for one in profiles if one not in dict(in_files)]
    endings += [[*_spell_profile(one), *spell_option("--rule", rule)] for one, rule in in_files]
    words = ["poqi", "certify", "-f", str(faults), *source]
    if request.workers is not None:
        words += ["--workers", str(request.workers)]
    commands = (shlex.join([*words, *ending, "--verbose"]) for ending in endings)
    return "\n  ".join([note, *(printable(without_passwords(command)) for command in commands)])


def _list_tolerant_profiles(nodes: int, faults: int) -> list[str]:
    return [profile for profile, each in _NODES_PER_FAULT.items() if nodes > each * faults]


def _choose_profiles(design: Design, nodes: int, faults: int) -> list[str | None]:
    """Return the ``--profile`` of each command; None stands for all profiles.

    The search for the published protocol takes long, so it is left out if no method needs it.
    """
    tolerant = _list_tolerant_profiles(nodes, faults)
    protocols = [*map(find_protocol, design.methods)]
    wanted = {protocol.profile for protocol in protocols if protocol}
    if tolerant == [*_NODES_PER_FAULT] and not wanted.issubset(tolerant):
        return [None]
    for_baselines = tolerant[:1] if None in protocols else []  # Each profile's table has them.
    return [*([one for one in tolerant if one in wanted] or for_baselines)]


def _can_certify(method: InsideMethod, ensemble: Ensemble, faults: int) -> bool:
    """Return whether ``poqi certify`` can try all lies of any ``faults`` liars on a user's rule."""
    outputs, profile = ensemble.outputs, method.protocol.profile
    if profile not in _list_tolerant_profiles(outputs.nodes, faults):
        return False
    late = count_late_votes(Config(outputs.nodes, faults, profile_named(profile)))
    decide = partial(method.decide, ensemble)
    try:
        Enumeration(decide, outputs, faults, late, comb(outputs.nodes, faults))
    except NoCertificateError:
        return False
    return True


def _spell_profile(profile: str | None) -> list[str]:
    return [] if profile is None else ["--profile", profile]


def spell_given_source(source: AnswerSource) -> list[str] | None:
    """Return the options for the answers that a function was given; None if a command has none."""
    is_in_files = source.is_bundled or bool(source.paths)
    has_objects = isinstance(source.truth, tuple) or isinstance(source.sample_names, tuple)
    if not is_in_files or has_objects or source.schemas:
        return None
    words = ["--outputs", *map(_spell_path, source.paths)] if source.paths else []
    values = {"labels": source.truth, "kind": source.kind, "classes": source.classes or None}
    values |= {name: getattr(source, name) for name in AnswerOptions.__annotations__}
    for name, value in values.items():
        if isinstance(value, tuple):
            if any("," in str(item) for item in value):
                return None
            words += spell_option(spell_flag(name), ",".join(map(str, value)))
        elif name == "header" and source.header == NO_HEADER:
            words += ["--header", "none"]
        elif value is not None:
            words += spell_option(spell_flag(name), str(value))
    return words


def spell_option(flag: str, value: str) -> list[str]:
    """Return the words for an option with one value."""
    return [f"{flag}={value}"] if value.startswith("-") else [flag, value]


def _spell_path(path: Path) -> str:
    return f"./{path}" if str(path).startswith("-") else str(path)
