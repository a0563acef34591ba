#include "daemon/gateway/gateway.h"

#include "daemon/base/clock.h"
#include "daemon/base/cores.h"

#include <openssl/ssl.h>
#include <sodium.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

static_assert(IO_POOL_THREADS_MAX >= (int)SETTING_WEB_THREADS_MAX,
              "the pool holds all web.threads");

enum {
    GATEWAY_THREADS_USUAL_MAX = 8, /* the loop cannot feed more */
    GATEWAY_INLINE_CORES_MAX = 2,  /* with more, I/O threads work in parallel with the core */
    GATEWAY_STOP_S = 3,
};

#define GATEWAY_CERTIFICATE_POLL_NS                                                                \
    (60 * CLOCK_S_NS) /* how long a renewed certificate waits, and a revoked one */
#define GATEWAY_LATE_NS (UINT64_C(24) * 3600 * CLOCK_S_NS)

/* -- the ports -- */

/* Such an entry is harmless, so it is no error. */
static void gateway_warn_origins(struct config *config)
{
    const char *bad = access_find_invalid_origin(config->web_origins);
    if (bad != NULL)
        config_warn(config,
                    "web.origins has '%.*s', which matches no origin; expected scheme, host and "
                    "port, as in https://app.example.org or http://localhost:3000",
                    (int)strcspn(bad, ","), bad);
}

static void gateway_warn_wildcards(struct config *config)
{
    const char *bad = access_find_wildcard(config->web_names, false);
    const char *any = access_find_wildcard(config->web_origins, true);
    if (bad != NULL)
        config_warn(config,
                    "web.names has '%.*s', which matches no name; a wildcard is the whole first "
                    "label, and two more follow, as in *.example.org",
                    (int)strcspn(bad, ","), bad);
    if (any != NULL && config->web_cookie[0] != '\0')
        config_warn(config,
                    "web.origins has %.*s, and web.cookie is set: every matching site can act as "
                    "the user whose browser opens it",
                    (int)strcspn(any, ","), any);
}

/* Returns whether a proxy on this machine is trusted. */
static bool gateway_has_local_proxy(const struct trusted_proxies *proxies)
{
    static const char *const hosts[] = {"127.0.0.1", "::1"};
    for (size_t i = 0; i < sizeof(hosts) / sizeof(hosts[0]); i++) {
        struct address address;
        union socket_address local;
        if (address_parse(hosts[i], 0, &address) && address_to_socket(&address, &local) > 0 &&
            trusted_proxies_contain(proxies, &local))
            return true;
    }
    return false;
}

/* A node on loopback is reachable from elsewhere only through a proxy, and without auth and
 * permissions all its clients may do everything. This is allowed, because a shared document may
 * define them. */
static void gateway_warn_open(struct config *config, const struct trusted_proxies *proxies)
{
    if (config_accepts_web_sessions(config) && config_is_open(config) &&
        !config_names_shared_file(config) && gateway_has_local_proxy(proxies))
        config_warn(
            config,
            "web.proxies includes this machine, so remote clients can connect with all "
            "permissions; restrict them, as in \"permissions\": {\"*\": [\"send_to_handler\"]}");
}

static bool gateway_check_proxies(struct config *config, struct config_error *error)
{
    struct trusted_proxies proxies;
    (void)trusted_proxies_parse(&proxies, config->web_proxies); /* they were checked */
    if (config->web_cookie[0] != '\0' && !access_cookie_is_name(config->web_cookie))
        return config_fail_key(config, CONFIG_WEB_COOKIE, error,
                               "web.cookie is '%.128s'; it must be a cookie name, as in session",
                               config->web_cookie);
    if (config->web_proxy_protocol && proxies.count == 0)
        return config_fail_key(config, CONFIG_WEB_PROXY_PROTOCOL, error,
                               "web.proxy_protocol needs web.proxies: the addresses of the load "
                               "balancers that send the header");
    gateway_warn_open(config, &proxies);
    return true;
}

static void warn_if_expired(struct config *config, const struct certificate *certificate)
{
    if (certificate->pair != NULL && certificate->ends_s < clock_wall_ms() / 1000)
        config_warn(config, "%s.certificate has expired, so clients will reject it",
                    certificate->use == CERTIFICATE_MQTT ? "mqtt" : "web");
}

/* Warns of names that browsers would miss in it. */
static bool gateway_check_certificate(struct config *config, struct config_error *error)
{
    bool has_wss = certificate_is_configured(config, CERTIFICATE_WSS); /* also check its ciphers */
    struct certificate certificate = {.use = has_wss ? CERTIFICATE_WSS : CERTIFICATE_WEB};
    if (config->web_certificate[0] == '\0')
        return true;
    if (!certificate_read(&certificate, config, error))
        return false;
    const char *other = certificate_lacks(&certificate, config->web_names);
    if (other != NULL)
        config_warn(config, "web.names has %.*s, but the certificate is for %.200s only",
                    (int)strcspn(other, ","), other, certificate.names);
    warn_if_expired(config, &certificate);
    certificate_clear(&certificate);
    return true;
}

bool gateway_check(struct config *config, struct access_tokens *tokens, struct config_error *error)
{
    struct certificate mqtt = {.use = CERTIFICATE_MQTT};
    if (!gateway_ports_check(config, error) ||
        (certificate_is_configured(config, CERTIFICATE_MQTT) &&
         !certificate_read(&mqtt, config, error)))
        return false;
    if (mqtt.client_ca.warning[0] != '\0')
        config_warn(config, "%s", mqtt.client_ca.warning);
    warn_if_expired(config, &mqtt);
    certificate_clear(&mqtt);
    if (!config->web_on)
        return true;
    gateway_warn_origins(config);
    gateway_warn_wildcards(config);
    return gateway_check_proxies(config, error) && gateway_check_certificate(config, error) &&
           access_tokens_read(tokens, config->web_token_file, error);
}

void gateway_init(struct gateway *gateway)
{
    *gateway = (struct gateway){.wake_ns = UINT64_MAX, .clients = {.inbox = {.fd = -1}}};
    for (unsigned i = 0; i < IO_POOL_MEMBERS_MAX; i++)
        gateway->members[i].box.fd = -1;
    for (unsigned i = 0; i < GATEWAY_PORTS; i++)
        gateway->ports[i].fd = -1;
    for (unsigned i = 0; i < CERTIFICATE_USES; i++)
        gateway->certificates[i].current.use = (enum certificate_use)i;
    mqtt_shared_init(&gateway->mqtt);
    access_denied_init(&gateway->shared.refused);
}

bool gateway_listen(struct gateway *gateway, const struct config *config,
                    struct config_error *error)
{
    return gateway_ports_listen(gateway->ports, config, error);
}

/* -- messages to the threads -- */

static void gateway_post(struct gateway *gateway, unsigned thread, struct thread_message *message)
{
    struct mailbox_chain chain = {NULL, NULL};
    mailbox_add(&chain, &message->mail);
    mailbox_post(&gateway->members[thread].box, &chain);
}

static void copy_series(struct request_stats *stats, struct request_series *to)
{
    if (stats->count > 0)
        memcpy(to, stats->series, stats->count * sizeof(*to));
    stats->series = to;
}

/* Returns the current stats; NULL without memory. */
static struct node_stats *collect_stats(struct mesh *mesh, const struct gateway *gateway,
                                        uint64_t now_ns, const struct histogram *iterations,
                                        bool is_stopping)
{
    struct mesh_stats now;
    mesh_get_stats(mesh, &now);
    size_t series = now.callers.count + now.workers.count;
    struct node_stats *stats =
        malloc(sizeof(*stats) + series * sizeof(stats->series[0]) + now.member_rows.bytes);
    if (stats == NULL)
        return NULL;
    *stats = (struct node_stats){
        .message = {.kind = MESSAGE_STATS},
        .at_ns = now_ns,
        .is_stopping = is_stopping,
        .certificate_ends_s = gateway->certificates[CERTIFICATE_WEB].current.ends_s,
        .mqtt_certificate_ends_s = gateway->certificates[CERTIFICATE_MQTT].current.ends_s,
        .iterations = *iterations,
        .mesh = now,
    };
    copy_series(&stats->mesh.callers, stats->series);
    copy_series(&stats->mesh.workers, stats->series + now.callers.count);
    if (now.member_rows.bytes > 0)
        memcpy(stats->series + series, now.member_rows.data, now.member_rows.bytes);
    stats->mesh.member_rows = span_of(stats->series + series, now.member_rows.bytes);
    return stats;
}

/* The core only adds to a counter, modulo 2^64. */
static void set_gauge(struct core_input *core, enum counter counter, uint64_t value)
{
    core_input_count(core, counter, value - mesh_counter(core->mesh, counter));
}

static void report_expiries(const struct gateway *gateway, struct core_input *core)
{
    const struct certificate *mqtt = &gateway->certificates[CERTIFICATE_MQTT].current;
    uint64_t ends_s = gateway->certificates[CERTIFICATE_WEB].current.ends_s;
    if (ends_s == 0 || (mqtt->ends_s != 0 && mqtt->ends_s < ends_s))
        ends_s = mqtt->ends_s;
    set_gauge(core, COUNTER_certificate_ends_s, ends_s);
    set_gauge(core, COUNTER_client_ca_ends_s, mqtt->client_ca.authority_ends_s);
    set_gauge(core, COUNTER_revocation_list_ends_s, mqtt->client_ca.revocations_end_s);
}

void gateway_on_notice(struct gateway *gateway, const struct mesh_notice *notice)
{
    if (notice->code == NOTICE_REFUSED_BY || notice->code == NOTICE_UNREADY)
        gateway->reported_stage = MESH_CREATED; /* a running node is never in that stage */
}

void gateway_report(struct gateway *gateway, struct core_input *core,
                    const struct histogram *iterations, bool is_stopping)
{
    if (gateway->threads == 0)
        return;
    struct io_counters *refusals = &gateway->counters;
    core_input_count(core, COUNTER_web_requests, atomic_exchange(&refusals->requests, 0));
    core_input_count(core, COUNTER_web_refused, atomic_exchange(&refusals->refused, 0));
    core_input_count(core, COUNTER_web_cut, atomic_exchange(&refusals->evicted, 0));
    mqtt_shared_report(&gateway->mqtt, core);
    report_expiries(gateway, core);
    core_input_count(core, COUNTER_reloads_failed, gateway->certificates_refused);
    gateway->certificates_refused = 0;
    gateway->reported_stage = mesh_stage(core->mesh);
    gateway->was_stopping = is_stopping;
    gateway->lacked_members = mesh_lacks_members(core->mesh);
    for (unsigned i = 0; i < gateway->threads; i++) {
        struct node_stats *stats =
            collect_stats(core->mesh, gateway, core->now_ns, iterations, is_stopping);
        if (stats != NULL && i == 0)
            mqtt_shared_sample(&gateway->mqtt, core->mesh, stats->mesh.topics);
        if (stats != NULL) /* else the old ones stay, and the next second tries again */
            gateway_post(gateway, i, &stats->message);
    }
}

/* Whoever starts a node for this machine alone may later put a proxy in front of it. */
static void gateway_log_open(struct gateway *gateway, const struct config *config,
                             struct logger *logger)
{
    bool is_open = config_is_open(config) && !config_names_shared_file(config);
    if (atomic_exchange(&gateway->counters.proxied, 0) == 0 || !is_open || gateway->has_logged_open)
        return;
    gateway->has_logged_open = true;
    LOGGER_LOG(logger, LOGGER_WARN, "open", "why",
               "browsers connect through a proxy, and all its users have all permissions; set "
               "permissions");
}

static void gateway_log_refused(struct gateway *gateway, struct logger *logger, uint64_t now_ns,
                                uint64_t wall_ms)
{
    if (now_ns < gateway->refused_next_log_ns)
        return;
    struct access_denials refused = access_denied_take(&gateway->shared.refused);
    struct logger_line line;
    if (refused.count == 0)
        return;
    logger_begin(logger, &line, LOGGER_INFO, "page-refused", wall_ms);
    logger_number(&line, "pages", refused.count);
    logger_text(&line, "why", refused.errmsg);
    logger_text(&line, "origin", refused.origin);
    logger_text(&line, "host", refused.host);
    logger_end(&line);
    gateway->refused_next_log_ns = now_ns + 60 * CLOCK_S_NS;
}

/* -- certificates -- */

static void gateway_log_certificate(const struct certificate *certificate, struct logger *logger,
                                    enum logger_level level, const char *event, uint64_t wall_ms)
{
    struct logger_line line;
    char ends[CLOCK_TEXT_BYTES];
    clock_format(certificate->ends_s * 1000, ends);
    bool is_over = certificate->ends_s < wall_ms / 1000;
    logger_begin(logger, &line, level, event, wall_ms);
    logger_text(&line, "ends", ends);
    logger_number(&line, "days", is_over ? 0 : (certificate->ends_s - wall_ms / 1000) / 86400);
    logger_text(&line, "names", certificate->names);
    if (certificate->use != CERTIFICATE_WEB)
        logger_text(&line, "for", certificate->use == CERTIFICATE_MQTT ? "mqtt" : "wss");
    logger_end(&line);
}

/* Sends the current pair to the threads, and logs it. Without memory, retries in a minute. */
static void publish_certificate(struct gateway *gateway, struct gateway_certificate *certificate,
                                struct logger *logger, uint64_t wall_ms)
{
    for (unsigned i = 0; i < gateway->threads; i++) {
        struct certificate_message *message = malloc(sizeof(*message));
        if (message == NULL || SSL_CTX_up_ref(certificate->current.pair) != 1) {
            free(message);
            return;
        }
        *message = (struct certificate_message){.message = {.kind = MESSAGE_CERTIFICATE},
                                                .use = certificate->current.use,
                                                .pair = certificate->current.pair};
        gateway_post(gateway, i, &message->message);
    }
    certificate->published_pair = certificate->current.pair;
    certificate->late_next_log_ns = 0;
    gateway_log_certificate(&certificate->current, logger, LOGGER_INFO, "certificate", wall_ms);
}

/* Rereads the files. They are replaced one after the other, so the old pair stays until they
 * match. */
static void gateway_renew(struct gateway *gateway, struct gateway_certificate *certificate,
                          const struct config *config, struct logger *logger, uint64_t wall_ms)
{
    struct config_error error = {.text = ""};
    bool is_valid = certificate_read(&certificate->current, config, &error);
    bool is_published = strcmp(error.text, certificate->refused.text) == 0;
    certificate->refused = error;
    if (certificate->published_pair != NULL && certificate->current.client_ca.warning[0] != '\0' &&
        certificate->current.pair != certificate->published_pair)
        LOGGER_LOG(logger, LOGGER_WARN, "config", "why", certificate->current.client_ca.warning);
    if (certificate->current.pair != certificate->published_pair)
        publish_certificate(gateway, certificate, logger, wall_ms);
    if (is_valid || is_published)
        return;
    gateway->certificates_refused++;
    LOGGER_LOG(logger, LOGGER_WARN, "certificate-refused", "why", error.text);
}

static void watch_revocation_lists(struct gateway_certificate *certificate, struct logger *logger,
                                   uint64_t wall_ms)
{
    enum { AHEAD_S = 2 * 86400 }; /* as the alert WeftRevocationListEnds */
    uint64_t end_s = certificate->current.client_ca.revocations_end_s, now_s = wall_ms / 1000;
    int urgency = end_s == 0 ? 0 : (end_s <= now_s + AHEAD_S) + (end_s <= now_s);
    if (urgency > certificate->crl_urgency) {
        LOGGER_LOG(logger, LOGGER_WARN, "config", "why",
                   urgency == 1
                       ? "mqtt.client_ca: a revocation list expires within two days; renew it"
                       : "mqtt.client_ca: a revocation list has expired, which locks out the "
                         "clients of its authority; renew it");
    }
    certificate->crl_urgency = urgency;
}

static void gateway_watch_certificate(struct gateway *gateway,
                                      struct gateway_certificate *certificate,
                                      const struct config *config, struct logger *logger,
                                      uint64_t now_ns, uint64_t wall_ms)
{
    if (certificate->current.pair == NULL)
        return;
    if (now_ns >= certificate->poll_ns) {
        gateway_renew(gateway, certificate, config, logger, wall_ms);
        certificate->poll_ns = now_ns + GATEWAY_CERTIFICATE_POLL_NS;
    }
    watch_revocation_lists(certificate, logger, wall_ms);
    if (now_ns < certificate->late_next_log_ns ||
        !certificate_is_late(&certificate->current, wall_ms / 1000))
        return;
    gateway_log_certificate(&certificate->current, logger, LOGGER_WARN, "certificate-ends",
                            wall_ms);
    certificate->late_next_log_ns = now_ns + GATEWAY_LATE_NS;
}

void gateway_reload(struct gateway *gateway, const struct config *config)
{
    mqtt_shared_configure(&gateway->mqtt, config);
    for (unsigned i = 0; i < CERTIFICATE_USES; i++)
        gateway->certificates[i].poll_ns = 0;
}

void gateway_log(struct gateway *gateway, const struct config *config, struct logger *logger,
                 uint64_t now_ns, uint64_t wall_ms)
{
    if (gateway->threads == 0)
        return;
    gateway_log_open(gateway, config, logger);
    gateway_log_refused(gateway, logger, now_ns, wall_ms);
    overload_log_write(&gateway->counters.overload, logger, now_ns, wall_ms);
    mqtt_shared_log(&gateway->mqtt, logger, now_ns, wall_ms);
    for (unsigned i = 0; i < CERTIFICATE_USES; i++)
        gateway_watch_certificate(gateway, &gateway->certificates[i], config, logger, now_ns,
                                  wall_ms);
}

void gateway_set_tokens(struct gateway *gateway, const struct access_tokens *tokens)
{
    gateway->tokens = *tokens;
    for (unsigned i = 0; i < gateway->threads; i++) {
        struct tokens_message *message = malloc(sizeof(*message));
        if (message == NULL)
            abort(); /* a revoked token must not stay valid */
        *message = (struct tokens_message){.message = {.kind = MESSAGE_TOKENS}, .tokens = *tokens};
        gateway_post(gateway, i, &message->message);
    }
}

/* -- frames -- */

void gateway_on_readable(struct gateway *gateway)
{
    gateway->clients.is_inbox_awake = gateway->has_input = true;
}

void gateway_on_streams(struct gateway *gateway, const struct epoll_event *events, unsigned count)
{
    io_thread_handle(gateway->inline_loop, events, count);
    gateway->has_input = true;
}

void gateway_flush(struct gateway *gateway, bool is_secret)
{
    if (gateway->threads == 0)
        return;
    struct mailbox_item *for_inline = gateway_clients_flush(&gateway->clients, is_secret);
    if (gateway->inline_loop == NULL)
        return;
    gateway->wake_ns = io_thread_run(gateway->inline_loop, for_inline);
    gateway->has_input |= gateway->clients.inline_inbox->newest != NULL;
}

/* -- the threads -- */

/* The loop and libzmq need cores too. An idle thread costs little, so half of the cores is not too
 * many even with few browsers. */
static unsigned gateway_count_threads(const struct config *config)
{
    unsigned half = cores_allowed() / 2;
    if (config->web_threads > 0)
        return config->web_threads;
    if (half == 0)
        return 1;
    return half < GATEWAY_THREADS_USUAL_MAX ? half : GATEWAY_THREADS_USUAL_MAX;
}

static bool gateway_is_inline(const struct config *config)
{
    if (config->origins[CONFIG_WEB_INLINE] != CONFIG_DEFAULT)
        return config->web_inline;
    return config->web_threads == 0 && cores_allowed() <= GATEWAY_INLINE_CORES_MAX;
}

static void gateway_share_settings(struct gateway *gateway, const struct config *config,
                                   const struct mesh *mesh)
{
    struct http_shared *shared = &gateway->shared;
    for (unsigned i = 0; i < GATEWAY_PORTS; i++) {
        gateway->ports[i].options.distrusts_loopback = !config->trusts_loopback;
        gateway->ports[i].options.counters =
            i == GATEWAY_WEB ? &gateway->counters : &gateway->mqtt.listener_counters;
    }
    gateway->mqtt.needs_proxy =
        !config->insecure && !address_is_loopback(config_plain_mqtt_host(config));
    mqtt_shared_open(&gateway->mqtt, config);
    shared->identity = (struct node_identity){.name = config->name,
                                              .cluster = config->cluster,
                                              .zone = config->zone,
                                              .instance = mesh_instance(mesh),
                                              .started_ms = clock_wall_ms()};
    shared->names = config->web_names;
    shared->origins = config->web_origins;
    shared->cookie = config->web_cookie;
    shared->takes_clients = config->web_clients;
    shared->has_api = config->web_api;
    shared->needs_proxy = !config->insecure && !address_is_loopback(config->web_host);
    randombytes_buf(shared->api_tokens.secret, sizeof(shared->api_tokens.secret));
}

/* Starts the last loop first, so that none gets a connection before it exists. */
static bool gateway_start_loops(struct gateway *gateway, struct io_thread_setup setup,
                                const struct gateway_env *env)
{
    static const struct histogram none;
    if (setup.has_inline) {
        setup.index = setup.threads;
        gateway->inline_loop = io_thread_new(&setup);
        if (gateway->inline_loop == NULL)
            return false;
        gateway->clients.inline_inbox = io_thread_outbox(gateway->inline_loop);
    }
    for (setup.index = setup.threads; setup.index-- > 0;) {
        setup.stats = collect_stats(env->mesh, gateway, clock_now_ns(), &none, false);
        gateway->io_threads[setup.index] = io_thread_new(&setup);
        if (gateway->io_threads[setup.index] == NULL)
            return false;
    }
    return true;
}

bool gateway_start(struct gateway *gateway, const struct config *config,
                   const struct access_tokens *tokens, const struct gateway_env *env,
                   struct config_error *error)
{
    if (!config->web_on && !config->mqtt_on)
        return true;
    for (unsigned i = 0; i < CERTIFICATE_USES; i++) {
        struct certificate *certificate = &gateway->certificates[i].current;
        if (certificate_is_configured(config, certificate->use) &&
            !certificate_read(certificate, config, error))
            return false;
    }
    gateway->threads = gateway_count_threads(config);
    gateway->tokens = *tokens;
    gateway_share_settings(gateway, config, env->mesh);
    const struct io_thread_setup setup = {
        .threads = gateway->threads,
        .has_inline = gateway_is_inline(config),
        .inline_epoll_fd = env->poller->fd,
        .members = gateway->members,
        .core_inbox = &gateway->clients.inbox,
        .counters = &gateway->counters,
        .shared = &gateway->shared,
        .fds_max = env->fds_max,
        .message_bytes_max = config->mesh.message_bytes_max,
        .mqtt = &gateway->mqtt,
        .ports = gateway->ports,
        .pairs = {gateway->certificates[CERTIFICATE_WEB].current.pair,
                  gateway->certificates[CERTIFICATE_MQTT].current.pair,
                  gateway->certificates[CERTIFICATE_WSS].current.pair},
        .tokens = tokens,
    };
    bool is_valid = gateway_clients_open(&gateway->clients, gateway->members, gateway->threads,
                                         env->address_limits, env->first_number) &&
                    poller_add(env->poller, gateway->clients.inbox.fd, POLLER_GATEWAY, 0);
    for (unsigned i = 0; is_valid && i < gateway->threads + setup.has_inline; i++)
        is_valid = mailbox_open(&gateway->members[i].box);
    return (is_valid && gateway_start_loops(gateway, setup, env)) ||
           config_fail(error, "no memory or descriptors for the I/O threads");
}

/* Returns false if a thread does not end in time. */
static bool gateway_join_threads(struct gateway *gateway)
{
    struct timespec deadline;
    clock_gettime(CLOCK_REALTIME, &deadline);
    deadline.tv_sec += GATEWAY_STOP_S;
    for (unsigned i = 0; i < gateway->threads; i++) {
        gateway->stops[i].kind = MESSAGE_STOP;
        gateway_post(gateway, i, &gateway->stops[i]);
    }
    for (unsigned i = 0; i < gateway->threads; i++) {
        if (gateway->io_threads[i] != NULL && !io_thread_join(gateway->io_threads[i], &deadline))
            return false;
    }
    return true;
}

bool gateway_stop(struct gateway *gateway)
{
    gateway_flush(gateway, true);
    if (!gateway_join_threads(gateway))
        return false;
    for (unsigned i = 0; i < gateway->threads; i++) {
        if (gateway->io_threads[i] != NULL)
            io_thread_finish(gateway->io_threads[i]);
    }
    if (gateway->inline_loop != NULL)
        io_thread_finish(gateway->inline_loop);
    gateway_clients_clear(&gateway->clients);
    io_thread_destroy(&gateway->inline_loop);
    for (unsigned i = 0; i < gateway->threads; i++)
        io_thread_destroy(&gateway->io_threads[i]);
    for (unsigned i = 0; i < IO_POOL_MEMBERS_MAX; i++)
        mailbox_close(&gateway->members[i].box);
    for (unsigned i = 0; i < CERTIFICATE_USES; i++)
        certificate_clear(&gateway->certificates[i].current);
    for (unsigned i = 0; i < GATEWAY_PORTS; i++) {
        if (gateway->ports[i].fd >= 0)
            close(gateway->ports[i].fd);
        gateway->ports[i].fd = -1;
    }
    return true;
}
