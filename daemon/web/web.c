#include "daemon/web/web.h"

#include "daemon/clock.h"
#include "daemon/web/access.h"

#include <errno.h>
#include <openssl/ssl.h>
#include <sched.h>
#include <sodium.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

enum {
    WEB_BACKLOG = 4096,        /* a client beyond it tries again after a second */
    WEB_THREADS_USUAL_MAX = 8, /* the loop can't feed more */
};

#define WEB_LOOK_NS (60 * CLOCK_S_NS) /* how long a renewed certificate waits, and a revoked one */
#define WEB_LATE_NS (UINT64_C(24) * 3600 * CLOCK_S_NS)

/* -- the port -- */

static bool web_resolve(const struct config *config, struct address *address,
                        struct config_error *error)
{
    const char *reason = NULL;
    struct address name;
    if (!address_parse(config->web_host, 0, &name) || name.port != 0)
        return config_fail_key(config, CONFIG_WEB_HOST, error,
                               "web.host is '%.100s'; it must be a name or an address to listen "
                               "on, without a port (web.port)",
                               config->web_host);
    *address = name;
    if (!address_is_numeric(name.host) && !address_is_any(name.host) &&
        address_resolve(&name, address, 1, &reason) == 0)
        return config_fail_key(config, CONFIG_WEB_HOST, error,
                               "web.host '%.200s' has no address: %s", config->web_host, reason);
    address->port = (uint16_t)config->web_port;
    return true;
}

/* Such an entry does no harm, and earlier versions took it in silence. */
static void web_warn_origins(struct config *config)
{
    const char *bad = access_check_origins(config->web_origins);
    if (bad != NULL)
        config_warn(
            config,
            "web.origins has '%.*s', which lets no page in; it takes scheme, host and port, "
            "as in https://app.example.org or http://localhost:3000",
            (int)strcspn(bad, ","), bad);
}

/* Returns whether a proxy on this machine is believed. */
static bool web_has_local_proxy(const struct proxies *proxies)
{
    static const char *const hosts[] = {"127.0.0.1", "::1"};
    for (size_t i = 0; i < sizeof(hosts) / sizeof(hosts[0]); i++) {
        struct address address;
        union socket_address local;
        if (address_parse(hosts[i], 0, &address) && address_to_socket(&address, &local) > 0 &&
            proxies_have(proxies, &local))
            return true;
    }
    return false;
}

/* Nobody but a proxy reaches a node on loopback from elsewhere. Without rules, all who come through
 * it may do everything. A shared document may have the rules, and then there are none here. Release
 * 0.2.0 starts so, and so do later ones. */
static void web_warn_open(struct config *config, const struct proxies *proxies)
{
    if (config_takes_web_sessions(config) && config_is_open(config) &&
        config->shared_file[0] == '\0' && web_has_local_proxy(proxies))
        config_warn(config, "web.proxies has this machine, so clients from elsewhere come in, and "
                            "each of them can do everything; say what they may do, as in "
                            "\"permissions\": {\"*\": [\"send_to_handler\"]}");
}

static bool web_check_proxies(struct config *config, struct config_error *error)
{
    struct proxies proxies;
    const char *bad = proxies_read(&proxies, config->web_proxies);
    if (bad != NULL)
        return config_fail_key(config, CONFIG_WEB_PROXIES, error,
                               "web.proxies has '%.*s'; it takes up to %d IP addresses and "
                               "networks, as in 10.0.0.5 and 10.1.0.0/16",
                               (int)strcspn(bad, ","), bad, PROXIES_MAX);
    if (config->web_cookie[0] != '\0' && !cookies_is_name(config->web_cookie))
        return config_fail_key(config, CONFIG_WEB_COOKIE, error,
                               "web.cookie is '%.128s'; it must be a cookie's name, as in session",
                               config->web_cookie);
    web_warn_open(config, &proxies);
    return true;
}

/* Warns of names that browsers would miss in it. */
static bool web_check_certificate(struct config *config, struct config_error *error)
{
    struct certificate certificate = {.pair = NULL};
    if (config->web_certificate[0] == '\0')
        return true;
    if (!certificate_read(&certificate, config, error))
        return false;
    const char *other = certificate_lacks(&certificate, config->web_names);
    if (other != NULL)
        config_warn(config, "web.names has %.*s, but the certificate is for %.200s only",
                    (int)strcspn(other, ","), other, certificate.names);
    certificate_clear(&certificate);
    return true;
}

bool web_check(struct config *config, struct tokens *tokens, struct config_error *error)
{
    struct address address;
    if (!config->web_on)
        return true;
    if (!server_is_built())
        return config_fail_key(config, CONFIG_WEB_ON, error,
                               "web.on: this weftd was built without a web port; build it where "
                               "libwebsockets-dev and libuv1-dev are installed, or remove the web "
                               "keys");
    web_warn_origins(config);
    return web_resolve(config, &address, error) && web_check_proxies(config, error) &&
           web_check_certificate(config, error) &&
           tokens_read(tokens, config->web_token_file, error);
}

/* Returns a listening socket; -1 with errno. */
static int web_bind(const struct address *address, union socket_address *bound)
{
    static const int on = 1;
    socklen_t bytes = address_to_socket(address, bound);
    int fd = socket(bound->any.sa_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    if (fd < 0)
        return -1;
    (void)setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof(on));
    if (bind(fd, &bound->any, bytes) == 0 && listen(fd, WEB_BACKLOG) == 0 &&
        getsockname(fd, &bound->any, &bytes) == 0)
        return fd;
    int why = errno;
    close(fd);
    errno = why;
    return -1;
}

void web_init(struct web *web)
{
    *web = (struct web){.listener = -1, .sockets = {.inbox = {.fd = -1}}};
    for (unsigned i = 0; i < WEB_THREADS_MAX; i++)
        web->all[i].box.fd = -1;
    refused_init(&web->refused);
}

bool web_listen(struct web *web, const struct config *config, struct config_error *error)
{
    struct address address;
    union socket_address bound = {.any = {.sa_family = AF_UNSPEC}};
    if (!config->web_on)
        return true;
    if (!web_resolve(config, &address, error))
        return false;
    web->listener = web_bind(&address, &bound);
    if (web->listener >= 0) {
        address_of_socket(&bound, &address);
        address_format(&address, web->address);
        return true;
    }
    char text[ADDRESS_TEXT_BYTES];
    address_format(&address, text);
    return config_fail(error, "cannot listen on %s for the web: %s%s", text, strerror(errno),
                       errno == EADDRINUSE ? "; web.port names another port, 0 takes a free one"
                       : errno == EACCES ? "; ports below 1024 need the right CAP_NET_BIND_SERVICE"
                                         : "");
}

/* -- messages to the threads -- */

static void web_post(struct web *web, unsigned thread, struct web_message *message)
{
    struct mail_chain chain = {NULL, NULL};
    mail_add(&chain, &message->mail);
    mail_post(&web->all[thread].box, &chain);
}

/* Returns the figures of this moment; NULL without memory. */
static struct web_figures *web_look(struct mesh *mesh, const struct certificate *certificate,
                                    uint64_t now_ns, const struct durations *turns,
                                    bool is_stopping)
{
    struct mesh_figures now;
    mesh_look(mesh, &now);
    struct web_figures *figures = malloc(sizeof(*figures) + now.member_rows.bytes);
    if (figures == NULL)
        return NULL;
    *figures = (struct web_figures){
        .message = {.kind = MESSAGE_FIGURES},
        .at_ns = now_ns,
        .is_stopping = is_stopping,
        .certificate_ends_s = certificate->ends_s,
        .turns = *turns,
        .mesh = now,
    };
    if (now.member_rows.bytes > 0)
        memcpy(figures->rows, now.member_rows.data, now.member_rows.bytes);
    figures->mesh.member_rows = span_of(figures->rows, now.member_rows.bytes);
    return figures;
}

void web_report(struct web *web, struct core_input *core, const struct durations *turns,
                bool is_stopping)
{
    if (web->servers[0] == NULL)
        return;
    struct server_tally *tally = &web->tally;
    core_input_counted(core, COUNTER_web_requests, atomic_exchange(&tally->requests, 0));
    core_input_counted(core, COUNTER_web_refused, atomic_exchange(&tally->refused, 0));
    core_input_counted(core, COUNTER_web_cut, atomic_exchange(&tally->cut, 0));
    web->told_stage = mesh_stage(core->mesh);
    web->was_stopping = is_stopping;
    for (unsigned i = 0; i < web->threads; i++) {
        struct web_figures *figures =
            web_look(core->mesh, &web->certificate, core->now_ns, turns, is_stopping);
        if (figures != NULL) /* else the old ones stay, and the next second tries again */
            web_post(web, i, &figures->message);
    }
}

/* Whoever starts a node for this machine alone may later put a proxy in front of it. */
static void web_log_open(struct web *web, const struct config *config, struct logger *logger,
                         uint64_t wall_ms)
{
    struct logger_line line;
    bool is_open = config_is_open(config) && config->shared_file[0] == '\0';
    if (atomic_exchange(&web->tally.passed, 0) == 0 || !is_open || web->has_told_open)
        return;
    web->has_told_open = true;
    logger_begin(logger, &line, LOGGER_WARN, "open", wall_ms);
    logger_text(&line, "why",
                "browsers come through a proxy, and whoever uses it may do everything here; set "
                "permissions");
    logger_end(&line);
}

static void web_log_refused(struct web *web, struct logger *logger, uint64_t now_ns,
                            uint64_t wall_ms)
{
    if (now_ns < web->refused_next_log_ns)
        return;
    struct refused_pages refused = refused_take(&web->refused);
    struct logger_line line;
    if (refused.pages == 0)
        return;
    logger_begin(logger, &line, LOGGER_INFO, "page-refused", wall_ms);
    logger_number(&line, "pages", refused.pages);
    logger_text(&line, "why", refused.why);
    logger_text(&line, "origin", refused.origin);
    logger_text(&line, "host", refused.host);
    logger_end(&line);
    web->refused_next_log_ns = now_ns + 60 * CLOCK_S_NS;
}

/* -- the certificate -- */

static void web_log_certificate(const struct web *web, struct logger *logger,
                                enum logger_level level, const char *event, uint64_t wall_ms)
{
    const struct certificate *certificate = &web->certificate;
    struct logger_line line;
    char ends[CLOCK_TEXT_BYTES];
    clock_format(certificate->ends_s * 1000, ends);
    bool is_over = certificate->ends_s < wall_ms / 1000;
    logger_begin(logger, &line, level, event, wall_ms);
    logger_text(&line, "ends", ends);
    logger_number(&line, "days", is_over ? 0 : (certificate->ends_s - wall_ms / 1000) / 86400);
    logger_text(&line, "names", certificate->names);
    logger_end(&line);
}

/* Gives the threads the pair in force, and logs it. Without memory the next minute tries again. */
static void web_tell_certificate(struct web *web, struct logger *logger, uint64_t wall_ms)
{
    for (unsigned i = 0; i < web->threads; i++) {
        struct web_certificate *message = malloc(sizeof(*message));
        if (message == NULL || SSL_CTX_up_ref(web->certificate.pair) != 1) {
            free(message);
            return;
        }
        *message = (struct web_certificate){.message = {.kind = MESSAGE_CERTIFICATE},
                                            .pair = web->certificate.pair};
        web_post(web, i, &message->message);
    }
    web->told_pair = web->certificate.pair;
    web->late_next_log_ns = 0;
    web_log_certificate(web, logger, LOGGER_INFO, "certificate", wall_ms);
}

/* Reads the files again. Whoever replaces them does so one after the other: until they fit, the old
 * pair stays. */
static void web_renew(struct web *web, const struct config *config, struct logger *logger,
                      uint64_t wall_ms)
{
    struct config_error error = {.text = ""};
    struct logger_line line;
    bool is_good = certificate_read(&web->certificate, config, &error);
    bool is_told = strcmp(error.text, web->certificate_refused.text) == 0;
    web->certificate_refused = error;
    if (web->certificate.pair != web->told_pair)
        web_tell_certificate(web, logger, wall_ms);
    if (is_good || is_told)
        return;
    logger_begin(logger, &line, LOGGER_WARN, "certificate-refused", wall_ms);
    logger_text(&line, "why", error.text);
    logger_end(&line);
}

static void web_watch_certificate(struct web *web, const struct config *config,
                                  struct logger *logger, uint64_t now_ns, uint64_t wall_ms)
{
    if (config->web_certificate[0] == '\0')
        return;
    if (now_ns >= web->look_ns) {
        web_renew(web, config, logger, wall_ms);
        web->look_ns = now_ns + WEB_LOOK_NS;
    }
    if (now_ns < web->late_next_log_ns || !certificate_is_late(&web->certificate, wall_ms / 1000))
        return;
    web_log_certificate(web, logger, LOGGER_WARN, "certificate-ends", wall_ms);
    web->late_next_log_ns = now_ns + WEB_LATE_NS;
}

void web_look_again(struct web *web)
{
    web->look_ns = 0;
}

void web_log(struct web *web, const struct config *config, struct logger *logger, uint64_t now_ns,
             uint64_t wall_ms)
{
    if (web->servers[0] == NULL)
        return;
    web_log_open(web, config, logger, wall_ms);
    web_log_refused(web, logger, now_ns, wall_ms);
    web_watch_certificate(web, config, logger, now_ns, wall_ms);
}

void web_set_tokens(struct web *web, const struct tokens *tokens)
{
    web->tokens = *tokens;
    for (unsigned i = 0; i < web->threads; i++) {
        struct web_tokens *message = malloc(sizeof(*message));
        if (message == NULL)
            abort(); /* a revoked token must not stay in force */
        *message = (struct web_tokens){.message = {.kind = MESSAGE_TOKENS}, .tokens = *tokens};
        web_post(web, i, &message->message);
    }
}

/* -- the threads -- */

/* Returns how many there are to be. The loop and libzmq need cores, too. A thread costs little, so
 * half of the cores is not too many if there are few browsers. */
static unsigned web_count_threads(const struct config *config)
{
    cpu_set_t cores;
    if (config->web_threads > 0)
        return config->web_threads;
    if (sched_getaffinity(0, sizeof(cores), &cores) != 0) /* more cores than it has room for */
        return WEB_THREADS_USUAL_MAX;
    unsigned half = (unsigned)CPU_COUNT(&cores) / 2;
    if (half == 0)
        return 1;
    return half < WEB_THREADS_USUAL_MAX ? half : WEB_THREADS_USUAL_MAX;
}

/* Opens the mailboxes of all threads and of the loop. */
static bool web_open_boxes(struct web *web, const struct web_surroundings *around)
{
    for (unsigned i = 0; i < web->threads; i++) {
        if (!mail_open(&web->all[i].box))
            return false;
    }
    return websockets_open(&web->sockets, web->all, web->threads, around->sources,
                           around->first_number) &&
           poller_add(around->poller, web->sockets.inbox.fd, POLLER_WEB, 0);
}

bool web_start(struct web *web, const struct config *config, const struct tokens *tokens,
               const struct web_surroundings *around, struct config_error *error)
{
    static const struct durations none;
    struct mesh *mesh = around->mesh;
    if (web->listener < 0)
        return true;
    if (config->web_certificate[0] != '\0' && !certificate_read(&web->certificate, config, error))
        return false;
    web->threads = web_count_threads(config);
    if (!web_open_boxes(web, around))
        return config_fail(error, "no memory or descriptor for the web port");
    randombytes_buf(web->calls.callers.secret, sizeof(web->calls.callers.secret));
    web->tokens = *tokens;
    (void)proxies_read(&web->proxies, config->web_proxies); /* web_check found them good */
    struct server_setup setup = {
        .listener = web->listener,
        .fds_max = around->fds_max,
        .threads = web->threads,
        .all = web->all,
        .to_loop = &web->sockets.inbox,
        .calls = &web->calls,
        .tally = &web->tally,
        .refused = &web->refused,
        .identity = {.name = config->name,
                     .cluster = config->cluster,
                     .zone = config->zone,
                     .instance = mesh_instance(mesh),
                     .started_ms = clock_wall_ms()},
        .names = config->web_names,
        .origins = config->web_origins,
        .cookie = config->web_cookie,
        .proxies = &web->proxies,
        .takes_clients = config->web_clients,
        .has_api = config->web_api,
        .needs_proxy = !config->insecure && !address_is_loopback(config->web_host),
        .pair = web->certificate.pair,
        .tokens = *tokens,
    };
    web->listener = -1;
    for (; setup.thread < setup.threads; setup.thread++) {
        setup.now = web_look(mesh, &web->certificate, clock_now_ns(), &none, false);
        web->servers[setup.thread] = server_start(&setup, error);
        if (web->servers[setup.thread] == NULL)
            return false;
        setup.listener = -1; /* the first one has it */
    }
    return true;
}

bool web_stop(struct web *web)
{
    if (web->threads > 0)
        websockets_pulled(&web->sockets, true);
    for (unsigned i = 0; i < web->threads; i++) {
        web->stops[i].kind = MESSAGE_STOP;
        web_post(web, i, &web->stops[i]);
    }
    if (!server_join(web->servers, web->threads))
        return false;
    websockets_clear(&web->sockets);
    for (unsigned i = 0; i < web->threads; i++) {
        struct mail *next;
        for (struct mail *at = mail_take(&web->all[i].box); at != NULL; at = next) {
            next = at->next;
            threads_drop((struct web_message *)at);
        }
        mail_close(&web->all[i].box);
    }
    certificate_clear(&web->certificate);
    if (web->listener >= 0)
        close(web->listener);
    web->listener = -1;
    return true;
}
