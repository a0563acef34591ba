/* mesh_config.h - the node's identity and settings. The strings must outlive the mesh. */
#ifndef WEFT_MESH_MESH_CONFIG_H
#define WEFT_MESH_MESH_CONFIG_H

#include "proto/span.h"

enum { MESH_SEED_BYTES = 32, MESH_SEEDS_MAX = 64, MESH_ADDRESSES_PER_SEED_MAX = 16 };

/* The largest supported mesh; a link needs six file descriptors. Concurrent joins or a healing
 * partition may exceed it. */
enum { FULL_MESH_MAX = 300 };

/* The highest values of the settings on which an internal bound depends. Each such bound has a
 * static assertion, beside it or in mesh_config.c, so that no range outgrows it unnoticed. */
enum {
    SETTING_SESSIONS_MAX = 1000000,
    SETTING_INBOX_MESSAGES_MAX = 10000000,
    SETTING_MESSAGE_BYTES_MAX = 16 * 1024 * 1024,
    SETTING_COPIES_MAX = 3,
    SETTING_TOPICS_MAX = 4194304,
    SETTING_IN_FLIGHT_MAX = 2097152,
    SETTING_REQUEST_TIMEOUT_MS_MAX = 300000,
    SETTING_STEP_TIMEOUT_MS_MAX = 30000,
    SETTING_REBALANCE_RATE_MAX = 100000,
    SETTING_MEMBERS_MAX = 10000,
    SETTING_TOMBSTONES_MAX = 1048576,
    SETTING_PIGGYBACK_BYTES_MAX = 32768,
    SETTING_WEB_THREADS_MAX = 16,
};

/* Higher values of `tries`, `helpers` and `fanout` have the effect of these. */
enum { PROBE_TRIES_MAX = 8, PROBE_HELPERS_MAX = 8, FANOUT_MAX = 16 };

struct gossip_config {
    uint32_t period_ms;       /* SWIM protocol period: one probe each */
    uint32_t tries;           /* direct pings of a probe */
    uint32_t gap_min_ms;      /* between two tries, at least */
    uint32_t gap_max_ms;      /* and at most */
    uint32_t direct_min_ms;   /* no indirect probe starts earlier */
    uint32_t helpers;         /* members that probe indirectly for this node */
    uint32_t nack_percent;    /* of a helper's time: then it sends a nack */
    uint32_t health_max;      /* the highest local health score */
    double suspicion_factor;  /* suspicion lasts period x max(3, this x log10 N) */
    uint32_t suspicion_max;   /* times the minimum, while no other node confirms */
    uint32_t observers;       /* members that check a suspicion at once */
    uint32_t crash_wait_ms;   /* from "all refused" to dead */
    uint32_t interval_ms;     /* gossip interval */
    uint32_t fanout;          /* members per gossip round */
    uint32_t resend;          /* each update is sent this x ceil(log10(N+1)) times */
    uint32_t piggyback_bytes; /* of updates in one frame */
    uint32_t sync_ms;         /* anti-entropy with one member */
    uint32_t redial_ms;       /* seeds and dead members are dialed again */
    uint32_t pause_ms;        /* a tick this late means that the process stalled */
    uint32_t tombstone_h;
    uint32_t tombstones_max;
    uint32_t members_max;
};

/* One permission of a role; the role * applies to all. See mesh/sessions/permissions.h. */
struct mesh_permission {
    const char *role, *entry;
};

/* Per-session rate limit, per second; 0: unlimited. */
struct mesh_rate {
    uint32_t calls, bytes;
};

/* The same for the sessions of a role. See mesh/sessions/rate_limits.h. */
struct mesh_role_rate {
    const char *role;
    struct mesh_rate rate;
};

/* The limits of each inbox of a role's sessions; 0: not set. */
struct mesh_inbox_limits {
    uint32_t messages, bytes;
    uint32_t dormant_ms;
};

struct mesh_role_inbox {
    const char *role;
    struct mesh_inbox_limits limits;
};

/* What the sessions of one tenant may use on a node; 0: unlimited. See mesh/sessions/quotas.h. */
struct mesh_quota_limits {
    uint32_t sessions, subscriptions;
    uint32_t calls; /* per second */
    uint64_t inbox_bytes;
};

struct mesh_quota {
    const char *role;  /* the role * applies to sessions that no other quota covers */
    const char *claim; /* whose value names the tenant; empty: the principal does */
    struct mesh_quota_limits limits;
};

enum { MESH_PREFIX_QUOTAS_MAX = 64 };

/* See mesh/topics/store/prefix_quota.h. */
struct mesh_prefix_quota {
    struct span prefix; /* a parsed selector without two stars */
    uint64_t bytes;     /* 0: unlimited */
};

/* A setting of the daemon as text, for the SETTINGS command. Secrets are excluded. */
struct mesh_setting {
    const char *name, *value;
    const char *from; /* where it was set */
};

/* A user of the step `users`. See mesh/sessions/user_changes.h. */
struct mesh_user {
    uint64_t name;     /* mesh_config_user_fingerprint */
    uint64_t password; /* its fingerprint, as in mesh_config.revoked; 0: logins are denied */
    const char *roles; /* a,b */
    bool is_missing;   /* it has disappeared from the users file, and `password` was its last */
};

/* What a step does while no handler is registered for it (auth.on_missing). */
enum mesh_on_missing : uint8_t {
    MESH_MISSING_ABSTAINS,
    MESH_MISSING_DENIES,
    MESH_MISSING_AUTO, /* it denies, unless a later step gives `authenticate` or `configure` */
};

enum mesh_file { MESH_FILE_TOPICS, MESH_FILE_SESSIONS, MESH_FILES };

struct log_lines;

/* Which rebalancing round a change of the members starts. The first two are the values false and
 * true of rebalance.auto. */
enum mesh_rounds : uint8_t {
    MESH_ROUNDS_NONE,
    MESH_ROUNDS_FULL,
    MESH_ROUNDS_DEFAULT, /* see default_round.h */
};

struct mesh_config {
    const char *name;                                              /* unique in the mesh */
    const char *cluster;                                           /* the mesh's name */
    const char *zone;                                              /* may be empty */
    const char *version;                                           /* of the software */
    const char *client_address, *gossip_address, *forward_address; /* advertised host:port */
    uint8_t random_seed[MESH_SEED_BYTES]; /* of all randomness; the instance id comes from it */
    uint32_t seeds;       /* how many seeds are configured; their names are the daemon's */
    uint32_t expect;      /* live members required for readiness, including this node */
    uint32_t min_members; /* serving members required for writes, including this node */
    struct gossip_config gossip;
    uint32_t sessions_max;
    uint32_t session_queue_messages, session_queue_bytes;
    uint32_t mqtt_queue_messages; /* replaces session_queue_messages for MQTT, if it is higher */
    uint32_t message_bytes_max;
    uint32_t session_reconnect_ms;  /* upper limit; 0: no session outlives its connection */
    uint32_t session_expiry_max_ms; /* upper limit of a durable session's expiry */
    uint32_t will_grace_ms;      /* how long wills wait after their node was lost or has stopped */
    uint32_t hint_window_ms;     /* how long messages wait for an unreachable durable session */
    uint64_t hint_memory_max;    /* for those messages */
    uint32_t copies_number;      /* replicas of each session: 0 to 3 */
    bool sessions_need_majority; /* sessions.safety: min_members nodes store each named session */
    uint32_t request_timeout_ms; /* when the caller names none */
    bool requests_require_read;  /* recipients need read_topic on all paths: request_access.h */
    uint32_t direct_collect_max; /* members; a larger cluster uses collector.h */
    uint32_t topic_ring_bytes;   /* for tests; 0: eight of the largest messages */
    uint32_t emit_window;        /* emitted messages that await acknowledgement */
    uint32_t emit_slice;         /* sessions that a broadcast addresses per tick */
    uint32_t emit_timeout_ms;    /* then their publisher receives OUTCOME_UNKNOWN */
    uint32_t emit_link_delay_ms; /* how long level 0 messages may wait for others on a link */
    uint32_t inbox_messages, inbox_bytes; /* per session */
    uint32_t inbox_slice_bytes;           /* of a copy; only tests change it */
    bool audits_recovery;                 /* only tests set it; see recovery_audit.h */
    uint64_t inbox_memory_max;            /* node-wide */
    uint64_t subscription_memory_max;     /* node-wide */
    uint32_t requests_in_flight_max;
    uint32_t sync_grace_ms; /* how long a lookup waits for the first synchronization */
    uint32_t stop_delay_ms; /* after MESH_DRAIN the node keeps serving for this long */
    uint32_t
        drain_limit_ms;   /* then clients have this long to move; 0: no draining; MESH_DRAIN_AUTO */
    uint32_t work_budget; /* work budget of one loop iteration: mesh/loop/backlog.h */
    bool persists_topics; /* the daemon has a topics file: mesh_persist_changes */
    bool syncs_always;    /* acknowledgements wait for that file: mesh/node/disk_sync.h */
    bool syncs_alone;     /* they do so only if no peer can confirm them */
    bool has_crashed;     /* the previous run did not write all its changes to that file */
    bool has_lost_peers;  /* its state file is unreadable, so it may have had a cluster */
    uint32_t topics_wait_ms;   /* then it serves clients with fewer members than `expect` */
    bool expects_strictly;     /* unless it has no data, and has met no serving member */
    bool awaits_last_members;  /* `expect` is unset: see mesh/service_base/last_members.h */
    bool requires_larger_side; /* see mesh/topics/write/larger_side.h */
    bool steps_out;            /* if its links to most members are broken; see step_out.h */
    bool is_shared; /* takes part in the shared configuration; else acts as if it lacked support */
    /* The persisted shared documents, as groups of struct shared_document, from which the
     * reloadable part below is derived. They must stay valid until mesh_new returns. */
    struct span shared_documents;
    /* The reloadable part. The daemon may change it between two calls if mesh_config_validate
     * accepts it, and must then input MESH_RECONFIGURED. */
    const char *auth_chain;        /* steps of mesh/sessions/auth_chain.h: a,b */
    uint32_t auth_step_timeout_ms; /* timeout of an authentication handler */
    uint32_t auth_threads;         /* that hash passwords */
    bool caches_passwords;         /* the daemon supports mesh_output.is_lookup */
    bool auth_timeout_abstains;    /* a timeout abstains; else it denies */
    bool lacks_auth;               /* the chain is `anonymous` only because nothing is configured */
    bool trusts_anonymous;         /* properties offered by anonymous clients are accepted */
    uint32_t auth_grace_ms;        /* a session outlives its login's expiry by this much */
    bool prefers_certificates;     /* a certificate overrides the user name and password */
    const char *non_mqtt_roles;    /* a,b: other clients need one of them; empty: they need none */
    const char *mqtt_requests;     /* selectors on which requests reach MQTT devices: a,b */
    const char *anonymous_roles;   /* a,b; may be empty */
    const char *client_properties; /* property keys accepted from every client: a,b */
    enum mesh_on_missing auth_on_missing;
    const struct mesh_permission *permissions;
    uint32_t permissions_count;
    const struct span *denied; /* principals that may not log in; sorted by bytes */
    const struct span *banned; /* those of them whose sessions end, too; sorted */
    uint32_t denied_count, banned_count;
    /* Fingerprints of passwords, API keys and JWT keys that this node accepted earlier and no
     * longer does, ascending. Sessions that logged in with one of them end. */
    const uint64_t *revoked;
    const struct mesh_user *users; /* ascending by name */
    uint32_t revoked_count, users_count;
    uint32_t users_grace_ms; /* a durable session outlives a missing user by this much */
    struct mesh_rate rate;   /* of sessions without a role that has its own */
    const struct mesh_role_rate *role_rates;
    uint32_t role_rates_count;
    const struct mesh_role_inbox *role_inboxes;
    uint32_t role_inboxes_count;
    uint32_t dormant_ms; /* the inbox of a session that is offline for longer causes no warning */
    const struct mesh_quota *quotas;
    const struct mesh_prefix_quota *prefix_quotas;
    uint32_t quotas_count, prefix_quotas_count;
    bool inbox_drops_oldest; /* a full inbox drops its oldest message instead of a new one */
    bool logs_connections;   /* each connect and disconnect is logged */
    bool only_counts_rates;  /* calls over these limits are counted, but executed */
    enum mesh_rounds rounds;
    bool rebalances_by_zone;
    uint32_t rebalance_rate;       /* clients per second, in the cluster */
    const char *rebalance_exclude; /* a filter; empty: none */
    uint32_t rooms_grace_ms;       /* users stay in a room this long after a connection loss .. */
    uint32_t rooms_node_grace_ms;  /* .. or after their node has failed silently */
    uint32_t rooms_users_max;      /* watchers of larger rooms receive only the user count */
    const char *rooms_everyone;    /* each session with a principal is in that room; empty: none */
    uint64_t queue_memory_max, property_memory_max, topic_memory_max; /* bytes, node-wide */
    uint64_t grant_memory_max;           /* grant records, in addition to topic_memory_max */
    uint64_t history_memory_max;         /* retained messages, in addition to topic_memory_max */
    uint64_t copies_memory_max;          /* for replicas of other nodes' sessions */
    const struct mesh_setting *settings; /* the result of SETTINGS */
    uint32_t settings_count;
    uint32_t topics_max;               /* in the whole mesh */
    const struct log_lines *log_lines; /* the result of LOG_LINES; NULL: none */
    /* Returns the roles (a,b) stored with a principal's password or key, for EXPLAIN. Optional. */
    const char *(*find_roles)(const void *owner, struct span principal);
    /* Returns whether host:port belongs to this machine, and no process listens there. Unlike a
     * refused connection, which may come from a firewall, that proves a member's end. Optional. */
    bool (*is_port_vacant)(const void *owner, const char *address);
    const void *owner;
};

/* Sets the defaults of all numbers above. Strings and seed stay empty, and every client may do
 * everything. */
void mesh_config_defaults(struct mesh_config *config);

/* Returns how many replicas a named session gets if the cluster has enough nodes. */
static inline uint32_t mesh_config_session_replicas(const struct mesh_config *config)
{
    bool needs_more =
        config->sessions_need_majority && config->min_members > config->copies_number + 1;
    return needs_more ? config->min_members - 1 : config->copies_number;
}

enum { MESH_CONFIG_ERRMSG_BYTES = 513 };

/* Returns whether the text is a valid set of roles: a,b or "a","b"; empty: none. */
bool mesh_config_validate_roles(const char *roles);

/* Returns whether the text is a valid list of property keys: a,b; empty: none. */
bool mesh_config_validate_keys(const char *keys);

/* Returns whether a valid chain has that step, such as `users`. */
bool mesh_config_has_step(const struct mesh_config *config, const char *step);

/* Returns whether a client that proves no identity is denied, or is left without any permission.
 * What a handler would decide does not count. O(permissions). */
bool mesh_config_requires_logins(const struct mesh_config *config);

/* Returns whether such a client has view_mesh, and can therefore list the paths of all handlers.
 * O(permissions). */
bool mesh_config_has_public_paths(const struct mesh_config *config);

#define MESH_CONFIG_UNKNOWN_ROLE "no permission, limit or quota mentions the role "

/* Returns whether a setting gives the role a meaning; if not, it is probably misspelled. */
bool mesh_config_mentions_role(const struct mesh_config *config, struct span role);

/* Returns whether sorted principals include this one. */
static inline bool mesh_config_lists(const struct span *principals, uint32_t count,
                                     struct span principal)
{
    size_t index;
    return span_search(principals, count, principal, &index);
}

/* Returns the fingerprint that `revoked` lists once a user is deleted, whatever its password. */
uint64_t mesh_config_user_fingerprint(struct span principal);

/* Returns the user with that fingerprint of its name, or NULL. O(log count). */
const struct mesh_user *mesh_config_find_user(const struct mesh_config *config, uint64_t name);

/* Returns whether `revoked` lists the fingerprint. O(log count). */
bool mesh_config_is_revoked(const struct mesh_config *config, uint64_t credential);

/* Validates auth_chain, anonymous_roles, client_properties and permissions, as mesh_new and
 * MESH_RECONFIGURED require. On failure, errmsg names the entry and the valid form. */
bool mesh_config_validate(const struct mesh_config *config, char errmsg[MESH_CONFIG_ERRMSG_BYTES]);

/* The default of drain_limit_ms: a brief drain, which moves only connected clients. */
#define MESH_DRAIN_AUTO UINT32_MAX

/* The default of will_grace_ms: see will_grace.h. */
constexpr uint32_t MESH_WILL_GRACE_AUTO = UINT32_MAX;

/* Returns how long a drain may last. A brief one fits the 10 s that container runtimes allow. */
static inline uint32_t mesh_config_drain_ms(const struct mesh_config *config)
{
    return config->drain_limit_ms == MESH_DRAIN_AUTO ? 5000 : config->drain_limit_ms;
}

#endif
