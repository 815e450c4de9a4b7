"""A slip in the options is told, and leads to what does the job or to nothing."""

from random import Random

import pytest

from poqi.checking.question_warnings import IN_COMPARISON
from poqi.command_line.dispatch import arguments_of
from poqi.commands import module_of
from poqi.help import Parser
from poqi_common.errors import CommandError


def parse(line: str):
    name, *words = line.split()
    return arguments_of(name, words)


def refusal(line: str) -> str:
    with pytest.raises(CommandError) as raised:
        parse(line)
    return str(raised.value)


@pytest.mark.parametrize(
    ("line", "named", "hint"),
    [
        ("check -n 7 --nodes=4", "-n and --nodes", "counts"),
        ("experiment -f 2 -f 1", "-f has", "counts"),
        ("check --samples 1 --samples 2 --samples 1", "--samples has", "counts"),
        ("show --svg a.svg x.json --svg b.svg", "--svg has", "counts"),
        ("evaluate --profile paper --profile hardened", "--profile has", "poqi experiment"),
    ],
)
def test_two_different_values_get_one_warning(line, named, hint, capsys) -> None:
    parse(line)
    (warning,) = capsys.readouterr().err.splitlines()
    assert warning.startswith(f"poqi {line.split()[0]}: warning: {named} ")
    assert warning.endswith(hint)


def test_the_last_value_counts_as_before() -> None:
    assert parse("check -f 2 -f 1").faults == 1


@pytest.mark.parametrize(
    "line", ["check -f 1 -f 01", "check --reading a=b --reading c=d", "check -v --verbose"]
)
def test_nothing_is_said_if_no_value_is_lost(line, capsys) -> None:
    parse(line)
    assert capsys.readouterr().err == ""


def test_the_checks_of_a_comparison_do_not_warn_again(monkeypatch, capsys) -> None:
    monkeypatch.setenv(IN_COMPARISON, "1")
    parse("check --max-seconds 10 --max-seconds 5")
    assert capsys.readouterr().err == ""


@pytest.mark.parametrize(
    "option", ["--shortest", "--quorum", "--depth", "--threads", "--force", "--rounds", "--debug"]
)
def test_an_unrelated_option_gets_no_hint(option) -> None:
    assert refusal(f"check {option}").endswith("; see poqi check --help")


@pytest.mark.parametrize(
    ("line", "meant"),
    [
        ("check --prop x", "--property"),
        ("check --faults 1", "-f"),
        ("evaluate --faulty 1", "--faulty-nodes"),
        ("evaluate --sed 1", "--seed"),
    ],
)
def test_an_abbreviation_or_a_synonym_gets_a_hint(line, meant) -> None:
    assert refusal(line).endswith(f"; did you mean {meant}?")


def test_two_swapped_letters_lead_to_the_option() -> None:
    parser, random = Parser("poqi check", "", 80), Random(0)
    module_of("check").configure(parser)
    options = {*parser._option_string_actions}
    for option in sorted(one for one in options if len(one) > 5):
        at = random.randrange(3, len(option) - 1)
        typed = option[:at] + option[at + 1] + option[at] + option[at + 2 :]
        if typed != option:
            with pytest.raises(CommandError, match=rf"did you mean {option}\?"):
                parser.parse([typed])


@pytest.mark.parametrize(
    "options",
    [
        *("--profile paper,hardened", "--profile paper hardened", "--profiles paper hardened"),
        *("--seeds 5", "--seed 1 2 3", "--seed=1,2", "--seed 0-4", "--attack random,colluding"),
        *("--rule rules.py:mine", "--profile rules.py:mine", "--methods majority"),
        *("--plot", "--plots out.png", "--latex", "--format latex", "--save table.tex"),
    ],
)
def test_evaluate_names_the_command_for_comparisons(options) -> None:
    assert refusal(f"evaluate --samples 5 {options}").endswith("use poqi experiment")


@pytest.mark.parametrize(
    "line", ["evaluate --profile hopeful", "evaluate --seed 1 --samples x", "check --plot"]
)
def test_other_slips_do_not_lead_there(line) -> None:
    assert "experiment " not in f"{refusal(line)} ".replace("experiments", "")
