/* cmd_init.c - all files are composed in memory first, and a failed write removes the others, so
 * the directory has either a complete setup or nothing. */
#include "client/ctl/cmd_init.h"

#include <arpa/inet.h>
#include <dirent.h>
#include <errno.h>
#include <limits.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "client/ctl/cmd_key.h"
#include "client/ctl/private_ca.h"
#include "common/deployment_settings.h"
#include "common/keystore.h"

enum {
    HOSTS_MAX = 64,         /* a node has no more seeds */
    HOSTS_BYTES_MAX = 3500, /* with the DNS name, they must fit a list in the configuration */
    HOST_BYTES = 254,
    LABEL_BYTES_MAX = 63,
    DATA_DIR_BYTES_MAX = 200,
    RELEASE_BYTES_MAX = 52, /* as in the chart */
    CHART_REPLICAS = 3,
    MAJORITY_HOSTS_MIN = 3, /* fewer have no majority while one restarts */
    MAJORITY_HOSTS_MAX = 7, /* at most four nodes hold a session */
    FILES_MAX = 20,
    SETTINGS_MAX = DEPLOYMENT_SETTINGS_MAX + 12,
    VALUE_BYTES = DATA_DIR_BYTES_MAX + 16,
    TEXT_BYTES = 32 * 1024, /* these limits keep every file below it */
};

#define DIGITS "0123456789"
#define LOWERCASE "abcdefghijklmnopqrstuvwxyz"
#define LABEL_CHARACTERS LOWERCASE "ABCDEFGHIJKLMNOPQRSTUVWXYZ" DIGITS "-_"

enum { MODE_SECRET = 0600, MODE_PUBLIC = 0644, MODE_DIRECTORY = 0700 };

struct setup {
    const char *folder, *dns_name, *release, *data_dir;
    uint64_t min_members; /* 0: not given */
    char kube_namespace[LABEL_BYTES_MAX + 2];
    unsigned hosts_count;
    bool has_ipv6, needs_majority;
    char seeds[TEXT_BYTES], web_names[TEXT_BYTES]; /* as the items of JSON lists */
    char servers[TEXT_BYTES], certified[TEXT_BYTES];
    struct keyfile cluster, server;
    struct private_ca ca;
    char password[CMD_KEY_SECRET_BYTES], token[CMD_KEY_SECRET_BYTES], hash[CMD_KEY_HASH_BYTES];
    size_t settings_count;
    struct setup_setting {
        const char *key;
        char json[VALUE_BYTES];
        bool is_written;
    } settings[SETTINGS_MAX];
    size_t files_count;
    struct setup_file {
        const char *path;
        unsigned mode;
        char text[TEXT_BYTES];
    } files[FILES_MAX];
};

static void __attribute__((format(printf, 2, 3)))
append(char text[TEXT_BYTES], const char *format, ...)
{
    size_t used = strlen(text);
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(text + used, TEXT_BYTES - used, format, arguments);
    va_end(arguments);
}

/* ---- the options ---- */

/* A numeric last label is a mistyped address. */
static bool is_dns_name(const char *name)
{
    for (const char *label = name;;) {
        size_t bytes = strspn(label, LABEL_CHARACTERS);
        if (bytes == 0 || bytes > LABEL_BYTES_MAX || label[0] == '-')
            return false;
        if (label[bytes] != '.')
            return label[bytes] == '\0' && strspn(label, DIGITS) < bytes &&
                   strlen(name) < HOST_BYTES;
        label += bytes + 1;
    }
}

/* Adds a name or an address to the certificate. Returns false if it is neither. */
static bool add_name(struct setup *setup, const char *name)
{
    static const uint8_t any[sizeof(struct in6_addr)];
    uint8_t address[sizeof any] = {0};
    bool is_address = inet_pton(strchr(name, ':') == NULL ? AF_INET : AF_INET6, name, address) == 1;
    if (is_address ? memcmp(address, any, sizeof any) == 0 : !is_dns_name(name))
        return false;
    append(setup->certified, "%s%s:%s", setup->certified[0] == '\0' ? "" : ",",
           is_address ? "IP" : "DNS", name);
    if (!is_address)
        append(setup->web_names, "%s\"%s\"", setup->web_names[0] == '\0' ? "" : ", ", name);
    return true;
}

static int parse_hosts(struct setup *setup, const char *hosts)
{
    if (hosts[0] == '\0' || strlen(hosts) > HOSTS_BYTES_MAX)
        return output_error_usage("--hosts takes 1 to %d bytes", HOSTS_BYTES_MAX);
    for (struct span rest = span_text(hosts); rest.bytes > 0; setup->hosts_count++) {
        char host[HOST_BYTES + 1], quoted[HOST_BYTES + 8];
        struct span entry = span_split(&rest, ',');
        (void)snprintf(host, sizeof host, "%.*s", (int)entry.bytes, (const char *)entry.data);
        bool is_ipv6 = strchr(host, ':') != NULL, is_first = setup->hosts_count == 0;
        (void)snprintf(quoted, sizeof quoted, is_ipv6 ? "\"[%s]\"" : "\"%s\"", host);
        if (setup->hosts_count == HOSTS_MAX)
            return output_error_usage("--hosts takes at most %d hosts; further nodes join without "
                                      "being listed",
                                      HOSTS_MAX);
        if (!add_name(setup, host))
            return output_error_usage(
                "--hosts takes DNS names or IP addresses, without ports, not '%s'", host);
        if (strcasestr(setup->seeds, quoted) != NULL)
            return output_error_usage("--hosts lists %s twice", host);
        append(setup->seeds, "%s%s", is_first ? "" : ", ", quoted);
        append(setup->servers, is_ipv6 ? "%s[%s]" : "%s%s", is_first ? "" : ",", host);
        setup->has_ipv6 = setup->has_ipv6 || is_ipv6;
    }
    return EXIT_COMPLETE;
}

static bool is_object_name(const char *name, size_t bytes_max)
{
    size_t bytes = strspn(name, LOWERCASE DIGITS "-");
    return bytes > 0 && bytes <= bytes_max && name[bytes] == '\0' && name[0] != '-' &&
           name[bytes - 1] != '-';
}

/* Adds the names of one of the chart's Services to the certificate. */
static void add_service(struct setup *setup, const char *suffix)
{
    static const char *const domains[] = {"", ".svc", ".svc.cluster.local"};
    append(setup->certified, ",DNS:%s%s", setup->release, suffix);
    for (size_t i = 0; i < sizeof domains / sizeof domains[0]; i++)
        append(setup->certified, ",DNS:%s%s.%s%s", setup->release, suffix, setup->kube_namespace,
               domains[i]);
}

static int parse_release(struct setup *setup)
{
    const char *given = setup->release, *slash = strchr(given, '/');
    memcpy(setup->kube_namespace, "default", sizeof "default");
    if (slash != NULL) {
        (void)snprintf(setup->kube_namespace, sizeof setup->kube_namespace, "%.*s",
                       (int)(slash - given), given);
        setup->release = slash + 1;
    }
    if (!is_object_name(setup->kube_namespace, LABEL_BYTES_MAX) ||
        !is_object_name(setup->release, RELEASE_BYTES_MAX) || strspn(setup->release, DIGITS) > 0)
        return output_error_usage("--helm takes [NAMESPACE/]RELEASE, of at most %d lowercase "
                                  "letters, digits and hyphens, a letter first, not '%s'",
                                  RELEASE_BYTES_MAX, given);
    add_service(setup, "");
    add_service(setup, "-internal");
    append(setup->servers, strchr(setup->dns_name, ':') != NULL ? "[%s]" : "%s", setup->dns_name);
    setup->hosts_count = CHART_REPLICAS;
    return EXIT_COMPLETE;
}

static int parse_safety(struct setup *setup, const char *safety)
{
    if (safety == NULL || strcmp(safety, "available") == 0)
        return EXIT_COMPLETE;
    if (strcmp(safety, "majority") != 0)
        return output_error_usage("--safety takes available or majority, not '%s'", safety);
    if (setup->min_members > 0)
        return output_error_usage("--safety majority sets writes.min_members; omit --min-members");
    if (setup->hosts_count < MAJORITY_HOSTS_MIN || setup->hosts_count > MAJORITY_HOSTS_MAX)
        return output_error_usage("--safety majority needs %d to %d hosts, but --hosts lists %u",
                                  MAJORITY_HOSTS_MIN, MAJORITY_HOSTS_MAX, setup->hosts_count);
    setup->needs_majority = true;
    setup->min_members = setup->hosts_count / 2 + 1;
    return EXIT_COMPLETE;
}

static int parse_options(const struct ctl *ctl, struct setup *setup)
{
    const char *hosts = ctl_flag(ctl, FLAG_HOSTS), *data_dir = ctl_flag(ctl, FLAG_DATA_DIR);
    setup->folder = ctl->words[0];
    setup->dns_name = ctl_flag(ctl, FLAG_DNS_NAME);
    setup->release = ctl_flag(ctl, FLAG_HELM);
    setup->data_dir = data_dir == NULL ? "/var/lib/weft" : data_dir;
    if ((hosts == NULL) == (setup->release == NULL))
        return output_error_usage("give either --hosts HOST,.. or --helm RELEASE");
    if (setup->dns_name == NULL || !add_name(setup, setup->dns_name))
        return output_error_usage("--dns-name must be the name or address that clients connect "
                                  "to, as in live.example.org");
    size_t bytes = strspn(setup->data_dir, LABEL_CHARACTERS "./ +@");
    if (bytes == 0 || bytes > DATA_DIR_BYTES_MAX || setup->data_dir[bytes] != '\0')
        return output_error_usage("--data-dir takes 1 to %d letters, digits, spaces and ./-_+@",
                                  DATA_DIR_BYTES_MAX);
    if (hosts == NULL && data_dir != NULL)
        return output_error_usage("--data-dir does not apply to --helm: the chart mounts volumes");
    int code = hosts != NULL ? parse_hosts(setup, hosts) : parse_release(setup);
    if (code == EXIT_COMPLETE && !ctl_count(ctl, FLAG_MIN_MEMBERS, "--min-members", 1,
                                            setup->hosts_count, 0, &setup->min_members))
        return EXIT_USAGE;
    return code == EXIT_COMPLETE ? parse_safety(setup, ctl_flag(ctl, FLAG_SAFETY)) : code;
}

/* ---- the settings ---- */

static void add_setting(struct setup *setup, const char *key, const char *json)
{
    struct setup_setting *setting = &setup->settings[setup->settings_count++];
    setting->key = key;
    (void)snprintf(setting->json, sizeof setting->json, "%s", json);
}

static void add_min_members(struct setup *setup)
{
    char json[16];
    (void)snprintf(json, sizeof json, "%u",
                   setup->min_members == 0 ? 1 : (unsigned)setup->min_members);
    add_setting(setup, "writes.min_members", json);
}

/* The size is known, so even the first start can wait for all nodes. The files are named, so that
 * a backup finds them outside the service too. The chart derives all but expect_strict. */
static void add_cluster_settings(struct setup *setup)
{
    char json[VALUE_BYTES];
    bool is_chart = setup->release != nullptr;
    (void)snprintf(json, sizeof json, "%u", setup->hosts_count);
    if (!is_chart)
        add_setting(setup, "expect", json);
    add_setting(setup, "expect_strict", "true");
    if (!is_chart) {
        (void)snprintf(json, sizeof json, "\"%s/topics\"", setup->data_dir);
        add_setting(setup, "topics.file", json);
        (void)snprintf(json, sizeof json, "\"%s/shared\"", setup->data_dir);
        add_setting(setup, "shared.file", json);
    }
    for (const struct deployment_setting *row = deployment_settings; row->key != nullptr; row++) {
        if (!is_chart || !row->is_in_chart)
            add_setting(setup, row->key, row->json);
    }
}

/* Appends the settings with one line for each section, as YAML for Helm and otherwise as JSON. */
static void append_settings(struct setup *setup, char text[TEXT_BYTES])
{
    const char *quote = setup->release == NULL ? "\"" : "";
    const struct setup_setting *end = setup->settings + setup->settings_count;
    for (struct setup_setting *first = setup->settings; first < end; first++) {
        size_t bytes = strcspn(first->key, ".");
        bool is_section = first->key[bytes] == '.';
        if (first->is_written)
            continue;
        append(text, "  %s%.*s%s: ", quote, (int)bytes, first->key, quote);
        for (struct setup_setting *at = first; is_section && at < end; at++) {
            if (strncmp(at->key, first->key, bytes + 1) != 0)
                continue;
            append(text, "%s %s%s%s: %s", at == first ? "{" : ",", quote, at->key + bytes + 1,
                   quote, at->json);
            at->is_written = true;
        }
        append(text, "%s%s\n", is_section ? " }" : first->json, setup->release == NULL ? "," : "");
    }
}

/* ---- the files ---- */

static const char *generate_secrets(struct setup *setup)
{
    setup->cluster = (struct keyfile){.name = "cluster"};
    setup->server = (struct keyfile){.name = "server"};
    if (!keystore_generate(&setup->cluster) || !keystore_generate(&setup->server))
        return "this libzmq was built without CURVE";
    if (!cmd_key_generate_secret(setup->password) || !cmd_key_generate_secret(setup->token) ||
        !cmd_key_hash_secret(setup->password, setup->hash))
        return "libsodium failed to create the password";
    return private_ca_generate(&setup->ca, setup->certified);
}

/* Returns the new file's empty text. */
static char *add_file(struct setup *setup, const char *path, unsigned mode)
{
    struct setup_file *file = &setup->files[setup->files_count++];
    *file = (struct setup_file){.path = path, .mode = mode};
    return file->text;
}

static void add_key(struct setup *setup, const char *path, unsigned mode,
                    const struct keyfile *pair)
{
    struct keyfile key = *pair;
    struct writer writer;
    if (mode != MODE_SECRET)
        key.secret_key[0] = '\0';
    writer_init(&writer, add_file(setup, path, mode), TEXT_BYTES - 1);
    keyfile_encode(&key, &writer);
    keyfile_wipe(&key, sizeof key);
}

static void add_node_keys(struct setup *setup)
{
    add_key(setup, "node/cluster.key_secret", MODE_SECRET, &setup->cluster);
    add_key(setup, "node/server.key_secret", MODE_SECRET, &setup->server);
    add_key(setup, "node/server.key", MODE_PUBLIC, &setup->server);
    append(add_file(setup, "node/users", MODE_SECRET), "admin %s admin\n", setup->hash);
    /* The chart's ServiceMonitor sends the whole file as the token. */
    append(add_file(setup, "node/tokens", MODE_SECRET), "%s%s", setup->token,
           setup->release == NULL ? "\n" : "");
}

static void add_node_certificate(struct setup *setup)
{
    append(add_file(setup, "node/tls.crt", MODE_PUBLIC), "%s", setup->ca.server.certificate);
    append(add_file(setup, "node/tls.key", MODE_SECRET), "%s", setup->ca.server.key);
    append(add_file(setup, "node/ca.crt", MODE_PUBLIC), "%s", setup->ca.authority.certificate);
}

static void add_host_files(struct setup *setup)
{
    const char *host = setup->has_ipv6 ? "\"::\"" : "\"0.0.0.0\"";
    (void)add_file(setup, "node", MODE_DIRECTORY);
    add_node_keys(setup);
    add_node_certificate(setup);
    add_cluster_settings(setup);
    add_min_members(setup);
    if (setup->needs_majority) {
        add_setting(setup, "sessions.safety", "\"majority\"");
        add_setting(setup, "topics.fsync", "\"always\"");
    }
    add_setting(setup, "mqtt.host", host);
    add_setting(setup, "mqtt.certificate", "\"tls.crt\"");
    add_setting(setup, "mqtt.certificate_key", "\"tls.key\"");
    char *config = add_file(setup, "node/weft.json", MODE_PUBLIC);
    append(config,
           "{ // The same for all nodes. `weftd --print-config` describes every setting.\n"
           "  // A node is named after its machine, and advertises its first external address.\n"
           "  \"host\": %s,\n"
           "  \"seeds\": [%s],\n",
           host, setup->seeds);
    append_settings(setup, config);
    append(config,
           "  \"curve\": { \"cluster_key_file\": \"cluster.key_secret\",\n"
           "             \"client_key_file\": \"server.key_secret\", \"clients\": \"any\" },\n"
           "  \"auth\": { \"users_file\": \"users\" },\n"
           "  \"permissions\": { \"admin\": [\"*\"] },\n"
           "  \"web\": { \"host\": %s, \"api\": true, \"token_file\": \"tokens\",\n"
           "           \"names\": [%s],\n"
           "           \"certificate\": \"tls.crt\", \"certificate_key\": \"tls.key\" }\n"
           "}\n",
           host, setup->web_names);
}

/* Appends a Secret with the files that `add_files` adds, which are not written by themselves. */
static void append_secret(struct setup *setup, char yaml[TEXT_BYTES], const char *suffix,
                          const char *type, void (*add_files)(struct setup *setup))
{
    size_t first = setup->files_count;
    add_files(setup);
    append(yaml, "---\napiVersion: v1\nkind: Secret\nmetadata:\n  name: \"%s%s\"\ntype: %s\n",
           setup->release, suffix, type);
    append(yaml, "stringData:\n");
    for (size_t i = first; i < setup->files_count; i++) {
        const struct setup_file *file = &setup->files[i];
        struct span rest = span_text(file->text);
        append(yaml, "  %s: |%s\n", file->path + strlen("node/"),
               strchr(file->text, '\n') == NULL ? "-" : "");
        while (rest.bytes > 0) {
            struct span line = span_split(&rest, '\n');
            append(yaml, "    %.*s\n", (int)line.bytes, (const char *)line.data);
        }
    }
    setup->files_count = first;
}

static void add_helm_files(struct setup *setup)
{
    char *secrets = add_file(setup, "secrets.yaml", MODE_SECRET);
    append_secret(setup, secrets, "", "Opaque", add_node_keys);
    append_secret(setup, secrets, "-tls", "kubernetes.io/tls", add_node_certificate);
    char *values = add_file(setup, "values.yaml", MODE_PUBLIC);
    append(values,
           "# Values for weft's Helm chart. Its own values.yaml describes all of them.\n"
           "keys: { secret: \"%s\", clusterKey: cluster, serverKey: server }\n"
           "web: { tlsSecret: %s-tls, names: [%s] }\n"
           "mqtt: { tlsSecret: %s-tls }\n"
           "networkPolicy: { enabled: true }\n"
           "config:\n"
           "  web: { token_file: /keys/secret/tokens }\n",
           setup->release, setup->release, setup->web_names, setup->release);
    add_cluster_settings(setup);
    /* For a majority, the chart derives writes.min_members from its replicas. */
    if (!setup->needs_majority && setup->min_members > 0)
        add_min_members(setup);
    append_settings(setup, values);
    if (setup->needs_majority)
        append(values, "safety: majority\n");
}

static void append_export(char script[TEXT_BYTES], const char *variable, const char *folder,
                          const char *file)
{
    append(script, "export %s='", variable);
    for (const char *at = folder; *at != '\0'; at++)
        append(script, *at == '\'' ? "'\\%c'" : "%c", *at);
    append(script, "/admin/%s'\n", file);
}

static void add_admin_files(struct setup *setup, const char *full_path)
{
    (void)add_file(setup, "admin", MODE_DIRECTORY);
    append(add_file(setup, "admin/password", MODE_SECRET), "%s\n", setup->password);
    append(add_file(setup, "admin/metrics-token", MODE_SECRET), "%s", setup->token);
    append(add_file(setup, "admin/ca.crt", MODE_PUBLIC), "%s", setup->ca.authority.certificate);
    append(add_file(setup, "admin/ca.key", MODE_SECRET), "%s", setup->ca.authority.key);
    add_key(setup, "admin/cluster.key", MODE_PUBLIC, &setup->cluster);
    add_key(setup, "admin/server.key", MODE_PUBLIC, &setup->server);
    char *script = add_file(setup, "admin/env", MODE_PUBLIC);
    append(script,
           "# Source this file to run weftctl as the administrator.\n"
           "export WEFT_SERVER='%s' WEFT_USER=admin\n",
           setup->servers);
    append_export(script, "WEFT_SERVER_KEY", full_path, "server.key");
    append_export(script, "WEFT_PASSWORD_FILE", full_path, "password");
}

/* ---- writing ---- */

bool cmd_init_claim_folder(const char *path)
{
    const struct dirent *entry;
    if (mkdir(path, MODE_DIRECTORY) == 0)
        return true;
    DIR *folder = errno == EEXIST ? opendir(path) : NULL;
    if (folder == NULL)
        return false;
    bool is_empty = true;
    while (is_empty && (entry = readdir(folder)) != NULL)
        is_empty = strcmp(entry->d_name, ".") == 0 || strcmp(entry->d_name, "..") == 0;
    closedir(folder);
    errno = ENOTEMPTY;
    return is_empty;
}

static int write_files(const struct setup *setup)
{
    char path[PATH_MAX + 32];
    for (size_t i = 0; i < setup->files_count; i++) {
        const struct setup_file *file = &setup->files[i];
        (void)snprintf(path, sizeof path, "%s/%s", setup->folder, file->path);
        if (file->mode == MODE_DIRECTORY
                ? mkdir(path, MODE_DIRECTORY) == 0
                : keystore_write_text(path, file->mode, file->text, strlen(file->text)))
            continue;
        int code = output_error_report("INTERNAL", "cannot write %s: %s", path, strerror(errno));
        for (size_t left = i; left > 0; left--) {
            (void)snprintf(path, sizeof path, "%s/%s", setup->folder, setup->files[left - 1].path);
            (void)remove(path);
        }
        return code;
    }
    return EXIT_COMPLETE;
}

static int report_files(const struct ctl *ctl, const struct setup *setup)
{
    static const struct output_column columns[] = {
        {"file", "FILE", NULL, OUTPUT_TEXT, false},
        {"is_secret", "SECRET", NULL, OUTPUT_YES, false},
    };
    char footer[TEXT_BYTES] = "";
    const char *folder = setup->folder;
    const struct output_view view = {.list = "files", OUTPUT_COLUMNS(columns), .footer = footer};
    if (setup->release != NULL)
        append(footer,
               "Next: kubectl -n %s create -f %s/secrets.yaml; "
               "helm -n %s install %s CHART -f %s/values.yaml",
               setup->kube_namespace, folder, setup->kube_namespace, setup->release, folder);
    else
        append(footer,
               "Copy %s/node/* to /etc/weft on every host, owned by weft, and start weftd. Then: "
               ". %s/admin/env; weftctl check cluster --nodes %u",
               folder, folder, setup->hosts_count);
    cJSON *document = cJSON_CreateObject();
    cJSON *rows = cJSON_AddArrayToObject(document, "files");
    for (size_t i = 0; rows != NULL && i < setup->files_count; i++) {
        if (setup->files[i].mode == MODE_DIRECTORY)
            continue;
        cJSON *row = cJSON_CreateObject();
        cJSON_AddStringToObject(row, "file", setup->files[i].path);
        cJSON_AddBoolToObject(row, "is_secret", setup->files[i].mode == MODE_SECRET);
        cJSON_AddItemToArray(rows, row);
    }
    return output_finish(&ctl->output, document, &view);
}

static int create_setup(const struct ctl *ctl, struct setup *setup)
{
    char full_path[PATH_MAX];
    const char *errmsg = generate_secrets(setup);
    if (errmsg != NULL)
        return output_error_report("INTERNAL", "%s", errmsg);
    if (!cmd_init_claim_folder(setup->folder) || realpath(setup->folder, full_path) == NULL)
        return output_error_report("INVALID_ARGUMENT",
                                   "cannot use %s: %s; init needs a new or empty directory",
                                   setup->folder, strerror(errno));
    if (setup->release != NULL)
        add_helm_files(setup);
    else
        add_host_files(setup);
    add_admin_files(setup, full_path);
    int code = write_files(setup);
    return code == EXIT_COMPLETE ? report_files(ctl, setup) : code;
}

int cmd_init_run(struct ctl *ctl)
{
    struct setup *setup = calloc(1, sizeof *setup);
    if (setup == NULL)
        return output_error_report("INTERNAL", "out of memory");
    int code = parse_options(ctl, setup);
    if (code == EXIT_COMPLETE)
        code = create_setup(ctl, setup);
    keyfile_wipe(setup, sizeof *setup);
    free(setup);
    return code;
}
