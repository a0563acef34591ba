/* target.c - chooses the servers of a run. */
#include "bench/target.h"

#include <stdio.h>
#include <stdlib.h>

#define ADDRESSES "1 to 64 addresses such as 127.0.0.1:7310,:7320 with ports from 1 to 65535"

static bool has_port(const char *address)
{
    const char *port = strrchr(address, ':') + 1; /* split_servers has put one there */
    char *end = NULL;
    unsigned long number = strtoul(port, &end, 10);
    return end != port && *end == '\0' && *port != '-' && number > 0 && number <= UINT16_MAX;
}

/* "a:1,tcp://b,:2" -> full addresses. Those with ws:// or wss:// are complete. */
static bool split_servers(struct bench_settings *settings, char *list)
{
    const char *const ports[] = {":7310", settings->uses_tls ? ":8883" : ":1883", ":4222"};
    if (strcasestr(list, "ws://") != NULL || strcasestr(list, "wss://") != NULL)
        settings->transport = TRANSPORT_WEBSOCKET;
    bool is_web = settings->transport == TRANSPORT_WEBSOCKET;
    char *rest = NULL;
    for (char *word = strtok_r(list, ",", &rest); word != NULL; word = strtok_r(NULL, ",", &rest)) {
        if (strncasecmp(word, "tcp://", 6) == 0 && word[6] != '\0')
            word += 6;
        bool is_complete = strstr(word, "://") != NULL;
        if (is_complete && !is_web)
            return false;
        const char *scheme = is_web && !is_complete ? "ws://" : "";
        const char *host = word[0] == ':' ? "127.0.0.1" : "";
        const char *port = strchr(word, ':') != NULL ? ""
                           : is_web                  ? ":8310"
                                                     : ports[settings->protocol];
        char *address = NULL;
        if (settings->servers_count == BENCH_NODES_MAX ||
            asprintf(&address, "%s%s%s%s", scheme, host, word, port) < 0)
            return false;
        settings->servers[settings->servers_count++] = address;
        if (!is_complete && !has_port(address))
            return false;
    }
    return settings->servers_count > 0;
}

static const char *read_variable(const char *name)
{
    const char *value = getenv(name);
    return value == NULL || *value == '\0' ? NULL : value;
}

/* `capacity` overloads its cluster, and a shell may be set up for one in production. The other
 * protocols and transports have other ports. */
static bool uses_environment(const struct bench_settings *settings)
{
    return settings->mode == MODE_SINGLE && settings->protocol == PROTOCOL_WEFT &&
           settings->transport == TRANSPORT_ZMQ;
}

static void read_login(struct bench_settings *settings, const char **password_file)
{
    if (settings->server_keys == NULL)
        settings->server_keys = read_variable("WEFT_SERVER_KEY");
    if (settings->key_file == NULL)
        settings->key_file = read_variable("WEFT_KEY");
    /* A login is taken as a whole, so that another user is not given this one's password. */
    if (settings->user == NULL && *password_file == NULL) {
        settings->user = read_variable("WEFT_USER");
        *password_file = read_variable("WEFT_PASSWORD_FILE");
    }
}

const char *target_choose(struct bench_settings *settings, char *servers,
                          const char **password_file)
{
    if (settings->spawn > 0)
        return NULL;
    if (servers != NULL)
        return split_servers(settings, servers) ? NULL : "--servers takes " ADDRESSES;
    const char *variable = NULL;
    if (uses_environment(settings)) {
        variable = read_variable("WEFT_SERVER");
        read_login(settings, password_file);
    }
    settings->is_target_inherited = variable != NULL;
    char *list = strdup(variable == NULL ? "127.0.0.1" : variable); /* the transport has a port */
    bool is_valid = list != NULL && split_servers(settings, list);
    free(list);
    return is_valid ? NULL : "WEFT_SERVER takes " ADDRESSES;
}

void target_print(const struct bench_settings *settings)
{
    fputs("weftbench: target ", stderr);
    for (uint32_t i = 0; i < settings->servers_count; i++)
        fprintf(stderr, "%s%s", i == 0 ? "" : ",", settings->servers[i]);
    if (settings->is_target_inherited)
        fputs(" (WEFT_SERVER)", stderr);
    else if (read_variable("WEFT_SERVER") != NULL)
        fputs(" (the default; this run ignores WEFT_SERVER, so give --servers)", stderr);
    else
        fputs(" (the default)", stderr);
    if (settings->user != NULL)
        fprintf(stderr, ", as %s", settings->user);
    fputs("\n", stderr);
}
