/* heard_events.c - decodes session events. */
#include "tests/unit/mesh/heard_events.h"

#include <criterion/criterion.h>
#include <stdio.h>

#include "mesh/loop/core.h"

struct heard_event heard_events[HEARD_EVENTS_MAX];
size_t heard_events_count;

static uint64_t sequences[CLUSTER_CLIENTS], received[CLUSTER_CLIENTS];

void heard_events_trio(void)
{
    cluster_begin();
    memset(sequences, 0, sizeof sequences);
    memset(received, 0, sizeof received);
    for (uint32_t i = 0; i < CLUSTER_NODES; i++)
        cluster_nodes[i].config.sessions_max = 64;
    for (uint32_t i = 0; i < CLUSTER_NODES; i++)
        cluster_start(i);
    cluster_wait_ms(5000);
    for (uint32_t i = 0; i < CLUSTER_NODES; i++)
        cr_assert(cluster_heard(i, NOTICE_READY));
}

uint32_t heard_events_listen(uint32_t node, const char *filter, const char *keys)
{
    uint32_t client = cluster_open(node, NULL, NULL);
    struct listen listen = {
        .what = LISTEN_SESSION, .filter = span_text(filter), .keys = span_text(keys)};
    cluster_say(client, KIND_LISTEN, 7, &listen_schema, &listen, (struct span){0});
    cr_assert_not_null(cluster_find(client, KIND_DONE, 7));
    cluster_wait_ms(500);
    return client;
}

static void take(uint32_t client, const struct message *message)
{
    struct event event;
    struct property property;
    enum error error;
    struct span rest = message->body;
    struct heard_event *next = &heard_events[heard_events_count++];
    cr_assert_leq(heard_events_count, HEARD_EVENTS_MAX);
    cr_assert_eq(schema_decode(&event_schema, message->fields, &event), ERROR_OK);
    cr_assert_eq(event.what, LISTEN_SESSION);
    cr_assert_eq(message->correlation, 7);
    cr_assert_eq(event.sequence, ++sequences[client]);
    cr_assert_eq(event.node.bytes, 1);
    *next = (struct heard_event){
        .event = (enum event_session)event.event,
        .session = event.session,
        .state = event.state,
        .reason = event.reason,
        .is_resync = event.is_resync,
        .node = (char)event.node.data[0],
    };
    while (schema_group_next(&property_schema, &rest, &property, &error)) {
        if (next->properties++ == 0)
            memcpy(next->value, property.value.data,
                   property.value.bytes < 63 ? property.value.bytes : 63);
    }
    cr_assert_eq(error, ERROR_OK);
}

size_t heard_events_take(uint32_t client)
{
    heard_events_count = 0;
    for (int idle = 0; idle < 2;) { /* what waits for credit comes after the first grant */
        size_t before = heard_events_count;
        const struct cluster_client *self = &cluster_clients[client];
        for (size_t i = 0; i < self->unacked_count; i++) {
            if (self->letters[i].message.kind == KIND_EVENT)
                take(client, &self->letters[i].message);
        }
        received[client] += heard_events_count - before;
        idle = heard_events_count == before ? idle + 1 : 0;
        cluster_forget(client);
        struct client_grant grant = {
            .received_seq = received[client], .messages_limit = 32, .bytes_limit = 1 << 20};
        cluster_say(client, KIND_GRANT, 0, &client_grant_schema, &grant, (struct span){0});
        cluster_wait_ms(300);
    }
    return heard_events_count;
}

size_t heard_events_of(uint32_t client, enum event_session event)
{
    size_t found = 0;
    for (size_t i = 0; i < heard_events_count; i++) {
        bool is_about = client == CLUSTER_CLIENTS ||
                        session_id_equal(heard_events[i].session, cluster_clients[client].session);
        found += is_about && heard_events[i].event == event;
    }
    return found;
}

void heard_events_change(uint32_t client, const char *key, const char *value)
{
    struct mesh *mesh = cluster_nodes[cluster_clients[client].node].mesh;
    struct session *session = sessions_of_connection(mesh->sessions, client);
    struct property_set set = {.count = 0};
    properties_set_put(&set, key, span_text(value));
    cr_assert_eq(sessions_change_properties(mesh->sessions, session, &set), ERROR_OK);
    cluster_tell(client, MESH_CONNECTION_WRITABLE); /* any input: events are passed on after it */
}

const char *heard_events_bomb(void)
{
    enum { TERMS = 420 };
    static char bomb[FILTER_BYTES_MAX + 1];
    size_t at = 0;
    for (int i = 0; i < TERMS; i++)
        at += (size_t)snprintf(bomb + at, sizeof bomb - at, "%stier matches '(a+)+[bc]'",
                               i == 0 ? "" : " or ");
    return bomb;
}
