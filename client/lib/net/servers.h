/* servers.h - the server list: failover order, reconnect backoff and CURVE keys.
 * Configured addresses come before those that nodes advertise, because one of them may be a load
 * balancer, which alone knows which nodes should get clients. Those of nodes that have left the
 * cluster come last. */
#ifndef WEFT_CLIENT_LIB_NET_SERVERS_H
#define WEFT_CLIENT_LIB_NET_SERVERS_H

#include "client/weft.h"
#include "common/keystore.h"

/* The client's key pair and the accepted server keys. A key alone authenticates a node. */

enum { KEYS_SERVERS_MAX = 1024 }; /* for 512 nodes that each change their key */

struct keys {
    char public_key[KEYFILE_KEY_BYTES], secret_key[KEYFILE_KEY_BYTES];
    char (*servers)[KEYFILE_KEY_BYTES]; /* the keys that nodes may have; NULL: no encryption */
    uint32_t count;
};

/* Reads key_file and server_keys, a list of keys, files and directories. Generates a key pair if
 * only server_keys are given. On failure returns false with errmsg set and nothing to clear. */
bool servers_keys_init(struct keys *keys, const struct weft_options *options,
                       char errmsg[KEYSTORE_ERRMSG_BYTES]);

/* Frees the list and wipes the secret key. */
void servers_keys_clear(struct keys *keys);

enum {
    SERVERS_MAX = 512, /* given and learned */
    SERVERS_DEFAULT_PORT = 7310,
    SERVERS_BACKOFF_MS = 200, /* after the first failed round; doubles */
    SERVERS_BACKOFF_MAX_MS = 10000,
    SERVERS_MOVING_BACKOFF_MAX_MS = 500, /* a draining node waits only 5 s for the move */
    /* Tries per key at a possible load balancer: with three nodes behind it, 1 in 300 million
     * connects then fails. Fewer with many keys, as nodes allow 2,048 failed handshakes a minute
     * per address. */
    SERVERS_KEY_ROUNDS = 16,
    SERVERS_KEY_TRIES_MAX = 128,
    SERVERS_RETURN_MS = 100, /* jitter for the clients of a lost node */
    SERVERS_PATH_BYTES_MAX = 500,
};

struct server {
    char *address;       /* host:port, or ws[s]://host:port/path for a WebSocket */
    bool is_given;       /* configured by the program; never removed */
    bool is_advertised;  /* by a node, so not a load balancer */
    bool was_advertised; /* in an earlier list */
    uint32_t key;        /* index of the key that worked, or of the next to try */
};

struct servers {
    struct server *list;
    uint32_t count;
    uint32_t next;         /* index of the next one in this round */
    uint32_t current;      /* index of the one dialled last */
    uint32_t rounds;       /* finished without a session */
    bool is_return;        /* this is the first round after a session was lost */
    bool is_home_first;    /* that round begins with the session's node */
    bool is_moving;        /* the session's node drains */
    bool names_several;    /* a configured name has had several addresses of one family */
    uint32_t keys;         /* how many keys a node may have */
    uint32_t guesses;      /* keys that the current server has refused in a row */
    uint32_t pause_min_ms; /* minimum for the next backoff */
};

/* Reads "[tcp://]host[:port],wss://host[:port][/path]..". The default host is 127.0.0.1, the
 * default path /weft. The default port is 7310; 80 for ws, 443 for wss. An IPv6 address may be in
 * brackets. Returns false, with nothing to clear, for anything else or without memory. */
bool servers_init(struct servers *servers, const char *text);

void servers_clear(struct servers *servers);

/* Copies a list into one that is all zero. Returns false, with nothing to clear, without memory. */
bool servers_copy(struct servers *servers, const struct servers *from);

/* Replace the learned addresses with a node's list: begin forgets them, except the current one,
 * then learn adds each. */
void servers_learn_begin(struct servers *servers);
void servers_learn(struct servers *servers, struct span address);

/* Advances to the next address and returns it. *wait_ms is the backoff before dialling; 0 within a
 * round. random: 64 random bits. */
const char *servers_next(struct servers *servers, uint64_t random, uint32_t *wait_ms);

/* Returns the index of an address, or `count` if it is not in the list. */
uint32_t servers_find(const struct servers *servers, const char *address);

/* Sets the number of server keys. An address does not identify its key, so each is tried in turn,
 * starting with the one that worked last. */
void servers_set_keys(struct servers *servers, uint32_t keys);

/* Records that the current server refused the key. Returns true to redial at once with another. An
 * address that no node advertised may be a load balancer, where each connection reaches another
 * node, so each key is tried several times there. */
bool servers_key_failed(struct servers *servers, uint64_t random);

/* Returns the index of the key to dial the current server with. */
uint32_t servers_key(const struct servers *servers);

/* Returns the address dialled last. */
const char *servers_current(const struct servers *servers);

/* Returns whether the address has a host name instead of an IP address. */
bool servers_is_name(const char *address);

/* The parts of an address. They point into it. */
struct server_parts {
    struct span host; /* an IPv6 address has brackets */
    struct span port;
    const char *path; /* NULL: no WebSocket */
    bool is_secure;   /* wss */
};

struct server_parts servers_parts(const char *address);

/* Starts a new first round after a connection loss. The lost server comes first, as it has the
 * session; then configured, advertised and departed addresses. If the node is stopping,
 * its address comes last, but a load balancer's stays before all advertised ones. */
void servers_restart(struct servers *servers, bool is_stopping, uint64_t random);

/* Moves an address, which is added if necessary, to a random place among the first `placed` + 1.
 * Returns how many are placed then. Call it after servers_restart, as the next function. */
uint32_t servers_promote(struct servers *servers, struct span address, uint32_t placed,
                         uint64_t random);

/* Moves the configured addresses that no node advertises behind the first `placed`. Returns how
 * many are placed then. */
uint32_t servers_promote_unknown(struct servers *servers, uint32_t placed);

/* Returns whether the program has given several addresses, or a name that has had several. */
bool servers_has_several(const struct servers *servers);

/* Shuffles the configured addresses and restarts the first round, to spread clients over them. */
void servers_shuffle(struct servers *servers, uint64_t random);

#endif
