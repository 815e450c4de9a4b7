"""Isolate inputs on which a model fails, so that the others still get labels.

If the model raises an exception, hangs or crashes, it is retried with fewer inputs at a time.
"""

from collections import deque
from collections.abc import Callable
from time import monotonic

from poqi_cluster.errors import ClusterError
from poqi_cluster.inputs import Inputs
from poqi_cluster.models.labels_from_answers import ModelAnswer
from poqi_cluster.models.model_server import UnansweredError
from poqi_cluster.models.numbers_as_labels import Labels as Labels
from poqi_cluster.models.process_with_timeout import FunctionProcess, ProcessEndedError
from poqi_core.messages.prediction import ABSTAINS

_PARTS, _SHARE = 32, 0.1
"""Settings for finding the inputs that make a model hang or crash.

The inputs are split into up to ``_PARTS`` parts.  The timeout for one part is ``_SHARE`` times the
timeout for all inputs.
"""

_MOST_CRASHES, _MOST_CRASHES_AT_FIRST = 8, 3
"""Numbers of hangs or crashes after which :func:`answer_despite_crashes` gives up.

The limit is ``_MOST_CRASHES_AT_FIRST`` until the model has answered once, then ``_MOST_CRASHES``.
"""

_MOST_FAILURES = 8
"""Threshold at which :func:`answer_in_parts` gives up, as the model seems to fail on everything.

The function gives up once this many inputs have each failed alone, unless some input has succeeded.
"""


def answer_in_parts(
    classify: Callable[[Inputs], ModelAnswer], inputs: Inputs, seconds: float
) -> ModelAnswer:
    """Return labels for ``inputs``, even if the model raises an exception for some of them.

    After an exception, the inputs are bisected and retried, for up to ``seconds``.  This function
    runs in the model's process.

    Raises:
        Exception: the model answered for none of the inputs, or the model server is unreachable or
            busy.  In both cases, the model's first exception is raised again.
    """
    ends, labels = monotonic() + seconds, [ABSTAINS] * len(inputs)
    parts, problems, first, failed, answered = [(0, len(inputs))], list[str](), None, 0, False
    while parts:
        begins, stops = parts.pop()
        try:
            found, problem = classify(inputs[begins:stops])
        except Exception as error:
            first = first or error
            failed += stops - begins == 1
            if isinstance(error, UnansweredError) or (failed >= _MOST_FAILURES and not answered):
                raise first from None
            if stops - begins > 1 and monotonic() < ends:
                middle = (begins + stops) // 2
                parts += [(middle, stops), (begins, middle)]
        else:
            labels[begins:stops], answered = found, True
            problems += [problem] if problem else []
    if first is not None and not answered:
        raise first
    if first is not None:
        problems.append(f"{type(first).__name__}: {first}")
    return ModelAnswer(tuple(labels), "; ".join(dict.fromkeys(problems)))


async def answer_despite_crashes(
    process: FunctionProcess[Inputs, ModelAnswer], inputs: Inputs, seconds: float
) -> ModelAnswer:
    """Return labels for ``inputs``, even if some make the model hang or crash.

    The model gets the inputs in small parts.  If a part makes it hang or crash, its process is
    restarted, and the part is split into smaller ones.  Inputs that remain unanswered get the label
    -1.  ``seconds`` is the time budget for all calls together, excluding restarts.

    Raises:
        ClusterError: the model answered for none of the inputs, or could not be loaded again;
            the message is about the last call.
    """
    labels, reasons, limit, answered, crashes = [ABSTAINS] * len(inputs), [""], seconds, False, 0
    parts = deque(_divided(0, len(inputs)))
    while (
        parts and seconds > 0 and crashes < (_MOST_CRASHES if answered else _MOST_CRASHES_AT_FIRST)
    ):
        begins, stops = parts.popleft()
        await process.be_ready()
        began = monotonic()
        try:
            found, problem = await process.call(inputs[begins:stops], _SHARE * limit)
        except ClusterError as error:
            problem = str(error)
            if isinstance(error, ProcessEndedError):
                crashes += 1
                parts += _divided(begins, stops)
        else:
            labels[begins:stops], answered = found, True
        seconds -= monotonic() - began
        reasons += [problem]
    if not answered:
        raise ClusterError(reasons[-1])
    return ModelAnswer(tuple(labels), "; ".join(filter(None, dict.fromkeys(reasons))))


def _divided(begins: int, stops: int) -> list[tuple[int, int]]:
    """Split ``range(begins, stops)`` into up to 32 ``(start, stop)`` parts.

    The list is empty for a single position, which cannot be split.
    """
    if stops - begins == 1:
        return []
    size = -(-(stops - begins) // _PARTS)
    return [(first, min(first + size, stops)) for first in range(begins, stops, size)]
