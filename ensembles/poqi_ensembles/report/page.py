"""The frame of a report: three questions, sections and notes, as a file or in a notebook."""

from importlib.resources import files
from shlex import join
from typing import NamedTuple

from poqi_common.errors import COMMAND
from poqi_common.file_kinds import MARK
from poqi_common.fitted_tables import fitted_table
from poqi_common.words import without_passwords
from poqi_core.version import __version__
from poqi_ensembles.report.charts import Bar
from poqi_ensembles.report.markup import Markup, plain, shortened, tag

_QUESTIONS = ("Are they unanimous?", "Who is suspicious?", "What if one lies?")
_SETTINGS = ("Protocol", "Liars", "Attack")

_NOTES, _LONGEST_NOTE = 12, 500
"""Maximum number of notes, and of characters in each."""

_LONGEST_COMMAND = 3000

_HEAD = (
    f'<meta charset="utf-8"><meta name="generator" content="{MARK}">'
    '<meta name="viewport" content="width=device-width, initial-scale=1">'
    '<meta http-equiv="Content-Security-Policy" '
    "content=\"default-src 'none'; img-src data:; style-src 'unsafe-inline'\">"
    '<link rel="icon" href="data:,">'
)


class ShortAnswer(NamedTuple):
    """Answer to one of the questions at the top of a report.

    Attributes:
        headline: a figure or a name, in large letters.
        question: the question, if it is not the usual one at this place.
    """

    headline: str
    sentence: str
    is_alarming: bool = False
    question: str = ""


class Accuracies(NamedTuple):
    """How often each model is right, or else agrees with the vote.

    Attributes:
        verdict: whether the best model beats the vote; "" if that is not known.
        against_majority: whether the vote differs from a plain majority vote; or "".
    """

    title: str
    caption: str
    bars: tuple[Bar, ...]
    verdict: str
    against_majority: str = ""


class RunReport(NamedTuple):
    """What a report says of a simulated run, before it turns to the models.

    Attributes:
        settings: the protocol, the liars and the attack.
    """

    settings: tuple[ShortAnswer, ShortAnswer, ShortAnswer]
    sections: tuple[Markup, ...]


class Report(NamedTuple):
    """Content of a report.

    Attributes:
        facts: a few words each on the data and the rules, shown below the title.
        agreement: how often the models are unanimous.
        suspicion: who is suspicious.
        lies: what happens if one lies.
        notes: warnings, and whatever limits the findings.
        accuracies: the figures of the first section, for the terminal.
        doubts: sentences that count the samples without a clear answer, for the terminal.
        caveats: warnings that are added to ``lies``.
        alert: a heading and paragraphs on what puts the whole result in doubt; empty if nothing.
        run: the beginning of the page if messages were simulated.
    """

    title: str
    facts: tuple[str, ...]
    agreement: ShortAnswer
    suspicion: ShortAnswer
    lies: ShortAnswer
    sections: tuple[Markup, ...]
    notes: tuple[str, ...] = ()
    accuracies: Accuracies | None = None
    doubts: tuple[str, ...] = ()
    caveats: tuple[str, ...] = ()
    alert: tuple[str, ...] = ()
    run: RunReport | None = None

    def _answers(self) -> tuple[ShortAnswer, ...]:
        lies = self.lies
        for caveat in self.caveats:
            lies = lies._replace(sentence=f"{lies.sentence} Warning: {caveat}.", is_alarming=True)
        return self.agreement, self.suspicion, lies

    def with_analysis(self, lies: ShortAnswer, *sections: Markup) -> Report:
        """Return the report with a closer analysis of lies, whose ``sections`` come first."""
        return self._replace(lies=lies, sections=(*sections, *self.sections))

    def text(self) -> str:
        """Return the three answers and the accuracies, for a terminal."""
        return "\n\n".join(filter(None, [self.format_answers(), self.format_accuracies()]))

    def format_answers(self) -> str:
        """Return the first part of :meth:`text`."""
        lines = [f"{self.title}: {', '.join(self.facts)}"]
        for question, answer in zip(_QUESTIONS, self._answers(), strict=True):
            headline, sentence = plain(answer.headline), plain(answer.sentence)
            said = sentence if sentence.startswith(headline) else f"{headline}. {sentence}"
            lines.append(f"{answer.question or question} {said}")
        lines += ["  ".join(map(plain, self.alert))] if self.alert else []
        lines += [" ".join(self.doubts)] if self.doubts else []
        return "\n".join(lines)

    def format_accuracies(self) -> str:
        """Return the second part of :meth:`text`; empty if there are no accuracies."""
        if self.accuracies is None:
            return ""
        title, caption, bars, *verdicts = self.accuracies
        rows = [[f"  {bar.name}", f"{bar.figure:>8}", _remarks(bar)] for bar in bars]
        return "\n".join([f"{title}. {caption}", fitted_table(rows), *filter(None, verdicts)])

    def fragment(self) -> str:
        """Return the report for a notebook: one element, with a style that applies only to it."""
        answers = self._answers()
        notes = [shortened(note, _LONGEST_NOTE) for note in self.notes[:_NOTES]]
        if len(self.notes) > _NOTES:
            notes.append(f"Further notes: {len(self.notes) - _NOTES:,}.")
        sheet = tag(
            "div.sheet",
            tag("header", tag("h1", self.title), tag("p.faint", " · ".join(self.facts))),
            *(_about_run(self.run) if self.run else []),
            *([_alert(*self.alert)] if self.alert else []),
            tag("div.answers", *map(_short_answer, _QUESTIONS, answers, strict=False)),
            tag("div.sections", *self.sections),
            tag("footer", *(tag("p", note) for note in notes), tag("p", *_maker())),
        )
        style = "".join(
            (files("poqi_ensembles.report") / name).read_text(encoding="utf-8")
            for name in (["page.css", "run.css"] if self.run else ["page.css"])
        )
        # Without the last two classes, a notebook would typeset what stands between dollar signs.
        whole = tag("div.poqi-report.tex2jax_ignore.mathjax_ignore", sheet)
        return f"<style>{style}</style>{whole}"

    def page(self) -> str:
        """Return the report as a whole HTML document."""
        return (
            f'<!DOCTYPE html>\n<html lang="en"><head>{_HEAD}{tag("title", self.title)}</head>\n'
            '<body style="margin: 0; display: grid; min-height: 100vh">'
            f"{self.fragment()}</body></html>\n"
        )


def _remarks(bar: Bar) -> str:
    return "  ".join(filter(None, [bar.coverage, "suspicious" if bar.role == "suspect" else ""]))


def _maker() -> list[str]:
    """Name this version of PoQI, and the command if one is running."""
    if not (words := COMMAND.get()):
        return [f"PoQI {__version__}"]
    command = shortened(join(["poqi", *map(without_passwords, words)]), _LONGEST_COMMAND)
    return [f"PoQI {__version__}, by the command ", tag("code", command)]


def section(title: str, caption: str, *content: Markup, is_half: bool = False) -> Markup:
    """Return a section of a report; two that are half as wide stand side by side."""
    element = "section.half" if is_half else "section"
    return tag(element, tag("h2", title), tag("p.faint", caption), *content)


def _about_run(run: RunReport) -> list[Markup]:
    caption = (
        "Their own answers, without simulated lies, beside the agreed answers of this run.  The "
        "guarantee and the most disputed samples count the votes that the nodes had."
    )
    return [
        tag("div.answers", *map(_short_answer, _SETTINGS, run.settings, strict=False)),
        *([tag("div.sections", *run.sections)] if run.sections else []),
        tag("div.part", tag("h2", "The models"), tag("p.faint", caption)),
    ]


def _alert(heading: str, *paragraphs: str) -> Markup:
    return tag("aside", tag("h2", heading), *(tag("p", text) for text in paragraphs))


def _short_answer(question: str, answer: ShortAnswer) -> Markup:
    return tag(
        "div.alarm" if answer.is_alarming else "div",
        tag("h2", answer.question or question),
        tag("p.headline", answer.headline),
        tag("p", answer.sentence),
    )
