/* command_page.h - cuts one page of a session listing out of the nodes' replies.
 *
 * Pages are ranges of session IDs, because a session keeps its ID when it moves, and because no
 * node then needs state between pages. Every node returns its first sessions after the cursor, and
 * the coordinator keeps the range for which it has all nodes' sessions.
 * Memory: temporary MEMORY_QUEUES. */
#ifndef WEFT_MESH_COMMANDS_COMMAND_PAGE_H
#define WEFT_MESH_COMMANDS_COMMAND_PAGE_H

#include "mesh/service_base/command_result.h"
#include "mesh/service_base/session_match.h"

enum { QUERY_LIMIT_DEFAULT = 100 };

/* The coordinator's state. All functions do nothing if the command is not a paged listing. */
struct command_page {
    uint32_t limit;         /* rows of all nodes together; 0: not paged */
    struct session_id last; /* the page ends with this session; none: no more follow */
    bool is_refused;        /* a node, perhaps this one, lacked the memory or the time */
};

struct command_page command_page_make(const struct command *command);

/* Turns the client's command into the one for a node, which may be this one. */
void command_page_prepare(const struct command_page *page, struct command *forwarded);

/* Removes the local matches up to and including the cursor. */
void command_page_skip(const struct command *command, struct matching *matching);

/* Removes the rows beyond the page from groups of struct node_answer, in place. Call it after
 * appending each one. O(rows log rows). */
void command_page_trim(struct command_page *page, struct memory *memory, uint8_t *answers,
                       size_t *bytes);

/* Adds the cursor to the result, or makes it an error after which the page can be repeated. */
void command_page_finish(const struct command_page *page, struct command_result *reply);

#endif
