"""The rows of an experiment as a table for the terminal, Markdown, LaTeX or a notebook.

A terminal and a page have a fixed width.  There the attack and the liars' names are no columns, but
a heading over their rows, and each block of :mod:`.columns` is a table of its own.
"""

import html
import re
from collections.abc import Callable, Iterator, Sequence
from functools import partial
from itertools import groupby
from textwrap import wrap

from tabulate import tabulate

from poqi_common.file_kinds import MARK
from poqi_common.terminal import columns, fits_screen, fitted
from poqi_common.words import listed
from poqi_ensembles.experiments.columns import (
    Block,
    format_accuracies,
    format_costs,
    format_differences,
)
from poqi_ensembles.experiments.latex import escape_latex
from poqi_ensembles.experiments.rows import ExperimentRow, has_sizes

_PAGE = 64
_TITLE_ON_PAGE = 20
"""The characters that fit across a page, and beside the figures there."""

_MARKDOWN = re.compile(r"[\\`*\[\]<>|&$~]|(?<![^\W_])_|_(?![^\W_])")
"""Characters that Markdown would interpret; an underscore inside a word is not among them."""

_SETTINGS = r"""\providecommand{\toprule}{\hline}%
\providecommand{\midrule}{\hline}%
\providecommand{\bottomrule}{\hline}%
\small\setlength{\tabcolsep}{3pt}%
"""
"""LaTeX with which the table fits the width of an article, and compiles without booktabs too."""

_BETWEEN = " \\\\\n\\noalign{\\medskip}\n"
"""What separates two blocks.  They are rows of one ``tabular``, so that a box can hold them."""


def as_text(rows: Sequence[ExperimentRow]) -> str:
    """Return the tables for a terminal; one that is longer than a screen ends with its head too."""
    # What comes last stays on the screen.
    blocks = filter(None, [format_differences(rows), format_accuracies(rows), format_costs(rows)])
    return "\n\n".join(map(_format_block, blocks))


def _format_block(block: Block) -> str:
    rows, head, figures, _ = block.without_empty_rows()
    widths = [max(map(len, column)) + 2 for column in zip(head, *figures, strict=True)]
    room = columns() - sum(widths)
    titles = [f"  {row.title}" for row in rows]
    width = max(len(title) for title in ["method", *titles] if len(title) <= max(room, 6))

    def format_line(title: str, cells: Sequence[str]) -> str:
        return (title.ljust(width) + "".join(map(str.rjust, cells, widths, strict=False))).rstrip()

    lines = [format_line("method", head), "-" * (width + sum(widths))]
    for number, (heading, places) in enumerate(_group(rows)):
        lines += [""] * (number > 0) + [fitted(heading)]
        for place in places:
            if len(titles[place]) > width:
                lines += [fitted(titles[place]), format_line("", figures[place])]
            else:
                lines.append(format_line(titles[place], figures[place]))
    if not fits_screen("\n".join(lines)):
        lines += lines[1], lines[0]
    return "\n".join(lines)


def escape_markdown(text: str) -> str:
    """Return a text so that Markdown shows each of its characters."""
    return _MARKDOWN.sub(r"\\\g<0>", text)


def as_markdown(rows: Sequence[ExperimentRow], notes: Sequence[str]) -> str:
    """Return the table in Markdown, with the notes as a list."""

    def format_item(note: str) -> str:
        text, *commands = note.split("\n")
        return f"- {escape_markdown(text)}\n" + "".join(
            f"\n    {command}\n\n" for command in commands
        )

    listed = "".join(map(format_item, notes))
    return f"{_table(rows, 'pipe', escape_markdown)}\n\n{listed}\n<!-- {MARK} -->\n"


def as_latex(rows: Sequence[ExperimentRow], notes: Sequence[str], warnings: list[str]) -> str:
    """Return a ``tabular`` to be input into a paper, with the notes for its caption as comments.

    What pdflatex cannot print is added to ``warnings``.
    """
    unknown: set[str] = set()
    escaped = partial(escape_latex, unknown=unknown)
    parts = ["\n".join(_list_latex_lines(block, escaped)) for block in _list_blocks(rows)]
    table = _BETWEEN.join(parts)
    if len(parts) > 1:
        table = f"\\begin{{tabular}}{{@{{}}l@{{}}}}\n{table}\n\\end{{tabular}}"
    if unknown:
        warnings.append(
            f"pdflatex cannot print {listed(sorted(unknown))}, and will print code points; "
            "choose other titles, or use XeLaTeX or LuaLaTeX with a font that has them"
        )
    comments = [f"{MARK}."]
    for text, *commands in (note.split("\n") for note in notes):
        comments += [escape_latex(text, set()), *commands]
    head = "".join(f"% {comment}\n" for comment in comments)
    return f"{head}\\begingroup\n{_SETTINGS}{table}%\n\\endgroup\n"


def _list_latex_lines(block: Block, escaped: Callable[[str], str]) -> Iterator[str]:
    rows, head, figures, footnotes = block.without_empty_rows()

    def format_line(*cells: str) -> str:
        return " & ".join(map(escaped, cells)) + r" \\"

    def span(text: str, form: str) -> Iterator[str]:
        for line in wrap(text, _PAGE, break_on_hyphens=False):
            yield rf"\multicolumn{{{1 + len(head)}}}{{@{{}}l@{{}}}}{{{form}{escaped(line)}}} \\"

    yield rf"\begin{{tabular}}{{@{{}}l{'r' * len(head)}@{{}}}}"
    yield r"\toprule"
    yield format_line("method", *head)
    for heading, places in _group(rows):
        yield r"\midrule"
        yield from span(heading, r"\itshape ")
        for place in places:
            title = rows[place].title
            if len(title) > _TITLE_ON_PAGE:
                yield from span(title, "")
                title = ""
            yield format_line(title, *figures[place])
    yield r"\bottomrule"
    for sentence in footnotes:  # The comments with the notes are not printed.
        yield from span(sentence, r"\footnotesize ")
    yield r"\end{tabular}"


def as_html(rows: Sequence[ExperimentRow], notes: Sequence[str]) -> str:
    """Return the table and the notes for a notebook, which must not look for formulas in them."""
    text = " ".join(
        re.sub("\n *(.*)", r" <code>\1</code><br>", html.escape(note)) for note in notes
    )
    return f'<div class="tex2jax_ignore mathjax_ignore">{_table(rows, "html")}<p>{text}</p></div>'


def _table(rows: Sequence[ExperimentRow], form: str, escaped: Callable[[str], str] = str) -> str:
    """Return the table with a column for the attack, and one for the liars."""
    blocks = _list_blocks(rows)
    head = [title for block in blocks for title in block.head]
    has_nodes = has_sizes(rows)
    keys = [*["N", "f"] * has_nodes, "attack", "liars", "method"]
    lines = [[*keys, *head]]
    for place, row in enumerate(rows):
        cells = [cell for block in blocks for cell in block.figures[place]]
        names = "drawn" if row.has_drawn_liars else row.faulty_nodes
        liars = f"{row.liars}: {names}" if row.liars else "0"
        size = [str(row.nodes), str(row.faults)] * has_nodes
        lines.append([*size, row.attack, liars, row.title, *cells])
    alignment = ["left"] * len(keys) + ["right"] * len(head)
    head, *lines = [list(map(escaped, line)) for line in lines]
    return str(tabulate(lines, head, form, disable_numparse=True, colalign=alignment))


def _list_blocks(rows: Sequence[ExperimentRow]) -> list[Block]:
    return [*filter(None, [format_accuracies(rows), format_differences(rows), format_costs(rows)])]


def _group(rows: Sequence[ExperimentRow]) -> Iterator[tuple[str, Iterator[int]]]:
    """Yield a heading for each size, attack and choice of liars, with the places of its rows."""
    has_nodes = has_sizes(rows)

    def name(place: int) -> str:
        row = rows[place]
        return f"N={row.nodes}, " * has_nodes + f"{row.attack}, {row.name_liars()}"

    return groupby(range(len(rows)), name)
