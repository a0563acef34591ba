/* check_contents.h - writes values and messages, and checks that a node has exactly what was
 * acknowledged: at the moment when it is ready (I81), and after old volumes have returned (I82).
 * Memory: the caller's. */
#ifndef WEFT_TESTS_SIM_CHECKERS_CHECK_CONTENTS_H
#define WEFT_TESTS_SIM_CHECKERS_CHECK_CONTENTS_H

#include "tests/sim/workloads/churn/caller.h"

enum { CHECK_CONTENTS_PATHS = 24 };

struct expected_value {
    uint64_t number;     /* 0: the topic does not exist */
    uint64_t expires_ns; /* 0: never */
};

struct check_contents {
    struct expected_value values[CHECK_CONTENTS_PATHS];
    uint64_t written;
    uint32_t published;
};

/* Sets, refreshes and removes some values through that node, and publishes messages. */
void check_contents_change(struct check_contents *check, struct caller *caller, uint32_t node);

/* Fails the run, under the name `promise`, if the node has anything else. */
void check_contents_verify(const struct check_contents *check, struct caller *caller, uint32_t node,
                           const char *promise);

#endif
