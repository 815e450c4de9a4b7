"""The documentation is true: commands work, output is as shown, files and links exist."""

import json
import re
import runpy
import shlex
import subprocess
import sys
from collections.abc import Callable, Iterator
from dataclasses import fields
from pathlib import Path

import numpy as np
import pytest

import poqi_traces
from poqi import Agreement
from poqi.commands import COMMANDS, module_of
from poqi.main import main
from poqi_checker.poqi_protocol.results.verdicts import CheckMethod, PropertyResult
from poqi_checker.verdict import Verdict
from poqi_traces.text.run import mechanism, short_summary
from tests.screens import assert_answer_is_on_screen
from tests.soaking import scaled

ROOT = Path(__file__).parent.parent
README = (ROOT / "README.md").read_text(encoding="utf-8")
GUIDES = "checking", "counterexamples"
CRASH = "traces/examples/crash-conflict.itf.json"


def list_sessions(page: str) -> list[tuple[str, str]]:
    """Return the shell commands of a page whose output it shows, each with that output."""
    text = (ROOT / page).read_text(encoding="utf-8")
    return re.findall(
        r"^```sh\n((?:(?!```).*\n)*)```\n\n```text\n((?:(?!```).*\n)*)```$", text, re.M
    )


def without_times(text: str) -> str:
    return re.sub(r"[0-9.]+ s\b", "N s", text)


def is_shown(printed: str, shown: str) -> bool:
    """Return whether ``shown`` is what was printed; a line ``...`` stands for any lines."""
    parts = re.split(r"^\.\.\.$", without_times(shown).strip(), flags=re.M)
    pattern = ".*".join(map(re.escape, parts))
    return re.fullmatch(pattern, without_times(printed).strip(), re.S) is not None


@pytest.fixture
def answer(monkeypatch, capsys) -> Callable[[list[str]], tuple[int, str]]:
    """Return a function that runs a command in a small terminal, for its status and output."""
    monkeypatch.setenv("COLUMNS", "80")

    def run(command: list[str]) -> tuple[int, str]:
        status, printed = main(command), capsys.readouterr()
        assert not printed.err, printed.err
        assert_answer_is_on_screen(" ".join(command), printed.out)
        return status, printed.out

    return run


@pytest.fixture
def run_as_shown(tmp_path: Path, monkeypatch, answer) -> Callable[..., list[int]]:
    """Return a function that runs a page's session with certain words, for its statuses."""
    monkeypatch.chdir(tmp_path)

    def run(words: str, page: str = "README.md") -> list[int]:
        ((commands, shown),) = [one for one in list_sessions(page) if words in one[0]]
        answers = [answer(shlex.split(line)[1:]) for line in commands.splitlines()]
        printed = "".join(text for _, text in answers)
        assert is_shown(printed, shown), f"{commands}{printed}"
        return [status for status, _ in answers]

    return run


def assert_is_drawn_as(picture: str) -> None:
    assert Path("slide.svg").read_bytes() == (ROOT / "docs" / picture).read_bytes(), (
        f"draw it again: poqi show --svg docs/{picture} out.itf.json"
    )


def test_the_readme_is_short() -> None:
    assert len(README.encode()) <= 9_000


def test_the_readme_shows_the_output_of_these_commands() -> None:
    """The tests below compare each of these outputs."""
    commands = [commands.split()[1] for commands, _ in list_sessions("README.md")]
    assert commands == ["check", "trace", "check", "evaluate"]


def readme_commands(*words: str) -> list[list[str]]:
    """Return the arguments of the README's commands that have all these words."""
    return [command for command in commands_on("README.md") if {*words} <= {*command}]


def test_the_tests_below_run_every_command_of_the_readme() -> None:
    words = {"out.itf.json", "name_sample=yes", "synchronous", "--engine", CRASH}
    words |= {"evaluate", "experiment"}
    assert [command for command in readme_commands() if not words & {*command}] == []
    assert len(readme_commands("evaluate")) == 2


def saved_by(check: list[str], folder: Path) -> poqi_traces.Trace:
    """Return the counterexample that a check with these arguments saves."""
    file = folder / "saved.itf.json"
    assert main([*check, "--trace", str(file)]) == 1
    return poqi_traces.read(file)


@pytest.fixture(scope="module")
def pictured_run(tmp_path_factory):
    """Return the run of the lagging-node flaw that the README's check saves."""
    return saved_by(*readme_commands("check", "--trace"), tmp_path_factory.mktemp("readme")).run


@pytest.mark.slow  # Proves the repaired protocol.
def test_the_first_command_of_the_readme_shows_the_finding_and_tells_the_pictured_run(
    answer, pictured_run, tmp_path: Path
) -> None:
    (command,) = re.findall(r"&& poqi (.*)\n```", README.split("\n## ")[0])
    status, printed = answer(command.split())
    assert status == 0
    assert printed.splitlines()[3].split() == ["published", "repaired"]
    assert len(printed.splitlines()) < 23
    suggested = shlex.split(printed.splitlines()[-1])[1:]
    assert saved_by(suggested, tmp_path).run == pictured_run
    printed = " ".join(printed.split())
    assert "--profile paper synchronous" in printed
    assert "agreement violated holds" in printed
    assert "total order violated holds" in printed
    assert [words for words in tell(pictured_run) if words not in printed] == []


def tell(run) -> list[str]:
    """Return the length of a run against agreement, its damage, and its cause."""
    trace = poqi_traces.record(run, "agreement")
    assert mechanism(trace)
    return [f" {trace.steps} steps", short_summary(trace)[1:-1], mechanism(trace)]


@pytest.mark.slow  # Proves the repaired protocol.
def test_the_json_of_the_first_command_has_the_pictured_run(
    pictured_run, tmp_path: Path, capsys
) -> None:
    capsys.readouterr()
    assert main(["compare", "--paper", "--json"]) == 0
    found = json.loads(capsys.readouterr().out)["published"]["results"]["agreement"]
    told = f"{found['reason']} {found['cause']}"
    assert [words for words in tell(pictured_run) if words not in told] == []
    assert saved_by(shlex.split(found["command"])[1:], tmp_path).run == pictured_run


@pytest.mark.slow
@pytest.mark.parametrize("command", [[], ["check"]])
def test_the_example_of_the_help_saves_the_pictured_run(
    command: list[str], pictured_run, tmp_path: Path
) -> None:
    printed = subprocess.check_output([sys.executable, "-m", "poqi", *command, "--help"], text=True)
    (example,) = re.findall(r"^  poqi (check .*) --trace \S+$", printed, re.M)
    assert saved_by(example.split(), tmp_path).run == pictured_run


def test_the_readme_finds_the_flaw_and_tries_a_fix(run_as_shown, answer) -> None:
    assert run_as_shown("--trace out.itf.json") == [1]
    _, show, draw, replay, _ = readme_commands("out.itf.json")
    statuses, printed = zip(*map(answer, (show, draw, replay)), strict=True)
    assert statuses == (0, 0, 0)
    assert "](docs/counterexample.svg)" in README
    assert_is_drawn_as("counterexample.svg")
    assert "Messages carry no sample number" in " ".join(printed[0].split())
    assert run_as_shown("replay out.itf.json --reading") == [1]


@pytest.mark.slow
@pytest.mark.parametrize("page", [f"docs/guide/{name}.md" for name in GUIDES])
def test_a_guide_follows_the_run_of_the_readme(page: str, pictured_run, tmp_path: Path) -> None:
    """A check of another profile or reading shows another flaw."""
    text = (ROOT / page).read_text(encoding="utf-8")
    assert re.findall(r"\]\((\S+\.svg)\)", text) == ["../counterexample.svg"]
    checks = [
        (command, shown)
        for command, shown in list_sessions(page)
        if re.match(r"poqi check (?!.*--(profile|reading))", command)
        and re.search(r"^agreement +(is )?violated", shown, re.M)
    ]
    assert checks
    for command, shown in checks:
        trace = saved_by(shlex.split(command)[1:], tmp_path)
        assert trace.run == pictured_run, command
        assert f" {trace.steps} steps" in shown, command  # An unsaved run may be left longer.


@pytest.mark.slow
def test_the_readme_shows_that_one_crash_is_enough(answer, monkeypatch) -> None:
    monkeypatch.chdir(ROOT)
    status, printed = answer(*readme_commands(CRASH))
    assert status == 0
    assert printed.startswith("agreement is violated")
    assert "Node 0 crashed" in printed


@pytest.mark.slow
def test_the_fix_of_the_readme_fails_by_the_conflict_rule(answer) -> None:
    status, printed = answer(*readme_commands("check", "name_sample=yes"))
    assert status == 1
    cause = " ".join(printed.split()).partition(" property ")[0]
    assert "it proposed two different labels" in cause
    assert "conflict sample" in cause


@pytest.mark.slow  # Proves the repaired protocol.
def test_the_repair_of_the_readme_holds(run_as_shown) -> None:
    assert run_as_shown("--profile synchronous") == [0]


@pytest.mark.slow
def test_the_readme_lets_the_plain_search_break_agreement(answer) -> None:
    status, printed = answer(*readme_commands("--engine"))
    assert status == 1
    assert "agreement violated plain search" in " ".join(printed.split())


@pytest.mark.slow  # Simulates 10,000 samples.
def test_the_readme_shows_an_evaluation(run_as_shown) -> None:
    assert run_as_shown("poqi evaluate\n") == [0]


@pytest.mark.slow
def test_the_python_of_the_readme_prints_what_its_comment_says(capsys) -> None:
    (program,) = re.findall(r"^```python\n(.*?)^```$", README, re.M | re.S)
    exec(program, {})
    assert capsys.readouterr().out == program.rpartition("# ")[2]


@pytest.mark.slow
def test_the_experiment_of_the_readme_fits_a_screen(answer) -> None:
    (command,) = readme_commands("experiment")
    status, printed = answer([*command, "--workers", "1"])
    assert status == 0
    assert "colluding, 2 liars" in printed


@pytest.mark.slow
@pytest.mark.parametrize(
    "command",
    [
        "robustness --samples 50",
        "compare --paper --verbose",
        "compare -n 4 -f 1 --reading quorum=majority",
        "certify -f 1 --samples 20 --data-set fashion_mnist --profile hardened --verbose",
        "evaluate --samples 60 --faulty-nodes 6 --attack equivocating",
        "evaluate --samples 60 --profile hardened --verbose",
        "experiment --samples 5 --methods majority median trimmed_mean --workers 1",
    ],
)
def test_other_commands_end_with_their_answer_too(command: str, monkeypatch, capsys) -> None:
    monkeypatch.setenv("COLUMNS", "80")
    assert main(command.split()) in (0, 1)
    assert_answer_is_on_screen(command, capsys.readouterr().out)


NETS = """
from torch import nn

class Net(nn.Sequential):
    def __init__(self):
        super().__init__(nn.Flatten(), nn.Linear(3 * 8 * 8, 2))
"""


@pytest.mark.torch
def test_the_readme_evaluates_checkpoints(tmp_path: Path, monkeypatch) -> None:
    """Each network tells dark from light images only if their pixels are centred."""
    import torch
    from PIL import Image

    monkeypatch.chdir(tmp_path)
    Path("nets.py").write_text(NETS)
    for label, grey in ("dark", 20), ("light", 200):
        Path("images", label).mkdir(parents=True)
        for number in range(10):
            Image.new("RGB", (8, 8), (grey + number,) * 3).save(f"images/{label}/{number}.png")
    for scale, name in enumerate("abcd", 1):
        weight = torch.tensor([[-0.01], [0.01]]).repeat(1, 3 * 8 * 8) * scale
        torch.save({"1.weight": weight, "1.bias": torch.zeros(2)}, f"{name}.pt")
    (command,) = readme_commands("--model")
    printed = subprocess.check_output([sys.executable, "-m", "poqi", *command], text=True)
    assert "PoQI, paper" in printed
    assert re.search(r"every honest node( +100.00){6}", printed), printed


@pytest.mark.slow  # Attacks two protocols on real outputs.
def test_the_guide_shows_a_witness_under_both_protocols(run_as_shown) -> None:
    assert run_as_shown("poqi certify -f 2 --witness", "docs/guide/certifying.md") == [1, 0, 0]
    assert_is_drawn_as("witness.svg")


@pytest.mark.slow  # Runs experiments.
def test_the_page_of_tables_has_what_the_command_prints(tmp_path: Path, capsys) -> None:
    """Our own figures need all samples, so only a soak compares them."""
    few = scaled(ci="--samples 10 --seeds 1 --workers 1", soak="").split()
    assert main(["paper", "tables", *few, "--output", str(tmp_path)]) == 0
    tables = capsys.readouterr().out.partition("\n- ")[0]
    page = (ROOT / "docs" / "results" / "tables.md").read_text(encoding="utf-8")
    published = [line.split() for line in tables.splitlines() if "| published" in line]
    assert published
    assert [row for row in published if row not in map(str.split, page.splitlines())] == []
    assert few or tables in page


@pytest.mark.slow  # Runs experiments.
def test_the_page_of_tables_has_the_figures_of_every_attack(tmp_path: Path, capsys) -> None:
    """Our own figures need all samples, so only a soak compares them; CI compares the rest."""
    few = scaled(ci="--samples 2 --seeds 1 --workers 1", soak="").split()
    assert main(["paper", "tables", "--all", *few, "--output", str(tmp_path)]) == 0
    page = (ROOT / "docs" / "results" / "tables.md").read_text(encoding="utf-8")
    with_figures = runpy.run_path(str(ROOT / "docs" / "attack_tables.py"))["with_figures"]
    written = with_figures(page, capsys.readouterr().out)
    if few:  # The columns of the last table depend on its figures.
        last = "**Cifar-10: samples in %"
        page, written = (re.sub(r"\d+\.\d+", "", text.split(last)[0]) for text in (page, written))
    assert written == page, "regenerate them: python docs/attack_tables.py"


@pytest.mark.slow  # Runs experiments.
def test_the_tables_for_svhn_have_the_papers_liars_and_the_figures_of_the_claim(
    tmp_path: Path, monkeypatch, capsys
) -> None:
    """The real outputs may not be shipped, so made-up ones check all but our own figures."""
    pages = {
        name: (ROOT / "docs" / "results" / f"{name}.md").read_text(encoding="utf-8")
        for name in ("tables", "experiments", "claims")
    }
    monkeypatch.chdir(tmp_path)
    Path("svhn").mkdir()
    random, labels = np.random.default_rng(0), np.arange(20) % 10
    np.savetxt("svhn/labels.txt", labels, fmt="%d")
    for name in re.findall(r"^take \w+ (\w+)$", pages["experiments"], re.M):
        scores = np.exp(random.normal(size=(20, 10)) + 4 * np.eye(10)[labels])
        np.save(f"svhn/{name}.npy", scores / scores.sum(axis=1, keepdims=True))
    command = "paper tables --outputs svhn --data-set svhn"
    assert main([*command.split(), "--seeds", "1", "--workers", "1"]) == 0

    def layout(tables: str) -> list[list[str]]:
        rows = [row for row in tables.splitlines() if row.startswith(("| ", "**"))]
        return [(re.sub(r"\d+\.\d+", "x", row) if "here" in row else row).split() for row in rows]

    shown = pages["tables"].split("## SVHN")[1].split("\n## ")[0]
    assert layout(shown) == layout(capsys.readouterr().out)
    ours = dict(re.findall(r"^\| (PoQI|Majority Voting) +\| here +\| ([\d.]+) \|$", shown, re.M))
    (claim,) = (row for row in pages["claims"].splitlines() if command in row)
    assert re.findall(r"\d+\.\d+", claim) == [ours["PoQI"], ours["Majority Voting"]]


PAGES = sorted(
    path.relative_to(ROOT).as_posix()
    for pattern in (
        "*.md",
        "docs/**/*.md",
        "extensions/**/*.md",
        "spec/*.md",
        "traces/examples/*.md",
    )
    for path in ROOT.glob(pattern)
)


@pytest.mark.parametrize("page", PAGES)
def test_the_files_that_a_page_names_exist(page: str) -> None:
    text = (ROOT / page).read_text(encoding="utf-8")
    named = re.findall(
        r"`((?:poqi(?:_core|_common)?|checker|extensions|traces|runner|spec|tests)/[\w/.]+)`", text
    )
    assert [name for name in named if not (ROOT / name).exists()] == []


@pytest.mark.slow  # Parses all source files.
def test_files_and_names_of_the_code_on_pages_exist() -> None:
    """The files, functions and fields that the pages mention exist in the code.

    A page may omit the leading folders of a path, and the module of a function or field.
    """
    paths = [path for path in ROOT.rglob("*") if path.suffix in (".py", ".tla", ".txt")]
    paths.append(ROOT / ".ci" / "run")
    files = {path.relative_to(ROOT).as_posix(): path for path in paths if ".venv" not in path.parts}
    source = "\n".join(path.read_text(encoding="utf-8") for path in files.values())
    words = set(re.findall(r"\w+", source))
    for page in (
        "../ARCHITECTURE",
        "../CONTRIBUTING",
        "../extensions/README",
        "reference/glossary",
        "contributing/adding",
        "contributing/rules",
        "contributing/shipping",
        "reference/edits",
    ):
        text = (ROOT / "docs" / f"{page}.md").read_text(encoding="utf-8")
        for name in re.findall(r"`([\w./]+)`", text):
            if name.endswith((".py", ".tla", ".txt")):
                assert any(f"/{file}".endswith(f"/{name}") for file in files), (page, name)
            elif "/" not in name and not name.startswith("."):
                assert set(name.split(".")) <= words, (page, name)
    for name in {*re.findall(r"`([\w./]+\.py)`", README)} - {"nets.py"}:  # That is the user's.
        assert any(f"/{file}".endswith(f"/{name}") for file in files), name


def commands_on(page: str) -> Iterator[list[str]]:
    """Yield the arguments of every ``poqi`` command in a block of shell commands."""
    text = (ROOT / page).read_text(encoding="utf-8")
    for block in re.findall(r"^```sh\n(.*?)^```$", text, re.M | re.S):
        for line in block.replace("\\\n", " ").splitlines():
            for command in line.split(" | "):
                if command.startswith("poqi "):
                    yield shlex.split(command, comments=True)[1:]


@pytest.mark.slow_after_first
@pytest.mark.parametrize("page", PAGES)
def test_the_commands_on_a_page_are_understood(page: str, monkeypatch: pytest.MonkeyPatch) -> None:
    for name in COMMANDS:
        module = module_of(name)
        monkeypatch.setattr(module, "run", lambda _: 0)
    for arguments in commands_on(page):
        assert main(arguments) == 0, arguments


@pytest.mark.slow
def test_the_pages_that_the_code_names_exist() -> None:
    folders = (
        "poqi",
        "poqi_core",
        "poqi_common",
        "checker",
        "extensions",
        "traces",
        "runner",
        "ensembles",
        "tests",
        "benchmarks",
    )
    sources = [path for folder in folders for path in (ROOT / folder).rglob("*.py")]
    named = {
        name
        for path in sources
        for name in re.findall(
            r"(?:extensions/)?docs/[\w/-]+\.md", path.read_text(encoding="utf-8")
        )
    }
    assert len(named) > 5
    assert [name for name in sorted(named) if not (ROOT / name).exists()] == []


def test_one_page_has_a_row_for_each_method_that_a_verdict_can_name() -> None:
    page = (ROOT / "docs" / "design" / "reductions.md").read_text(encoding="utf-8")
    section = page.partition("\n## The methods\n")[2].partition("\n## ")[0]
    first_cells = " ".join(re.findall(r"^\| (.*?) \|", section, re.M))
    methods = {*CheckMethod} - {CheckMethod.ONE_NODE}  # Only stored results name that one.
    names = (PropertyResult("", Verdict.HOLDS, method=one).method_in_words for one in methods)
    # The row of a verdict spells this one out, as the table does.
    spelled = (name.replace("proof and", "proof (z3, Dolev and Strong) and") for name in names)
    assert [name for name in spelled if f"`{name}`" not in first_cells] == []
    tests = re.findall(
        r"`(?:tests/)?((?:\w+/)+(?:test_\w+\.py)?)`", page.partition("## What is")[0]
    )
    folders = ROOT / "tests", ROOT / "tests" / "checker"
    assert tests
    assert [name for name in tests if not any((one / name).exists() for one in folders)] == []


@pytest.mark.slow  # Starts other programs.
def test_the_site_builds_without_a_broken_link_or_a_lost_page(tmp_path: Path) -> None:
    command = [sys.executable, "-m", "mkdocs", "build", "--site-dir", str(tmp_path)]
    ran = subprocess.run(command, cwd=ROOT, capture_output=True, text=True)
    assert ran.returncode == 0, ran.stderr
    assert "quorum" in (tmp_path / "search" / "search_index.json").read_text(encoding="utf-8")


REFERENCES = runpy.run_path(str(ROOT / "docs" / "reference.py"))["PAGES"]


@pytest.mark.slow
@pytest.mark.parametrize("page", REFERENCES)
def test_the_references_are_those_of_the_code(page: str) -> None:
    written = (ROOT / page).read_text(encoding="utf-8")
    assert written == REFERENCES[page](), "regenerate them: python docs/reference.py"


def test_the_reference_has_every_field_of_an_agreement() -> None:
    page = (ROOT / "docs" / "reference" / "python.md").read_text(encoding="utf-8")
    section = page.partition("### poqi.Agreement\n")[2].partition("\n### ")[0]
    assert [one.name for one in fields(Agreement) if f"`{one.name}`" not in section] == []
