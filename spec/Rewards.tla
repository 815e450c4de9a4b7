------------------------------ MODULE Rewards -------------------------------
(***************************************************************************)
(* Rewards, III.1, eq. (4): what primaries earn and lose, and which node   *)
(* has the highest reward.  The rules are those of                         *)
(* poqi_core/protocols/rules.py.                                           *)
(***************************************************************************)
EXTENDS Rationals, Readings

(***************************************************************************)
(* q of eq. (4): the reward of an accepted primary, and the initial        *)
(* reward of every node.                                                   *)
(***************************************************************************)
Earned == <<1, 1>>

(***************************************************************************)
(* REWARD, eq. (4), first case: the rewards of all nodes after `primary'   *)
(* has kept the majority.                                                  *)
(***************************************************************************)
Rewarded(rewards, primary) ==
  [rewards EXCEPT ![primary] = IF reward = "set" THEN Earned ELSE Plus(@, Earned)]

(***************************************************************************)
(* Half of a reward.  If the half needs a larger denominator than          *)
(* Precision, it is rounded down to a multiple of 1/Precision, so that     *)
(* numbers stay small.                                                     *)
(***************************************************************************)
Precision == 65536

Half(x) ==
  LET half  == InLowestTerms(x[1], 2 * x[2])
      whole == x[1] \div x[2]
      rest  == x[1] % x[2]
      unit  == Precision \div 2
  IN  IF half[2] <= Precision
        THEN half
        ELSE InLowestTerms(whole * unit + (rest * unit) \div x[2], Precision)

(***************************************************************************)
(* PENALTY, eq. (4), second case: the rewards of all nodes after           *)
(* `primary' was rejected.                                                 *)
(***************************************************************************)
Penalised(rewards, primary) == [rewards EXCEPT ![primary] = Half(@)]

(***************************************************************************)
(* III.3: the node with the highest reward; the lowest one if there are    *)
(* several.                                                                *)
(***************************************************************************)
MostHonest(nodes, rewards) ==
  CHOOSE n \in nodes : \A m \in nodes :
    /\ AtMost(rewards[m], rewards[n])
    /\ rewards[m] = rewards[n] => n <= m

(***************************************************************************)
(* III.3, "the most qualified group": the label whose nodes together hold  *)
(* most reward; of several such groups, the one with the most honest node. *)
(* `labels' maps some nodes, at least one, to their labels.                *)
(***************************************************************************)
MostQualified(labels, rewards) ==
  LET nodes   == DOMAIN labels
      held(n) == Sum(rewards, {m \in nodes : labels[m] = labels[n]})
      best    == {n \in nodes : \A m \in nodes : AtMost(held(m), held(n))}
  IN  labels[MostHonest(best, rewards)]
=============================================================================
