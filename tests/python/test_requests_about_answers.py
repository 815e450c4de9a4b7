"""The commands and functions about answers build one request, which checks its own values."""

import shlex
from contextlib import chdir
from pathlib import Path

import numpy as np
import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

import poqi
from poqi.certifying import api
from poqi.command_line.dispatch import arguments_of
from poqi.commands import module_of
from poqi.evaluating import evaluation
from poqi.evaluating.inputs import describe_reading, load_answers, load_labelled_answers
from poqi.evaluating.requests import CertifyRequest, EvaluateRequest
from poqi.evaluating.source import AnswerSource, ModelsToAsk, build_source
from poqi.main import main
from poqi.options.answers import read_source, spell_source
from poqi_common.errors import CommandError
from poqi_runner.errors import DataError
from tests.soaking import scaled

TRUTH = ["dog", "cat", "fox", "dog"]
VOTES = {"ann": TRUTH, "bob": TRUTH, "eve": TRUTH, "joe": ["dog", "fox", "cat", "dog"]}


class Built(Exception):  # noqa: N818 - It is no error.
    """Ends a function as soon as it has built its request."""


def request_from_function(name, **arguments):
    def stop(request, *_):
        raise Built(request)

    with pytest.MonkeyPatch.context() as monkeypatch:
        monkeypatch.setattr(api, "load_scenario", stop)
        monkeypatch.setattr(api, "measure_robustness", stop)
        monkeypatch.setattr(evaluation, "load_evaluator", stop)
        with pytest.raises(Built) as built:
            getattr(poqi, name)(**arguments)
    return built.value.args[0]


def request_from_command(name, words):
    return module_of(name).read_request(arguments_of(name, words))


def option(flag, values, spell=str, give=st.just):
    """Draw the value of an argument, and the words that say the same in a command."""
    return values.flatmap(lambda value: st.tuples(give(value), st.just([f"{flag}={spell(value)}"])))


def number(flag, least):
    kinds = st.sampled_from([int, float, str, np.int64, np.array])
    return option(flag, st.integers(least, 9), give=lambda value: kinds.map(lambda to: to(value)))


def names(flag):
    lists = st.lists(st.sampled_from(["ann", "vgg*", "3", "a b"]), min_size=1, max_size=3)
    kinds = st.sampled_from([list, tuple, np.array, ",".join])
    return option(flag, lists, ",".join, lambda value: kinds.map(lambda to: to(value)))


COLUMNS = st.sampled_from(["id", "None", "-f", "a,b", "x=1", 0, True])
SOURCE = {
    "answers": st.sampled_from(
        [
            ("votes.csv", ["--outputs", "votes.csv"]),
            (Path("outputs"), ["--outputs", "outputs/"]),
            ([Path("a.npy"), Path("-b.npy")], ["--outputs", "a.npy", "./-b.npy"]),
        ]
    ),
    "truth": option("--labels", st.just(Path("truth.csv"))) | option("--label-col", st.just("y")),
    "samples": number("--samples", 1),
    "nodes": names("--nodes"),
    "exclude": names("--exclude"),
    "usecols": names("--usecols"),
    "classes": option("--classes", st.just(["cat", "dog"]), ",".join),
    "sample_names": option("--sample-names", st.sampled_from(["names.txt", Path("names.txt")])),
    "kind": option("--kind", st.sampled_from(["votes", "logits", "texts"])),
    "schema": st.just(
        (
            {"answer": "pred", "sample": ["a", "b"]},
            ["--schema", "answer=pred", "sample=a", "sample=b"],
        )
    ),
    "header": number("--header", 0) | option("--header", st.sampled_from(["none", "None"])),
    "index_col": option("--index-col", COLUMNS) | option("--index-col", st.just(["id"]), ",".join),
    "models_in": option("--models-in", st.sampled_from(["rows", "worker"])),
    "sep": option("--sep", st.sampled_from(";|")),
    "decimal": option("--decimal", st.just(",")),
    "encoding": option("--encoding", st.just("cp1252")),
}
LIARS = {"faulty_nodes": names("--faulty-nodes"), "workers": number("--workers", 1)}
PROTOCOL = {
    "faults": number("-f", 0),
    "profile": option("--profile", st.sampled_from(["paper", "hardened"])),
}
RUN = {
    "faults": number("-f", 0),
    "profile": PROTOCOL["profile"],
    "attack": option("--attack", st.just("experts")),
    "crashed_nodes": names("--crashed-nodes"),
    "readings": st.just(({"name_sample": True}, ["--reading=name_sample=yes"])),
    "weights": option("--weights", st.just("learned")),
    "known": option("--known", st.sampled_from(["gold.csv", Path("gold.csv")])),
    "network": option("--network", st.just("asynchronous")),
    "amplitude": number("--amplitude", 1),
    "seed": number("--seed", 0),
    "simulate": st.just((True, ["--simulate"])),
}
CALLS = {
    "evaluate": st.fixed_dictionaries(
        {"faulty_nodes": names("--faulty-nodes")}, optional=SOURCE | RUN
    ),
    "certify": st.fixed_dictionaries(PROTOCOL, optional=SOURCE | LIARS),
    "witness": st.fixed_dictionaries(
        PROTOCOL | {"sample": option("--witness", st.sampled_from([7, "-a", "cat.png"]))},
        optional=SOURCE | LIARS | {"damage": option("--damage", st.just("differ"))},
    ),
    "robustness": st.fixed_dictionaries(
        {},
        optional=SOURCE | {"readings": st.just(({"outcome": "vote"}, ["--reading=outcome=vote"]))},
    ),
}


@pytest.mark.slow
@pytest.mark.parametrize("function", CALLS)
@settings(max_examples=scaled(ci=4, soak=15))
@given(data=st.data())
def test_a_command_and_its_function_build_one_request(function, data):
    drawn = data.draw(CALLS[function])
    arguments = {name: value for name, (value, _) in drawn.items()}
    words = [word for _, spelled in drawn.values() for word in spelled]
    command = "certify" if function == "witness" else function
    assert request_from_function(function, **arguments) == request_from_command(command, words)


def test_the_bundled_answers_and_texts_give_one_request():
    words = ["--data-set", "fashion_mnist", "--kind", "texts", "--text-type", "number"]
    request = request_from_function(
        "robustness", data_set="fashion_mnist", kind="texts", text_type="number"
    )
    assert request == request_from_command("robustness", words)
    assert (request.source.data_set, request.source.text_type) == ("fashion_mnist", "number")


def build(answers=None, truth=None, **options):
    return build_source(answers, truth, kind=None, classes=(), schema=None, options=options)


@pytest.mark.parametrize("name", ["None", "--", "-f", "a,b", "x=1", "missing.csv", "folder"])
def test_a_text_that_is_no_file_with_an_extension_names_a_column(name, tmp_path):
    (tmp_path / "folder").touch()
    with chdir(tmp_path):
        assert build(truth=name) == AnswerSource(label_col=name)


def test_objects_stay_objects(tmp_path):
    file = tmp_path / "truth.csv"
    file.touch()
    assert build(truth=str(file)).truth == file
    source = build(["a.csv", "b.csv"], iter(TRUTH), sample_names=np.arange(4), nodes=0)
    assert (source.answers, source.paths) == (["a.csv", "b.csv"], ())
    assert (source.truth, source.sample_names) == (tuple(TRUTH), (0, 1, 2, 3))
    assert source.nodes == ("0",)
    assert build([file, "cat"]).paths == ()
    assert build(nodes=["SVC(C=1, gamma=2)"]).nodes == ("SVC(C=1, gamma=2)",)


@pytest.mark.parametrize(
    ("arguments", "message"),
    [
        ({"samples": 1.5}, "samples: invalid int value: '1.5'"),
        ({"header": "first"}, "header: invalid int value: 'first'"),
        ({"kind": "x"}, "kind: invalid choice: 'x'"),
        ({"kind": "masks"}, "kind='masks' is supported only by poqi evaluate"),
        ({"text_type": "number"}, "text_type says what texts state; add kind='texts'"),
        ({"data_set": "fashion_mnist"}, "data_set chooses answers that come with PoQI"),
        ({"decimal": "ab"}, "the call: "),
        ({"workers": 0}, "workers: must be at least 1, not 0"),
        ({"faults": -1}, "faults must be from 0 to 3, not -1"),
        ({"faults": 4}, "faults must be from 0 to 3, not 4"),
        ({"faulty_nodes": range(4)}, "every node is faulty"),
        ({"faulty_nodes": [0, "ann"]}, r"faulty_nodes=\['0', 'ann'\] names a node twice"),
        ({"damage": "x"}, "damage must be one of breakable, differ, blocked, not 'x'"),
    ],
)
def test_an_error_in_python_names_the_argument(arguments, message):
    with pytest.raises(ValueError, match=f"^{message}"):
        poqi.witness(VOTES, TRUTH, sample=0, **arguments)


@pytest.mark.parametrize(
    ("words", "message"),
    [
        ("evaluate --text-type number", "--text-type says what texts state; add --kind texts"),
        ("evaluate --outputs a --data-set cifar10", "--data-set chooses outputs that come with"),
        ("evaluate --attack random", "--attack says how faulty nodes lie; name them with --faulty"),
        ("evaluate --model a:b", "--model needs --inputs"),
        ("evaluate --model a:b --inputs a --models-in rows", "--models-in is for saved outputs"),
        ("evaluate --inputs a", "--inputs needs a --model"),
        ("evaluate --batch-size 2", "--batch-size is for --model"),
        ("evaluate --schema answer=a file.toml", "--schema takes one file"),
        ("evaluate --schema colour=red", "--schema has the unknown key 'colour'"),
        ("evaluate --classes cat", "there is no file cat, and --classes needs several names"),
        ("robustness --outputs missing --reading outcome=median", "--reading outcome=median needs"),
    ],
)
def test_an_error_in_a_command_names_the_flag(words, message, capsys):
    assert main(words.split()) == 2
    assert capsys.readouterr().err.partition(": ")[2].startswith(message)


def test_a_record_checks_itself_without_a_command_or_function():
    with pytest.raises(CommandError, match="faults: invalid int value"):
        CertifyRequest(faults=0.5)
    with pytest.raises(CommandError, match="the call: "):
        AnswerSource(decimal="ab")


def test_models_that_a_command_runs_are_certified_in_hardened_unless_a_profile_is_named():
    source = AnswerSource(inputs=(Path("photos"),), models=ModelsToAsk(names=("mine:predict",)))
    assert not source.is_bundled
    assert CertifyRequest(source=source, faults=1).profile == "hardened"
    assert CertifyRequest(source=source, faults=1, profile="paper").profile == "paper"
    assert CertifyRequest(faults=1).profile is EvaluateRequest().profile is None


def test_only_the_reading_of_files_is_described(tmp_path):
    file = tmp_path / "votes.csv"
    file.write_text("ann,bob,eve,truth\na,a,b,a\nb,b,b,b\n")
    for source, is_described in (build(file), True), (build(VOTES, TRUTH), False):
        reading, _ = load_labelled_answers(source)
        described = describe_reading(source, reading)
        assert ("schema" in described, "true labels: " in described) == (is_described, True)
    with pytest.raises(DataError, match="there is no folder"):
        load_answers(AnswerSource(answers=(tmp_path / "missing",), kind="masks"))


MODELS = (
    "--inputs a ./-b --model m:f --model=-n:g --prompt=-{input} --fresh --prepare a=1 'b=2 c=3'"
)


@settings(max_examples=15)
@given(st.fixed_dictionaries({}, optional=SOURCE))
def test_a_source_that_is_spelled_for_another_command_is_the_same_source(drawn):
    words = [word for _, spelled in drawn.values() for word in spelled]
    arguments = arguments_of("robustness", words)
    again = arguments_of("robustness", list(spell_source(arguments)))
    assert read_source(again) == read_source(arguments)


def test_models_are_spelled_for_another_command_too():
    arguments = arguments_of("robustness", [*shlex.split(MODELS), "--header", "None"])
    source = read_source(arguments)
    assert source.models.prepare == {"a": "1", "b": "2", "c": "3"}
    assert read_source(arguments_of("robustness", list(spell_source(arguments)))) == source
    assert list(spell_source(arguments))[-2:] == ["--header", "none"]


@pytest.mark.parametrize("rows", [[1], (1,), np.array([1])])
def test_a_header_can_be_listed_as_for_pandas(rows):
    def source(header):
        given = {"kind": None, "classes": (), "schema": None, "options": {"header": header}}
        return build_source("votes.csv", None, **given)

    assert source(rows).header == 1
    with pytest.raises(CommandError, match="header"):
        source([0, 1])
