/* log_catalog.h - the daemon's own log events; those of the core are in mesh/output.h.
 * docs/reference/log-events.md is generated from both lists. */
#ifndef WEFT_DAEMON_BASE_LOG_CATALOG_H
#define WEFT_DAEMON_BASE_LOG_CATALOG_H

#include <stddef.h>

/* X(level, event, keys, meaning, hint)
 * The logger appends the hint to the line as its last field. Every warning and error needs one,
 * unless its `why` field is sufficient. Scripts search logs for event names, so avoid those in
 * hints. */
/* clang-format off */
#define LOG_CATALOG_LIST(X)                                                                        \
    X(info, "certificate", "ends days names for",                                                  \
      "A certificate was loaded, at startup or after renewal: its expiry and the names that it "   \
      "covers. `for=mqtt` marks that of `mqtt.certificate`, and `for=wss` that of "                \
      "`mqtt.wss_address`.", "")                                                                   \
    X(warn, "certificate-ends", "ends days names for",                                             \
      "A certificate expires soon or has expired. Repeated daily.",                                \
      "clients reject an expired certificate; renew its files")                                    \
    X(warn, "certificate-refused", "why",                                                          \
      "The files of `web.certificate` or `mqtt.certificate` changed and cannot be used.",          \
      "the previous certificate remains in use; fix the files, which are checked every minute")    \
    X(warn, "config", "why",                                                                       \
      "A setting is valid but probably unintended, such as an unknown `WEFT_` variable.", "")      \
    X(info, "draining", "",                                                                        \
      "SIGTERM or SIGINT arrived with `drain.limit` or `stop.delay` set. Clients move to "         \
      "other nodes.", "")                                                                          \
    X(warn, "empty", "list why",                                                                   \
      "A list of users or keys is empty, at startup or after a reload.",                           \
      "add entries to this list, then send SIGHUP")                                                \
    X(warn, "few-descriptors", "limit why",                                                        \
      "Fewer than 1,024 file descriptors are allowed. Raise `ulimit -n` or `LimitNOFILE=`.", "")   \
    X(warn, "ignored", "why",                                                                      \
      "A signal without effect was received.", "")                                                 \
    X(warn, "insecure", "host why",                                                                \
      "The node listens on a non-loopback address without CURVE keys. Keep its ports on a "        \
      "private network.", "")                                                                      \
    X(warn, "jwks-failed", "url why keys age_s",                                                   \
      "`jwt.jwks_url` could not be fetched. `keys` cached keys remain valid until `age_s` "        \
      "reaches 24 hours. At most once per minute.",                                                \
      "retrying; check the URL, the network and the identity provider")                            \
    X(info, "jwks-keys", "url keys left_out",                                                      \
      "The keys at `jwt.jwks_url` were fetched for the first time, have changed, or are "          \
      "available again. `left_out` counts the unusable ones.", "")                                 \
    X(warn, "jwks-keys", "url keys left_out",                                                      \
      "The key set at `jwt.jwks_url` has no usable key.",                                          \
      "the provider publishes no usable key; check jwt.algorithms and its signing settings")       \
    X(warn, "key-ignored", "files why",                                                            \
      "Files in `curve.peers` or `curve.clients` were skipped because they are secret keys or "    \
      "do not end in `.key`.", "")                                                                 \
    X(warn, "key-mismatch", "address",                                                             \
      "A host keeps failing the CURVE handshake on the gossip port. At most once per minute.",     \
      "that node has another cluster key, no key, or lacks this node's key in curve.peers")        \
    X(info, "keys", "own peers clients",                                                           \
      "This node's public key and the numbers of accepted keys, at startup and after a "           \
      "reload.", "")                                                                               \
    X(warn, "keys-refused", "handshakes last address",                                             \
      "Handshakes with unknown CURVE keys were refused. `last` is the latest public key. At "      \
      "most once per minute.",                                                                     \
      "unknown CURVE key; if it is legitimate, add it to curve.clients, curve.peers or "           \
      "curve.cluster_keys, and send SIGHUP")                                                       \
    X(info, "left-out", "of lines",                                                                \
      "This many further lines of the event `of` were suppressed within a minute.", "")            \
    X(warn, "link-failed", "address why",                                                          \
      "A node's address does not work because of its name, port or key. At most once per "         \
      "minute.",                                                                                   \
      "retrying; check the address, the firewall and that the other node is running")              \
    X(info, "listening", "clients gossip forward web mqtt mqtts ws wss",                           \
      "The advertised addresses, and the web and MQTT ports that are enabled.", "")                \
    X(warn, "log-dropped", "lines",                                                                \
      "Log lines were dropped, because logging never blocks the node.",                            \
      "log output was blocked; check the log reader and disk space, or lower log.level")           \
    X(info, "mqtt-closed", "connections address code why",                                         \
      "MQTT connections were closed for an invalid packet or at a limit. The other fields "        \
      "describe the first; `code` is its MQTT 5 reason code. At most once per minute.", "")        \
    X(info, "mqtt-rejected", "messages address code why",                                          \
      "Messages that MQTT clients published were rejected. The other fields describe the "         \
      "first. At most once per minute.", "")                                                       \
    X(info, "mqtt-unread", "connections address why",                                              \
      "Throttled MQTT clients have sent more than the node reads ahead, so it cannot see their "   \
      "PINGREQ. The other fields describe the first. At most once per minute.", "")                \
    X(warn, "mqtt-withheld", "messages path why",                                                  \
      "Messages were not delivered to MQTT clients, because their topic is in `mqtt.requests`. "   \
      "At most once per minute.", "Send a request instead, or use another topic.")                 \
    X(error, "no-memory", "for",                                                                   \
      "An allocation failed. The node exits with code 1.",                                         \
      "out of memory; give the node more, or lower the memory.* settings")                         \
    X(warn, "open", "why",                                                                         \
      "Neither `auth` nor `permissions` is set, so every client may do everything. A second "      \
      "line appears if browsers connect through a proxy.", "")                                     \
    X(warn, "overruled", "entries why",                                                            \
      "A reload found local users, keys or roles changed, but the shared configuration overrides " \
      "them, as after `weftctl config import`. A former password or key is still valid.",          \
      "change these lines with `weftctl config set`, or delete them from that configuration")      \
    X(info, "page-refused", "pages why origin host",                                               \
      "Pages were not allowed to open sessions. `origin` and `host` are the latest request's "     \
      "headers, and `why` names the setting. If a proxy rewrites `Host`, preserve it (Apache: "    \
      "`ProxyPreserveHost On`) or add the site to `web.origins`. At most once per minute.", "")    \
    X(warn, "refused", "address why",                                                              \
      "A seed's port is a client port. Use the gossip port, which is the next one (7311).", "")    \
    X(error, "reload-failed", "why",                                                               \
      "A reload changed nothing. Fix the cause in `why` and send SIGHUP again. An invalid "        \
      "`jwt.keys` file is also detected without SIGHUP.", "")                                      \
    X(info, "reloaded",                                                                            \
      "changed needs_restart overruled users_before users peers_before peers clients_before "      \
      "clients tokens_before tokens",                                                              \
      "A reload was applied. `changed` lists settings whose values or files changed, "             \
      "`needs_restart` those that keep their old value, and `overruled` local entries that "       \
      "the shared configuration overrides. Each changed list has its previous and current "        \
      "size.", "")                                                                                 \
    X(info, "signal", "name uid pid",                                                              \
      "SIGTERM, SIGINT or SIGHUP arrived from this user and process. 0 is the system or a "        \
      "terminal.", "")                                                                             \
    X(info, "start", "version wire name instance cluster",                                         \
      "The node is starting.", "")                                                                 \
    X(warn, "state-file", "file why",                                                              \
      "The state file is damaged or foreign, or cannot be written.", "")                           \
    X(info, "stopped", "",                                                                         \
      "The node has shut down.", "")                                                               \
    X(info, "stopping", "",                                                                        \
      "The node is closing its sessions and leaving the cluster. With `drain.limit: auto`, it "  \
      "first moves its connected clients.", "")                             \
    X(warn, "stopping", "how",                                                                     \
      "A further signal forced an immediate exit.",                                                \
      "a repeated signal forced the exit; send only one for a graceful shutdown")                  \
    X(error, "stopping", "why",                                                                    \
      "The shutdown did not finish in time, and the exit was forced.",                             \
      "the exit was forced; check the machine for overload")                                       \
    X(warn, "token-claim", "principal why",                                                        \
      "A token was accepted, but its roles or a claim of `jwt.claims` could not be used. At "      \
      "most once per minute.", "")                                                                 \
    X(info, "token-keys", "keys shared left_out",                                                  \
      "JWT keys were loaded: how many verify tokens, how many of them are shared, and how "        \
      "many in the file are unusable.", "")                                                        \
    X(warn, "token-keys", "keys shared left_out",                                                  \
      "There is no key to verify JWTs.",                                                           \
      "no token can be verified; add a key to jwt.keys or the shared configuration")               \
    X(warn, "topics-cut", "file bytes why",                                                        \
      "The end of `topics.file` is incomplete, as after a power failure. All earlier data is "     \
      "used, and the rest is kept as `FILE.cut`.", "")                                             \
    X(warn, "topics-damaged", "file bytes why",                                                    \
      "This many bytes of `topics.file` are unreadable. The rest is used, and a copy is kept "     \
      "beside the file.",                                                                          \
      "check the disk for faults")                                                                 \
    X(info, "topics-kept", "file after_s",                                                         \
      "`topics.file` is writable and complete again.", "")                                         \
    X(error, "topics-not-kept", "file why then",                                                   \
      "`topics.file` cannot be written, is 10 s behind, or has disappeared. The node writes "      \
      "everything later. At most once per minute.",                                                \
      "check disk space, permissions and that no other program uses the file")                     \
    X(info, "sessions-read", "file bytes took_ms",                                                 \
      "The sessions file beside `topics.file` was read at startup.", "")                           \
    X(info, "topics-read", "file bytes took_ms",                                                   \
      "`topics.file` was read at startup.", "")                                                    \
    X(warn, "connections-evicted", "connections address why",                                      \
      "The node closed connections at a limit that several clients share. `address` and "          \
      "`why` are those of the last one. At most once per minute.", "")                             \
    X(warn, "turned-away", "connections descriptors",                                              \
      "New connections were closed on arrival. `descriptors` is the process's limit. At most "     \
      "once per minute.",                                                                          \
      "out of file descriptors (raise LimitNOFILE or ulimit -n), or one address exceeded its "     \
      "limit of silent connections or failed handshakes")
/* clang-format on */

#endif
