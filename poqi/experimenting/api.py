"""Function :func:`poqi.experiment`."""

from collections.abc import Callable, Iterable, Mapping
from pathlib import Path
from typing import Unpack

from numpy.typing import ArrayLike

from poqi.arguments.calls import call_from_python, warn_at_call
from poqi.evaluating.given_truth import Truth
from poqi.evaluating.source import AnswerOptions, build_source, list_names
from poqi.experimenting.preparation import conduct_experiment
from poqi.experimenting.request import (
    DEFAULT_ATTACKS,
    DEFAULT_METHODS,
    ExperimentRequest,
    list_choices,
    list_items,
    list_sizes,
)
from poqi.experimenting.worst_liars import spell_given_source
from poqi_common.public_calls import public_call
from poqi_ensembles.experiments.inside import RuleInside
from poqi_ensembles.experiments.result import Experiment
from poqi_ensembles.kinds.classes.numbering import GivenClasses
from poqi_ensembles.load import Networks
from poqi_ensembles.reading.schema import GivenSchema
from poqi_runner.simulation.attacks import Attack
from poqi_runner.voting.weights import Floats

type GivenMethod = str | Callable[[Floats], ArrayLike] | RuleInside
type GivenAttack = str | type[Attack] | Callable[[Floats, list[int]], ArrayLike]
type GivenLiars = int | str | Iterable[int | str | Iterable[int | str]]


@public_call()
def experiment(
    answers: Networks | None = None,
    truth: Truth = None,
    *,
    methods: GivenMethod | Iterable[GivenMethod] | Mapping[str, GivenMethod] = DEFAULT_METHODS,
    attacks: GivenAttack | Iterable[GivenAttack] | Mapping[str, GivenAttack] = DEFAULT_ATTACKS,
    liars: GivenLiars | None = None,
    faults: int | None = None,
    seeds: int = 1,
    vary: str | Iterable[str] = (),
    sizes: int | Iterable[int] | None = None,
    store: str | Path | None = None,
    workers: int | None = None,
    simulate: bool = False,
    costs: bool = False,
    unchanged: str | Path | None = None,
    kind: str | None = None,
    classes: GivenClasses = (),
    schema: GivenSchema | None = None,
    **options: Unpack[AnswerOptions],
) -> Experiment:
    """Run every method under every attack and number of liars, and compare their accuracy.

    The command ``poqi experiment`` does the same.  Finished runs are kept, so that a second call
    goes on after Ctrl-C; runs of your own functions and classes are always made again.

    Args:
        answers: the answers of each model, as for :func:`poqi.certify`; None for the bundled ones.
        truth: the true labels, as for :func:`poqi.certify`.
        methods: profiles such as ``hardened`` or ``paper,quorum=majority``; the baselines
            ``majority``, ``mean``, ``weighted_average``, ``median``, ``trimmed_mean`` and
            ``geometric_median``; rules of votes from :func:`poqi.inside`; or functions from scores
            of shape (models, samples, classes) to a class number for each sample.  Each call is
            made on a copy of the function.  All are tested against the first.  A dict gives titles.
            By default ``hardened``, ``majority``, ``weighted_average`` and ``median``.
        attacks: ``random``, ``colluding``, ``equivocating``, ``experts`` or ``adaptive``;
            subclasses of :class:`poqi.Attack`; or functions from the scores and the list of the
            liars' numbers to what they send, of shape (liars, samples, classes).  Each run calls a
            copy of the function, whose random generators go on drawing new numbers.  By default
            ``random`` and ``adaptive``.
        liars: the choices of liars.  A number means the last models, and a list names them, by name
            or number from 0: ``[0, 1, ["vgg11", "vgg16"]]``.  By default 0 to ``faults``.
        faults: f, the number of liars that the protocols tolerate and the trimmed mean drops; by
            default (N-1)/3, rounded down.
        seeds: the number of runs of ``random``, ``equivocating`` and your attacks.  With several,
            each interval and test is over seeds and samples.
        vary: what each seed draws besides, so that all attacks are repeated: ``order``, that of the
            samples, in which your functions then get them; ``liars``, which models lie; or both.
        sizes: numbers of nodes, such as ``[4, 7]``.  The experiment is made for each, with the
            first so many models, and with the default ``faults`` and ``liars`` of that size.
        store: the folder for finished runs; by default in PoQI's cache folder.
        workers: the number of processes; by default one for each core.
        simulate: as for :func:`poqi.evaluate`, in each run of a protocol.
        costs: True to give each row the messages, bytes and message delays of a sample.  The
            protocols then run as with ``simulate``.
        unchanged: the rules on which a method such as ``unchanged:paper`` runs, to be compared with
            your edit: a commit, or a copy of the folder ``poqi_core``; by default the last commit.
        kind: ``votes``, ``probabilities``, ``logits``, or None to infer it.
        classes: the names of the classes; empty if the answers contain them.
        schema: where things are in tables, as for :func:`poqi.agree`.
        **options: the command's other options about the answers, such as ``samples=100``,
            ``exclude=["vgg*"]`` or ``data_set="fashion_mnist"``.

    Raises:
        ValueError: an argument is invalid; or a function raises an exception, changes its input,
            or returns a wrong shape or label.

    Example:
        >>> import poqi
        >>> votes = {"ann": "abab", "bob": "abab", "eve": "abbb", "joe": "abaa"}
        >>> answers = {name: [*said] for name, said in votes.items()}
        >>> found = poqi.experiment(answers, [*"abab"], methods="median", attacks="adaptive")
        >>> [(row.liars, row.accuracy) for row in found.rows]
        [(0, 1.0), (1, 1.0)]
    """
    with call_from_python():
        request = ExperimentRequest(
            source=build_source(
                answers, truth, kind=kind, classes=classes, schema=schema, options=options
            ),
            methods=DEFAULT_METHODS if methods is None else list_items(methods),
            attacks=DEFAULT_ATTACKS if attacks is None else list_items(attacks),
            liars=None if liars is None else list_choices(liars),
            faults=faults,
            seeds=1 if seeds is None else seeds,
            vary=list_names(vary) or (),
            sizes=None if sizes is None else list_sizes(sizes),
            store=None if store is None else Path(store),
            workers=workers,
            simulate=bool(simulate),
            costs=bool(costs),
            unchanged=None if unchanged is None else str(unchanged),
        )
        source_options = spell_given_source(request.source)
        _, result = conduct_experiment(request, request.load_design(), warn_at_call, source_options)
    return result
