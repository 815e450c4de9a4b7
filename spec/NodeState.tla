----------------------------- MODULE NodeState ------------------------------
(***************************************************************************)
(* The state of a node, and the turn: the node during one step.            *)
(*                                                                         *)
(* A state holds only what can still influence the node.  Its fields:      *)
(*                                                                         *)
(*   node        the number of the node                                    *)
(*   view        its current view                                          *)
(*   sample      the sample that it works on, or waits for                 *)
(*   opened      the view in which the sample began                        *)
(*   prediction  its own label for the sample; NoLabel while it waits      *)
(*   decided     whether the sample is decided but its view goes on        *)
(*   rewards     the reward of each node (the set R of III.1)              *)
(*   log         its memory of the view, see EmptyLog                      *)
(*   heard       the label that each node proposed for this sample         *)
(*   conflicts   the conflict samples that still wait for a decision       *)
(*   early       messages that came too early, see module Step             *)
(*   ballots     its memory of the ballots, see EmptyBallotLog             *)
(*   broadcast   its memory of the broadcast, see EmptyBroadcastLog        *)
(*   proofs      proofs of its latest decisions, for late nodes            *)
(*   answered    <<node, sample, ballot>> of the latest ballot change by   *)
(*               which each node asked for a proof                         *)
(***************************************************************************)
EXTENDS Messages, Rewards

(***************************************************************************)
(* A node's memory of its current view, which it forgets when it leaves    *)
(* the view.                                                               *)
(***************************************************************************)
EmptyLog ==
  [heard         |-> FALSE,  \* It has sent or received a pre-prepare.
   agreed        |-> FALSE,  \* The pre-prepare had its own label.
   objected      |-> FALSE,  \* It has voted against the primary.
   objectors     |-> {},     \* The nodes whose vote has arrived.
   collected     |-> {},     \* The nodes whose matching prediction the
                             \* primary has; empty after its prepare.
   prepares      |-> {},     \* <<label, final, agent>> for each prepare.
   prepared      |-> {},     \* <<label, final>> of its own prepare.
   commits       |-> {},     \* <<final, agent>> for each commit.
   committed     |-> {},     \* The final label that it committed.
   decided       |-> {}]     \* The labels decided in this view.

(***************************************************************************)
(* A node's memory of the ballots of its current sample (agree_on =        *)
(* "evidence").                                                            *)
(***************************************************************************)
EmptyBallotLog ==
  [ballot     |-> 0,       \* The current ballot.
   collected  |-> <<>>,    \* The signed predictions that a leader has,
                           \* by ascending node; empty after it proposes.
   changes    |-> {},      \* The latest ballot change of each node; those
                           \* to this ballot only until the node prepares.
   candidate  |-> {},      \* The evidence prepared in this ballot.
   lock       |-> NoLock]  \* The evidence that it committed last.

(***************************************************************************)
(* A node's memory of the broadcast for its current sample (agree_on =     *)
(* "broadcast").                                                           *)
(***************************************************************************)
EmptyBroadcastLog ==
  [round        |-> 0,     \* The rounds since the sample arrived.
   accepted     |-> <<>>,  \* The predictions of authors that signed only
                           \* one, by ascending node.
   equivocators |-> {}]    \* The authors that signed two.

(***************************************************************************)
(* The label that each node has proposed for a new sample: none yet.  For  *)
(* the last sample the sequence is empty, since labels are needed only if  *)
(* a later sample decides a conflict.                                      *)
(***************************************************************************)
NothingHeard(sample) ==
  IF IsLast(sample) THEN <<>> ELSE [n \in Node |-> NoLabel]

InitialState(n, view) ==
  [node       |-> n,
   view       |-> view,
   sample     |-> 0,
   opened     |-> view,
   prediction |-> NoLabel,
   decided    |-> FALSE,
   rewards    |-> [m \in Node |-> Earned],
   log        |-> EmptyLog,
   heard      |-> NothingHeard(0),
   conflicts  |-> <<>>,
   early      |-> {},
   ballots    |-> EmptyBallotLog,
   broadcast  |-> EmptyBroadcastLog,
   proofs     |-> <<>>,
   answered   |-> {}]

(***************************************************************************)
(* The node has left its last sample.                                      *)
(***************************************************************************)
Finished(s) == s.sample >= Samples

(***************************************************************************)
(* A conflict sample that still waits for its decision, with the label     *)
(* that each node proposed, and the node's own.                            *)
(***************************************************************************)
Conflict(sample, labels) == [sample |-> sample, labels |-> labels]

-----------------------------------------------------------------------------
(***************************************************************************)
(* A turn: a node during one step, with its state so far, the packets it   *)
(* has sent, the facts about it, and the reason if the event had no        *)
(* effect.                                                                 *)
(***************************************************************************)
Turn(s) == [state |-> s, sends |-> {}, facts |-> <<>>, remark |-> "none"]

Ignore(t, reason) == [t EXCEPT !.remark = reason]

Emit(t, fact) == [t EXCEPT !.facts = Append(@, fact)]

(***************************************************************************)
(* With own_vote = "returned", a node also sends itself its commits and    *)
(* its votes against a primary.  It counts them when they arrive.          *)
(***************************************************************************)
ReturnsToSender(message) ==
  own_vote = "returned" /\ message.type \in {"Commit", "ViewChange"}

(***************************************************************************)
(* Send a message to the recipients; to the node itself only if it returns *)
(* to its sender.  Other nodes can quote its signed statements from then   *)
(* on.                                                                     *)
(***************************************************************************)
Send(t, message, recipients) ==
  LET n      == t.state.node
      to     == recipients \ (IF ReturnsToSender(message) THEN {} ELSE {n})
      signed == {statement \in Statements(message) :
                   /\ statement.node = n
                   /\ \/ statement = message
                      \/ statement.type \in
                           {"SignedPrediction", "Endorsement"}}
  IN  IF to = {}
        THEN t
        ELSE [t EXCEPT !.sends =
                @ \cup {Packet(n, to, Named(message, t.state.sample))}
                  \cup {Packet(n, {}, statement) : statement \in signed}]

ViewPrimary(t) == Primary(t.state.view)

IsPrimary(t) == Primary(t.state.view) = t.state.node

OwnReward(t) == t.state.rewards[t.state.node]

(***************************************************************************)
(* Whether `view' is not the node's current view, and the reason to ignore *)
(* a message about it.                                                     *)
(***************************************************************************)
Misplaced(t, view) == view # t.state.view

Misplacement(t, view) == IF view < t.state.view THEN "STALE" ELSE "EARLY"
-----------------------------------------------------------------------------
(***************************************************************************)
(* The facts from which a node's history is read.                          *)
(***************************************************************************)
Decided(sample, label, view, rule) ==
  [type |-> "Decided", sample |-> sample, label |-> label, view |-> view,
   rule |-> rule]

Rejected(sample, view) ==
  [type |-> "Rejected", sample |-> sample, view |-> view]

(***************************************************************************)
(* Settled: all nodes agree on the evidence, from which the node computes  *)
(* the outcome.  Passed: the node leaves a view whose primary the evidence *)
(* neither supports nor rejects.                                           *)
(***************************************************************************)
Settled(sample, evidence) ==
  [type |-> "Settled", sample |-> sample, evidence |-> evidence]

Passed(sample, view) ==
  [type |-> "Passed", sample |-> sample, view |-> view]

Conflicted(sample, view) ==
  [type |-> "Conflicted", sample |-> sample, view |-> view]

(***************************************************************************)
(* The sample stays without a label; `agreed' says whether the nodes have  *)
(* agreed on that.                                                         *)
(***************************************************************************)
Undecided(sample) ==
  [type |-> "Undecided", sample |-> sample, agreed |-> FALSE]

(***************************************************************************)
(* The rewards of all nodes at this point of the facts.  This fact is      *)
(* needed if the node handles a kept message in the same turn, which       *)
(* changes the rewards.                                                    *)
(***************************************************************************)
RewardsSoFar(rewards) == [type |-> "RewardsSoFar", rewards |-> rewards]
=============================================================================
