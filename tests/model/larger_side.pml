/* larger_side.pml - a model of conditional writes and appends in a partition
 * (mesh/topics/write/larger_side.h), for Spin.
 *
 * There is one topic, and its sequencer is the lowest node that a node considers alive. The network
 * splits once, in any way, and its links heal one by one. Each node declares the nodes of the other
 * side dead, and takes them back, at times of its own, or never notices. Entries arrive at any
 * time. A value is the set of the writes that it builds on.
 *
 * The properties: of two acknowledged writes, one builds on the other, and no version that lacks an
 * acknowledged write is higher than it.
 *
 * Each macro NO_* removes one rule, and must yield a counterexample. So must REACH, which asserts
 * that no successor acknowledges a write. Not modeled: nodes that join or leave, collections that
 * end by a timeout, plain writes, and the delay of an answer. */
#ifndef N
#define N 3
#endif
#ifndef WRITES
#define WRITES 2
#endif
#define ALL ((1 << N) - 1)
#define HAS(set, i) ((set) >> (i) & 1)
#define COUNT(set) (HAS(set, 0) + HAS(set, 1) + HAS(set, 2) + HAS(set, 3))
#define IS_LARGER(set) (2 * COUNT(set) + HAS(set, 0) > N) /* node 0 has the lowest name */

byte side, cut[N];                       /* one side, and the links that are still broken */
byte live[N], declared[N], told[N];      /* sets; told: it knows that those declared it dead */
bool is_collecting[N];
byte agreed[N], confirmed[N];            /* sets of nodes */
byte latest[N], waiting[N];              /* writes are numbered from 1; 0: none */
byte era[N];                             /* the highest that it has heard of */
bool has_new_era[N];
byte writes, acknowledged;
byte value[WRITES + 1], version[WRITES + 1];

#define IS_SEQUENCER(i) ((live[i] & ((1 << i) - 1)) == 0)
#define TALKS(i, j) (i != j && !HAS(cut[i], j) && HAS(live[i], j) && HAS(live[j], i))

inline merge(to, from)
{
    latest[to] = (version[latest[from]] > version[latest[to]] -> latest[from] : latest[to])
}

inline begin_round(i)
{
    is_collecting[i] = true; agreed[i] = 1 << i
}

/* (D4) */
inline note_death(i, j)
{
    told[i] = told[i] | 1 << j; waiting[i] = 0; confirmed[i] = 0; begin_round(i)
}

#ifdef NO_DEATHS
#define IS_NEWS(i, j) false
#else
#define IS_NEWS(i, j) (HAS(declared[j], i) && !HAS(told[i], j))
#endif

#ifdef NO_SILENCE
#define ANSWERS(j, i) true
#else
#define ANSWERS(j, i) ((live[j] & ~live[i] & ALL) == 0)
#endif

#ifdef NO_ERAS
#define NEEDS_AGREEMENT(i) (live[i] != ALL)
#else
#define NEEDS_AGREEMENT(i) (live[i] != ALL || has_new_era[i]) /* (D5) */
#endif

#ifdef NO_AGREEMENT
#define MAY_EXECUTE(i) IS_LARGER(live[i])
#else
#define MAY_EXECUTE(i) (!NEEDS_AGREEMENT(i) || IS_LARGER(agreed[i]))
#endif

#ifdef NO_CONFIRMATION
#define IS_CONFIRMED(i) true
#else
#define IS_CONFIRMED(i) IS_LARGER(confirmed[i])
#endif

inline check(w)
{
    for (k : 1 .. writes) {
        assert(!HAS(acknowledged, k) || HAS(value[k], w) || HAS(value[w], k));
        assert(!HAS(acknowledged, k) || HAS(value[w], k) || version[w] < version[k]);
        assert(!HAS(acknowledged, w) || HAS(value[k], w) || version[k] < version[w])
    }
    k = 0
}

hidden byte k;

proctype link(byte i; byte j)
{
    do
    :: d_step { HAS(side, i) != HAS(side, j) && !HAS(declared[i], j) ->
           declared[i] = declared[i] | 1 << j; live[i] = live[i] & ~(1 << j); begin_round(i);
           if
           :: !IS_LARGER(live[i]) -> waiting[i] = 0; confirmed[i] = 0
           :: else
           fi }
    :: d_step { i < j && HAS(cut[i], j) -> cut[i] = cut[i] & ~(1 << j); cut[j] = cut[j] & ~(1 << i) }
    :: d_step { !HAS(cut[i], j) && !HAS(live[i], j) -> live[i] = live[i] | 1 << j; begin_round(i) }
    :: d_step { TALKS(i, j) -> merge(j, i) }
    :: d_step { i == 0 && !HAS(cut[i], j) && version[latest[j]] / 4 > era[i] ->
           era[i] = version[latest[j]] / 4; has_new_era[i] = true; agreed[i] = 1 << i }
    :: d_step { TALKS(i, j) && ANSWERS(j, i) && /* SIDE_QUERY, and its answer */
                (waiting[i] != 0 || IS_SEQUENCER(i)) ->
           merge(j, i);
           if
           :: IS_NEWS(i, j) -> note_death(i, j)
           :: else ->
              is_collecting[i] = is_collecting[i] ||
                                 (!HAS(agreed[i], j) && live[i] != ALL && latest[j] != latest[i]);
              agreed[i] = (NEEDS_AGREEMENT(i) -> agreed[i] | 1 << j : 1 << i);
              confirmed[i] = (waiting[i] != 0 -> confirmed[i] | 1 << j : 0)
           fi }
    od
}

#define REACHES(i, j) (j >= N || i == j || !HAS(live[i], j) || TALKS(i, j))

proctype node(byte i)
{
    do
    :: d_step { is_collecting[i] && IS_SEQUENCER(i) && REACHES(i, 0) && REACHES(i, 1) &&
                REACHES(i, 2 % N) && REACHES(i, 3 % N) ->
           for (k : 0 .. N - 1) {
               if
               :: TALKS(i, k) ->
                  merge(i, k);
                  if
                  :: IS_NEWS(i, k) -> note_death(i, k)
                  :: else
                  fi
               :: else
               fi
           }
           is_collecting[i] = false }
    :: d_step { writes < WRITES && waiting[i] == 0 && !is_collecting[i] &&
                IS_SEQUENCER(i) && MAY_EXECUTE(i) ->
           writes++; value[writes] = value[latest[i]] | 1 << writes;
           version[writes] = /* a successor has begun an era above all that were announced */
               (i > 0 -> version[latest[i]] / 4 * 4 + 4 :
                (4 * era[i] > version[latest[i]] -> 4 * era[i] : version[latest[i]]) + 1);
           for (k : 1 .. writes - 1) {
               assert(!HAS(acknowledged, k) || HAS(value[writes], k) || version[writes] < version[k])
           }
           latest[i] = writes; waiting[i] = writes; confirmed[i] = 1 << i }
    :: d_step { waiting[i] != 0 && IS_CONFIRMED(i) ->
           acknowledged = acknowledged | 1 << waiting[i]; check(waiting[i]);
#ifdef REACH
           assert(i == 0);
#endif
           waiting[i] = 0; confirmed[i] = 0 }
    od
}

init
{
    byte i, j;
    atomic {
        for (i : 0 .. N - 1) {
            live[i] = ALL; agreed[i] = 1 << i;
            run node(i);
            for (j : 0 .. N - 1) {
                if
                :: i != j -> run link(i, j)
                :: else
                fi
            }
        }
    }
    atomic {
        select (j : 1 .. (1 << (N - 1)) - 1);
        side = j;
        for (i : 0 .. N - 1) { cut[i] = (HAS(side, i) -> ALL & ~side : side) }
        j = 0
    }
}
