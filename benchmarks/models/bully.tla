---- MODULE bully ----
EXTENDS Naturals, Bags
Top == 2
Nodes == 0..Top
VARIABLES leader, phase, crashed, mayCrash, transit
vars == <<leader, phase, crashed, mayCrash, transit>>

Init == /\ leader = [n \in Nodes |-> Top]
        /\ phase = [n \in Nodes |-> "normal"]
        /\ crashed = {} /\ mayCrash \in Nodes
        /\ transit = EmptyBag

Sent(n, to, kind) == SetToBag({[from |-> n, to |-> m, kind |-> kind] : m \in to \ crashed})
Become(n, who, what, left) == /\ leader' = [leader EXCEPT ![n] = who]
                              /\ phase' = [phase EXCEPT ![n] = what]
                              /\ transit' = left
Stay(n, left) == Become(n, leader[n], phase[n], left)
Lead(n, left) == Become(n, n, "normal", left (+) Sent(n, {m \in Nodes : m < n}, "coordinator"))
Elect(n, left) == IF n = Top THEN Lead(n, left)
                  ELSE Become(n, leader[n], "electing", left (+) Sent(n, (n + 1)..Top, "election"))

Quiet == \A m \in BagToSet(transit) : m.from \in crashed
TimeOut(n) == /\ Quiet /\ n \notin crashed
              /\ IF phase[n] = "electing" THEN Lead(n, transit)
                 ELSE (leader[n] # n \/ phase[n] = "answered") /\ Elect(n, transit)

Receive(m) ==
    LET n == m.to
        left == transit (-) SetToBag({m})
        answered == left (+) Sent(n, {m.from}, "answer")
    IN IF m.kind = "election"
            THEN IF phase[n] = "normal" THEN Elect(n, answered) ELSE Stay(n, answered)
       ELSE IF m.kind = "coordinator" THEN Become(n, m.from, "normal", left)
       ELSE IF phase[n] = "electing" THEN Become(n, leader[n], "answered", left)
       ELSE Stay(n, left)

Step == (\E n \in Nodes : TimeOut(n)) \/ (\E m \in BagToSet(transit) : Receive(m))
Crash == /\ crashed' = {mayCrash} /\ UNCHANGED <<leader, phase>>
         /\ transit' = [m \in {k \in BagToSet(transit) : k.to # mayCrash} |-> transit[m]]
Next == ((Step /\ UNCHANGED crashed) \/ Crash) /\ UNCHANGED mayCrash
Spec == Init /\ [][Next]_vars

Holds == \A n, m \in Nodes \ crashed : leader[n] = n /\ leader[m] = m => n = m
====
