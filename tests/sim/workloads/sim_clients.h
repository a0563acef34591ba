/* sim_clients.h - simulates clients: each has at most one session, remembers what it was told, and
 * sends what the workload asks for. Checkers watch, and see every message that clients receive.
 *
 *     AWAY -> [sim_clients_call] -> CALLING -> WELCOME -> OPEN -> [sim_clients_leave] -> LEAVING
 * -> AWAY
 *      ^--------- refused, GOODBYE, the line is lost, [sim_clients_vanish] -----------'
 *
 * A session that waits for its client outlives its line:
 *
 *     OPEN -> lost, [sim_clients_break] -> APART -> [sim_clients_resume] -> RESUMING -> WELCOME ->
 * OPEN
 *                                      ^  '--- [sim_clients_vanish] --> AWAY  |
 *                                      '------ refused, lost ------------'  NO_SUCH_SESSION: AWAY
 *
 * The first clients are observers: one for each node, connected whenever the node serves clients.
 * The last are readers: they subscribe to topics, and may be slow.
 * Memory: sim_clients_destroy frees all. */
#ifndef WEFT_TESTS_SIM_WORKLOADS_SIM_CLIENTS_H
#define WEFT_TESTS_SIM_WORKLOADS_SIM_CLIENTS_H

#include "proto/client.h"
#include "proto/kind.h"
#include "tests/sim/simulator/world.h"
#include "tests/sim/workloads/unacked.h"

enum { SIM_CLIENTS_PATHS = 12, SIM_CLIENTS_GAPS = 3, SIM_CLIENTS_WATCHERS_MAX = 32 };

/* How long the sessions of movers wait for them. */
enum { SIM_CLIENTS_MOVER_MS = 10000 };

/* Paths that are served and asked; some lie above others. */
extern const char *const sim_clients_paths[SIM_CLIENTS_PATHS];

/* Paths of handlers for missing topics. */
extern const char *const sim_clients_gaps[SIM_CLIENTS_GAPS];

/* The upper half of a correlation says which part of the simulator gets the answer. sim_clients
 * handles DONE and ERROR for the matters up to MATTER_QUESTION, concerns (concern.h) all others. */
enum sim_clients_matter {
    MATTER_GREETING,
    MATTER_REGISTRATION,
    MATTER_REQUEST,
    MATTER_COMMAND,
    MATTER_QUESTION, /* of check_directory */
    MATTER_ROLE,
    MATTER_LISTEN,
    MATTER_DIRECT,
    MATTER_DIRECT_LISTEN,
    MATTER_LOGIN,
    MATTER_GATE,
    MATTER_MISSING,
    MATTER_TOPIC,
    MATTER_TOPIC_FETCH,
    MATTER_TOPIC_READING,
    MATTER_TOPIC_SWITCH,
    MATTER_MOVE,
    MATTER_DRAIN,
    MATTER_SHARED,
    MATTER_TIE,
    MATTER_JOIN,
    MATTER_MESSAGES,
    MATTER_ROOMS,
    MATTER_RENEWAL,
    MATTER_TEXTS,
    MATTER_LIMITS,
    MATTER_RETRIES,
    MATTER_GRANTS,
    MATTER_TTLS,
    MATTER_AMENDMENTS,
    MATTER_DEVICES,
    MATTER_JOB,
    MATTER_STREAM,
};

static inline uint64_t sim_clients_correlation(enum sim_clients_matter matter, uint32_t number)
{
    return (uint64_t)matter << 32 | number;
}

static inline enum sim_clients_matter sim_clients_matter(uint64_t correlation)
{
    return (enum sim_clients_matter)(correlation >> 32);
}

enum client_state {
    CLIENT_AWAY,
    CLIENT_CALLING,
    CLIENT_OPEN,
    CLIENT_LEAVING,
    CLIENT_APART,    /* has a session and no line */
    CLIENT_RESUMING, /* has dialled to have it back */
};

struct sim_client {
    enum client_state state;
    uint32_t node, life;            /* the node of its session or line */
    uint32_t dialled, dialled_life; /* RESUMING: the node; it may be over when its words arrive */
    uint32_t visit;                 /* counts its sessions; client and visit together name one */
    uint32_t line;                  /* counts its lines, also of one session */
    uint64_t since_ns;              /* of the state */
    uint64_t apart_ns;              /* when it lost the line that its session had last */
    bool was_told_last;             /* GOODBYE or REFUSED on this line */
    uint64_t said_ns;               /* when it last said anything */
    struct session_id session;
    bool can_move;         /* comes back at any node */
    bool returns_at_once;  /* as its first HELLO has promised */
    uint32_t epoch;        /* of its session, as WELCOME said */
    uint32_t reconnect_ms; /* asked for, then granted; 0: the session ends with its line */
    uint8_t token[TOKEN_BYTES];
    struct unacked unacked; /* kept only if the session outlives its line */
    uint32_t held;          /* a bit for each path it serves, as it was told */
    uint32_t asked_path;    /* of the registration under way */
    enum kind asked;        /* REGISTER or UNREGISTER under way; 0: none */
    uint64_t asked_number;
    uint32_t unanswered;              /* of a burst */
    uint32_t team;                    /* a property it offers; 0: not this one */
    bool is_named;                    /* it claims a name, so its roles come from the handler */
    bool asks_to_decide, decides;     /* it asked to be an authentication handler; it is one */
    uint32_t asks_to_create, creates; /* the same, a bit for each of sim_clients_gaps */
    uint32_t registrations;           /* asked for until now */
    uint64_t received, granted;       /* messages that take credit */
    uint64_t received_bytes;          /* since then */
    uint32_t credit;   /* messages that a GRANT of it is for; below clients.grant_every it says none
                          by itself */
    bool may_conflate; /* its node may merge what waits for it */
    bool takes_packs;  /* reads and says them */
    bool is_frozen;    /* it sends no PONG and no GRANT; its workload must be silent too */
};

struct registration;
struct speech;

struct sim_clients_watcher {
    void *state;
    void (*on_hello)(void *state, struct world *world, uint32_t client,
                     struct client_hello *hello); /* before HELLO is sent; may fill in a name */
    void (*on_called)(void *state, struct world *world,
                      uint32_t client); /* it connects and sends HELLO */
    /* A message reached a client, whose state is still the old one. on_received gets a pack as
     * it came, on_heard each of its messages. */
    void (*on_received)(void *state, struct world *world, uint32_t client,
                        const struct message *message);
    void (*on_heard)(void *state, struct world *world, uint32_t client,
                     const struct message *message);
    /* Its session is open, new or once more. What it says now is in the first frame. */
    void (*on_open)(void *state, struct world *world, uint32_t client);
    /* Its session or its attempt is over. The members state, session and held still have their
     * old values. */
    void (*on_over)(void *state, struct world *world, uint32_t client);
    /* It has sent a message in its session, or is about to receive one. Its line may break now,
     * and the message is lost. */
    void (*on_said)(void *state, struct world *world, uint32_t client);
    void (*on_coming)(void *state, struct world *world, uint32_t client);
    /* The node's core has the message of sim_clients_ask. It arrived stood_ns earlier, while the
     * process was stopped. */
    void (*on_delivered)(void *state, struct world *world, uint32_t client, uint64_t correlation,
                         uint64_t stood_ns);
    /* A node knows that this connection is over. */
    void (*on_gone)(void *state, struct world *world, uint32_t connection);
    void (*on_due)(void *state, struct world *world, uint32_t client); /* its alarm */
};

struct sim_clients {
    uint32_t count, observers;
    uint32_t readers; /* the first of them; count: there are none */
    uint32_t grant_every;
    bool is_quiet;       /* clients start nothing new */
    bool are_movers;     /* the visitors come back at any node: workload_takeovers.c */
    uint64_t said_again; /* messages, over another line */
    uint64_t requests_heard, responses_heard; /* packs of them */
    struct sim_client *all;
    struct speech *speech;
    struct sim_clients_watcher watchers[SIM_CLIENTS_WATCHERS_MAX];
    uint32_t watchers_count;
};

/* Creates an observer for each node, then `visitors`, then `readers`. */
struct sim_clients *sim_clients_new(struct world *world, uint32_t visitors, uint32_t readers);
void sim_clients_destroy(struct sim_clients **clients);
void sim_clients_watch(struct sim_clients *clients, struct sim_clients_watcher watcher);

/* Connects to a node and sends HELLO, as a member of a team (0: none; 1 red, 2 blue, 3 green).
 * The session should outlive a lost line for reconnect_ms. */
void sim_clients_call(struct sim_clients *clients, struct world *world, uint32_t client,
                      uint32_t node, uint32_t team, uint32_t reconnect_ms);

/* Breaks the client's line (clients_break). Its state is then APART, or its session is over. */
void sim_clients_break(struct sim_clients *clients, struct world *world, uint32_t client,
                       enum line_break how);

/* Connects a client in state APART to a node, to resume its session. */
void sim_clients_resume(struct sim_clients *clients, struct world *world, uint32_t client,
                        uint32_t node);

void sim_clients_leave(struct sim_clients *clients, struct world *world,
                       uint32_t client); /* GOODBYE */

/* Returns whether this is a WELCOME to a resumed session that lost messages. Answers may be
 * among them. */
bool sim_clients_is_lossy(const struct message *message);

void sim_clients_vanish(struct sim_clients *clients, struct world *world,
                        uint32_t client); /* for good */

/* Sends one message. Does nothing while the client is away. */
void sim_clients_say(struct sim_clients *clients, struct world *world, uint32_t client,
                     enum kind kind, uint64_t correlation, const struct schema *schema,
                     const void *fields, struct span body);

/* The same. on_delivered tells when the node's core has the message. */
void sim_clients_ask(struct sim_clients *clients, struct world *world, uint32_t client,
                     enum kind kind, uint64_t correlation, const struct schema *schema,
                     const void *fields, struct span body);

/* Registers or unregisters a path. The next call must wait for the answer. */
void sim_clients_register(struct sim_clients *clients, struct world *world, uint32_t client,
                          enum kind kind, uint32_t path);

/* The same with options. `registration` names that path. */
void sim_clients_register_as(struct sim_clients *clients, struct world *world, uint32_t client,
                             enum kind kind, uint32_t path,
                             const struct registration *registration);

/* Sets for how many messages at a time the client gives credit; 0: none. */
void sim_clients_take(struct sim_clients *clients, struct world *world, uint32_t client,
                      uint32_t messages);

/* Registers and unregisters many long paths in a few frames. */
void sim_clients_burst(struct sim_clients *clients, struct world *world, uint32_t client,
                       uint32_t registrations);

/* Returns whether the client has an open session at a node that is not set apart. */
bool sim_clients_is_present(const struct sim_clients *clients, const struct world *world,
                            uint32_t client);

/* Returns the client that has this session now, or UINT32_MAX. */
uint32_t sim_clients_of_session(const struct sim_clients *clients, struct session_id session);

#endif
