#include "bench/driver_nats.h"

#include <stdio.h>

#include "bench/draw.h"
#include "bench/nats_protocol.h"
#include "bench/payload.h"

enum { LINE_BYTES_MAX = 256 };

static void open_endpoint(struct endpoint *endpoint)
{
    for (char *at = endpoint->topic; *at != '\0'; at++)
        if (*at == '/' || *at == '+')
            *at = *at == '/' ? '.' : '*';
    nats_protocol_open(endpoint->load->transport, &endpoint->socket, endpoint->server, endpoint,
                       endpoint->load->settings);
    if (!endpoint->is_publisher || endpoint->load->settings->echoes) {
        char line[LINE_BYTES_MAX];
        int bytes = snprintf(line, sizeof line, "SUB %s%s %s1\r\n", endpoint->topic,
                             endpoint->is_publisher ? ".reply" : "",
                             endpoint->load->settings->shape == SHAPE_SHARED ? "weftbench " : "");
        sockets_write(&endpoint->socket, line, (size_t)bytes);
    }
    sockets_write(&endpoint->socket, "PING\r\n", 6); /* its PONG confirms the lines above */
}

/* Returns the endpoint whose subject a request or a reply of --random-subjects goes to. If the draw
 * finds no subscriber on another server, the publisher's own partner is one. */
static const struct endpoint *choose_peer(const struct endpoint *endpoint, const void *data,
                                          size_t bytes)
{
    enum { DRAWS = 8 };
    const struct load *load = endpoint->load;
    struct payload payload;
    if (!endpoint->is_publisher)
        return payload_read(data, bytes, &payload) && payload.sender < load->publishers
                   ? &load->endpoints[payload.sender]
                   : endpoint;
    for (uint64_t i = 0; i < DRAWS; i++) {
        double draw = draw_uniform(load->settings->seed, DRAW_SUBSCRIBER, load->sent * DRAWS + i);
        const struct endpoint *subscriber =
            &load->endpoints[load->publishers + (uint32_t)(draw * load->subscribers)];
        if (load->settings->route != ROUTE_REMOTE || subscriber->server != endpoint->server)
            return subscriber;
    }
    return endpoint;
}

static enum weft_error publish(struct endpoint *endpoint, const void *payload, size_t bytes)
{
    char line[LINE_BYTES_MAX];
    const char *topic =
        (endpoint->load->settings->spreads ? choose_peer(endpoint, payload, bytes) : endpoint)
            ->topic;
    int line_bytes = 0;
    if (!endpoint->load->settings->echoes)
        line_bytes = snprintf(line, sizeof line, "PUB %s %zu\r\n", topic, bytes);
    else if (endpoint->is_publisher)
        line_bytes =
            snprintf(line, sizeof line, "PUB %s %s.reply %zu\r\n", topic, endpoint->topic, bytes);
    else
        line_bytes = snprintf(line, sizeof line, "PUB %s.reply %zu\r\n", topic, bytes);
    sockets_write(&endpoint->socket, line, (size_t)line_bytes);
    sockets_write(&endpoint->socket, payload, bytes);
    sockets_write(&endpoint->socket, "\r\n", 2);
    return WEFT_OK;
}

static void close_endpoint(struct endpoint *endpoint)
{
    sockets_close(&endpoint->socket, false);
}

const struct load_driver driver_nats = {open_endpoint, publish, close_endpoint};

/* With --echo, a subscriber replies, and its receipt counts when the publisher has the reply. */
static void receive_message(struct endpoint *endpoint, const void *payload, size_t bytes)
{
    const struct load *load = endpoint->load;
    if (!load->settings->echoes)
        load_on_message(endpoint, payload, bytes);
    else if (endpoint->is_publisher)
        load_on_message(&load->endpoints[load->publishers + endpoint->number], payload, bytes);
    else
        (void)publish(endpoint, payload, bytes);
}

size_t driver_nats_receive(void *owner, const uint8_t *input, size_t bytes)
{
    struct endpoint *endpoint = owner;
    struct nats_protocol_event event;
    size_t used = nats_protocol_receive(&endpoint->socket, input, bytes, &event);
    if (event.kind == NATS_MESSAGE)
        receive_message(endpoint, event.payload, event.payload_bytes);
    else if (event.kind == NATS_PONG)
        load_on_ready(endpoint);
    return used;
}
