------------------------------ MODULE MCRounds ------------------------------
(***************************************************************************)
(* The model of module Rounds for TLC.                                     *)
(***************************************************************************)
EXTENDS Rounds, TLC

(***************************************************************************)
(* The properties are only about the nodes that never crash.               *)
(***************************************************************************)
PredictedByCorrect ==
  [i \in DOMAIN predicted |-> [n \in Correct |-> predicted[i][n]]]

INSTANCE Properties WITH Honest <- Correct, predicted <- PredictedByCorrect

(***************************************************************************)
(* Prints the violated properties of each state, see module MCPoQI.        *)
(***************************************************************************)
Reported == PrintT("broken " \o ToString(Broken(outcome = "median")))
=============================================================================
