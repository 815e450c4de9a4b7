-------------------------------- MODULE Step --------------------------------
(***************************************************************************)
(* The transition function.  Step(s, e) is the turn in which event e       *)
(* happens to a node in state s, with the next state, the packets that the *)
(* node sends, and the facts about it.  If the event has no effect, the    *)
(* state stays the same and the turn's remark has the reason.  The rules   *)
(* are those of poqi_core/step.py.                                         *)
(***************************************************************************)
EXTENDS NormalOperation, Broadcast

HasBallots == agree_on = "evidence"

HasBroadcast == agree_on = "broadcast"

UsesEvidence == HasBallots \/ HasBroadcast

(***************************************************************************)
(* Whether a message belongs to the protocol that the nodes follow.        *)
(***************************************************************************)
IsKnown(m) == CASE HasBallots   -> m.type \in EvidenceMessageTypes
                [] HasBroadcast -> m.type = "Relay"
                [] OTHER        -> m.type \notin
                                     EvidenceMessageTypes \cup {"Relay"}

TimerTypes == CASE HasBallots   -> {"BallotTimeOut", "BallotCollectionClosed"}
                [] HasBroadcast -> {"RoundEnded"}
                [] OTHER        -> {"TimeOut", "CollectionClosed"}

(***************************************************************************)
(* Apply the rule for a message from `sender'. Only a prepare can be       *)
(* passed on in another node's name.                                       *)
(***************************************************************************)
Receive(t, sender, m) ==
  IF sender = t.state.node /\ ~ ReturnsToSender(m)
    THEN Ignore(t, "DUPLICATE")
  ELSE IF ~ IsKnown(m)
    THEN Ignore(t, "NOT_BINDING")
  ELSE IF /\ Finished(t.state)
          /\ ~ (m.type = "BallotChange" /\ Proofs > 0)
    THEN Ignore(t, "FINISHED")
  ELSE IF m.type # "Prepare" /\ Author(m) # sender
    THEN Ignore(t, "NOT_THE_SENDER")
  ELSE IF HasBallots
    THEN ReceiveEvidence(t, m)
  ELSE IF HasBroadcast
    THEN OnRelay(t, m)
    ELSE ReceiveLabel(t, sender, m)

Handle(t, e) ==
  IF e.type = "Received"
    THEN Receive(t, e.sender, e.message)
  ELSE IF Finished(t.state)
    THEN Ignore(t, "FINISHED")
  ELSE IF e.type = "Sample"
    THEN CASE HasBallots   -> OnSampleOfEvidence(t, e)
           [] HasBroadcast -> OnSampleOfBroadcast(t, e)
           [] OTHER        -> OnSample(t, e)
  ELSE IF e.type \notin TimerTypes
    THEN Ignore(t, "NOT_BINDING")
    ELSE CASE e.type = "TimeOut"                -> OnTimeOut(t, e)
           [] e.type = "CollectionClosed"       -> OnCollectionClosed(t, e)
           [] e.type = "BallotTimeOut"          -> OnBallotTimeOut(t, e)
           [] e.type = "BallotCollectionClosed" -> OnBallotCollectionClosed(t, e)
           [] e.type = "RoundEnded"             -> OnRoundEnded(t, e)

(***************************************************************************)
(* EARLY: the reasons to ignore an event that can have an effect later.    *)
(***************************************************************************)
WaitingRemarks == {"EARLY", "LOCKED", "FEW_IN_BALLOT"}

(***************************************************************************)
(* The order in which kept messages are handled: by view or sample, by     *)
(* ballot, by kind, by sender.                                             *)
(***************************************************************************)
Kind(m) == CHOOSE k \in DOMAIN Kinds : Kinds[k] = m.type

When(m) == CASE m.type = "ViewChange" -> m.view - 1
             [] m.type = "Relay"      -> m.prediction.sample
             [] UsesEvidence /\ m.type # "Relay" -> m.sample
             [] OTHER                 -> m.view

BallotOf(m) == IF HasBallots /\ m.type # "SignedPrediction" THEN m.ballot ELSE 0

Place(e) == <<When(e.message), BallotOf(e.message), Kind(e.message), e.sender>>

Before(e, other) ==
  LET one == Place(e)
      two == Place(other)
  IN  \E k \in 1 .. 4 : one[k] < two[k] /\ \A j \in 1 .. k - 1 : one[j] = two[j]

IsAhead(s, m) == When(m) > IF UsesEvidence THEN s.sample ELSE s.view

(***************************************************************************)
(* Whether a message contains valid evidence, or none at all.              *)
(***************************************************************************)
ShowsEvidence(m) ==
  CASE m.type = "SignedPrediction" -> TRUE
    [] m.type = "BallotChange"     ->
         m.lock # NoLock => IsEvidence(m.sample, m.lock.evidence)
    [] m.type = "Proposal"         ->
         /\ IsEvidence(m.sample, m.evidence)
         /\ m.lock # NoLock => IsEvidence(m.sample, m.lock.evidence)
    [] m.type = "DecisionProof"    ->
         /\ IsEvidence(m.sample, m.evidence)
         /\ Cardinality(m.signers) >= QuorumSize
    [] OTHER                       -> IsEvidence(m.sample, m.evidence)

(***************************************************************************)
(* The kept messages after the early event e.  Their number is bounded.    *)
(* With ballots a node keeps the latest message of each kind and sender,   *)
(* and one proof for each sample.  Otherwise it keeps one message of each  *)
(* kind, sender and view (or sample), up to N ahead.                       *)
(* In the core, a prediction about other inputs also replaces the kept one *)
(* of its sample.  Here, all predictions of a sample have the same inputs. *)
(***************************************************************************)
WithEarlyMessage(s, e) ==
  LET m      == e.message
      here   == IF UsesEvidence THEN s.sample ELSE s.view
      proof  == m.type = "DecisionProof"
      alike  == {k \in s.early : /\ k.message.type = m.type
                                 /\ proof \/ k.sender = e.sender}
      known  == {k \in alike : When(k.message) = When(m)}
      newer  == {k \in alike :
                   \/ When(k.message) > When(m)
                   \/ /\ When(k.message) = When(m)
                      /\ BallotOf(k.message) >= BallotOf(m)}
  IN  IF HasBallots
        THEN IF ~ ShowsEvidence(m) \/ (IF proof THEN known ELSE newer) # {}
               THEN s.early
               ELSE (IF proof THEN s.early ELSE s.early \ alike) \cup {e}
        ELSE IF When(m) > here + N \/ known # {}
               THEN s.early
               ELSE s.early \cup {e}

(***************************************************************************)
(* Let the node propose if the event has made it the primary of a new      *)
(* view.                                                                   *)
(***************************************************************************)
ThenPropose(t) ==
  IF t.remark # "none" \/ UsesEvidence THEN t ELSE ProposeIfPrimary(t)

(***************************************************************************)
(* Handle kept messages until none can take effect yet.                    *)
(***************************************************************************)
RECURSIVE RetryKept(_)
RetryKept(t) ==
  LET ready  == {e \in t.state.early :
                   /\ ~ IsAhead(t.state, e.message)
                   /\ Handle(t, e).remark \notin WaitingRemarks}
      first  == CHOOSE e \in ready : \A other \in ready :
                                       e = other \/ Before(e, other)
      taken  == ThenPropose(Handle(t, first))
      length == Len(t.facts)
      facts  == IF taken.state.rewards = t.state.rewards
                  THEN taken.facts
                  ELSE (t.facts \o <<RewardsSoFar(t.state.rewards)>>)
                         \o SubSeq(taken.facts, length + 1, Len(taken.facts))
  IN  IF ready = {}
        THEN t
        ELSE RetryKept([taken EXCEPT !.state.early = @ \ {first},
                                 !.remark      = "none",
                                 !.facts       = facts])

Step(s, e) ==
  LET t    == ThenPropose(Handle(Turn(s), e))
      kept == IF /\ KeepEarly
                 /\ e.type = "Received"
                 /\ t.remark \in WaitingRemarks
                THEN WithEarlyMessage(s, e)
                ELSE s.early
  IN  IF kept # s.early
        THEN RetryKept([Turn(s) EXCEPT !.state.early = kept])
      ELSE IF s.early = {} \/ t.state = s
        THEN t
        ELSE RetryKept(t)

HasEffect(s, e) ==
  IF KeepEarly THEN Step(s, e).state # s ELSE Handle(Turn(s), e).state # s
=============================================================================
