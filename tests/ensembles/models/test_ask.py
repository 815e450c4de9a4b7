"""``poqi.ask`` runs each model once on each input, and again only after a change."""

import gc
import os
import shutil
import subprocess
import sys
import weakref
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from itertools import count
from pathlib import Path

import joblib
import numpy as np
import pandas as pd
import pytest
from hypothesis import given, settings
from hypothesis import strategies as st
from sklearn.linear_model import LinearRegression, LogisticRegression
from sklearn.model_selection import FixedThresholdClassifier

import poqi
from poqi.main import main
from tests.extensions.cluster.helpers.served_models import serving
from tests.soaking import scaled

MODELS = """
import os, signal, time
import numpy as np
from helper import SHIFT

WEIGHTS = np.load("weights.npy")

def length(texts):
    print("asked")
    with open("calls.log", "a") as log:
        log.writelines(f"{text}\\n" for text in texts)
    return np.eye(3)[[(len(text) + SHIFT) % 3 for text in texts]] * WEIGHTS

def dies(texts):
    if "t16" in texts and not os.path.exists("calm"):
        os.kill(os.getpid(), signal.SIGKILL)
    time.sleep(3)  # Answers are saved every few seconds.
    return length(texts)
"""
TEXTS = ["a", "bb", "ccc", "dddd"]


@pytest.fixture(autouse=True)
def folder(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(sys, "path", [*sys.path])
    monkeypatch.setattr(sys, "dont_write_bytecode", True)
    Path("zoo.py").write_text(MODELS)
    Path("helper.py").write_text("SHIFT = 0\n")
    np.save("weights.npy", [0.7, 0.8, 0.9])
    return tmp_path


def calls() -> list[str]:
    """Return the texts about which the model was asked since the last call of this function."""
    log = Path("calls.log")
    texts = log.read_text().split() if log.exists() else []
    log.unlink(missing_ok=True)
    return texts


def arrays_of(asked: poqi.AskedModels) -> dict[str, np.ndarray]:
    (arrays,) = asked.arrays.values()
    return dict(arrays)


@pytest.mark.slow  # Runs models.
def test_only_new_inputs_are_asked_and_earlier_ones_are_not_lost() -> None:
    poqi.ask(["zoo:length"], TEXTS)
    assert calls() == TEXTS
    asked = poqi.ask(["zoo:length"], ["ee", "a", "ee"])
    assert calls() == ["ee"]
    assert arrays_of(asked)["scores"].argmax(axis=1).tolist() == [2, 1, 2]
    assert arrays_of(poqi.ask(["zoo:length"], TEXTS))["scores"].argmax(axis=1).tolist() == [
        1,
        2,
        0,
        1,
    ]
    assert calls() == []


@pytest.mark.slow  # Runs models.
def test_a_further_model_does_not_even_load_the_others() -> None:
    Path("other.py").write_text("def first(texts): return [0] * len(texts)")
    Path("helper.py").write_text("SHIFT = 0\nopen('calls.log', 'a').write('loaded ')")
    poqi.ask(["zoo:length"], TEXTS)
    assert calls() == ["loaded", *TEXTS]
    assert [*poqi.ask(["other:first", "zoo:length"], TEXTS).files] == ["other.first", "zoo.length"]
    assert calls() == []


@pytest.mark.slow  # Runs models.
@pytest.mark.parametrize("file", ["zoo.py", "helper.py", "weights.npy", "net.onnx"])
def test_a_change_of_anything_that_the_model_uses_is_noticed(file: str) -> None:
    Path("net.onnx").write_bytes(b"weights")
    Path("zoo.py").write_text(f"{MODELS}\nNETWORK = 'net.onnx'\n")
    poqi.ask(["zoo:length"], TEXTS)
    calls()
    Path(file).write_bytes(Path(file).read_bytes() + b"\n")
    poqi.ask(["zoo:length"], TEXTS)
    assert calls() == TEXTS


READERS = {
    "a built path": "PATH = os.path.join(FAR, 'weights') + '.dat'",
    "a path in an object": "class Net: pass\nnet = Net(); net.path = Path(FAR) / 'weights.dat'",
    "a file that is opened in a call": "def read(): open(FAR + '/weights' + '.dat').close()",
    "a file that appears": "def read():\n try: open(FAR + '/late.dat')\n except OSError: pass",
    "a download": "if not os.path.exists(FAR + '/late.dat'): open(FAR + '/late.dat', 'w').close()\n"
    "open(FAR + '/late.dat').close()",
    "a listing": "os.listdir(FAR)",
    "a variable that appears": "os.getenv('NEW')",
    "a variable in a call": "def read(): return 'NEW' in os.environ",
    "a variable": "KEY = os.environ['KEY']",
    "all variables": "SETTINGS = {name.lower(): value for name, value in os.environ.items()}",
    "a module elsewhere": "import far_helper",
}


@pytest.mark.slow  # Runs models.
@pytest.mark.parametrize("what", READERS)
def test_each_way_to_read_something_counts_for_each_model(
    what: str, tmp_path_factory: pytest.TempPathFactory, monkeypatch: pytest.MonkeyPatch
) -> None:
    far = tmp_path_factory.mktemp("far")
    monkeypatch.syspath_prepend(str(far))
    monkeypatch.setenv("KEY", "secret-1")
    (far / "far_helper.py").write_text("import os\nos.environ['KEY']")
    (far / "weights.dat").write_text("1")
    for module in "ab":
        Path(f"{module}_net.py").write_text(
            f"import os\nfrom pathlib import Path\nFAR = {str(far)!r}\ndef read(): pass\n"
            f"{READERS[what]}\ndef answer(texts): read(); return texts"
        )

    def cached() -> list[int]:
        asked = poqi.ask(["a_net:answer", "b_net:answer"], TEXTS)
        sys.modules.pop("far_helper", None)
        assert not any("secret" in str(arrays["note"]) for arrays in asked.arrays.values())
        return [*asked.cached.values()]

    assert (cached(), cached()) == ([0, 0], [4, 4])
    before = (far / "weights.dat").stat()
    (far / "weights.dat").write_text("2")
    os.utime(far / "weights.dat", ns=(before.st_atime_ns, before.st_mtime_ns))
    (far / "late.dat").write_text("2")
    monkeypatch.setenv("NEW", "")
    monkeypatch.setenv("KEY", "secret-2")
    assert cached() == [0, 0]


@pytest.mark.slow  # Runs models.
def test_what_does_not_change_a_model_costs_nothing_unless_it_is_asked_afresh(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    poqi.ask(["zoo:length"], [*TEXTS, "earlier"])
    poqi.ask(["zoo:length"], TEXTS)
    calls()
    Path("weights.npy").touch()
    monkeypatch.setenv("UNRELATED", "1")
    assert "4 of 4 inputs answered, 4 from the cache" in repr(poqi.ask(["zoo:length"], TEXTS))
    assert (poqi.ask(["zoo:length"], TEXTS, fresh=True).cached, calls()) == (
        {"zoo.length": 0},
        TEXTS,
    )
    poqi.ask(["zoo:length"], ["a", "earlier"])
    assert calls() == ["earlier"]


@pytest.mark.slow
def test_results_own_their_answers_also_with_runs_at_once() -> None:
    runs = [[f"{run} {number}" for number in range(5)] for run in range(3)]
    with ThreadPoolExecutor() as pool:
        results = [*pool.map(partial(poqi.ask, dict.fromkeys("ab", list)), runs)]
    shutil.rmtree("poqi-outputs")
    assert [poqi.agree(asked).answers.tolist() for asked in results] == runs


@pytest.mark.slow
@pytest.mark.filterwarnings("ignore")
@pytest.mark.parametrize("seed", range(4))
def test_a_saved_answer_votes_only_on_its_own_input(seed: int) -> None:
    """Each model repeats its input, so any vote on another sample would be another text."""
    random, texts = np.random.default_rng(seed), [f"text{number}" for number in range(12)]
    poqi.ask(dict.fromkeys("abc", list), texts[:8])
    others = {name: random.choice(texts, random.integers(1, 16)).tolist() for name in "de"}
    for name, own in {**others, "f": texts[8:]}.items():
        poqi.ask({name: list}, own)
    result = poqi.agree("poqi-outputs", faults=0)
    assert result.answers.tolist() == texts[:8]
    assert result.support.tolist() == result.cast.tolist()
    assert result.cast.tolist() == [3 + sum(t in own for own in others.values()) for t in texts[:8]]
    assert "f" not in result.nodes


@pytest.mark.slow  # Runs models.
def test_a_batch_that_ran_out_of_memory_frees_it() -> None:
    class Block:
        pass

    taken = weakref.WeakSet[Block]()

    def allocate(blocks: int) -> None:
        own: list[object] = []
        own.append(own)  # Only the garbage collector frees a cycle.
        for _ in range(blocks):
            if len(taken) >= 5:
                raise MemoryError
            own.append(block := Block())
            taken.add(block)
        own.clear()

    def network(texts: list[str]) -> list[str]:
        try:
            allocate(2 * len(texts))
        except MemoryError as error:
            raise RuntimeError("CUDA out of memory") from error
        return texts

    assert poqi.ask([network], TEXTS).unanswered == {"network": 0}


@pytest.mark.slow
def test_estimators_vote_as_they_predict() -> None:
    rows = np.random.default_rng(0).normal(size=(30, 2))
    tuned = FixedThresholdClassifier(LogisticRegression(), threshold=0.1).fit(rows, rows[:, 0] > 0)
    assert (tuned.predict(rows) != tuned.predict_proba(rows).argmax(axis=1)).any()
    result = poqi.agree(poqi.ask([tuned], rows, batch_size=2))
    assert [*map(str, result.answers)] == [*map(str, tuned.predict(rows))]
    result = poqi.agree(poqi.ask([LinearRegression().fit(rows, rows[:, 0])], rows))
    np.testing.assert_allclose(result.answers, rows[:, 0], atol=1e-9)


@pytest.mark.slow
def test_true_labels_that_fit_no_class_are_refused_before_any_model_runs() -> None:
    joblib.dump(LogisticRegression().fit([[0], [1]], ["cat", "dog"]), "pets.joblib")
    table = pd.DataFrame({"size": [0, 1], "label": ["Katze", "Hund"]})
    with pytest.raises(ValueError, match="'Katze', 'Hund' fit none of the classes 'cat', 'dog'"):
        poqi.ask(["zoo:length", "pets.joblib"], table)
    with pytest.raises(ValueError, match="label 7 fits none of the 2 classes"):
        poqi.ask(["zoo:length"], table.assign(label=[0, 7]), classes=["cat", "dog"])
    assert calls() == []


@pytest.mark.slow  # Runs models.
def test_a_copy_of_the_folder_follows_its_own_files(
    monkeypatch: pytest.MonkeyPatch, tmp_path_factory: pytest.TempPathFactory
) -> None:
    poqi.ask(["zoo:length"], TEXTS)
    monkeypatch.chdir(shutil.copytree(".", tmp_path_factory.mktemp("copy") / "project"))
    np.save("weights.npy", [2.0, 2.0, 2.0])
    assert arrays_of(poqi.ask(["zoo:length"], TEXTS))["scores"].max() == 2


@pytest.mark.slow  # Starts other programs.
def test_a_killed_run_goes_on() -> None:
    texts = [f"t{number}" for number in range(24)]
    program = f"import poqi; poqi.ask(['zoo:dies'], {texts}, batch_size=16)"
    assert subprocess.run([sys.executable, "-c", program], capture_output=True).returncode == -9
    assert calls() == texts[:16]
    Path("calm").touch()
    assert poqi.ask(["zoo:dies"], texts).unanswered == {"zoo.dies": 0}
    assert calls() == texts[16:]


@pytest.mark.slow  # Runs models.
def test_a_model_is_freed_before_the_next_one_is_loaded(monkeypatch: pytest.MonkeyPatch) -> None:
    alive = weakref.WeakSet[object]()
    monkeypatch.setattr(gc, "alive", alive, raising=False)
    for name in "ab":
        Path(f"net_{name}.py").write_text(
            "import gc\nclass Net: pass\nnet = Net(); net.itself = net; gc.alive.add(net)\n"
            "def count(texts): return [len(gc.alive)] * len(texts)"
        )
    asked = poqi.ask(["net_a:count", "net_b:count"], ["x"])
    assert [np.load(file)["answers"].tolist() for file in asked.files.values()] == [[1], [1]]


@pytest.mark.slow  # Runs models.
def test_a_library_can_be_the_model() -> None:
    assert arrays_of(poqi.ask(["numpy:ravel"], [[3], [4]]))["answers"].tolist() == [3, 4]
    assert sys.modules["numpy"] is np


_RUNS = count()


@pytest.mark.slow  # Tries many drawn inputs.
@settings(max_examples=scaled(ci=4, soak=15), derandomize=True)
@given(st.sets(st.integers(0, 29), min_size=1, max_size=29), st.sampled_from([None, 1, 7]))
def test_an_input_that_fails_costs_no_other_its_answer(
    bad: set[int], batch_size: int | None
) -> None:
    def picky(rows: np.ndarray) -> np.ndarray:
        if bad & {*rows[:, 0].tolist()}:
            sys.exit(1) if len(bad) % 2 else {}["key"]
        return rows[:, 0] + 1

    rows, cache = np.arange(30)[:, None], f"cache{next(_RUNS)}"
    with pytest.warns(
        UserWarning, match=f"no answer for {len(bad)} of 30 inputs, such as {min(bad)}:"
    ):
        asked = poqi.ask([picky], rows, batch_size=batch_size, cache=cache)
    wanted = [np.nan if row in bad else row + 1 for row in range(30)]
    np.testing.assert_array_equal(arrays_of(asked)["answers"], wanted)


def test_a_model_that_always_fails_is_not_asked_about_everything() -> None:
    seen = set[str]()

    def broken(texts: list[str]) -> object:
        seen.update(texts)
        return object()

    with pytest.warns(UserWarning, match="no answer for 1,000 of 1,000 .* object of type object"):
        poqi.ask([broken], [*map(str, range(1000))])
    assert len(seen) < 120


@pytest.mark.slow
@pytest.mark.parametrize("classes", [["bad", "good"], ["good", "bad"]])
def test_all_forms_of_answers_meet_by_the_names_of_classes(classes: list[str]) -> None:
    texts = ["good", "bad", "bad", "good"]

    def best_first(text: str) -> list[dict[str, object]]:
        other = "GOOD" if text == "bad" else "BAD"
        return [{"label": text.upper(), "score": 0.8}, {"label": other, "score": 0.2}]

    models = {
        "names": lambda texts: texts,
        "numbers": lambda texts: [classes.index(text) for text in texts],
        "scores": lambda texts: [[0.1 + 0.8 * (text == one) for one in classes] for text in texts],
        "pipeline": lambda texts: [best_first(text)[0] for text in texts],
        "all scores": lambda texts: [*map(best_first, texts)],
        "frame": lambda texts: pd.DataFrame(
            [{"good": 0.2, "bad": 0.2, text: 0.8} for text in texts]
        ),
        "second": lambda texts: [0.1 + 0.8 * (text == classes[1]) for text in texts],
    }
    result = poqi.agree(poqi.ask(models, texts, classes=classes, batch_size=3))
    assert result.answers.tolist() == texts
    assert result.support.tolist() == [7] * 4
    assert poqi.agree("poqi-outputs").support.tolist() == [7] * 4
    assert result.previews is not None
    assert result.previews["1"] == "bad"
    alone = poqi.ask({"all scores": models["all scores"]}, texts, classes=classes)
    assert poqi.agree(alone).answers.tolist() == texts


@pytest.mark.slow
def test_two_libraries_may_spell_one_list_of_classes_differently() -> None:
    common = [f"class {number}" for number in range(198)]
    short = [*common, "crane bird", "crane"]
    full = [*(f"{name}, synonym" for name in common), "crane", "crane (199)"]

    def model(names: list[str]) -> object:
        return lambda numbers: pd.DataFrame(np.eye(200)[numbers], columns=names)

    result = poqi.agree(poqi.ask([model(short), model(short), model(full)], [0, 198, 199]))
    assert result.answers.tolist() == ["class 0, synonym", "crane", "crane (199)"]
    assert result.support.tolist() == [3, 3, 3]


@pytest.mark.slow  # Runs models.
def test_given_classes_can_be_corrected_without_asking_again() -> None:
    for classes in ("xyz", "zyx"):
        assert (
            "".join(arrays_of(poqi.ask("zoo:length", TEXTS, classes=[*classes]))["classes"])
            == classes
        )
    assert "classes" not in arrays_of(poqi.ask("zoo:length", TEXTS))
    assert calls() == TEXTS


@pytest.mark.slow  # Runs models.
@pytest.mark.filterwarnings("ignore:.*the same outputs")
def test_estimators_get_the_columns_of_a_table_as_they_were_fitted() -> None:
    table = pd.DataFrame(np.random.default_rng(0).normal(size=(40, 2)), columns=["width", "age"])
    truth = np.where(table["width"] > 0, "wide", "narrow")
    named = LogisticRegression().fit(table[["age", "width"]], truth)
    joblib.dump(named, "named.joblib")
    joblib.dump(LogisticRegression().fit(table.to_numpy(), truth), "plain.joblib")
    table.assign(label=truth).to_csv("table.csv", index=False)
    asked = poqi.ask(["named.joblib", Path("plain.joblib"), named], "table.csv")
    result = poqi.agree(asked)
    assert result.answers.tolist() == named.predict(table[["age", "width"]]).tolist()
    assert result.support.tolist() == [3] * 40
    assert asked.truth == truth.tolist()
    with pytest.warns(UserWarning, match=r"plain.joblib\?fields=width,age"):
        poqi.ask(["plain.joblib"], table.to_dict("records"), cache="records")


@pytest.mark.slow  # Runs models.
def test_a_server_that_fails_does_not_cost_its_saved_outputs() -> None:
    def output(*data: float) -> dict[str, object]:
        return {"name": "scores", "datatype": "FP32", "shape": [1, 2], "data": data}

    about = {"inputs": [{"name": "x", "datatype": "FP32", "shape": [1, 1]}]}
    rows = np.arange(20.0)[:, None]
    with serving(about, output(0.9, 0.1)) as server:
        address = f"http://127.0.0.1:{server.server_port}/v2/models/known"
        file = poqi.ask([address], rows).files["known"]
        server.outputs = (output(0.2, 0.8),)
        assert arrays_of(poqi.ask([address], rows))["scores"].argmax(axis=1).tolist() == [1] * 20
        server.refusal = "no memory"
        with pytest.warns(UserWarning, match="no memory"):
            assert poqi.ask([address], rows).unanswered == {"known": 20}
        with pytest.raises(ValueError, match="there is no such model"):
            poqi.ask([f"known={address}2"], rows)
    assert np.load(file)["scores"].argmax(axis=1).tolist() == [1] * 20


def test_a_file_of_the_user_is_never_replaced() -> None:
    np.savez("zoo.length.npz", precious=[1])
    with pytest.raises(ValueError, match=r"was not written by asking a model; .* cache="):
        poqi.ask(["zoo:length"], TEXTS, cache=".")
    assert "precious" in np.load("zoo.length.npz")


@pytest.mark.parametrize(
    ("last", "reason"),
    [
        ("nowhere:predict", "there is no model 'nowhere:predict'"),
        ("resnet", "'resnet' is not a model; write module:function, hf:NAME"),
        ("net.onnx", "there is no file net.onnx"),
        ("zoo:length", "two models are called zoo.length"),
        (3, "is not a function, but a int"),
    ],
)
def test_a_wrong_model_is_refused_before_any_has_run(last: object, reason: str) -> None:
    with pytest.raises(ValueError, match=reason):
        poqi.ask(["zoo:length", last], TEXTS)
    assert calls() == []


@pytest.mark.slow  # Starts other programs.
def test_local_models_need_nothing_of_the_cluster() -> None:
    program = (
        "import sys, poqi; poqi.ask(['zoo:length'], ['a']); "
        "assert not {'poqi_cluster', 'msgspec', 'PIL', 'torch'} & {*sys.modules}"
    )
    subprocess.run([sys.executable, "-c", program], check=True, capture_output=True)


@pytest.mark.slow  # Runs models.
def test_a_page_shows_no_inputs_that_were_not_answered() -> None:
    poqi.ask({"a": "zoo:length", "b": lambda texts: np.eye(3)[[0] * len(texts)]}, ["apple", "pear"])
    for texts, is_shown in (["apple", "pear"], True), (["melon", "plum"], False):
        Path("in.txt").write_text("\n".join(texts))
        command = f"evaluate --outputs poqi-outputs --inputs in.txt --html {is_shown}.html"
        assert main([*command.split(), "--kind", "logits"]) == 0
        assert (texts[0] in Path(f"{is_shown}.html").read_text()) == is_shown
