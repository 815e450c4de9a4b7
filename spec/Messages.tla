------------------------------ MODULE Messages ------------------------------
(***************************************************************************)
(* Messages between nodes, and the events that a node handles: a received  *)
(* message, an input sample, a timer that ran out, or the end of a round.  *)
(***************************************************************************)
EXTENDS Thresholds

(***************************************************************************)
(* III.1: "pre-prepare <a_p, y_p, v_p, r_p>", the primary's proposal.      *)
(***************************************************************************)
PrePrepare(primary, label, view, r) ==
  [type |-> "PrePrepare", primary |-> primary, label |-> label,
   view |-> view, reward |-> r]

(***************************************************************************)
(* Eq. (5): a validator's prediction for the primary to average.  The      *)
(* paper does not name this message.                                       *)
(***************************************************************************)
NodePrediction(node, prediction, view) ==
  [type |-> "NodePrediction", node |-> node, prediction |-> prediction,
   view |-> view]

(***************************************************************************)
(* III.1: "view-change <a_j, v_j + 1, vo_j, r_j>", a vote against the      *)
(* primary of the view before.  The objection is vo_j.                     *)
(***************************************************************************)
ViewChange(node, view, objection, r) ==
  [type |-> "ViewChange", node |-> node, view |-> view,
   objection |-> objection, reward |-> r]

(***************************************************************************)
(* III.2: "prepare <a_p, y_p, y_final, v_p, r_p>", from the primary, or    *)
(* passed on by a validator.                                               *)
(***************************************************************************)
Prepare(primary, label, final, view, r) ==
  [type |-> "Prepare", primary |-> primary, label |-> label,
   final |-> final, view |-> view, reward |-> r]

(***************************************************************************)
(* III.2: "commit <a_j, y_j, y_final, v_j, r_j>".                          *)
(***************************************************************************)
Commit(node, label, final, view, r) ==
  [type |-> "Commit", node |-> node, label |-> label, final |-> final,
   view |-> view, reward |-> r]

(***************************************************************************)
(* III: the primary "conveys the network's final decision".                *)
(***************************************************************************)
Decision(primary, label, view) ==
  [type |-> "Decision", primary |-> primary, label |-> label,
   view |-> view]

(***************************************************************************)
(* The paper's messages name no sample.  With name_sample = "yes" they do. *)
(***************************************************************************)
Named(m, sample) ==
  IF name_sample = "yes" /\ agree_on = "label"
    THEN [f \in DOMAIN m \cup {"sample"} |-> IF f = "sample" THEN sample ELSE m[f]]
    ELSE m

(***************************************************************************)
(* The node that a message names as its author.  Channels authenticate the *)
(* sender, and only a relayed prepare has another author.                  *)
(***************************************************************************)
Author(m) ==
  IF "primary" \in DOMAIN m     THEN m.primary
  ELSE IF "leader" \in DOMAIN m THEN m.leader
  ELSE m.node

(***************************************************************************)
(* Every message that node n can sign in view v with these labels,         *)
(* whatever it has received.  Rewards in messages have no effect; they are *)
(* 0 here.                                                                 *)
(***************************************************************************)
LabelMessage(n, v, labels) ==
       (IF n = Primary(v)
          THEN {PrePrepare(n, l, v, Zero) : l \in labels} \cup
               {Decision(n, l, v) : l \in labels}
          ELSE {})
  \cup {NodePrediction(n, l, v) : l \in labels}
  \cup {ViewChange(n, v + 1, vo, Zero) : vo \in BOOLEAN}
  \cup {Prepare(Primary(v), l, final, v, Zero) : l \in labels, final \in labels}
  \cup {Commit(n, l, l, v, Zero) : l \in labels}
-----------------------------------------------------------------------------
(***************************************************************************)
(* The messages of module Ballots: a signed label; the leader's proposal   *)
(* of evidence, with the highest lock that it has heard of; prepares and   *)
(* commits; a change of ballot; and the proof of a decision.               *)
(***************************************************************************)
SignedPrediction(node, sample, label) ==
  [type |-> "SignedPrediction", node |-> node, sample |-> sample,
   label |-> label]

Proposal(leader, sample, ballot, evidence, certificate) ==
  [type |-> "Proposal", leader |-> leader, sample |-> sample,
   ballot |-> ballot, evidence |-> evidence, lock |-> certificate]

EvidencePrepare(node, sample, ballot, evidence) ==
  [type |-> "EvidencePrepare", node |-> node, sample |-> sample,
   ballot |-> ballot, evidence |-> evidence]

EvidenceCommit(node, sample, ballot, evidence) ==
  [type |-> "EvidenceCommit", node |-> node, sample |-> sample,
   ballot |-> ballot, evidence |-> evidence]

BallotChange(node, sample, ballot, certificate) ==
  [type |-> "BallotChange", node |-> node, sample |-> sample,
   ballot |-> ballot, lock |-> certificate]

DecisionProof(node, sample, ballot, evidence, signers) ==
  [type |-> "DecisionProof", node |-> node, sample |-> sample,
   ballot |-> ballot, evidence |-> evidence, signers |-> signers]

(***************************************************************************)
(* The messages of module Broadcast: a prediction with the signatures of   *)
(* all signers, its author's included; and a single such signature.        *)
(***************************************************************************)
Relay(node, prediction, signers) ==
  [type |-> "Relay", node |-> node, prediction |-> prediction,
   signers |-> signers]

Endorsement(node, prediction) ==
  [type |-> "Endorsement", node |-> node, prediction |-> prediction]

EvidenceMessageTypes ==
  {"SignedPrediction", "Proposal", "EvidencePrepare", "EvidenceCommit",
   "BallotChange", "DecisionProof"}

(***************************************************************************)
(* The order in which kept messages of one view or ballot are handled.     *)
(***************************************************************************)
Kinds ==
  <<"PrePrepare", "NodePrediction", "ViewChange", "Prepare", "Commit",
    "Decision", "SignedPrediction", "Proposal", "EvidencePrepare",
    "EvidenceCommit", "BallotChange", "DecisionProof", "Relay">>

(***************************************************************************)
(* Proof that the signers have prepared the evidence in the ballot.  A     *)
(* node that has committed is locked on it.  NoLock is below every lock.   *)
(***************************************************************************)
PreparedCertificate(ballot, evidence, signers) ==
  [ballot |-> ballot, evidence |-> evidence, signers |-> signers]

NoLock == PreparedCertificate(-1, <<>>, {})

(***************************************************************************)
(* Quoted(m) has the signed statements that message m quotes, and          *)
(* Statements(m) also m itself.  Nobody can forge a signature, so a        *)
(* message can be sent only after the statements that it quotes.           *)
(***************************************************************************)
LOCAL Elements(sequence) == {sequence[i] : i \in DOMAIN sequence}

LOCAL QuotedLock(sample, certificate) ==
  Elements(certificate.evidence) \cup
  {EvidencePrepare(n, sample, certificate.ballot, certificate.evidence) :
     n \in certificate.signers}

Quoted(m) ==
  CASE m.type = "Proposal" ->
         Elements(m.evidence) \cup QuotedLock(m.sample, m.lock)
    [] m.type \in {"EvidencePrepare", "EvidenceCommit"} ->
         Elements(m.evidence)
    [] m.type = "BallotChange" -> QuotedLock(m.sample, m.lock)
    [] m.type = "DecisionProof" ->
         Elements(m.evidence) \cup
         {EvidenceCommit(n, m.sample, m.ballot, m.evidence) :
            n \in m.signers}
    [] m.type = "Relay" ->
         {IF n = m.prediction.node THEN m.prediction
                                   ELSE Endorsement(n, m.prediction) :
            n \in m.signers}
    [] OTHER -> {}

Statements(m) ==
  Quoted(m) \cup
  (IF m.type \in {"SignedPrediction", "EvidencePrepare", "EvidenceCommit"}
     THEN {m}
     ELSE {})
-----------------------------------------------------------------------------
(***************************************************************************)
(* A message on its way, with its sender and its recipients.               *)
(***************************************************************************)
Packet(sender, recipients, message) ==
  [sender |-> sender, recipients |-> recipients, message |-> message]
-----------------------------------------------------------------------------
Received(sender, message) ==
  [type |-> "Received", sender |-> sender, message |-> message]

(***************************************************************************)
(* Eq. (2), (3): the node's own network has classified a sample.           *)
(***************************************************************************)
Classified(index, prediction) ==
  [type |-> "Sample", index |-> index, prediction |-> prediction]

TimeOut(view) == [type |-> "TimeOut", view |-> view]

CollectionClosed(view) == [type |-> "CollectionClosed", view |-> view]

(***************************************************************************)
(* The node has waited too long for a ballot; `again' says that no quorum  *)
(* has entered the ballot yet.  The second event is the end of the round   *)
(* in which the ballot's leader collects predictions.                      *)
(***************************************************************************)
BallotTimeOut(sample, ballot, again) ==
  [type |-> "BallotTimeOut", sample |-> sample, ballot |-> ballot,
   again |-> again]

(***************************************************************************)
(* A lock-step round is over, counted from the round in which the sample   *)
(* arrived.                                                                *)
(***************************************************************************)
RoundEnded(sample, number) ==
  [type |-> "RoundEnded", sample |-> sample, round |-> number]

BallotCollectionClosed(sample, ballot) ==
  [type |-> "BallotCollectionClosed", sample |-> sample, ballot |-> ballot]
=============================================================================
