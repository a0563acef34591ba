/* mqtt_frontend.h - the front ends for MQTT over TCP, TLS and WebSocket: they connect a session of
 * daemon/mqtt/ to a stream and to the core, and supply backpressure and the keepalive timer.
 * Memory: one block per client, besides its session. */
#ifndef WEFT_DAEMON_GATEWAY_MQTT_FRONTEND_H
#define WEFT_DAEMON_GATEWAY_MQTT_FRONTEND_H

#include "daemon/gateway/mqtt_shared.h"
#include "daemon/stream/connection.h"

enum { MQTT_FRONTEND_SLOTS = 256 };

struct mqtt_thread {
    struct mqtt_context context;
    struct io_context *io;
    struct mqtt_shared *shared;
    unsigned clients;
    bool is_ticking;        /* it has clients, or counts that are not published */
    uint64_t tick;          /* the next one to run */
    struct list congested;  /* clients that are not read while the core is congested */
    struct list throttled;  /* clients with a keepalive whose input waits for the core */
    struct list held;       /* clients whose PUBLISH waits for SUBACK */
    struct list replaced;   /* clients whose remaining input a takeover awaits */
    struct list watchers;   /* of $SYS */
    struct bytebuf message; /* for a WebSocket */
    /* A timer wheel. Input only records its time, and a client moves on when its slot is due. */
    struct list slots[MQTT_FRONTEND_SLOTS];
};

extern const struct frontend mqtt_frontend;           /* a listener's protocol */
extern const struct frontend mqtt_frontend_websocket; /* an application */

void mqtt_frontend_init(struct mqtt_thread *thread, struct io_context *io,
                        struct mqtt_shared *shared);
void mqtt_frontend_clear(struct mqtt_thread *thread);

/* Runs the timers, and resumes paused clients. Call it in each iteration, before deferred streams
 * run. */
void mqtt_frontend_run(struct mqtt_thread *thread);

/* Returns when mqtt_frontend_run has work next; UINT64_MAX: never. */
uint64_t mqtt_frontend_wake_ns(const struct mqtt_thread *thread);

#endif
