"""A GPU's faults are not an input's.  The GPUs here are mocks."""

from pathlib import Path

import numpy as np
import pytest

import poqi

TEXTS = [f"text {number}" for number in range(12)]

FATAL = [
    "CUDA error: an illegal memory access was encountered\nCUDA kernel errors might be reported",
    "CUDA error: device-side assert triggered",
    "CUDA error: unspecified launch failure",
    "cuDNN error: CUDNN_STATUS_EXECUTION_FAILED",
    "[ONNXRuntimeError] : 1 : FAIL : CUDA failure 700: an illegal memory access was encountered ; "
    "GPU=0 ; file=cuda_allocator.cc ; expr=cudaMalloc((void**)&p, size);",
    "INTERNAL: CUDA_ERROR_ECC_UNCORRECTABLE",
]


@pytest.fixture(autouse=True)
def folder(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)


@pytest.mark.slow_after_first
@pytest.mark.parametrize("message", FATAL)
def test_a_fatal_error_stops_the_run_and_the_next_continues(message):
    Path("gpu.py").write_text(
        "import sys\n"
        "def net(texts):\n"
        "    sys.gpu_calls.append(texts)\n"
        "    if sys.gpu_fault and 'text 9' in texts:\n"
        "        raise TypeError('the wrapper has failed') from RuntimeError(sys.gpu_fault)\n"
        "    return texts\n"
    )
    calls = []
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr("sys.gpu_calls", calls, raising=False)
        patch.setattr("sys.gpu_fault", message, raising=False)
        with pytest.raises(ValueError, match="GPU") as stop:
            poqi.ask(["a=gpu:net", "b=gpu:net"], TEXTS, batch_size=4)
        assert message.partition("\n")[0] in str(stop.value)
        assert calls == [TEXTS[:4], TEXTS[4:8], TEXTS[8:]]
        patch.setattr("sys.gpu_fault", "")
        asked = poqi.ask(["a=gpu:net"], TEXTS)
    assert (asked.cached, asked.unanswered) == ({"a": 8}, {"a": 0})


@pytest.mark.parametrize(
    "error",
    [
        RuntimeError("CUDA error: out of memory\nCUDA kernel errors might be reported"),
        RuntimeError("CUDA error: CUBLAS_STATUS_ALLOC_FAILED when calling `cublasCreate(handle)`"),
        RuntimeError("CUDA error: invalid configuration argument"),
        KeyError("a text about a CUDA error"),
    ],
)
def test_after_other_errors_smaller_batches_are_tried(error):
    def net(texts):
        if len(texts) > 2:
            raise error
        return texts

    assert poqi.ask([net], TEXTS).unanswered == {"net": 0}


@pytest.mark.torch
@pytest.mark.parametrize("as_tensors", [False, True])
def test_a_network_gets_no_other_form_after_a_fatal_error(as_tensors):
    torch = pytest.importorskip("torch")
    calls = []

    class Net(torch.nn.Module):
        def forward(self, batch):
            calls.append(batch)
            raise RuntimeError(FATAL[1])

    images = np.zeros((2, 8, 8, 3), np.uint8)
    inputs = torch.utils.data.TensorDataset(torch.rand(2, 3, 8, 8)) if as_tensors else images
    with pytest.raises(ValueError, match="device-side assert"):
        poqi.ask([Net()], inputs, prepare=None if as_tensors else {"scale": 255})
    assert len(calls) == 1


@pytest.mark.torch
@pytest.mark.parametrize(
    ("has", "device", "gets"),
    [("Tensorrt CUDA CPU", None, "CUDA"), ("Azure CPU", None, "CPU"), ("CUDA CPU", "cpu", "CPU")],
)
def test_onnx_runtime_gets_its_gpu_by_default(monkeypatch, has, device, gets):
    onnxruntime, onnx = pytest.importorskip("onnxruntime"), pytest.importorskip("onnx")
    graph = "net (float[N, 2] x) => (float[N, 2] p) { p = Identity(x) }"
    onnx.save(onnx.parser.parse_model(f'<ir_version: 8, opset_import: ["": 17]> {graph}'), "n.onnx")
    session, firsts = onnxruntime.InferenceSession, set()

    def on_processor(file, options, providers):
        firsts.add(providers[0] if isinstance(providers[0], str) else providers[0][0])
        return session(file, options, ["CPUExecutionProvider"])

    available = [f"{one}ExecutionProvider" for one in has.split()]
    monkeypatch.setattr(onnxruntime, "get_available_providers", lambda: available)
    monkeypatch.setattr(onnxruntime, "InferenceSession", on_processor)
    assert poqi.ask(["n.onnx"], [[0.6, 0.4]], device=device).unanswered == {"n": 0}
    assert firsts == {f"{gets}ExecutionProvider"}
