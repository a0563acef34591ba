#include "daemon/config/options.h"

#include <argp.h>
#include <stdio.h>
#include <sys/stat.h>

#include "daemon/config/config_check.h"
#include "daemon/config/config_file.h"

enum {
    OPTION_CLUSTER = 256,
    OPTION_ZONE,
    OPTION_HOST,
    OPTION_INSECURE,
    OPTION_KEY,
    OPTION_PEERS,
    OPTION_CLIENTS,
    OPTION_PORT,
    OPTION_ADVERTISE,
    OPTION_SEED,
    OPTION_EXPECT,
    OPTION_MEMORY,
    OPTION_WEB,
    OPTION_MQTT,
    OPTION_SET,
    OPTION_LOG_LEVEL,
    OPTION_LOG_JSON,
    OPTION_CHECK,
    OPTION_CHECK_TOKEN,
    OPTION_PRINT,
    OPTION_BACKUP,
    OPTION_STALE,
    OPTION_VERIFY,
    OPTION_RESTORE,
    OPTION_SHARD,
};

static const struct argp_option flags[] = {
    {.doc = "Identity:", .group = 1},
    {"name", 'n', "NAME", 0, "unique in the cluster (default HOSTNAME-PORT)", 1},
    {"cluster", OPTION_CLUSTER, "NAME", 0, "cluster name (default weft)", 1},
    {"zone", OPTION_ZONE, "NAME", 0, "requests prefer handlers in the caller's zone", 1},
    {.doc = "Listening:", .group = 2},
    {"host", OPTION_HOST, "HOST", 0, "name or address to listen on (default 127.0.0.1)", 2},
    {"port", OPTION_PORT, "N", 0,
     "N clients, N+1 gossip, N+2 forward (default 7310); 0: any free ports, and no files unless "
     "topics.file is set",
     2},
    {"advertise", OPTION_ADVERTISE, "HOST", 0,
     "host advertised to peers and clients (default --host, else the first external address)", 2},
    {"insecure", OPTION_INSECURE, NULL, 0,
     "allow a non-loopback host without keys: for private networks only", 2},
    {"web", OPTION_WEB, NULL, 0,
     "serve WebSocket clients, the dashboard, health checks and metrics on 127.0.0.1:8310 "
     "(settings web.*); the HTTP API also needs web.api",
     2},
    {"mqtt", OPTION_MQTT, NULL, 0, "serve MQTT clients on 127.0.0.1:1883 (settings mqtt.*)", 2},
    {.doc = "Keys (CURVE), all three or none:", .group = 6},
    {"key", OPTION_KEY, "FILE", 0, "this node's secret key, created by weftctl key new NAME", 6},
    {"peers", OPTION_PEERS, "FOLDER", 0, "public keys of all nodes, including this one", 6},
    {"clients", OPTION_CLIENTS, "FOLDER", 0,
     "public keys of clients; or any: accept every key, and let auth decide who may connect", 6},
    {.doc = "Joining a cluster:", .group = 3},
    {"seed", OPTION_SEED, "HOST[:7311],..", 0, "gossip addresses of any nodes in the cluster", 3},
    {"expect", OPTION_EXPECT, "N", 0,
     "report ready only when N members are alive (default auto: after a restart, wait for the "
     "members that were alive at the stop)",
     3},
    {.doc = "Configuration:", .group = 4},
    {"config", 'c', "FILE", 0, "JSON with comments; - is standard input", 4},
    {"set", OPTION_SET, "KEY=VALUE", 0, "any setting, as in --set gossip.period_ms=400", 4},
    {"memory", OPTION_MEMORY, NULL, 0,
     "keep no topics and sessions on disk (default: in $STATE_DIRECTORY, $XDG_STATE_HOME/weft or "
     "~/.local/state/weft)",
     4},
    {"check-config", OPTION_CHECK, NULL, 0, "validate the configuration: exit 0 or 2", 4},
    {"check-token", OPTION_CHECK_TOKEN, "FILE", 0,
     "verify a JWT (- is standard input), and print its principal, roles and claims or the failed "
     "check: exit 0, or 1 if it is denied",
     4},
    {"print-config", OPTION_PRINT, NULL, 0,
     "print each setting with its value, source and description", 4},
    {.doc = "Backup, without starting a node:", .group = 7},
    {"backup", OPTION_BACKUP, "FILE", 0,
     "save topics.file and shared.file, also while their node runs; - is standard output", 7},
    {"stale", OPTION_STALE, NULL, 0,
     "with --backup: also if the node is cut off from its cluster, or cannot write its files", 7},
    {"verify", OPTION_VERIFY, "FILE", 0, "check a backup, topics file or shared file: exit 0 or 1",
     7},
    {"restore", OPTION_RESTORE, "FILE", 0, "create topics.file and shared.file from a backup", 7},
    {"shard", OPTION_SHARD, "I/N", 0,
     "with --restore: only the sessions of node I of N, counted from 0", 7},
    {.doc = "Logging, to standard error:", .group = 5},
    {"log-level", OPTION_LOG_LEVEL, "LEVEL", 0, "error, warn, info or debug (default info)", 5},
    {"log-json", OPTION_LOG_JSON, NULL, 0, "write log lines as JSON objects", 5},
    {.doc = "Help:", .group = -1},
    {0},
};

/* argp prints the text before \v above the list of flags, and the rest below it. */
static const char manual[] =
    "weftd - a node of a weft cluster: a client of any node reaches the whole cluster.\v"
    "Examples:\n"
    "  weftd                                      one node, on 127.0.0.1:7310\n"
    "  weftd --port 7320 --seed :7311             a second one joins it\n"
    "  weftd --port 0 --seed :7311                a third, on free ports and without files\n"
    "  weftd -c weft.json --host 10.0.0.12 --insecure --seed 10.0.0.11,10.0.0.13\n"
    "                                             with auth, permissions in the file\n"
    "  weftd --key eu-a.key_secret --peers peers --clients clients\n"
    "                                             encrypted: weftctl key new --help\n"
    "  weftd --print-config | less                all settings, with descriptions\n\n"
    "Defaults are overridden by the file, then by the environment (WEFT_ and the key: WEFT_SEEDS, "
    "WEFT_GOSSIP_PERIOD_MS), then by flags.\n\n"
    "Signals: SIGTERM moves the clients to other nodes and shuts down, SIGINT moves them only if "
    "drain.limit is set, and a second signal stops waiting. SIGHUP reloads the configuration.\n"
    "Exit: 0 stopped on request, 1 internal error or unsaved data, 2 usage or configuration, 3 "
    "cannot listen, 4 "
    "refused by the cluster.\n";

static void options_setting(struct argp_state *state, const char *name, size_t bytes,
                            const char *value)
{
    struct options *options = state->input;
    if (options->count == OPTIONS_SETTINGS_MAX)
        argp_error(state, "more than %d settings; use a file", OPTIONS_SETTINGS_MAX);
    struct options_setting *setting = &options->settings[options->count++];
    if (bytes >= sizeof(setting->name))
        argp_error(state, "--set: unknown setting '%.80s'; --print-config lists all settings",
                   name);
    snprintf(setting->name, sizeof(setting->name), "%.*s", (int)bytes, name);
    setting->value = value;
}

static void options_set(struct argp_state *state, const char *text)
{
    const char *equals = strchr(text, '=');
    if (equals == NULL || equals == text)
        argp_error(state, "--set takes KEY=VALUE, as in --set gossip.period_ms=400, not '%.80s'",
                   text);
    else
        options_setting(state, text, (size_t)(equals - text), equals + 1);
}

/* Adds to the list of seeds, because --seed may be given several times. */
static void options_seed(struct argp_state *state, const char *text)
{
    struct options *options = state->input;
    size_t used = strlen(options->seeds);
    size_t space = sizeof(options->seeds) - used;
    int wanted = snprintf(options->seeds + used, space, "%s%s", used > 0 ? "," : "", text);
    if (wanted < 0 || (size_t)wanted >= space)
        argp_error(state, "--seed: the list is longer than %d bytes", CONFIG_LIST_BYTES - 1);
    if (used == 0)
        options_setting(state, "seeds", strlen("seeds"), options->seeds);
}

static void set_action(struct argp_state *state, enum options_action action, const char *path)
{
    struct options *options = state->input;
    if (options->action != OPTIONS_RUN && (path != NULL || options->backup_path != NULL))
        argp_error(state,
                   "--backup, --verify and --restore cannot be combined with another action");
    options->action = action;
    options->backup_path = path;
}

/* The flags that stand for one setting each. */
static const struct {
    int flag;
    const char *key;
} shorthands[] = {
    {'n', "name"},
    {OPTION_CLUSTER, "cluster"},
    {OPTION_ZONE, "zone"},
    {OPTION_HOST, "host"},
    {OPTION_INSECURE, "insecure"},
    {OPTION_KEY, "curve.key_file"},
    {OPTION_PEERS, "curve.peers"},
    {OPTION_CLIENTS, "curve.clients"},
    {OPTION_PORT, "port"},
    {OPTION_ADVERTISE, "advertise"},
    {OPTION_EXPECT, "expect"},
    {OPTION_WEB, "web.on"},
    {OPTION_MQTT, "mqtt.on"},
    {OPTION_LOG_LEVEL, "log.level"},
    {OPTION_LOG_JSON, "log.json"},
};

static error_t parse_flag(int flag, char *argument, struct argp_state *state)
{
    struct options *options = state->input;
    for (size_t i = 0; i < sizeof(shorthands) / sizeof(shorthands[0]); i++) {
        const char *key = shorthands[i].key;
        if (shorthands[i].flag == flag) {
            options_setting(state, key, strlen(key), argument != NULL ? argument : "true");
            return 0;
        }
    }
    switch (flag) {
    case 'c':
        options->file = argument;
        return 0;
    case OPTION_SEED:
        options_seed(state, argument);
        return 0;
    case OPTION_MEMORY:
        options_set(state, "topics.file=");
        return 0;
    case OPTION_SET:
        options_set(state, argument);
        return 0;
    case OPTION_CHECK:
        set_action(state, OPTIONS_CHECK, NULL);
        return 0;
    case OPTION_CHECK_TOKEN:
        set_action(state, OPTIONS_CHECK_TOKEN, NULL);
        options->token_file = argument;
        return 0;
    case OPTION_PRINT:
        set_action(state, OPTIONS_PRINT, NULL);
        return 0;
    case OPTION_BACKUP:
        set_action(state, OPTIONS_BACKUP, argument);
        return 0;
    case OPTION_STALE:
        options->accepts_stale = true;
        return 0;
    case OPTION_VERIFY:
        set_action(state, OPTIONS_VERIFY, argument);
        return 0;
    case OPTION_RESTORE:
        set_action(state, OPTIONS_RESTORE, argument);
        return 0;
    case OPTION_SHARD:
        options->shard = argument;
        return 0;
    case ARGP_KEY_END:
        if (options->shard != NULL && options->action != OPTIONS_RESTORE)
            argp_error(state, "--shard requires --restore");
        if (options->accepts_stale && options->action != OPTIONS_BACKUP)
            argp_error(state, "--stale requires --backup");
        return 0;
    case ARGP_KEY_ARG:
        argp_error(state, "unexpected argument '%.80s': weftd takes only flags", argument);
        return EINVAL;
    default:
        return ARGP_ERR_UNKNOWN;
    }
}

void options_read(struct options *options, int argc, char **argv)
{
    static char name[] = "weftd"; /* the prefix of messages, without the program's path */
    static const struct argp parser = {.options = flags, .parser = parse_flag, .doc = manual};
    argp_program_version = "weftd " WEFT_VERSION;
    argp_err_exit_status = 2;
    *options = (struct options){.action = OPTIONS_RUN};
    if (argc > 0)
        argv[0] = name;
    argp_parse(&parser, argc, argv, 0, NULL, options);
    options->file_stamp = options_file_stamp(options);
}

uint64_t options_file_stamp(const struct options *options)
{
    struct stat status;
    if (options->file == NULL || stat(options->file, &status) != 0 || !S_ISREG(status.st_mode))
        return 0;
    uint64_t changed_ns =
        (uint64_t)status.st_ctim.tv_sec * 1000000000U + (uint64_t)status.st_ctim.tv_nsec;
    return changed_ns ^ (uint64_t)status.st_ino << 32 ^ (uint64_t)status.st_size;
}

bool options_merge(const struct options *options, struct config *config, struct config_error *error)
{
    config_defaults(config);
    if (options->file != NULL && !config_file_read(config, options->file, error))
        return false;
    if (!config_environment(config, error))
        return false;
    for (size_t i = 0; i < options->count; i++) {
        const struct options_setting *setting = &options->settings[i];
        if (!config_set_named(config, setting->name, setting->value, CONFIG_FLAG, error))
            return false;
    }
    return true;
}

bool options_load(const struct options *options, struct config *config, struct config_error *error)
{
    return options_merge(options, config, error) && config_check_all(config, error);
}
