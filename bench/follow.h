/* follow.h - req --follow: the load follows the cluster as nodes join and depart.
 * All handlers serve one path, as an application's workers do, so a caller depends on no node. */
#ifndef WEFT_BENCH_FOLLOW_H
#define WEFT_BENCH_FOLLOW_H

#include "bench/members.h"
#include "bench/meter.h"

/* Replaces the servers by the client addresses of all members. Returns false and prints the reason
 * on stderr if no server can be reached. Leaves no context behind, so the caller may fork. */
bool follow_discover(struct bench_settings *settings);

/* Adds the nodes that have joined during a run to its settings and its meter, and the CPU time of
 * those that were not there for both of the meter's readings. The settings then refer to
 * `members`. */
void follow_add_costs(struct bench_settings *settings, struct meter *meter,
                      const struct members *members);

#endif
