/* gateway.h - the web and MQTT ports as the core's loop sees them: opens them, starts the I/O
 * threads, exchanges their clients' frames with the core, and reports the node's state to them.
 * Memory: fixed-size. A report belongs to its thread once it is posted. */
#ifndef WEFT_DAEMON_GATEWAY_GATEWAY_H
#define WEFT_DAEMON_GATEWAY_GATEWAY_H

#include "daemon/auth/address_limits.h"
#include "daemon/auth/trusted_proxies.h"
#include "daemon/base/core_input.h"
#include "daemon/base/logger.h"
#include "daemon/base/poller.h"
#include "daemon/gateway/gateway_clients.h"
#include "daemon/gateway/io_thread.h"
#include "daemon/stream/certificate.h"

struct gateway_certificate {
    struct certificate current; /* for new connections */
    /* Already sent to the threads and logged; only compared. */
    const struct ssl_ctx_st *published_pair;
    uint64_t poll_ns, late_next_log_ns; /* when to read its files, and to warn of its end */
    int crl_urgency;             /* as last logged: 1 a list expires soon, 2 it has expired */
    struct config_error refused; /* why the files are not used; empty: they are */
};

struct gateway {
    unsigned threads;              /* 0: all ports are off */
    bool has_input;                /* `clients` must be drained before the loop sleeps */
    uint64_t wake_ns;              /* when the inline loop needs an iteration; UINT64_MAX: never */
    struct io_thread *inline_loop; /* NULL: WebSockets stay on their I/O threads */
    struct io_thread *io_threads[IO_POOL_THREADS_MAX];
    struct io_pool_member members[IO_POOL_MEMBERS_MAX];
    struct thread_message stops[IO_POOL_THREADS_MAX];
    struct gateway_port ports[GATEWAY_PORTS];
    struct gateway_clients clients;
    struct access_tokens tokens; /* of web.token_file */
    struct io_counters counters;
    struct http_shared shared;
    struct mqtt_shared mqtt;
    uint64_t refused_next_log_ns;
    bool has_logged_open;
    struct gateway_certificate certificates[CERTIFICATE_USES];
    enum mesh_stage reported_stage; /* as last reported to the threads */
    bool was_stopping, lacked_members;
    uint32_t certificates_refused; /* since the last report */
};

/* Reads tokens and certificates, and looks up the hosts. Returns false if a start would fail. */
bool gateway_check(struct config *config, struct access_tokens *tokens, struct config_error *error);

/* Prepares a gateway whose ports are off. */
void gateway_init(struct gateway *gateway);

/* Opens the ports that the configuration enables. Returns false if one cannot be opened. */
bool gateway_listen(struct gateway *gateway, const struct config *config,
                    struct config_error *error);

/* What the thread and its clients need of the loop. */
struct gateway_env {
    struct mesh *mesh;
    struct poller *poller;
    struct address_limits *address_limits;
    uint32_t first_number; /* of the client port's connections */
    int fds_max;
};

/* Starts the threads, if there is a port. Returns false if that fails. */
bool gateway_start(struct gateway *gateway, const struct config *config,
                   const struct access_tokens *tokens, const struct gateway_env *env,
                   struct config_error *error);

/* Ends the threads. Returns false if one does not end in time: it may still use all that it has. */
bool gateway_stop(struct gateway *gateway);

/* Handles a POLLER_GATEWAY event. */
void gateway_on_readable(struct gateway *gateway);

/* Handles a POLLER_STREAMS event. */
void gateway_on_streams(struct gateway *gateway, const struct epoll_event *events, unsigned count);

/* Passes the clients' input to the core. */
static inline void gateway_receive(struct gateway *gateway, struct core_input *core)
{
    if (gateway->has_input)
        gateway->has_input = gateway_clients_drain(&gateway->clients, core);
}

/* Sends the frames that the core has produced, and frees those that it has read. Call it after all
 * outputs were pulled. is_secret: the frames that were read are wiped. */
void gateway_flush(struct gateway *gateway, bool is_secret);

/* Returns when the loop must run its next iteration; UINT64_MAX: not for the gateway's sake. */
static inline uint64_t gateway_wake_ns(const struct gateway *gateway)
{
    return gateway->has_input ? 0 : gateway->wake_ns;
}

/* Sends the node's stats to the threads, and their counters to the core. Call it once a second.
 * iterations: the durations of the loop's iterations. */
void gateway_report(struct gateway *gateway, struct core_input *core,
                    const struct histogram *iterations, bool is_stopping);

/* Logs denied origins at most once a minute, and warns once if a proxy exposes an open node.
 * Reloads a renewed certificate within a minute, and warns daily if renewal is overdue. Call it
 * once a second. */
void gateway_log(struct gateway *gateway, const struct config *config, struct logger *logger,
                 uint64_t now_ns, uint64_t wall_ms);

/* Returns whether the node's stage has changed since the last report. Load balancers need to see
 * that immediately. */
static inline bool gateway_has_changed(const struct gateway *gateway, const struct mesh *mesh,
                                       bool is_stopping)
{
    return gateway->threads > 0 &&
           (mesh_stage(mesh) != gateway->reported_stage || is_stopping != gateway->was_stopping ||
            mesh_lacks_members(mesh) != gateway->lacked_members);
}

/* Makes gateway_has_changed true if the notice changes why the node is not ready. */
void gateway_on_notice(struct gateway *gateway, const struct mesh_notice *notice);

/* Applies the reloadable settings, and schedules a reload of the certificates within a second. */
void gateway_reload(struct gateway *gateway, const struct config *config);

/* Replaces the operator tokens. */
void gateway_set_tokens(struct gateway *gateway, const struct access_tokens *tokens);

#endif
