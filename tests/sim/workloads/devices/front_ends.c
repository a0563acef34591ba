#include "tests/sim/workloads/devices/front_ends.h"

#include <stdlib.h>
#include <string.h>

#include "daemon/mqtt/mqtt_session.h"
#include "mesh/base/require.h"
#include "tests/sim/simulator/loop.h"

struct connection {
    struct mqtt_session *session; /* NULL: not begun, or ended */
    bool has_ended;
};

struct front_ends {
    struct connection *connections; /* [number] */
    uint32_t capacity, nodes;
    struct mqtt_context contexts[];
};

struct front_ends *front_ends_new(uint32_t nodes)
{
    struct front_ends *front_ends =
        calloc(1, sizeof *front_ends + nodes * sizeof front_ends->contexts[0]);
    require(front_ends != NULL);
    front_ends->nodes = nodes;
    for (uint32_t node = 0; node < nodes; node++)
        front_ends->contexts[node] = (struct mqtt_context){.settings = MQTT_SETTINGS_DEFAULT};
    return front_ends;
}

void front_ends_destroy(struct front_ends **front_ends)
{
    struct front_ends *self = *front_ends;
    *front_ends = NULL;
    if (self == NULL)
        return;
    for (uint32_t i = 0; i < self->capacity; i++)
        mqtt_session_destroy(&self->connections[i].session);
    for (uint32_t node = 0; node < self->nodes; node++)
        mqtt_session_clear_context(&self->contexts[node]);
    free(self->connections);
    free(self);
}

bool front_ends_serve(const struct world *world, uint32_t connection)
{
    const struct sim_dialler *dialler = connections_dialler(&world->connections, connection);
    return dialler != NULL && dialler->is_mqtt;
}

void front_ends_post(struct world *world, uint32_t node, uint32_t connection, const uint8_t *frame,
                     size_t bytes, uint64_t content)
{
    uint8_t *copy = frame == NULL ? NULL : malloc(bytes);
    require(frame == NULL || copy != NULL);
    if (copy != NULL)
        memcpy(copy, frame, bytes);
    uint32_t life = world->nodes[node].life;
    event_queue_plan(
        &world->events,
        (struct event_queue_event){.at_ns = world->now_ns,
                                   .kind = EVENT_FRONT_END,
                                   .node = node,
                                   .life = life,
                                   .connection = connection,
                                   .number = content == 0 ? 0 : content ^ (uint64_t)life << 48,
                                   .frame = copy,
                                   .bytes = bytes});
}

static struct connection *connection_at(struct front_ends *front_ends, uint32_t number)
{
    if (number >= front_ends->capacity) {
        uint32_t capacity = 2 * number;
        struct connection *grown = realloc(front_ends->connections, capacity * sizeof *grown);
        require(grown != NULL);
        memset(grown + front_ends->capacity, 0, (capacity - front_ends->capacity) * sizeof *grown);
        front_ends->connections = grown;
        front_ends->capacity = capacity;
    }
    return &front_ends->connections[number];
}

static void end(struct connection *connection)
{
    mqtt_session_destroy(&connection->session);
    connection->has_ended = true;
}

static void carry_output(struct world *world, const struct event_queue_event *event,
                         struct connection *connection)
{
    struct mqtt_context *context = &world->front_ends->contexts[event->node];
    if (context->to_client.bytes > 0)
        clients_reply(world, event->connection, (const uint8_t *)context->to_client.data,
                      context->to_client.bytes);
    if (context->to_core.bytes > 0)
        loop_tell(
            world, event->node,
            &(struct mesh_input){.type = MESH_FRAME,
                                 .channel = CHANNEL_CLIENT,
                                 .connection = event->connection,
                                 .bytes = span_of(context->to_core.data, context->to_core.bytes),
                                 .transport = MESH_TRANSPORT_MQTT,
                                 .address = span_text("192.0.2.1:40000")});
    context->to_client.bytes = context->to_core.bytes = 0;
    if (connection->session->state != MQTT_ENDED)
        return;
    end(connection);
    clients_cut(world, event->connection);
}

void front_ends_due(struct world *world, const struct event_queue_event *event)
{
    struct connection *connection = connection_at(world->front_ends, event->connection);
    struct span bytes = span_of(event->frame, event->bytes);
    if (event->kind == EVENT_CONNECTION_LOST || connection->has_ended) {
        end(connection);
        return;
    }
    if (event->frame == NULL) {
        end(connection);
        clients_cut(world, event->connection);
        return;
    }
    if (connection->session == NULL)
        connection->session = mqtt_session_new(&world->front_ends->contexts[event->node],
                                               (struct session_id){1, event->connection});
    require(connection->session != NULL);
    if (event->kind == EVENT_FRONT_END)
        mqtt_session_from_core(connection->session, bytes, event->number);
    else
        mqtt_session_from_client(connection->session, bytes);
    /* This driver has no timer, so a PUBLISH's wait for SUBACK is overdue at once. */
    mqtt_session_release_hold(connection->session);
    if (connection->session->input_ping != 0 && mqtt_session_wants_input(connection->session))
        mqtt_session_confirm_input(connection->session);
    carry_output(world, event, connection);
}
