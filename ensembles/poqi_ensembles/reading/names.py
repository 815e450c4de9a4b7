"""Column names by which PoQI recognises a column's role, such as ``truth``.

To support another name, add it to a pattern here.

Names can mislead: in a language classifier's table, the column ``id`` may hold the scores for
Indonesian.  So columns of fractions always count as outputs, regardless of their names.
"""

import re
from collections.abc import Collection, Iterable
from enum import StrEnum
from functools import lru_cache
from string import ascii_lowercase


class ColumnRole(StrEnum):
    """Meaning of a column in a table of outputs, such as the true labels."""

    CLASS = "class"
    SAMPLE = "names of the samples"
    TRUTH = "true labels"
    LABEL = "labels"
    """Either true labels or a model's answers; a name such as ``label`` leaves this open."""
    PREDICTION = "prediction"
    UNUSED = "not used"


ALL_LABELS = (ColumnRole.LABEL, ColumnRole.PREDICTION, ColumnRole.TRUTH)
"""Roles of columns that contain labels."""


MODEL_LABELS = (ColumnRole.LABEL, ColumnRole.PREDICTION)
"""Roles of columns that can contain a model's answers."""


TRUE_ROLES = (ColumnRole.TRUTH, ColumnRole.LABEL)
"""Roles of the columns that can have true labels, the likelier one first."""


_UNNAMED = r"|unnamed 0|index level 0|index|level 0|row ?names"
"""Pattern for the names that programs such as pandas give to an unnamed index column."""

_MODELS = re.compile(
    r"(model|algorithm|learner|classifier|estimator|network|net|node|llm|judge|annotator|labell?er"
    r"|rater|reader|reviewer|expert|worker|wflow)s?( model)?( (id|name))?"
)
"""Pattern for names of columns that say which model each row is from."""

_SPLITS = "test|val"
"""Pattern for the parts of a data set on which models are evaluated."""

_ROLES = {
    ColumnRole.PREDICTION: r"pred.*|y (pred|hat)|top ?1|answer",
    ColumnRole.TRUTH: r"((y|ground) )?(true|truth)( labels?| class)?|gt|targets?|actual|expected"
    rf"|gold|(labels?|targets?|y) ({_SPLITS})|({_SPLITS}) (labels?|targets?|y)",
    ColumnRole.LABEL: r"(label|class|category)( (ids?|idx|index|name|number))?|labels|y",
    ColumnRole.SAMPLE: rf"{_UNNAMED}|(.* )?(u|gu)?(ids?|idx|samples?|images?|img"
    r"|(file|path|row|number|key|nr)(names?|s)?|name)",
}
"""Role -> pattern for the names of columns with that role.  The first match wins."""

COSTS = re.compile(r"\b(time|latency|duration|seconds|sec|ms|cost|price|usd|energy)\b")
"""Pattern for words in a column name that indicate an answer's cost in time, money or energy."""

MEASURES = re.compile(rf"{COSTS.pattern}|\b(loss|entropy|margin|confidence|uncertainty|max)\b")
"""Pattern for words in a column name that indicate a metric, such as loss, confidence or price,
rather than a class score."""

COMPUTED = re.compile(r"\b(majority|consensus|agreed|ensemble|combined|final)\b")
"""Pattern for words in a column name that indicate an aggregate of all models' answers."""

LEAST_IS_BEST = {"dist", "distance", "nll", "loss", "cost", "error", "rank", "perplexity"}
"""Words in a column name that indicate that lower values are better."""

KINDS_OF_NUMBERS = re.compile(
    r"(.* )?(logits?|prob(s|a|abilities)?|scores?|outputs?|softmax|embeddings?|features?|raw|cal.*)"
)
"""Pattern for array names that describe the content, such as ``logits``, rather than name a
model."""


_QUESTIONS = re.compile(
    r"(question|prompt|query|input|text|task|item|problem|sentence|document|title|url|case|example)"
    r"s?( (text|ids?|nr|number|name))?"
)
"""Pattern for names of columns that identify the samples, such as ``question``.  Applies only if
models answer with labels or texts."""

_TRUE_ANSWERS = re.compile(
    r"(correct|reference|solution|gold|true|right|expected)( (answer|label|option|response|class))?"
)
"""Pattern for names of columns with the true answers, such as ``correct answer``.  Applies only if
models answer with labels or texts."""

_ALL_ANSWERS = re.compile(
    r"(answer|label|vote|response|output|prediction|pred|choice|verdict|completion|class)s?"
)
"""Pattern for names of columns with the answers of all models, such as ``response``.  Applies only
to tables with one row per answer."""

_TRUE_OR_MODEL = re.compile("answer( key)?")
"""Pattern for names of columns that could contain either the true answers or a model's."""

_TRUE_OR_VOTER = re.compile(
    "y|label|class|category|answer|reference|solution|right|correct|target|gold"
)
"""Pattern for those names of true labels that are ordinary words, and can also name a model."""

_WORDS_FOR_TRUTH = frozenset({"true", "truth", "actual", "gold", "gt"})
"""Words that are worth a warning in the name of a voter, but too little to take its vote away."""

_TRUE_PHRASES = f"{_ROLES[ColumnRole.TRUTH]}|{_TRUE_ANSWERS.pattern}"
_APART, _RUN_TOGETHER = re.compile(_TRUE_PHRASES), re.compile(_TRUE_PHRASES.replace(" ", ""))
"""Patterns for the names of true labels with their blanks, and without, as in ``ytrue``."""

SCORES = re.compile(r"\b(p|prob(s|a|ability|abilities)?|logits?|sigmoid|softmax)\b")
"""Pattern for words in the name of a field which say that its numbers score a class."""

ANSWERS = re.compile(r"\b(answer|label|pred\w*|verdict|decision|vote|choice|judge?ment)s?\d*\b")
"""Pattern for words in the name of a field which say that it has answers."""

PLAIN_IDS = ("index", "idx", "id", "ids")
"""Names that do not say of what they are the ids."""

_OPTIONS = re.compile(r"(answer )?(options|choices|candidates)")
"""Pattern for names of columns with the possible answers to each question."""

_FOLDS = re.compile(r"((cv|k|(row|index|idx) (in|within)) ?)?fold( (id|idx|index|number|nr|no))?")
"""Pattern for names of columns with the fold of a cross-validation, or the row within it."""

_BOOKKEEPING = re.compile(
    rf"{_FOLDS.pattern}|reward|pay(ment)?|bonus|((sample|task|item) )?(weight|difficulty)"
)
"""Pattern for names of columns that describe a sample or a run, such as ``fold``."""

_OPINIONS = re.compile(r"\b(judge?\w*|verdict|grade|rating|score|eval\w*|valid|approved)\b")
"""Pattern for words in the name of a field which say that it has an opinion of an answer."""

_VARIANTS = re.compile(r"\b(no|without|before|tta|ema|swa|baseline|second|old|alt)\b")
"""Pattern for words which say that a field has other answers than the usual ones."""

_PREDICTED = re.compile(
    r"\b(\w*preds?|pred(ict(ed|ion)?)?(label|class)?s?|y ?hat|top ?1|argmax|guess)\d*\b"
)
"""Pattern for words which say that a field is a model's prediction, or is about one."""

_ABOUT_ANSWERS = re.compile(
    rf"{MEASURES.pattern}|{SCORES.pattern}|\b(conf|score|count|num|n|len(gth)?|tokens|date|at|by|on"
    r"|timestamp|status|error|wrong|rank|threshold|source|version|size|run)\b"
)
"""Pattern for words which say that a field only describes the answers."""

_WHAT_IS_PREDICTED = re.compile(
    r"(?<!per)(?<!num)(?<!\bn) pred(iction)?$|^predicted (?!(at|by|on)$)"
)
"""Pattern for names whose other words say what is predicted, as in ``status_prediction``."""

_STEPS = "batch|step|iter(ation)?|epoch|fold|split|(data)?loader|rank|shard"
"""Pattern for what the loop of a script counts."""

_CLASSES_OR_STEPS = re.compile(
    rf"(.* )?(true|truth|gt|gold|actual|target|pred[a-z]*|argmax|top ?\d|label|class|category"
    rf"|{_STEPS})( [a-z]+)? (ids?|idx|names?|number|nr)"
)
"""Pattern for names that end like ids, but are of classes or of a loop, such as ``batch_idx``."""

_SAMPLES = re.compile(
    r"(u|gu)?ids?|(.* )?(sample|image|img|file|path|patient|subject|question|prompt|query|text"
    r"|item|problem|sentence|doc(ument)?|url|case|example|video|clip)s?( ?(ids?|idx|names?|path"
    r"|number|nr|text))?"
)
"""Pattern for names which say that a column has samples, unlike ``breed_name`` or ``index``."""

_THE_ANSWERS = re.compile(r"pred\w*|y|hat|top1?|1|guess|model|label|class|ids?|idx|index|name")
"""Pattern for the words in a name such as ``y_pred_class``, which tell it from no other answers."""


_CACHED_NAMES = 1 << 14
"""Number of names whose words and role are kept; a guess asks for them dozens of times."""


@lru_cache(maxsize=_CACHED_NAMES)
def words_of(name: str) -> str:
    """Normalize a name to lower-case words: ``image id`` for ``ImageId`` and for ``image_id``."""
    return " ".join(re.findall(r"[^\W_]+", re.sub(r"(?<=[a-z])(?=[A-Z])", " ", name))).casefold()


def says(words: re.Pattern[str], names: Iterable[str]) -> bool:
    """Return whether one of some names has words that match, such as :data:`SCORES`."""
    return words.search(words_of(" ".join(names))) is not None


@lru_cache(maxsize=_CACHED_NAMES)
def role_by_name(name: str) -> ColumnRole | None:
    """Return the role that the name of a column or array suggests, or None."""
    if is_model(name):
        return None
    words = words_of(name)
    return next((role for role, names in _ROLES.items() if re.fullmatch(names, words)), None)


def names_samples(name: str) -> bool:
    """Return whether a column name, such as ``question``, suggests a column of sample names.

    Meant for tables in which models answer with labels or texts.
    """
    words = words_of(name)
    return role_by_name(name) is ColumnRole.SAMPLE or _QUESTIONS.fullmatch(words) is not None


def names_classes_or_steps(name: str) -> bool:
    """Return whether a name like ``true_name`` or ``batch_idx`` only ends as ids do."""
    words = words_of(name)
    return _CLASSES_OR_STEPS.fullmatch(words) is not None and not _SAMPLES.fullmatch(words)


def says_what_samples_are(name: str) -> bool:
    """Return whether a name is like ``image_id`` or ``id``, and not like ``index``."""
    return _SAMPLES.fullmatch(words_of(name)) is not None


def is_step(name: str) -> bool:
    """Return whether a name, such as ``batch_idx`` or ``epoch``, is that of a loop's counter."""
    counter = rf"(global )?({_STEPS})( (ids?|idx|index|i|number|nr|no|num))?|.* in batch"
    return re.fullmatch(counter, words_of(name)) is not None


def is_prediction(name: str) -> bool:
    """Return whether a name says that a model has made the column; ``answer`` can be true too."""
    return role_by_name(name) is ColumnRole.PREDICTION and words_of(name) != "answer"


def describes_answers(name: str) -> bool:
    """Return whether a name is like ``prediction_time``, and not like ``predicted_status``."""
    is_about = says(_ABOUT_ANSWERS, [name]) and not says(_WHAT_IS_PREDICTED, [name])
    return is_about or marks_right_answers(name)


def names_a_prediction(name: str) -> bool:
    """Return whether a name is like ``bert_pred``, and not like ``prediction_time``."""
    return says(_PREDICTED, [name]) and not describes_answers(name)


def names_answers(name: str) -> bool:
    """Return whether a name is like ``Answer.pet`` or ``label``, and not like ``answer_time``."""
    return says(ANSWERS, [name]) and not describes_answers(name)


def names_own_answers(name: str) -> bool:
    """Return whether a name is like ``pred`` or ``verdict``; ``label`` can also be true labels."""
    is_answer = names_answers(name) and not called_true([name])
    return (is_answer or names_a_prediction(name) or judges_answers(name)) and not is_variant(name)


def is_variant(name: str) -> bool:
    """Return whether a name, such as ``pred_no_tta``, suggests a prediction beside the main one."""
    return _VARIANTS.search(words_of(name)) is not None


def judges_answers(name: str) -> bool:
    """Return whether a name, such as ``grade``, suggests a judge's opinion of a prediction."""
    return _OPINIONS.search(words_of(name)) is not None or marks_right_answers(name)


def is_the_prediction(name: str, task: str = "") -> bool:
    """Return whether a name is like ``y_pred``, and not like ``pred_no_tta`` or ``baseline``.

    The name can mention the ``task``, as ``predicted_species`` does.
    """
    words = [word for word in words_of(name).split() if word not in words_of(task).split()]
    return bool(words) and (has_answers(name) or all(map(_THE_ANSWERS.fullmatch, words)))


def is_usual_name(cell: str, given: Collection[str | None] = ()) -> bool:
    """Return whether a cell is rather a column's name than a title, such as ``Dataset name``.

    The names that the user has ``given`` count too.
    """
    is_key = names_samples(cell) and " " not in cell.lstrip("# ")
    is_usual = (is_key or role_by_name(cell) in ALL_LABELS) and not cell.endswith(":")
    return bool(cell) and (cell in given or is_usual)


def has_options(name: str) -> bool:
    """Return whether a column name, such as ``choices``, suggests a list of possible answers."""
    return _OPTIONS.fullmatch(words_of(name)) is not None


def is_fold(name: str) -> bool:
    """Return whether a column name, such as ``kfold``, suggests folds or the rows within them."""
    return _FOLDS.fullmatch(words_of(name)) is not None


def is_bookkeeping(name: str) -> bool:
    """Return whether a column name, such as ``fold`` or ``weight``, suggests that it is no model.

    Meant for tables with one column per model.
    """
    return _BOOKKEEPING.fullmatch(words_of(name)) is not None


def has_answers(name: str) -> bool:
    """Return whether a column name, such as ``verdict``, suggests the models' answers.

    Meant for tables with one row per answer.
    """
    return _ALL_ANSWERS.fullmatch(words_of(name)) is not None


def called_true(names: Collection[str]) -> list[str]:
    """Return the columns that seem to contain the true answers, judging by their names.

    Clear names, such as ``solution``, are preferred.  Ambiguous names, such as ``answer``, are the
    fallback.
    """
    for role, words in zip(TRUE_ROLES, (_TRUE_ANSWERS, _TRUE_OR_MODEL), strict=True):
        true = [
            name for name in names if role_by_name(name) is role or words.fullmatch(words_of(name))
        ]
        if true:
            return true
    return []


def has_word_for_truth(name: str) -> bool:
    """Return whether a name, such as ``actual_label``, has a word that true labels often have."""
    return any(
        word in _WORDS_FOR_TRUTH or (_RUN_TOGETHER.fullmatch(word) and not _APART.fullmatch(word))
        for word in re.split(r"[ \d]+", words_of(name))
    )


def mentions_labels(name: str) -> bool:
    """Return whether a name is like ``train_labels``, and not like ``predicted_labels``."""
    words = words_of(name)
    roles = {role_by_name(word.rstrip("0123456789")) for word in (words, *words.split())}
    is_answer = ColumnRole.PREDICTION in roles or COMPUTED.search(words)
    return not is_answer and not roles.isdisjoint(TRUE_ROLES)


def splits_in(name: str) -> list[str]:
    """Return the words of a name, such as ``y_val``, that say which part of a data set it has."""
    return re.findall(rf"\b(?:{_SPLITS})\b", words_of(name))


def true_columns(names: Collection[str]) -> list[str]:
    """Return the columns that are :func:`called_true`, unless no other is left for a model."""
    true = called_true(names)
    return true if len(true) < len(names) else []


def without_letter_y(voters: Collection[str]) -> list[str]:
    """Drop ``y`` from the names of voters if it is only a letter, as between ``x`` and ``z``."""
    letters = sorted(map(words_of, voters))
    is_run = len(letters) > 1 and f" {' '.join(letters)} " in f" {' '.join(ascii_lowercase)} "
    is_letter = (is_run and all(letters)) or {"x", "z"} <= {*letters}
    return [name for name in voters if not (is_letter and words_of(name) == "y")]


def can_name_a_voter(name: str) -> bool:
    """Return whether a name that is :func:`called_true`, such as ``reference``, leaves a doubt."""
    return _TRUE_OR_VOTER.fullmatch(words_of(name)) is not None


def are_called_voters(names: Collection[str]) -> bool:
    """Return whether all names say that they have answers, as ``pred_svm`` and ``rater2`` do."""
    words = [words_of(re.sub(r"\d", " ", name)) for name in names]
    return all(
        ANSWERS.search(own) or SCORES.search(own) or any(map(is_model, own.split()))
        for own in words
    )


def marks_right_answers(name: str) -> bool:
    """Return whether a column name, such as ``is_correct``, suggests a right-or-wrong flag."""
    return re.search(r"\b(correct(ness)?|right|acc(uracy)?)\b", words_of(name)) is not None


def is_name(name: str) -> bool:
    """Return whether a column's header is "name" or "full name", or marks an unnamed index.

    Such a column may contain the names of samples or models.
    """
    return re.fullmatch(f"{_UNNAMED}|(full )?name", words_of(name)) is not None


def is_model(name: str) -> bool:
    """Return whether a column name, such as ``model_id``, suggests a column of model names."""
    return _MODELS.fullmatch(words_of(name)) is not None
