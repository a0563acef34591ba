/* kind.h - the message kinds of all channels. A released number never changes its meaning; new ones
 * are only added. */
#ifndef WEFT_PROTO_KIND_H
#define WEFT_PROTO_KIND_H

/* X(number, NAME, where it travels) */
#define KIND_LIST(X)                                                                               \
    X(1, HELLO, "client to node")                                                                  \
    X(2, WELCOME, "node to client")                                                                \
    X(3, REFUSED, "node to client, node to joining node")                                          \
    X(4, PING, "client and node, both ways")                                                       \
    X(5, PONG, "client and node, both ways")                                                       \
    X(6, GRANT, "client and node, both ways")                                                      \
    X(7, GOODBYE, "client and node, both ways")                                                    \
    X(8, DONE, "node to client")                                                                   \
    X(9, ERROR, "node to client, between nodes")                                                   \
    X(10, REQUESTS, "caller to node, node to node, node to handler")                               \
    X(11, RESPONSES, "handler to node, node to node, node to caller")                              \
    X(12, MOVE, "node to client")                                                                  \
    X(13, RENEW, "node to client")                                                                 \
    X(14, PERMISSIONS_CHANGED, "node to client")                                                   \
    X(16, REQUEST, "caller to node, node to node, node to handler")                                \
    X(17, RESPONSE, "handler to node, node to node, node to caller")                               \
    X(18, CANCEL, "caller to node, node to node, node to handler")                                 \
    X(19, REGISTER, "client to node")                                                              \
    X(20, UNREGISTER, "client and node, both ways")                                                \
    X(21, LISTEN, "client to node, node to node")                                                  \
    X(22, UNLISTEN, "client to node")                                                              \
    X(23, EVENT, "node to client, node to node")                                                   \
    X(24, COMMAND, "client to node, node to node")                                                 \
    X(25, RESULT, "node to node, node to client")                                                  \
    X(26, SPREAD, "node to node, node to caller")                                                  \
    X(27, PART, "node to node, node to caller")                                                    \
    X(28, AUTHENTICATE, "node to node, node to handler")                                           \
    X(29, DECISION, "handler to node, node to node")                                               \
    X(30, REAUTHENTICATE, "client to node")                                                        \
    X(31, MISSING_TOPIC, "node to node, node to handler")                                          \
    X(32, LOG_ENTRIES, "node to node, forward")                                                    \
    X(33, LOG_PULL, "node to node, forward")                                                       \
    X(34, LOG_SNAPSHOT, "node to node, forward")                                                   \
    X(35, LOG_HEADS, "node to node, forward")                                                      \
    X(36, LOG_COLLECT, "node to node, forward")                                                    \
    X(37, LOG_COLLECTED, "node to node, forward")                                                  \
    X(38, TAKE, "node to node, forward")                                                           \
    X(39, RECORD, "node to node, forward")                                                         \
    X(40, COPY, "node to node, forward")                                                           \
    X(43, SHARED_HEADS, "node to node, forward")                                                   \
    X(44, SHARED_PULL, "node to node, forward")                                                    \
    X(45, SHARED_DOCUMENT, "node to node, forward")                                                \
    X(46, GRANTS_CHECK, "node to node, forward")                                                   \
    X(47, GRANTS_CHECKED, "node to node, forward")                                                 \
    X(48, JOIN, "joining node to node, gossip")                                                    \
    X(49, CHALLENGE, "node to joining node, gossip, on the incoming connection")                   \
    X(50, SWIM_PING, "node to node, gossip")                                                       \
    X(51, SWIM_ACK, "node to node, gossip")                                                        \
    X(52, SWIM_PING_REQUEST, "node to node, gossip")                                               \
    X(53, SWIM_NACK, "node to node, gossip")                                                       \
    X(54, SWIM_NEWS, "node to node, gossip")                                                       \
    X(55, SWIM_SYNC, "node to node, gossip")                                                       \
    X(56, GRANTS_SUSPEND, "node to node, forward")                                                 \
    X(57, LOG_VIEW, "node to node, forward")                                                       \
    X(58, LOG_GATHER, "node to node, forward")                                                     \
    X(59, LINK_TEST, "node to node, forward")                                                      \
    X(60, LINK_SURVEY, "node to node, gossip")                                                     \
    X(61, OFFER, "node to node, forward")                                                          \
    X(62, OFFER_DECLINED, "node to node, forward")                                                 \
    X(63, OFFER_WANTED, "node to node, forward")                                                   \
    X(64, SUBSCRIBE, "client to node")                                                             \
    X(65, UNSUBSCRIBE, "client to node")                                                           \
    X(66, UPDATE, "node to client")                                                                \
    X(67, UNSUBSCRIBED, "node to client")                                                          \
    X(68, SET, "client to node, node to node")                                                     \
    X(69, REMOVE, "client to node, node to node")                                                  \
    X(70, FETCH, "client to node")                                                                 \
    X(71, TOPIC, "node to client, node to node")                                                   \
    X(72, TOPICS, "node to client")                                                                \
    X(73, SNAPSHOTS_SENT, "node to client")                                                        \
    X(74, MISSED, "node to client")                                                                \
    X(75, KEEP, "client to node")                                                                  \
    X(76, EMIT, "client to node")                                                                  \
    X(77, EMITTED, "node to client")                                                               \
    X(78, DELIVER, "node to client")                                                               \
    X(79, ACK, "client to node")                                                                   \
    X(80, SUBSCRIPTIONS, "node to client")                                                         \
    X(81, DELTAS_OFF, "client to node")                                                            \
    X(82, EMIT_FORWARD, "node to node, forward")                                                   \
    X(83, EMIT_ACK, "node to node, forward")                                                       \
    X(84, BARRIER, "node to node, forward")                                                        \
    X(85, BARRIER_DONE, "node to node, forward")                                                   \
    X(90, REPLICATE, "node to node, forward")                                                      \
    X(91, REPLICATED, "node to node, forward")                                                     \
    X(92, STREAM_DATA, "handler to node, node to node, node to caller")                            \
    X(93, STREAM_ACK, "caller to node, node to node, node to handler")                             \
    X(94, SERVED, "node to node, forward")

enum kind {
#define KIND_ENUM(number, name, where) KIND_##name = (number),
    KIND_LIST(KIND_ENUM)
#undef KIND_ENUM
};

/* The message that the wire calls GRANT carries flow-control credit. Code uses this name, because
 * a grant is otherwise a permission record. */
#define KIND_CREDIT KIND_GRANT

/* The kinds of the gossip channel, for switches of the other channels. */
#define KIND_CASES_OF_GOSSIP                                                                       \
    case KIND_JOIN:                                                                                \
    case KIND_CHALLENGE:                                                                           \
    case KIND_LINK_SURVEY:                                                                         \
    case KIND_SWIM_PING:                                                                           \
    case KIND_SWIM_ACK:                                                                            \
    case KIND_SWIM_PING_REQUEST:                                                                   \
    case KIND_SWIM_NACK:                                                                           \
    case KIND_SWIM_NEWS:                                                                           \
    case KIND_SWIM_SYNC

/* The kinds that only the forward channel carries. */
#define KIND_CASES_OF_FORWARD                                                                      \
    case KIND_LOG_ENTRIES:                                                                         \
    case KIND_LOG_PULL:                                                                            \
    case KIND_LOG_SNAPSHOT:                                                                        \
    case KIND_LOG_HEADS:                                                                           \
    case KIND_EMIT_FORWARD:                                                                        \
    case KIND_EMIT_ACK:                                                                            \
    case KIND_BARRIER:                                                                             \
    case KIND_BARRIER_DONE:                                                                        \
    case KIND_REPLICATE:                                                                           \
    case KIND_REPLICATED:                                                                          \
    case KIND_LOG_COLLECT:                                                                         \
    case KIND_LOG_COLLECTED:                                                                       \
    case KIND_LOG_GATHER:                                                                          \
    case KIND_OFFER:                                                                               \
    case KIND_OFFER_DECLINED:                                                                      \
    case KIND_OFFER_WANTED:                                                                        \
    case KIND_SERVED:                                                                              \
    case KIND_LINK_TEST:                                                                           \
    case KIND_LOG_VIEW:                                                                            \
    case KIND_TAKE:                                                                                \
    case KIND_RECORD:                                                                              \
    case KIND_COPY:                                                                                \
    case KIND_SHARED_HEADS:                                                                        \
    case KIND_SHARED_PULL:                                                                         \
    case KIND_SHARED_DOCUMENT:                                                                     \
    case KIND_GRANTS_CHECK:                                                                        \
    case KIND_GRANTS_CHECKED:                                                                      \
    case KIND_GRANTS_SUSPEND

/* The kinds that only the client channel carries. */
#define KIND_CASES_OF_CLIENT                                                                       \
    case KIND_HELLO:                                                                               \
    case KIND_WELCOME:                                                                             \
    case KIND_REFUSED:                                                                             \
    case KIND_PING:                                                                                \
    case KIND_PONG:                                                                                \
    case KIND_GRANT:                                                                               \
    case KIND_GOODBYE:                                                                             \
    case KIND_MOVE:                                                                                \
    case KIND_RENEW:                                                                               \
    case KIND_PERMISSIONS_CHANGED:                                                                 \
    case KIND_DONE:                                                                                \
    case KIND_REGISTER:                                                                            \
    case KIND_UNREGISTER:                                                                          \
    case KIND_UNLISTEN:                                                                            \
    case KIND_REAUTHENTICATE:                                                                      \
    case KIND_SUBSCRIBE:                                                                           \
    case KIND_UNSUBSCRIBE:                                                                         \
    case KIND_UPDATE:                                                                              \
    case KIND_UNSUBSCRIBED:                                                                        \
    case KIND_FETCH:                                                                               \
    case KIND_TOPICS:                                                                              \
    case KIND_SNAPSHOTS_SENT:                                                                      \
    case KIND_MISSED:                                                                              \
    case KIND_KEEP:                                                                                \
    case KIND_EMIT:                                                                                \
    case KIND_EMITTED:                                                                             \
    case KIND_DELIVER:                                                                             \
    case KIND_ACK:                                                                                 \
    case KIND_SUBSCRIPTIONS:                                                                       \
    case KIND_DELTAS_OFF

/* Returns the upper-case name of a kind, or "UNKNOWN_KIND". */
const char *kind_name(unsigned number);

/* Returns whether a client message belongs to the session rather than to one connection. Such
 * messages are counted, consume credit, and are resent after a resume. HELLO to GOODBYE concern
 * only the connection. Unknown kinds are numbered. */
bool kind_is_numbered(unsigned number);

/* Returns whether the fields may hold credentials. Copies of such messages are wiped before they
 * are freed. */
bool kind_is_secret(unsigned number);

#endif
