----------------------------- MODULE Properties -----------------------------
(***************************************************************************)
(* The properties that the protocol promises, as predicates over the       *)
(* records of the honest nodes.  Names and meanings are those of           *)
(* poqi_core/properties.py.                                                *)
(***************************************************************************)
EXTENDS Integers, Sequences, FiniteSets

CONSTANTS Honest, Sample, NoLabel

VARIABLES
  predicted,  \* As in module PoQI.
  shown,      \* As in module PoQI.
  Stuck       \* Whether no honest node can take another step, see modules
              \* PoQI and Rounds.

LOCAL Range(f) == {f[i] : i \in DOMAIN f}

LOCAL Samples(history) == {entry[1] : entry \in Range(history)}

(***************************************************************************)
(* No two honest nodes decide different labels for a sample, or a label    *)
(* and the agreement that there is none.                                   *)
(***************************************************************************)
Agreement ==
  \A n, m \in Honest :
    n # m =>
      \A mine \in Range(shown[n].history) :
        /\ \A theirs \in Range(shown[m].history) :
             mine[1] = theirs[1] => mine[2] = theirs[2]
        /\ mine[1] \notin Range(shown[m].undecided)

(***************************************************************************)
(* A sample occurs at most once in an honest history.                      *)
(***************************************************************************)
Integrity ==
  \A n \in Honest :
    LET history == shown[n].history
    IN  \A i, j \in DOMAIN history :
          history[i][1] = history[j][1] => i = j

(***************************************************************************)
(* One of two sequences is a prefix of the other.                          *)
(***************************************************************************)
LOCAL Comparable(one, other) ==
  \A i \in DOMAIN one \cap DOMAIN other : one[i] = other[i]

LOCAL PrefixesWithout(samples) ==
  \A n, m \in Honest :
    LET Kept(entry) == entry[1] \notin samples
    IN  n < m => Comparable(SelectSeq(shown[n].history, Kept),
                            SelectSeq(shown[m].history, Kept))

(***************************************************************************)
(* Honest histories, without the samples that any honest node treated as a *)
(* conflict, are prefixes of one another.                                  *)
(***************************************************************************)
TotalOrder ==
  PrefixesWithout(UNION {Range(shown[n].conflicts) : n \in Honest})

(***************************************************************************)
(* Honest histories, conflict samples included, are prefixes of one        *)
(* another.                                                                *)
(***************************************************************************)
TotalOrderStrict == PrefixesWithout({})

(***************************************************************************)
(* A decided label was predicted by an honest node.                        *)
(***************************************************************************)
DecidedValidity ==
  \A n \in Honest : \A entry \in Range(shown[n].history) :
    entry[2] \in Range(predicted[entry[1] + 1])

(***************************************************************************)
(* A decided number lies between two that honest nodes predicted, or is one *)
(* of them.                                                                 *)
(***************************************************************************)
RangeValidity ==
  \A n \in Honest : \A entry \in Range(shown[n].history) :
    LET numbers == Range(predicted[entry[1] + 1]) \ {-1}
    IN  /\ \E number \in numbers : number <= entry[2]
        /\ \E number \in numbers : number >= entry[2]

(***************************************************************************)
(* All honest nodes predict one label; -1 is an abstention.                *)
(***************************************************************************)
Unanimous(sample) ==
  LET labels == Range(predicted[sample + 1])
  IN  Cardinality(labels) = 1 /\ -1 \notin labels

(***************************************************************************)
(* If all honest nodes predict one label, no other label is decided, and   *)
(* the nodes do not agree that there is none.                              *)
(***************************************************************************)
Unanimity ==
  \A n \in Honest :
    /\ \A entry \in Range(shown[n].history) :
         Unanimous(entry[1]) => entry[2] \in Range(predicted[entry[1] + 1])
    /\ \A sample \in Range(shown[n].undecided) : ~ Unanimous(sample)

(***************************************************************************)
(* If all honest nodes predict one label, the sample causes no conflict.   *)
(***************************************************************************)
Acceptance ==
  \A n \in Honest : \A sample \in Range(shown[n].conflicts) :
    ~ Unanimous(sample)

(***************************************************************************)
(* Honest nodes that left a view left it with the same outcome: the same   *)
(* decided label, or all rejected the primary, or all passed it over.      *)
(***************************************************************************)
ViewConsistency ==
  \A n, m \in Honest :
    n < m =>
      \A mine \in Range(shown[n].outcomes), theirs \in Range(shown[m].outcomes) :
        mine[1] = theirs[1] => mine = theirs

(***************************************************************************)
(* Honest nodes that finished the same view hold the same rewards.         *)
(***************************************************************************)
RewardConsistency ==
  \A n, m \in Honest :
    n < m =>
      \A mine \in Range(shown[n].rewards), theirs \in Range(shown[m].rewards) :
        mine[1] = theirs[1] => mine[2] = theirs[2]

(***************************************************************************)
(* No two honest nodes compute the outcome of a sample from different      *)
(* evidence.                                                               *)
(***************************************************************************)
EvidenceAgreement ==
  \A n, m \in Honest :
    n < m =>
      \A mine \in Range(shown[n].evidence), theirs \in Range(shown[m].evidence) :
        mine[1] = theirs[1] => mine = theirs

(***************************************************************************)
(* Every honest node has decided every sample, or agreed that it has no    *)
(* label.                                                                  *)
(***************************************************************************)
AllDecided ==
  \A n \in Honest :
    Sample \subseteq Samples(shown[n].history) \cup Range(shown[n].undecided)

(***************************************************************************)
(* A run never comes to a dead end, in which an honest node is undecided   *)
(* although no honest step is left.                                        *)
(***************************************************************************)
NoDeadEnd == Stuck => AllDecided

(***************************************************************************)
(* In a fair network every honest node decides every sample.               *)
(***************************************************************************)
Termination == <>AllDecided
-----------------------------------------------------------------------------
(***************************************************************************)
(* The names of the violated properties.  Only numbers have a range.       *)
(***************************************************************************)
LOCAL Unless(holds, name) == IF holds THEN {} ELSE {name}

Broken(are_numbers) ==
       Unless(Agreement, "agreement")
  \cup Unless(Integrity, "integrity")
  \cup Unless(TotalOrder, "total-order")
  \cup Unless(TotalOrderStrict, "total-order-strict")
  \cup Unless(DecidedValidity, "decided-validity")
  \cup Unless(Unanimity, "unanimity")
  \cup Unless(Acceptance, "acceptance")
  \cup Unless(ViewConsistency, "view-consistency")
  \cup Unless(RewardConsistency, "reward-consistency")
  \cup Unless(EvidenceAgreement, "evidence-agreement")
  \cup Unless(NoDeadEnd, "termination")
  \cup Unless(are_numbers => RangeValidity, "range-validity")
=============================================================================
