/* commands.h - the session-control and admin service. It authorizes commands and dispatches them by
 * target: one session (commands_by_id_*), every member (command_gather.h), or this node's own
 * tables (command_query.h). */
#ifndef WEFT_MESH_COMMANDS_COMMANDS_H
#define WEFT_MESH_COMMANDS_COMMANDS_H

#include "mesh/base/strbuf.h"
#include "mesh/service_base/command_result.h"
#include "mesh/service_base/service_env.h"

enum { COMMANDS_TIMEOUT_DEFAULT_MS = 10000 }; /* as for requests: enough for a mesh under load */

struct pending_command;

/* A command that needs modules above this directory, such as membership, rooms or grants. */
struct deferred_command {
    bool is_open;
    struct command command; /* valid as long as its frame */
    uint32_t requester;     /* slot */
    uint64_t correlation;
};

/* Where the result of this node's part of a change goes. */
struct command_origin {
    uint64_t instance;        /* of the coordinator, which may be this node */
    uint64_t correlation;     /* its number for the command */
    uint32_t entry;           /* for another node: in command_dedup.h */
    bool is_early;            /* for another node: see command_order_is_early */
    struct session_id closes; /* a local requester that its own command closes after the result */
};

/* The state of command_hints.h. */
struct command_hints {
    struct list kept;              /* the oldest first */
    struct list handoffs;          /* one for each node that lacks some of them */
    struct list pauses;            /* one for each node that has a revocation for this one */
    uint32_t due;                  /* of the handoffs, how many go to a member */
    size_t bytes;                  /* of `kept` */
    uint64_t issued_ms;            /* of the newest */
    uint64_t changes;              /* of the lost nodes, at the last update */
    uint32_t attempts;             /* numbers them */
    uint64_t sender, turn_ends_ns; /* the member whose hints this node runs, and until when */
};

struct commands {
    struct service_env env;
    struct requests *requests;
    struct failover *failover;
    struct durable *durable;
    struct emitter *emitter;
    struct records *pending; /* commands that wait for other nodes */
    deadline_fn *on_timeout; /* of those: commands_due */
    struct command_dedup *dedup;
    struct records *jobs;
    uint64_t issued;          /* counts the pending commands so far */
    struct list held;         /* results that wait for replicas; see command_commit.h */
    struct list_node *unsent; /* the first of them whose records are not all sent */
    struct list committed;    /* results that wait only for wills */
    struct list ordered;      /* members' commands that wait for topic logs; see command_order.h */
    struct deadline order_poll;
    struct command_hints hints;
    struct deferred_command deferred;
    struct handler_load *load; /* for the metrics; NULL until it is needed */
    /* Lists the queues of logins: auth_handlers_next_queue. */
    bool (*next_login_queue)(const void *auth, uint32_t *step, struct handler_row *row);
    const void *auth;
    /* Answers COMMAND_BACKUP, which needs modules above this directory. */
    void (*on_backup)(void *owner, const struct command *command, struct command_result *reply);
    void *backup_owner;
    /* Writes status_row.conditions, likewise. NULL: the node does not evaluate them. */
    void (*write_conditions)(void *owner, struct writer *writer, bool names_sessions);
    /* Writes status_row.uneven and its remedy, or else an empty text and NULL. */
    void (*describe_spread)(void *owner, struct strbuf *why, const char **remedy);
    void *conditions_owner; /* of both */
};

/* Authorizes and handles COMMAND from a local session. Returns ERROR_OK if the session has or will
 * get its RESULT; an error means a malformed message. */
enum error commands_from_session(struct commands *commands, struct session *session,
                                 const struct message *message);

/* Returns whether a session's next command should stay in the backlog until earlier ones have
 * finished. O(pending commands). */
bool commands_must_wait(const struct commands *commands, const struct session *session);

/* Sends the held results whose changes have been replicated. */
void commands_update(struct commands *commands);

/* Handles COMMAND from another node. An error is a protocol violation. */
enum error commands_from_node(struct commands *commands, const struct node *node,
                              const struct message *message);

/* Handles RESULT from another node, or ignores it if the command has ended. Returns as above. */
enum error commands_result_from_node(struct commands *commands, const struct node *node,
                                     const struct message *message);

/* Returns the deferred command, or NULL. receive_client.c checks after each COMMAND. */
const struct command *commands_deferred(const struct commands *commands);

/* Clears the deferred command without a result, which the caller sends itself. */
void commands_deferred_end(struct commands *commands);

/* Sends the deferred command's result, whose spans must live until the pull ends. */
void commands_deferred_reply(struct commands *commands, struct command_result *reply);

/* Fails the replies that are pending from a lost node. */
void commands_node_lost(struct commands *commands, const struct node *node, const char *errmsg);

void commands_session_ended(struct commands *commands, const struct session *session);

void commands_due(struct deadline *due);

/* The rest is internal to this directory. */

/* Builds the command to forward, with its id, remaining time and round. */
void commands_prepare(const struct commands *commands, const struct pending_command *pending,
                      const struct command *command, struct command *forwarded);

/* Sends it to a node. The body must live until the pull ends. Returns false if there is no link, or
 * its queue is full. */
bool commands_forward(struct commands *commands, const struct pending_command *pending,
                      const struct node *node, const struct command *forwarded, struct span body);

/* Send RESULT to the requesting session. */
void commands_reply(struct commands *commands, struct session *session, uint64_t correlation,
                    const struct command_result *reply);
void commands_refuse(struct commands *commands, struct session *session, uint64_t correlation,
                     enum error code, const char *text);
void commands_refuse_strbuf(struct commands *commands, struct session *session,
                            uint64_t correlation, enum error code, const struct strbuf *errmsg);

void commands_reply_to_node(struct commands *commands, const struct node *node,
                            uint64_t correlation, const struct command_result *reply);

/* Passes the result of this node's part of a change to its coordinator. */
void commands_deliver(struct commands *commands, const struct command_origin *origin,
                      struct command_result *reply);

/* Deduplicates another node's change; reply_bytes is the maximum size of its result. Returns true
 * with an entry for command_dedup_store. Returns false for a duplicate or a full table; the node's
 * reply is then taken care of. */
bool commands_begin_once(struct commands *commands, const struct node *node, uint64_t correlation,
                         struct span id, size_t reply_bytes, uint32_t *entry);

/* Commands by id run on the node that hosts the session. After MOVED, one more node is tried.
 * While the session is changing nodes, the command pauses and starts over. */

/* Starts a local session's command. Returns ERROR_INVALID_MESSAGE, without a RESULT, if the groups
 * are malformed. */
enum error commands_by_id_from_session(struct commands *commands, struct session *requester,
                                       const struct command *command, const struct message *message,
                                       uint32_t timeout_ms);

/* Executes another node's command, or replies MOVED with the known owner. An error means a
 * malformed message. */
enum error commands_by_id_from_node(struct commands *commands, const struct node *node,
                                    const struct command *command, const struct message *message);

/* Handles the reply of the node that was tried. */
void commands_by_id_reply(struct commands *commands, struct pending_command *pending,
                          const struct node *node, struct command_result *reply);

/* Fails a command that was sent, because its node is lost or has not replied in time. */
void commands_by_id_unanswered(struct commands *commands, struct pending_command *pending);

#endif
