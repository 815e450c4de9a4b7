"""What the searches take as given, and how each of these statements is tested or watched.

``--verbose`` names those on which a ``holds`` rests, and ``docs/design/givens.md`` is written from
this table.  A search that takes anything else for granted needs a new row here.
"""

from enum import Enum

_ALL = "all"
_LIARS = "all, beside liars"
_VIEWS = "by views"
_OUTSIDE = "all whose scope does not name the list of lies"
_BUT_EDITS = "but not the plain and the reduced search of edited rules"


class Given(Enum):
    """A statement about the rules.

    Attributes:
        statement: its words, as the scope of an answer has them.
        searches: those that rest on it.
        check: how it is tested or watched.
        otherwise: what happens if that fails.
    """

    PURE = (
        "step is pure, and keeps nothing outside of a node's state",
        _ALL,
        "Tested: random runs take each step twice, and compare the results. Real runs with up to "
        "six samples test a `holds` of `--abstract sample`.",
        "an error that names the step, or `violated`",
    )
    FIELDS = (
        "the rules read no field of which liars leave out a value",
        _LIARS,
        "Watched in every step of the search. The search by views also reads the edited source.",
        "Liars try every value of a `bool`, a `Literal`, an `Enum` or a `Label`. Any other field "
        "gives `undetermined`, and so does an added field of an event, or one that `==` ignores.",
    )
    READS = (
        "no step reads a state unseen",
        "plain and reduced, of the published protocol",
        "Watched: each real step is repeated on a stand-in that refuses all but the read of a "
        "field, and each edited function that runs is scanned for `is` and `type()`.",
        "That step runs again in every state.",
    )
    NON_LABELS = (
        "nodes refuse an abstention or None in place of a label",
        "all of the published protocol, beside liars",
        "Each such lie is put to the validation. If that is edited so that it can see a node's "
        "state, liars send them all, and the search by views tests them on random steps.",
        "Liars send these lies too, and the search by views steps aside.",
    )
    QUOTES = (
        "quoted rewards are ignored",
        "all of the shipped rules, beside liars or with `--abstract rewards`",
        "Tested: PoQI's test suite watches the shipped rules. Edited ones are watched as above.",
        "The rules cannot be shipped.",
    )
    TYPES = (
        "the rules accept no other messages and events than the searches know",
        _ALL,
        "Read from the edited types, and from what `reason_to_ignore` lets through.",
        "`undetermined`",
    )
    TIMERS = (
        "a node runs no other timers than timers() returns",
        _ALL,
        "Watched: the searches of all nodes call `timers()` in every state that they reach.",
        "If `timers()` is edited, the search by views and the reductions step aside. The induction "
        "over samples and the proof of termination name a timer that they do not know.",
    )
    IDLE_TIMERS = (
        "the timers that the readings switch off have no effect",
        _VIEWS,
        "Tested on random steps of one node.",
        "`undetermined`",
    )
    COPIES = (
        "a second copy of a message has no effect",
        "in rounds, and by views",
        "Watched: if a node is due two equal messages, the second is tried in each later state. "
        "With ballots, a resent message replaces an equal one that still waits. That is not "
        "watched, since the buffer of a real node also keeps only one of them.",
        "`undetermined`, unless a run with both copies violates the property",
    )
    BOUNDS = (
        "no node passes the default views",
        "all of the published protocol",
        "Watched in every state.",
        "`undetermined`",
    )
    SCORES = (
        "scores change nothing",
        f"{_OUTSIDE}, and the proofs",
        "Tested: a copy of a node gets score vectors in place of labels.",
        "`undetermined`",
    )
    OTHER_LIES = (
        "lies beyond the bounds change nothing",
        f"{_OUTSIDE}, beside liars",
        "Tested: a copy of a node also gets lies about other views and samples, and with other "
        "authors, evidence, locks and signers.",
        "`undetermined`",
    )
    SENDERS = (
        "forged senders are ignored",
        f"{_VIEWS}, and where liars' votes wait",
        "Tested on random events of one node.",
        "All nodes are searched together, with such messages.",
    )
    SIGNATURES = (
        "quoted() lists every signature in a message",
        "all of the repaired protocols, beside liars",
        "Not tested: it is the core's definition, by which real nodes verify messages too.",
        "Liars can forge what it leaves out.",
    )
    LABELS = (
        "labels can be renamed",
        f"all without `--predictions`, {_BUT_EDITS}, nor any for an edited outcome",
        "Tested: a copy of a node gets the same random events with other labels.",
        "Every prediction is checked.",
    )
    IGNORED = (
        "ignored messages stay ignored",
        "those of the repaired protocols, but no plain one of edits",
        "Tested on random events of one node.",
        "Every event is tried in every state.",
    )
    VOTES = (
        "liars' votes can wait",
        "ordered; reduced, but not of edited rules",
        "Tested: a copy of a node gets the votes only when they can complete a quorum.",
        "Liars' votes are tried in every state.",
    )
    SIGNERS = (
        "only the number of signers matters",
        "reduced, of `hardened`",
        "Tested: a copy of a node gets certificates with other signers.",
        "Signers keep their identities.",
    )
    VIEWS = (
        "views are independent",
        _VIEWS,
        "Checked along every transition in each kind of view, and tested in other views.",
        "All nodes are searched together.",
    )
    AWAITED = (
        "a node ignores a sample for which it does not wait",
        _VIEWS,
        "Checked in each state of a node's automaton, in each kind of view.",
        "All nodes are searched together.",
    )
    REWARDS = (
        "rewards steer no node within a view",
        _VIEWS,
        "Read from the source of edited rules.",
        "All nodes are searched together.",
    )
    NODES = (
        "labels and nodes can be renamed",
        _VIEWS,
        "Tested: a copy of a node gets the same random events in view 0, with other names.",
        "All nodes are searched together.",
    )
    FINISHED = (
        "a node finishes the same samples, whatever its rewards and labels",
        "single views, with several samples",
        "Tested on 4,000 random views.",
        "Every prediction is searched.",
    )
    ORDER = (
        "the outcome of evidence does not depend on the order of the nodes",
        "all that compute each outcome of the shipped rules, and `certify`",
        "Tested on 200 random sets of predictions.",
        "Every order is tried.",
    )
    ABSTRACT = (
        "no rule tells an abstract state from a real one in a way that the scan does not know",
        "with `--abstract`",
        "Each function that runs is scanned for `is` and `type()`.",
        "`undetermined`",
    )
    OPAQUE = (
        "no rule tells an opaque number from a real one in a way that the scan does not know",
        "with `--abstract sample`",
        "Each function that runs is scanned for `is`, `type()` and handlers of exceptions.",
        "`undetermined`",
    )

    def __init__(self, statement: str, searches: str, check: str, otherwise: str) -> None:
        self.statement, self.searches = statement, searches
        self.check, self.otherwise = check, otherwise
