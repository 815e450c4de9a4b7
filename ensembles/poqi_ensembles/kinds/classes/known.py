"""Read the true answers that the user gives to the vote, and match them to samples and classes."""

from collections.abc import Hashable, Mapping, Sequence
from pathlib import Path

import numpy as np

from poqi_ensembles.formats.coded import text_of
from poqi_ensembles.formats.registry import table_in, with_fitting_rows
from poqi_ensembles.formats.table import TableOptions
from poqi_ensembles.kinds.texts.statements import read_text
from poqi_ensembles.reading.spelling import same_samples
from poqi_runner.errors import DataError, setting
from poqi_runner.votes import NodeAnswers, SparseVotes
from poqi_runner.voting.known import KnownLabels
from poqi_runner.voting.tally import part_of

type KnownAnswers = Mapping[str, Hashable] | Mapping[int, Hashable] | Mapping[Hashable, Hashable]
"""Name or position of a sample -> its true answer."""


def known_labels(
    known: KnownAnswers, answers: NodeAnswers, *, are_texts: bool = False
) -> KnownLabels:
    """Match known answers to the samples and classes of a vote.

    ``are_texts`` is True if the classes were read from texts, and so vary in their spelling.

    Raises:
        DataError: a sample does not exist or has two answers, or most answers fit no class.
    """
    option = setting("known")
    if len(answers.votes.shape) > 2:
        raise DataError(f"{option} needs one class for each sample, not tags or masks")
    if not hasattr(known, "items") or not len(known):  # A series of pandas has items, too.
        raise DataError(f"{option} takes at least one sample with its answer, as {{'q7': 'cat'}}")
    by_position = _by_position(known, answers)
    samples = sorted(by_position)
    texts = [by_position[sample] for sample in samples]
    if are_texts:
        texts = [_as_spelled_for(sample, by_position[sample], answers) for sample in samples]
    classes = answers.classes
    numbers = _class_numbers({*texts}, classes) if classes else _numbers({*texts}, answers)
    if answers.keeps_numbers:
        by_number = {str(number): number for number in range(len(classes))}
        numbers = by_number if by_number.keys() >= {*texts} else numbers
    strange = [text for text in texts if text not in numbers]
    _check_strange(strange, len(texts), classes)
    new = [*dict.fromkeys(strange)]
    numbers |= {text: number for number, text in enumerate(new, len(classes))}
    spelled = {text_of(answer): answer for _, answer in known.items()}
    labels = np.array([numbers[text] for text in texts])
    return KnownLabels(np.array(samples), labels, (*classes, *map(spelled.__getitem__, new)))


def _by_position(known: KnownAnswers, answers: NodeAnswers) -> dict[int, str]:
    """Return the position of each known sample -> its answer as text.

    Raises:
        DataError: a sample does not exist, or has no answer or two.
    """
    keys, texts = ([*map(text_of, cells)] for cells in zip(*known.items(), strict=True))
    by_position: dict[int, str] = {}
    for key, position, text in zip(keys, _positions(keys, answers), texts, strict=True):
        if not text or by_position.setdefault(position, text) != text:
            problem = "two different answers" if text else "no answer"
            raise DataError(f"{setting('known')} has {problem} for the sample {key}; give one")
    return by_position


def _check_strange(strange: Sequence[str], known: int, classes: Sequence[Hashable]) -> None:
    """Refuse answers that no model gives, if they are too many to be just hard samples.

    Raises:
        DataError: they are most of the ``known`` answers, or the classes are numbers.
    """
    if 2 * len(strange) > known or (strange and not classes):
        usual = f"such as {', '.join(map(str, classes[:5]))}" if classes else "numbers from 0"
        raise DataError(
            f"{setting('known')} has the answer {strange[0]!r}, which no model gives; spell the "
            f"known answers like those of the models, {usual}"
        )


def _as_spelled_for(sample: int, text: str, answers: NodeAnswers) -> str:
    """Return a known answer as the models spell it for this sample, if one of them gives it."""
    votes = part_of(answers.votes, np.array([sample]))
    labels = votes.label if isinstance(votes, SparseVotes) else votes
    given = [answers.classes[label] for label in np.unique(labels[labels >= 0])]
    number = _class_numbers({text}, given).get(text)
    return text if number is None else text_of(given[number])


def read_known(path: Path, answers: NodeAnswers) -> dict[str, str]:
    """Read known answers from a table of two columns: the sample, and its answer.

    Raises:
        DataError: the file has another form, or two answers for a sample.
    """
    table = table_in(path, TableOptions(), set())
    if len(table.columns) != 2 or any(len(column.shape) != 1 for column in table.columns):
        raise DataError(f"{path} must have two columns: the sample, and its true answer")
    first, names = table.columns[0].name, _names(answers)
    if table.has_names and (same_samples([first], names) or _is_position(first, len(names))):
        table = with_fitting_rows(table._replace(doubtful=True), TableOptions(), {table.rows + 1})
    known: dict[str, str] = {}
    for sample, answer in zip(*(column.texts.decoded() for column in table.columns), strict=True):
        if known.setdefault(sample, answer) != answer:
            raise DataError(f"{path} has two different answers for the sample {sample}; give one")
    return known


def _names(answers: NodeAnswers) -> list[str]:
    return [*map(text_of, answers.samples or range(answers.votes.shape[1]))]


def _positions(keys: Sequence[str], answers: NodeAnswers) -> list[int]:
    names = _names(answers)
    positions = {name: position for position, name in enumerate(names)}
    unmatched = sorted({*keys} - positions.keys())
    spelled = same_samples(unmatched, names) if unmatched else {}
    if spelled is not None:
        return [positions[spelled.get(key, key)] for key in keys]
    # If some numbers are names, the others are more likely mistakes than positions.
    has_numbers_as_names = any(key.isdecimal() and key in positions for key in keys)
    if not has_numbers_as_names and all(_is_position(key, len(names)) for key in unmatched):
        return [positions[key] if key in positions else int(key) for key in keys]
    called = f"called {', '.join(names[:3])} and so on" if answers.samples else "counted from 0"
    raise DataError(
        f"{setting('known')} has the sample {unmatched[0]!r}, which is not among the "
        f"{len(names):,} of the vote; these are {called}"
    )


def _is_position(key: str, samples: int) -> bool:
    return key.isdecimal() and len(key) < 20 and int(key) < samples


def _numbers(texts: set[str], answers: NodeAnswers) -> dict[str, int]:
    """Return the number of each text that is a class number."""
    numbers = {text: int(text) for text in texts if text.isdecimal() and len(text) < 10}
    votes = answers.votes.label if isinstance(answers.votes, SparseVotes) else answers.votes
    return numbers if min(numbers.values(), default=0) <= votes.max(initial=0) else {}


def _class_numbers(texts: set[str], classes: Sequence[Hashable]) -> dict[str, int]:
    """Return the class of each text that is spelled like one, or states the same as only one."""

    def meaning(text: str) -> str:
        statement = read_text(text)
        return text if statement is None else statement.key

    numbers: dict[str, int] = {}
    for spelling in (str, str.casefold, meaning):
        if left := texts - numbers.keys():
            alike: dict[str, list[int]] = {}
            for number, name in enumerate(classes):
                alike.setdefault(spelling(text_of(name)), []).append(number)
            fitting = {text: alike.get(spelling(text), []) for text in left}
            numbers |= {text: only[0] for text, only in fitting.items() if len(only) == 1}
    return numbers
