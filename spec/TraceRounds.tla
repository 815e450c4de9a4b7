----------------------------- MODULE TraceRounds ----------------------------
(***************************************************************************)
(* A recorded run as a behaviour of module Rounds.  While `beyond' is      *)
(* empty, each step is one of Rounds' actions, or leaves its variables     *)
(* unchanged.                                                              *)
(***************************************************************************)
EXTENDS MCRounds, TraceSteps

VARIABLES
  now,     \* The number of the round, as the file counts.
  missing  \* The lost deliveries that would still be on their way.

TraceInit == Init /\ Begins(state, shown) /\ now = 0 /\ missing = {}

(***************************************************************************)
(* A lie is matched by its effect: some message of the specified adversary *)
(* must lead to the same state.                                            *)
(***************************************************************************)
TakesLie(n, e) ==
  IF HasEffect(state[n], e)
    THEN /\ Happens(n, e)
         /\ UNCHANGED <<due, told>>
         /\ beyond' = IF DeliverByzantine(n) THEN beyond ELSE beyond \cup {"lie"}
    ELSE UNCHANGED <<vars, beyond>>

(***************************************************************************)
(* In module Rounds an early message waits in the network, even if its     *)
(* recipient would keep it.                                                *)
(***************************************************************************)
TakesEarly(n, e) ==
  IF HasEffect(state[n], e)
    THEN /\ Happens(n, e)
         /\ due' = [due EXCEPT ![n] = @ \ {e}]
         /\ beyond' = beyond \cup {"early"}
         /\ UNCHANGED told
    ELSE UNCHANGED <<vars, beyond>>

Takes(n, e) ==
  IF IsLie(e, on_record)
    THEN TakesLie(n, e)
  ELSE IF e \in due[n] /\ Waits(state[n], e)
    THEN TakesEarly(n, e)
    ELSE /\ UNCHANGED beyond
         /\ IF e \in due[n]
              THEN /\ Happens(n, e)
                   /\ due' = [due EXCEPT ![n] = @ \ {e}]
                   /\ UNCHANGED told
                   /\ IF Arrive(n) THEN TRUE ELSE FALSE
              ELSE \/ e \in RoundEnds(state[n]) /\ Tell(n)
                   \/ e \in TimeOuts(state[n]) /\ RunOutEarly(n)

(***************************************************************************)
(* The file does not say which messages are lost, so TLC tries them all.   *)
(* It need not try one that arrives in the next round, or whose round the  *)
(* run does not reach.                                                     *)
(***************************************************************************)
MayBeLost(d) ==
  /\ now < Steps[Len(Steps)].round \/ "termination" \in Violated
  /\ ~ \E k \in taken + 1 .. Len(Steps) : /\ Steps[k].round = now + 1
                                          /\ Steps[k].node = d.to
                                          /\ Steps[k].event = d.event

NotesLosses(n, e) ==
  LET lost == {d \in Deliveries(n, Step(state[n], e), round) :
                 d.event \notin next_round'[d.to]}
  IN  IF losses' = losses
        THEN UNCHANGED missing
        ELSE /\ {d \in lost : ~ MayBeLost(d)} = {}
             /\ missing' = missing \cup lost

TakesStep(s) ==
  /\ s.round = now
  /\ Takes(s.node, s.event)
  /\ NotesLosses(s.node, s.event)
  /\ Counts(s, state, shown, state', shown')
  /\ UNCHANGED now
-----------------------------------------------------------------------------
Matters(n, e) == InScope(state[n]) /\ Acts(state[n], e)

(***************************************************************************)
(* PoQI loses a message when it would arrive, and module Rounds when it is *)
(* sent.  So a file counts a round whose messages are all lost, which      *)
(* Rounds does not have.  Here that round prolongs the one before.         *)
(***************************************************************************)
AreAllLost(deliveries) ==
  /\ \E d \in deliveries : Matters(d.to, d.event)
  /\ \A n \in Honest :
       /\ ~ Lacks(n)
       /\ \A e \in next_round[n] \cup DueInput(predicted, n, state[n])
                     \cup RoundEnds(state[n]) : ~ Matters(n, e)

(***************************************************************************)
(* The round could end, but the next one would be the same, with the same  *)
(* `events' due.  This is written out, as TLC takes very long to compute   *)
(* ENABLED EndRound.                                                       *)
(***************************************************************************)
Rests(events) ==
  LET held == [n \in Honest |->
                 {e \in events[n] : e.type = "Received" /\ Waits(state[n], e)}]
  IN  /\ told = {} /\ signing = {} /\ NextRound = round
      /\ \A n \in Honest : next_round[n] = {} /\ ~ Lacks(n)
      /\ events = DueInRound(state, held, round)

(***************************************************************************)
(* Time passes towards round `target'.  Module Rounds has no round that    *)
(* changes nothing, while a run can rest for any number of them.           *)
(***************************************************************************)
Awaits(target) ==
  /\ now < target
  /\ missing' = {d \in missing : Waits(state[d.to], d.event)}
  /\ UNCHANGED <<taken, agrees, beyond>>
  /\ \/ EndRound /\ now' = now + 1
     \/ AreAllLost(missing) /\ now' = now + 1 /\ UNCHANGED vars
     \/ Rests(due) /\ now' = target /\ UNCHANGED vars

(***************************************************************************)
(* The messages that are still due at `nodes' are lost, as PoQI loses      *)
(* them.  This goes beyond the specification.  A run needs it only if the  *)
(* additional round matters, as it can to a temporary partition.           *)
(***************************************************************************)
LosesOnArrival(nodes) ==
  LET LostAt(n) == {e \in due[n] : e.type = "Received" /\ Matters(n, e)}
      count     == Cardinality(UNION {{n} \X LostAt(n) : n \in nodes})
  IN  /\ losses > 0
      /\ count \in 1 .. losses
      /\ losses' = losses - count
      /\ due' = [n \in Honest |-> IF n \in nodes THEN due[n] \ LostAt(n) ELSE due[n]]
      /\ beyond' = beyond \cup {"loss"}
      /\ UNCHANGED <<predicted, state, shown, next_round, told, on_record,
                     signing, round, taken, agrees, now, missing>>
-----------------------------------------------------------------------------
(***************************************************************************)
(* A deadlock can show only some rounds after the last step.               *)
(***************************************************************************)
TraceNext ==
  << /\ agrees
     /\ IF taken < Len(Steps)
          THEN \E s \in {Steps[taken + 1]} :
                 \/ TakesStep(s)
                 \/ Awaits(s.round)
                 \/ now < s.round /\ LosesOnArrival(Honest \ told)
                 \/ s.event.type = "RoundEnded" /\ LosesOnArrival({s.node})
          ELSE /\ "termination" \in Violated
               /\ \/ EndRound /\ UNCHANGED <<taken, agrees, beyond, now, missing>>
                  \/ LosesOnArrival(Honest \ told)
  >>_<<taken, now, vars>>

TraceNextOrFail == TraceNext \/ FailsUnlessConfirmed

Report == Reports(taken < Len(Steps) => Steps[taken + 1].round = now, Broken(TRUE))
=============================================================================
