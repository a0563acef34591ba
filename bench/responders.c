#include "bench/responders.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "bench/login.h"
#include "bench/payload.h"
#include "bench/requesters.h"
#include "client/lib/cluster.h"

enum {
    SPARE_MAX = 4000,        /* what one process can hold */
    SCOUT_TIMEOUT_MS = 2000, /* for which a silent machine delays the handlers of other nodes */
};

uint32_t responders_wanted(const struct bench_settings *settings)
{
    return settings->has_one_handler ? 1 : settings->handlers * settings->servers_count;
}

uint32_t responders_spare(const struct bench_settings *settings)
{
    uint32_t spare = settings->follows ? settings->handlers * BENCH_NODES_MAX : 0;
    return spare < SPARE_MAX ? spare : SPARE_MAX;
}

void responders_name(const struct bench_settings *settings, uint32_t number,
                     char name[BENCH_NAME_BYTES])
{
    snprintf(name, BENCH_NAME_BYTES, "weftbench-%" PRIu64 "-%" PRIu32, settings->seed, number);
}

void responders_verify(struct responder *responder, const struct weft_value *value, bool is_ordered)
{
    struct responders *responders = responder->responders;
    const struct bench_settings *settings = responders->settings;
    struct bench_checks *checks = &responders->tally->checks;
    struct payload payload;
    bool is_whole = payload_read(value->data, value->bytes, &payload);
    if (!is_whole || payload.run != settings->seed || payload.sender >= settings->clients) {
        checks->corrupt++;
        return;
    }
    switch (tally_window_admit(&responder->callers[payload.sender], payload.sequence)) {
    case TALLY_DUPLICATE:
        checks->duplicate++;
        return;
    case TALLY_REORDERED:
        checks->reordered += is_ordered;
        break;
    case TALLY_FRESH:
        break;
    }
    responders->seen[payload.sender * settings->servers_count + responder->path]++;
}

void responders_on_registered(struct weft_client *client, enum weft_error error,
                              struct weft_text text, void *user)
{
    struct responder *responder = user;
    (void)client;
    if (error == WEFT_OK) {
        responder->responders->registered++;
        return;
    }
    if (responder->responders->refused++ == 0)
        fprintf(stderr, "weftbench: %s: %.*s\n", weft_error_name(error), (int)text.bytes,
                text.data);
}

static void on_opened(struct weft_client *client, const struct weft_opened *opened, void *user)
{
    struct responder *responder = user;
    (void)client;
    if (responder->was_open)
        tally_reconnect(responder->responders->tally, responder->responders->settings, opened);
    responder->was_open = true;
    snprintf(responder->address, sizeof responder->address, "%.*s", (int)opened->address.bytes,
             opened->address.data);
}

/* Opens handler `number`.
 *   address  of a node that has joined; NULL: the handler's server */
static bool open_one(struct responders *responders, uint32_t number, const char *address)
{
    const struct bench_settings *settings = responders->settings;
    struct responder *responder = &responders->all[responders->count++];
    char path[REQUESTERS_PATH_BYTES], name[BENCH_NAME_BYTES];
    const struct weft_property property = {"bench_name", name};
    responders_name(settings, number, name);
    *responder =
        (struct responder){.responders = responders, .server = number % settings->servers_count};
    responder->path = settings->follows ? 0 : responder->server;
    snprintf(responder->address, sizeof responder->address, "%s",
             address != NULL ? address : settings->servers[responder->server]);
    requesters_path(settings, responder->server, path);
    const struct weft_options options = {.context = responders->context,
                                         .servers = responder->address,
                                         .environment = path, /* broadcasts select by it */
                                         .properties = &property,
                                         .properties_count = settings->by == SELECT_PROPERTY,
                                         .opened = on_opened,
                                         .user = responder};
    if (responders->seen != NULL) {
        responder->callers = calloc(settings->clients, sizeof *responder->callers);
        if (responder->callers == NULL)
            return false;
    }
    responder->client = address != NULL
                            ? login_new_client(settings, &options)
                            : login_new_client_at(settings, &options, responder->server);
    if (!settings->fails_over && !settings->follows) /* it would shuffle the servers */
        weft_begin_anywhere(responder->client);      /* among a host name's addresses */
    if (responder->client != NULL && settings->by == SELECT_NAME)
        (void)weft_set_name(responder->client, name, 0, false);
    return responder->client != NULL && responders->operation->serve(responder) == WEFT_OK;
}

bool responders_open(struct responders *responders)
{
    uint32_t all = responders_wanted(responders->settings);
    uint32_t wanted =
        all <= responders->first ? 0 : (all - responders->first - 1) / responders->step + 1;
    responders->capacity = wanted + responders_spare(responders->settings);
    responders->all = calloc(responders->capacity + 1, sizeof *responders->all);
    for (uint32_t i = 0; responders->all != NULL && i < wanted; i++)
        if (!open_one(responders, responders->first + i * responders->step, NULL))
            return false;
    return responders->all != NULL;
}

/* ---- following the cluster ---- */

/* Returns whether this process is the one that starts the handlers of a node. */
static bool is_responsible(const struct responders *responders, const char *address)
{
    const struct bench_settings *settings = responders->settings;
    for (uint32_t server = 0; server < settings->servers_count; server++)
        if (strcmp(settings->servers[server], address) == 0)
            return server % responders->step == responders->first;
    uint32_t sum = 0, all = responders_wanted(settings);
    for (const char *at = address; *at != '\0'; at++)
        sum += (unsigned char)*at;
    /* A process without handlers has no session that could learn of the node. */
    uint32_t processes = all < responders->step ? all : responders->step;
    return processes <= 1 || sum % processes == responders->first;
}

static bool is_served(const struct responders *responders, const char *address)
{
    for (uint32_t i = 0; i < responders->count; i++)
        if (strcmp(responders->all[i].address, address) == 0)
            return true;
    return false;
}

static void serve_member(struct responders *responders, const char *address)
{
    static bool is_printed;
    for (uint32_t i = 0; i < responders->settings->handlers; i++) {
        if (responders->count < responders->capacity && open_one(responders, 0, address))
            continue;
        if (!is_printed)
            fprintf(stderr, "weftbench: no further handlers can be started, such as on %s\n",
                    address);
        is_printed = true;
        return;
    }
}

/* Handlers that are sent to a node that drains or has gone would end up on another one, and nodes
 * announce no departures to their clients. So a session without a handler tries each node first. */
static void on_scout_opened(struct weft_client *client, const struct weft_opened *opened,
                            void *user)
{
    struct responders *responders = user;
    (void)client;
    snprintf(responders->scout.address, sizeof responders->scout.address, "%.*s",
             (int)opened->address.bytes, opened->address.data);
}

static bool needs_handlers(const struct responders *responders, const char *address)
{
    return is_responsible(responders, address) && !is_served(responders, address);
}

/* Sends the scout to the next member that needs handlers. */
static void send_scout(struct responders *responders)
{
    const struct weft_client *source = NULL;
    for (uint32_t i = 0; i < responders->count && source == NULL; i++)
        if (responders->all[i].client != NULL && weft_is_open(responders->all[i].client))
            source = responders->all[i].client;
    const char *address = NULL;
    while (source != NULL &&
           (address = cluster_next_address(source, &responders->scout.cursor)) != NULL)
        if (needs_handlers(responders, address))
            break;
    if (address == NULL) {
        responders->scout.cursor = 0;
        return;
    }
    const struct weft_options options = {.context = responders->context,
                                         .servers = address,
                                         .no_reconnect = true,
                                         .ends_with_connection = true,
                                         .connect_timeout_ms = SCOUT_TIMEOUT_MS,
                                         .opened = on_scout_opened,
                                         .user = responders};
    responders->scout.client = login_new_client(responders->settings, &options);
}

void responders_follow(struct responders *responders)
{
    const struct weft_client *scout = responders->scout.client;
    if (scout != NULL && weft_is_open(scout)) {
        if (needs_handlers(responders, responders->scout.address))
            serve_member(responders, responders->scout.address);
    } else if (scout != NULL && !weft_is_closed(scout) && weft_last_failure(scout)[0] == '\0') {
        return;
    }
    weft_destroy(&responders->scout.client);
    send_scout(responders);
}

bool responders_are_registered(const struct responders *responders,
                               const struct weft_client **problem)
{
    *problem = NULL;
    for (uint32_t i = 0; i < responders->count && *problem == NULL; i++)
        if (!weft_is_open(responders->all[i].client))
            *problem = responders->all[i].client;
    return responders->registered >= responders->count;
}

void responders_name_nodes(const struct responders *responders,
                           char names[BENCH_NODES_MAX][BENCH_NAME_BYTES])
{
    for (uint32_t i = 0; i < responders->count; i++)
        login_name_node(responders->settings, responders->all[i].client, responders->all[i].server,
                        names);
}

void responders_clear(struct responders *responders)
{
    weft_destroy(&responders->scout.client);
    for (uint32_t i = 0; i < responders->count; i++) {
        weft_destroy(&responders->all[i].client);
        free(responders->all[i].callers);
    }
    free(responders->all);
}
