"""Take the types out of printed values: ``np.float32(0.9)`` is 0.9, ``tensor([0.9, 0.1])`` a list.

``DataFrame.to_csv`` writes whatever is in a cell as Python prints it.
"""

import re

_QUOTED = r"""'[^']*'|"[^"]*\""""

_TYPE = (
    r"(?<![\w.])(?:(?:np|numpy|tf|torch)\.)?"
    r"(?:(?:b?float|u?int)\d+|longdouble|str_|(?:Device)?[Aa]rray|[Tt]ensor|DenseVector)"
)

_DETAIL = (
    r"(?:dtype|device|shape|grad_fn|requires_grad|weak_type)="
    r"(?:\([\d, ]*\)|<[\w:]+>|'[^']*'|[\w.]+)"
)
"""Pattern for what a library prints beside the value, such as ``device='cuda:0'``."""

_VALUE = rf"\[[^()]*\]|{_QUOTED}|[-+\w.]+"

_TYPED = re.compile(
    rf"(?P<name>{_QUOTED})"
    rf"|{_TYPE}\(\s*(?P<value>{_VALUE})(?:,\s*{_DETAIL})*\)"
    rf"|<tf\.Tensor: (?:{_DETAIL},\s*)*numpy=\s*(?P<inner>array\([^()]*\)|[-+\w.]+)>"
    r"|(?<![\w.])[Ff]loat\d+(?=\[)"  # Julia writes Float32[0.9, 0.1].
)

_SIGN = re.compile(r"\w[(\[]|<tf\.")
"""Pattern that finds each text with a type quickly, and some others."""


def without_types(text: str) -> str:
    """Return a text with the plain value in place of each typed one; quoted names stay."""
    return _TYPED.sub(_plain, text) if _SIGN.search(text) else text


def _plain(found: re.Match[str]) -> str:
    return found["name"] or found["value"] or without_types(found["inner"] or "")
