/* config.h - all settings of a node, with their types, limits, defaults and origins.
 * CONFIG_LIST defines the keys; docs/reference/configuration.md is generated from it. The file,
 * the environment and the flags each set a key from text, in this order, and the last one wins.
 * Memory: one fixed-size struct, which must outlive the mesh. */
#ifndef WEFT_DAEMON_CONFIG_CONFIG_H
#define WEFT_DAEMON_CONFIG_CONFIG_H

#include "common/json_scan.h"
#include "daemon/base/address.h"
#include "daemon/base/logger.h"
#include "daemon/config/role_limits.h"
#include "mesh/mesh_config.h"

/* The setting `permissions`: {"role": ["permission:selector", ..], ..}. The struct's entries point
 * into it, so it must not be copied. */

enum {
    CONFIG_PERMISSIONS_BYTES = 256 * 1024,
    CONFIG_PERMISSIONS_MAX = 8192, /* entries; the core's limit */
    CONFIG_ERRMSG_BYTES = MESH_CONFIG_ERRMSG_BYTES,
};

struct config_permissions {
    char text[CONFIG_PERMISSIONS_BYTES]; /* JSON without blanks, to print and to compare */
    struct mesh_permission entries[CONFIG_PERMISSIONS_MAX];
    uint32_t count;
    char words[CONFIG_PERMISSIONS_BYTES]; /* the strings of the entries */
};

/* Parses and validates the text. On an error, returns false and changes nothing. `errmsg` then
 * names the role and entry, but not the key. */
bool config_permissions_read(struct config_permissions *permissions, const char *text,
                             char errmsg[CONFIG_ERRMSG_BYTES]);

enum { CONFIG_PORT_CLIENTS = 7310, CONFIG_PORT_GOSSIP = 7311 };
enum { CONFIG_PORT_WEB = 8310, CONFIG_PORT_MQTT = 1883, CONFIG_PORT_MQTT_TLS = 8883 };
enum { CONFIG_PORT_MAX = 65533 }; /* of the clients; gossip and forward have the next two */
enum { CONFIG_EXPECT_AUTO = 0 };
enum { CONFIG_CURVE_THREADS_MAX = 16 };
enum { CONFIG_TEXT_BYTES = 256, CONFIG_LIST_BYTES = 4096, CONFIG_ERROR_BYTES = 1024 };
enum { CONFIG_VALUE_BYTES = CONFIG_PERMISSIONS_BYTES };        /* of any value as text */
enum { CONFIG_WARNINGS_MAX = 16, CONFIG_WARNING_BYTES = 400 }; /* further ones are left out */

enum config_type {
    CONFIG_TEXT,     /* char[CONFIG_TEXT_BYTES]; max: bytes */
    CONFIG_LIST_OF,  /* char[CONFIG_LIST_BYTES], separated by commas */
    CONFIG_NUMBER,   /* uint32_t */
    CONFIG_PATH,     /* text; a file or folder */
    CONFIG_NUMBER64, /* uint64_t; in a file also as a string, for values beyond 2^53 */
    CONFIG_REAL,     /* double */
    CONFIG_DURATION, /* uint32_t, milliseconds; 250ms 2s 5m 1h */
    CONFIG_SIZE,     /* uint32_t, bytes; 128 4KiB 1MiB */
    CONFIG_SIZE64,   /* uint64_t */
    CONFIG_SWITCH,   /* bool, or an enum of one byte that begins with false and true */
    CONFIG_LEVEL,    /* enum logger_level */
    CONFIG_LISTS,    /* struct config_permissions; an object of lists of texts */
    CONFIG_RATES,    /* struct role_limits; an object of objects */
};

/* When a change of a setting takes effect. */
enum config_applies {
    CONFIG_AT_RESTART,
    CONFIG_AT_RELOAD, /* a running node must then apply it; see daemon/reload.c */
};

/* X(NAME, "key", TYPE, RESTART or RELOAD, member, min, max, "description")
 * The description appears in --print-config and in the configuration reference. */
#define CONFIG_LIST(X)                                                                             \
    X(NAME, "name", TEXT, RESTART, name, 0, 128,                                                   \
      "Node name, unique in the cluster. If empty, the name of the CURVE key, or else "            \
      "HOSTNAME-PORT.")                                                                            \
    X(CLUSTER, "cluster", TEXT, RESTART, cluster, 1, 128,                                          \
      "Cluster name. Nodes with a different name are refused.")                                    \
    X(ZONE, "zone", TEXT, RESTART, zone, 0, 128,                                                   \
      "Zone of this node. Requests prefer handlers in the caller's zone.")                         \
    X(HOST, "host", TEXT, RESTART, host, 1, 253,                                                   \
      "Name or address to listen on, and the source address of links to other nodes. "             \
      "`0.0.0.0` selects all IPv4 addresses, and `::` those of both families. `HOST:PORT` also "   \
      "sets `port`.")                                                                              \
    X(INSECURE, "insecure", SWITCH, RESTART, insecure, 0, 1,                                       \
      "Allows listening on a non-loopback address without CURVE keys.")                            \
    X(TRUST_LOOPBACK, "trust_loopback", SWITCH, RESTART, trusts_loopback, 0, 1,                    \
      "Exempts connections from loopback addresses from the limits per address and from TLS, and " \
      "lets them read metrics without a token. Turn it off behind a sidecar proxy.")               \
    X(CURVE_KEY_FILE, "curve.key_file", PATH, RESTART, curve_key_file, 0, 255,                     \
      "This node's secret key, from `weftctl key new NAME`. It encrypts all three ports, and "     \
      "its name is the node's name.")                                                              \
    X(CURVE_CLUSTER_KEY_FILE, "curve.cluster_key_file", PATH, RESTART, curve_cluster_key_file, 0,  \
      255,                                                                                         \
      "Secret key that all nodes share, instead of `curve.key_file`. It encrypts all three "       \
      "ports, and admits a node under any name.")                                                  \
    X(CURVE_CLUSTER_KEYS, "curve.cluster_keys", LIST_OF, RELOAD, curve_cluster_keys, 0, 4095,      \
      "Further public cluster keys to accept during a rotation or migration, each as 40 "          \
      "characters of Z85.")                                                                        \
    X(CURVE_GROUP, "curve.group_reads_key", SWITCH, RESTART, curve_group_reads_key, 0, 1,          \
      "Accepts a group-readable (mode 0440) `curve.key_file`, certificate key or secret in "       \
      "`jwt.keys`, as Kubernetes and systemd mount secrets.")                                      \
    X(CURVE_CLIENT_KEY_FILE, "curve.client_key_file", PATH, RESTART, curve_client_key_file, 0,     \
      255,                                                                                         \
      "Secret key that all nodes present to clients instead of their own, so that clients "        \
      "behind a load balancer need only one server key.")                                          \
    X(CURVE_PEERS, "curve.peers", PATH, RELOAD, curve_peers, 0, 255,                               \
      "Directory with the public keys of all nodes that use `curve.key_file`.")                    \
    X(CURVE_CLIENTS, "curve.clients", PATH, RELOAD, curve_clients, 0, 255,                         \
      "Directory with the public keys of clients. `any` accepts every key and leaves the "         \
      "decision to `auth.chain`.")                                                                 \
    X(CURVE_THREADS, "curve.threads", NUMBER, RESTART, curve_threads, 0, CONFIG_CURVE_THREADS_MAX, \
      "Threads that encrypt the client and forward ports, half of them for each. 0 selects one "   \
      "per core, as an even number up to 8, within the CPU quota. With 1, both ports share it.")   \
    X(PORT, "port", NUMBER, RESTART, port, 0, 65533,                                               \
      "Client port N. Gossip uses N+1 and forwarding N+2. 0 selects free ports.")                  \
    X(ADVERTISE, "advertise", TEXT, RESTART, advertise, 0, 253,                                    \
      "Host announced to peers and clients. If empty, `host`, or the first external address "      \
      "if that is all interfaces. A name stands for its first address of a family on which the "   \
      "node listens. With port mapping use `HOST:PORT`, where PORT, PORT+1 and PORT+2 lead to "    \
      "the node's three ports.")                                                                   \
    X(SEEDS, "seeds", LIST_OF, RESTART, seeds, 0, 4095,                                            \
      "Gossip addresses of up to 64 nodes, as `HOST[:7311]`. All addresses of a name are "         \
      "tried.")                                                                                    \
    X(EXPECT, "expect", NUMBER, RELOAD, expect, 1, 10000,                                          \
      "Number of live members, including this node, required before the node is ready. With "      \
      "`auto`, a restarting node waits for the members that were alive when it stopped, until a "  \
      "serving member answers or `topics.wait` ends; `--expect 1` skips that. `weftctl cluster "   \
      "expect` overrides the file's value on all nodes.")                                          \
    X(EXPECT_STRICT, "expect_strict", SWITCH, RELOAD, mesh.expects_strictly, 0, 1,                 \
      "Keeps a node without data unready beyond `topics.wait`, until it has synchronized with a "  \
      "serving member or has met `expect` members.")                                               \
    X(RELOAD_INTERVAL, "reload.interval", DURATION, RELOAD, reload_interval_ms, 0, 86400000,       \
      "How often the node checks its configuration file, at most once per second, and reloads "    \
      "if it has changed. With 0, only SIGHUP reloads.")                                           \
    X(LOG_LEVEL, "log.level", LEVEL, RELOAD, log_level, 0, 3,                                      \
      "Log level: `error`, `warn`, `info` or `debug`.")                                            \
    X(LOG_CONNECTIONS, "log.connections", SWITCH, RELOAD, mesh.logs_connections, 0, 1,             \
      "Logs each connect and disconnect of a client, without a rate limit.")                       \
    X(LOG_JSON, "log.json", SWITCH, RELOAD, log_json, 0, 1, "Writes log lines as JSON objects.")   \
    X(RANDOM_SEED, "random_seed", NUMBER64, RESTART, random_seed, 0, UINT64_MAX,                   \
      "For tests only: the same seed repeats a run. 0 uses the system's randomness.")              \
    X(AUTH_CHAIN, "auth.chain", LIST_OF, RELOAD, auth_chain, 0, 4095,                              \
      "Up to 16 authentication steps. The first that allows or denies a login decides. `auto` "    \
      "selects those of `curve`, `certificate`, `users` and `jwt` that are configured, and then "  \
      "`anonymous` if it has roles. If empty, no client can connect.")                             \
    X(ANONYMOUS_ROLES, "auth.anonymous_roles", LIST_OF, RELOAD, anonymous_roles, 0, 4095,          \
      "Up to 32 roles for sessions without a principal.")                                          \
    X(NON_MQTT_ROLES, "auth.non_mqtt_roles", LIST_OF, RELOAD, non_mqtt_roles, 0, 4095,             \
      "If set, only logins with one of these roles may use protocols other than MQTT.")            \
    X(USERS_FILE, "auth.users_file", PATH, RELOAD, users_file, 0, 255,                             \
      "File of users and password hashes for the step `users`. `weftctl passwd` generates its "    \
      "lines, and those of a mosquitto password file are valid too.")                              \
    X(USERS_GRACE, "auth.users_grace", DURATION, RELOAD, mesh.users_grace_ms, 0, 2592000000,       \
      "How long the durable sessions of a user who has disappeared from `auth.users_file` or the " \
      "shared configuration wait for the same line to return. 0 ends them at once.")               \
    X(STEP_TIMEOUT, "auth.step_timeout", DURATION, RELOAD, mesh.auth_step_timeout_ms, 10,          \
      SETTING_STEP_TIMEOUT_MS_MAX, "How long a login waits for an authentication handler.")        \
    X(ON_TIMEOUT, "auth.on_timeout", TEXT, RELOAD, on_timeout, 1, 16,                              \
      "Result when a handler times out or is unreachable: `deny` rejects the login, and "          \
      "`abstain` continues with the next step.")                                                   \
    X(ON_MISSING, "auth.on_missing", TEXT, RELOAD, on_missing, 1, 16,                              \
      "Result when no handler is registered for a step: `deny` rejects the login temporarily, "    \
      "and `abstain` continues with the next step. `auto` rejects it unless a later step gives "   \
      "it the permission `authenticate` or `configure`.")                                          \
    X(GRACE, "auth.grace", DURATION, RELOAD, mesh.auth_grace_ms, 0, 3600000,                       \
      "How long a session remains after its login expires. Also the clock skew allowed for "       \
      "tokens.")                                                                                   \
    X(FAILURES, "auth.failures_per_address", NUMBER, RELOAD, failures_per_address, 0, 1000000,     \
      "Failed logins per minute from one address, except trusted loopback. Further logins fail "   \
      "unchecked with `LIMIT_REACHED`, unless they have succeeded from that address before. 0 "    \
      "disables the limit.")                                                                       \
    X(TRUST_ANONYMOUS, "auth.trust_anonymous", SWITCH, RELOAD, mesh.trusts_anonymous, 0, 1,        \
      "Accepts the properties that anonymous clients offer. Defaults to false once any `auth` "    \
      "setting is present.")                                                                       \
    X(CLIENT_PROPERTIES, "auth.client_properties", LIST_OF, RELOAD, client_properties, 0, 4095,    \
      "Up to 128 property keys that every client may set itself. Other offered properties are "    \
      "dropped and reported to the client.")                                                       \
    X(PERMISSIONS, "permissions", LISTS, RELOAD, permissions, 2, 262143,                           \
      "Permissions by role: up to 63 roles besides `*`, and 1,024 entries. The role `*` "          \
      "matches every session, and the permission `*` allows everything. `user NAME` in place of "  \
      "a role applies to one principal.")                                                          \
    X(LIMITS, "limits", RATES, RELOAD, limits, 2, 16383,                                           \
      "Limits for each session of up to 64 roles: `calls_per_second`, `bytes_per_second`, "        \
      "`inbox_messages`, `inbox_bytes` and `dormant_after`. They override the settings of the "    \
      "same names in `sessions`.")                                                                 \
    X(QUOTAS, "quotas", RATES, RELOAD, quotas, 2, 16383,                                           \
      "Quotas for up to 64 roles: the `sessions`, `subscriptions`, `inbox_bytes` and "             \
      "`calls_per_second` that each tenant may use on this node. `per` names the tenant: "         \
      "`principal`, or a claim such as `claim.team`. A list of objects with `role`, or an object " \
      "by role; the first match applies.")                                                         \
    X(SHARED_FILE, "shared.file", PATH, RESTART, shared_file, 0, 255,                              \
      "File in which this node stores the shared configuration. It requires a loopback address "   \
      "or CURVE keys. With those, it defaults to `shared` in the node's state folder, or to "      \
      "`FILE.shared` if `topics.file` is set to FILE. If set to empty, only local files apply.")   \
    X(TOPICS_FILE, "topics.file", PATH, RESTART, topics_file, 0, 255,                              \
      "File in which this node persists all topics, with its durable sessions beside it. It "      \
      "defaults to `topics` in the state folder `CLUSTER_HOST_PORT`, which is in "                 \
      "`$STATE_DIRECTORY`, `$XDG_STATE_HOME/weft` or `~/.local/state/weft`. If set to empty, as "  \
      "by `--memory`, or unset with `port` 0, the data is lost when the last node stops.")         \
    X(TOPICS_MAX, "topics.max", NUMBER, RESTART, mesh.topics_max, 1, SETTING_TOPICS_MAX,           \
      "Maximum topics in the cluster, including retained messages. Further ones fail with "        \
      "`LIMIT_REACHED`. Set it equally on all nodes, because the smallest value applies.")         \
    X(TOPICS_FSYNC, "topics.fsync", TEXT, RESTART, topics_fsync, 0, 16,                            \
      "`interval` syncs `topics.file` once per second. `auto` also syncs before it acknowledges "  \
      "a write that no live peer can confirm. With `always`, all acknowledgements wait for the "   \
      "disk.")                                                                                     \
    X(TOPICS_FSYNC_DELAY, "topics.fsync_delay", DURATION, RESTART, topics_fsync_delay_ms, 0, 50,   \
      "Least time between the starts of two fsyncs that acknowledgements wait for. More writes "   \
      "then share each one, which saves CPU time and adds up to this much latency.")               \
    X(TOPICS_PURGE, "topics.purge", DURATION, RESTART, topics_purge_ms, 0, 2592000000,             \
      "Removed, erased and overwritten data leaves `topics.file` within this time, plus one "      \
      "rewrite of the file at 16 MiB/s. If 0, it stays until the next compaction.")                \
    X(TOPICS_WAIT, "topics.wait", DURATION, RESTART, mesh.topics_wait_ms, 1000, 86400000,          \
      "The time after which a node with files serves clients even if the members that `expect` "   \
      "asks for are not alive.")                                                                   \
    X(STEP_OUT, "links.step_out", SWITCH, RELOAD, mesh.steps_out, 0, 1,                            \
      "Lets a node whose links to most members are broken stop serving until they work again, "    \
      "provided that a majority works without it.")                                                \
    X(MIN_MEMBERS, "writes.min_members", NUMBER, RELOAD, mesh.min_members, 1, 10000,               \
      "A node that sees fewer members, including itself, refuses topic writes and is not ready. "  \
      "A write is acknowledged once this many nodes have it.")                                     \
    X(LARGER_SIDE, "writes.require_larger_side", SWITCH, RELOAD, mesh.requires_larger_side, 0, 1,  \
      "Conditional writes and appends succeed only on the larger side of a partition. With "       \
      "`false`, both sides accept them, and those of one side can be lost when it ends.")          \
    X(AUTH_THREADS, "auth.threads", NUMBER, RESTART, mesh.auth_threads, 1, 32,                     \
      "Threads that verify passwords. Each uses the memory cost of a hash, by default 64 MiB.")    \
    X(SESSIONS_MAX, "sessions.max", NUMBER, RESTART, mesh.sessions_max, 1, SETTING_SESSIONS_MAX,   \
      "Maximum sessions on this node, including offline ones. New ones are then refused with "     \
      "`LIMIT_REACHED`; clients can still resume, and operators can log in.")                      \
    X(PER_ADDRESS, "sessions.per_address", NUMBER, RESTART, sessions_per_address, 0, 1000000,      \
      "Maximum clients per address (IPv6: per /64), except trusted loopback. Further ones "        \
      "receive `LIMIT_REACHED`. 0 disables the limit.")                                            \
    X(CONNECTS, "sessions.connects_per_address", NUMBER, RESTART, connects_per_address, 0,         \
      1000000,                                                                                     \
      "New clients per second from one address, except trusted loopback, with a ten-second "       \
      "burst. Further ones receive `LIMIT_REACHED`. 0 disables the limit.")                        \
    X(CALLS_PER_S, "sessions.calls_per_second", NUMBER, RELOAD, mesh.rate.calls, 0,                \
      ROLE_LIMITS_CALLS_MAX,                                                                       \
      "Requests, updates and commands per second and session. Excess calls are delayed, then "     \
      "fail with `LIMIT_REACHED`. 0 disables the limit.")                                          \
    X(BYTES_PER_S, "sessions.bytes_per_second", SIZE, RELOAD, mesh.rate.bytes, 0,                  \
      ROLE_LIMITS_BYTES_MAX, "Like `sessions.calls_per_second`, for the bytes of those calls.")    \
    X(ONLY_COUNTS, "sessions.limits_only_count", SWITCH, RELOAD, mesh.only_counts_rates, 0, 1,     \
      "Measures each session's usage without enforcing the rate limits.")                          \
    X(RECONNECT, "sessions.reconnect", DURATION, RESTART, mesh.session_reconnect_ms, 0, 86400000,  \
      "Longest time that a session may outlive its connection. 0 ends each session with its "      \
      "connection.")                                                                               \
    X(EXPIRY_MAX, "sessions.expiry_max", DURATION, RESTART, mesh.session_expiry_max_ms, 0,         \
      4233600000,                                                                                  \
      "Longest time that a durable session may outlive its connection. With 0, no session is "     \
      "durable.")                                                                                  \
    X(HINT_WINDOW, "sessions.hint_window", DURATION, RESTART, mesh.hint_window_ms, 0, 86400000,    \
      "How long messages are kept for a durable session that cannot be reached; 0 disables "       \
      "hinted handoff.")                                                                           \
    X(SESSIONS_SAFETY, "sessions.safety", TEXT, RELOAD, sessions_safety, 1, 16,                    \
      "`available`: named sessions have `copies.number` replicas. `majority`: a message, "         \
      "subscription or session is acknowledged only when `writes.min_members` nodes hold it, "     \
      "which must be 2 to 4. Set it equally on all nodes.")                                        \
    X(WILL_GRACE, "sessions.will_grace", DURATION, RESTART, mesh.will_grace_ms, 0, 3600000,        \
      "How long clients may take to reconnect after their node was lost or has stopped, before "   \
      "their wills are emitted. `auto` is 15 s, plus twice the client's keepalive interval if "    \
      "it has to notice the loss by itself.")                                                      \
    X(MESSAGE_BYTES, "messages.max_bytes", SIZE, RESTART, mesh.message_bytes_max, 1048576,         \
      SETTING_MESSAGE_BYTES_MAX,                                                                   \
      "Largest message, value, request or response, with its path and headers. The lowest value "  \
      "among the members applies. Unless they are set, `sessions.queue_bytes` and "                \
      "`sessions.inbox_bytes` grow to eight times as much.")                                       \
    X(QUEUE_MESSAGES, "sessions.queue_messages", NUMBER, RESTART, mesh.session_queue_messages, 16, \
      1000000,                                                                                     \
      "Maximum queued or unacknowledged messages per session. A full queue is conflated, and "     \
      "extended if it holds more topics than this. If neither helps, its session is closed with "  \
      "`queue_limit_reached`. Unless it is set, only bytes limit the queues of MQTT clients.")     \
    X(QUEUE_BYTES, "sessions.queue_bytes", SIZE, RESTART, mesh.session_queue_bytes, 2097152,       \
      1073741824,                                                                                  \
      "Like `sessions.queue_messages`, in bytes. The minimum holds one frame of the largest "      \
      "size.")                                                                                     \
    X(INBOX_MESSAGES, "sessions.inbox_messages", NUMBER, RESTART, mesh.inbox_messages, 4,          \
      SETTING_INBOX_MESSAGES_MAX,                                                                  \
      "Maximum unacknowledged emitted messages per session. Further ones are dropped for that "    \
      "session, and counted in the publisher's `dropped`.")                                        \
    X(INBOX_BYTES, "sessions.inbox_bytes", SIZE, RESTART, mesh.inbox_bytes, 2097152, 1073741824,   \
      "Like `sessions.inbox_messages`, in bytes.")                                                 \
    X(DORMANT_AFTER, "sessions.dormant_after", DURATION, RELOAD, mesh.dormant_ms, 1000,            \
      4233600000,                                                                                  \
      "A durable session that has been offline for longer is dormant: it keeps its inbox, but "    \
      "causes no warning when that fills up.")                                                     \
    X(INBOX_OVERFLOW, "sessions.inbox_overflow", TEXT, RELOAD, inbox_overflow, 1, 16,              \
      "Which message a full inbox loses: `drop_newest`, or `drop_oldest` for devices that need "   \
      "the latest data.")                                                                          \
    X(EMIT_WINDOW, "emit.window", NUMBER, RESTART, mesh.emit_window, 16, 1000000,                  \
      "Maximum emitted messages, of at most 64 MiB together, that await other nodes. Publishers "  \
      "then wait for 5 s and receive `LIMIT_REACHED`. One node may hold up half of it.")           \
    X(EMIT_TIMEOUT, "emit.timeout", DURATION, RESTART, mesh.emit_timeout_ms, 1000, 3600000,        \
      "How long an emitted message may await other nodes before its publisher receives "           \
      "`OUTCOME_UNKNOWN`.")                                                                        \
    X(EMIT_LINK_DELAY, "emit.link_delay", DURATION, RESTART, mesh.emit_link_delay_ms, 0, 50,       \
      "Longest time that a busy node delays level 0 messages to send them to other nodes "         \
      "together, which saves CPU. Small clusters wait less. 0 disables the delay.")                \
    X(QUEUES, "memory.queues", SIZE64, RESTART, mesh.queue_memory_max, 16777216, 1099511627776,    \
      "Memory for all queues of the node. At the limit the largest queues are conflated, and "     \
      "then their sessions are closed. Connections may hold as much unsent output again.")         \
    X(HINTS, "memory.hints", SIZE64, RESTART, mesh.hint_memory_max, 65536, 1099511627776,          \
      "Memory for the messages that this node keeps for unreachable durable sessions. At the "     \
      "limit, new ones are dropped.")                                                              \
    X(INBOXES, "memory.inboxes", SIZE64, RESTART, mesh.inbox_memory_max, 1048576, 1099511627776,   \
      "Memory for all inboxes of the node, including replicas. At the limit, the largest inboxes " \
      "of the largest tenants count as full. At 125%, they also lose stored messages.")            \
    X(SUBSCRIPTIONS, "memory.subscriptions", SIZE64, RESTART, mesh.subscription_memory_max,        \
      1048576, 1099511627776,                                                                      \
      "Memory for subscriptions, including what this node stores of those on other nodes. At the " \
      "limit new ones fail with `LIMIT_REACHED`; small tenants may use a quarter more. Set it "    \
      "equally on all nodes.")                                                                     \
    X(PROPERTIES, "memory.properties", SIZE64, RESTART, mesh.property_memory_max, 1048576,         \
      1099511627776,                                                                               \
      "Memory for all session properties of the node. Exceeding it yields `LIMIT_REACHED`.")       \
    X(TOPICS, "memory.topics", SIZE64, RESTART, mesh.topic_memory_max, 1048576, 1099511627776,     \
      "Memory for all topics, each counted as path, value and 142 bytes. At the limit new "        \
      "topics and larger values fail with `LIMIT_REACHED`. Set it equally on all nodes, "          \
      "because the smallest value applies.")                                                       \
    X(TOPICS_QUOTAS, "topics.quotas", LIST_OF, RELOAD, topics_quotas, 0, 4095,                     \
      "Up to 64 limits on the bytes stored at and below a path, such as `teams/+=64MiB`, where "   \
      "each team has its own. Of several for one prefix, that with the fewest `+` applies; 0 is "  \
      "unlimited. Set it equally on all nodes.")                                                   \
    X(HISTORY, "memory.history", SIZE64, RESTART, mesh.history_memory_max, 1048576, 1099511627776, \
      "Memory for history entries, each counted as path, value and 160 bytes. At the limit "       \
      "the largest paths lose their oldest messages. Set it equally on all nodes.")                \
    X(GRANTS, "memory.grants", SIZE64, RESTART, mesh.grant_memory_max, 1048576, 1099511627776,     \
      "Memory for grant records, each counted as principal, names, values and 142 bytes. At the "  \
      "limit new and larger records fail with `LIMIT_REACHED`. Set it equally on all nodes.")      \
    X(COPIES, "memory.copies", SIZE64, RESTART, mesh.copies_memory_max, 0, 1099511627776,          \
      "Memory for replicas of other nodes' sessions, about 500 bytes each. At the limit "          \
      "replicas are refused (`copies_refused`), and their sessions cannot fail over.")             \
    X(COPIES_NUMBER, "copies.number", NUMBER, RESTART, mesh.copies_number, 0, SETTING_COPIES_MAX,  \
      "Number of other nodes that hold a replica of each session for failover. 2 survives the "    \
      "loss of two nodes within seconds. Set it equally on all nodes.")                            \
    X(ROOMS_GRACE, "rooms.grace", DURATION, RELOAD, mesh.rooms_grace_ms, 0, 600000,                \
      "How long users remain in a room after their connection is lost, or their node is "          \
      "stopped or killed.")                                                                        \
    X(ROOMS_NODE_GRACE, "rooms.node_grace", DURATION, RELOAD, mesh.rooms_node_grace_ms, 0,         \
      3600000,                                                                                     \
      "Like `rooms.grace`, for a node that became unreachable. Clients need up to 90 s to "        \
      "detect that.")                                                                              \
    X(ROOMS_USERS_MAX, "rooms.users_max", NUMBER, RELOAD, mesh.rooms_users_max, 1, 1000000,        \
      "Watchers of rooms with more users receive only the user count.")                            \
    X(ROOMS_EVERYONE, "rooms.everyone", TEXT, RELOAD, rooms_everyone, 0, 200,                      \
      "Room, such as `online`, that every session with a principal enters automatically if "       \
      "permitted. Set it equally on all nodes.")                                                   \
    X(TIMEOUT, "requests.timeout", DURATION, RESTART, mesh.request_timeout_ms, 1,                  \
      SETTING_REQUEST_TIMEOUT_MS_MAX, "Timeout of requests that specify none.")                    \
    X(IN_FLIGHT, "requests.in_flight", NUMBER, RESTART, mesh.requests_in_flight_max, 1,            \
      SETTING_IN_FLIGHT_MAX,                                                                       \
      "Maximum requests in flight from all callers on this node. Further ones fail with "          \
      "`OVERLOADED`.")                                                                             \
    X(REQUIRE_READ, "requests.require_read", SWITCH, RELOAD, mesh.requests_require_read, 0, 1,     \
      "A session receives a request to its ID or to a filter only if it may read the path, and "   \
      "is otherwise hidden from callers without `view_session`. With `false`, this applies only "  \
      "on the paths of `mqtt.requests`. Set it equally on all nodes.")                             \
    X(SYNC_GRACE, "requests.sync_grace", DURATION, RESTART, mesh.sync_grace_ms, 0, 60000,          \
      "Deprecated and without effect, because no session opens before the node has "               \
      "synchronized. Files that set it remain valid.")                                             \
    X(STOP_DELAY, "stop.delay", DURATION, RESTART, mesh.stop_delay_ms, 0, 600000,                  \
      "How long the node keeps serving after SIGTERM while reporting that it is not ready. "       \
      "Set it above the load balancer's detection time.")                                          \
    X(DRAIN_LIMIT, "drain.limit", DURATION, RESTART, mesh.drain_limit_ms, 0, 3600000,              \
      "Time for clients and offline sessions to move to other nodes after `stop.delay`. 0 stops "  \
      "the node immediately. With `auto`, SIGTERM moves only connected, unnamed clients, and "     \
      "lets requests finish, for 5 s at most.")                                                    \
    X(REBALANCE_AUTO, "rebalance.auto", SWITCH, RELOAD, mesh.rounds, 0, 1,                         \
      "What moves once membership has been stable for 30 s after a change. `true`: a full "        \
      "rebalancing round. `false`: nothing. `default`: only clients that were given "              \
      "several nodes and lose nothing by it, within their zone.")                                  \
    X(REBALANCE_BY_ZONE, "rebalance.by_zone", SWITCH, RELOAD, mesh.rebalances_by_zone, 0, 1,       \
      "Full rounds balance each zone by itself, and move no session to another zone.")             \
    X(REBALANCE_RATE, "rebalance.rate", NUMBER, RELOAD, mesh.rebalance_rate, 1,                    \
      SETTING_REBALANCE_RATE_MAX, "Clients that a round moves per second, in the whole cluster.")  \
    X(REBALANCE_EXCLUDE, "rebalance.exclude", TEXT, RELOAD, rebalance_exclude, 0, 4095,            \
      "Session filter for the clients that a round never moves.")                                  \
    CONFIG_JWT_LIST(X)                                                                             \
    CONFIG_WEB_LIST(X)                                                                             \
    CONFIG_MQTT_LIST(X)                                                                            \
    CONFIG_GOSSIP_LIST(X)

#define CONFIG_JWT_LIST(X)                                                                         \
    X(JWT_KEYS, "jwt.keys", PATH, RELOAD, jwt_keys, 0, 255,                                        \
      "File with the keys that verify tokens: public keys (PEM, certificates, OpenSSH), a "        \
      "JWK, a JWK Set or list, or one line with a secret. Checked for changes every minute.")      \
    X(JWT_JWKS_URL, "jwt.jwks_url", TEXT, RELOAD, jwt_jwks_url, 0, 255,                            \
      "URL of the identity provider's JWK Set, used in addition to `jwt.keys`. Fetched every ten " \
      "minutes and when a token names an unknown key. Requires libcurl, and HTTPS except on "      \
      "loopback.")                                                                                 \
    X(JWT_CA_FILE, "jwt.ca_file", PATH, RELOAD, jwt_ca_file, 0, 255,                               \
      "PEM file with private certificate authorities to trust for `jwt.jwks_url`.")                \
    X(JWT_ALGORITHMS, "jwt.algorithms", LIST_OF, RELOAD, jwt_algorithms, 1, 4095,                  \
      "Accepted signature algorithms. Also available: RS384, RS512, PS256, PS384, PS512, ES384, "  \
      "ES512, HS384 and HS512.")                                                                   \
    X(JWT_REQUIRE, "jwt.require", LIST_OF, RELOAD, jwt_require, 0, 4095,                           \
      "Conditions that every token must meet: `token_type=access` for a value, `azp=web|mobile` "  \
      "for one of several, `email` for presence. A refresh token is accepted only if a "           \
      "condition names the value that marks it.")                                                  \
    X(JWT_CLAIMS, "jwt.claims", LIST_OF, RELOAD, jwt_claims, 0, 4095,                              \
      "Claims that permissions can use as `*{claim.NAME}`: `team`, or `team=org.id` to rename "    \
      "one.")                                                                                      \
    X(JWT_AUDIENCE, "jwt.audience", LIST_OF, RELOAD, jwt_audience, 0, 4095,                        \
      "Accepted values of the claim `aud`, required by the step `jwt`. `any` disables the "        \
      "check.")                                                                                    \
    X(JWT_ISSUER, "jwt.issuer", LIST_OF, RELOAD, jwt_issuer, 0, 4095,                              \
      "Accepted values of the claim `iss`. If empty, any issuer with a valid key is accepted.")    \
    X(JWT_PRINCIPAL_CLAIM, "jwt.principal_claim", TEXT, RELOAD, jwt_principal_claim, 1, 255,       \
      "Claim that holds the user name.")                                                           \
    X(JWT_ROLES_CLAIM, "jwt.roles_claim", TEXT, RELOAD, jwt_roles_claim, 1, 255,                   \
      "Claim that holds the roles, as a list or as words: `realm_access.roles` for Keycloak, "     \
      "`scope` for OAuth. `roles.*` reads the keys of an object, and `authorities.*.authority` "   \
      "a member of each element.")                                                                 \
    X(JWT_DEFAULT_ROLES, "jwt.default_roles", LIST_OF, RELOAD, jwt_default_roles, 0, 4095,         \
      "Roles that every token grants. Together with `jwt.allowed_roles`, at most 32.")             \
    X(JWT_ALLOWED_ROLES, "jwt.allowed_roles", LIST_OF, RELOAD, jwt_allowed_roles, 0, 4095,         \
      "Roles that the roles claim may add. Others are ignored.")                                   \
    X(JWT_PROPERTIES, "jwt.properties", LIST_OF, RELOAD, jwt_properties, 0, 4095,                  \
      "Up to 128 claims that become session properties.")

/* Any of these switches the port on, unless web.on is false. */
#define CONFIG_WEB_LIST(X)                                                                         \
    X(WEB_ON, "web.on", SWITCH, RESTART, web_on, 0, 1,                                             \
      "Opens the web port for WebSocket clients, the dashboard, health checks and metrics. "       \
      "Any other `web` setting also opens it, unless this one is set to false.")                   \
    X(WEB_PORT, "web.port", NUMBER, RESTART, web_port, 0, 65535,                                   \
      "Port number. 0 selects a free port, which the log event `listening` reports.")              \
    X(WEB_HOST, "web.host", TEXT, RESTART, web_host, 1, 253,                                       \
      "Name or address to listen on. `0.0.0.0` or `::` selects all interfaces. Remote access "     \
      "to metrics requires a token.")                                                              \
    X(WEB_NAMES, "web.names", LIST_OF, RESTART, web_names, 0, 4095,                                \
      "Host names accepted in URLs; `*.example.org` matches one label. IP addresses and "          \
      "`localhost` are always accepted.")                                                          \
    X(WEB_CLIENTS, "web.clients", SWITCH, RESTART, web_clients, 0, 1,                              \
      "Allows WebSocket sessions. Without a certificate it defaults to false if the node has "     \
      "CURVE keys, and on a non-loopback address unless `auth`, `permissions`, and "               \
      "`web.proxies` or `insecure` are set.")                                                      \
    X(WEB_THREADS, "web.threads", NUMBER, RESTART, web_threads, 0, SETTING_WEB_THREADS_MAX,        \
      "Number of I/O threads. 0 selects half the number of cores, at most 8.")                     \
    X(WEB_INLINE, "web.inline", SWITCH, RESTART, web_inline, 0, 1,                                 \
      "Runs WebSockets and MQTT connections on the main thread, which saves two thread wake-ups "  \
      "per message. Defaults to true with one or two cores, unless `web.threads` is set.")         \
    X(WEB_API, "web.api", SWITCH, RESTART, web_api, 0, 1,                                          \
      "Enables the HTTP API under `/api/`. On a non-loopback address it requires `auth`, "         \
      "`permissions`, and one of `web.certificate`, `web.proxies` and `insecure`.")                \
    X(WEB_ORIGINS, "web.origins", LIST_OF, RESTART, web_origins, 0, 4095,                          \
      "Other origins whose pages may open sessions, such as `https://app.example.org`. "           \
      "Include the port unless it is the default. `https://*.example.org` matches one label.")     \
    X(WEB_COOKIE, "web.cookie", TEXT, RESTART, web_cookie, 0, 128,                                 \
      "Name of a cookie whose value is used if a page supplies no credentials.")                   \
    X(WEB_PROXIES, "web.proxies", LIST_OF, RESTART, web_proxies, 0, 4095,                          \
      "Up to 64 addresses and networks of trusted proxies, such as `10.1.0.0/16`. The node "       \
      "accepts the client address that they report.")                                              \
    X(WEB_PROXY_PROTOCOL, "web.proxy_protocol", SWITCH, RESTART, web_proxy_protocol, 0, 1,         \
      "Requires a PROXY protocol header, version 1 or 2, on connections from `web.proxies`.")      \
    X(WEB_CERTIFICATE, "web.certificate", PATH, RESTART, web_certificate, 0, 255,                  \
      "Certificate and chain, such as certbot's `fullchain.pem`. It enables TLS on the whole "     \
      "port. A renewed file is loaded automatically.")                                             \
    X(WEB_CERTIFICATE_KEY, "web.certificate_key", PATH, RESTART, web_certificate_key, 0, 255,      \
      "Private key of `web.certificate`, such as certbot's `privkey.pem`.")                        \
    X(WEB_TOKEN_FILE, "web.token_file", PATH, RELOAD, web_token_file, 0, 255,                      \
      "File of tokens for `/metrics` and `/status.json`, one per line. If set, every reader "      \
      "needs one.")

/* Any of these enables MQTT, unless mqtt.on is false. */
#define CONFIG_MQTT_LIST(X)                                                                        \
    X(MQTT_ON, "mqtt.on", SWITCH, RESTART, mqtt_on, 0, 1,                                          \
      "Accepts MQTT 3.1, 3.1.1 and 5 clients. Any other `mqtt` setting also enables this, unless " \
      "it is set to false.")                                                                       \
    X(MQTT_HOST, "mqtt.host", TEXT, RESTART, mqtt_host, 1, 253,                                    \
      "Name or address to listen on. `0.0.0.0` or `::` selects all interfaces, `*` both address "  \
      "families, and `*%eth0` one interface. A non-loopback address requires `auth` and "          \
      "`permissions`.")                                                                            \
    X(MQTT_PORT, "mqtt.port", NUMBER, RESTART, mqtt_port, 0, 65535,                                \
      "Unencrypted port; 0 selects a free one. On a non-loopback address it opens only with "      \
      "`mqtt.proxies` or `insecure`.")                                                             \
    X(MQTT_PLAIN_HOST, "mqtt.plain_host", TEXT, RESTART, mqtt_plain_host, 0, 253,                  \
      "Name or address for `mqtt.port`, if it differs from `mqtt.host`. `none` closes that port.") \
    X(MQTT_WS_ADDRESS, "mqtt.ws_address", TEXT, RESTART, mqtt_ws_address, 0, 255,                  \
      "`HOST:PORT` of an unencrypted listener for MQTT over WebSocket alone, which accepts pages " \
      "of any origin. A non-loopback address requires `insecure`.")                                \
    X(MQTT_WSS_ADDRESS, "mqtt.wss_address", TEXT, RESTART, mqtt_wss_address, 0, 255,               \
      "Like `mqtt.ws_address`, encrypted with `web.certificate`.")                                 \
    X(MQTT_TLS_PORT, "mqtt.tls_port", NUMBER, RESTART, mqtt_tls_port, 0, 65535,                    \
      "TLS port, which opens with `mqtt.certificate`; 0 selects a free one.")                      \
    X(MQTT_CERTIFICATE, "mqtt.certificate", PATH, RESTART, mqtt_certificate, 0, 255,               \
      "Certificate and chain, in PEM. A renewed file is loaded automatically.")                    \
    X(MQTT_CERTIFICATE_KEY, "mqtt.certificate_key", PATH, RESTART, mqtt_certificate_key, 0, 255,   \
      "Private key of `mqtt.certificate`.")                                                        \
    X(MQTT_CLIENT_CA, "mqtt.client_ca", PATH, RESTART, mqtt_client_ca, 0, 255,                     \
      "Authorities that issue client certificates for the step `certificate`, and optionally "     \
      "their revocation lists, in PEM.")                                                           \
    X(MQTT_CIPHERS, "mqtt.ciphers", LIST_OF, RELOAD, mqtt_ciphers, 0, 4095,                        \
      "Cipher suites for TLS 1.2 on `mqtt.tls_port` and `mqtt.wss_address`, in OpenSSL's "         \
      "notation. If empty, only suites with ECDHE and AEAD; `none` requires TLS 1.3.")             \
    X(MQTT_REQUIRE_CERTIFICATE, "mqtt.require_certificate", SWITCH, RESTART,                       \
      mqtt_requires_certificate, 0, 1,                                                             \
      "Refuses clients of `mqtt.tls_port` that have no certificate. Without the step "             \
      "`certificate`, they also need their password or token.")                                    \
    X(MQTT_USE_IDENTITY, "mqtt.use_identity_as_username", SWITCH, RESTART,                         \
      mesh.prefers_certificates, 0, 1,                                                             \
      "Replaces a client's user name by the common name of its certificate.")                      \
    X(MQTT_PROXIES, "mqtt.proxies", LIST_OF, RESTART, mqtt_proxies, 0, 4095,                       \
      "Up to 64 addresses and networks of load balancers. They must send a PROXY protocol "        \
      "header.")                                                                                   \
    X(MQTT_REQUESTS, "mqtt.requests", LIST_OF, RESTART, mqtt_requests, 0, 4095,                    \
      "Selectors of the paths on which requests reach MQTT 5 clients. MQTT clients receive no "    \
      "other messages there, and every recipient needs `read`, whatever its protocol.")            \
    X(MQTT_CALLS, "mqtt.calls", LIST_OF, RESTART, mqtt_calls, 0, 4095,                             \
      "Selectors of the topics on which a PUBLISH with a Response Topic calls a handler.")         \
    X(MQTT_WEBSOCKET, "mqtt.websocket", SWITCH, RELOAD, mqtt_websocket, 0, 1,                      \
      "Accepts MQTT over WebSocket on any path of the web port, subject to `web.clients`.")        \
    X(MQTT_KEEPALIVE_MAX, "mqtt.keepalive_max", NUMBER, RELOAD, mqtt_keepalive_max, 0, 65535,      \
      "Longest keepalive of MQTT 5 clients, in seconds. 0 disables the limit.")                    \
    X(MQTT_RECEIVE_MAX, "mqtt.receive_max", NUMBER, RELOAD, mqtt_receive_max, 1, 65535,            \
      "Unacknowledged QoS 1 and 2 messages from one client.")                                      \
    X(MQTT_INFLIGHT_MAX, "mqtt.inflight_max", NUMBER, RELOAD, mqtt_inflight_max, 1, 65535,         \
      "Unacknowledged QoS 1 and 2 messages to one client, which may request fewer.")               \
    X(MQTT_ALIASES_MAX, "mqtt.aliases_max", NUMBER, RELOAD, mqtt_aliases_max, 0, 1024,             \
      "Topic aliases per connection and direction.")                                               \
    X(MQTT_SILENT_CLOSE, "mqtt.silent_close", SWITCH, RELOAD, mqtt_closes_silently, 0, 1,          \
      "Closes a connection without DISCONNECT or CONNACK if its client should reconnect, as in "   \
      "a drain. Some clients give up when they receive a reason code.")                            \
    X(MQTT_PAYLOADS, "mqtt.payloads", TEXT, RELOAD, mqtt_payloads, 1, 16,                          \
      "Value type of payloads: `auto` detects JSON and text, `content_type` does so unless "       \
      "the Content Type is a binary one, and `binary` never does.")

#define CONFIG_GOSSIP_LIST(X)                                                                      \
    X(G_PERIOD, "gossip.period_ms", NUMBER, RESTART, mesh.gossip.period_ms, 10, 60000,             \
      "Probe period. One member is probed per period, in shuffled rounds.")                        \
    X(G_TRIES, "gossip.tries", NUMBER, RESTART, mesh.gossip.tries, 1, 10,                          \
      "Direct pings per probe, capped at 8. A second one recovers a lost segment in a round "      \
      "trip.")                                                                                     \
    X(G_GAP_MIN, "gossip.gap_min_ms", NUMBER, RESTART, mesh.gossip.gap_min_ms, 1, 10000,           \
      "Shortest gap between pings. The gap is normally the peer's p99 round-trip time.")           \
    X(G_GAP_MAX, "gossip.gap_max_ms", NUMBER, RESTART, mesh.gossip.gap_max_ms, 1, 10000,           \
      "Longest gap between pings.")                                                                \
    X(G_DIRECT, "gossip.direct_min_ms", NUMBER, RESTART, mesh.gossip.direct_min_ms, 1, 10000,      \
      "Minimum wait before indirect probes, because a shorter silence may be one TCP "             \
      "retransmission.")                                                                           \
    X(G_HELPERS, "gossip.helpers", NUMBER, RESTART, mesh.gossip.helpers, 0, 64,                    \
      "Members asked to probe indirectly. With the default and 25% message loss, 1.3% of "         \
      "probes of healthy nodes fail. Capped at 8.")                                                \
    X(G_NACK, "gossip.nack_percent", NUMBER, RESTART, mesh.gossip.nack_percent, 1, 100,            \
      "Share of the remaining time after which a helper reports that it received no response.")    \
    X(G_HEALTH, "gossip.health_max", NUMBER, RESTART, mesh.gossip.health_max, 0, 64,               \
      "A node that misses responses extends its own timeouts, by at most this factor + 1.")        \
    X(G_FACTOR, "gossip.suspicion_factor", REAL, RESTART, mesh.gossip.suspicion_factor, 1, 20,     \
      "A suspicion lasts period x max(3, factor x log10(members)): by default 1.5 s for up to "    \
      "100 nodes.")                                                                                \
    X(G_SUSPICION, "gossip.suspicion_max", NUMBER, RESTART, mesh.gossip.suspicion_max, 1, 60,      \
      "Factor by which a suspicion can last longer while no other member confirms it.")            \
    X(G_OBSERVERS, "gossip.observers", NUMBER, RESTART, mesh.gossip.observers, 0, 64,              \
      "Neighbors on the ring that verify a crash. Capped at 8.")                                   \
    X(G_CRASH, "gossip.crash_wait_ms", NUMBER, RESTART, mesh.gossip.crash_wait_ms, 0, 60000,       \
      "Delay before a node is declared dead once its port refuses connections and observers "      \
      "confirm it.")                                                                               \
    X(G_INTERVAL, "gossip.interval_ms", NUMBER, RESTART, mesh.gossip.interval_ms, 10, 60000,       \
      "Interval for sending pending membership updates. Urgent updates are sent immediately.")     \
    X(G_FANOUT, "gossip.fanout", NUMBER, RESTART, mesh.gossip.fanout, 1, 64,                       \
      "Number of members that receive updates in each interval. Capped at 16.")                    \
    X(G_RESEND, "gossip.resend", NUMBER, RESTART, mesh.gossip.resend, 1, 64,                       \
      "Each update is sent this factor x ceil(log10(members + 1)) times. With 4 and 100 "          \
      "nodes, 1 in 160,000 is missed.")                                                            \
    X(G_PIGGYBACK, "gossip.piggyback_bytes", NUMBER, RESTART, mesh.gossip.piggyback_bytes, 200,    \
      SETTING_PIGGYBACK_BYTES_MAX,                                                                 \
      "Bytes of membership updates per frame. The default fits one network segment.")              \
    X(G_SYNC, "gossip.sync_ms", NUMBER, RESTART, mesh.gossip.sync_ms, 100, 600000,                 \
      "Interval for comparing the member table with another member.")                              \
    X(G_REDIAL, "gossip.redial_ms", NUMBER, RESTART, mesh.gossip.redial_ms, 100, 600000,           \
      "Interval for redialing seeds and dead members. Redialing never stops, so a partition "      \
      "heals within seconds.")                                                                     \
    X(G_PAUSE, "gossip.pause_ms", NUMBER, RESTART, mesh.gossip.pause_ms, 10, 60000,                \
      "A timer that fires this late indicates that the node itself was stalled.")                  \
    X(G_TOMB_H, "gossip.tombstone_h", NUMBER, RESTART, mesh.gossip.tombstone_h, 1, 8760,           \
      "Hours for which dead members are remembered, so that stale updates cannot revive them.")    \
    X(G_TOMBS, "gossip.tombstones_max", NUMBER, RESTART, mesh.gossip.tombstones_max, 16,           \
      SETTING_TOMBSTONES_MAX, "Maximum number of dead members remembered.")                        \
    X(G_MEMBERS, "gossip.members_max", NUMBER, RESTART, mesh.gossip.members_max, 2,                \
      SETTING_MEMBERS_MAX,                                                                         \
      "Maximum members. Further nodes are refused with `LIMIT_REACHED`, as they always are "       \
      "beyond 300 members.")

enum config_key {
#define CONFIG_ENUM(NAME, key, type, applies, member, min, max, description) CONFIG_##NAME,
    CONFIG_LIST(CONFIG_ENUM)
#undef CONFIG_ENUM
        CONFIG_KEYS
};

/* In rising order of precedence. Only `expect` can come from the shared configuration. */
enum config_origin {
    CONFIG_DEFAULT,
    CONFIG_FILE,
    CONFIG_SHARED,
    CONFIG_ENV,
    CONFIG_FLAG,
    CONFIG_ORIGINS
};

extern const char *const config_origin_names[CONFIG_ORIGINS];

struct config {
    struct mesh_config mesh; /* its strings and seed are set by config_check_all and main */
    char name[CONFIG_TEXT_BYTES], cluster[CONFIG_TEXT_BYTES], zone[CONFIG_TEXT_BYTES];
    char host[CONFIG_TEXT_BYTES], advertise[CONFIG_TEXT_BYTES];
    char curve_key_file[CONFIG_TEXT_BYTES], curve_peers[CONFIG_TEXT_BYTES];
    char curve_clients[CONFIG_TEXT_BYTES], curve_client_key_file[CONFIG_TEXT_BYTES];
    char curve_cluster_key_file[CONFIG_TEXT_BYTES], curve_cluster_keys[CONFIG_LIST_BYTES];
    uint32_t reload_interval_ms;
    uint32_t expect; /* or CONFIG_EXPECT_AUTO; mesh.expect is at least 1 */
    char seeds[CONFIG_LIST_BYTES];
    char auth_chain[CONFIG_LIST_BYTES], anonymous_roles[CONFIG_LIST_BYTES];
    char derived_chain[sizeof "curve,certificate,users,jwt,anonymous"]; /* what `auto` means */
    char client_properties[CONFIG_LIST_BYTES], non_mqtt_roles[CONFIG_LIST_BYTES];
    struct config_permissions permissions; /* points into itself: do not copy */
    struct role_limits limits, quotas;     /* the same */
    struct address seed[MESH_SEEDS_MAX];   /* `seeds`, parsed; mesh.seeds of them */
    char users_file[CONFIG_TEXT_BYTES], on_timeout[CONFIG_TEXT_BYTES];
    char on_missing[CONFIG_TEXT_BYTES];
    char inbox_overflow[CONFIG_TEXT_BYTES], topics_quotas[CONFIG_LIST_BYTES];
    struct mesh_prefix_quota prefix_quotas[MESH_PREFIX_QUOTAS_MAX]; /* topics_quotas, parsed */
    char shared_file[CONFIG_TEXT_BYTES], topics_file[CONFIG_TEXT_BYTES];
    char state_folder[CONFIG_TEXT_BYTES]; /* of the default topics_file; empty: it is not used */
    char topics_fsync[CONFIG_TEXT_BYTES], sessions_safety[CONFIG_TEXT_BYTES];
    uint32_t topics_fsync_delay_ms, topics_purge_ms;
    char rooms_everyone[CONFIG_TEXT_BYTES];
    char rebalance_exclude[4096];
    char jwt_keys[CONFIG_TEXT_BYTES], jwt_jwks_url[CONFIG_TEXT_BYTES];
    char jwt_ca_file[CONFIG_TEXT_BYTES], jwt_algorithms[CONFIG_LIST_BYTES];
    char jwt_require[CONFIG_LIST_BYTES], jwt_claims[CONFIG_LIST_BYTES];
    char jwt_principal_claim[CONFIG_TEXT_BYTES], jwt_roles_claim[CONFIG_TEXT_BYTES];
    char jwt_audience[CONFIG_LIST_BYTES], jwt_issuer[CONFIG_LIST_BYTES];
    char jwt_default_roles[CONFIG_LIST_BYTES], jwt_allowed_roles[CONFIG_LIST_BYTES];
    char jwt_properties[CONFIG_LIST_BYTES];
    bool insecure, trusts_loopback, log_json, curve_group_reads_key;
    uint32_t sessions_per_address, connects_per_address; /* 0: not limited */
    uint32_t failures_per_address;                       /* a minute; 0: not limited */
    uint32_t port;
    bool web_on, web_clients, web_api, web_inline, web_proxy_protocol;
    uint32_t web_port, web_threads, curve_threads;
    char web_host[CONFIG_TEXT_BYTES], web_token_file[CONFIG_TEXT_BYTES];
    char web_cookie[CONFIG_TEXT_BYTES], web_proxies[CONFIG_LIST_BYTES];
    char web_names[CONFIG_LIST_BYTES], web_origins[CONFIG_LIST_BYTES];
    char web_certificate[CONFIG_TEXT_BYTES], web_certificate_key[CONFIG_TEXT_BYTES];
    bool mqtt_on, mqtt_websocket, mqtt_requires_certificate, mqtt_closes_silently;
    char mqtt_plain_host[CONFIG_TEXT_BYTES], mqtt_ciphers[CONFIG_LIST_BYTES];
    char mqtt_requests[CONFIG_LIST_BYTES], mqtt_calls[CONFIG_LIST_BYTES];
    char mqtt_ws_address[CONFIG_TEXT_BYTES], mqtt_wss_address[CONFIG_TEXT_BYTES];
    uint32_t mqtt_port, mqtt_tls_port, mqtt_keepalive_max;
    uint32_t mqtt_receive_max, mqtt_inflight_max, mqtt_aliases_max;
    char mqtt_host[CONFIG_TEXT_BYTES], mqtt_proxies[CONFIG_LIST_BYTES];
    char mqtt_certificate[CONFIG_TEXT_BYTES], mqtt_certificate_key[CONFIG_TEXT_BYTES];
    char mqtt_client_ca[CONFIG_TEXT_BYTES], mqtt_payloads[CONFIG_TEXT_BYTES];
    enum logger_level log_level;
    uint64_t random_seed;
    enum config_origin origins[CONFIG_KEYS];
    struct config_local_number {
        uint32_t value;
        enum config_origin origin;
    } local_expect;   /* applies while the shared configuration has none */
    const char *file; /* NULL: none was read */
    struct json_position positions[CONFIG_KEYS]; /* in the file, of the keys that it sets */
    char warnings[CONFIG_WARNINGS_MAX][CONFIG_WARNING_BYTES];
    unsigned warnings_count;
};

struct config_error {
    char text[CONFIG_ERROR_BYTES]; /* what was found, and what is expected */
};

/* Formats the message and returns false, for `return config_fail(..)`. */
bool config_fail(struct config_error *error, const char *format, ...)
    __attribute__((format(printf, 2, 3)));

/* Like config_fail, but prefixes where the key was set, such as file, line and column. */
bool config_fail_key(const struct config *config, enum config_key key, struct config_error *error,
                     const char *format, ...) __attribute__((format(printf, 4, 5)));

/* Returns the Levenshtein distance of two names; SIZE_MAX if one is too long for a key. */
size_t config_distance(const char *a, const char *b);

/* Records a warning for the log, about a setting that works but is probably unintended. */
void config_warn(struct config *config, const char *format, ...)
    __attribute__((format(printf, 2, 3)));

/* Sets every key to its default. */
void config_defaults(struct config *config);

/* Returns the key of that name; CONFIG_KEYS if there is none. */
enum config_key config_find(const char *name);
const char *config_key_name(enum config_key key);
enum config_type config_key_type(enum config_key key);

/* Sets one key from its text form. If the text is not of the key's type, or out of its range,
 * returns false and changes nothing. The error then begins with the key. */
bool config_set(struct config *config, enum config_key key, const char *text,
                enum config_origin origin, struct config_error *error);

/* Returns whether the text is the word that this key takes besides the values of its type. */
bool config_is_word(enum config_key key, const char *text);

/* Writes the text form of a key's value, which config_set accepts. */
void config_get(const struct config *config, enum config_key key, char text[CONFIG_VALUE_BYTES]);

/* Sets a key by its name. The error for an unknown name suggests the nearest known one. */
bool config_set_named(struct config *config, const char *name, const char *text,
                      enum config_origin origin, struct config_error *error);

/* Formats the error for an unknown name. */
void config_unknown(const char *name, struct config_error *error);

/* Applies the environment: WEFT_ and the key in capitals, with underscores for dots. Warns of other
 * variables that begin with WEFT_. */
bool config_environment(struct config *config, struct config_error *error);

/* Returns whether the node has a CURVE key: its own, or the cluster's. */
bool config_has_curve(const struct config *config);

/* Returns whether the node may take part in the shared configuration. Documents have password
 * hashes, and without keys any program that reaches the forward port counts as a node. */
bool config_allows_shared_file(const struct config *config);

/* Returns whether a setting names shared.file. Only then does the node rely on pushed users, keys
 * and permissions: the default file neither adds a login step nor silences a warning. */
bool config_names_shared_file(const struct config *config);

/* Return whether any auth key is set; whether permissions is set. */
bool config_has_auth(const struct config *config);
bool config_has_permissions(const struct config *config);

/* Returns whether neither is set. Then every client may do everything. */
bool config_is_open(const struct config *config);

/* Returns whether auth.chain is `auto`. mesh.auth_chain has the effective steps in any case. */
bool config_derives_chain(const struct config *config);

/* Returns whether `config` says who may log in: it lists the chain, or has something from which a
 * step follows. Settings that need a restart are taken from `running`, which may be `config`. */
bool config_has_chain(const struct config *config, const struct config *running);

/* Returns whether sessions are opened at the web port: by browsers, or by calls of the HTTP API. */
bool config_accepts_web_sessions(const struct config *config);

/* Returns whether mqtt.port opens: MQTT is on, and may be unencrypted on its host. */
bool config_has_plain_mqtt(const struct config *config);
const char *config_plain_mqtt_host(const struct config *config);

/* Returns the address of an MQTT listener that other machines can reach; NULL: none. */
const char *config_exposed_mqtt_host(const struct config *config);

/* Copies the reloadable settings into config->mesh. Call it after config_set of such a key. */
void config_apply_reloadable(struct config *config);

/* Does the same for `expect` alone. */
void config_apply_expect(struct config *config);

/* Returns whether a running node can apply a change of this key. */
bool config_is_reloadable(enum config_key key);

/* Returns all keys as JSON: {key: {value, from, reason}}. auth.chain also has its `effective`
 * steps. The caller frees the text. NULL: no memory. */
char *config_print(const struct config *config);

#endif
