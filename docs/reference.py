"""Write the references of Python, of the commands, and of what the searches take as given.

python docs/reference.py
"""

import ast
import inspect
import re
from collections import defaultdict
from collections.abc import Callable, Iterator
from functools import cache, partial
from importlib import import_module
from itertools import pairwise
from pathlib import Path
from textwrap import wrap

from poqi.commands import COMMANDS, module_of
from poqi.help import Parser, _Formatter
from poqi_checker.poqi_protocol.assumptions.givens import Given

ROOT = Path(__file__).parent.parent

_NOTE = "<!-- Written by docs/reference.py; change the source, not this page. -->"

_FROZEN = "> This [extension](../README.md) is frozen."

_OF_EXTENSIONS = re.compile(
    r"poqi\.(client\..*|KeyValueStore|Process|Protocol|Queue|Rebuilt|Register|Signed|linearizable"
    r"|timer)|poqi_cluster\..*|poqi_checker\.(model|system)\..*|poqi_traces\.(.*[Oo]wn.*|Told.*)"
)
"""Pattern for the public names that only custom protocols or the cluster need."""

_FIRST = "check", "simulate", "evaluate", "agree", "ask", "certify", "experiment", "read", "step"
"""Names with which the section of their module begins; the others follow as they are listed."""

_ONLY_CREATED = "Budget", "Question"
"""Classes that users create and pass on.  Their methods serve the checker."""

_ONLY_NAMED = {
    "AgreedBoxes": "report",
    "AgreedMasks": "arrays report",
    "AgreedNumbers": "results",
    "Certification": "report",
    "EverShown": "only start observe broken",
    "OwnTrace": "property_name",
    "ToldRun": "liars_as_text in_vain",
    "Model": "explore check_further search run_setups told",
    "Protocol": "without_sometimes for_run follow run_setups",
    "System": "tell_recorded values state_key event_key tell_departure liars_in remarks handler "
    "handlers shown_at_first further_events listener",
}
"""Class -> the methods that connect it to the rest of PoQI, which users need not call or write."""

_SHOWN_IN_GUIDES = (
    "Protocol",
    "RobustVotingClassifier",
    "agree",
    "ask",
    "certify",
    "check",
    "experiment",
    "linearizable",
)
"""Names whose examples are left out, since a guide has one like it."""

_FirstWith = dict[ast.FunctionDef | str, str]
"""A method, or the line about an argument -> the name under which it is described."""

_SECTION = re.compile(
    r"^(Args|Arguments|Attributes|Returns|Yields|Raises|Examples?):\n((?:(?:    .*)?\n)*)", re.M
)
"""Pattern for a section of a docstring: its title, and its indented lines."""

_OPTIONS_IN_USAGE = re.compile(r"(?:\s+\[-(?:[^][]|\[[^]]*\])*\]){3,}\s*?(?= \S|$)")
"""Pattern for three or more optional arguments in a row; the list below the usage has them."""


_FURTHER_EXAMPLES = re.compile(r"^([Ee]xamples:\n(?:  .*\n){2})(?:  .*\n)+", re.M)
"""Pattern for the examples of a command if there are more than two; the guides have such ones."""


def commands(of_cluster: bool) -> str:
    """Return the page that has the help of the cluster's commands, or of all others."""
    parts = [
        _NOTE,
        "# Cluster commands" if of_cluster else "# Commands",
        _FROZEN
        if of_cluster
        else "[Compatibility](compatibility.md#commands) has the exit statuses. `--help` can have "
        "more examples. `poqi cluster` has [its own page](../../extensions/docs/commands.md).",
    ]
    first_with: dict[str, str] = {}
    for name in COMMANDS:
        if name.startswith("cluster") != of_cluster:
            continue
        module = module_of(name)
        parser = Parser(f"poqi {name}", module.__doc__ or "", 100)
        parser.formatter_class = lambda prog: _Formatter(prog, 2, 30, 100)
        module.configure(parser)
        shown = _without_repeats(parser.format_whole_help(), name, first_with)
        if name != "cluster approve":  # Its text explains each example.
            shown = _FURTHER_EXAMPLES.sub(r"\1", shown)
        parts += [f"## poqi {name}", f"```text\n{shown}\n```"]
    return "\n\n".join(parts) + "\n"


def _without_repeats(help_text: str, command: str, first_with: dict[str, str]) -> str:
    """Only name the options that an earlier command explains in the same words."""
    head, title, rest = help_text.rstrip("\n").partition("\noptions:\n")
    if not title:
        return head
    usage, gap, purpose = head.partition("\n\n")
    paragraphs = (_once(paragraph, command, first_with) for paragraph in purpose.split(gap))
    head = gap.join([_OPTIONS_IN_USAGE.sub(" [options]", usage), *paragraphs])
    groups = []
    for group in f"options:\n{rest}".split("\n\n"):
        heading, *options = re.split(r"\n(?=  -)", group)
        first = first_with.setdefault(" ".join(group.split()), command)
        if first != command and heading != "options:":
            groups.append(f"{heading} as for poqi {first}")
            continue
        lines, repeated = [heading], defaultdict[str, list[str]](list)
        for option in options:
            first = first_with.setdefault(" ".join(option.split()), command)
            if first == command or "--json" in option:
                lines.append(option)
            else:
                repeated[first].append(option.split()[0].rstrip(","))
        for first, names in repeated.items():
            text = f"as for poqi {first}: {' '.join(names)}"
            lines += wrap(
                text, 100, initial_indent="  ", subsequent_indent="    ", break_on_hyphens=False
            )
        groups.append("\n".join(lines))
    return head + "\n" + "\n\n".join(groups)


def _once(paragraph: str, command: str, first_with: dict[str, str]) -> str:
    """Cut a long paragraph to its first sentence if an earlier command has it."""
    first = first_with.setdefault(paragraph, command)
    sentence, _, rest = paragraph.partition(".  ")
    if first == command or "\n" not in rest:
        return paragraph
    return f"{sentence}: see poqi {first}."


def python(of_extensions: bool) -> str:
    """Return the page that describes the extensions' public names, or all others."""
    listed = (ROOT / "docs/reference/compatibility.md").read_text(encoding="utf-8")
    table = listed.split("\n## Python\n")[1].split("\n## ")[0]
    parts = [
        _NOTE,
        "# Python of the extensions" if of_extensions else "# Python",
        _FROZEN
        if of_extensions
        else "Programs can [rely on these names](compatibility.md#python). The guides have "
        "examples. The extensions have [their own page](../../extensions/docs/python.md).",
    ]
    first_with: _FirstWith = {}
    for module, cell in re.findall(r"^\| `(.+?)` \| (.*) \|$", table, re.M):
        names = [
            name
            for name in re.findall(r"`(\w+)`", cell)
            if bool(_OF_EXTENSIONS.fullmatch(f"{module}.{name}")) == of_extensions
        ]
        if names:
            parts.append(f"## {module}")
        for name in dict.fromkeys([*(name for name in _FIRST if name in names), *names]):
            value = getattr(import_module(module), name)
            if inspect.isclass(value) or inspect.isfunction(value):
                parts.append(f"### {module}.{name}")
                parts += _described(value.__module__, value.__name__, first_with)
    return "\n\n".join(parts) + "\n"


@cache
def _definitions(module: str) -> dict[str, ast.ClassDef | ast.FunctionDef]:
    """Return a module's classes and functions; of overloads, the implementation."""
    tree = ast.parse(inspect.getsource(import_module(module)))
    return {
        node.name: node for node in tree.body if isinstance(node, ast.ClassDef | ast.FunctionDef)
    }


def _described(module: str, name: str, first_with: _FirstWith) -> Iterator[str]:
    """Yield the paragraphs about a function, or about a class and its public members.

    A method that several classes inherit is described once; ``first_with`` says where.
    """
    node = _definitions(module)[name]
    if isinstance(node, ast.FunctionDef):
        yield from (f"`{_signature(name, node)}`", _arguments_once(node, first_with))
        return
    yield _markdown(node)
    if name in _ONLY_CREATED:
        return
    kind = getattr(import_module(module), name)
    bases = [base for base in kind.__bases__ if base.__module__.startswith("poqi")]
    inherited = [_definitions(base.__module__)[base.__name__] for base in bases]
    if "Attributes:" not in _markdown(node):
        yield from filter(None, map(_fields, (node, *inherited)))
    members = dict[str, ast.FunctionDef]()
    for member in (member for owner in (node, *inherited) for member in owner.body):
        if isinstance(member, ast.FunctionDef) and (
            member in node.body or member.name not in members
        ):
            members[member.name] = member
    only_named = _ONLY_NAMED.get(name, "").split()
    for called in only_named:
        del members[called]
    for called, member in members.items():
        if (called == "__init__" or called[0] != "_") and ast.get_docstring(member):
            is_property = any("property" in ast.unparse(mark) for mark in member.decorator_list)
            title = name if called == "__init__" else f"{name}.{called}"
            shown = title if is_property else _signature(title, member)
            if (first := first_with.setdefault(member, title)) == title:
                yield f"**`{shown}`**: {_markdown(member)}"
            else:
                yield f"**`{title}`**: As `{first}`."
    if only_named:
        yield f"For PoQI's own use: {', '.join(f'`{called}`' for called in only_named)}."


def _arguments_once(function: ast.FunctionDef, first_with: _FirstWith) -> str:
    """Describe a function; only name the arguments that an earlier one explains alike."""
    lines, repeated = _markdown(function).split("\n"), defaultdict[str, list[str]](list)
    arguments = [line for line in lines if line.startswith("- `")]
    for line in arguments:
        if (first := first_with.setdefault(line, function.name)) != function.name:
            repeated[first].append(line)
    for first, same in repeated.items():
        names = ", ".join(line[2:].partition(":")[0] for line in same)
        lines[lines.index(same[0])] = f"- {names}: as for `{first}`."
        lines = [line for line in lines if line not in same]
    return "\n".join(lines)


def _fields(node: ast.ClassDef | ast.FunctionDef) -> str:
    """List the fields that a class describes under ``Attributes``, or in their own docstrings."""
    if listed := re.search(r"^Attributes:\n\n(?:- .*\n?)+", _markdown(node), re.M):
        return listed[0].strip()
    lines = []
    for field, below in pairwise(node.body):
        match field, below:
            case ast.AnnAssign(ast.Name(name)), ast.Expr(ast.Constant(str(text))) if name[0] != "_":
                lines.append(f"- `{name}`: {' '.join(_without_roles(text).split())}")
    return "\n".join(["Attributes:\n", *lines]) if lines else ""


def _without_roles(text: str) -> str:
    return re.sub(r":\w+:`[~.]?(.+?)`", r"`\1`", text).replace("``", "`")


def _signature(name: str, function: ast.FunctionDef) -> str:
    """Return how a function is called: its parameters and defaults, without types."""
    for parameter in ast.walk(function.args):
        if isinstance(parameter, ast.arg):
            parameter.annotation = None
    return f"{name}({re.sub(r'^(self|cls)(, (/, )?|$)', '', ast.unparse(function.args))})"


def _markdown(node: ast.ClassDef | ast.FunctionDef) -> str:
    """Convert a docstring, which has Google's sections and reStructuredText's roles."""
    text = _without_roles(ast.get_docstring(node) or "")
    left_out = ("Example", "Examples") if node.name in _SHOWN_IN_GUIDES else ()
    text = _SECTION.sub(
        lambda found: "" if found[1] in left_out else _section(found[1], found[2]), text + "\n"
    )
    text = re.sub(
        r"(?:^>>> .*\n(?:.+\n)*)", lambda found: f"```pycon\n{found[0]}```\n", text, flags=re.M
    )
    return re.sub(r"\n{3,}", "\n\n", text).replace("::\n", ":\n").strip()


def _section(title: str, lines: str) -> str:
    body = re.sub(r"^    ", "", lines, flags=re.M)
    if title in ("Args", "Arguments", "Attributes", "Raises"):
        body = re.sub(r"\n(?! +- ) +", " ", body.replace("\n\n ", "\n "))
        body = re.sub(r"^(\S+): ", r"- `\1`: ", body, flags=re.M)
    if title == "Raises":
        return re.sub(r"^- ", "Raises ", body, flags=re.M)
    # The signature above a list, and the prompt in an example, say what they are.
    return f"\n{body}" if title.startswith(("Arg", "Example")) else f"{title}:\n\n{body}"


_GIVENS = """\
# What the searches take as given

These are the premises of [the methods](reductions.md#the-methods), one by one, in the words of
`--verbose`. An edit can make one false. A *watched* statement is checked in every step that the
search takes. A *tested* one is tried on [random events](reductions.md#only-tested).

| taken as given | by which searches | how that is checked | if it is false |
| --- | --- | --- | --- |"""


def givens() -> str:
    """Return the page with the table of what the searches take as given."""
    cells = ((one.statement, one.searches, one.check, one.otherwise) for one in Given)
    title, text = _GIVENS.split("\n", 1)
    return "\n".join([title, "", _NOTE, text, *(f"| {' | '.join(row)} |" for row in cells), ""])


PAGES: dict[str, Callable[[], str]] = {
    "docs/design/givens.md": givens,
    "docs/reference/commands.md": partial(commands, of_cluster=False),
    "docs/reference/python.md": partial(python, of_extensions=False),
    "extensions/docs/commands.md": partial(commands, of_cluster=True),
    "extensions/docs/python.md": partial(python, of_extensions=True),
}
"""Path of a page -> the function that returns its text."""

if __name__ == "__main__":
    for page, text_of in PAGES.items():
        (ROOT / page).write_text(text_of(), encoding="utf-8")
