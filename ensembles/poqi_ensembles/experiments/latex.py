"""Text for pdflatex, which without further packages takes little but ASCII."""

import re
import unicodedata
from string import ascii_letters

_CLUSTER = re.compile(".[\u0300-\u036f]*", re.S)
"""A character with the combining marks that follow it."""

_ACCENTS = {
    "\u0300": "`",
    "\u0301": "'",
    "\u0302": "^",
    "\u0303": "~",
    "\u0304": "=",
    "\u0306": "u",
    "\u0307": ".",
    "\u0308": '"',
    "\u030a": "r",
    "\u030b": "H",
    "\u030c": "v",
    "\u0323": "d",
    "\u0326": "textcommabelow",
    "\u0327": "c",
    "\u0328": "k",
}
"""Combining mark -> the command that puts it on a letter."""

_TEXT_SYMBOLS = (
    r"""# \# $ \$ % \% & \& _ \_ { \{ } \} ~ \textasciitilde{} ^ \^{} \ \textbackslash{} """
    r"""| \textbar{} ` \`{} " \texttt{\char34} – -- — --- − $-$ ‘ ` ’ ' “ `` ” '' … \dots{} """
    r"""ß \ss{} ø \o{} Ø \O{} æ \ae{} Æ \AE{} œ \oe{} Œ \OE{} ł \l{} Ł \L{} ı \i{} § \S{} """
    r"""† \dag{} ‡ \ddag{} © \copyright{} £ \pounds{} ° $^\circ$ ‐ - ‑ - """
    r"""€ \texteuro{} ¥ \textyen{} ‰ \textperthousand{} ® \textregistered{} ¿ ?` ¡ !` """
    # A row's first [ or * would join the line before.
    r"""[ {[} * {*}"""
)

_MATH_SYMBOLS = (
    r"< < > > ≤ \leq ≥ \geq ≠ \neq ≈ \approx ∼ \sim ± \pm × \times ÷ \div · \cdot ⋅ \cdot "
    r"• \bullet ∞ \infty √ \surd ∑ \sum ∏ \prod ∂ \partial ∇ \nabla ∈ \in ∩ \cap ∪ \cup ∧ \wedge "
    r"∨ \vee ¬ \neg → \rightarrow ← \leftarrow ↔ \leftrightarrow ↑ \uparrow ↓ \downarrow "
    r"⇒ \Rightarrow ℓ \ell ′ {}^\prime ∗ \ast ⋆ \star ★ \star ⊕ \oplus ⊗ \otimes ‖ \| ⁄ / ∆ \Delta "
    r"α \alpha β \beta γ \gamma δ \delta ε \varepsilon ϵ \epsilon ζ \zeta η \eta θ \theta ι \iota "
    r"κ \kappa λ \lambda μ \mu ν \nu ξ \xi ο o π \pi ρ \rho σ \sigma ς \varsigma τ \tau "
    r"υ \upsilon φ \varphi ϕ \phi χ \chi ψ \psi ω \omega Γ \Gamma Δ \Delta Θ \Theta Λ \Lambda "
    r"Ξ \Xi Π \Pi Σ \Sigma Υ \Upsilon Φ \Phi Ψ \Psi Ω \Omega"
)

_T1_SYMBOLS = (
    r"ð \dh Ð \DH þ \th Þ \TH đ \dj Đ \DJ « \guillemotleft » \guillemotright „ \quotedblbase"
)
"""What only the font encoding T1 has, as it has the accent ``\\k``."""

_IN_T1 = r"{\fontencoding{T1}\selectfont%s}"


def _pair_up(listing: str, form: str) -> dict[str, str]:
    """Return each character of a listing -> the command that follows it, put into ``form``."""
    words = listing.split()
    pairs = zip(words[::2], words[1::2], strict=True)
    return {symbol: form % command for symbol, command in pairs}


_COMMANDS = {
    **_pair_up(_TEXT_SYMBOLS, "%s"),
    **_pair_up(_MATH_SYMBOLS, r"\ensuremath{%s}"),
    **_pair_up(_T1_SYMBOLS, _IN_T1),
    **dict(zip("ΑΒΕΖΗΙΚΜΝΟΡΤΧ", "ABEZHIKMNOPTX", strict=True)),
}
"""Character -> what prints it."""

_SCRIPTS = {"<super>": r"\textsuperscript", "<sub>": r"\textsubscript"}


def escape_latex(text: str, unknown: set[str]) -> str:
    """Return ASCII that prints ``text``.

    A character without a command, such as a Chinese one, is added to ``unknown``.  XeLaTeX and
    LuaLaTeX print it, and pdflatex its code point.
    """
    clusters = _CLUSTER.findall(unicodedata.normalize("NFC", text))
    escaped = (_escape_cluster(cluster, unknown) for cluster in clusters)
    # Two hyphens would be printed as a dash.
    return "".join("-{}" if part == "-" and "--" in text else part for part in escaped)


def _escape_cluster(cluster: str, unknown: set[str]) -> str:
    if cluster in _COMMANDS:
        return _COMMANDS[cluster]
    if cluster.isascii():
        return cluster
    decomposed = unicodedata.normalize("NFD", cluster)
    letter = decomposed[0]
    if letter in ascii_letters and (accent := _ACCENTS.get(decomposed[1:])):
        accented = f"\\{accent}{{{letter}}}"
        return _IN_T1 % accented if accent == "k" else accented
    if len(cluster) > 1:
        return "".join(_escape_cluster(character, unknown) for character in cluster)
    # Another form of plain characters, such as a superscript or a ligature.
    plain = unicodedata.normalize("NFKC", cluster)
    if plain != cluster:
        form = unicodedata.decomposition(cluster).partition(" ")[0]
        return f"{_SCRIPTS.get(form, '')}{{{escape_latex(plain, unknown)}}}"
    unknown.add(cluster)
    code = f"{ord(cluster):04X}"
    return rf'\ifdefined\Umathcode\symbol{{"{code}}}\else{{[}}U+{code}]\fi{{}}'
