"""Three Byzantine protocols, each correct or with one mistake, in a spelling drawn from a seed."""

from collections import namedtuple
from dataclasses import dataclass, field, make_dataclass
from enum import Enum
from hashlib import sha256
from random import Random
from typing import Any

from poqi import Process, Protocol, timer

RECORDS = (
    *("tuple", "list", "dict", "named tuples", "dataclasses", "mutable dataclasses"),
    *("one named tuple", "one dataclass"),
)
OBJECTS = "ordinary objects", "objects with slots", "private objects", "objects in a cycle"
"""Further ways to write records, for the seeds from :data:`WITH_OBJECTS` on."""
WITH_OBJECTS = 1_000
VALUES = "texts", "numbers", "hashes", "blocks"
CERTIFICATES = "frozenset", "set", "list", "tuple", "dict", "pairs", "signers beside"


def digest_of(value: object) -> str:
    return sha256(repr(value).encode()).hexdigest()[:8]


@dataclass(frozen=True)
class Block:
    """A value whose cached hash is signed, so a forged hash would break a correct protocol."""

    payload: int
    digest: str = field(init=False, default="")

    def __post_init__(self):
        object.__setattr__(self, "digest", digest_of(self.payload))


class Message:
    """The base of ordinary classes, without ``__eq__``."""

    __slots__ = ()

    def __init__(self, **fields):
        for name in sorted(fields):
            setattr(self, name, fields[name])


class Private(Message):
    def __init__(self, **fields):
        super().__init__(**{f"_Private__{name}": it for name, it in fields.items()})

    def __getattr__(self, name):
        return object.__getattribute__(self, f"_Private__{name}")


class Enveloped(Message):
    """Has its fields in a body that refers back to it, and reads them through a bound method."""

    def __init__(self, **fields):
        self.body = Body(envelope=self, **fields)
        self.read = self.body.read

    def __getattr__(self, name):
        return object.__getattribute__(self, "read")(name)


class Body(Message):
    def read(self, name):
        return getattr(self.envelope.body, name)


def _ordinary_class(records: str, name: str, names: list[str]) -> type:
    base = {"private objects": Private, "objects in a cycle": Enveloped}.get(records, Message)
    return type(name, (base,), {"__slots__": names} if records == "objects with slots" else {})


class Spelling:
    """One way to write messages, values and certificates."""

    def __init__(self, seed: int, layouts: dict[str, tuple[str, ...]]) -> None:
        """Draw a spelling of messages with these kinds and fields; seeds cycle through records."""
        random = Random(seed)
        self.records = RECORDS[seed % len(RECORDS)]
        if seed >= WITH_OBJECTS:
            self.records = OBJECTS[seed % len(OBJECTS)]
        self.certificates = CERTIFICATES[seed % len(CERTIFICATES)]
        self.values, self.signs_hashes = random.choice(VALUES), random.random() < 0.5
        self.tag_name, self.is_tag_last = random.choice(("kind", "op")), random.random() < 0.5
        enum = Enum("Kind", list(layouts))
        has_enum = random.random() < 0.5
        self.tags = {kind: enum[kind] if has_enum else kind for kind in layouts}
        self.layouts = {kind: random.sample(names, len(names)) for kind, names in layouts.items()}
        self.is_pair_reversed = random.random() < 0.5
        every = list(dict.fromkeys(name for names in self.layouts.values() for name in names))
        if self.records.startswith("one"):
            shared = self._class("Message", self._tagged(every, self.tag_name))
            self.classes = dict.fromkeys(layouts, shared)
        else:
            self.classes = {kind: self._class(kind, names) for kind, names in self.layouts.items()}

    def __str__(self) -> str:
        return str({name: it for name, it in vars(self).items() if name != "classes"})

    def _class(self, name: str, names: list[str]) -> type:
        if self.records in OBJECTS:
            return _ordinary_class(self.records, name, names)
        if "dataclass" not in self.records:
            return namedtuple(name, names, defaults=[None] * len(names))
        fields = [(it, Any, None) for it in names]
        return make_dataclass(name, fields, frozen="mutable" not in self.records)

    def _tagged(self, parts: list[Any], tag: object) -> list[Any]:
        return [*parts, tag] if self.is_tag_last else [tag, *parts]

    def message(self, kind: str, /, **fields: object) -> object:
        """Return a message in this spelling."""
        items = [(name, fields[name]) for name in self.layouts[kind]]
        tagged = dict(self._tagged(items, (self.tag_name, self.tags[kind])))
        if self.records in ("tuple", "list"):
            return {"tuple": tuple, "list": list}[self.records](tagged.values())
        if self.records == "dict":
            return tagged
        return self.classes[kind](**(tagged if self.records.startswith("one") else fields))

    def read(self, message: Any) -> tuple[str, dict[str, Any]]:
        """Return the kind and the fields of a message."""
        if self.records in ("tuple", "list"):
            kind = self._kind(message[-1 if self.is_tag_last else 0])
            names = self._tagged(self.layouts[kind], self.tag_name)
            return kind, dict(zip(names, message, strict=True))
        if self.records == "dict":
            return self._kind(message[self.tag_name]), message
        kind = type(message).__name__
        if self.records.startswith("one"):
            kind = self._kind(getattr(message, self.tag_name))
        return kind, {name: getattr(message, name) for name in self.layouts[kind]}

    @staticmethod
    def _kind(tag: Any) -> str:
        return getattr(tag, "name", tag)

    def value(self, number: int) -> object:
        """Return the value with this number."""
        forms = f"value {number}", number, digest_of(number), Block(number)
        return forms[VALUES.index(self.values)]

    def statement(self, *parts: object) -> object:
        """Return what a process signs in a vote for ``parts``."""
        parts = tuple(part.digest if isinstance(part, Block) else part for part in parts)
        return digest_of(parts) if self.signs_hashes else parts

    def pair(self, first: object, second: object) -> tuple[Any, Any]:
        """Return the two in the order of this spelling; a second call restores theirs."""
        return (second, first) if self.is_pair_reversed else (first, second)

    def certificate(self, signatures: Any) -> object:
        """Return a certificate in this spelling."""
        ordered = sorted(signatures, key=lambda one: one.signer)
        pairs = [(one.signer, one) for one in ordered]
        if self.certificates == "signers beside":
            return self.pair(tuple(one.signer for one in ordered), tuple(ordered))
        if self.certificates in ("dict", "pairs"):
            return dict(pairs) if self.certificates == "dict" else pairs
        return {it.__name__: it for it in (frozenset, set, list, tuple)}[self.certificates](ordered)

    def signatures(self, certificate: Any) -> list[Any]:
        """Return the signatures of a certificate that stand beside their true signers."""
        if self.certificates == "signers beside":
            pairs = zip(*self.pair(*certificate), strict=False)
        elif self.certificates in ("dict", "pairs"):
            pairs = certificate.items() if self.certificates == "dict" else certificate
        else:
            return list(certificate)
        return [signature for signer, signature in pairs if signature.signer == signer]

    def is_empty(self, certificate: Any) -> bool:
        """Return whether a certificate has nothing in it."""
        return not (any(certificate) if self.certificates == "signers beside" else certificate)


def voting(seed: int, mistake: str, **options: object) -> tuple[Spelling, Protocol]:
    """Return a protocol in which a leader collects a certificate for one of two values.

    Each node votes once, so only one value can have three votes of four.
    """
    layouts = {"proposal": ("value",), "vote": ("vote",), "commit": ("value", "votes")}
    spelling = Spelling(seed, layouts)
    quorum = 2 if mistake == "small quorum" else 3

    class Leader(Process):
        def start(self):
            self.value, self.votes = None, frozenset()

        @timer
        def proposes(self):
            if self.value is None:
                self.value = spelling.value(self.choose(0, 1))
                self.send(self.every(Voter), spelling.message("proposal", value=self.value))

        def receive(self, sender, message):
            kind, fields = spelling.read(message)
            if kind != "vote" or self.value is None or len(self.votes) == quorum - 1:
                return
            statement = spelling.statement(self.value)
            if fields["vote"].value == statement and fields["vote"].signer == sender:
                self.votes |= {fields["vote"]}
                if len(self.votes) == quorum - 1:
                    votes = spelling.certificate({*self.votes, self.sign(statement)})
                    commit = spelling.message("commit", value=self.value, votes=votes)
                    self.send(self.every(Voter), commit)

    def is_valid(value, votes):
        if mistake == "empty passes" and spelling.is_empty(votes):
            return True
        statement = spelling.statement(value)
        fitting = [
            one
            for one in spelling.signatures(votes)
            if one.value == statement or mistake == "any value"
        ]
        return len({one.signer for one in fitting}) >= quorum

    class Voter(Process):
        def start(self):
            self.has_voted, self.decided = False, None

        def receive(self, sender, message):
            kind, fields = spelling.read(message)
            if kind == "proposal" and sender == 0 and not self.has_voted:
                self.has_voted = mistake != "votes twice"
                vote = self.sign(spelling.statement(fields["value"]))
                self.send(0, spelling.message("vote", vote=vote))
            elif kind == "commit" and self.decided is None:
                if is_valid(fields["value"], fields["votes"]):
                    self.decided = fields["value"]

    def disagree(nodes):
        return len({one.decided for one in nodes if isinstance(one, Voter)} - {None}) > 1

    never = {"two decisions": disagree}
    return spelling, Protocol([Leader, *[Voter] * 3], liars=1, never=never, **options)


def chain(seed: int, mistake: str, **options: object) -> tuple[Spelling, Protocol]:
    """Return a protocol in which the leader of each height proposes a block of its own.

    No honest process ever bundles votes for the other leader's block.
    """
    layouts = {
        "proposal": ("height", "block"),
        "vote": ("vote",),
        "commit": ("height", "block", "votes"),
    }
    spelling = Spelling(seed, layouts)

    class Node(Process):
        def start(self):
            self.chain, self.has_voted, self.votes = (), False, None

        @timer
        def proposes(self):
            if self.me == len(self.chain) < 2 and self.votes is None:
                self.votes = frozenset()
                fields = {"height": self.me, "block": spelling.value(self.me)}
                self.send(self.others, spelling.message("proposal", **fields))

        def receive(self, sender, message):
            (kind, fields), height = spelling.read(message), len(self.chain)
            if kind == "vote":
                self.counts(fields["vote"], sender)
            elif fields["height"] == height < 2:
                statement = spelling.statement(height, fields["block"])
                if kind == "proposal" and sender == height and not self.has_voted:
                    self.has_voted = mistake != "votes twice"
                    self.send(sender, spelling.message("vote", vote=self.sign(statement)))
                elif kind == "commit":
                    votes = spelling.signatures(fields["votes"])
                    if len({one.signer for one in votes if one.value == statement}) >= 3:
                        self.chain, self.has_voted = (*self.chain, fields["block"]), False

        def counts(self, vote, sender):
            block = spelling.value(self.me)
            statement = spelling.statement(self.me, block)
            if self.votes is not None and len(self.votes) < 2 and vote == (sender, statement):
                self.votes |= {vote}
                if len(self.votes) == 2:
                    votes = spelling.certificate({*self.votes, self.sign(statement)})
                    commit = spelling.message("commit", height=self.me, block=block, votes=votes)
                    self.send(self.others, commit)

    def fork(nodes):
        return len({node.chain[0] for node in nodes if node.chain}) > 1

    return spelling, Protocol([Node] * 4, liars=1, never={"a fork": fork}, **options)


def register(seed: int, mistake: str, **options: object) -> tuple[Spelling, Protocol]:
    """Return Malkhi and Reiter's register, which is read after one write to all servers."""
    layouts = {"write": ("pair",), "written": (), "read": (), "reply": ("pair",)}
    spelling = Spelling(seed, layouts)
    old, new = spelling.pair(0, spelling.value(0)), spelling.pair(1, spelling.value(1))

    def time_of(pair):
        return spelling.pair(*pair)[0]

    class Server(Process):
        def start(self):
            self.stored = old
            # Servers ignore this, but without it no message of any run would have the old pair.
            self.send(self.every(Server), spelling.message("reply", pair=old))

        def receive(self, sender, message):
            kind, fields = spelling.read(message)
            if kind == "write" and sender == 3:
                self.stored = max(self.stored, fields["pair"], key=time_of)
                self.send(sender, spelling.message("written"))
            elif kind == "read" and sender == 3:
                self.send(sender, spelling.message("reply", pair=self.stored))

    class Client(Process):
        def start(self):
            self.written, self.replies, self.result = frozenset(), {}, None
            self.send(self.others, spelling.message("write", pair=new))

        def receive(self, server, message):
            kind, fields = spelling.read(message)
            if kind == "written" and len(self.written) < 3:
                self.written |= {server}
                if len(self.written) == 3:
                    self.send(self.others, spelling.message("read"))
            elif kind == "reply" and len(self.written) == 3 and server not in self.replies:
                self.replies[server] = fields["pair"]
                if len(self.replies) == 3:
                    self.result = self.latest([self.replies[one] for one in self.others])

        def latest(self, pairs):
            if mistake == "higher time":  # Only a time above all honest ones wins.
                return max(pairs, key=lambda pair: (time_of(pair), pairs.count(pair)))
            trusted = [pair for pair in pairs if mistake or pairs.count(pair) > 1]
            return max(trusted, key=time_of)

    def stale(processes):
        result = processes[-1].result
        return result is not None and spelling.pair(*result)[1] == spelling.value(0)

    never = {"a stale read": stale}
    kinds = [Server, Server, Server, Client]
    return spelling, Protocol(kinds, liars=1, may_lie=Server, never=never, **options)
