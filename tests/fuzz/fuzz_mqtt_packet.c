/* fuzz_mqtt_packet.c - the MQTT codec and the mappings. The first byte selects the version. A
 * PUBLISH encodes to the bytes that it came from, and its topic and properties survive the way to
 * an EMIT and back. */
#include "daemon/mqtt/mqtt_message.h"
#include "daemon/mqtt/mqtt_topic.h"
#include "proto/selector.h"
#include "proto/value.h"

#include <stdlib.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void ensure(bool holds)
{
    if (!holds)
        abort();
}

static void check_name(struct span name)
{
    struct mqtt_topic_buffer buffer, other;
    struct span path, again;
    if (mqtt_topic_of_path(name, &buffer, &again) &&
        mqtt_topic_to_path(again, &other, &path) == MQTT_TOPIC_OK)
        ensure(span_equal(path, name));
    if (mqtt_topic_to_path(name, &buffer, &path) != MQTT_TOPIC_OK)
        return;
    ensure(selector_parse(path, &again) == ERROR_OK && span_equal(path, again));
    ensure(selector_is_path(path));
    ensure(mqtt_topic_of_path(path, &other, &again) && span_equal(name, again));
}

static void check_message(const struct mqtt_publish *publish)
{
    static uint8_t properties[2 * EMIT_HEADERS_BYTES_MAX + 5];
    const uint64_t changed = UINT64_C(1) << MQTT_MESSAGE_EXPIRY | UINT64_C(1) << MQTT_TOPIC_ALIAS |
                             UINT64_C(1) << MQTT_SUBSCRIPTION_ID | UINT64_C(1) << MQTT_WILL_DELAY;
    struct bytebuf scratch = {.data = NULL};
    struct writer writer;
    struct emit emit;
    check_name(publish->topic);
    if (mqtt_message_to_emit(publish, MQTT_PAYLOADS_CONTENT_TYPE, &scratch, &emit) ==
        MQTT_SUCCESS) {
        ensure(value_validate(emit.type, publish->payload) == NULL);
        writer_init(&writer, properties, sizeof(properties));
        mqtt_message_put_properties(&(struct emit_delivery){.headers = emit.headers}, &writer);
        ensure((publish->properties.present & changed) != 0 ||
               span_equal(publish->properties.encoded,
                          span_of(properties, sizeof(properties) - writer.left)));
    }
    bytebuf_clear(&scratch);
}

static void check_publish(const struct mqtt_packet *packet, unsigned version, const uint8_t *data)
{
    struct mqtt_publish publish;
    struct writer writer;
    if (mqtt_packet_decode_publish(packet, version, &publish) != MQTT_SUCCESS || packet->is_padded)
        return;
    uint8_t *copy = malloc(packet->bytes);
    ensure(copy != NULL && mqtt_packet_measure_publish(&publish, version) == packet->bytes);
    writer_init(&writer, copy, packet->bytes);
    mqtt_packet_encode_publish(&publish, version, &writer);
    ensure(!writer.is_bad && writer.left == 0 && memcmp(copy, data, packet->bytes) == 0);
    free(copy);
    check_message(&publish);
}

static void check_filters(const struct mqtt_packet *packet, unsigned version)
{
    struct mqtt_subscribe subscribe;
    struct mqtt_topic_buffer buffer;
    struct mqtt_filter filter;
    struct span group, selector, parsed;
    uint32_t count = 0;
    if (mqtt_packet_decode_subscribe(packet, version, &subscribe) != MQTT_SUCCESS)
        return;
    for (; mqtt_packet_next_filter(&subscribe, &filter); count++) {
        if (mqtt_topic_to_selector(filter.text, &buffer, &group, &selector) == MQTT_TOPIC_OK)
            ensure(selector_parse(selector, &parsed) == ERROR_OK && span_equal(selector, parsed));
    }
    ensure(count == subscribe.count);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct mqtt_packet packet, shorter;
    struct mqtt_connect connect;
    struct mqtt_disconnect disconnect;
    struct mqtt_ack ack;
    if (size == 0 ||
        mqtt_packet_next(span_of(data + 1, size - 1), &packet) != MQTT_FRAMING_COMPLETE)
        return 0;
    unsigned version = MQTT_V31 + data[0] % 3;
    ensure(mqtt_packet_next(span_of(data + 1, packet.bytes - 1), &shorter) == MQTT_FRAMING_PARTIAL);
    if (packet.type == MQTT_PUBLISH)
        check_publish(&packet, version, data + 1);
    else if (packet.type == MQTT_SUBSCRIBE || packet.type == MQTT_UNSUBSCRIBE)
        check_filters(&packet, version);
    else if (packet.type == MQTT_DISCONNECT)
        (void)mqtt_packet_decode_disconnect(&packet, version, &disconnect);
    else if (packet.type != MQTT_CONNECT)
        ensure(mqtt_packet_decode_ack(&packet, version, &ack) != MQTT_SUCCESS || ack.id != 0);
    else if (mqtt_packet_decode_connect(&packet, &connect) == MQTT_SUCCESS && connect.has_will)
        check_message(&connect.will);
    return 0;
}
