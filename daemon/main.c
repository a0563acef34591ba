/* main.c - weftd's startup and shutdown: reads the configuration, opens the ports, creates the
 * core, and runs the loop. */
#include <czmq.h>
#include <errno.h>
#include <grp.h>
#include <pthread.h>
#include <pwd.h>
#include <sodium.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

#include "daemon/auth/jwt_check.h"
#include "daemon/auth/keyring.h"
#include "daemon/auth/password_hasher.h"
#include "daemon/base/cores.h"
#include "daemon/base/libc_overrides.h"
#include "daemon/base/poller.h"
#include "daemon/base/port_probe.h"
#include "daemon/base/process.h"
#include "daemon/base/signals.h"
#include "daemon/config/config_advice.h"
#include "daemon/config/config_notes.h"
#include "daemon/config/state_folder.h"
#include "daemon/exit_code.h"
#include "daemon/loop.h"
#include "daemon/reload.h"
#include "daemon/storage/backup.h"
#include "daemon/stored_roles.h"
#include "daemon/zmq/curve.h"
#include "daemon/zmq/pacer.h"
#include "daemon/zmq/ports.h"
#include "daemon/zmq/socket_threads.h"
#include "daemon/zmq/zap.h"

/* More than a million descriptors would only make tables larger. With fewer than FDS_LEAST a node
 * cannot open its ports and threads, and libzmq would end the process. */
enum { FDS_MAX = 1 << 20, FDS_FEW = 1024, FDS_LEAST = 64 };

static_assert(DEALERS_LINKS_MAX >= 2 * SETTING_MEMBERS_MAX, "members and seeds all have a link");
static_assert(2 * SOCKET_THREADS_CLIENTS_MAX >= (int)CONFIG_CURVE_THREADS_MAX,
              "all threads are paced");

/* Time for the last messages to leave after the sockets are closed: the longest that one client can
 * delay the exit, plus a millisecond per LINGER_CLIENTS_PER_MS clients. Clients that miss the close
 * reason reconnect elsewhere anyway. */
enum { LINGER_MS = 1000, LINGER_CLIENTS_PER_MS = 5 };

enum { ZMQ_OLDEST = ZMQ_MAKE_VERSION(4, 3, 3) };

/* What is read before the node starts. */
struct files {
    struct keyring *keyring; /* NULL: no keys are in use */
    struct users users;
    struct shared_settings shared;
    struct access_tokens tokens;
    struct jwt_policy *jwt; /* NULL: auth.chain has no step `jwt` */
    struct topics_file topics, sessions;
};

static int fail(enum exit_code code, const char *text)
{
    fprintf(stderr, "weftd: %s\n", text);
    return (int)code;
}

/* Raises the limit of descriptors as far as the system allows, and returns it. */
static int raise_descriptors(void)
{
    struct rlimit limit;
    if (getrlimit(RLIMIT_NOFILE, &limit) != 0)
        return FDS_FEW;
    rlim_t soft = limit.rlim_cur;
    limit.rlim_cur = limit.rlim_max;
    if (setrlimit(RLIMIT_NOFILE, &limit) != 0)
        limit.rlim_cur = soft;
    return limit.rlim_cur > FDS_MAX ? FDS_MAX : (int)limit.rlim_cur;
}

/* libzmq numbers connections from an unseeded rand(). A client that predicts the next number could
 * abort the process (see guard.c), so the seed must be random. Call this after czmq has started,
 * because it may reseed with the time, and before the ports open. */
static void make_numbers_unpredictable(void)
{
    static char state[256];
    initstate(randombytes_random(), state, sizeof(state));
}

/* Three times the supported cluster size, for nodes that are joining or have just left. libzmq
 * initializes tables for all sockets up front, which for 10,000 peers takes a tenth of startup. */
enum { PEERS_MAX = 1000 };

static unsigned count_data_threads(const struct config *config, int fds_max)
{
    if (!config_has_curve(config))
        return 1;
    return config->curve_threads > 0 ? config->curve_threads
                                     : socket_threads_choose(cores_usable(), fds_max);
}

/* Creates libzmq's context. Each peer needs six sockets: two DEALERs, and two ends of a monitor for
 * each. Routers and threads need some more. */
static void *new_context(const struct config *config, int fds_max)
{
    uint32_t members_max = config->mesh.gossip.members_max;
    libc_overrides_hide_interfaces();
    void *context = zmq_ctx_new();
    if (context == NULL)
        return NULL;
    int limit = zmq_ctx_get(context, ZMQ_SOCKET_LIMIT);
    uint32_t peers = members_max < PEERS_MAX ? members_max : PEERS_MAX;
    uint32_t wanted = 6 * (peers + MESH_SEEDS_MAX) + 64;
    zmq_ctx_set(context, ZMQ_BLOCKY, 0);
    socket_threads_configure(context, count_data_threads(config, fds_max));
    zmq_ctx_set(context, ZMQ_MAX_SOCKETS, wanted > (uint32_t)limit ? limit : (int)wanted);
    return context;
}

/* Seeds the core. With random_seed a run can be repeated. The name is part of the seed, so that two
 * nodes never have the same instance. */
static void set_seed(struct config *config)
{
    if (config->random_seed == 0) {
        randombytes_buf(config->mesh.random_seed, sizeof(config->mesh.random_seed));
        return;
    }
    unsigned char key[crypto_generichash_KEYBYTES] = {0};
    memcpy(key, &config->random_seed, sizeof(config->random_seed));
    crypto_generichash(config->mesh.random_seed, sizeof(config->mesh.random_seed),
                       (const unsigned char *)config->name, strlen(config->name), key, sizeof(key));
}

static void set_identity(struct config *config, const struct ports *ports)
{
    char host[65] = "";
    if (gethostname(host, sizeof(host) - 1) != 0 || host[0] == '\0')
        snprintf(host, sizeof(host), "node");
    if (config->name[0] == '\0')
        snprintf(config->name, sizeof(config->name), "%s-%u", host, (unsigned)ports->listen.port);
    config->mesh.version = WEFT_VERSION;
    config->mesh.client_address = ports->advertised[CHANNEL_CLIENT];
    config->mesh.gossip_address = ports->advertised[CHANNEL_GOSSIP];
    config->mesh.forward_address = ports->advertised[CHANNEL_FORWARD];
    set_seed(config);
}

static void report_start(struct loop *loop, const struct ports *ports)
{
    const struct config *config = loop->config;
    struct logger_line line;
    char wire[16];
    uint64_t now_ms = clock_wall_ms();
    snprintf(wire, sizeof(wire), "%d..%d", WIRE_VERSION_MIN, WIRE_VERSION_MAX);
    logger_begin(&loop->logger, &line, LOGGER_INFO, "start", now_ms);
    logger_text(&line, "version", WEFT_VERSION);
    logger_text(&line, "wire", wire);
    logger_text(&line, "name", config->name);
    logger_hex(&line, "instance", mesh_instance(loop->core.mesh));
    logger_text(&line, "cluster", config->cluster);
    logger_end(&line);
    logger_begin(&loop->logger, &line, LOGGER_INFO, "listening", now_ms);
    logger_text(&line, "clients", ports->advertised[CHANNEL_CLIENT]);
    logger_text(&line, "gossip", ports->advertised[CHANNEL_GOSSIP]);
    logger_text(&line, "forward", ports->advertised[CHANNEL_FORWARD]);
    const struct gateway_port *more = loop->gateway.ports;
    if (more[GATEWAY_WEB].address[0] != '\0')
        logger_text(&line, "web", more[GATEWAY_WEB].address);
    if (more[GATEWAY_MQTT].address[0] != '\0')
        logger_text(&line, "mqtt", more[GATEWAY_MQTT].address);
    if (more[GATEWAY_MQTT_TLS].address[0] != '\0')
        logger_text(&line, "mqtts", more[GATEWAY_MQTT_TLS].address);
    if (more[GATEWAY_MQTT_WS].address[0] != '\0')
        logger_text(&line, "ws", more[GATEWAY_MQTT_WS].address);
    if (more[GATEWAY_MQTT_WSS].address[0] != '\0')
        logger_text(&line, "wss", more[GATEWAY_MQTT_WSS].address);
    logger_end(&line);
}

static void report_few_descriptors(struct loop *loop)
{
    struct logger_line line;
    if (loop->guard.fds_max >= FDS_FEW)
        return;
    logger_begin(&loop->logger, &line, LOGGER_WARN, "few-descriptors", clock_wall_ms());
    logger_number(&line, "limit", (uint64_t)loop->guard.fds_max);
    logger_text(&line, "why",
                "each client uses one descriptor, each peer ten; raise the limit with ulimit -n");
    logger_end(&line);
}

static bool is_port_vacant(const void *owner, const char *address)
{
    const struct loop *loop = owner;
    return port_probe_is_vacant(&loop->port_probe, loop->config->host, address);
}

/* Creates the core and runs the loop. From here on, messages go to the log. */
static int run_loop(struct loop *loop, struct ports *ports, const struct access_tokens *tokens)
{
    struct config_error error;
    set_identity(loop->config, ports);
    reload_export_update(&loop->exported_settings, loop->config);
    loop->config->mesh.log_lines = &loop->log_lines;
    loop->config->mesh.find_roles = stored_roles_find;
    loop->config->mesh.is_port_vacant = is_port_vacant;
    loop->config->mesh.owner = loop;
    loop->config->mesh.persists_topics = loop->topics_file.path != NULL;
    reload_update_revoked(loop);
    loop->core.mesh = mesh_new(&loop->config->mesh);
    if (loop->core.mesh == NULL)
        return fail(EXIT_INTERNAL, "no memory for the tables (2 GiB at most); lower "
                                   "requests.in_flight, sessions.max or gossip.members_max");
    const struct gateway_env env = {
        .mesh = loop->core.mesh,
        .poller = &loop->poller,
        .address_limits = &loop->guard.address_limits,
        .first_number = loop->routers[CHANNEL_CLIENT].first,
        .fds_max = loop->guard.fds_max,
    };
    if (!gateway_start(&loop->gateway, loop->config, tokens, &env, &error))
        return fail(EXIT_INTERNAL, error.text);
    report_start(loop, ports);
    reload_log_settings(loop);
    report_few_descriptors(loop);
    topics_file_restore(&loop->topics_file, &loop->core, &loop->logger);
    topics_file_restore(&loop->sessions_file, &loop->core, &loop->logger);
    state_file_restore(&loop->state_file, loop->config, &loop->topics_file, loop->core.mesh,
                       &loop->logger);
    libc_overrides_tune_malloc();
    return loop_run(loop);
}

/* Starts the ZAP handler, before the first port opens. */
static bool start_zap(struct loop *loop, void *context)
{
    if (loop->keyring == NULL)
        return true;
    loop->guard.keyring = loop->keyring;
    loop->dealers.keyring = loop->keyring;
    return zap_start(&loop->zap, context, loop->keyring);
}

/* Returns whether all three ports refuse an unknown key, or no keys are in use. */
static bool ports_reject_unknown_keys(struct loop *loop, const struct ports *ports, void *context)
{
    bool is_refused = true;
    static const enum channel channels[] = {CHANNEL_CLIENT, CHANNEL_GOSSIP, CHANNEL_FORWARD};
    for (uint16_t i = 0; i < 3 && loop->keyring != NULL && is_refused; i++) {
        struct address address = ports->listen;
        const char *key = keyring_server_key(loop->keyring, channels[i])->public_key;
        address.port = (uint16_t)(ports->listen.port + i);
        is_refused = curve_rejects_unknown_key(context, &address, key, &loop->zap);
    }
    return is_refused;
}

/* Opens threads and sockets, then runs the loop. The caller closes them with close_all. */
static int open_all(struct loop *loop, struct ports *ports, const struct access_tokens *tokens,
                    void *context)
{
    struct config_error error;
    if (!poller_open(&loop->poller) || !guard_init(&loop->guard, raise_descriptors()) ||
        !poller_add(&loop->poller, loop->signals_fd, POLLER_SIGNALS, 0))
        return fail(EXIT_INTERNAL, "out of memory or file descriptors at startup");
    process_cpu_timer_open(&loop->guard.cpu_timer);
    loop->guard.message_bytes_max = loop->config->mesh.message_bytes_max;
    loop->guard.address_limits.limits_loopback = !loop->config->trusts_loopback;
    loop->guard.address_limits.clients_max = loop->config->sessions_per_address;
    loop->guard.address_limits.connects_per_s = loop->config->connects_per_address;
    loop->guard.address_limits.failures_per_min = loop->config->failures_per_address;
    dealers_init(&loop->dealers, context, &loop->poller, &loop->port_probe, &loop->logger,
                 ports->listen.host);
    port_probe_init(&loop->port_probe, &loop->poller, ports->listen.host);
    if (!resolver_open(&loop->resolver, &loop->poller, &loop->logger, loop->config->seed) ||
        !password_hasher_open(&loop->hasher, &loop->poller, loop->config->mesh.auth_threads) ||
        !jwt_verifier_open(&loop->jwt, &loop->poller, &loop->logger) ||
        !shared_reload_open(&loop->shared, loop->config, &loop->poller) ||
        !topics_file_start(&loop->topics_file, &loop->poller) ||
        !topics_file_start(&loop->sessions_file, &loop->poller) ||
        !state_file_start(&loop->state_file, loop->config, &loop->poller))
        return fail(EXIT_INTERNAL, "no memory or descriptors for threads");
    if (!start_zap(loop, context))
        return fail(EXIT_INTERNAL, "no thread or socket for checking keys");
    pacer_open(&loop->pacer, context, &loop->poller);
    make_numbers_unpredictable();
    if (!ports_open(ports, loop->config->port, context, loop->routers, &loop->guard, &loop->poller,
                    &error) ||
        !gateway_listen(&loop->gateway, loop->config, &error))
        return fail(EXIT_CANNOT_LISTEN, error.text);
    if (!ports_reject_unknown_keys(loop, ports, context))
        return fail(EXIT_INTERNAL,
                    errno == ETIMEDOUT
                        ? "cannot reach our own ports to verify that they refuse unknown keys; "
                          "let the firewall accept connections on the loopback interface"
                        : "our own ports accepted an unknown key: this libzmq does not "
                          "enforce CURVE authentication");
    return run_loop(loop, ports, tokens);
}

static bool close_files(struct loop *loop)
{
    if (!topics_file_flush(&loop->topics_file, loop->core.mesh, &loop->logger) ||
        !topics_file_flush(&loop->sessions_file, loop->core.mesh, &loop->logger) ||
        !state_file_close(&loop->state_file, &loop->topics_file, loop->core.mesh, &loop->logger))
        return false;
    topics_file_close(&loop->sessions_file);
    topics_file_close(&loop->topics_file);
    return true;
}

static bool close_all(struct loop *loop)
{
    bool has_ended = gateway_stop(&loop->gateway);
    has_ended = resolver_clear(&loop->resolver) && has_ended;
    password_hasher_clear(&loop->hasher);
    has_ended = jwt_verifier_clear(&loop->jwt) && has_ended;
    users_clear(&loop->users);
    revocation_clear(&loop->revocation);
    core_input_batch_clear(&loop->batch);
    dealers_clear(&loop->dealers);
    ports_close(loop->routers, &loop->poller);
    pacer_close(&loop->pacer);
    guard_clear(&loop->guard);
    port_probe_clear(&loop->port_probe);
    has_ended = close_files(loop) && has_ended;
    mesh_destroy(&loop->core.mesh);
    has_ended = shared_reload_clear(&loop->shared) && has_ended;
    reload_export_clear(&loop->exported_settings);
    poller_close(&loop->poller);
    return has_ended;
}

static void *wait_for_context(void *context)
{
    while (zmq_ctx_term(context) != 0 && errno == EINTR)
        continue;
    return NULL;
}

/* Terminates libzmq after its last messages. Returns false if that times out. */
static bool end_context(void *context, uint32_t clients)
{
    pthread_t thread;
    struct timespec until;
    uint64_t wait_ms = LINGER_MS + clients / LINGER_CLIENTS_PER_MS;
    if (pthread_create(&thread, NULL, wait_for_context, context) != 0)
        return false;
    (void)clock_gettime(CLOCK_REALTIME, &until);
    uint64_t until_ns = (uint64_t)until.tv_nsec + wait_ms * CLOCK_MS_NS;
    until.tv_sec += (time_t)(until_ns / CLOCK_S_NS);
    until.tv_nsec = (long)(until_ns % CLOCK_S_NS);
    return pthread_timedjoin_np(thread, NULL, &until) == 0;
}

/* Runs the node. The files belong to the loop from here on. The core uses the addresses in `ports`
 * until it is destroyed. */
static int run(const struct options *options, struct config *config, struct ports *ports,
               struct files *files)
{
    int fds_max = raise_descriptors(); /* before libzmq takes any */
    bool has_descriptors = fds_max >= FDS_LEAST;
    struct loop *loop = has_descriptors ? calloc(1, sizeof(*loop)) : NULL;
    if (loop == NULL) {
        keyring_destroy(&files->keyring);
        return fail(EXIT_INTERNAL, has_descriptors
                                       ? "no memory"
                                       : "a node needs at least 64 file descriptors, 1,024 in "
                                         "practice; raise the limit with ulimit -n");
    }
    loop->options = options;
    loop->config = config;
    loop->keyring = files->keyring;
    loop->users = files->users;
    loop->shared = files->shared;
    loop->topics_file = files->topics;
    loop->sessions_file = files->sessions;
    loop->jwt.policy = files->jwt;
    loop->poller.fd = -1;
    gateway_init(&loop->gateway);
    loop->signals_fd = signals_open(); /* before libzmq's threads, which inherit what is blocked */
    zsys_handler_set(NULL);            /* czmq would take INT and TERM for itself */
    void *context = sodium_init() >= 0 ? new_context(config, fds_max) : NULL;
    if (loop->signals_fd < 0 || context == NULL) {
        keyring_destroy(&files->keyring);
        free(loop);
        return fail(EXIT_INTERNAL, "cannot set up signals, sockets or random numbers");
    }
    logger_open(&loop->logger, STDERR_FILENO);
    loop->logger.level = config->log_level;
    loop->logger.is_json = config->log_json;
    loop->logger.kept = &loop->log_lines;
    int code = open_all(loop, ports, &files->tokens, context);
    bool is_started = loop->core.mesh != NULL;
    uint32_t clients = loop->guard.connections.open;
    bool has_ended = close_all(loop);
    if (code == EXIT_STOPPED && (loop->topics_file.is_unsaved || loop->sessions_file.is_unsaved ||
                                 loop->shared.writer.is_unsaved))
        code = EXIT_INTERNAL;
    if (end_context(context, clients)) {
        zap_join(&loop->zap);
        keyring_destroy(&loop->keyring);
    } else {
        zap_abandon(&loop->zap);
        has_ended = false;
    }
    if (is_started)
        LOGGER_LOG(&loop->logger, LOGGER_INFO, "stopped");
    logger_close(&loop->logger);
    signals_close(loop->signals_fd);
    if (!has_ended)
        _exit(code); /* a thread hangs, for example in DNS: do not wait for it */
    free(loop);
    return code;
}

static int print(const struct config *config)
{
    char *text = config_print(config);
    if (text == NULL || puts(text) < 0 || fflush(stdout) != 0)
        return fail(EXIT_INTERNAL, "cannot print the configuration");
    free(text);
    return EXIT_STOPPED;
}

/* Reads the keyring if keys are configured, and names the node after its key. */
static bool read_keys(struct config *config, struct keyring **keyring, struct config_error *error)
{
    if (!config_has_curve(config))
        return true;
    *keyring = keyring_read(config, error);
    if (*keyring != NULL && keyring_name_node(*keyring, config, error))
        return true;
    keyring_destroy(keyring);
    return false;
}

/* As root, repeats the check of the packaged configuration as the service's user, who may be able
 * to read fewer files, and warns if it fails. */
static void check_as_service(const struct options *options, char **argv)
{
    bool is_file = options->file != NULL && strncmp(options->file, "/etc/weft/", 10) == 0;
    const struct passwd *service = is_file && geteuid() == 0 ? getpwnam("weft") : NULL;
    char text[2048];
    int ends[2];
    if (service == NULL || pipe(ends) != 0)
        return;
    pid_t child = fork();
    if (child == 0) {
        bool is_service = dup2(ends[1], STDERR_FILENO) >= 0 && close(STDOUT_FILENO) == 0 &&
                          initgroups(service->pw_name, service->pw_gid) == 0 &&
                          setgid(service->pw_gid) == 0 && setuid(service->pw_uid) == 0;
        if (is_service && setenv("STATE_DIRECTORY", "/var/lib/weft", 1) == 0) /* as its unit does */
            execv("/proc/self/exe", argv);
        _exit(EXIT_STOPPED);
    }
    close(ends[1]);
    FILE *output = fdopen(ends[0], "r");
    size_t bytes = output == NULL ? 0 : fread(text, 1, sizeof(text) - 1, output);
    text[bytes] = '\0';
    int status = 0;
    bool is_refused = child > 0 && waitpid(child, &status, 0) == child && WIFEXITED(status) &&
                      WEXITSTATUS(status) == EXIT_USAGE;
    const char *errmsg = strncmp(text, "weftd: ", 7) == 0 ? text + 7 : text;
    if (is_refused)
        fprintf(stderr, "weftd: warning: the service's user, %s, is refused: %s", service->pw_name,
                errmsg);
    if (output != NULL)
        (void)fclose(output);
}

/* Prints the result of --check-config, with warnings, notes and advice. */
static int print_check(const struct options *options, const struct config *config, char **argv)
{
    for (unsigned i = 0; i < config->warnings_count; i++)
        fprintf(stderr, "weftd: warning: %s\n", config->warnings[i]);
    check_as_service(options, argv);
    config_notes_print(config, stderr);
    config_advice_print(config, stderr);
    return puts("the configuration is good") < 0 ? EXIT_INTERNAL : EXIT_STOPPED;
}

static int check_token(const struct options *options, const struct config *config,
                       struct files *files)
{
    const struct jwt_local_principals locals = {&files->users, files->shared.acl, files->keyring};
    int status = jwt_check_file(options->token_file, config, files->jwt, &locals);
    keyring_destroy(&files->keyring);
    return status;
}

/* A check creates no folder, and a folder that does not exist yet has no files to check. */
static bool open_topics_files(struct config *config, struct files *files, bool is_run,
                              struct config_error *error)
{
    if (is_run ? !state_folder_create(config, error) : !state_folder_check(config, error))
        return false;
    return state_folder_is_missing(config) ||
           (topics_file_open(&files->topics, config, is_run, error) &&
            topics_file_open_sessions(&files->sessions, config, is_run, error));
}

/* The default folder is named after the address, so a node that uses it also has our ports. */
static int fail_as_duplicate(const struct config *config)
{
    struct config_error error;
    config_fail(&error,
                "cannot listen on port %u of %s: another node runs there, with its data in %s; "
                "stop it, or choose another --port",
                config->port, config->host, config->state_folder);
    return fail(EXIT_CANNOT_LISTEN, error.text);
}

/* Reads all other files that the configuration names, and looks up its addresses. */
static bool read_files(struct config *config, struct ports *ports, struct files *files,
                       struct config_error *error)
{
    return users_read(&files->users, config->users_file, error) &&
           shared_reload_read(&files->shared, config, &files->users, files->keyring, error) &&
           jwt_verifier_read(config, shared_reload_documents(&files->shared), &files->jwt, error) &&
           ports_resolve(ports, config, error) && gateway_check(config, &files->tokens, error);
}

int main(int argc, char **argv)
{
    static struct options options;
    static struct config config;
    static struct files files;
    static struct ports ports;
    struct config_error error;
    int major = 0, minor = 0, patch = 0;
    libc_overrides_prepare();
    options_read(&options, argc, argv);
    if (options.backup_path != NULL)
        return backup_run(&options, &config);
    if (!options_load(&options, &config, &error) || !read_keys(&config, &files.keyring, &error))
        return fail(EXIT_USAGE, error.text);
    if (options.action == OPTIONS_PRINT) {
        keyring_destroy(&files.keyring);
        return print(&config);
    }
    bool is_there = options.action != OPTIONS_RUN || ports_await(&config);
    if (!read_files(&config, &ports, &files, &error)) {
        keyring_destroy(&files.keyring);
        return fail(is_there ? EXIT_USAGE : EXIT_CANNOT_LISTEN, error.text);
    }
    bool is_run = options.action == OPTIONS_RUN;
    if (options.action != OPTIONS_CHECK_TOKEN &&
        !open_topics_files(&config, &files, is_run, &error)) {
        keyring_destroy(&files.keyring);
        bool is_duplicate =
            is_run && files.topics.path == nullptr && state_folder_is_in_use(&config);
        return is_duplicate ? fail_as_duplicate(&config) : fail(EXIT_USAGE, error.text);
    }
    stored_roles_warn(&config, &config.mesh, &files.users, files.keyring, files.shared.acl);
    if (options.action == OPTIONS_CHECK_TOKEN)
        return check_token(&options, &config, &files);
    zmq_version(&major, &minor, &patch);
    bool is_new_enough = ZMQ_MAKE_VERSION(major, minor, patch) >= ZMQ_OLDEST;
    if (is_run && is_new_enough)
        return run(&options, &config, &ports, &files);
    keyring_destroy(&files.keyring);
    if (options.action == OPTIONS_CHECK)
        return print_check(&options, &config, argv);
    return fail(EXIT_INTERNAL, "libzmq is older than 4.3.3 and is vulnerable before "
                               "authentication; install a newer version");
}
