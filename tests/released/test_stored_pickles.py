"""Results that a program has pickled with an earlier release load whole, and can be used."""

import pickle
import re
from dataclasses import fields, is_dataclass
from io import BytesIO
from pathlib import Path
from pkgutil import resolve_name
from zipfile import ZipFile

import numpy as np
import pytest

import poqi
import poqi_traces
from poqi.stored.moved import MOVED, RENAMED
from poqi_checker.answer import answer
from poqi_checker.poqi_protocol.results.verdicts import CheckMethod
from poqi_checker.question import Question
from poqi_core.properties import EVERY_PROPERTY, property_named
from poqi_core.readings import HARDENED, LITERAL, PAPER

HERE = Path(__file__).parent
LAST_RELEASE = "cfdde7f9d"


def read_archives(pattern: str) -> dict[tuple[str, str], bytes]:
    """Return (release, name) -> pickle, for the archives whose paths match."""
    found = {}
    for path in sorted(HERE.glob(pattern)):
        with ZipFile(path) as archive:
            for name in archive.namelist():
                if path.stem != "work" or name.endswith(".pickle"):
                    found[path.parent.name, name] = archive.read(name)
    return found


STORED = read_archives("*/*pickles.zip")
EVERY_PICKLE = STORED | read_archives("*/work.zip")


def load(pickled: bytes):
    return poqi.load_result(BytesIO(pickled))


def contents(value: object, within: tuple[int, ...] = ()) -> object:
    """Return the classes and fields in a result as plain values, which can be compared."""
    if id(value) in within:
        return "itself"
    within = (*within, id(value))
    if is_dataclass(value) and not isinstance(value, type):
        return type(value), [contents(getattr(value, one.name), within) for one in fields(value)]
    if isinstance(value, dict):
        return {key: contents(one, within) for key, one in value.items()}
    if isinstance(value, list | tuple):
        return type(value), [contents(one, within) for one in value]
    if isinstance(value, np.ndarray):
        return repr(value.tolist())
    if isinstance(value, set | frozenset):
        return value
    return type(value), re.sub(" at 0x[0-9a-f]+", "", repr(value))


@pytest.mark.slow_after_first
@pytest.mark.parametrize("release", sorted({release for release, _ in EVERY_PICKLE}, reverse=True))
def test_plain_pickle_gives_the_same_result_or_none(release: str) -> None:
    """It must open all of the last release, and can refuse the older ones."""
    for (writer, name), pickled in EVERY_PICKLE.items():
        if writer == release:
            wanted = contents(load(pickled))
            try:
                plain = pickle.loads(pickled)
            except ImportError, AttributeError, TypeError:
                assert release != LAST_RELEASE, name
            else:
                assert contents(plain) == wanted, name


@pytest.mark.slow_after_first
@pytest.mark.parametrize(("release", "name"), STORED)
def test_a_pickled_result_has_what_it_had(release: str, name: str, tmp_path: Path) -> None:
    result = load(STORED[release, name])
    assert repr(pickle.loads(pickle.dumps(result))) == repr(result)
    if name in ("scores", "attack", "paper", "votes", "weights", "crowd"):
        assert result.labels[:2].tolist() == [0, 0]
        assert result.predictions[0, :4].tolist() == [0, 0, 1, 2]
        assert result.histories[0][0].label == 0
        assert result.support[0] >= 3
    elif name == "tags":
        assert result.answers.tolist() == [{"cat", "dog"}, {"cat"}]
    elif name == "numbers":
        assert (result.answers[0], result.liars_withstood[0]) == (2.5, 1)
    elif name == "masks":
        assert result.labels[0].tolist() == [[1, 0, 0], [0, 1, 0]]
    elif name == "boxes":
        assert result.answers[0]["boxes"].tolist() == [[0, 0, 10, 10]]
    elif name == "certify":
        assert (len(result.certified), result.faults, result.nodes) == (4, 1, 4)
    elif name.endswith("evaluation"):
        frame = result.to_frame()
        assert (frame.poqi == frame.truth).mean() == result.accuracy["poqi"] > 0
        assert "Sample 0" in str(result.explain(0))
    elif name == "robustness":
        assert result.names == ("ann", "bob", "eve", "joe")
        assert result.readings.items()[:-1] == HARDENED.items()[:-1]
        assert result.readings.outcome == ("vote" if release == "7d2d6f3d" else "plurality")
    elif name == "experiment":
        frame = result.to_frame()
        honest = frame[frame.liars == 0]
        assert {*honest[honest.method == "hardened"].accuracy} == {1.0}
    elif name == "question":
        assert (result.engine, result.readings) == ("views", PAPER)
        assert {*result.properties} <= {one.for_protocol(result.config) for one in EVERY_PROPERTY}
        assert answer(result).results[0].engine == "views"
    elif name == "answer":
        assert (result.results[0].name, result.results[0].engine) == ("agreement", "views")
    else:
        assert result.holds is False
        assert result.counterexample.trace.run.config.readings == LITERAL
        assert poqi_traces.replay(result.counterexample.trace)
        result.counterexample.save(tmp_path / "run.json")
    lacks_votes = release == "7d2d6f3d" and name in ("certify", "robustness")
    if not lacks_votes and name not in ("numbers", "check", "experiment", "question", "answer"):
        result.save(tmp_path / "report.html")


def test_a_pickled_question_keeps_a_reworded_property_as_one_of_poqi() -> None:
    agreement = property_named("agreement")
    mine = agreement._replace(name="mine", meaning="my words")
    stored = Question(
        4,
        1,
        properties=(agreement._replace(meaning="earlier words"), mine),
        network="asynchronous",
        samples=1,
    )
    assert load(pickle.dumps(stored)).properties == (agreement, mine)


def test_unreached_lines_of_the_last_release_claim_no_search() -> None:
    """Their third field has the size of a search that was not the one behind the verdict."""
    package = b"cpoqi_checker.poqi_protocol.results."
    size = package + b"cross_checks\nSearchedCases\n(I1\nI2\nI3\nt\x81"
    stored = load(package + b"unreached_lines\nUnreachedLines\n((tI5\n" + size + b"Nt\x81.")
    assert (stored.random_runs, stored.is_searched, stored.stopped_by) == (5, False, None)


def test_plain_pickle_takes_the_last_release_s_words_for_a_method() -> None:
    words = "the steps are proved, and the edited outcome ran on all evidence within the bounds"
    assert CheckMethod(words) is CheckMethod.OUTCOMES


def test_all_that_has_moved_is_where_the_table_says() -> None:
    places = [f"{module}:{name}" for module, names in MOVED.items() for name in names.split()]
    assert len({place.partition(":")[2] for place in places}) == len(places)
    for place in *places, *RENAMED.values():
        assert resolve_name(place).__module__ == place.partition(":")[0]


def test_a_path_is_taken_and_results_can_be_inside_other_objects(tmp_path: Path) -> None:
    vote = poqi.agree([["a"], ["a"], ["b"], ["a"]])
    file = tmp_path / "results.pickle"
    file.write_bytes(pickle.dumps({"votes": [vote], "note": np.arange(2)}))
    for given in file, str(file):
        (loaded,) = poqi.load_result(given)["votes"]
        assert (type(loaded), loaded.answers.tolist()) == (poqi.Agreement, ["a"])


@pytest.mark.parametrize(
    ("content", "said"),
    [
        (b"", "cannot be read as a pickle"),
        (b"sample,label\n0,cat\n", "cannot be read as a pickle"),
        (STORED[LAST_RELEASE, "check"][:500], "cannot be read as a pickle"),
        (b"cpoqi_core.gone\nThing\n.", r"names poqi_core\.gone\.Thing"),
    ],
    ids=["empty", "table", "cut short", "unknown class"],
)
def test_what_cannot_be_opened_is_named(content: bytes, said: str, tmp_path: Path) -> None:
    (tmp_path / "mine").write_bytes(content)
    with pytest.raises(pickle.UnpicklingError, match=f"mine .*{said}"):
        poqi.load_result(tmp_path / "mine")
