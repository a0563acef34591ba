/* collection.pml - a model of the sequencer takeover through a collector
 * (mesh/topics/write/collector.h) and after a graceful leave (sequencer_handover.h), for Spin.
 *
 * One node, the successor, gains a path. Members receive new versions of it at any time, and may
 * not know yet that the successor serves, in which case they sequence the path themselves. Other
 * nodes make the collector begin rounds at any time, it ends them at any time, and messages are
 * delayed without bound. The property is (S2): when its collection ends, the successor has every
 * version that a member had when the collection last began, and no member still sequences the path.
 *
 * With LEAVE, the sequencer leaves instead, and the successor asks nobody. It must have everything
 * that the leaver ever had, in the leaver's log and in that of the path's earlier sequencer.
 *
 * Each macro NO_* removes one rule, and must yield a counterexample. So must REACH, which asserts
 * that no collection ends without a direct request. Not modeled: the timeout after which half of
 * the members suffice, which treats relayed answers like direct ones, and the loss of a holder. */
#ifndef N
#define N 2
#endif
#define VERSIONS 2
#define EPOCHS 2
#define ROUNDS 2
#define ALL ((1 << N) - 1)
#define MAX(a, b) (a > b -> a : b)

#ifdef LEAVE
byte leaver[2], successor[2], final[2]; /* heads: of the leaver's log, and of the earlier one */
bool is_sealed, has_final, has_left;

active proctype cluster()
{
    leaver[1] = 1;
    do
#ifdef NO_SEAL
    :: !has_left && leaver[0] < VERSIONS -> leaver[0]++
#else
    :: !is_sealed && leaver[0] < VERSIONS -> leaver[0]++
#endif
    :: successor[0] < leaver[0] && !has_left -> successor[0]++
    :: successor[1] < leaver[1] -> successor[1]++
    :: !is_sealed -> is_sealed = true; final[0] = leaver[0];
#ifndef NO_ALL_HEADS
       final[1] = leaver[1]
#endif
    :: is_sealed -> has_final = true
    :: is_sealed -> has_left = true
    :: has_left && has_final && successor[0] >= final[0] && successor[1] >= final[1] ->
       assert(successor[0] == leaver[0] && successor[1] == leaver[1])
    od
}
#else
byte have[N], knows;                             /* members; `knows` is a set of them */
byte epoch, owed, wanted, answered;              /* the successor */
bool has_asked;
byte waiting, round, served, highest, reporters; /* the collector */
bool is_running, is_endorsed;
byte request, poll[N];                           /* messages in transit; 0: none */
byte report_round[N], report_have[N];
bool report_knows[N];
byte result_epoch, result_have, result_reporters;

active [N] proctype member()
{
    do
    :: d_step { have[_pid] < VERSIONS -> have[_pid]++ }
    :: knows = knows | 1 << _pid
    :: d_step { poll[_pid] != 0 ->
           report_round[_pid] = poll[_pid]; poll[_pid] = 0;
           report_have[_pid] = have[_pid]; report_knows[_pid] = knows >> _pid & 1 }
    :: d_step { report_round[_pid] != 0 -> /* the collector receives the report */
           if
#ifdef NO_ROUND_NUMBER
           :: is_running ->
#else
           :: is_running && report_round[_pid] == round ->
#endif
              highest = MAX(highest, report_have[_pid]); reporters = reporters | 1 << _pid;
              is_endorsed = is_endorsed && report_knows[_pid]
           :: else
           fi;
           report_round[_pid] = 0; report_have[_pid] = 0; report_knows[_pid] = false }
    :: d_step { epoch != 0 && (knows >> _pid & 1) -> /* the direct exchange */
           wanted = MAX(wanted, have[_pid]); answered = answered | 1 << _pid; has_asked = true }
    od
}

active proctype collector()
{
    byte i;
    do
    :: d_step { request != 0 -> waiting = request;
#ifdef NO_NEXT_ROUND
           served = request;
#endif
           request = 0 }
    :: d_step { !is_running && round < ROUNDS ->
           for (i : 0 .. N - 1) { poll[i] = round + 1 }
           round++; served = waiting; waiting = 0; is_running = true; is_endorsed = true }
    :: d_step { is_running ->
#ifdef NO_ENDORSEMENT
           is_endorsed = true;
#endif
#ifdef NO_REPORTERS
           reporters = ALL;
#endif
           if
           :: served != 0 && is_endorsed ->
              result_epoch = served; result_have = highest; result_reporters = reporters
           :: else
           fi;
           is_running = false; is_endorsed = false; served = 0; highest = 0; reporters = 0 }
    od
}

active proctype successor()
{
    byte i;
    do
    :: d_step { epoch < EPOCHS -> /* a member is lost */
           for (i : 0 .. N - 1) { owed = MAX(owed, have[i]) }
           epoch++; request = epoch; wanted = 0; answered = 0 }
    :: d_step { result_epoch != 0 ->
#ifdef NO_EPOCH
           result_epoch = epoch;
#endif
           if
           :: result_epoch == epoch ->
              wanted = MAX(wanted, result_have); answered = answered | result_reporters
           :: else
           fi;
           result_epoch = 0; result_have = 0; result_reporters = 0 }
    :: d_step { answered == ALL ->
#ifdef REACH
           assert(has_asked);
#endif
           assert(wanted >= owed && knows == ALL) }
    od
}
#endif
