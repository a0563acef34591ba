/* devices.h - clients with named sessions, in the cluster of cluster.h. */
#ifndef WEFT_TESTS_UNIT_MESH_DURABLE_DEVICES_H
#define WEFT_TESTS_UNIT_MESH_DURABLE_DEVICES_H

#include "mesh/base/timer_wheel.h"
#include "tests/unit/mesh/emit/emitters.h"

enum { DEVICES_GRACE_MS = 3000, DEVICES_HOUR_S = 3600 };

/* The terms of a login. */
struct device {
    const char *name;      /* NULL: "pump" */
    const char *principal; /* it logs in with a token; NULL: anonymously */
    uint32_t expiry_s, will_delay_s;
    uint16_t window;
    uint16_t keepalive_s, ping_interval_s; /* as an MQTT client and a library announce it */
    bool is_fresh, resends_calls;
    bool has_will; /* the retained level 1 message status=offline */
};

#define DURABLE(...) ((struct device){.expiry_s = DEVICES_HOUR_S, __VA_ARGS__})

/* Prepares the configurations, which a test may then change, and starts that many nodes. */
void devices_begin(void);
void devices_start(uint32_t nodes);

/* Starts a node again as a new instance, and waits until it is ready. */
void devices_restart(uint32_t node, uint32_t seed);

/* Returns whether a session on that node has a mark of that origin. */
bool devices_have_mark(uint32_t node, uint64_t origin);

/* Sends HELLO, and lets no time pass. */
uint32_t devices_hello(uint32_t node, struct device device);

/* Waits for the answer. Returns "new", "resumed", or the name of the error in REFUSED. */
const char *devices_answer(uint32_t client);

/* Do both, and require that answer. What follows WELCOME stays in the client's letters. */
uint32_t devices_open(uint32_t node, struct device device);
uint32_t devices_resume(uint32_t node, struct device device);

/* Opens a durable session that subscribes to `jobs/+` at that level. */
uint32_t devices_subscriber(uint32_t node, uint8_t level);

/* Opens an ordinary session that subscribes to `status`. */
uint32_t devices_witness(uint32_t node);

void devices_goodbye(uint32_t client, struct client_goodbye goodbye);

/* Returns the reason of the GOODBYE that the client has received; 0: none. */
enum close_reason devices_closed(uint32_t client);

/* Emits jobs/a at that level, and requires EMITTED. */
void devices_emit(uint32_t client, uint8_t level, const char *value);

/* Waits up to 15 s for a message. */
void devices_await(uint32_t client, enum kind kind);

/* Returns the values that a client has received, without their positions, and forgets them. */
const char *devices_values(uint32_t client);

#define EXPECT_VALUES(client, text)                                                                \
    do {                                                                                           \
        const char *values = devices_values(client);                                               \
        cr_assert_str_eq(values, text, "%s", values);                                              \
    } while (0)

/* Returns a counter's sum over the running nodes. */
uint64_t devices_total(enum counter counter);

/* Returns how many replicas of named sessions and hint queues a node holds. */
uint32_t devices_replicas_at(uint32_t node);

/* Waits until that many sessions have been adopted in total. */
void devices_await_adoption(uint64_t count);

/* Waits until every session has a replica. */
void devices_await_replicas(void);

#endif
