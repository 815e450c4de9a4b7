"""A change of the members of ``hardened``: from a request, or from the trace of its run."""

import re
from contextlib import suppress
from dataclasses import dataclass

from poqi.arguments.nodes import list_members, list_nodes
from poqi.arguments.values import check_integer, check_optional_integer
from poqi.checking.loading import Own
from poqi.checking.requests import CheckRequest
from poqi.checking.spelling import spell_nodes
from poqi_checker.instance import QuestionError
from poqi_common.errors import CommandError
from poqi_core.config import ConfigError
from poqi_core.runs.possible_events import DepartureError
from poqi_custom.membership import (
    MembersChange,
    member_changes,
    model_of_change,
)
from poqi_traces import OwnTrace
from poqi_traces.commands import with_todays_options

CHANGE_OF_MEMBERS = "poqi check --members"
"""How a trace of a membership change begins the name of its protocol; the options follow."""

_STORED_OPTION = re.compile(r"(?<!\S)(?:(--[a-z-]+)[ =]|-([nf])[ =]?)([^\s-]\S*|-\d\S*)")
"""An option with its value, as a trace stores it: ``--nodes 4``, ``--nodes=4`` or ``-n 4``."""

_MOST_NODES = 16
"""The most nodes that a trace may name; a search is out of reach long before."""


@dataclass(frozen=True)
class MembershipChange:
    """The nodes before a change and after it; the fields are those of a request."""

    nodes: int
    faults: int
    members: tuple[int | None, ...]
    faulty_nodes: tuple[int, ...] | None
    stolen: tuple[int, ...] | None
    ballots: int | None

    @property
    def name(self) -> str:
        """What a trace of the change stores in place of a file name."""
        words = [CHANGE_OF_MEMBERS, spell_nodes(self.members)]
        words.append(f"--nodes {self.nodes} -f {self.faults}")
        for flag, nodes in ("--faulty-nodes", self.faulty_nodes), ("--stolen", self.stolen):
            if nodes is not None:
                words += [flag, spell_nodes(nodes)]
        if self.ballots is not None:
            words.append(f"--ballots {self.ballots}")
        return " ".join(words)

    def list_cases(self) -> tuple[MembersChange, ...]:
        """Return the change with every choice of faulty nodes.

        Raises:
            CommandError: the nodes contradict each other.
        """
        faulty_nodes = self.faulty_nodes and tuple(sorted(set(self.faulty_nodes)))
        try:
            return member_changes(
                self.nodes,
                self.faults,
                self.members,
                byzantine=faulty_nodes,
                stolen=tuple(sorted(set(self.stolen or ()))),
                ballots=1 if self.ballots is None else self.ballots,
            )
        except (QuestionError, ConfigError) as error:
            raise CommandError(str(error)) from None


def build_membership_change(request: CheckRequest) -> MembershipChange:
    """Return the change in a request that names ``members``."""
    question = request.question
    return MembershipChange(
        question.nodes,
        question.faults,
        request.members or (),
        question.faulty_nodes,
        request.stolen,
        question.ballots,
    )


def read_membership_change(stored: str) -> MembershipChange:
    """Return the change that the text in a trace describes.

    Raises:
        CommandError: a value is missing or invalid.
    """
    values = {
        name or {"n": "--nodes", "f": "-f"}[letter]: value
        for name, letter, value in _STORED_OPTION.findall(with_todays_options(stored))
    }
    for name in ("--members", "--nodes", "-f"):
        if name not in values:
            raise CommandError(f"it lacks {name}")
    change = MembershipChange(
        check_integer("nodes", values["--nodes"]),
        check_integer("faults", values["-f"]),
        list_members(values["--members"]) or (),
        list_nodes("faulty_nodes", values.get("--faulty-nodes")),
        list_nodes("stolen", values.get("--stolen")),
        check_optional_integer("ballots", values.get("--ballots")),
    )
    if max(change.nodes, len(change.members)) > _MOST_NODES:
        raise CommandError(f"it has more than {_MOST_NODES} nodes")
    return change


def find_model(name: str, trace: OwnTrace) -> Own:
    """Return the membership change in which the run of the trace file ``name`` takes place.

    Raises:
        CommandError: the trace does not describe a change.
    """
    # A stored trace may have the options only as part of the command.
    stored = trace.command if trace.protocol == CHANGE_OF_MEMBERS else trace.protocol
    try:
        models = [model_of_change(case) for case in read_membership_change(stored).list_cases()]
    except CommandError as error:
        raise CommandError(f"{name} describes no membership change: {error}") from None
    for model in models:
        with suppress(DepartureError):
            model.replay(trace.run)
            return model
    return models[0]
