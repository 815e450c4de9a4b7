-------------------------- MODULE TraceAsynchronous -------------------------
(***************************************************************************)
(* A recorded run as a behaviour of module PoQI.  While `beyond' is empty, *)
(* each step is one of PoQI's actions, or leaves its variables unchanged.  *)
(***************************************************************************)
EXTENDS MCPoQI, TraceSteps

TraceInit == Init /\ Begins(state, shown)

CanHappen(n, e) ==
  CASE e.type = "Received" ->
         \E p \in sent : n \in p.recipients /\ e = Received(p.sender, p.message)
    [] e.type = "Sample"   -> e \in Answers(n)
    [] OTHER               -> e.type # "RoundEnded"

(***************************************************************************)
(* A lie is matched by its effect: some message of the specified adversary *)
(* must lead to the same state.                                            *)
(***************************************************************************)
Takes(n, e) ==
  IF ~ (IsLie(e, sent) \/ CanHappen(n, e))
    THEN FALSE
  ELSE IF ~ HasEffect(state[n], e)
    THEN UNCHANGED <<vars, beyond>>
  ELSE IF IsLie(e, sent)
    THEN /\ Happens(n, e)
         /\ beyond' = IF DeliverByzantine(n) THEN beyond ELSE beyond \cup {"lie"}
    ELSE /\ Happens(n, e)
         /\ IF Progress(n) THEN UNCHANGED beyond ELSE FALSE

TraceNext ==
  << /\ agrees
     /\ taken < Len(Steps)
     /\ \E s \in {Steps[taken + 1]} : /\ Takes(s.node, s.event)
                                      /\ Counts(s, state, shown, state', shown')
  >>_taken

TraceNextOrFail == TraceNext \/ FailsUnlessConfirmed

Report == Reports(TRUE, Broken(TRUE))
=============================================================================
