#include "bench/driver_mqtt.h"

#include <stdio.h>

#include "bench/mqtt_packets.h"

enum {
    IDENTIFIERS = 65535,
    NUMBERED_BYTES = LOAD_TOPIC_BYTES + 12,
    EXPIRY_S = 600, /* of persistent sessions, in case this process is killed */
    /* MQTT 3.1.1 cannot announce a limit for QoS 2, and mosquitto drops what exceeds this one. */
    V3_QOS2_WINDOW = 20,
};

static bool is_v5(const struct endpoint *endpoint)
{
    return endpoint->load->settings->mqtt_version == 5;
}

static void connect_endpoint(struct endpoint *endpoint, uint16_t expiry_s)
{
    sockets_open(endpoint->load->transport, &endpoint->socket, endpoint->server, endpoint);
    mqtt_packets_connect(&endpoint->socket, endpoint->load->settings, endpoint->name, expiry_s,
                         NULL);
}

static void open_endpoint(struct endpoint *endpoint)
{
    const struct bench_settings *settings = endpoint->load->settings;
    if (!is_v5(endpoint) && settings->level == 2 && settings->rate > 0)
        endpoint->window = V3_QOS2_WINDOW;
    connect_endpoint(endpoint, settings->is_persistent ? EXPIRY_S : 0);
}

static uint32_t count_topics(const struct bench_settings *settings)
{
    return settings->topics > 1 ? settings->topics / settings->clients : 1;
}

/* Returns one of the endpoint's topics. With --topics, they have a further level. */
static const char *topic_at(const struct endpoint *endpoint, uint64_t number,
                            char buffer[NUMBERED_BYTES])
{
    uint32_t count = count_topics(endpoint->load->settings);
    if (count == 1)
        return endpoint->topic;
    snprintf(buffer, NUMBERED_BYTES, "%s/%u", endpoint->topic, (unsigned)(number % count));
    return buffer;
}

static enum weft_error publish(struct endpoint *endpoint, const void *payload, size_t bytes)
{
    char buffer[NUMBERED_BYTES];
    const struct packet message = {.identifier = (uint32_t)(1 + endpoint->sent % IDENTIFIERS),
                                   .level = endpoint->load->settings->level,
                                   .topic = topic_at(endpoint, endpoint->sent, buffer),
                                   .payload = payload,
                                   .bytes = bytes};
    mqtt_packets_publish(&endpoint->socket, is_v5(endpoint), &message);
    return WEFT_OK;
}

static void close_endpoint(struct endpoint *endpoint)
{
    bool removes = endpoint->load->settings->is_persistent && endpoint->is_ready;
    if (removes && !is_v5(endpoint)) { /* only a clean connection removes a 3.1.1 session */
        sockets_close(&endpoint->socket, false);
        connect_endpoint(endpoint, 0);
    }
    mqtt_packets_disconnect(&endpoint->socket, removes && is_v5(endpoint));
    sockets_close(&endpoint->socket, removes && !is_v5(endpoint));
}

const struct load_driver driver_mqtt = {open_endpoint, publish, close_endpoint};

/* Subscribes to one topic after the other. The packet identifiers count them. */
static void subscribe_next(struct endpoint *endpoint, uint32_t subscribed)
{
    const struct bench_settings *settings = endpoint->load->settings;
    char filter[2 * LOAD_TOPIC_BYTES], buffer[NUMBERED_BYTES];
    if (endpoint->is_publisher || subscribed >= count_topics(settings)) {
        load_on_ready(endpoint);
        return;
    }
    snprintf(filter, sizeof filter, "%s%s",
             settings->shape == SHAPE_SHARED ? "$share/weftbench/" : "",
             topic_at(endpoint, subscribed, buffer));
    mqtt_packets_subscribe(&endpoint->socket, is_v5(endpoint), (uint16_t)(subscribed + 1), filter,
                           settings->level);
}

static void on_connack(struct endpoint *endpoint, const struct packet *packet)
{
    if (packet->receive_max < endpoint->window)
        endpoint->window = packet->receive_max;
    if (packet->reason != 0)
        (void)mqtt_packets_fail_login(&endpoint->socket, packet->reason);
    else
        subscribe_next(endpoint, 0);
}

static void on_ack(struct endpoint *endpoint, const struct packet *packet)
{
    uint32_t type = packet->type, identifier = packet->identifier, reason = packet->reason;
    if (type == PUBREL || (type == PUBREC && reason < REASON_FAILURE)) {
        mqtt_packets_acknowledge(&endpoint->socket, type == PUBREL ? PUBCOMP : PUBREL, identifier);
        return;
    }
    uint64_t behind = (1 + endpoint->sent % IDENTIFIERS + IDENTIFIERS - identifier) % IDENTIFIERS;
    load_on_outcome(endpoint, endpoint->sent - behind,
                    reason < REASON_FAILURE           ? WEFT_OK
                    : reason == REASON_NOT_AUTHORIZED ? WEFT_ACCESS_DENIED
                    : reason == REASON_QUOTA_EXCEEDED ? WEFT_LIMIT_REACHED
                                                      : WEFT_REJECTED);
}

size_t driver_mqtt_receive(void *owner, const uint8_t *input, size_t bytes)
{
    struct endpoint *endpoint = owner;
    struct connection *socket = &endpoint->socket;
    struct packet packet;
    size_t used = mqtt_packets_decode(socket, is_v5(endpoint), input, bytes, &packet);
    if (used == 0)
        return 0;
    if (packet.type == PUBLISH) {
        load_on_message(endpoint, packet.payload, packet.bytes);
        if (packet.level > 0)
            mqtt_packets_acknowledge(socket, packet.level == 1 ? PUBACK : PUBREC,
                                     packet.identifier);
    } else if (packet.type == CONNACK) {
        on_connack(endpoint, &packet);
    } else if (packet.type != SUBACK) {
        on_ack(endpoint, &packet);
    } else if (packet.reason == endpoint->load->settings->level) {
        subscribe_next(endpoint, packet.identifier);
    } else {
        mqtt_packets_fail(socket, "the broker did not grant the subscription's QoS: SUBACK",
                          packet.reason);
    }
    return used;
}
