/* Basic HotStuff as in hotstuff.py, with -DPHASES=2 or 3, and with the reductions that its author
   would make by hand: a certificate is only its ballot, and exists once a quorum has voted; a
   leader gets a quorum in one step; the liar signs everything, and its message is made when it is
   received.  Replicas 2 and 3 are alike, so the liar is 0, 1, 2 or (as 4) nobody.

   A value is 1 or 2, and 0 is none.  Sets of replicas, and of proposals, are bits. */
byte liar = 5;
byte view[4], voted[4], prepared[4], lock[4], decision[4];
byte votes[2 * PHASES * 2];
byte proposed[2];

#define VOTES(v, p, x) votes[((v) * PHASES + (p) - 1) * 2 + (x) - 1]
#define QUORUM(s) (((s) & 1) + ((s) >> 1 & 1) + ((s) >> 2 & 1) + ((s) >> 3 & 1) >= 3)
#define CERTIFIED(v, p, x) QUORUM(VOTES(v, p, x) | 1 << liar)
/* The replicas that have left view 0 with nothing prepared, or with x. */
#define REPORT(n, x) ((view[n] && (!prepared[n] || prepared[n] == x)) << n)
#define REPORTS(x) (REPORT(0, x) | REPORT(1, x) | REPORT(2, x) | REPORT(3, x) | 1 << liar)
#define VOTE(n, p, x) voted[n] = p; VOTES(view[n], p, x) = VOTES(view[n], p, x) | 1 << n
#define AGREES(n, x) (!decision[n] || decision[n] == x)

/* A certificate of view 1 can justify a proposal in view 1 only if the liar makes that. */
#define SAFE(n, x) (!lock[n] || lock[n] == x || (liar == 1 && CERTIFIED(1, 1, x)))
/* Only what is prepared or locked in view 0 can matter later. */
#define FOLLOWS(n, p, x) \
  :: d_step { n != liar && voted[n] <= p && CERTIFIED(view[n], p, x) -> \
       prepared[n] = (p == 1 && !view[n] -> x : prepared[n]); \
       lock[n] = (p == PHASES - 1 && !view[n] -> x : (view[n] -> 0 : lock[n])); VOTE(n, p + 1, x) }
#if PHASES == 3
#define LATER_PHASES(n, x) FOLLOWS(n, 1, x) FOLLOWS(n, 2, x)
#else
#define LATER_PHASES(n, x) FOLLOWS(n, 1, x)
#endif
#define FOR_VALUE(n, x) \
  :: d_step { n != liar && !voted[n] && (view[n] == liar || proposed[view[n]] == x) && SAFE(n, x) -> \
       lock[n] = 0; VOTE(n, 1, x) } \
  LATER_PHASES(n, x) \
  :: d_step { n != liar && !decision[n] && CERTIFIED(view[n], PHASES, x) -> decision[n] = x; \
       assert(AGREES(0, x) && AGREES(1, x) && AGREES(2, x) && AGREES(3, x)) }
#define REPLICA(n) FOR_VALUE(n, 1) FOR_VALUE(n, 2) \
  :: d_step { n != liar && !view[n] -> view[n] = 1; voted[n] = 0 }
#define PROPOSES(x) \
  :: d_step { liar != 0 && !view[0] && !proposed[0] -> proposed[0] = x } \
  :: d_step { liar != 1 && view[1] && !proposed[1] && QUORUM(REPORTS(x)) -> proposed[1] = x }

active proctype system() {
  if :: liar = 0 :: liar = 1 :: liar = 2 :: liar = 4 fi;
  do
  PROPOSES(1) PROPOSES(2) REPLICA(0) REPLICA(1) REPLICA(2) REPLICA(3)
  od
}
