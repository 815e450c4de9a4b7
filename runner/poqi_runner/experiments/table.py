"""The rows of an experiment as a table for the terminal, Markdown, LaTeX or a notebook."""

import html
import re
from collections.abc import Callable, Sequence

from tabulate import tabulate

from poqi_common.output import MARK
from poqi_common.words import listed, percent, percent_at_least
from poqi_runner.experiments.latex import escape_latex
from poqi_runner.experiments.rows import ExperimentRow, choices_of_liars

_HEAD = "attack", "liars", "method", "accuracy", "95 % interval", "differ", "certified", "p"
_ALIGNMENT = "left", "right", "left", "right", "right", "right", "right", "right"

_MARKDOWN = re.compile(r"[\\`*\[\]<>|&$~]|(?<![^\W_])_|_(?![^\W_])")
"""Characters that Markdown would interpret; an underscore inside a word is not among them."""

_SETTINGS = r"""\providecommand{\toprule}{\hline}%
\providecommand{\midrule}{\hline}%
\providecommand{\bottomrule}{\hline}%
\setlength{\tabcolsep}{4pt}%
"""
"""LaTeX with which the table fits the width of an article, and compiles without booktabs too."""


def as_text(rows: Sequence[ExperimentRow]) -> str:
    """Return the table for a terminal."""
    return _table(rows, "simple")


def as_markdown(rows: Sequence[ExperimentRow], notes: Sequence[str]) -> str:
    """Return the table in Markdown, with the notes as a list."""

    def escaped(text: str) -> str:
        return _MARKDOWN.sub(r"\\\g<0>", text)

    listed = "".join(f"- {escaped(note)}\n" for note in notes)
    return f"{_table(rows, 'pipe', escaped)}\n\n{listed}\n<!-- {MARK} -->\n"


def as_latex(rows: Sequence[ExperimentRow], notes: Sequence[str], warnings: list[str]) -> str:
    """Return a ``tabular`` to be input into a paper, with the notes for its caption as comments.

    What pdflatex cannot print is added to ``warnings``.
    """
    unknown: set[str] = set()
    # The format with booktabs would escape the commands again, so its rules are put in here.
    table = _table(rows, "latex_raw", lambda text: escape_latex(text, unknown))
    for rule in r"\toprule", r"\midrule", r"\bottomrule":
        table = table.replace(r"\hline", rule, 1)
    if unknown:
        warnings.append(
            f"pdflatex cannot print {listed(sorted(unknown))}, and will print code points; "
            "choose other titles, or use XeLaTeX or LuaLaTeX with a font that has them"
        )
    caption = (escape_latex(note, set()) for note in notes)
    comments = "".join(f"% {note}\n" for note in (f"{MARK}.", *caption))
    return f"{comments}\\begingroup\n{_SETTINGS}{table}%\n\\endgroup\n"


def as_html(rows: Sequence[ExperimentRow], notes: Sequence[str]) -> str:
    """Return the table and the notes for a notebook, which must not look for formulas in them."""
    text = html.escape(" ".join(notes))
    return f'<div class="tex2jax_ignore mathjax_ignore">{_table(rows, "html")}<p>{text}</p></div>'


def _table(rows: Sequence[ExperimentRow], form: str, escaped: Callable[[str], str] = str) -> str:
    choices = choices_of_liars(rows)
    has_seeds = any(row.varies == "seeds" for row in rows)
    cells = [
        [
            row.attack,
            choices[row.faulty_nodes],
            row.method,
            percent(row.accuracy, 2),
            f"{100 * row.low:.2f}–{100 * row.high:.2f}",
            percent(row.differ, 2),
            "" if row.certified is None else percent_at_least(row.certified, 2),
            _p_value(row.p_value),
            *[row.varies] * has_seeds,
        ]
        for row in rows
    ]
    head = [*_HEAD, *["varies"] * has_seeds]
    alignment = [*_ALIGNMENT, *["left"] * has_seeds]
    head, *cells = [list(map(escaped, line)) for line in (head, *cells)]
    return str(tabulate(cells, head, form, disable_numparse=True, colalign=alignment))


def _p_value(p_value: float | None) -> str:
    if p_value is None:
        return ""
    return "<0.001" if p_value < 0.001 else f"{p_value:.3f}"
