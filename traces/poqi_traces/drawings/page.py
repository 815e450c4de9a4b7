"""Web page of a run: the drawing's legend, buttons, and node states.

A page explains the protocol's terms, and loads nothing from the network.  Text from a trace file is
escaped, and only the page's own script can run.
"""

import re
from base64 import b64encode
from collections.abc import Iterable, Iterator, Sequence
from hashlib import sha256
from html import escape

from poqi_common.file_kinds import MARK
from poqi_common.public_calls import public_call
from poqi_core.history import Record
from poqi_core.runs.possible_events import ExecutedStep
from poqi_traces.counterfactuals.needed_faults import cause_of
from poqi_traces.drawings.diagram import HEAD, Drawing, SequenceDiagram, as_html, asset
from poqi_traces.drawings.slide import slide_of
from poqi_traces.itf.legacy_steps import recorded_steps
from poqi_traces.itf.unknown_rules import knows_rules
from poqi_traces.text.names import in_own_names
from poqi_traces.text.run import COMMAND, meaning, opening, run_settings
from poqi_traces.text.steps import Step, learned_in_view, summary
from poqi_traces.text.titles import headline
from poqi_traces.text.titles import title as title_of
from poqi_traces.text.words import meanings
from poqi_traces.trace import Trace

_HOW_TO_READ = """\
<details><summary>How to read the drawing</summary><p>Time goes down. A dot is a step at its node,
and the line to it is the message that arrives, from the step that sent it. A dashed line from a
diamond is sent by a faulty node, which can send at any time. At a large dot the node decides or
shows something else, and a hollow one has no effect. A cross marks the nodes that the violation is
about.</p><p>Click a step, or press the arrow keys, <kbd>Home</kbd> and
<kbd>End</kbd>, to see the state of every node after it.</p></details>"""

_MOVE = """\
<nav hidden><button type="button" id="back">← Back</button><b id="counter"></b>\
<button type="button" id="on">Next →</button></nav>"""


@public_call()
def html(trace: Trace, *, everything: bool = False) -> str:
    """Write ``trace`` as a self-contained HTML page.

    Only steps that the violation depends on are drawn, unless ``everything`` is True.  A warning is
    included if this version of PoQI does not reproduce the trace.
    """
    executed = recorded_steps(trace)
    trace = executed.trace
    drawn = Drawing(trace, executed.steps, everything=everything)
    promised = "" if trace.breach is None else f"Promised: {meaning(trace)}; but {headline(trace)}."
    faults = cause_of(executed)
    outcome, why, views = opening(trace, executed.steps, drawn.steps, faults)
    cause = [*filter(None, (outcome, why, promised, executed.caveat))]
    slide = ""
    if knows_rules(trace.run.config):
        slide = slide_of(trace, executed.steps, drawn.steps, faults, ()).in_a_page()
    above = [
        slide,
        *(f"<p>{as_html(sentence)}</p>" for sentence in cause),
        *_folded("What happens, in words", (f"<p>{as_html(view)}</p>" for view in views)),
        *_folded("What the words mean", _explained(" ".join([*cause, *views]))),
        *settings(trace),
    ]
    told_steps = [part for step in drawn.shown_steps for part in _in_words(step)]
    states = cards(trace, executed.steps)
    # The slide and the diagram have classes of the same names.
    style = re.sub(r"(^|, )(?=[.a-z])", r"\1.slide ", asset("slide.css"), flags=re.M)
    return stepping_page(drawn, title_of(trace), above, told_steps, states, "node", style=style)


def _folded(title: str, parts: Iterable[str]) -> list[str]:
    inner = list(parts)
    return [f"<details><summary>{title}</summary>", *inner, "</details>"] if inner else []


def stepping_page(
    drawn: SequenceDiagram,
    title: str,
    above: Iterable[str],
    in_words: Iterable[str],
    states: Iterable[str],
    kind: str,
    *,
    style: str = "",
) -> str:
    """Build a page on which readers can step through a drawing.

    Args:
        drawn: the drawing.
        title: the title, as plain text.
        above: HTML to put above the drawing.
        in_words: the text of each step as HTML, for small screens.
        states: the state of each process after each step, as HTML (:func:`state_cards`).
        kind: the word for a process, such as "node".
        style: CSS rules for what is above the drawing.
    """
    body = [
        f"<header><h1>{as_html(title)}</h1>",
        *above,
        f"{_HOW_TO_READ.replace('node', kind)}</header><main>",
        *diagram(drawn),
        f'<aside aria-labelledby="when">{_MOVE}',
        *in_words,
        f'<h2 id="when">Every {kind} in the end</h2>',
        *states,
        "</aside></main>",
    ]
    # Small screens show only the lanes, so the style sheet needs the width of the whole drawing.
    lanes = f".picture {{ --whole: {drawn.width / drawn.lanes:.4f}; }}\n"
    script = asset("page.js").replace("Every node", f"Every {kind}")
    return page(title, body, script=script, style=lanes + style)


def _in_words(step: Step) -> Iterator[str]:
    """Write the text of a step as HTML for small screens, where the drawing has no text."""
    clauses = [*step.changes, *(f"sends {sent}" for sent in step.sent)]
    yield from step_in_words(step.number, step.what, clauses)
    yield from _explained("; ".join([step.what, *clauses]))
    yield "</section>"


def step_in_words(number: int, what: str, clauses: Iterable[str]) -> Iterator[str]:
    """Yield an opening ``<section>`` tag and the text of a step.  The caller must close the tag."""
    yield f'<section class="told" data-step="{number}" hidden><p>{as_html(what)}</p>'
    yield f"<ul>{''.join(f'<li>{as_html(clause)}</li>' for clause in clauses)}</ul>"


def _explained(text: str) -> Iterator[str]:
    """Yield an HTML glossary of the protocol terms that occur in ``text``."""
    found = meanings(text)
    if found:
        yield '<dl class="meanings">'
        yield from (
            f"<dt>{word}</dt><dd>{as_html(explanation)}</dd>" for word, explanation in found.items()
        )
        yield "</dl>"


def settings(trace: Trace) -> Iterator[str]:
    """Yield the settings of the run as a collapsible HTML section."""
    yield "<details><summary>Settings</summary><dl>"
    for key, value in run_settings(trace).items():
        # Users copy the command, so its text stays as it is.
        yield f"<dt>{key}</dt><dd>{escape(value) if key == COMMAND else as_html(value)}</dd>"
    yield f"</dl><p>{as_html(trace.origin.scope)}</p>"
    yield from _explained(" ".join([*run_settings(trace), *run_settings(trace).values()]))
    yield "</details>"


def diagram(drawn: SequenceDiagram) -> Iterator[str]:
    """Write the drawing as HTML.  The names of the lanes stay visible while the rest scrolls."""
    yield '<section class="picture" aria-label="the run, step by step">'
    for style, top, height, markup in (
        ("heads", 0, HEAD, drawn.heads),
        ("steps", HEAD, drawn.height - HEAD, drawn.body),
    ):
        window = f"0 {top} {drawn.width} {height}"
        yield f'<svg class="{style}" viewBox="{window}" width="{drawn.width}">{markup}</svg>'
    yield "</section>"


def cards(trace: Trace, executed_steps: Sequence[ExecutedStep]) -> Iterator[str]:
    """Yield an HTML card for each state of each node.

    Initially, only the final state of each node is visible.
    """
    run = trace.run
    for node in range(run.config.nodes):
        name = in_own_names(f"node {node}", run, models=True)
        if node not in trace.snapshots[0].nodes:
            fault = run.fault.adjective
            yield f'<section class="card"><h3>{escape(name)}</h3><p>{fault}</p></section>'
            continue
        own = [
            (number, executed.after, executed.record)
            for number, executed in enumerate(executed_steps, 1)
            if executed.delivery.node == node
        ]
        states = []
        for number, state, record in [(0, trace.snapshots[0].nodes[node], Record()), *own]:
            clauses = *summary(run.config, state, record), *learned_in_view(run.config, state)
            states.append((number, [in_own_names(clause, run) for clause in clauses]))
        yield from state_cards(node, name, states)


def state_cards(lane: int, name: str, states: Sequence[tuple[int, Sequence[str]]]) -> Iterator[str]:
    """Yield an HTML card for each state of one process.

    Only the final state is visible until the reader selects a step in the drawing.

    ``states`` contains ``(step number, phrases)`` pairs, with step 0 for the initial state.  The
    phrases describe the state after the step, such as "in view 1".
    """
    before: Sequence[str] = ()
    for number, clauses in states:
        items = "".join(
            f"<li{'' if clause in before else ' class=new'}>{as_html(clause)}</li>"
            for clause in clauses
        )
        hidden = "" if number == states[-1][0] else " hidden"
        yield (
            f'<section class="card" data-node="{lane}" data-step="{number}"{hidden}>'
            f"<h3>{escape(name)}</h3><ul>{items}</ul></section>"
        )
        before = clauses


def page(title: str, body: Iterable[str], *, script: str = "", style: str = "") -> str:
    """Build an HTML document.

    ``title`` is plain text, ``body`` is HTML, and ``script`` is JavaScript.  ``style`` contains CSS
    rules to add to the common style sheet.

    The document's content security policy allows only ``script`` and that style sheet, identified
    by their hashes.  So no other script in the page can run, and the page loads nothing.
    """
    style = asset("drawing.css") + asset("page.css") + style
    policy = (
        "default-src 'none'; base-uri 'none'; form-action 'self'; "
        f"style-src '{_hash(style)}'; script-src '{_hash(script)}'"
    )
    return "\n".join(
        [
            f'<!doctype html>\n<!-- {MARK} -->\n<html lang="en">\n<head>',
            '<meta charset="utf-8">',
            f'<meta http-equiv="Content-Security-Policy" content="{policy}">',
            '<meta name="viewport" content="width=device-width, initial-scale=1">',
            f"<title>{escape(title)}</title>",
            f"<style>{style}</style>\n</head>\n<body>",
            *body,
            f"<script>{script}</script>\n</body>\n</html>\n",
        ]
    )


def _hash(text: str) -> str:
    """Return the hash of a script or style for the content security policy."""
    return f"sha256-{b64encode(sha256(text.encode()).digest()).decode()}"
