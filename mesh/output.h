/* output.h - the actions that the core requests from the daemon, and its log events. Part of
 * mesh.h, but separate so that all modules can include it.
 * Memory: an output's spans are valid until the next call into the core. */
#ifndef WEFT_MESH_OUTPUT_H
#define WEFT_MESH_OUTPUT_H

#include "proto/envelope.h"
#include "proto/span.h"

/* A link is outgoing, to one peer or seed address. The core assigns its small number with
 * MESH_OPEN_LINK and reclaims it with MESH_CLOSE_LINK. It has up to two DEALERs, one for
 * CHANNEL_GOSSIP and one for CHANNEL_FORWARD.
 * A connection is incoming, identified per channel by the ROUTER's 32-bit number. */
#define MESH_LINK_NONE UINT32_MAX

enum mesh_output_type {
    MESH_SEND,          /* channel, link, bytes: a frame for mesh_write_output */
    MESH_REPLY,         /* channel, connection, bytes: the same, on an incoming connection */
    MESH_OPEN_LINK,     /* channel, link, address, name, redial_ms: dial until MESH_LINK_UP */
    MESH_CLOSE_LINK,    /* channel, link: close at once, drop what was not sent */
    MESH_PROBE_REFUSED, /* link, address: plain connect; MESH_LINK_REFUSED if it is refused */
    MESH_DISCONNECT, /* channel, connection: flush and close it; it is hostile, stale or finished */
    MESH_RESOLVE_SEED,   /* seed: resolve its name; answered by MESH_SEED_RESOLVED */
    MESH_CHECK_PASSWORD, /* number, principal, credentials: verify them; answered once by
                            MESH_PASSWORD_CHECKED. At most MESH_PASSWORDS_AT_ONCE per thread are
                            pending, besides lookups. The spans must be copied at once */
    MESH_CHECK_TOKEN,    /* the same for a token; answered by MESH_TOKEN_CHECKED. At most
                            MESH_TOKENS_AT_ONCE are pending */
    MESH_LOGIN_FAILED,   /* connection: its client failed to log in */
    MESH_WIPE,           /* input since the last pull contained credentials: wipe it before
                            release */
    MESH_SHARED,         /* number, documents, is_push, principal, connection: derive permissions
                            from these documents and the local files, and apply them. Answered by
                            MESH_SHARED_VALIDATED, before the next one, and by
                            MESH_SHARED_PERSISTED. The spans must be copied at once */
    MESH_NOTICE,         /* notice: an event for the log */
    MESH_STOPPED,        /* the core has stopped; notice.code is the reason */
};

enum {
    MESH_PASSWORDS_AT_ONCE = 2, /* one is being checked, one waits for the thread */
    MESH_TOKENS_AT_ONCE = 64,   /* 6 ms of work for the thread */
};

/* Size of a block for mesh_persist_changes and mesh_persist_all. */
enum {
    MESH_PERSIST_BYTES_MAX =
        LARGE_FRAME_BYTES_MAX,           /* only large values touch more than 1,200 KiB */
    MESH_PERSIST_PART_BYTES = 64 * 1024, /* a smaller block is the last one */
};

/* Size of the text of mesh_persist_peers: lines of host:port. */
enum { MESH_PEERS_MAX = 16, MESH_PEERS_BYTES_MAX = MESH_PEERS_MAX * 64 };

/* The result of a check of a password or token. */
enum mesh_password {
    MESH_PASSWORD_UNKNOWN, /* no such principal, or not a token */
    MESH_PASSWORD_WRONG,
    MESH_PASSWORD_VALID,
    MESH_PASSWORD_UNCHECKED, /* not checked, for lack of memory */
    MESH_PASSWORD_EXPIRED,   /* an expired, otherwise valid token */
    MESH_PASSWORD_NOT_READY, /* a token whose signing keys are not available now */
    MESH_PASSWORD_CACHED,    /* answers a lookup: as MESH_PASSWORD_VALID */
    MESH_PASSWORD_UNCACHED,  /* answers a lookup: it needs a full check */
    MESH_PASSWORD_UNLISTED,  /* answers a lookup: no such principal */
};

/* Why a login was denied, for the log: X(NAME, text). */
#define DENIAL_LIST(X)                                                                             \
    X(WRONG_PASSWORD, "wrong password or API key")                                                 \
    X(INVALID_ROLES, "the user's line has invalid roles")                                          \
    X(BY_HANDLER, "the authentication handler denied it")                                          \
    X(HANDLER_SILENT, "no authentication handler answered in time (auth.step_timeout)")            \
    X(HANDLER_BUSY, "the authentication handlers are too busy to decide in time; add more")        \
    X(HANDLER_LOST, "the handler is disconnected, or has lost its node (auth.on_timeout)")         \
    X(HANDLER_MISSING, "no authentication handler is registered (auth.on_missing)")                \
    X(NO_CREDENTIALS, "no credentials, and no step of auth.chain allows that")                     \
    X(UNKNOWN_PRINCIPAL, "no step of auth.chain knows the principal")                              \
    X(NOT_A_TOKEN, "the credentials are not a well-formed JWT, and no principal is named")         \
    X(NO_PRINCIPAL, "no principal is named, and no step of auth.chain accepts the credentials")    \
    X(BANNED, "the shared configuration denies the principal")                                     \
    X(OTHER_PRINCIPAL, "a renewal cannot change the principal")                                    \
    X(TOO_LONG, "the credentials exceed 4 KiB, which only the step jwt accepts")                   \
    X(TOO_MANY_CLAIMS, "the claims exceed 4 KiB")                                                  \
    X(MQTT_ONLY, "a client with these roles may connect only over MQTT")                           \
    X(REVOKED, "the session's credential was revoked")

enum mesh_denial {
#define DENIAL_ENUM(name, text) DENIAL_##name,
    DENIAL_LIST(DENIAL_ENUM)
#undef DENIAL_ENUM
};

static inline const char *mesh_denial_text(uint64_t denial)
{
    static const char *const texts[] = {
#define DENIAL_TEXT(name, text) (text),
        DENIAL_LIST(DENIAL_TEXT)
#undef DENIAL_TEXT
    };
    return texts[denial];
}

/* Events for the log: X(NAME, level, event, keys, meaning, hint), each below a comment on what its
 * texts and values hold. daemon/log_events.c makes log lines of them, the simulator its trace.
 * The last three columns are those of LOG_CATALOG_LIST in daemon/base/log_catalog.h. */
/* clang-format off */
#define NOTICE_LIST(X)                                                                             \
    /* texts: via; values: members, took_ms */                                                     \
    X(JOINED, info, "joined", "via members took_ms",                                               \
      "The cluster accepted this node.", "")                                                       \
    /* values: seeds; first time */                                                                \
    X(ALONE, info, "alone", "seeds",                                                               \
      "No seed is set, or none has responded yet.",                                                \
      "no other node found yet; to join an existing cluster, set seeds or correct those that "     \
      "seed-failed names")                                                                         \
    /* texts: seed (the daemon fills it in), address, why; values: its number */                   \
    X(SEED_FAILED, warn, "seed-failed", "seed address why",                                        \
      "A seed leads to no member, and this node is alone. Logged before `ready`, once for each "   \
      "reason and for up to 16 addresses of a name.",                                              \
      "check the seed's host and gossip port (default 7311), unless that node is yet to start")    \
    /* the same */                                                                                 \
    X(SEED_MISSING, info, "seed-failed", "seed address why",                                       \
      "A seed leads to no member, but this node has found others.", "")                            \
    /* values: seeds; every 30 s while seeds are set */                                            \
    X(STILL_ALONE, warn, "alone", "seeds",                                                         \
      "No seed responds. The node keeps retrying and repeats this line every 30 s.",               \
      "no seed responds; check that seeds name reachable gossip ports (default 7311) of the "      \
      "same cluster")                                                                              \
    /* values: handlers, sessions, topics, took_ms */                                              \
    X(SYNCED, info, "synced", "handlers sessions topics took_ms",                                  \
      "The node has received the session directory and all topics.", "")                           \
    /* values: alive, expect; every 30 s until READY */                                            \
    X(FEW_MEMBERS, warn, "few-members", "alive expect",                                            \
      "The node is not ready because fewer than `expect` members are alive. Repeated every 30 "    \
      "s.",                                                                                        \
      "waiting for more nodes; bring up the missing ones or lower expect")                         \
    /* texts: names, why; values: limit_s; every 30 s until READY */                               \
    X(AWAITING_MEMBERS, info, "awaiting-members", "names why limit_s",                             \
      "After a stop of all nodes, this one waits for the members that were running when it "       \
      "stopped. `names` is empty if only another member is waiting. Repeated every 30 s.",         \
      "")                                                                                          \
    /* texts: why, seed; values: alive, expect; in place of FEW_MEMBERS */                         \
    X(UNREADY, warn, "unready", "why seed alive expect",                                           \
      "The node stays unready until it joins its cluster: `seed` has refused it, or it has no "    \
      "data and `expect_strict` is set. Repeated every 30 s.",                                     \
      "check this node's keys and seeds, and the firewall; lines with `link-failed` or `refused` " \
      "have details. To start a new cluster, correct its seeds or lower expect")                   \
    X(SYNCING, info, "syncing", "received_bytes receive_rate write_rate", \
      "The node is joining, or catching up with the members' topics and directory. The rates are " \
      "in bytes per second. Repeated every 5 s.", \
"") \
    X(SYNC_BEHIND, warn, "sync-behind", "receive_rate write_rate", \
      "The node cannot catch up, because the members write more bytes per second than it " \
      "receives. Repeated every 30 s.", \
      "this node cannot catch up: give it a link that carries twice write_rate, which is in " \
      "bytes per second, or write less") \
    /* texts: name, address; every 30 s until READY */                                             \
    X(SYNC_BLOCKED, warn, "sync-blocked", "name address",                                          \
      "The node is still synchronizing, and its link to this member has failed. Repeated every "   \
      "30 s.",                                                                                     \
      "check the firewall and routes between the two nodes, or stop that member")                  \
    /* texts: why, seed; before READY */                                                           \
    X(INCOMPLETE, warn, "incomplete", "why seed",                                                  \
      "The node serves clients because a wait has timed out, and may lack the cluster's data. "    \
      "`seed` is one that has not responded, if any.",                                             \
      "unless this is a new cluster, restore the connection to the other nodes")                   \
    X(READY, info, "ready", "",                                                                    \
      "Clients are served: the node is synchronized, and `expect` members are alive or "           \
      "`topics.wait` has passed.", "")                                                             \
    /* texts: name, state, why; values: instance, its number */                                    \
    X(MEMBER, info, "member", "name state why instance",                                           \
      "Another node became `alive`, `suspect`, `dead` or `left`.", "")                             \
    /* to a live member; texts: name, address, why */                                              \
    X(LINK_FAILED, warn, "link-failed", "name address why",                                        \
      "Other nodes reach this member, but this node does not. Logged once on both nodes.",         \
      "check the firewall and routes between the two nodes")                                       \
    /* texts: name, address */                                                                     \
    X(LINK_RESTORED, info, "link-restored", "name address",                                        \
      "A failed link works again.", "")                                                            \
    /* texts: name, address; values: ms */                                                         \
    X(LINK_STALLED, warn, "link-stalled", "name address ms",                                       \
      "A member answers pings, but confirms no forward frames, so the connection is replaced.",    \
      "if it recurs, check the MTU, and proxies and firewalls between the two nodes")              \
    /* values: the members that are to serve */                                                    \
    X(STEPPED_OUT, warn, "stepped-out", "members",                                                 \
      "This node's links to most members are broken, and that many continue without it. It "       \
      "sends its clients away, and the others take over.",                                         \
      "repair the links that link-failed names; the node then returns by itself")                  \
    /* texts: why; values: ms */                                                                   \
    X(STEPPING_IN, info, "stepping-in", "why ms",                                                  \
      "A node that has been out for that long begins to rejoin its cluster.", "")                  \
    /* we refused; texts: name, why, address */                                                    \
    X(REFUSED_PEER, warn, "refused", "name why address",                                           \
      "This node refused another node.",                                                           \
      "if the other node should join, correct its settings; otherwise check its seeds")            \
    /* we were refused; texts: by, why */                                                          \
    X(REFUSED_BY, warn, "refused", "by why",                                                       \
      "Another node refused this one, which keeps retrying.",                                      \
      "retrying; if they belong together, compare both nodes' cluster, name and version")          \
    /* texts: name; values: instance: frames dropped 60 s */                                       \
    X(PEER_STRUCK, warn, "struck", "name instance",                                                \
      "A peer sent 16 invalid frames in 10 s.",                                                    \
      "the peer sent invalid frames and is banned for 60 s; check its version and log")            \
    /* texts: by, principal, reason; values: ids of asker and session */                           \
    X(CLOSED, info, "closed", "by principal reason asker session name address",                    \
      "A client closed a session. `by` is its principal, absent if anonymous, and `asker` is "     \
      "its session. At most 20 lines per minute.", "")                                             \
    /* texts: by, filter, reason; values: asker, sessions */                                       \
    X(CLOSED_MATCHING, info, "closed", "by filter reason sessions asker",                          \
      "A client closed this node's sessions that match a filter. At most 20 lines per minute.",    \
      "")                                                                                          \
    /* as CLOSED and CLOSED_MATCHING */                                                            \
    X(DISCONNECTED, info, "disconnected", "by principal reason asker session name address",        \
      "A client ended a session's connection. At most 20 lines per minute.", "")                   \
    X(DISCONNECTED_MATCHING, info, "disconnected", "by filter reason sessions asker",              \
      "A client disconnected this node's sessions that match a filter. At most 20 lines per "      \
      "minute.", "")                                                                               \
    /* as CLOSED; the last text is +ROLE,-ROLE */                                                  \
    X(ROLES_CHANGED, info, "roles-changed", "by principal roles asker session name address",       \
      "A client changed a session's roles, shown as `+admin,-guest`. At most 20 lines per "        \
      "minute.", "")                                                                               \
    /* as CLOSED_MATCHING, as above */                                                             \
    X(ROLES_CHANGED_MATCHING, info, "roles-changed", "by filter roles sessions asker",             \
      "A client changed the roles of this node's sessions that match a filter. At most 20 "        \
      "lines per minute.", "")                                                                     \
    /* texts: principal, address, why; values: id, messages */                                     \
    X(QUEUE_FULL, info, "queue-full", "principal address why messages session name",               \
      "A session was closed as a slow consumer. At most 20 lines per minute.", "")                 \
    /* texts: principal, address, why; values: id */                                               \
    X(COMMAND_REFUSED, info, "command-refused", "principal address why session name",              \
      "Too many commands were waiting for other nodes. At most 20 lines per minute.", "")          \
    /* texts: why; values: id */                                                                   \
    X(SCAN_REFUSED, warn, "scan-refused", "why session principal name address",                    \
      "A command or request that has to scan the sessions did not get its turn, and did nothing "  \
      "on this node. At most 20 lines per minute.",                                                \
      "use filters that an index serves, or send fewer at once")                                   \
    /* texts: why; values: id */                                                                   \
    X(COMMAND_FORGOTTEN, info, "command-forgotten", "why session principal name address",          \
      "A close or change is no longer kept for lost nodes. At most 20 lines per minute.", "")      \
    /* texts: by */                                                                                \
    X(BACKUP_STARTED, info, "backup-started", "by",                                                \
      "`weftctl cluster backup` began to read this node's data.", "")                              \
    /* texts: why */                                                                               \
    X(BACKUP_FAILED, warn, "backup-failed", "why",                                                 \
      "This node abandoned its part of a cluster backup.", "")                                     \
    /* texts: principal, address, why; values: id */                                               \
    X(MESSAGE_TOO_LARGE, warn, "message-too-large", "principal address why session name",          \
      "A message above 1 MiB was refused, or withheld from a client that cannot take it.",         \
      "set messages.max_bytes alike on all nodes, and use a client that takes such messages")      \
    /* texts: principal, address, why; values: id */                                               \
    X(QUEUE_CONGESTED, info, "queue-congested", "principal address why session name",              \
      "Requests, results or notices did not fit into a session's queue; the session stays open. "  \
      "At most 20 lines per minute.", "")                                                          \
    /* texts: node, path, why; values: id */                                                       \
    X(HANDLER_UNRESPONSIVE, info, "handler-unresponsive",                                          \
      "node path why session principal name address",                                              \
      "A handler session has stopped answering, so this node prefers other handlers. The "         \
      "session's own node adds one of its paths. At most 20 lines per minute.", "")                \
    /* texts: node, path, why; values: id */                                                       \
    X(HANDLER_FAILING, info, "handler-failing", "node path why session principal name address",    \
      "A handler fails far more often than the others of its path, so this node prefers those. "   \
      "At most 20 lines per minute.", "")                                                          \
    /* texts: node, path, why; values: id */                                                       \
    X(HANDLER_SILENT, info, "handler-silent", "node path why session principal name address",      \
      "A worker on this node answers not even a ping, so all nodes prefer other workers, also "    \
      "for its affinity keys. At most 20 lines per minute.", "")                                   \
    /* texts: path, why */                                                                         \
    X(HANDLERS_OVERLOADED, info, "handlers-overloaded", "path why",                                \
      "This node refuses requests because all handlers of the path are busy. At most one line "    \
      "per path and minute, and 20 in all.", "")                                                   \
    /* texts: path, why */                                                                         \
    X(STREAM_OVERFLOWED, warn, "stream-overflowed", "path why",                                    \
      "This node has ended a stream, because the pieces that wait for slow connections fill "      \
      "their share of `memory.queues`. At most 20 lines per minute.", "")                          \
    /* texts: path, why; values: concurrency */                                                    \
    X(HANDLER_LIMITED, info, "handler-limited", "path why concurrency",                            \
      "A handler without a concurrency is overloaded, so this node limits it until the load "      \
      "falls. At most 20 lines per minute.", "")                                                   \
    /* texts: node, path; values: id */                                                            \
    X(HANDLER_RECOVERED, info, "handler-recovered", "node path session principal name address",    \
      "An unresponsive, failing or silent handler works again. At most 20 lines per minute.", "")  \
    /* texts: principal, address, why; values: id */                                               \
    X(OVER_LIMIT, info, "over-limit", "principal address why session name",                        \
      "A session exceeded its rate limit. Logged once per session. At most 20 lines per "          \
      "minute.", "")                                                                               \
    /* texts: principal; values: id high, low */                                                   \
    X(SESSION_OPENED, debug, "session-opened", "principal session name address",                   \
      "A session was opened.", "")                                                                 \
    /* texts: reason; values: id high, low */                                                      \
    X(SESSION_CLOSED, debug, "session-closed", "reason session principal name address",            \
      "A session was closed.", "")                                                                 \
    /* these six: texts: path, reason, why; values: id */                                          \
    X(CLIENT_CONNECTED, info, "client-connected", "state why session principal name address",      \
      "With `log.connections`: a client has connected to a `new`, `resumed` or `moved` session.",  \
      "")                                                                                          \
    X(CLIENT_DISCONNECTED, info, "client-disconnected",                                            \
      "reason why session principal name address",                                                 \
      "With `log.connections`: a client's connection has ended.", "")                              \
    X(CONNECTION_CLOSED, info, "connection-closed", "reason why session principal name address",   \
      "The node ended a connection, as after a takeover or a keepalive timeout. Once per minute "  \
      "for each client and reason.", "")                                                           \
    X(HANDSHAKE_FAILED, info, "handshake-failed", "reason why principal address",                  \
      "A TLS handshake failed. `principal` is the unverified name in the client's certificate. "   \
      "Once per minute for each client and reason.", "")                                           \
    X(PUBLISH_REFUSED, info, "publish-refused", "path reason why session principal name address",  \
      "A message or value was refused. Once per minute for each client, reason and path.", "")     \
    X(SUBSCRIBE_REFUSED, info, "subscribe-refused",                                                \
      "path reason why session principal name address",                                            \
      "A subscription was refused. Once per minute for each client, reason and selector.", "")     \
    /* texts: filter, client, topic; values: id */                                                 \
    X(TRACE_STARTED, info, "trace-started", "filter client topic session principal name address",  \
      "A session of this node began to trace others. At most 20 lines per minute.", "")            \
    /* texts: principal, address, step; values: denial */                                          \
    X(LOGIN_DENIED, info, "login-denied", "principal address step why name",                       \
      "A step of `auth.chain` denied a login. With `step=end`, all steps abstained and the "       \
      "line has a hint. `principal` is `?` unless the node knows it from its users file, a "       \
      "key or a session, because it could be a misplaced password. At most 20 lines per "          \
      "minute.",                                                                                   \
      "every step of auth.chain abstained; check the client's credentials, or add a step that "    \
      "accepts them")                                                                              \
    /* texts: principal, address, why */                                                           \
    X(TOKEN_DENIED, info, "login-denied", "principal address why step name",                       \
      "The step `jwt` rejected a token for the reason in `why`. At most 20 lines per minute.",     \
      "")                                                                                          \
    /* texts: principal, address, why */                                                           \
    X(LOGIN_REFUSED, info, "login-refused", "principal address why name",                          \
      "A login was refused at the limit that `why` names. At most 20 lines per minute.", "")       \
    /* texts: principal, address; values: limit, offline */                                        \
    X(SESSIONS_FULL, warn, "sessions-full", "principal address limit offline name",                \
      "A new session was refused at `sessions.max`. `offline` sessions have no connection. At "    \
      "most 20 lines per minute.",                                                                 \
      "close unused sessions with weftctl session close, add nodes, or raise sessions.max")        \
    /* texts: principal, name, topic */                                                            \
    X(FOREIGN_PREFIX, warn, "mqtt-prefix", "principal name topic",                                 \
      "An MQTT client used a prefix of EMQX, which is an ordinary level here. At most 20 lines "   \
      "per minute.",                                                                               \
      "use $share/GROUP/TOPIC instead of $queue/TOPIC; $delayed/ delays nothing, so publish to "   \
      "the topic itself")                                                                          \
    /* texts: principal; values: sessions; after each reload */                                    \
    X(USERS_MISSING, warn, "users-missing", "principal sessions",                                  \
      "Durable sessions are suspended, because the users file or a push has lost their users. "    \
      "`principal` is one of those. Logged after each change of the configuration.",               \
      "if that was an accident, restore the file or revert the push within auth.users_grace")      \
    /* texts: principal, claim; values: count */                                                   \
    X(CLAIMS_DROPPED, warn, "claims-dropped", "principal claim count name address",                \
      "A login had claim values that cannot match a path segment. `claim` names the first. At "    \
      "most 20 lines per minute.",                                                                 \
      "claim names have 1 to 64 letters, digits, _ or -; values have 1 to 255 bytes without / "    \
      "or *, and are not +")                                                                       \
    /* texts: why; once a minute */                                                                \
    X(PASSWORD_UNCHECKED, warn, "password-unchecked", "why",                                       \
      "There was no memory to verify a password, and the client was asked to retry. At most "      \
      "once per minute.",                                                                          \
      "give the node more memory, or use password hashes with a lower memory cost")                \
    /* texts: path, why; values: session; once a minute */                                         \
    X(BAD_VALUE, warn, "bad-value", "path why session principal name address",                     \
      "A client set a topic to invalid UTF-8 or JSON. At most once per minute; "                   \
      "`topic_values_unreadable` counts such values.",                                             \
      "subscribers may fail to decode this value; fix the publisher or use the type binary")       \
    /* texts: address; values: channel; once a minute */                                           \
    X(BAD_FRAME, warn, "bad-frame", "address channel",                                             \
      "A malformed frame was dropped. At most once per minute and sender.",                        \
      "dropped a malformed frame; look for a port scanner or a program that uses the wrong "       \
      "port")                                                                                      \
    /* values: ms */                                                                               \
    X(PAUSED, warn, "paused", "ms",                                                                \
      "The process was stalled for this long.",                                                    \
      "the process was stalled; check the machine for CPU overload, swapping or suspension")       \
    /* values: messages, paths, path_bytes_max, bytes_max; once a minute */                        \
    X(HISTORY_EVICTED, warn, "history-evicted", "messages paths path_bytes_max bytes_max",         \
      "Messages were evicted at `memory.history`. `messages` and forgotten `paths` count since "   \
      "the start. At most once per minute.",                                                       \
      "the largest paths lose messages before their retention rule allows it; raise "              \
      "memory.history or narrow the rules")                                                        \
    /* texts: reason; values: id, messages */                                                      \
    X(HINTS_DROPPED, warn, "hints-dropped", "reason messages session principal name",              \
      "Messages for an unreachable durable session were dropped. Its lines, up to 10 s late, add " \
      "up to its loss; 0 means unknown, maybe none. Session 0 sums those beyond 1,000 a minute.",  \
      "resend what the client needs; if the reason names a limit, raise it")                       \
    /* values: clients, min_members */                                                             \
    X(MINORITY, warn, "minority", "clients min_members",                                           \
      "The node has seen fewer members than writes.min_members for 2 s. It disconnects and "      \
      "refuses named sessions, and users of grants without view_mesh.",                            \
      "clients continue on other nodes; restore the network or the missing members")               \
    /* texts: path, principal */                                                                   \
    X(AMENDMENTS_OVER_LIMIT, warn, "amendments-over-limit", "path principal",                      \
      "A history holds over 10,000 erasures and replacements. At most once per minute.",           \
      "further edits evict the oldest messages; use append for text that changes continuously")    \
    /* texts: principal, address, why; values: id */                                               \
    X(LIMIT_REACHED, warn, "limit-reached", "principal address why session name",                  \
      "A call or login was refused at the limit or quota that `why` names. At most once per "      \
      "minute for each tenant and limit.", "")                                                     \
    /* texts: principal, path; values: id */                                                       \
    X(RETAIN_FAILED, warn, "retain-failed", "principal path session name address",                 \
      "A retained message was delivered but not stored. At most once per minute for each tenant.", \
      "remove topics, or raise memory.topics, topics.max or topics.quotas")           \
    /* texts: prefix; values: bytes, bytes_max */                                                  \
    X(PREFIX_FULL, warn, "prefix-full", "prefix bytes bytes_max",                                  \
      "A value was refused at the quota of a path prefix. At most once per minute and prefix.",    \
      "the prefix has used up its quota; remove topics below it, or raise topics.quotas")          \
    /* texts: principal, limit; values: id, messages */                                            \
    X(INBOX_FULL, warn, "inbox-full", "principal limit messages session name address",             \
      "An emitted message was dropped because a session's inbox was full. At most once per "       \
      "minute for each of 500 durable sessions, and otherwise for each tenant and limit.",         \
      "the subscriber is slow or offline; speed it up, or raise the setting named in limit")       \
    /* texts: principal, limit; values: id, messages, percent */                                   \
    X(INBOX_NEARLY_FULL, warn, "inbox-nearly-full",                                                \
      "principal limit messages percent session name address",                                     \
      "The inbox of a session that is not dormant has reached 80% of its limit. It is logged "     \
      "again only after it has been below 60%. At most eight sessions per second.",                \
      "messages are dropped at 100%; start or speed up the subscriber, or raise inbox_messages "   \
      "or inbox_bytes for its role in limits and reload")                                          \
    /* texts: name; values: dropped; once a minute */                                              \
    X(LINK_CONGESTED, warn, "link-congested", "name dropped",                                      \
      "Level 0 messages for this member are dropped because 4 MiB are queued for it. `dropped` "   \
      "counts since the start. At most once per minute.",                                          \
      "the node or the network is too slow for the emitted messages; check both")                  \
    /* values: topics, bytes, bytes_max, refused; a minute */                                      \
    X(TOPICS_FULL, warn, "topics-full", "topics bytes bytes_max refused",                          \
      "Updates are refused at the limit of topic count or memory. At most once per minute.",       \
      "remove topics, or raise memory.topics or topics.max on all nodes")            \
    /* values: members, min_members */                                                             \
    X(GRANTS_SUSPENDED, warn, "grants-suspended", "members min_members",                           \
      "This node may have missed a revocation, so it treats every grant record as empty.",         \
      "too few members, or this node was declared dead; grants resume when it has caught up")      \
    X(GRANTS_RESUMED, info, "grants-resumed", "members min_members",                               \
      "The node has caught up with enough members and honors grants again.", "")                   \
    /* values: era, members, quorum */                                                             \
    X(VIEW_INSTALLED, info, "view-installed", "era members quorum",                                \
      "The members have agreed on who sequences which topics. A write needs `quorum` of them.",    \
      "")                                                                                          \
    X(VIEW_RECOVERED, warn, "view-recovered", "era members quorum",                                \
      "Like `view-installed`, but most members have just started, so the view relies on their "    \
      "files.",                                                                                    \
      "writes may be lost unless all nodes are present and stopped cleanly, or topics.fsync is "   \
      "always")                                                                                    \
    /* texts: path */                                                                              \
    X(WRITES_DISCARDED, warn, "writes-discarded", "path",                                          \
      "A member has returned with a write to a topic that this node has written too, so one of "   \
      "the two values was replaced. Logged for the first such topic of each return.",              \
      "both sides of a partition accepted writes; set writes.min_members to prevent that")         \
    /* texts: counter, selector, why; values: total */                                             \
    X(FIXED_LIMIT, info, "fixed-limit", "counter selector why total",                              \
      "A [fixed limit](limits.md#fixed-limits-without-an-error) was reached, `total` times since " \
      "the start. At most one line per minute for each `counter`.", "")                            \
    /* the file was not used; values: entries */                                                   \
    X(TOPICS_OUTDATED, warn, "topics-outdated", "entries why",                                     \
      "This node's `topics.file` was not used because it may contain removed topics. The old "     \
      "file is kept beside the new one.", "")                                                      \
    /* texts: principal, node, lines; values: version */                                           \
    X(SHARED, info, "shared", "principal node lines version",                                      \
      "A new version of the shared configuration is active: who pushed it, through which "         \
      "node, and what changed. Passwords appear as `=`, and long keys are shortened.", "")         \
    X(HANDLER_MOVE_TIMEOUT, warn, "handler-move-timeout", "kind path",                             \
      "A request, login or missing-topic notice waited for a moving handler, which did not "       \
      "return in time. At most 20 lines per minute.",                                              \
      "run a second handler on another node, and give clients the addresses of several nodes")     \
    X(AUTH_HANDLER_LOST, warn, "auth-handler-lost", "name state step",                             \
      "The last authentication handler of a step is `unreachable`, or has not returned within "    \
      "`sessions.reconnect` and is `missing`.",                                                    \
      "restart the handler's program; auth.on_timeout and auth.on_missing decide meanwhile")       \
    X(SHARED_FORCED, warn, "shared-merge-forced", "what",                                          \
      "Conflicting versions of the shared configuration were merged, because there were eight "    \
      "or one was 512 versions behind.",                                                           \
      "bans were kept, and otherwise the higher version's lines; review weftctl config pull")      \
    /* texts: versions; hourly */                                                                  \
    X(SHARED_CONFLICT, warn, "shared-conflict", "versions",                                        \
      "Several versions of the shared configuration are active, because they changed the "         \
      "same line concurrently or during a partition. Repeated hourly.",                            \
      "only permissions granted by all versions apply; merge them and run weftctl config push")    \
    /* texts: why; values: version */                                                              \
    X(SHARED_REFUSED, error, "shared-refused", "why version",                                      \
      "This version of the shared configuration is incompatible with the node's local files.",     \
      "the previous permissions still apply here; fix the local files or push a corrected "        \
      "version")                                                                                   \
    /* as above */                                                                                 \
    X(SHARED_NOT_KEPT, error, "shared-not-kept", "why version",                                    \
      "This version is active but cannot be written to `shared.file`.",                            \
      "cannot write shared.file, retrying every minute; check disk space and permissions")         \
    /* values: id, sessions; once a minute */                                                      \
    X(SESSIONS_UNHOSTED, warn, "sessions-unhosted", "sessions session",                            \
      "This node keeps sessions of a lost node, such as `session`, but has no room to host "       \
      "them. At most once per minute.",                                                            \
      "their clients cannot resume them; add a node, or raise sessions.max")                       \
    X(NODE_REMOVED, warn, "node-removed", "name by",                                               \
      "An operator has declared a lost node ended, with `weftctl node remove`.",                   \
      "sessions no longer wait for this node; if it is only cut off, its sessions can expire")     \
    X(NODE_FORGOTTEN, warn, "node-forgotten", "name",                                              \
      "More than 1,024 nodes are absent, so this one is no longer expected. At most 20 lines "     \
      "per minute.",                                                                               \
      "sessions no longer wait for this node; stop nodes with TERM, so that they leave")           \
    X(CONDITION_RAISED, warn, "condition-raised", "name why remedy",                               \
      "A [condition](../operations/monitoring.md#conditions) needs the operator's attention.", "") \
    X(CONDITION_CLEARED, info, "condition-cleared", "name", "That condition no longer holds.", "") \
    X(REBALANCE_STARTED, info, "rebalance-started", "clients offline rate",                        \
      "A rebalancing round has begun. The counts are this node's.", "")                            \
    X(REBALANCE_FINISHED, info, "rebalance-finished", "outcome clients offline evicted migrated",  \
      "The round has ended as `balanced`, `stalled` or `stopped`.", "")                            \
    X(CLIENTS_UNEVEN, info, "clients-uneven", "clients why remedy",                                \
      "Clients remain unevenly spread after a change of the members. The count is this node's.",   \
      "")                                                                                          \
    /* values: moved, finished, cut, took_ms, migrated */                                          \
    X(DRAINED, info, "drained", "moved finished cut took_ms migrated",                             \
      "Draining ended: sessions that moved, sessions that could not move and had nothing in "      \
      "flight, requests aborted at `drain.limit`, and offline sessions handed over.", "")          \
    /* stopped: values: sessions */                                                                \
    X(DRAIN_INCOMPLETE, error, "drain-incomplete", "sessions",                                     \
      "The node stops, although no staying member with room has these sessions, or no quorum "     \
      "has their large inboxes. It exits with code 1.",                                            \
      "start this node again with its files; then add capacity or raise drain.limit")              \
    /* the same */                                                                                 \
    X(DRAIN_ALONE, error, "drain-incomplete", "sessions",                                          \
      "No member stays to take these sessions, but a lost one may only be cut off, and go on "     \
      "without them. The node exits with code 1.",                                                 \
      "no member stays, and a lost one may still be running; keep this node's files, and start "   \
      "it again with the cluster")                                                                 \
    /* texts: member; values: sessions */                                                          \
    X(STOP_UNCONFIRMED, warn, "stop-unconfirmed", "member sessions",                               \
      "The node stops, although this member has not synced its sessions file within 5 s. The "     \
      "last messages to these sessions of the member are only in its memory.",                     \
      "check that member's disk, and do not restart its machine until it has caught up")           \
    X(LEFT, info, "left", "",                                                                      \
      "The node left the cluster as requested. This appears as `stopped` in the log.", "")         \
    /* stopped: a member of this name lives; texts: name */                                        \
    X(NAME_LOST, error, "name-lost", "name",                                                       \
      "Another live node has this name. This node exits with code 4.",                             \
      "another live node has this name; give each node a unique name")                             \
    /* texts: name */                                                                              \
    X(REPLICA_SILENT, info, "replica-silent", "name",                                              \
      "This member was silent for 2 s, so sessions commit without their replicas there.", "")      \
    /* texts: principal, path; values: session, messages */ \
    X(MQTT_MISSED, warn, "mqtt-missed", "principal path messages session name address", \
      "An MQTT client has missed messages, or may have. Only MQTT 5 can report that to it. At " \
      "most once per connection.", \
      "look for a full inbox or queue, or a partition, and have the client fetch its state again") \
    /* texts: principal; values: session, messages */                                              \
    X(MESSAGES_ABANDONED, warn, "messages-abandoned", "principal messages session name address",   \
      "A group member's session ended with unacknowledged level 2 messages. No other member gets " \
      "them, because its client may have processed them.",                                         \
      "find out whether the client has processed its last messages, and resend those it has not")  \
    /* texts: principal, path; values: session */                                                  \
    X(MESSAGES_DENIED, warn, "messages-denied", "principal path session name address",             \
      "A queued message was discarded because its session has lost read_topic for the path. The " \
      "client receives `missed`. At most once per minute for each tenant.", \
      "if the change of permissions was a mistake, revert it and resend the messages") \
    /* texts: principal, path; values: session */ \
    X(MESSAGES_WITHHELD, warn, "messages-withheld", "principal path session name address", \
      "A durable session may not read a message, and its inbox keeps it because one of its roles " \
      "appears in no permission. At most once per minute for each tenant.", \
      "correct the role; if it is only a label, give it any permission") \
    /* texts: principal, path, why; values: session */                                             \
    X(RECIPIENT_DENIED, warn, "recipient-denied", "principal path why session name address",       \
      "A request was withheld from a session that lacks read_topic for the path, which "           \
      "`mqtt.requests` or `requests.require_read` protects. At most once per minute for each "     \
      "set of roles.",                                                                             \
      "if the session is meant to receive these requests, give its role read for the path")        \
    /* values: session, messages */                                                                \
    X(MESSAGES_LEFT_BEHIND, info, "messages-left-behind", "messages session",                      \
      "A session left while this node was routing its messages. A crash now can lose those for "   \
      "groups.",                                                                                   \
      "")                                                                                          \
    /* texts: principal; values: session */                                                        \
    X(WILL_UNREPORTED, info, "will-unreported", "principal session name address",                  \
      "Too many wills await an absent node. If this client is connected there, it will not be "    \
      "made to reconnect. At most once per minute.", "")                                           \
    /* stopped: texts: by, why */                                                                  \
    X(MESH_REFUSED, error, "refused", "by why",                                                    \
      "A live node has this name, all seeds refuse this node, the cluster has a node whose "       \
      "release is too old, or it requires logins and this node has no `auth`. It exits with "      \
      "code 4.",                                                                                   \
      "cannot join; check the configuration file, node name, cluster name, seeds and versions")
/* clang-format on */

enum mesh_notice_code {
#define NOTICE_ENUM(name, ...) NOTICE_##name,
    NOTICE_LIST(NOTICE_ENUM)
#undef NOTICE_ENUM
};

struct mesh_notice {
    enum mesh_notice_code code;
    uint64_t values[5]; /* outbox_notice sets the first four */
    struct span texts[3];
    struct span client[3]; /* the principal, name and address of the client that it is about */
};

struct mesh_output {
    enum mesh_output_type type;
    enum channel channel;
    uint32_t link;
    uint32_t connection;
    uint32_t seed;
    uint32_t redial_ms; /* between refused connects; 0: exponential backoff up to a second */
    size_t bytes;       /* of the frame that mesh_write_output will write */
    uint64_t content;   /* frames with the same number have the same bytes; 0: it is not known */
    struct span address;
    struct span name;        /* of the node that is expected there; empty: not known yet */
    uint64_t number;         /* of a password's or token's check */
    struct span principal;   /* as the client gave it */
    struct span credentials; /* secret */
    struct span documents;   /* groups of struct shared_document, the highest version first */
    /* `principal` has just pushed one of the documents. The daemon drops a pushed set that it
     * cannot apply, but persists any other set regardless. */
    bool is_push;
    bool is_lookup; /* MESH_CHECK_PASSWORD consults only the cache, and is answered at once */
    bool is_abrupt; /* MESH_DISCONNECT follows no GOODBYE, so only the close informs the client */
    struct mesh_notice notice;
};

#endif
