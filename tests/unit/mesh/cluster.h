/* cluster.h - runs several whole cores in one thread and in virtual time, and carries out what they
 * ask for. Nothing is lost or late: these tests are about what the core promises, and weftsim is
 * about faults. The first 1,000 steps of a core are each followed by mesh_check, then every 20th,
 * and the end.
 * Memory: cluster_end frees all. */
#ifndef WEFT_TESTS_UNIT_MESH_CLUSTER_H
#define WEFT_TESTS_UNIT_MESH_CLUSTER_H

#include "mesh/mesh.h"
#include "proto/client.h"
#include "proto/command.h"
#include "proto/kind.h"
#include "proto/request.h"

#ifndef CLUSTER_SIZE /* at most 15 */
#define CLUSTER_SIZE 3
#endif

enum {
    CLUSTER_NODES = CLUSTER_SIZE,
    CLUSTER_LINKS = 64,
    CLUSTER_CLIENTS = 512,
    CLUSTER_INBOX = 64
};

/* A message that a client received; fields and body are copies. */
struct unacked_message {
    struct message message;
    uint8_t *bytes;
};

struct cluster_client {
    uint32_t node;
    bool is_cut;
    bool is_frozen; /* it does not answer HANDLER_SILENCE_PING, and receives it like other PINGs */
    bool discards;  /* what it receives is not stored */
    struct session_id session;
    size_t packs; /* packs that it received; their messages are in `letters` like others */
    size_t unacked_count;
    struct unacked_message letters[CLUSTER_INBOX];
};

struct cluster_link {
    uint32_t opening; /* the count of `openings` when its forward channel was opened */
    bool is_open[4];  /* by channel */
    uint32_t to[4];   /* node, by channel */
};

struct cluster_node {
    struct mesh *mesh; /* NULL: not running */
    struct mesh_config config;
    struct cluster_link links[CLUSTER_LINKS];
    uint32_t seed; /* the node that the one seed leads to */
    enum mesh_notice_code notices[256];
    size_t notices_count;
    char said[800];                /* the texts of the last notice, as one|two|three */
    uint32_t logins_failed, wipes; /* outputs */
    bool is_stopped, is_full;      /* full: client frames are not taken */
    uint32_t openings;
    bool is_cut_off;  /* no frame passes between it and other nodes */
    bool is_refusing; /* see cluster_refuse */
    enum mesh_notice_code stopped_with;
    uint64_t ahead_ns;      /* its clock minus the cluster's; set it before cluster_start */
    int64_t wall_offset_ms; /* the error of its wall clock */
    bool is_standing;       /* see cluster_stop */
    uint64_t stood_since_ns;
    bool stops_before_pull;          /* it stops when it has taken the next input */
    uint8_t waits_to[CLUSTER_NODES]; /* bits of channels: see cluster_hold */
    uint8_t reconnections; /* raise it to give its forward connections later numbers; below 64 */
};

/* A password or token that a node asked to have checked. */
struct cluster_check {
    uint32_t node;
    bool is_token;
    uint64_t number;
    char principal[64], credentials[64];
};

struct cluster_event;

/* Observes a message that a node sends on a forward link, whether or not it arrives. */
typedef void cluster_tap_fn(uint32_t from, uint32_t to, const struct message *message);

extern struct cluster_node cluster_nodes[CLUSTER_NODES];
extern struct cluster_client cluster_clients[CLUSTER_CLIENTS];
extern uint64_t cluster_now_ns;
extern uint64_t cluster_wall_ms; /* what wall clocks showed when cluster_now_ns was 0 */
extern enum mesh_address_limit cluster_excess;    /* the value in inputs for frames of clients */
extern const char *cluster_owners[CLUSTER_NODES]; /* the name of a node's key; NULL: no keys */
extern const char *cluster_client_owner;          /* the same for frames of clients from now on */
extern enum mesh_transport cluster_transport;     /* of frames of clients from now on */
extern const char *cluster_cookie;                /* their mesh_input.credentials; NULL: none */
extern const char *cluster_address;               /* their mesh_input.address */
extern bool cluster_repeats;                      /* forward frames come twice */
extern bool cluster_takes_packs;                  /* sessions that open from now on read packs */
extern bool cluster_takes_paths;                  /* and those with paths or numbers */
extern bool cluster_takes_pieces;                 /* the same of pieces */
extern uint64_t cluster_hash;                     /* of every output and every byte that left */
extern cluster_tap_fn *cluster_tap;               /* NULL: none */
extern struct cluster_check cluster_checks[64];
extern size_t cluster_checks_count;

/* Clears everything. Then configs may be changed before cluster_start. Node 0 is the seed of
 * all. */
void cluster_begin(void);

/* Starts a node. If it has no seeds, cluster_start also waits until it has stopped listening. */
void cluster_launch(uint32_t node);
void cluster_start(uint32_t node);
void cluster_end(void);

/* Carries out all outputs until there are none at this moment. */
void cluster_settle(void);

/* Lets so much time pass. */
void cluster_wait_ms(uint64_t ms);

/* Two nodes that know each other and are ready. */
void cluster_pair(void);

/* Stops a node without a goodbye; its links break. */
void cluster_crash(uint32_t node);

/* Lets the port of a crashed node refuse connections until it restarts, as it does when only the
 * process has failed. Otherwise the other nodes cannot tell the crash from a partition. For a node
 * that is cut off, this is a firewall that rejects. */
void cluster_refuse(uint32_t node);

/* Break the forward link from one node to another, and bring it up again. */
void cluster_break_forward(uint32_t from, uint32_t to);
void cluster_mend_forward(uint32_t from, uint32_t to);

/* Returns the number under which `to` receives the forward frames of `from`. */
uint32_t cluster_forward_connection(uint32_t from, uint32_t to);

/* Lets the forward link take nothing until it has broken and is up again: what is sent waits. */
void cluster_clog_forward(uint32_t from, uint32_t to);

/* Break all links between the node and the others, and bring them up again. */
void cluster_cut_off(uint32_t node);
void cluster_heal(uint32_t node);

/* From now on, frames from one node to another on that channel wait in TCP; those of a node's
 * clients, if both are that node. cluster_release delivers them. Clear `waits_to` first, or they
 * wait again. New frames then overtake them, as on a new connection. */
void cluster_hold(uint32_t from, uint32_t to, enum channel channel);
void cluster_release(void);

/* Turns links.step_out off, for a story that holds most links of a node for many seconds. */
void cluster_keep_all_in(void);

/* Ends every cluster_hold, and delivers the frames that have waited. */
void cluster_release_all(void);

/* Ends every cluster_hold, and drops the frames that have waited, as a crash of their sender or
 * receiver does. */
void cluster_drop_held(void);

/* Stop a node's process, and let it go on and read what came meanwhile. Its clock ran, or stood
 * still too, as that of a virtual machine may. */
void cluster_stop(uint32_t node);
void cluster_go_on(uint32_t node, bool did_clock_run);

/* Connects a client, which has sent nothing yet. */
uint32_t cluster_connect(uint32_t node);
void cluster_disconnect(uint32_t client);

/* Sends one message in a frame of its own, and settles. */
void cluster_say(uint32_t client, enum kind kind, uint64_t correlation, const struct schema *schema,
                 const void *fields, struct span body);
void cluster_say_bytes(uint32_t client, const void *bytes, size_t count);
void cluster_tell(uint32_t client,
                  enum mesh_input_type fact); /* CONNECTION_FULL, _WRITABLE, _LOST */

/* Connects a client, sends HELLO with that property (NULL: none), and requires WELCOME. */
uint32_t cluster_open(uint32_t node, const char *key, const char *value);

/* Returns the first received message of that kind and correlation (0: any); NULL: none. Valid until
 * cluster_forget. */
const struct message *cluster_find(uint32_t client, enum kind kind, uint64_t correlation);
size_t cluster_letters(uint32_t client, enum kind kind);
void cluster_forget(uint32_t client);

/* Send the usual messages, and return what came of them. */
void cluster_register(uint32_t client, const char *path);
void cluster_request(uint32_t client, uint64_t correlation, const char *path, const char *value);
void cluster_respond(uint32_t client, uint64_t correlation, const char *value);
enum error cluster_outcome(uint32_t client, uint64_t correlation); /* of the RESPONSE */
struct result cluster_command(uint32_t client, const struct command *command, uint64_t correlation);

uint64_t cluster_count(uint32_t node, enum counter counter);
bool cluster_heard(uint32_t node, enum mesh_notice_code code);

/* Requires that the last notice was this one, and returns its texts as one|two|three. */
const char *cluster_said(uint32_t node, enum mesh_notice_code code);

/* Answers a password check, and removes it from the list. */
void cluster_check(size_t index, enum mesh_password password, const char *roles);

/* Does the same for a token. bytes: groups of struct property, or why it is wrong. */
void cluster_check_token(size_t index, enum mesh_password token, struct span bytes,
                         int64_t left_ms);

/* Answers that a password is right, and gives the fingerprint of the user's line. */
void cluster_check_credential(size_t index, uint64_t credential);

/* Reads the nodes' parts of a RESULT that the client received. Returns how many, `most` at most. */
size_t cluster_answers(uint32_t client, uint64_t correlation, struct node_answer *answers,
                       size_t most);

/* Returns the statistics of the registration with that path, as a client gets them under that
 * correlation. There must be one. */
struct handler_row cluster_handler_stats(uint32_t client, uint64_t correlation, const char *path);

#endif
