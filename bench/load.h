/* load.h - the publishers and subscribers of one process of `weftbench emit`, `mqtt` or `nats`,
 * independent of the protocol: decides what is sent when, and verifies what arrives. A driver
 * provides the connections.
 *
 * Open loop: message k is due at start + k / rate, from publisher k mod publishers. Closed loop:
 * each publisher keeps `pipeline` messages outstanding until their subscribers have them, so the
 * load never outruns the subscribers, even without acknowledgements.
 * Memory: load_clear frees it. */
#ifndef WEFT_BENCH_LOAD_H
#define WEFT_BENCH_LOAD_H

#include "bench/ledger.h"
#include "bench/sockets.h"

enum { LOAD_TOPIC_BYTES = 48 };

/* One connection. */
struct endpoint {
    struct load *load;
    void *connection;         /* of driver_emit */
    struct connection socket; /* of the other drivers */
    uint32_t number;          /* among this process's publishers, or subscribers */
    uint32_t server;
    bool is_publisher, is_ready, is_closed;
    uint32_t window;              /* unacknowledged messages allowed; the driver may lower it */
    uint32_t unacknowledged;      /* messages */
    uint64_t due, sent, failed;   /* messages; sequence numbers count from 1 */
    uint64_t receipts;            /* of its messages, without duplicates */
    char topic[LOAD_TOPIC_BYTES]; /* levels joined by '/'; a subscriber's last may be '+' */
    char name[24];                /* unique in the run, and valid as any MQTT client identifier */
};

struct load_driver {
    /* Starts to connect and, for a subscriber, to subscribe. Leads to load_on_ready or
     * load_on_closed. */
    void (*open)(struct endpoint *endpoint);
    /* Queues message number endpoint->sent. Above level 0, WEFT_OK leads to load_on_outcome. */
    enum weft_error (*publish)(struct endpoint *endpoint, const void *payload, size_t bytes);
    /* Disconnects, and removes a persistent session from the broker. */
    void (*close)(struct endpoint *endpoint);
};

/* What a process reports in addition to its tally. */
struct load_counts {
    uint64_t received, received_ns; /* measured receipts, and the time of the last one */
    uint64_t redelivered;           /* duplicates that level 1 permits after a reconnect */
    uint32_t disconnected;
};

struct load {
    const struct bench_settings *settings;
    const struct load_driver *driver;
    void *transport; /* the driver's: a struct sockets or a struct weft_context */
    struct tally *tally;
    struct load_counts *counts;
    char (*nodes)[BENCH_NAME_BYTES]; /* by server; a driver may store better names */
    uint32_t process;
    /* Set by load_init: */
    uint32_t publishers, subscribers;
    struct endpoint *endpoints; /* the publishers, then the subscribers */
    uint32_t opened, ready;
    struct ledger ledger;
    uint8_t *payload;
    double interval_ns; /* of an open loop */
    uint64_t start_ns, measure_ns, end_ns;
    uint64_t scheduled, sent, accepted, unacknowledged, receipts;
};

/* Returns a process's share of `total` publishers or subscribers. */
uint32_t load_share(const struct bench_settings *settings, uint32_t process, uint32_t total);

/* Lays out the endpoints. The caller has set the members up to `process`. Returns false without
 * memory; load_clear must be called in any case. */
bool load_init(struct load *load);
void load_clear(struct load *load);

/* Opens further connections, a few at a time. Returns whether all are ready. */
bool load_open(struct load *load);

void load_start(struct load *load, uint64_t start_ns);

/* Sends what is due. Returns the time for the next call, or 0 once nothing more becomes due. */
uint64_t load_send(struct load *load);

/* Returns whether every due message is sent, acknowledged and received. */
bool load_is_settled(const struct load *load);

/* Counts what is still outstanding as failed checks. */
void load_finish(struct load *load);

/* ---- called by drivers ---- */

void load_on_ready(struct endpoint *endpoint);
void load_on_outcome(struct endpoint *publisher, uint64_t sequence, enum weft_error outcome);
void load_on_message(struct endpoint *subscriber, const void *payload, size_t bytes);

/* Counts a connection that has ended or was refused, and prints the first reason. */
void load_on_closed(struct endpoint *endpoint, const char *why);

/* Sends what a publisher has held back. */
void load_resume(struct endpoint *publisher);

#endif
