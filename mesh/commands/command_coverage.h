/* command_coverage.h - finds out whether a command by filter may have missed sessions. Members
 * evaluate the filter at different times, so a session can leave one node before its turn and reach
 * another after it. Others have no live host at all. See docs/internals/sessions.md.
 *
 * Each node therefore numbers the sessions that arrive from other nodes. If a member reports
 * that a session has left since the command began, is frozen, or awaits adoption, the
 * coordinator starts another round for the later arrivals only. That round needs a successor
 * only if a session has come and gone in between, or still waits, so the rounds end even while
 * thousands of sessions move. */
#ifndef WEFT_MESH_COMMANDS_COMMAND_COVERAGE_H
#define WEFT_MESH_COMMANDS_COMMAND_COVERAGE_H

#include "mesh/commands/commands.h"

/* Returns `members` for a command: a digest of the live members, never 0. O(members). */
uint64_t command_coverage_members(const struct commands *commands);

/* Returns whether a node that has returned still has sessions that continued elsewhere meanwhile,
 * because it has not seen their claims yet. O(its sessions). */
bool command_coverage_has_outdated_copies(const struct commands *commands);

/* Fills in `gaps`, `arrivals` and `departed_ms`, at the instant of the filter's evaluation. */
void command_coverage_report(const struct commands *commands, const struct command *command,
                             struct result *result);

struct filter;
struct lost_names;
struct spread;

/* Fills in `gaps`, `members` and `departed_ms` for a request to a filter. `self` is the struct
 * commands. */
void command_coverage_of_request(void *self, const struct filter *filter, struct span scope,
                                 struct spread *spread);

/* Calls named_control_count_stranded for such a request. */
uint32_t command_coverage_count_stranded(void *self, struct lost_names *keepers);

/* Returns the absent node whose sessions a command has missed, and adds the gap that only the
 * coordinator reports. Returns NULL if there is none, or if this node does not know its name. */
const struct node *command_coverage_absent_node(const struct commands *commands, uint8_t *gaps);

/* Returns the explanation for bits of enum result_gap. */
const char *command_coverage_errmsg(uint8_t gaps);

#endif
