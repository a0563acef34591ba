/* faults.h - draws from the seed which faults happen, when, and to which nodes. Each kind has a
 * stream of randomness of its own, so that a new kind does not change the others.
 *
 *     faults_new -> [which kinds are on] -> faults_begin -> episodes -> faults_end -> calm
 *
 * Memory: faults_destroy frees it. */
#ifndef WEFT_TESTS_SIM_SIMULATOR_FAULTS_H
#define WEFT_TESTS_SIM_SIMULATOR_FAULTS_H

#include "tests/sim/simulator/world.h"

/* X(NAME, number, name) */
#define FAULT_LIST(X)                                                                              \
    X(LOSS, 1, "loss")          /* segments lost: stalls; links reset */                           \
    X(REPEAT, 2, "repeat")      /* frames delivered twice */                                       \
    X(DELAY, 3, "delay")        /* slow and uneven links; order between links is lost */           \
    X(NARROW, 4, "narrow")      /* a node's uplink takes a few kB a second */                      \
    X(SPLIT, 5, "split")        /* in two or three */                                              \
    X(ONE_WAY, 6, "one-way")    /* one direction, or A-B while both reach the others */            \
    X(FLAPPING, 7, "flapping")  /* cuts on and off near the probe period */                        \
    X(CLOGGED, 8, "clogged")    /* frames held, freed in another order */                          \
    X(PAUSE, 9, "pause")        /* below suspicion, between, beyond death */                       \
    X(SLOW, 10, "slow")         /* each fact takes its core long */                                \
    X(CRASH, 11, "crash")       /* the process is gone, its links break */                         \
    X(STOP, 12, "stop")         /* leaves as asked */                                              \
    X(RESTART, 13, "restart")   /* crash and start at once, here or at another address */          \
    X(NAMESAKE, 14, "namesake") /* a newcomer takes a live node's name */                          \
    X(WALL, 16, "wall")         /* wall clocks jump an hour, or ten years */                       \
    X(CLOCK, 17, "clock")       /* monotonic clocks run fast or slow, or stand in a pause */       \
    X(VANISH, 24, "vanish")     /* the host is silent */                                           \
    X(FLIP, 25, "flip")         /* bytes change on the way */

enum fault {
#define FAULT_ENUM(name, number, text) FAULT_##name = (number),
    FAULT_LIST(FAULT_ENUM)
#undef FAULT_ENUM
        FAULTS = 32
};

#define FAULTS_ALL UINT32_MAX

struct faults;

/* Draws which kinds of `allowed` (a bit for each) are on; all of them if not is_swarm. Registers
 * with the world. */
struct faults *faults_new(struct world *world, uint32_t allowed, bool is_swarm);
void faults_destroy(struct faults **faults);

/* Starts nodes that are down. Draws and plans the faults of the next `ms` of virtual time. */
void faults_begin(struct faults *faults, struct world *world, uint64_t ms);

/* Ends all faults. Heals the whole mesh or, with may_split, perhaps only a random connected
 * part; nodes outside are set apart. Then some seconds pass. */
void faults_end(struct faults *faults, struct world *world, bool may_split);

/* Returns whether a fault between or at two nodes explains that `by` holds `of` dead. */
bool faults_excuse(const struct faults *faults, const struct world *world, uint32_t by,
                   uint32_t of);

/* Notes that a concern disturbs nodes on purpose from now on, or no longer: what others hold of
 * them is then excused. */
void faults_disturb(struct world *world, bool begins);

/* Returns whether the network is good enough that no undisturbed node may be declared dead. */
bool faults_are_moderate(const struct faults *faults, const struct world *world);

/* Returns whether faults may have cut the node off from all others that serve. */
bool faults_may_isolate(const struct faults *faults, const struct world *world, uint32_t node);

/* Whether so many frames are lost that a working link may be silent for seconds. */
bool faults_may_silence(const struct faults *faults, const struct world *world);

/* Returns whether nodes may report members that never existed, because a frame was corrupted
 * earlier in this run, and its receiver could not detect that. */
bool faults_can_forge(const struct faults *faults);

/* As world_fail, unless such bytes may be why. */
void fail_unless_forged(const struct faults *faults, struct world *world, const char *check,
                        const char *format, ...) __attribute__((format(printf, 4, 5)));

bool faults_is_on(const struct faults *faults, enum fault fault);

/* Returns how often each kind struck, by enum fault. */
const uint64_t *faults_struck(const struct faults *faults);

/* Return whether a kind has this number, and a kind's name for people. */
bool faults_is_known(uint32_t number);
const char *faults_name(enum fault fault);

#endif
