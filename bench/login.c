#include "bench/login.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#include "client/lib/cluster.h"
#include "client/lib/net/tls.h"
#include "common/keystore.h"
#include "common/text_file.h"

enum { LOGIN_BYTES_MAX = 65535 }; /* MQTT's limit */

/* Returns the file's first line, or NULL after printing the reason. */
static const char *read_password(const char *path, const char *source)
{
    static char text[LOGIN_BYTES_MAX + 8]; /* enough to notice a longer line after a BOM */
    FILE *file = strcmp(path, "-") == 0 ? stdin : fopen(path, "re");
    size_t bytes = file == NULL ? 0 : fread(text, 1, sizeof text - 1, file);
    const char *problem = NULL;
    char *line = text + text_file_bom_bytes(text, bytes, &problem);
    if (file == NULL || ferror(file))
        problem = strerror(errno);
    if (file != NULL && file != stdin)
        fclose(file);
    line[strcspn(line, "\r\n")] = '\0';
    if (problem == NULL)
        return line;
    fprintf(stderr, "weftbench: %s %s: %s\n", source, path, problem);
    return NULL;
}

static bool can_trust(const char *ca_file)
{
    char errmsg[TLS_ERRMSG_BYTES];
    struct tls_ca *list = NULL;
    bool is_usable = tls_ca_get(&list, ca_file, errmsg) != NULL;
    if (!is_usable)
        fprintf(stderr, "weftbench: --ca: %s\n", errmsg);
    tls_ca_clear(&list);
    return is_usable;
}

static bool can_use_keys(const struct bench_settings *settings)
{
    char errmsg[KEYSTORE_ERRMSG_BYTES];
    const struct weft_options options = {.key_file = settings->key_file,
                                         .server_keys = settings->server_keys};
    bool is_usable = weft_check_keys(&options, errmsg, sizeof errmsg);
    if (!is_usable)
        fprintf(stderr, "weftbench: %s\n", errmsg);
    return is_usable;
}

static bool is_too_long(const char *text)
{
    return text != NULL && strlen(text) > LOGIN_BYTES_MAX;
}

bool login_load(struct bench_settings *settings, const char *password_file, const char *source)
{
    if (password_file != NULL &&
        (settings->password = read_password(password_file, source)) == NULL)
        return false;
    if (password_file == NULL && settings->user != NULL)
        settings->password = getenv("WEFT_PASSWORD");
    if (is_too_long(settings->user) || is_too_long(settings->password)) {
        fprintf(stderr, "weftbench: --user and the password take at most %d bytes\n",
                LOGIN_BYTES_MAX);
        return false;
    }
    return can_use_keys(settings) && (settings->ca_file == NULL || can_trust(settings->ca_file));
}

struct weft_client *login_new_client(const struct bench_settings *settings,
                                     const struct weft_options *options)
{
    struct weft_options all = *options;
    all.key_file = settings->key_file;
    all.server_keys = settings->server_keys;
    if (all.principal == NULL) {
        all.principal = settings->user;
        all.credentials = settings->password;
        all.credentials_bytes = settings->password == NULL ? 0 : strlen(settings->password);
    }
    struct weft_client *client = weft_new(&all);
    if (client != NULL && settings->ca_file != NULL)
        (void)weft_trust(client, settings->ca_file); /* login_load has validated the file */
    return client;
}

struct weft_client *login_new_client_at(const struct bench_settings *settings,
                                        const struct weft_options *options, uint32_t server)
{
    struct weft_options all = *options;
    char *list = NULL;
    size_t bytes = 0;
    FILE *out = open_memstream(&list, &bytes);
    if (out == NULL)
        return NULL;
    for (uint32_t i = 0;
         i < (settings->fails_over || settings->follows ? settings->servers_count : 1); i++)
        fprintf(out, "%s%s", i == 0 ? "" : ",",
                settings->servers[(server + i) % settings->servers_count]);
    bool is_listed = fclose(out) == 0;
    all.servers = list;
    all.no_reconnect = !settings->reconnects;
    struct weft_client *client = is_listed ? login_new_client(settings, &all) : NULL;
    free(list);
    if (client != NULL && settings->follows) /* also if the cluster begins with one node */
        cluster_accept_any_node(client);
    return client;
}

void login_name_node(const struct bench_settings *settings, const struct weft_client *client,
                     uint32_t server, char names[BENCH_NODES_MAX][BENCH_NAME_BYTES])
{
    if (!(settings->fails_over || settings->follows) ||
        cluster_is_at(client, settings->servers[server]))
        snprintf(names[server], BENCH_NAME_BYTES, "%s", weft_node(client));
}

void login_warn_unreachable(const struct weft_client *client)
{
    static bool is_printed;
    if (is_printed || weft_is_closed(client) || weft_last_failure(client)[0] == '\0')
        return;
    is_printed = true;
    const char *failure = weft_last_failure(client);
    fprintf(stderr, "weftbench: %s%s trying\n", failure,
            failure[strlen(failure) - 1] == '?' ? " Still" : "; still");
}
