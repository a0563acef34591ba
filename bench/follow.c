/* follow.c - keeps the load of `req --follow` on the nodes as they join and depart. */
#include "bench/follow.h"

#include <stdio.h>
#include <stdlib.h>

#include "bench/login.h"
#include "bench/stop.h"
#include "client/lib/cluster.h"

enum { ATTEMPT_MS = 500, ATTEMPTS = 40 }; /* as long as the sessions of a run may take */

static bool await_session(struct weft_client *client)
{
    for (int i = 0; i < ATTEMPTS && !stop_is_requested(); i++) {
        if (weft_connect(client, ATTEMPT_MS) != WEFT_TIMEOUT)
            break;
        login_warn_unreachable(client);
    }
    if (!weft_is_open(client))
        fprintf(stderr, "weftbench: a session could not be opened: %s\n",
                weft_last_failure(client));
    return weft_is_open(client);
}

bool follow_discover(struct bench_settings *settings)
{
    static char addresses[BENCH_NODES_MAX][BENCH_ADDRESS_BYTES];
    const struct weft_options options = {0};
    struct weft_client *client = login_new_client_at(settings, &options, 0);
    if (client == NULL)
        perror("weftbench: can't make a session");
    bool is_open = client != NULL && await_session(client);
    const char *address;
    uint32_t cursor = 0, count = 0;
    while (is_open && count < BENCH_NODES_MAX &&
           (address = cluster_next_address(client, &cursor)) != NULL) {
        snprintf(addresses[count], sizeof addresses[count], "%s", address);
        settings->servers[count] = addresses[count];
        settings->servers_count = ++count;
    }
    weft_destroy(&client);
    if (is_open)
        fprintf(stderr, "weftbench: following a cluster of %u node%s\n", settings->servers_count,
                settings->servers_count == 1 ? "" : "s");
    return is_open;
}

/* A server at which no session has opened has no name, so its member would be listed twice. */
static void remove_unnamed(struct bench_settings *settings, struct meter *meter)
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < settings->servers_count; i++) {
        const struct meter_node node = meter->nodes[i];
        meter->nodes[i] = (struct meter_node){0};
        if (strcmp(meter->names[i], bench_server_name(settings->servers[i])) == 0)
            continue;
        memmove(meter->names[count], meter->names[i], BENCH_NAME_BYTES);
        meter->nodes[count] = node;
        settings->servers[count++] = settings->servers[i];
    }
    settings->servers_count = count;
}

void follow_add_costs(struct bench_settings *settings, struct meter *meter,
                      const struct members *members)
{
    meter->settings = settings;
    if (members->count > 0)
        remove_unnamed(settings, meter);
    for (uint32_t i = 0; i < members->count; i++) {
        const struct members_node *member = &members->nodes[i];
        uint32_t server = 0;
        while (server < settings->servers_count && strcmp(meter->names[server], member->name) != 0)
            server++;
        if (server == BENCH_NODES_MAX)
            continue;
        if (server == settings->servers_count) {
            settings->servers[settings->servers_count++] = member->host;
            memcpy(meter->names[server], member->name, BENCH_NAME_BYTES);
        }
        struct meter_node *node = &meter->nodes[server];
        node->served_s = member->served_s;
        if (!node->has_cpu || node->has_restarted) {
            node->cpu_ns = member->used_ms * 1000000;
            node->busiest_thread_ns = 0;
            node->has_cpu = member->served_s > 0;
        }
        node->has_ended = !member->is_live || (members->has_lost_contact && node->has_ended);
    }
}
