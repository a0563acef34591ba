/* safety_notes.h - the notes of `weftctl check cluster` on which failures the settings tolerate. */
#ifndef WEFT_CLIENT_CTL_SAFETY_NOTES_H
#define WEFT_CLIENT_CTL_SAFETY_NOTES_H

#include "client/ctl/ctl.h"
#include "client/weft_nodes.h"

/* Warns if some nodes are set up to keep acknowledged data through a partition or a power cut, but
 * the cluster is not. With writes.min_members above 1, it also notes how many nodes can be lost.
 * It notes the settings that differ between nodes although they should be equal.
 * All goes to standard error, because the cluster is healthy, and scripts wait for that verdict.
 * It may query the nodes' settings, which invalidates `status`.
 * Returns a description of the unequal setting that fails a strict check, or NULL. */
const char *safety_notes_print(const struct ctl *ctl, const struct weft_result *status);

#endif
