"""Classify texts with a language model behind an OpenAI-compatible API.

Ollama, vLLM, llama.cpp and many others support this API.
"""

from poqi_ensembles.models.servers.chat import LanguageModelError, choose

__all__ = ["LanguageModelError", "choose"]
