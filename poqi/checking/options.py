"""Options of ``check``, ``simulate`` and ``explore``, and warnings about what they ask for."""

import argparse
from collections.abc import Callable, Collection, Iterable, Iterator

from poqi.arguments.readings import select_readings
from poqi.options.common import add_readings_options
from poqi_checker.instance import QuestionError, parse_patterns
from poqi_checker.question import Question, properties_named
from poqi_common.errors import CommandError
from poqi_common.words import counted
from poqi_core.config import ConfigError
from poqi_core.properties import IN_TRACES, Property
from poqi_core.runs.faults_and_networks import FAULTS, NETWORKS, Partition, parse_partition

_SPELLINGS = {"faulty": "-f", "byzantine": "--faulty-nodes"}
"""Name of an argument -> its option, where that is spelled differently."""


class _NamedNetwork(argparse.Action):
    """Store ``--network``, and note in ``names_network`` that the user has chosen it."""

    def __call__(
        self,
        parser: argparse.ArgumentParser,
        namespace: argparse.Namespace,
        values: object,
        option_string: str | None = None,
    ) -> None:
        namespace.network = values
        namespace.names_network = True


def add_question_options(parser: argparse.ArgumentParser) -> None:
    """Declare the options that select the runs to search and the properties to check."""
    add_protocol_options(parser)
    parser.add_argument(
        "--property",
        action="append",
        metavar="NAME",
        help="properties to check, such as agreement,integrity (default: the usual)",
    )
    add_instance_options(parser, NETWORKS)
    parser.add_argument(
        "--labels",
        type=int,
        metavar="K",
        help=f"number of labels, without --predictions (default: {Question.labels})",
    )
    faults = parser.add_argument_group("faults")
    faults.add_argument(
        "--fault",
        choices=list(FAULTS),
        default=Question.fault.name,
        metavar="NAME",
        help=f"what faulty nodes do: {', '.join(FAULTS)} (default: {Question.fault.name})",
    )
    faults.add_argument(
        "--losses",
        type=int,
        default=0,
        metavar="K",
        help="how many messages get lost, in --network lossy",
    )
    faults.add_argument(
        "--partition",
        metavar="GROUPS",
        help="nodes cut off from others for some rounds: 0,1/2,3@rounds=2-4",
    )


def add_protocol_options(parser: argparse.ArgumentParser) -> None:
    """Declare the options for the number of nodes and of faults, and for the protocol's rules."""
    parser.add_argument("-n", "--nodes", type=int, metavar="N", help="number of nodes")
    parser.add_argument(
        "-f",
        "--faulty",
        type=int,
        metavar="F",
        help="number of faulty nodes that the protocol must tolerate",
    )
    add_readings_options(parser)


def add_instance_options(parser: argparse.ArgumentParser, networks: Collection[str]) -> None:
    """Declare the options for predictions, faulty nodes, the network, and limits."""
    parser.add_argument(
        "--predictions",
        metavar="PATTERN",
        help="label for each node, ? if it is faulty: '?AAB'; commas between samples",
    )
    parser.add_argument(
        "--faulty-nodes",
        "--byzantine",
        dest="byzantine",
        metavar="LIST",
        help="which nodes are faulty: such as 0,2, or none (default: all choices)",
    )
    parser.add_argument(
        "--network",
        action=_NamedNetwork,
        choices=list(networks),
        default=Question.network,
        metavar="NAME",
        help=f"how messages arrive: {', '.join(networks)} (default: {Question.network})",
    )
    parser.set_defaults(names_network=False)
    bounds = parser.add_argument_group("limits")
    for name, what in (
        ("samples", f"number of samples (default: {Question.samples})"),
        ("views", "maximum number of views per sample (default: until a conflict)"),
        ("ballots", "ballots per sample, with --profile hardened (default: F+1 or more)"),
        ("adversary-labels", "number of labels that faulty nodes send"),
        ("adversary-evidence", "sets of predictions that faulty nodes propose (default: all)"),
    ):
        bounds.add_argument(f"--{name}", type=int, metavar="K", help=what)


def question_of(arguments: argparse.Namespace) -> Question:
    """Convert the options of a command to a question for the checker.

    Raises:
        CommandError: options are invalid or contradict each other.
    """
    predictions: str | None = arguments.predictions
    samples: int | None = arguments.samples
    readings = select_readings(arguments.profile, arguments.reading)
    if arguments.ballots is not None and readings.agree_on != "evidence":
        advice = (
            "for this protocol, use --views" if readings.agree_on == "label" else "leave it out"
        )
        raise CommandError(f"--ballots applies only to --profile hardened; {advice}")
    if arguments.views is not None and readings.agree_on != "label":
        raise CommandError("--views applies only to the published protocol; leave it out")
    if arguments.labels is not None and predictions is not None:
        raise CommandError("--predictions already fixes the labels; leave out --labels")
    if arguments.network == "lossy" and not arguments.losses and arguments.partition is None:
        raise CommandError("say how many messages --network lossy may lose: --losses 1")
    try:
        patterns = None if predictions is None else parse_patterns(predictions)
        if samples is None:
            samples = Question.samples if patterns is None else len(patterns)
        return Question(
            nodes=arguments.nodes,
            faults=arguments.faulty,
            readings=readings,
            network=arguments.network,
            engine=arguments.engine,
            predictions=patterns,
            byzantine=_byzantine(arguments.byzantine),
            labels=Question.labels if arguments.labels is None else arguments.labels,
            samples=samples,
            views=arguments.views,
            ballots=arguments.ballots,
            adversary_labels=arguments.adversary_labels,
            adversary_evidence=arguments.adversary_evidence,
            properties=_properties(arguments.property or ()),
            drawn=arguments.drawn,
            fault=FAULTS[arguments.fault],
            losses=arguments.losses,
            partition=_partition(arguments.partition),
        )
    except (QuestionError, ConfigError) as error:
        raise CommandError(str(error)) from error


def _properties(asked: Iterable[str | Property]) -> tuple[Property, ...]:
    """Return the properties that were asked for by name, or, in Python, as objects.

    Raises:
        QuestionError: a name is unknown, or a user's property has the name of one of PoQI's.
    """
    built_in = {entry.name: entry for entry in IN_TRACES}
    chosen: list[Property] = []
    for one in asked:
        if isinstance(one, str):
            chosen += properties_named([one])
        elif built_in.get(one.name, one) == one:
            chosen.append(one)
        else:
            raise QuestionError(f"PoQI has a property called {one.name!r}; rename yours")
    return tuple(dict.fromkeys(chosen))


def _partition(text: str | None) -> Partition | None:
    """Parse ``--partition``, a temporary network partition such as ``0,1/2,3@rounds=2-4``."""
    if text is None:
        return None
    try:
        return parse_partition(text)
    except ValueError as error:
        raise CommandError(f"--partition: {error}") from None


def _byzantine(text: str | None) -> tuple[int, ...] | None:
    """Parse ``--faulty-nodes`` into the numbers of the faulty nodes; None if it was omitted."""
    if text is None:
        return None
    if text == "none":
        return ()
    try:
        return tuple(int(part) for part in text.split(","))
    except ValueError:
        raise CommandError(
            f"--faulty-nodes {text!r} is not a list of nodes; write numbers such as 0,2, or none"
        ) from None


def require_nodes(arguments: argparse.Namespace, command: str) -> None:
    """Check that ``--nodes`` and ``-f`` were given, as the PoQI protocol requires.

    Raises:
        CommandError: one of them is missing.
    """
    options = {"-n/--nodes": arguments.nodes, "-f/--faulty": arguments.faulty}
    missing = ", ".join(option for option, value in options.items() if value is None)
    if missing:
        raise CommandError(
            f"the following arguments are required: {missing}; see poqi {command} --help"
        )


def warnings_about(question: Question, *, named: bool) -> Iterator[str]:
    """Yield warnings that are printed before the search, one sentence each.

    ``named`` is true if the user chose the properties.
    """
    config, faulty = question.config, question.faulty_count
    if question.engine == "fast":
        yield (
            "--engine fast gives the same verdicts as the default, but is slower; it is meant "
            "for comparisons, and for --ray"
        )
    if config.quorum > question.nodes:
        yield (
            f"a quorum is {config.quorum} nodes, but there are only {question.nodes}: no node can "
            "decide"
        )
    elif faulty > question.faults:
        yield (
            f"{faulty} nodes are faulty, but the quorums tolerate only {question.faults}: the "
            "protocol promises nothing then"
        )
    least = (3 if config.has_ballots else 2) * question.faults + 1
    if config.uses_evidence and question.nodes < least:
        yield (
            f"{least} nodes are needed to tolerate {counted(question.faults, 'fault')}: the whole "
            "search may take very long; to look for violations, limit it with --max-seconds"
        )
    if not config.has_ballots:
        return
    checks_termination = any(entry.when_stuck for entry in question.properties)
    if question.adds_termination:
        return
    if question.network == "asynchronous" and (checks_termination or not named):
        result = "cannot hold" if checks_termination else "is left out"
        yield (
            f"termination {result}, as no protocol can promise it in an asynchronous network; to "
            "check it, add --network partially-synchronous"
        )
    elif not checks_termination and not named:
        if question.losses or question.partition:
            yield (
                "termination is left out; the network partially-synchronous checks it, but takes "
                "neither --losses nor --partition"
            )
        else:
            yield "termination is left out; to check it, use --network partially-synchronous"


def other_options(
    arguments: argparse.Namespace,
    configure: Callable[[argparse.ArgumentParser], None],
    known: Collection[str],
) -> Iterator[str]:
    """Yield the options that differ from their defaults, except those in ``known``."""
    alone = argparse.ArgumentParser()
    configure(alone)
    for option, usual in vars(alone.parse_args([])).items():
        if option not in (*known, "names_network") and getattr(arguments, option) != usual:
            yield _SPELLINGS.get(option, f"--{option.replace('_', '-')}")
