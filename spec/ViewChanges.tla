----------------------------- MODULE ViewChanges ----------------------------
(***************************************************************************)
(* View change, III.1: pre-prepares, votes against the primary, rejection. *)
(* The rules are those of poqi_core/protocols/published.py.                *)
(***************************************************************************)
EXTENDS Conflicts

(***************************************************************************)
(* Remember the first label that `primary' proposes for the sample, in     *)
(* case of a conflict.                                                     *)
(***************************************************************************)
RememberProposal(t, primary, label) ==
  IF t.state.heard # <<>> /\ t.state.heard[primary] = NoLabel
    THEN [t EXCEPT !.state.heard[primary] = label]
    ELSE t

(***************************************************************************)
(* REJECTION, III.1: the node rejects the primary once sum(vo)/N >= 0.5 by *)
(* its own count.  The next view begins, or the next sample after          *)
(* ConflictAfter rejections in a row.                                      *)
(***************************************************************************)
RejectIfOutvoted(t) ==
  LET s        == t.state
      left     == [Emit(t, Rejected(s.sample, s.view)) EXCEPT
                     !.state.rewards = Penalised(@, ViewPrimary(t)),
                     !.state.view    = @ + 1,
                     !.state.log     = EmptyLog]
  IN  IF ~ Rejects(Cardinality(s.log.objectors)) THEN t
      ELSE IF left.state.view - s.opened >= ConflictAfter THEN DeclareConflict(left)
      ELSE left

(***************************************************************************)
(* III.1: "immediately multi-cast a view-change message to the rest of the *)
(* validators".                                                            *)
(***************************************************************************)
MulticastVote(t) ==
  LET s == t.state
  IN  Send(t,
           ViewChange(s.node, s.view + 1, TRUE, OwnReward(t)),
           IF primary_hears_view_change = "yes"
             THEN Node
             ELSE Node \ {ViewPrimary(t)})

CountVote(t, voter) ==
  RejectIfOutvoted([t EXCEPT !.state.log.objectors = @ \cup {voter}])

VoteAgainstPrimary(t) ==
  LET voted == [MulticastVote(t) EXCEPT !.state.log.objected = TRUE]
  IN  IF own_vote = "sent" THEN CountVote(voted, t.state.node) ELSE voted

(***************************************************************************)
(* OTHER_VIEW, III.1, "or if v_j # v_p": with other_view = "vote", the     *)
(* proposal of another view's primary makes a validator vote against its   *)
(* current primary.  With the validator's own label the vote would have vo *)
(* = 0 and count for nothing, so it is not sent.  In module PoQI a         *)
(* proposal can arrive again, and cause a vote in each view.               *)
(***************************************************************************)
OnOtherView(t, m) ==
  LET s == t.state
  IN  IF /\ other_view = "vote"
         /\ ~ IsPrimary(t)
         /\ ~ s.log.objected
         /\ name_sample = "yes" => m.sample = s.sample
         /\ s.prediction \notin {NoLabel, m.label}
        THEN VoteAgainstPrimary(t)
        ELSE Ignore(t, Misplacement(t, m.view))

(***************************************************************************)
(* AGREE, OBJECT, eq. (3): a validator compares the primary's label with   *)
(* its own.  It sends its prediction to the primary, or votes against the  *)
(* primary.                                                                *)
(***************************************************************************)
OnPrePrepare(t, m) ==
  LET s      == t.state
      log    == s.log
      agrees == m.label = s.prediction
      heard  == [RememberProposal(t, m.primary, m.label) EXCEPT
                   !.state.log.heard  = TRUE,
                   !.state.log.agreed = agrees]
  IN  CASE m.primary # Primary(m.view) -> Ignore(t, "NOT_THE_PRIMARY")
        [] m.primary = Primary(m.view) /\ Misplaced(t, m.view) ->
             OnOtherView(t, m)
        [] m.primary = Primary(m.view) /\ ~ Misplaced(t, m.view) ->
             IF s.prediction = NoLabel
               THEN Ignore(t, "EARLY")
             ELSE IF log.heard
               THEN Ignore(t, "DUPLICATE")
             ELSE IF agrees
               THEN Send(heard,
                         NodePrediction(s.node, s.prediction, s.view),
                         {m.primary})
             ELSE IF log.objected
               THEN heard
               ELSE VoteAgainstPrimary(heard)

(***************************************************************************)
(* VOTE_LOG, III.1: a node counts a validator's vote against the primary   *)
(* of its view.                                                            *)
(***************************************************************************)
OnViewChange(t, m) ==
  CASE ~ m.objection -> Ignore(t, "NO_OBJECTION")
    [] m.objection ->
         IF Misplaced(t, m.view - 1)
           THEN Ignore(t, Misplacement(t, m.view - 1))
         ELSE IF m.node = ViewPrimary(t)
           THEN Ignore(t, "NOT_A_VALIDATOR")
         ELSE IF IsPrimary(t) /\ primary_hears_view_change = "no"
           THEN Ignore(t, "NOT_FOR_THIS_NODE")
         ELSE IF m.node = t.state.node /\ ~ t.state.log.objected
           THEN Ignore(t, "UNEXPECTED")
         ELSE IF m.node \in t.state.log.objectors
           THEN Ignore(t, "DUPLICATE")
           ELSE CountVote(t, m.node)

(***************************************************************************)
(* TIME_OUT, II on PBFT: a validator has waited too long and votes against *)
(* the primary.                                                            *)
(***************************************************************************)
OnTimeOut(t, e) ==
  IF timeout = "none"
    THEN Ignore(t, "NOT_BINDING")
  ELSE IF Misplaced(t, e.view)
    THEN Ignore(t, Misplacement(t, e.view))
  ELSE IF IsPrimary(t)
    THEN Ignore(t, "NOT_A_VALIDATOR")
  ELSE IF t.state.log.objected
    THEN Ignore(t, "DUPLICATE")
    ELSE VoteAgainstPrimary(t)
=============================================================================
