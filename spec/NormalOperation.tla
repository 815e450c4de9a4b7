--------------------------- MODULE NormalOperation --------------------------
(***************************************************************************)
(* Normal operation, III.2: propose, collect, prepare, commit, decide.     *)
(* The rules are those of poqi_core/protocols/published.py.                *)
(***************************************************************************)
EXTENDS ViewChanges

(***************************************************************************)
(* SAMPLE, eq. (2), (3): the node's own network has classified its sample. *)
(* HISTORY: a node that has decided a sample continues with the next one.  *)
(***************************************************************************)
OnSample(t, e) ==
  LET s     == t.state
      begun == BeginSample(t, e.index, s.view + 1)
  IN  IF e.index = s.sample + 1 /\ s.decided
        THEN IF IsLast(s.sample)
               THEN Ignore(t, "FINISHED")
               ELSE [begun EXCEPT !.state.prediction = e.prediction]
      ELSE IF e.index > s.sample
        THEN Ignore(t, "EARLY")
      ELSE IF e.index < s.sample
        THEN Ignore(t, "STALE")
      ELSE IF s.prediction # NoLabel
        THEN Ignore(t, "DUPLICATE")
        ELSE [t EXCEPT !.state.prediction = e.prediction]
-----------------------------------------------------------------------------
(***************************************************************************)
(* REWARD, III.1, eq. (4): reward the primary if it has kept the           *)
(* majority.  With reward_when = "decided" this is when the node decides   *)
(* in its view (`decides').  Otherwise it is once in a view, when the node *)
(* goes on without having rejected the primary.                            *)
(***************************************************************************)
RewardPrimary(t, decides) ==
  IF IF reward_when = "decided"
       THEN decides /\ ~ t.state.decided
       ELSE t.state.log.prepared = {} /\ t.state.log.decided = {}
    THEN [t EXCEPT !.state.rewards = Rewarded(@, ViewPrimary(t))]
    ELSE t

(***************************************************************************)
(* CONSENSUS, HISTORY, CONVEY, III.2: decide the sample, and the conflict  *)
(* samples before it.  The primary conveys the decision if nodes obey it.  *)
(* The next sample begins in the next view.                                *)
(***************************************************************************)
Decide(t, label) ==
  LET primary  == ViewPrimary(t)
      resolved == ResolveConflicts(RewardPrimary(t, TRUE), primary)
      s        == resolved.state
      entered  == Emit(resolved, Decided(s.sample, label, s.view, "consensus"))
      conveyed == IF primary = s.node /\ decide = "obey"
                    THEN Send(entered, Decision(primary, label, s.view), Node)
                    ELSE entered
  IN  IF stop_after_decision = "yes"
        THEN BeginSample(conveyed, s.sample + 1, s.view + 1)
        ELSE [conveyed EXCEPT !.state.decided     = TRUE,
                              !.state.log.decided = @ \cup {label}]

Committers(commits, final) ==
  {c[2] : c \in {c \in commits : c[1] = final}}

(***************************************************************************)
(* COMMIT_LOG, III.2: count a commit; decide on 2f+1 from different nodes. *)
(***************************************************************************)
CountCommit(t, agent, final) ==
  LET commits == t.state.log.commits \cup {<<final, agent>>}
      counted == [t EXCEPT !.state.log.commits = commits]
  IN  IF Cardinality(Committers(commits, final)) = QuorumSize
        THEN Decide(counted, final)
        ELSE counted

(***************************************************************************)
(* Whether the node decides on a quorum of commits.                        *)
(***************************************************************************)
CountsCommits(s, view) == Primary(view) = s.node \/ decide = "commits"
-----------------------------------------------------------------------------
Preparers(prepares, label, final) ==
  {p[3] : p \in {p \in prepares : p[1] = label /\ p[2] = final}}

(***************************************************************************)
(* COMMIT, III.2: commit on 2f+1 identical prepares from different nodes.  *)
(***************************************************************************)
CommitIfQuorum(t, label, final) ==
  LET s      == t.state
      log    == s.log
      agents == Preparers(log.prepares, label, final)
      marked == [t EXCEPT !.state.log.committed = {final},
                          !.state.log.prepares  = {}]
      sent   == Send(marked,
                     Commit(s.node, s.prediction, final, s.view,
                            OwnReward(t)),
                     IF decide = "commits" THEN Node
                                           ELSE {ViewPrimary(t)})
  IN  IF \/ Cardinality(agents) < QuorumSize
         \/ /\ commit_needs_prepare = "yes"
            /\ <<label, final>> \notin log.prepared
         \/ IsPrimary(t) /\ primary_commit_counts = "no"
        THEN t
      ELSE IF CountsCommits(s, s.view) /\ own_vote = "sent"
        THEN CountCommit(sent, s.node, final)
        ELSE sent

(***************************************************************************)
(* PREPARE_LOG, III.2: count a prepare, unless the node has committed.     *)
(***************************************************************************)
CountPrepare(t, agent, label, final) ==
  IF t.state.log.committed # {}
    THEN t
    ELSE [t EXCEPT !.state.log.prepares = @ \cup {<<label, final, agent>>}]

HasPrepared(t, label, final) ==
  LET granted  == RewardPrimary(t, FALSE)
      prepared == [granted EXCEPT !.state.log.prepared = {<<label, final>>}]
  IN  CommitIfQuorum(CountPrepare(prepared, t.state.node, label, final),
                     label, final)

(***************************************************************************)
(* COMBINE, III.2: the primary averages the collected predictions and      *)
(* sends the prepare to all nodes.                                         *)
(***************************************************************************)
MulticastPrepare(t) ==
  LET s     == t.state
      label == s.prediction
      sent  == Send([t EXCEPT !.state.log.collected = {}],
                    Prepare(s.node, label, label, s.view, OwnReward(t)),
                    Node)
  IN  HasPrepared(sent, label, label)

(***************************************************************************)
(* ELECTION, eq. (1), (2): the primary of a view that has just begun       *)
(* proposes its label to all.                                              *)
(***************************************************************************)
ProposeIfPrimary(t) ==
  LET s        == t.state
      label    == s.prediction
      heard    == [RememberProposal(t, s.node, label) EXCEPT
                     !.state.log.heard     = TRUE,
                     !.state.log.agreed    = TRUE,
                     !.state.log.collected = {s.node}]
      proposed == Send(heard,
                       PrePrepare(s.node, label, s.view, OwnReward(t)),
                       Node)
  IN  IF s.prediction = NoLabel \/ s.log.heard \/ ~ IsPrimary(t)
        THEN t
      ELSE IF Collect = 1
        THEN MulticastPrepare(proposed)
        ELSE proposed
-----------------------------------------------------------------------------
(***************************************************************************)
(* COLLECT, eq. (5): the primary collects the predictions that match its   *)
(* own.                                                                    *)
(***************************************************************************)
OnPrediction(t, m) ==
  LET s         == t.state
      log       == s.log
      collected == log.collected \cup {m.node}
      counted   == [t EXCEPT !.state.log.collected = collected]
  IN  IF Misplaced(t, m.view)
        THEN Ignore(t, Misplacement(t, m.view))
      ELSE IF ~ IsPrimary(t)
        THEN Ignore(t, "NOT_FOR_THIS_NODE")
      ELSE IF log.prepared # {}
        THEN Ignore(t, "PREPARED_ALREADY")
      ELSE IF ~ log.heard
        THEN Ignore(t, "EARLY")
      ELSE IF m.prediction # s.prediction
        THEN Ignore(t, "OTHER_LABEL")
      ELSE IF m.node \in log.collected
        THEN Ignore(t, "DUPLICATE")
      ELSE IF Cardinality(collected) >= Collect
        THEN MulticastPrepare(counted)
        ELSE counted

(***************************************************************************)
(* COLLECTION_CLOSED: the round in which predictions arrive is over        *)
(* (collect = "round").                                                    *)
(***************************************************************************)
OnCollectionClosed(t, e) ==
  IF ~ CollectsRound
    THEN Ignore(t, "NOT_BINDING")
  ELSE IF Misplaced(t, e.view)
    THEN Ignore(t, Misplacement(t, e.view))
  ELSE IF ~ IsPrimary(t)
    THEN Ignore(t, "NOT_FOR_THIS_NODE")
  ELSE IF t.state.log.prepared # {}
    THEN Ignore(t, "PREPARED_ALREADY")
  ELSE IF ~ t.state.log.heard
    THEN Ignore(t, "EARLY")
    ELSE MulticastPrepare(t)

(***************************************************************************)
(* PREPARE_LOG, RELAY, III.2: a node counts a prepare, which the primary   *)
(* sent or a validator passed on.  It passes on the primary's own prepare  *)
(* if view and label are its own.                                          *)
(* At most N different prepares and commits of each sender count, so that  *)
(* a faulty node cannot fill the memory.                                   *)
(***************************************************************************)
OnPrepare(t, sender, m) ==
  LET s        == t.state
      log      == s.log
      agents   == Preparers(log.prepares, m.label, m.final)
      ofSender == {p \in log.prepares : p[3] = sender}
      valid    == m.label = s.prediction /\ ~ log.objected
      relays   == valid /\ sender = m.primary /\ log.prepared = {}
      counted  == CountPrepare(t, sender, m.label, m.final)
      relayed  == Send(counted, m,
                       IF primary_commit_counts = "yes"
                         THEN Node
                         ELSE Node \ {m.primary})
  IN  IF m.primary # Primary(m.view)
        THEN Ignore(t, "NOT_THE_PRIMARY")
      ELSE IF Misplaced(t, m.view)
        THEN Ignore(t, Misplacement(t, m.view))
      ELSE IF IsPrimary(t) /\ primary_commit_counts = "no"
        THEN Ignore(t, "NOT_FOR_THIS_NODE")
      ELSE IF \/ s.prediction = NoLabel
              \/ IsPrimary(t) /\ log.prepared = {}
        THEN Ignore(t, "EARLY")
      ELSE IF check_final = "yes" /\ m.final # m.label
        THEN Ignore(t, "OTHER_FINAL")
      ELSE IF ~ valid /\ commit_needs_prepare = "yes"
        THEN Ignore(t, IF m.label # s.prediction THEN "OTHER_LABEL"
                                                 ELSE "VOTED_AGAINST")
      ELSE IF relays /\ ~ log.agreed
        THEN Ignore(t, "EARLY")
      ELSE IF sender \in agents \/ (log.committed # {} /\ ~ relays)
        THEN Ignore(t, "DUPLICATE")
      ELSE IF Cardinality(ofSender) >= N
        THEN Ignore(t, "TOO_MANY")
      ELSE IF relays
        THEN HasPrepared(relayed, m.label, m.final)
        ELSE CommitIfQuorum(counted, m.label, m.final)

(***************************************************************************)
(* COMMIT_LOG, III.2: a node counts the commits of its view.               *)
(***************************************************************************)
OnCommit(t, m) ==
  LET s       == t.state
      commits == s.log.commits
      agents  == Committers(commits, m.final)
  IN  IF ~ CountsCommits(s, m.view)
        THEN Ignore(t, "NOT_BINDING")
      ELSE IF Misplaced(t, m.view)
        THEN Ignore(t, Misplacement(t, m.view))
      ELSE IF m.node = Primary(m.view) /\ primary_commit_counts = "no"
        THEN Ignore(t, "NOT_A_VALIDATOR")
      ELSE IF m.node = s.node /\ m.final \notin s.log.committed
        THEN Ignore(t, "UNEXPECTED")
      ELSE IF \/ m.node \in agents
              \/ Cardinality(agents) >= QuorumSize
              \/ m.final \in s.log.decided
        THEN Ignore(t, "DUPLICATE")
      ELSE IF Cardinality({c \in commits : c[2] = m.node}) >= N
        THEN Ignore(t, "TOO_MANY")
        ELSE CountCommit(t, m.node, m.final)

(***************************************************************************)
(* OBEY, III, IV: the primary conveys the decision, and every node "must   *)
(* and will comply" (decide = "obey").                                     *)
(***************************************************************************)
OnDecision(t, m) ==
  LET s == t.state
  IN  IF decide # "obey"
        THEN Ignore(t, "NOT_BINDING")
      ELSE IF m.primary # Primary(m.view)
        THEN Ignore(t, "NOT_THE_PRIMARY")
      ELSE IF Misplaced(t, m.view)
        THEN Ignore(t, Misplacement(t, m.view))
      ELSE IF m.label \in s.log.decided
        THEN Ignore(t, "DUPLICATE")
      ELSE IF Cardinality(s.log.decided) >= N
        THEN Ignore(t, "TOO_MANY")
        ELSE Decide(t, m.label)
-----------------------------------------------------------------------------
(***************************************************************************)
(* The rule for each kind of message.  One that names another sample than  *)
(* the node has in its view never counts.                                  *)
(***************************************************************************)
IsAboutAnother(s, m) ==
  /\ name_sample = "yes"
  /\ m.view = (IF m.type = "ViewChange" THEN s.view + 1 ELSE s.view)
  /\ m.sample # s.sample

ReceiveLabel(t, sender, m) ==
  IF IsAboutAnother(t.state, m) THEN Ignore(t, "OTHER_INPUT") ELSE
  CASE m.type = "PrePrepare"     -> OnPrePrepare(t, m)
    [] m.type = "NodePrediction" -> OnPrediction(t, m)
    [] m.type = "ViewChange"     -> OnViewChange(t, m)
    [] m.type = "Prepare"        -> OnPrepare(t, sender, m)
    [] m.type = "Commit"         -> OnCommit(t, m)
    [] m.type = "Decision"       -> OnDecision(t, m)
=============================================================================
