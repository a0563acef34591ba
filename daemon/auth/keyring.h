/* keyring.h - the CURVE keys of this node, and the accepted public keys of nodes and clients.
 * Only the operator's files and the shared configuration bind names to keys. A reload builds a new
 * keyring.
 * Memory: immutable once published, so threads may share it. */
#ifndef WEFT_DAEMON_AUTH_KEYRING_H
#define WEFT_DAEMON_AUTH_KEYRING_H

#include "common/keystore.h"
#include "daemon/config/config.h"
#include "mesh/shared_config/shared_acl.h"
#include "proto/envelope.h"

struct keyring {
    struct keyfile own; /* this node's pair; a cluster key has no name */
    /* The pair that all nodes present to clients; empty: each uses its own. */
    struct keyfile shared;
    struct keystore peers;   /* of all nodes; those without a name are cluster keys */
    struct keystore clients; /* empty if any client's key is accepted */
    /* Clients' keys from the shared configuration, which take precedence. An entry without a name
     * is refused. */
    struct keystore named;
    bool accepts_any_client;
};

/* Reads the files and directories of the `curve.*` settings. Returns NULL if one is invalid. */
struct keyring *keyring_read(const struct config *config, struct config_error *error);

/* Keeps accepting the cluster key that this node uses until it restarts, even if its file has been
 * replaced. Otherwise a reload would cut the node off. Returns false without memory. */
bool keyring_accept_running_key(struct keyring *keyring, const struct keyring *running);

/* Replaces the clients' keys from the shared configuration. Without memory, returns false and
 * changes nothing. Call it before other threads see the keyring. */
bool keyring_set_shared_clients(struct keyring *keyring, const struct shared_acl *shared);

/* Returns a copy, or NULL without memory. */
struct keyring *keyring_copy(const struct keyring *keyring);

/* Wipes the secret key and frees all. */
void keyring_destroy(struct keyring **keyring);

/* Returns whether a connection on that channel may use the key. Sets *owner to the key's entry, or
 * to NULL if it has none because any client's key is accepted. O(log keys). */
bool keyring_accepts(const struct keyring *keyring, enum channel channel, const char *public_key,
                     const struct keyfile **owner);

/* Returns the key pair that the channel's port presents. */
const struct keyfile *keyring_server_key(const struct keyring *keyring, enum channel channel);

/* Names the node after its own key, if it has one. Returns false if `name` differs. */
bool keyring_name_node(const struct keyring *keyring, struct config *config,
                       struct config_error *error);

#endif
