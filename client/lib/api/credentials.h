/* credentials.h - chooses the credentials for each login, and renews an expiring login. */
#ifndef WEFT_CLIENT_LIB_API_CREDENTIALS_H
#define WEFT_CLIENT_LIB_API_CREDENTIALS_H

#include "client/weft_auth.h"
#include "proto/client.h"

/* A principal and credentials that replace those of the options. */
struct credentials_login {
    uint8_t *memory; /* has both; NULL: none */
    struct span principal, credentials;
};

/* All zero: only the credentials of the options are used. Wiped before it is freed. */
struct credentials {
    weft_credentials_fn *provider;
    void *user;
    bool is_fresh;                  /* supplied for the next HELLO */
    bool is_awaited;                /* dialling waits for them */
    bool owes_renewal;              /* the node waits for them */
    uint8_t retries_left;           /* of a denied reconnect; 0 before the first session */
    uint64_t login;                 /* number of the pending weft_reauthenticate; 0: none */
    struct credentials_login given; /* from weft_give_credentials; no principal */
    struct credentials_login pending, current; /* weft_reauthenticate: unanswered, accepted */
    char *principal;                           /* of the session; NULL: anonymous */
};

void credentials_clear(struct credentials *credentials);

enum credentials_state { CREDENTIALS_READY, CREDENTIALS_AWAITED, CREDENTIALS_LATE };

/* Requests fresh credentials from the program before a dial. If they are AWAITED, the client's
 * timer fires on their arrival or on timeout. A callback may have destroyed the client. */
enum credentials_state credentials_prepare(struct weft_client *client);

/* Marks the credentials as stale, because the next connection attempt begins. */
void credentials_expire(struct weft_client *client);

/* Resets the retry count after a successful login. */
void credentials_accepted(struct credentials *credentials);

/* Records a denial. Returns the delay in ms before the next attempt, or 0 if it is final. */
uint32_t credentials_denied(struct credentials *credentials);

/* Fills in principal and credentials. */
void credentials_fill_hello(struct weft_client *client, struct client_hello *hello);

/* Handles RENEW. A callback may have destroyed the client. */
void credentials_renew(struct weft_client *client);

/* Records the session's principal as the node has reported it. Empty: anonymous. */
void credentials_set_principal(struct weft_client *client, struct span reported);

/* Track a reauthentication: its login applies from the node's DONE until a new session opens.
 * A durable client keeps it, because it cannot know whether a login will continue its session. */
void credentials_begin_login(struct weft_client *client, uint64_t number, struct span principal,
                             struct span credentials);
void credentials_on_done(struct weft_client *client, uint64_t number, struct span principal);
void credentials_forget_login(struct weft_client *client);

/* Records which properties of HELLO the node dropped, from the bitmap in WELCOME. */
void credentials_store_dropped(struct weft_client *client, struct span bits);

#endif
