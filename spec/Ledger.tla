------------------------------- MODULE Ledger -------------------------------
(***************************************************************************)
(* The history that real nodes keep: an entry for the members of each      *)
(* epoch and one for each decision, and heads that nodes sign.  The rules  *)
(* are those of poqi_cluster/history/ledger.py.  A hash is what was        *)
(* hashed, so a head is an origin with a sequence of entries.              *)
(*                                                                         *)
(* The decisions are given: module Members shows that nodes agree on them. *)
(* There are two epochs with one decision each; node 3 replaces node 2,    *)
(* and node 4 lies.  Only node 0 is sure to know the requests of a         *)
(* decision.  Node 1 can crash once, and lose any end of its history.      *)
(***************************************************************************)
EXTENDS Naturals, Sequences, FiniteSets

CONSTANTS
  Recovers,  \* TRUE if the second epoch is a recovery: node 2 has decided one
             \* more batch, which the others have lost.
  Ablation   \* "none", or the rule that is left out: "signers", "gap",
             \* "signatures", "origin" or "commits".

VARIABLES
  node,       \* For each honest node: its epoch and next sample, the origin
              \* and entries of its history, and its entries behind a gap.
  signed,     \* For each honest node, the heads that it has signed.
  committed   \* The entries of the decisions so far.

Honest == 0 .. 3
Liar   == 4
F      == 1

MembersOf(e)    == IF e = 0 THEN {0, 1, 2, Liar} ELSE {0, 1, 3, Liar}
CommittersOf(e) == IF e = 0 THEN {0, 2, Liar} ELSE {0, 3, Liar}

Leaf(e, s, t, name) == [epoch |-> e, sample |-> s, following |-> t,
                        name |-> name, seen_by |-> 0]
Beginning(e) == IF e = 0 THEN Leaf(0, 0, 0, "old members")
                         ELSE Leaf(1, 1, 1, "new members")
Change == Leaf(0, 0, 1, "A")
Lost   == Leaf(0, 1, 2, "lost")
Last   == Leaf(1, 1, 2, "B")

(***************************************************************************)
(* A leaf leaves out who has committed, as each node can see other commits.*)
(***************************************************************************)
RecordOf(n, leaf) ==
  IF Ablation = "signers" THEN [leaf EXCEPT !.seen_by = n] ELSE leaf

(***************************************************************************)
(* An epoch that the old members have not agreed on begins a new history.  *)
(***************************************************************************)
OriginOf(e) ==
  IF e = 1 /\ Recovers /\ Ablation # "origin" THEN "second" ELSE "first"

Right(origin) ==
  CASE ~Recovers        -> <<Beginning(0), Change, Beginning(1), Last>>
    [] origin = "first" -> <<Beginning(0), Change, Lost>>
    [] OTHER            -> <<Beginning(1), Last>>

IsPrefix(one, other) ==
  Len(one) <= Len(other) /\ one = SubSeq(other, 1, Len(one))

(***************************************************************************)
(* A history grows only by the entry that follows its last one.            *)
(***************************************************************************)
Follows(entries, leaf) ==
  /\ entries # <<>>
  /\ LET last == entries[Len(entries)]
         step == IF leaf.sample = leaf.following THEN 1 ELSE 0
     IN  \/ leaf.epoch = last.epoch + step /\ leaf.sample = last.following
         \/ Ablation = "gap" /\ leaf.epoch + leaf.following > last.epoch + last.following

IsPast(entries, leaf) ==
  /\ entries # <<>>
  /\ LET last == entries[Len(entries)]
     IN  \/ leaf.epoch < last.epoch
         \/ leaf.epoch = last.epoch /\ leaf.following <= last.following

RECURSIVE Released(_)
Released(s) ==
  CASE s.held = <<>> -> s
    [] s.held # <<>> /\ Follows(s.entries, Head(s.held)) ->
         Released([s EXCEPT !.entries = Append(@, Head(s.held)), !.held = Tail(@)])
    [] s.held # <<>> /\ IsPast(s.entries, Head(s.held)) ->
         Released([s EXCEPT !.held = Tail(@)])
    [] OTHER -> s

(***************************************************************************)
(* At each start a node keeps its history if that has the epoch's origin.  *)
(***************************************************************************)
Opened(s) ==
  LET origin == OriginOf(s.epoch)
      kept   == IF s.origin = origin THEN s.entries ELSE <<>>
      first  == kept = <<>> /\ (s.epoch = 0 \/ origin # OriginOf(0))
  IN  Released([s EXCEPT !.origin  = origin,
                         !.entries = IF first THEN <<Beginning(s.epoch)>> ELSE kept,
                         !.held    = <<Beginning(s.epoch)>>])

(***************************************************************************)
(* A node signs the head of every history that it has had, and no other.   *)
(***************************************************************************)
HeadsOf(s) == {[origin |-> s.origin, entries |-> SubSeq(s.entries, 1, size)] :
                 size \in 1 .. Len(s.entries)}

Becomes(n, s) ==
  /\ node' = [node EXCEPT ![n] = s]
  /\ signed' = [signed EXCEPT ![n] = @ \cup HeadsOf(node'[n])]

AllSigned == UNION {signed[n] : n \in Honest}

IsVouched(signers) ==
  Cardinality(signers) > IF Ablation = "signatures" THEN F - 1 ELSE F

Init ==
  /\ node = [n \in Honest |->
               LET e == IF n \in MembersOf(0) THEN 0 ELSE 1
               IN  Opened([epoch |-> e, sample |-> e, origin |-> "",
                           entries |-> <<>>, held |-> <<>>, crashed |-> FALSE])]
  /\ signed = [n \in Honest |-> HeadsOf(node[n])]
  /\ committed = {}

(***************************************************************************)
(* A node that jumps, or does not know the requests, gets no entry.        *)
(***************************************************************************)
Decide(n) ==
  \E leaf \in {Change, Last} \cup (IF n = 2 THEN {Lost} ELSE {}),
     has_entry \in {TRUE, n = 0} :
    LET s     == node[n]
        held  == IF has_entry THEN Append(s.held, RecordOf(n, leaf)) ELSE s.held
        after == Released([s EXCEPT !.sample = leaf.following, !.held = held])
        moved == [after EXCEPT !.epoch = 1, !.held = <<>>]
    IN  /\ leaf.epoch = s.epoch /\ leaf.sample = s.sample
        /\ committed' = committed \cup {leaf}
        /\ Becomes(n, CASE leaf # Change \/ Recovers -> after
                        [] leaf = Change /\ ~Recovers /\ n \in MembersOf(1) -> Opened(moved)
                        [] OTHER -> moved)

Recover(n) ==
  /\ Recovers /\ n \in MembersOf(1) /\ node[n].epoch = 0 /\ node[n].sample = 1
  /\ Becomes(n, Opened([node[n] EXCEPT !.epoch = 1]))

Crash(n) ==
  /\ n = 1 /\ ~node[n].crashed
  /\ \E kept \in 0 .. Len(node[n].entries) - 1 :
       Becomes(n, Opened([node[n] EXCEPT !.entries = SubSeq(@, 1, kept), !.crashed = TRUE]))

(***************************************************************************)
(* A node takes entries under a head of more than F current members.       *)
(***************************************************************************)
Forged ==
  {[origin |-> origin, entries |-> [Right(origin) EXCEPT ![i].name = "forged"]] :
   origin \in {OriginOf(0), OriginOf(1)}, i \in 1 .. 2}

Covered(s, helpers) ==
  LET SignersOf(head) == {m \in helpers \cap MembersOf(s.epoch) :
                            m = Liar \/ head \in signed[m]}
      heads == {head \in AllSigned \cup Forged :
                  /\ head.origin = s.origin
                  /\ Len(head.entries) > Len(s.entries)
                  /\ IsVouched(SignersOf(head))
                  /\ IsPrefix(s.entries, head.entries)}
  IN  UNION {{SubSeq(head.entries, 1, size) :
                size \in Len(s.entries) + 1 .. Len(head.entries)} : head \in heads}

(***************************************************************************)
(* It also takes the next entry if more than F of them have committed it.  *)
(***************************************************************************)
Committed(s) ==
  {Append(s.entries, leaf) :
     leaf \in {leaf \in committed :
                 /\ Ablation # "commits"
                 /\ Follows(s.entries, leaf)
                 /\ IsVouched(CommittersOf(leaf.epoch) \cap MembersOf(s.epoch))}}

Offered(n, helpers) == Covered(node[n], helpers) \cup Committed(node[n])

Fetch(n) ==
  \E entries \in Offered(n, Honest \cup {Liar}) :
    Becomes(n, Released([node[n] EXCEPT !.entries = entries]))

Next ==
  \E n \in Honest :
    /\ n \in MembersOf(node[n].epoch)
    /\ \/ Decide(n)
       \/ (Recover(n) \/ Crash(n) \/ Fetch(n)) /\ UNCHANGED committed
-----------------------------------------------------------------------------
(***************************************************************************)
(* Of two heads with one origin, by one node or two, one extends the other.*)
(***************************************************************************)
AppendOnly ==
  \A one, other \in AllSigned :
    one.origin = other.origin =>
      IsPrefix(one.entries, other.entries) \/ IsPrefix(other.entries, one.entries)

(***************************************************************************)
(* Each signed head has exactly the decisions so far, in their order.      *)
(***************************************************************************)
Complete == \A head \in AllSigned : IsPrefix(head.entries, Right(head.origin))

(***************************************************************************)
(* Once the members have decided everything, each has the whole history,   *)
(* or one can fetch more of it from honest members.  So all get it in the  *)
(* end, though the liar stays silent.                                      *)
(***************************************************************************)
Available ==
  LET members == MembersOf(1) \ {Liar}
  IN  (\A n \in members : node[n].epoch = 1 /\ node[n].sample = 2) =>
        \/ \A n \in members : node[n].entries = Right(OriginOf(1))
        \/ \E n \in members : Offered(n, members) # {}
=============================================================================
