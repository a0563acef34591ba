/* client.h - messages that open, maintain and close a client's session. Requests, registrations and
 * commands also travel between nodes, and are in request.h and command.h.
 * Memory: spans point into the frame (decoding) or at the caller's bytes (encoding). */
#ifndef WEFT_PROTO_CLIENT_H
#define WEFT_PROTO_CLIENT_H

#include "proto/schema.h"

enum {
    PROPERTY_KEY_BYTES_MAX = 128,
    PROPERTY_VALUE_BYTES_MAX = 4096,
    PROPERTIES_MAX = 128,
    PROPERTIES_DROPPED_BYTES = PROPERTIES_MAX / 8,
    ROLE_BYTES_MAX = 64,
    ROLES_MAX = 32, /* per session, and per command */
    PRINCIPAL_BYTES_MAX = 256,
    CREDENTIALS_BYTES_MAX = 16 * 1024, /* tokens of some providers list all of a user's groups */
    PASSWORD_BYTES_MAX = 4096,         /* credentials for any step other than `jwt` */
    NAME_BYTES_MAX = 128,              /* of a node, mesh or zone */
    NODE_NAMES_BYTES_MAX = 4096,       /* of a list of nodes, with commas */
    ADDRESS_BYTES_MAX = 255,           /* host:port or [v6]:port */
    TOKEN_BYTES = 32,
    TEXT_BYTES_MAX = 1024, /* a human-readable message or close reason */
    SESSION_NAME_BYTES_MAX = 256,
    MOVE_NODES_BYTES_MAX = 2048, /* of the node names in MOVE, which HELLO repeats */
    /* of a will; with the credentials, they must fit into the fields of a HELLO */
    WILL_FIELDS_BYTES_MAX = 8 * 1024,
    WILL_VALUE_BYTES_MAX = 32 * 1024,
};

/* `environment` of the sessions that a node uses for its HTTP API. */
#define ENVIRONMENT_OF_CALLS "HTTP API"

/* KIND_HELLO, the first message on a connection. Opens a session, or resumes the one that `session`
 * and `token` name. Body: groups of struct property that the client offers. */
struct client_hello {
    uint8_t version_min, version_max; /* supported wire versions */
    struct span mesh;                 /* the cluster it wants; empty: any */
    struct span client_type;          /* c, javascript, python, cli, other */
    struct span environment;          /* free-form description of the client's runtime */
    struct span principal;            /* empty: anonymous */
    struct span credentials;
    uint32_t reconnect_ms; /* 0: close at once when the connection is lost */
    struct session_id session;
    struct span token;
    uint64_t received_seq; /* resuming: as in GRANT */
    bool takes_packs;      /* the client understands REQUESTS */
    bool takes_paths;      /* and those with paths or numbers */
    bool can_move;         /* resuming: the session may continue at another node */
    uint32_t epoch;        /* resuming: of the last WELCOME */
    bool returns_at_once;  /* the client reconnects as soon as its connection is lost */
    bool takes_pieces;     /* the client understands `from` in UPDATE */
    bool takes_deltas;     /* the client understands `base_term` in UPDATE */
    bool takes_rechecks;   /* the client wants PERMISSIONS_CHANGED */
    bool takes_large;      /* the client accepts frames of LARGE_FRAME_BYTES_MAX */
    bool takes_addresses;  /* the client wants a PONG with the nodes' addresses when one joins */
    struct span name;      /* at most one session of the principal has it; empty: none */
    bool is_fresh;         /* with a name: discards the existing session */
    uint32_t expiry_s;     /* with a name: lifetime without a connection; above 0, it is durable */
    struct span will;      /* one group of struct emit, performed if the connection is lost */
    struct span will_value;
    uint32_t will_delay_s;
    uint16_t window;            /* unacknowledged deliveries allowed; 0: 1,024 */
    bool closes_at_limit;       /* from a front end whose protocol cannot refuse a single message */
    struct session_id previous; /* with a name: the session whose connection was lost */
    uint16_t keepalive_s;       /* from a front end that enforces it */
    uint16_t ping_interval_s;   /* with a will: the client's own keepalive interval */
    uint8_t mqtt_version;       /* from the MQTT front end: the protocol level of CONNECT */
    bool resends_calls;   /* it sends the messages after GOODBYE's received_seq to the next node */
    bool takes_mergeable; /* it wants MESSAGE_MERGEABLE and MESSAGE_UNCONFLATED */
    bool takes_progress;  /* it wants PONGs about large transfers: see daemon/gateway/progress.h */
    bool takes_any_node;  /* it was given several nodes, and understands optional moves */
    struct span nodes;    /* as in MOVE: a node that is not listed refuses; empty: any */
};

/* KIND_WELCOME, the answer to HELLO. Body: groups of struct node_address: all known members, this
 * node first. */
struct client_welcome {
    uint8_t version; /* the wire version from here on */
    struct session_id session;
    struct span token; /* TOKEN_BYTES secret bytes to resume with */
    struct span node;
    struct span mesh;
    uint64_t instance;
    uint32_t reconnect_ms; /* as granted */
    uint32_t message_bytes_max;
    bool recovered;        /* resumed with nothing lost */
    uint64_t received_seq; /* resumed: numbered messages of the client that the node has received */
    uint64_t resumed_seq;  /* resumed: number of the last message before the node's next one */
    bool takes_packs;      /* the node understands REQUESTS and RESPONSES */
    bool takes_paths;      /* and those with paths or numbers */
    uint32_t epoch;        /* counts the session's hosts, from 0 */
    struct span dropped;   /* bit i % 8 of byte i / 8: the node dropped property i of HELLO */
    bool takes_deltas;     /* the node may send deltas */
    bool takes_emit;       /* the node understands EMIT, ACK and subscriptions with `emitted` */
    bool is_resumed;       /* a durable session was continued by its name */
    uint32_t expiry_s;     /* as granted */
    struct span principal; /* as authenticated; empty: anonymous */
    bool acknowledges;   /* for resends_calls: GRANT is sent even if the session is not resumable */
    bool sends_progress; /* the connection supports takes_progress */
};

/* KIND_REFUSED: the sender opens no session (or admits no member) on this connection. Body: groups
 * of struct node_address to try instead; may be empty. */
struct client_refused {
    uint8_t reason; /* NO_SUCH_SESSION: the enum close_reason of a GOODBYE that the client missed */
    uint16_t code;  /* enum error */
    struct span text;
    uint32_t retry_after_ms; /* ACCESS_DENIED: no handler could decide; 0: the denial is final */
};

/* KIND_GRANT, in both directions: cumulative acknowledgment and flow-control credit.
 * kind_is_numbered defines which messages consume credit. */
struct client_grant {
    uint64_t received_seq;   /* numbered messages received since the session opened */
    uint32_t messages_limit; /* how many may be sent beyond received_seq */
    uint32_t bytes_limit;
};

/* KIND_PONG */
struct client_pong {
    uint32_t next_bytes; /* for takes_progress: the size of the large frame that follows */
};

/* KIND_MOVE: the client is to continue at another node. Body: groups of struct node_address. */
struct client_move {
    struct span nodes; /* comma-separated names of the nodes to try first; empty: any */
    bool is_optional;  /* a client that reaches none of those stays */
};

/* Why a node that keeps running sends NODE_STOPPING, after which every client reconnects. */
enum goodbye_cause { GOODBYE_CAUSE_NONE, GOODBYE_CAUSE_REBALANCE, GOODBYE_CAUSE_CONTROLLER };

/* KIND_GOODBYE: the session is over. No message follows. */
struct client_goodbye {
    uint8_t reason; /* enum close_reason */
    struct span text;
    uint64_t received_seq; /* NODE_STOPPING: as in GRANT, but exact; 0: not reported */
    uint8_t cause;         /* NODE_STOPPING: enum goodbye_cause */
    bool is_drained;       /* MOVED: the client has acknowledged what the new node may lack */
    /* from a client: */
    bool detach;    /* a durable session stays, without a connection */
    bool fire_will; /* the will is performed as if the connection were lost; otherwise discarded */
    uint32_t expiry_s; /* with detach: replaces the session's expiry; 0: unchanged */
};

/* KIND_ERROR: the message with this correlation failed. KIND_DONE, without fields: it succeeded. */
struct client_error {
    uint16_t code; /* enum error */
    struct span text;
    uint32_t line, column;   /* of a filter, from 1; 0: does not apply */
    uint32_t retry_after_ms; /* LIMIT_REACHED: when to try again; 0: not known */
};

/* A group: a session property. */
struct property {
    struct span key;
    struct span value;
    bool is_absent;  /* in previous values: the key did not exist */
    bool is_granted; /* local to a node: granted by a login, so it ends with the principal */
};

/* A group: where a node listens for clients. */
struct node_address {
    struct span node;
    struct span address; /* host:port */
};

extern const struct schema client_hello_schema;
extern const struct schema client_welcome_schema;
extern const struct schema client_refused_schema;
extern const struct schema client_grant_schema;
extern const struct schema client_pong_schema;
extern const struct schema client_move_schema;
extern const struct schema client_goodbye_schema;
extern const struct schema client_error_schema;
extern const struct schema property_schema;
extern const struct schema node_address_schema;

/* Returns whether a role name is UTF-8 without white space, control characters, quotes,
 * backslashes, parentheses, brackets or commas. `*` is reserved for all sessions. */
bool client_role_is_valid(struct span name);

/* Returns whether `nodes` of MOVE or HELLO has that name. */
bool client_lists_node(struct span nodes, struct span name);

/* In the correlation of a PING to a front end: the PONG must follow all that the client has
 * sent. */
#define CLIENT_PING_AFTER_INPUT (UINT64_C(1) << 63)

#endif
