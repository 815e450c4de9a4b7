"""Python client of a cluster: request labels, wait out rate limits, verify proofs.

    from poqi.client import Cluster

    answer = Cluster("lab").classify(images)
    print(answer.labels, answer.nodes)

The first axis of the array ``images`` indexes the pictures.  The client need not trust any single
node: it checks that enough nodes have signed the labels.  If a node is slow, the client asks
another one.
"""

from collections.abc import Mapping, Sequence
from contextlib import closing, suppress
from dataclasses import dataclass
from functools import partial
from operator import itemgetter
from pathlib import Path
from time import monotonic, sleep
from typing import cast

from msgspec import ValidationError, convert, json

from poqi_cluster.auth import read_token
from poqi_cluster.certificate import Certificate, CertificateError, verify
from poqi_cluster.client.https import Document, NodeRequests, RateError, UnreachableError
from poqi_cluster.client.readiness import wait_for_enough
from poqi_cluster.config import NODE_FILE, ClusterDescription, read_cluster
from poqi_cluster.errors import ClusterError
from poqi_cluster.inputs import Inputs, inputs_of, request_of
from poqi_cluster.membership.changes import MemberChange, next_cluster
from poqi_cluster.membership.epochs import EpochLink, apply_changes, clusters_after
from poqi_cluster.monitoring.metrics import NodeStatus
from poqi_common.retry import TransientError, retry
from poqi_ensembles.models.images.pictures import with_pixels

_CHECK_EVERY = 0.1
"""Seconds between checks of whether a membership change has taken effect."""


@dataclass(frozen=True)
class Answer:
    """Labels on which the nodes of a cluster agree, with the proof.

    Attributes:
        labels: the label (class number) of each input; None if the nodes agree that it has none.
        names: the name of each input's label.
        nodes: the nodes that signed the answer; at least one of them is honest.
        certificate: the proof.  Anybody can check it later without asking the cluster.
        document: the JSON object that the node sent, with all its fields.
        ties: for each input whether another label had as many votes, so that the cluster could
            answer differently next time.  None if the certificate does not list them.
        numbers: the agreed numbers, if the models of the cluster answer with numbers; otherwise
            None.
    """

    labels: tuple[int | None, ...]
    names: tuple[str, ...]
    nodes: tuple[int, ...]
    certificate: Certificate
    document: Mapping[str, object]
    ties: tuple[bool, ...] | None = None
    numbers: tuple[float | None, ...] | None = None


def verified_answer(cluster: ClusterDescription, document: object, inputs: Inputs) -> Answer:
    """Verify a certificate as :func:`.verify` does, and return the answer that it proves.

    Raises:
        CertificateError: the certificate does not prove labels of these inputs.
    """
    certificate, signers = verify(cluster, document, inputs)
    return Answer(
        certificate.labels,
        tuple(map(cluster.class_name, certificate.labels)),
        signers,
        certificate,
        cast("Document", document),
        certificate.ties,
        cluster.numbers_of(certificate.labels),
    )


def answer_fields(answer: Answer) -> dict[str, object]:
    """Return the fields by which ``--json`` reports an answer."""
    numbers = {} if answer.numbers is None else {"numbers": answer.numbers}
    return {"names": answer.names, "nodes": answer.nodes, "ties": answer.ties, **numbers}


class Cluster:
    """Client of a cluster.  It is not thread-safe, so create one per thread."""

    def __init__(
        self,
        folder: str | Path,
        token: str | None = None,
        *,
        seconds: float = 30.0,
        retry_seconds: float = 600.0,
    ) -> None:
        """Read the cluster's members and the client token from a folder.

        Args:
            folder: the folder that ``poqi cluster create`` made, the folder of a node in it, or the
                file ``cluster.toml``.
            token: the secret that nodes require of clients.  By default it is read from the folder.
            seconds: the timeout for a node's response.
            retry_seconds: how long one call of :meth:`classify` may wait out rate limits.

        Raises:
            ClusterError: the folder or file cannot be read.
        """
        self._path = Path(folder)
        self.description = read_cluster(self._path)
        is_of_node = token is None and (self._path / NODE_FILE).is_file()
        self._saves = self._path.is_dir() and not is_of_node  # Nodes update their own folders.
        token = read_token(self._path) if token is None else token
        self._token = token
        self._requests = NodeRequests(self.description, token, seconds)
        self._first, self._retry_seconds = 0, retry_seconds

    def classify(self, inputs: object) -> Answer:
        """Ask the cluster for the label of each input.

        ``inputs`` is an array whose first axis indexes the inputs, a list of Pillow images, or a
        list of JSON values such as texts.  If the client is over its rate limit, the call waits and
        retries, for up to ``retry_seconds``.

        Raises:
            ClusterError: the inputs are invalid or too large, or no node gave an answer with a
                valid proof.  The message lists each node's reason.
            UnreachableError: no node can be reached, or the rate limit lasts too long.
        """
        try:
            shown = inputs_of(with_pixels(inputs))
        except ValueError as error:
            raise ClusterError(str(error)) from None
        return retry(partial(self._ask, shown, request_of(shown)[1]), self._retry_seconds)

    def _ask(self, shown: Inputs, body: bytes) -> Answer:
        """Ask the nodes in turn for the labels of ``shown``, which ``body`` encodes.

        Raises:
            TransientError: the client is over its rate limit, or the members have changed.
            ClusterError: no node gave an answer with a valid proof.
        """
        problems: list[tuple[int, Exception]] = []
        nodes, epoch = len(self.description.members), self.description.epoch
        in_turn = [(self._first + turn) % nodes for turn in range(nodes)]
        with closing(self._requests.send(in_turn, "POST", "/v1/classify", body)) as answers:
            for node, said in answers:
                if isinstance(said, ClusterError):
                    problems.append((node, said))
                    continue
                if self._is_later(said):
                    self.follow()
                    if not self._is_later(said):
                        break  # The members have changed, so ask the new ones.
                try:
                    answer = verified_answer(self.description, said, shown)
                except CertificateError as error:
                    problems.append((node, error))
                    continue
                self._first = node
                return answer
        problems.sort(key=itemgetter(0))
        told = "no node gives an answer" + "".join(
            f"; node {node}: {one}" for node, one in problems
        )
        if pauses := [error.seconds for _, error in problems if isinstance(error, RateError)]:
            raise TransientError(RateError(told, min(pauses)), min(pauses))
        if self.description.epoch != epoch or self._read_again():
            raise TransientError(UnreachableError(f"{told}; the members have just changed"), 0)
        unreachable = all(isinstance(error, UnreachableError) for _, error in problems)
        raise (UnreachableError if unreachable else ClusterError)(told)

    def _is_later(self, said: Mapping[str, object]) -> bool:
        """Return whether a node's response comes from a later epoch than this client knows."""
        epoch = said.get("epoch")
        return isinstance(epoch, int) and epoch > self.description.epoch

    def _read_again(self) -> bool:
        """Reread the folder; return True if it describes a newer cluster, which is then adopted.

        After ``poqi cluster recover``, the nodes cannot prove that the new cluster continues the
        old one, so the client trusts the folder.
        """
        with suppress(ClusterError):
            found = read_cluster(self._path)
            if found != self.description and found.epoch >= self.description.epoch:
                self.description = found
                self._requests.change_members(found)
                return True
        return False

    def follow(self) -> Sequence[ClusterDescription]:
        """Ask the nodes whether the members have changed, and save the changes in the folder.

        Returns:
            One description of the cluster for each change, oldest first; empty if nothing changed.

        Raises:
            ClusterError: nodes report different changes, which shows that somebody misuses the keys
                of earlier members; or the nodes cannot prove the changes.
        """
        before, known, later = self.description, list[tuple[EpochLink, ...]](), 0
        clusters: list[Sequence[ClusterDescription]] = []
        nodes, path = range(len(before.members)), f"/v1/members?since={before.epoch}"
        with closing(self._requests.send(nodes, "GET", path, at_once=True)) as answers:
            for _, said in answers:
                if not isinstance(said, ClusterError):
                    later += self._is_later(said) and not said.get("links")
                    with suppress(ClusterError, ValidationError):
                        links = convert(said.get("links"), tuple[EpochLink, ...])
                        clusters.append(clusters_after(before, links))
                        known.append(links)
                if len(known) > before.faults:
                    break
        if later > before.faults:
            if self._read_again():
                return (self.description,)
            raise ClusterError(
                "the nodes cannot prove how their members have changed since this client last "
                "asked: the cluster was recovered, or has changed very often; copy cluster.toml "
                "and epochs.json again from its folder"
            )
        latest = max(clusters, key=len, default=())
        if any(one != latest[: len(one)] for one in clusters):
            raise ClusterError(
                "nodes report different membership changes; somebody is signing with the keys of "
                "former members"
            )
        if latest:
            self.description = latest[-1]
            if self._saves:
                with suppress(ClusterError):
                    apply_changes(self._path, max(known, key=len))
            self._requests.change_members(self.description)
        return latest

    def change_members(self, change: MemberChange, seconds: float = 30.0) -> bool:
        """Submit a membership change, and return whether it took effect within ``seconds``.

        ``change`` needs the approvals of a quorum of operators.

        Raises:
            ClusterError: the nodes refuse the change or have decided another one, or too few are
                running.
        """
        before = self.description
        wait_for_enough(self.status, before, next_cluster(before, change), self._token)
        before, ends, body = self.description, monotonic() + seconds, json.encode(change)
        while monotonic() < ends:
            problems, taken = [], 0
            nodes = range(len(before.members))
            with closing(
                self._requests.send(nodes, "POST", "/v1/members", body, at_once=True)
            ) as answers:
                for _, said in answers:
                    problems += [said] if isinstance(said, ClusterError) else []
                    taken += not isinstance(said, ClusterError)
                    if taken > before.faults:
                        break
            sleep(_CHECK_EVERY)
            for cluster in self.follow()[:1]:
                if cluster == next_cluster(before, change):
                    return True
                raise ClusterError("another membership change came first; try again")
            if not taken:
                raise problems[0]
        return False

    def status(self) -> list[NodeStatus | str]:
        """Return the status of each node, or the reason why a node did not answer."""
        nodes = range(len(self.description.members))
        epoch = self.description.epoch
        enough = self.description.config.nodes_needed
        said = dict(self._requests.send(nodes, "GET", "/v1/status", at_once=True, enough=enough))
        if any(not isinstance(one, ClusterError) and self._is_later(one) for one in said.values()):
            self.follow()
            if self.description.epoch != epoch:
                return self.status()
        return [status_in(said[node]) for node in nodes]

    def close(self) -> None:
        """Close all connections to nodes."""
        self._requests.close()


def status_in(said: Document | ClusterError) -> NodeStatus | str:
    """Return the status in a node's response, or the reason why there is none."""
    if isinstance(said, ClusterError):
        return str(said)
    try:
        return convert(said, NodeStatus)
    except ValidationError as error:
        return "is about to join" if said.get("joins") else f"sends an invalid status: {error}"
