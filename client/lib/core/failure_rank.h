/* failure_rank.h - keeps the most informative failure among a client's connection attempts.
 *
 * If one node rejects the client's key and the next is down, the last failure alone would send the
 * user looking for a network fault.
 * Memory: fixed size, in struct weft_client. */
#ifndef WEFT_CLIENT_LIB_CORE_FAILURE_RANK_H
#define WEFT_CLIENT_LIB_CORE_FAILURE_RANK_H

struct weft_client;

/* In ascending order of what a failure reveals. All libraries use the same order. */
enum failure_rank {
    FAILURE_SILENT,     /* nothing answered, or an open connection was lost */
    FAILURE_UNRESOLVED, /* the name has no address */
    FAILURE_ANSWERED,   /* a node accepted the connection, but opened no session */
    FAILURE_REJECTED,   /* the handshake failed, as with a wrong key or certificate */
};

/* Ranks client->failure by the state of the current attempt, and keeps it unless a more informative
 * one is still valid. A failure is valid until its server's attempt in the next round. */
void failure_rank_note(struct weft_client *client);

/* Returns the text for weft_last_failure. */
const char *failure_rank_text(const struct weft_client *client);

#endif
