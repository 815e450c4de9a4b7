"""Any title becomes ASCII that pdflatex prints; what it cannot print gets a warning."""

import shutil
import subprocess

import pytest

from poqi_ensembles.experiments.latex import escape_latex
from poqi_ensembles.experiments.rows import ExperimentRow
from poqi_ensembles.experiments.table import as_latex


@pytest.mark.parametrize(
    ("text", "latex"),
    [
        ("Ours (β = 0.9)", r"Ours (\ensuremath{\beta} = 0.9)"),
        ("ΑΩ ≤ 5 µ", r"A\ensuremath{\Omega} \ensuremath{\leq} 5 {\ensuremath{\mu}}"),
        ("Müller–Lyer’s e\u0301 x\u0302", r"M\"{u}ller--Lyer's \'{e} \^{x}"),
        ("ℓ₂ m² ﬁ", r"\ensuremath{\ell}\textsubscript{2} m\textsuperscript{2} {fi}"),
        ("ąð", r"{\fontencoding{T1}\selectfont\k{a}}{\fontencoding{T1}\selectfont\dh}"),
        (r"$\beta$ top-k", r"\$\textbackslash{}beta\$ top-k"),
        ("a--b", "a-{}-{}b"),
    ],
)
def test_a_title_stays_text(text, latex):
    unknown = set()
    assert (escape_latex(text, unknown), unknown) == (latex, set())


@pytest.mark.parametrize(
    ("text", "characters"), [("中", "中"), ("ά", "ά"), ("ǖ", "ǖ"), ("β\u0302", "\u0302")]
)
def test_what_has_no_command_is_printed_by_its_code_point(text, characters):
    unknown = set()
    latex = escape_latex(text, unknown)
    assert unknown == set(characters)
    assert latex.isascii()
    assert f"U+{ord(characters):04X}]" in latex


@pytest.mark.parametrize(("title", "count"), [("β", 0), ("Привет", 1)])
def test_a_table_warns_of_what_pdflatex_cannot_print(title, count):
    row = ExperimentRow(title, "flip", 0, 0.5, 0.4, 0.6, "samples", 0, None, None, None, 1, "")
    warnings = []
    latex = as_latex([row], [f"5 % of {title}"], warnings)
    assert latex.isascii()
    assert "\n% 5 \\% of " in latex, "a note can be pasted into the caption"
    assert len(warnings) == count


@pytest.mark.slow  # Starts other programs.
@pytest.mark.skipif(not shutil.which("pdflatex"), reason="needs Debian's texlive-latex-base")
def test_pdflatex_compiles_a_table_with_any_character_in_its_titles(tmp_path):
    blocks = range(0x20, 0x400), range(0x1E00, 0x2300), range(0x4E00, 0x4E10)
    text = "".join(chr(code) for block in blocks for code in block if chr(code).isprintable())
    titles = ["Ours (β = 0.9)", *(text[start : start + 40] for start in range(0, len(text), 40))]
    row = ExperimentRow("", "[flip]", 0, 0.5, 0.4, 0.6, "samples", 0, None, None, None, 1, "")
    table = as_latex([row._replace(method=title) for title in titles], [], [])
    document = rf"\documentclass{{article}}\begin{{document}}{table}\end{{document}}"
    (tmp_path / "paper.tex").write_text(document, encoding="ascii")
    command = ["pdflatex", "-halt-on-error", "-draftmode", "paper.tex"]
    ran = subprocess.run(command, cwd=tmp_path, input="", capture_output=True, text=True)
    assert ran.returncode == 0, ran.stdout[-1000:]


@pytest.mark.slow  # Starts other programs.
@pytest.mark.skipif(not shutil.which("pdflatex"), reason="needs Debian's texlive-latex-base")
def test_a_table_fits_the_width_of_an_article(tmp_path):
    liars = ", ".join(["google/vit-base-patch16-224"] * 5)
    figures = 1.0, 0.99, 1.0, "samples", 1.0, 1.0, 0.0, 0.0001, 2, liars
    row = ExperimentRow("synchronous+weighted", "adaptive", 5, *figures)
    costs = {"messages": 27_900.0, "bytes": 99e6, "bytes_p99": 99_000_000, "delays": 100.0}
    row = row._replace(no_label=1.0, difference_low=-1.0, difference_high=-1.0, **costs)
    row = row._replace(messages_p99=27_900, delays_p99=100, unfinished=1.0)
    long = row._replace(method="the geometric median of calibrated scores " * 3, varies="seeds")
    table = as_latex([row, long], ["Run:\n  poqi certify -f 5 --verbose"], [])
    assert "\n%   poqi certify -f 5 --verbose\n" in table
    document = rf"\documentclass{{article}}\begin{{document}}\noindent{table}\end{{document}}"
    (tmp_path / "paper.tex").write_text(document, encoding="ascii")
    command = ["pdflatex", "-halt-on-error", "-draftmode", "paper.tex"]
    ran = subprocess.run(command, cwd=tmp_path, input="", capture_output=True, text=True)
    assert ran.returncode == 0, ran.stdout[-1000:]
    assert "Overfull" not in ran.stdout


@pytest.mark.parametrize(("length", "is_beside"), [(20, True), (21, False)])
def test_a_table_has_a_head_and_a_short_title_beside_its_figures(length, is_beside):
    title = "m" * length
    row = ExperimentRow(title, "flip", 0, 0.5, 0.4, 0.6, "samples", 0, None, None, None, 1, "")
    lines = as_latex([row], [], []).splitlines()
    start = lines.index(r"\begin{tabular}{@{}lrrrr@{}}")
    assert lines[start + 2] == r"method & accuracy & 95 \% interval & differ & certified \\"
    (figures,) = [line for line in lines if "50.00" in line]
    assert figures.startswith(title) == is_beside
