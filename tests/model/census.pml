/* census.pml - a model of the census (mesh/durable/recovery/census.h) and of the tombstone that
 * depends on it (mesh/durable/recovery/name_tombstones.h), for the model checker Spin.
 *
 * A session has copies on some of N nodes when its client ends it at node 0, which may never have
 * heard of it. Until a node sees the tombstone, it replicates and moves its copy as usual. There
 * are no clocks: a replica may be adopted at any time, which covers partitions and pauses, and
 * nodes other than 0 crash for good. The property is that no copy, hosted or adoptable, exists when
 * node 0 removes the tombstone. An expiry relies on the same conclusion.
 *
 * Each macro NO_* removes one rule, and must yield a counterexample. So must REACH, which asserts
 * that the tombstone stays after a move, a false adoption and a crash. Not modeled: joiners, the
 * end of sessions.hint_window, and the loss of node 0. */
#ifndef N
#define N 4
#endif
#ifndef MOVES
#define MOVES 2
#endif
#define FORKS 1
#define CRASHES 1

#define NONE 0
#define HOST 1
#define STUB 2 /* it has handed the session over, and still lists it */
#define NOBODY 9
#define OTHERS ((1 << N) - 2)
#define EACH(v) for (v : 0 .. N - 1)
#define UP(i) (!(dead >> i & 1))
#define SERVES(i) (role[i] == HOST && (i != 0 || !has_tombstone))

byte role[N] = {NONE, HOST, NONE};
byte source[N] = NOBODY; /* of the replica that the node holds */
byte dropping;           /* nodes to which a DROP of their replica is on its way */
byte awaited[N];         /* of a stub: the receiver whose log node 0 has not read since */
byte dead, ended;        /* crashed nodes; those that node 0 knows to have ended */
byte listed;             /* nodes that list the session in the directory of node 0 */
byte unread;             /* nodes whose log has a new listing that node 0 has not read */
byte answered;           /* of the running census */
byte doubted;            /* nodes that were wrongly declared dead during it */
byte moves, forks, crashes;
bit has_tombstone, is_over;
hidden byte k, is_busy;

inline give_up(i, state) {
    role[i] = state;
    EACH(k) { if :: source[k] == i -> dropping = dropping | 1 << k :: else fi };
    k = 0
}

/* A new listing voids the running census as soon as node 0 sees it. */
inline host(i) {
    role[i] = HOST; awaited[i] = 0;
#ifndef NO_NEW_LISTING_RULE
    if :: i == 0 -> answered = 0 :: else -> unread = unread | 1 << i fi
#endif
}

inline forget_replica(i) { source[i] = NOBODY; dropping = dropping & ~(1 << i) }

/* A node cannot confirm a census while it has an orphan, or a DROP that is not acknowledged. Nor
 * can one that was declared dead meanwhile: a census is void before such a node can have
 * returned. */
inline review(i) {
    is_busy = doubted >> i & 1;
#ifndef NO_ORPHAN_RULE
    is_busy = is_busy || (source[i] != NOBODY && !UP(source[i]));
#endif
#ifndef NO_DROP_RULE
    EACH(k) { is_busy = is_busy || (source[k] == i && (dropping >> k & 1)) }
#endif
}

active [N] proctype node() {
    byte i = _pid;
end: do
#define PAIR(j) \
    :: d_step { !is_over && j != i && SERVES(i) && UP(j) && source[j] == NOBODY -> \
         source[j] = i } \
    :: d_step { !is_over && role[i] == HOST && source[j] == i -> dropping = dropping | 1 << j } \
    :: d_step { !is_over && j != i && SERVES(i) && UP(j) && moves < MOVES -> \
         moves++; host(j); give_up(i, STUB); awaited[i] = j }
    PAIR(0) PAIR(1) PAIR(2)
#if N > 3
    PAIR(3)
#endif
    :: d_step { !is_over && (dropping >> i & 1) && UP(source[i]) -> forget_replica(i) }
    :: d_step { !is_over && source[i] != NOBODY && (forks < FORKS || !UP(source[i])) ->
         forks = forks + UP(source[i]);
#ifndef NO_TIME_LIMIT
         doubted = doubted | UP(source[i]) << source[i];
#endif
         host(i); forget_replica(i) }
#ifdef NO_STUB
    :: d_step { !is_over && role[i] == STUB -> role[i] = NONE; awaited[i] = 0 }
#else
    :: d_step { !is_over && role[i] == STUB && (awaited[i] == 0 || (ended >> awaited[i] & 1)) ->
         role[i] = NONE; awaited[i] = 0 }
#endif
    :: d_step { !is_over && i != 0 && UP(i) && crashes < CRASHES ->
         crashes++; dead = dead | 1 << i; role[i] = NONE; awaited[i] = 0; forget_replica(i) }
#ifdef NO_PROOF_OF_END
    :: d_step { !is_over && i != 0 && !(ended >> i & 1) ->
#else
    :: d_step { !is_over && !UP(i) && !(ended >> i & 1) ->
#endif
         ended = ended | 1 << i;
#ifndef NO_RESTART
         answered = 0
#endif
       }
    /* Node 0 reads a log, which may also be the answer to its census. */
    :: d_step { !is_over && i != 0 && UP(i) ->
         listed = listed & ~(1 << i) | (role[i] != NONE) << i;
         EACH(k) { if :: awaited[k] == i -> awaited[k] = 0 :: else fi };
         if :: unread >> i & 1 -> answered = 0; unread = unread & ~(1 << i) :: else fi;
         review(i);
         answered = (has_tombstone && !is_busy -> answered | 1 << i : answered & ~(1 << i)) }
    :: d_step { !is_over && has_tombstone && role[i] == HOST -> give_up(i, NONE) }
    :: d_step { !is_over && i == 0 && !has_tombstone -> has_tombstone = 1 }
    :: d_step { !is_over && i == 0 && doubted != 0 -> doubted = 0; answered = 0 }
    /* The census is complete. If it shows a copy, another one begins. */
    :: d_step { !is_over && i == 0 && has_tombstone && ((answered | ended) & OTHERS) == OTHERS ->
         review(0);
#ifdef NO_LISTING_RULE
         is_over = !is_busy && role[0] == NONE;
#else
         is_over = !is_busy && role[0] == NONE && (listed & ~ended) == 0;
#endif
         EACH(k) { assert(!is_over || (role[k] != HOST && source[k] == NOBODY)) };
#ifdef REACH
         assert(!(is_over && moves > 0 && forks > 0 && crashes > 0));
#endif
         answered = 0 }
    od
}
