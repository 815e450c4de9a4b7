---------------------------- MODULE MCAgreement -----------------------------
(***************************************************************************)
(* The model in which TLC finds that the published protocol violates       *)
(* agreement.  README.md has the command.  The model has too many states   *)
(* to explore, so TLC draws random runs.                                   *)
(***************************************************************************)
EXTENDS MCPoQI

(***************************************************************************)
(* What the honest nodes predict for two samples: node 3 alone predicts    *)
(* label 1 for the first, and all predict it for the second.               *)
(***************************************************************************)
OneDissents ==
  {<<[n \in Honest |-> IF n = 3 THEN 1 ELSE 0], [n \in Honest |-> 1]>>}
=============================================================================
