"""Neural networks of torch, Hugging Face and ONNX."""
