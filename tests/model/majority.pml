/* majority.pml - a model of one durable session that is stored on a majority
 * (mesh/durable/majority/quorum.h, ballot.h and revision.h). tests/sim/long_census.sh checks it.
 *
 * Each node has at most one copy, which stands for the merge of its hosted session, its replicas
 * and its file. Any node with a copy may act as a host at any time, and a copy may reach any node
 * or none. That covers false adoptions, partitions, crashes and restarts with a synced file.
 *
 * M1  Every majority has each acknowledged message, or knows that the client has received it.
 * M2  A login never resumes a copy that lacks a committed receipt, so level 2 does not repeat.
 * M3  A login never gets a new session once one has committed.
 *
 * -DNO_<RULE> removes a rule, and -DREACH shows that a session can change nodes with a receipt.
 * A ballot is one step here. Ends of sessions are in census.pml. The routing lease depends on
 * clocks, and has a scripted test instead. */
#define Q (N / 2 + 1)
#ifndef MESSAGES
#define MESSAGES 2
#endif
#ifndef LOGINS
#define LOGINS 3
#endif
#define STEP 8 /* a revision is STEP times its login, plus the changes since */

byte revision[N];          /* 0: the node has no copy */
byte seen[N], received[N]; /* sets of messages */
byte client = N, logins, messages;
byte acknowledged, released; /* what has committed, of `seen` and `received` */
bool exists;
hidden byte i, k, count;

#define covers(a, b) (revision[a] >= revision[b] && (seen[b] & ~seen[a]) == 0)

inline count_if(condition) {
    count = 0;
    for (i : 0 .. N - 1) { count = count + (condition -> 1 : 0) }
}

inline log_in() {
    count_if(revision[i] <= revision[_pid]);
    if
#ifndef NO_BALLOT
    :: count < Q
#endif
    :: else ->
        assert(revision[_pid] != 0 || !exists);    /* M3 */
        assert((released & ~received[_pid]) == 0); /* M2 */
#ifdef REACH
        assert(released == 0 || client == _pid);
#endif
        logins++;
        revision[_pid] = logins * STEP;
        client = _pid
    fi
}

inline commit() {
    count_if(covers(i, _pid));
    if
#ifndef NO_QUORUM
    :: count < Q
#endif
    :: else ->
        exists = true;
        acknowledged = acknowledged | seen[_pid];
        released = released | (client == _pid -> received[_pid] : 0)
    fi
}

inline merge_from(from) {
    seen[_pid] = seen[_pid] | seen[from];
    if
    :: revision[from] > revision[_pid] ->
#ifdef NO_LATER_INBOX
        received[_pid] = (revision[_pid] == 0 -> received[from] : received[_pid]);
#else
        received[_pid] = received[from];
#endif
        revision[_pid] = revision[from]
    :: else
    fi
}

inline drop() {
    count_if(i != _pid && covers(i, _pid));
    if
#ifdef NO_DROP_RULE
    :: count < 1
#else
    :: count < Q
#endif
    :: else -> revision[_pid] = 0; seen[_pid] = 0; received[_pid] = 0
    fi
}

#ifdef NO_REVISION
#define advances true /* as a version does */
#else
#define advances (client == _pid)
#endif

active [N] proctype node() {
    do
    :: d_step { logins < LOGINS; log_in(); skip }
    :: d_step { revision[_pid] != 0 && messages < MESSAGES;
                seen[_pid] = seen[_pid] | 1 << messages; messages++;
                revision[_pid] = revision[_pid] + advances }
    :: d_step { client == _pid && seen[_pid] != received[_pid];
                received[_pid] = seen[_pid]; revision[_pid]++ }
    :: d_step { revision[_pid] != 0; commit(); skip }
    :: d_step { revision[_pid] != 0 && client != _pid; drop(); skip }
    :: d_step { merge_from((_pid + 1) % N); skip }
    :: d_step { merge_from((_pid + 2) % N); skip }
#if N == 5
    :: d_step { merge_from((_pid + 3) % N); skip }
    :: d_step { merge_from((_pid + 4) % N); skip }
#endif
    :: d_step { _pid == 0;
                for (k : 0 .. MESSAGES - 1) {
                    count_if((seen[i] >> k & 1) != 0);
                    assert((acknowledged >> k & 1) == 0 || count >= Q) /* M1 */
                }; skip }
    od
}
