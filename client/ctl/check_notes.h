/* check_notes.h - what `weftctl check cluster` prints beside its verdict. The nodes supply all
 * texts of their conditions (mesh/loop/conditions.c), so those of a later release are shown too. */
#ifndef WEFT_CLIENT_CTL_CHECK_NOTES_H
#define WEFT_CLIENT_CTL_CHECK_NOTES_H

#include "client/ctl/ctl.h"
#include "client/weft_nodes.h"

/* Returns whether a result of weft_status fails --strict, and then appends the reason to the text.
 * It fails if a node has a condition, even a pending one, or if no node evaluates them. */
bool check_notes_append_conditions(const struct weft_result *status, char *text, size_t text_bytes);

/* Prints the notes on conditions and overdue sessions, and after a check that has passed, those of
 * safety_notes.h. They go to standard error, because scripts compare the verdict's line.
 * Invalidates `status`. Returns whether the nodes' settings fail --strict, and then appends the
 * reason to the text. */
bool check_notes_print(const struct ctl *ctl, const struct weft_result *status, bool has_passed,
                       char *text, size_t text_bytes);

/* Prints why the clients are unevenly spread, as the first few of the fuller nodes report it. */
void check_notes_print_spread(const struct weft_result *status);

#endif
