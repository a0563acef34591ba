/* Names are those of `weftctl node ls -o json` and `node stats`. */
#include "daemon/http/status.h"

#include <cjson/cJSON.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "daemon/http/health.h"
#include "proto/command.h"
#include "proto/envelope.h"

enum { STATUS_NAME_BYTES = 256 };

static void status_add_span(cJSON *object, const char *key, struct span text)
{
    char copy[STATUS_NAME_BYTES];
    snprintf(copy, sizeof(copy), "%.*s", (int)text.bytes, (const char *)text.data);
    cJSON_AddStringToObject(object, key, copy);
}

static void status_add_hex(cJSON *object, const char *key, uint64_t value)
{
    char text[17];
    snprintf(text, sizeof(text), "%016" PRIx64, value);
    cJSON_AddStringToObject(object, key, text);
}

static void status_add_member(cJSON *members, const struct member_row *row)
{
    static const char *const states[] = {
        [MEMBER_ALIVE] = "alive", [MEMBER_SUSPECT] = "suspect", [MEMBER_DEAD] = "dead"};
    cJSON *member = cJSON_CreateObject();
    status_add_span(member, "name", row->name);
    status_add_hex(member, "instance", row->instance);
    cJSON_AddStringToObject(member, "state",
                            row->state <= MEMBER_DEAD ? states[row->state] : "left");
    status_add_span(member, "zone", row->zone);
    status_add_span(member, "version", row->version);
    status_add_span(member, "address", row->address);
    cJSON_AddNumberToObject(member, "sessions", row->sessions);
    cJSON_AddNumberToObject(member, "lag_ms", (double)row->lag_us / 1000);
    if (row->is_self || row->rtt_us == 0) /* not measured, or not yet */
        cJSON_AddNullToObject(member, "rtt_us");
    else
        cJSON_AddNumberToObject(member, "rtt_us", (double)row->rtt_us);
    cJSON_AddBoolToObject(member, "self", row->is_self);
    cJSON_AddBoolToObject(member, "link_failed", row->is_link_failed);
    cJSON_AddItemToArray(members, member);
}

static void status_add_members(cJSON *root, struct span rows)
{
    cJSON *members = cJSON_AddArrayToObject(root, "members");
    struct member_row row;
    enum error error;
    while (schema_group_next(&member_row_schema, &rows, &row, &error))
        status_add_member(members, &row);
}

static void status_add_stats(cJSON *root, const struct mesh_stats *mesh)
{
    cJSON_AddNumberToObject(root, "sessions", mesh->sessions);
    cJSON_AddNumberToObject(root, "directory_sessions", mesh->directory_sessions);
    cJSON_AddNumberToObject(root, "directory_handlers", mesh->directory_handlers);
    cJSON_AddNumberToObject(root, "topics", mesh->topics);
    cJSON_AddNumberToObject(root, "behind", (double)mesh->behind);
    cJSON *memory = cJSON_AddObjectToObject(root, "memory");
    for (int i = 0; i < STATS_MEMORY_KINDS; i++)
        cJSON_AddNumberToObject(memory, mesh->memory[i].kind, (double)mesh->memory[i].used);
    cJSON *counters = cJSON_AddObjectToObject(root, "counters");
    for (int i = 0; i < COUNTERS; i++)
        cJSON_AddNumberToObject(counters, counters_name((enum counter)i),
                                (double)mesh->counters[i]);
}

static void status_add_sync(cJSON *root, const struct mesh_sync_stats *stats)
{
    if (!stats->is_active)
        return;
    cJSON *progress = cJSON_AddObjectToObject(root, "sync");
    cJSON_AddNumberToObject(progress, "received_bytes", (double)stats->received_bytes);
    cJSON_AddNumberToObject(progress, "receive_rate", (double)stats->receive_rate);
    cJSON_AddNumberToObject(progress, "write_rate", (double)stats->write_rate);
    cJSON_AddBoolToObject(progress, "behind", stats->is_behind);
}

void status_write(struct bytebuf *out, const struct node_identity *identity,
                  const struct node_stats *stats, uint64_t now_ns)
{
    char state[HEALTH_TEXT_BYTES];
    cJSON *root = cJSON_CreateObject();
    bool is_ready = health_is_ready(stats, now_ns, state);
    cJSON_AddStringToObject(root, "node", identity->name);
    cJSON_AddStringToObject(root, "cluster", identity->cluster);
    cJSON_AddStringToObject(root, "zone", identity->zone);
    cJSON_AddStringToObject(root, "version", WEFT_VERSION);
    status_add_hex(root, "instance", identity->instance);
    cJSON_AddNumberToObject(root, "started_ms", (double)identity->started_ms);
    cJSON_AddBoolToObject(root, "ready", is_ready);
    cJSON_AddStringToObject(root, "state", state);
    status_add_sync(root, &stats->mesh.sync);
    status_add_stats(root, &stats->mesh);
    status_add_members(root, stats->mesh.member_rows);
    char *text = cJSON_PrintUnformatted(root);
    if (text != NULL)
        bytebuf_printf(out, "%s\n", text);
    else
        out->has_failed = true;
    cJSON_free(text);
    cJSON_Delete(root);
}
