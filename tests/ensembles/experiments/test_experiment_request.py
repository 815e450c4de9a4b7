"""``poqi experiment`` and ``poqi.experiment`` build one request, which checks its own values."""

from pathlib import Path

import numpy as np
import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

import poqi
from poqi.command_line.dispatch import arguments_of
from poqi.commands.experiment import read_request
from poqi.experimenting import api
from poqi.experimenting.request import ExperimentRequest, list_choices, list_items
from poqi_common.errors import CommandError
from tests.soaking import scaled


def number(flag, least):
    """Draw a number in any of its types, and the words that say the same in a command."""
    kinds = st.sampled_from([int, float, str, np.int64, np.array])
    return st.builds(lambda n, kind: (kind(n), [flag, str(n)]), st.integers(least, 9), kinds)


def names(flag, *choices):
    def spell(items, kind, has_commas):
        return kind(items), [flag, *([",".join(items)] if has_commas else items)]

    lists = st.lists(st.sampled_from(choices), min_size=1, max_size=3)
    several = st.builds(spell, lists, st.sampled_from([list, tuple, np.array]), st.booleans())
    return several | st.sampled_from([(name, [flag, name]) for name in choices])


LIARS = [
    (2, "2"),
    (np.array(2), "2"),
    (range(3), "0,1,2"),
    (np.arange(2), "0 1"),
    ("vgg*", "vgg*"),
    (["ann", "bob"], "ann,bob"),
    ([0, "ann", [np.int64(2), 3], ("bob", 1)], "0 ann [2,3] bob,1"),
]
ARGUMENTS = {
    "methods": names("--methods", "mean", "paper,quorum=majority", "hardened", "rules.py:mine"),
    "attacks": names("--attacks", "random", "adaptive", "rules.py:Mine"),
    "liars": st.sampled_from([(value, ["--liars", *words.split()]) for value, words in LIARS]),
    "faults": number("-f", 0),
    "seeds": number("--seeds", 1),
    "workers": number("--workers", 1),
    "samples": number("--samples", 1),
    "store": st.sampled_from([(kind("runs"), ["--store", "runs"]) for kind in (str, Path)]),
    "unchanged": st.sampled_from([(kind("old"), ["--unchanged", "old"]) for kind in (str, Path)]),
    "answers": st.just(("votes.csv", ["--outputs", "votes.csv"])),
    "truth": st.just(("y", ["--label-col", "y"])),
    "kind": st.just(("votes", ["--kind", "votes"])),
}


@pytest.mark.slow
@settings(max_examples=scaled(ci=7, soak=25))
@given(st.fixed_dictionaries({}, optional=ARGUMENTS))
def test_the_command_and_the_function_build_one_request(drawn):
    words = [word for _, spelled in drawn.values() for word in spelled]
    with pytest.MonkeyPatch.context() as monkeypatch:
        monkeypatch.setattr(ExperimentRequest, "load_design", lambda request: None)
        monkeypatch.setattr(api, "conduct_experiment", lambda request, *_: (None, request))
        request = poqi.experiment(**{name: value for name, (value, _) in drawn.items()})
        assert poqi.experiment(methods=None, attacks=None, seeds=None) == ExperimentRequest()
    assert request == read_request(arguments_of("experiment", words))


@pytest.mark.parametrize(
    ("values", "message"),
    [
        ({"faults": -1}, "faults: must be at least 0"),
        ({"seeds": 0}, "seeds: must be at least 1"),
        ({"workers": 0}, "workers: must be at least 1"),
        ({"methods": ()}, "at least one method"),
        ({"methods": ("rules.py:mine", "means")}, "there is no method 'means'"),
        ({"attacks": list_items({"mine": "silent"})}, "there is no attack 'silent'"),
    ],
)
def test_a_request_checks_itself(values, message):
    with pytest.raises((CommandError, ValueError), match=message):
        ExperimentRequest(**values)


def test_a_file_runs_once_and_gives_a_title_unless_there_is_one(tmp_path, capsys):
    file = tmp_path / "rules.py"
    file.write_text("print('loading')\nmine = max\nnumber = 1")
    methods = (f"{file}:mine", *list_items({"Ours": f"{file}:mine"}))
    design = ExperimentRequest(methods=methods, attacks=methods[:1], seeds=2).load_design()
    assert (design.methods, design.seeds) == ([("mine", max), ("Ours", max)], 2)
    assert "".join(capsys.readouterr()).count("loading") == 1
    with pytest.raises(CommandError, match="has no function or class number"):
        ExperimentRequest(methods=(f"{file}:number",)).load_design()
    with pytest.raises(CommandError, match="there is no Python file"):
        ExperimentRequest(methods=(f"{tmp_path}/other.py:mine",)).load_design()


def test_no_choice_of_liars_stays_none():
    assert (list_choices([]), list_choices([[]])) == ((), ((),))
