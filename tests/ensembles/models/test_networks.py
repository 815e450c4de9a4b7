"""Models from Hugging Face and in ONNX files, on their own and as the models of nodes."""

import asyncio
import json
import re
import shutil
from functools import partial
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path
from threading import Thread

import numpy as np
import pytest
from PIL import Image

import poqi
from poqi.main import main
from poqi_cluster.history.declarations import DeclaredModel
from poqi_cluster.inputs import inputs_of
from poqi_cluster.models.worker import ModelProcess

pytestmark = pytest.mark.torch

WORDS = ["[PAD]", "[UNK]", "[CLS]", "[SEP]", "[MASK]", "good", "bad"]
TEXTS = ["good", "bad bad", "good " * 100]


@pytest.fixture(autouse=True)
def folder(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)


def scores_of(model: str, inputs: object, **options: object) -> tuple[list[str], np.ndarray]:
    (file,) = poqi.ask([model], inputs, **options).files.values()
    with np.load(file) as arrays:
        return [*arrays.get("classes", ())], arrays["scores"]


def save_onnx(path: str, graph: str) -> None:
    pytest.importorskip("onnxruntime")
    onnx = pytest.importorskip("onnx")
    head = '<ir_version: 8, opset_import: ["" : 17, "ai.onnx.ml" : 3]> '
    onnx.save(onnx.parser.parse_model(head + graph), path)


def save_bert(folder: str, *classes: str, problem: str | None = None) -> None:
    """Save a tiny classifier of texts with random weights."""
    transformers = pytest.importorskip("transformers")
    sizes = {"hidden_size": 8, "num_hidden_layers": 1, "num_attention_heads": 1}
    configuration = transformers.BertConfig(
        vocab_size=len(WORDS),
        max_position_embeddings=32,
        initializer_range=1.0,
        id2label=dict(enumerate(classes)),
        label2id={name: number for number, name in enumerate(classes)},
        problem_type=problem,
        **sizes,
    )
    transformers.BertForSequenceClassification(configuration).save_pretrained(folder)
    vocabulary = {word: number for number, word in enumerate(WORDS)}
    transformers.BertTokenizer(vocab=vocabulary).save_pretrained(folder)


def test_a_classifier_of_texts_scores_as_its_pipeline_does() -> None:
    save_bert("bert", "POSITIVE", "NEGATIVE")
    classes, scores = scores_of("hf:bert", TEXTS)
    pipeline = pytest.importorskip("transformers").pipeline("text-classification", "bert")
    for row, said in zip(scores, pipeline(TEXTS[:2]), strict=False):
        assert row[classes.index(said["label"])] == pytest.approx(said["score"], abs=1e-4)
    assert np.isfinite(scores).all()
    before = DeclaredModel.of("hf:bert").digest
    save_bert("bert", "POSITIVE", "NEGATIVE")
    assert not np.array_equal(scores_of("hf:bert", TEXTS)[1], scores)
    assert DeclaredModel.of("hf:bert").digest not in ("", before)


def test_a_model_of_entailment_chooses_among_the_given_classes() -> None:
    save_bert("bert", "contradiction", "neutral", "entailment")
    assert scores_of("hf:bert", TEXTS[:1])[0] == ["contradiction", "neutral", "entailment"]
    classes, scores = scores_of("hf:bert", TEXTS[:1], classes=["good", "bad"])
    assert (classes, scores.sum()) == (["good", "bad"], pytest.approx(1))


def test_a_model_that_does_not_classify_is_refused() -> None:
    Path("gpt").mkdir()
    Path("gpt/config.json").write_text('{"architectures": ["GPT2LMHeadModel"]}')
    with pytest.raises(ValueError, match="is a GPT2LMHeadModel, not a classifier"):
        poqi.ask(["hf:gpt"], TEXTS)


def test_onnx_gets_inputs_in_its_type_and_batch_size() -> None:
    save_onnx(
        "net.onnx",
        "net (float[2, 3] x) => (float[2, 3] less, float[2, 3] more) "
        "{ less = Neg(x) more = Abs(x) }",
    )
    rows = np.arange(1, 16).reshape(5, 3)
    assert (scores_of("net.onnx#less", rows)[1] == -rows).all()
    with pytest.warns(UserWarning, match="has the outputs less, more; .* net.onnx#less"):
        poqi.ask(["net.onnx"], rows)
    Path("net.onnx").write_text("no network")
    with pytest.raises(ValueError, match=r"the model net\.onnx cannot be loaded"):
        poqi.ask(["net.onnx"], rows)


def test_onnx_from_scikit_learn_names_its_classes() -> None:
    save_onnx(
        "net.onnx",
        "net (float[N, 2] x) => (int64[N] label, seq(map(string, float)) p) { "
        "label = ArgMax <axis = 1, keepdims = 0> (x) "
        'p = ai.onnx.ml.ZipMap <classlabels_strings = ["cat", "dog"]> (x) }',
    )
    classes, scores = scores_of("net.onnx", [[0.25, 0.75], [0.5, 0.25]])
    assert (classes, scores.tolist()) == (["cat", "dog"], [[0.25, 0.75], [0.5, 0.25]])


def test_onnx_prepares_pictures_only_by_a_configuration() -> None:
    pytest.importorskip("transformers")
    save_onnx(
        "net.onnx",
        "net (float[N, 3, 4, 4] pixel_values) => (float[N, 3] logits) "
        "{ logits = ReduceMean <axes = [2, 3], keepdims = 0> (pixel_values) }",
    )
    pictures = [Image.new("RGB", (9, 7), "blue"), Image.new("L", (5, 5), 0)]
    with pytest.raises(ValueError, match="prepare="):
        poqi.ask(["net.onnx"], pictures)
    processor = {"image_processor_type": "ViTImageProcessor", "size": {"height": 4, "width": 4}}
    Path("preprocessor_config.json").write_text(json.dumps(processor))
    names = {"2": "blue", "0": "red", "1": "red"}
    Path("config.json").write_text(json.dumps({"model_type": "vit", "id2label": names}))
    classes, scores = scores_of("net.onnx", pictures)
    assert classes == ["red", "red (1)", "blue"]
    np.testing.assert_allclose(scores, [[-1, -1, 1], [-1, -1, -1]], atol=1e-5)


def test_onnx_gets_each_text_without_padding() -> None:
    save_bert(".", "POSITIVE", "NEGATIVE")
    save_onnx(
        "net.onnx",
        "net (int64[N, L] input_ids) => (float[N, 2] logits) { x = Cast <to = 1> (input_ids) "
        "a = ReduceMean <axes = [1]> (x) b = Neg(a) logits = Concat <axis = 1> (a, b) }",
    )
    means = [np.mean([2, *tokens, 3]) for tokens in ([5], [6, 6], [5] * 30)]
    np.testing.assert_allclose(scores_of("net.onnx", TEXTS)[1][:, 0], means, atol=1e-5)


def test_a_node_matches_the_classes_of_its_model_by_name() -> None:
    save_bert("bert", "POSITIVE", "NEGATIVE")
    best = scores_of("hf:bert", TEXTS)[1].argmax(axis=1)

    async def classify() -> object:
        model = ModelProcess("hf:bert", 600, ("negative", "positive"))
        try:
            return await model.classify(inputs_of(TEXTS))
        finally:
            model.stop()

    assert asyncio.run(classify()) == tuple(1 - best)


def test_from_four_real_models_to_the_page(capsys: pytest.CaptureFixture[str]) -> None:
    pytest.importorskip("timm")
    from huggingface_hub import hf_hub_download
    from safetensors.numpy import load_file, save_file
    from sklearn.datasets import load_sample_image

    for label, name in (("palace", "china.jpg"), ("daisy", "flower.jpg")):
        Path("photos", label).mkdir(parents=True)
        for number in range(8):
            part = load_sample_image(name)[number:, 200 - 4 * number :]
            Image.fromarray(part).save(f"photos/{label}/{number}.jpg")
    small = "timm/resnet18.a1_in1k"
    weights = load_file(hf_hub_download(small, "model.safetensors"))
    weights["fc.weight"] = np.roll(weights["fc.weight"], 1, axis=0)
    Path("poisoned").mkdir()
    save_file(weights, "poisoned/model.safetensors", {"format": "pt"})
    shutil.copy(hf_hub_download(small, "config.json"), "poisoned")

    names = (small, "poisoned", "timm/resnet50.a1_in1k", "microsoft/resnet-50")
    models = [f"--model=hf:{name}" for name in names]
    options = ["--profile=hardened", "--html=report.html"]
    assert main(["evaluate", "--inputs", "photos", *models, *options]) == 0
    printed, page = capsys.readouterr().out, Path("report.html").read_text("utf-8")
    assert float(re.findall(r"^  agreed answer +([\d.]+) %$", printed, re.M)[0]) >= 50
    assert "Who is suspicious? poisoned" in printed
    assert "daisy" in page
    assert "data:image/jpeg;base64," in page
    assert re.fullmatch("[0-9a-f]{40}", DeclaredModel.of(f"hf:{small}").digest)


def test_the_head_that_a_configuration_names_counts() -> None:
    pipeline = pytest.importorskip("transformers").pipeline
    for folder, classes, problem in (
        ("one", ["toxic"], None),
        ("ratings", ["food", "price"], "regression"),
        ("tags", ["rude", "long", "odd"], "multi_label_classification"),
    ):
        save_bert(folder, *classes, problem=problem)
        said = pipeline("text-classification", folder, top_k=None)(TEXTS[:2])
        own = np.array(
            [[{s["label"]: s["score"] for s in row}[c] for c in classes] for row in said]
        )
        asked = poqi.ask({"a": f"hf:{folder}"}, TEXTS[:2])
        np.testing.assert_allclose(asked.arrays["a"]["scores"].reshape(own.shape), own, atol=1e-4)
        answers = poqi.agree(asked).answers
        if problem == "regression":
            np.testing.assert_allclose(answers, own, atol=1e-4)
        elif problem:
            assert answers.tolist() == [{*np.array(classes)[row > 0.5]} for row in own]
        else:
            assert answers.tolist() == (own[:, 0] > 0.5).tolist()


def test_a_folder_that_lacks_a_part_is_refused_before_any_model_runs() -> None:
    save_bert("bert", "POSITIVE", "NEGATIVE")
    from safetensors.numpy import load_file, save_file

    with pytest.raises(ValueError, match="takes texts, not images"):
        poqi.ask([list, "hf:bert"], [Image.new("L", (5, 5))])
    shutil.copytree("bert", "bare", ignore=shutil.ignore_patterns("token*", "vocab*"))
    with pytest.raises(ValueError, match="bare has no tokenizer"):
        poqi.ask([list, "hf:bare"], TEXTS)
    assert not Path("poqi-outputs").exists()
    weights = load_file("bert/model.safetensors")
    del weights["classifier.weight"]
    save_file(weights, "bert/model.safetensors", {"format": "pt"})
    with pytest.raises(ValueError, match=r"lacks the weights 'classifier\.weight'"):
        poqi.ask(["hf:bert"], TEXTS)


@pytest.mark.parametrize(
    ("status", "code", "reason"),
    [
        (401, "GatedRepo", "it is gated.*by invitation"),
        (404, "RevisionNotFound", "no such revision"),
    ],
)
def test_the_reason_of_the_hub_is_shown(
    status: int, code: str, reason: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    hub = pytest.importorskip("huggingface_hub")

    class Hub(BaseHTTPRequestHandler):
        def do_HEAD(self) -> None:
            self.send_response(status)
            self.send_header("X-Error-Code", code)
            self.send_header("X-Error-Message", "Only by invitation")
            self.end_headers()

    with HTTPServer(("127.0.0.1", 0), Hub) as server:
        Thread(target=server.serve_forever, args=(0.01,), daemon=True).start()
        here = {"endpoint": f"http://127.0.0.1:{server.server_port}", "cache_dir": "hub"}
        download = partial(hub.hf_hub_download, token=False, **here)
        monkeypatch.setattr(hub, "hf_hub_download", download)
        with pytest.raises(ValueError, match=reason):
            poqi.ask(["hf:some/model@v9"], TEXTS)
        server.shutdown()


def test_onnx_votes_with_its_own_label_and_follows_its_external_weights() -> None:
    save_onnx(
        "net.onnx",
        "net (float[N, 2] x) => (int64[N] label, float[N, 2] p) <float[2] bias = {0.0, 0.5}> "
        "{ p = Identity(x) moved = Add(x, bias) label = ArgMax <axis = 1, keepdims = 0> (moved) }",
    )
    onnx = pytest.importorskip("onnx")
    model = onnx.load("net.onnx")
    model.graph.initializer[0].CopyFrom(onnx.numpy_helper.from_array(np.float32([0, 0.5]), "bias"))
    onnx.save(model, "net.onnx", save_as_external_data=True, location="w.bin", size_threshold=0)
    rows = [[0.6, 0.4], [0.9, 0.1]]
    assert poqi.agree(poqi.ask(["net.onnx"], rows, device="cpu")).labels.tolist() == [1, 0]
    Path("w.bin").write_bytes(np.float32([0, 0]).tobytes())
    assert poqi.agree(poqi.ask(["net.onnx"], rows)).labels.tolist() == [0, 0]
    with pytest.raises(ValueError, match="ONNX Runtime cannot use device='tpu'"):
        poqi.ask(["net.onnx"], rows, device="tpu", fresh=True)
