/* fetch.h - FETCH: returns a page of matching topics and the total number of matches.
 * Long scans run in slices, one per tick for all of them together, so that other work does not
 * wait.
 * Memory: a fixed table in MEMORY_TABLES, touched as used; pages in MEMORY_QUEUES. */
#ifndef WEFT_MESH_TOPICS_READ_FETCH_H
#define WEFT_MESH_TOPICS_READ_FETCH_H

#include "mesh/topics/internal.h"

enum {
    FETCHES_MAX = 64, /* at one time; each may hold a page of 1 MiB */
    /* per session, so that one cannot starve the others */
    FETCHES_OF_ONE_MAX = 16,
};

bool fetch_init(struct topics *topics);
void fetch_clear(struct topics *topics);

/* Handles a FETCH from a local session. On ERROR_OK the session receives TOPICS, now or later;
 * beyond the limits it carries LIMIT_REACHED. */
enum error fetch_from_session(struct topics *topics, struct session *session,
                              const struct message *message);

void fetch_session_ended(struct topics *topics, const struct session *session);

void fetch_check(const struct topics *topics);

#endif
