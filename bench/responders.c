#include "bench/responders.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "bench/login.h"
#include "bench/payload.h"
#include "bench/requesters.h"

uint32_t responders_wanted(const struct bench_settings *settings)
{
    return settings->has_one_handler ? 1 : settings->handlers * settings->servers_count;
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
    responders->seen[payload.sender * settings->servers_count + responder->server]++;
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
}

static bool open_one(struct responders *responders, struct responder *responder, uint32_t number)
{
    const struct bench_settings *settings = responders->settings;
    char path[REQUESTERS_PATH_BYTES], name[BENCH_NAME_BYTES];
    const struct weft_property property = {"bench_name", name};
    responders_name(settings, number, name);
    *responder =
        (struct responder){.responders = responders, .server = number % settings->servers_count};
    requesters_path(settings, responder->server, path);
    const struct weft_options options = {.context = responders->context,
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
    responder->client = login_new_client_at(settings, &options, responder->server);
    if (!settings->fails_over)                  /* it would shuffle the servers */
        weft_begin_anywhere(responder->client); /* among a host name's addresses */
    if (responder->client != NULL && settings->by == SELECT_NAME)
        (void)weft_set_name(responder->client, name, 0, false);
    return responder->client != NULL && responders->operation->serve(responder) == WEFT_OK;
}

bool responders_open(struct responders *responders)
{
    uint32_t all = responders_wanted(responders->settings);
    uint32_t wanted =
        all <= responders->first ? 0 : (all - responders->first - 1) / responders->step + 1;
    responders->all = calloc(wanted + 1, sizeof *responders->all);
    for (uint32_t i = 0; responders->all != NULL && i < wanted; i++) {
        responders->count = i + 1;
        if (!open_one(responders, &responders->all[i], responders->first + i * responders->step))
            return false;
    }
    return responders->all != NULL;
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
        snprintf(names[responders->all[i].server], BENCH_NAME_BYTES, "%s",
                 weft_node(responders->all[i].client));
}

void responders_clear(struct responders *responders)
{
    for (uint32_t i = 0; i < responders->count; i++) {
        weft_destroy(&responders->all[i].client);
        free(responders->all[i].callers);
    }
    free(responders->all);
}
