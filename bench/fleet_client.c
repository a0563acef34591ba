/* fleet_client.c - topics are weftbench/RUN-PROCESS/DEVICE/LEAF, and weftbench/RUN/all. A payload
 * names its task and its device, so a message that reaches the wrong client counts as corrupt. */
#include "bench/fleet_client.h"

#include <inttypes.h>
#include <stdio.h>

#include "bench/mqtt_packets.h"
#include "bench/payload.h"

enum {
    TOPIC_BYTES = 64,
    TASK_SHIFT = 32,  /* in the sequence of a payload, above the message's number */
    EXPIRY_S = 65535, /* 18 hours: longer than a run, in which a device can be offline throughout */
};

static bool is_v5(const struct fleet_client *client)
{
    return client->part->settings->mqtt_version == 5;
}

/* Formats a device's topic, for the backend a filter for all devices, and without a leaf the topic
 * of broadcasts. */
static void format_topic(const struct fleet_part *part, uint32_t device, const char *leaf,
                         char topic[TOPIC_BYTES])
{
    uint32_t run = (uint32_t)part->settings->seed;
    char level[12] = "+";
    if (device < part->count)
        snprintf(level, sizeof level, "%" PRIu32, device);
    if (leaf == NULL)
        snprintf(topic, TOPIC_BYTES, "weftbench/%08" PRIx32 "/all", run);
    else
        snprintf(topic, TOPIC_BYTES, "weftbench/%08" PRIx32 "-%" PRIu32 "/%s/%s", run,
                 part->process, level, leaf);
}

void fleet_client_connect(struct fleet_client *client, uint32_t server, bool is_clean)
{
    struct fleet_part *part = client->part;
    const struct bench_settings *settings = part->settings;
    char name[24], will[TOPIC_BYTES];
    bool is_device = client->device < part->count;
    snprintf(name, sizeof name, "wb%08" PRIx32 "%c%" PRIu32, (uint32_t)settings->seed,
             is_device ? 'd' : 'b', client->device * settings->procs + part->process);
    format_topic(part, client->device, "will", will);
    client->state = CLIENT_CONNECTING;
    if (is_clean)
        part->devices[client->device].has_session = false;
    sockets_open(part->sockets, &client->socket, server, client);
    mqtt_packets_connect(&client->socket, settings, name, is_clean ? 0 : EXPIRY_S,
                         is_device && !is_clean ? will : NULL);
}

static void subscribe(struct fleet_client *client, uint32_t task, const char *leaf)
{
    char filter[TOPIC_BYTES];
    format_topic(client->part, client->device, leaf, filter);
    mqtt_packets_subscribe(&client->socket, is_v5(client), task, filter, 1);
}

static void publish(struct fleet_client *client, uint32_t task, const char *leaf, uint64_t number)
{
    const struct fleet_part *part = client->part;
    uint32_t device = task == TASK_COMMAND ? client->addressee : client->device;
    const struct payload payload = {part->settings->seed, device,
                                    (uint64_t)task << TASK_SHIFT | number, 0};
    char topic[TOPIC_BYTES];
    format_topic(part, device, leaf, topic);
    payload_write(&payload, part->payload, part->settings->size_bytes);
    const struct packet message = {
        .identifier = task,
        .level = 1,
        .is_retained = task == TASK_STATUS || task == TASK_CLEAR_STATUS,
        .topic = topic,
        .payload = part->payload,
        .bytes = task == TASK_CLEAR_STATUS ? 0 : part->settings->size_bytes,
    };
    mqtt_packets_publish(&client->socket, is_v5(client), &message);
}

static void send_tasks(struct fleet_client *client, uint32_t tasks)
{
    const struct fleet_part *part = client->part;
    bool is_backend = client->device == part->count;
    const char *second = part->settings->broadcasts ? NULL : "config";
    if (tasks & TASK_SUBSCRIBE_FIRST)
        subscribe(client, TASK_SUBSCRIBE_FIRST, is_backend ? "telemetry" : "command");
    if (tasks & TASK_SUBSCRIBE_SECOND)
        subscribe(client, TASK_SUBSCRIBE_SECOND, is_backend ? "will" : second);
    if (tasks & TASK_SUBSCRIBE_STATUS)
        subscribe(client, TASK_SUBSCRIBE_STATUS, "status");
    if (tasks & TASK_STATUS)
        publish(client, TASK_STATUS, "status", 1);
    if (tasks & TASK_CLEAR_STATUS)
        publish(client, TASK_CLEAR_STATUS, "status", 1);
    if (tasks & TASK_TELEMETRY)
        publish(client, TASK_TELEMETRY, "telemetry",
                part->devices[client->device].telemetry.acknowledged + 1);
    if (tasks & TASK_BROADCAST)
        publish(client, TASK_BROADCAST, NULL, part->counts[FLEET_broadcasts] + 1);
    if (tasks & TASK_COMMAND) { /* in turn to each of the device's own subscriptions */
        uint32_t number = part->devices[client->addressee].commands.acknowledged + 1;
        bool is_second = second != NULL && (client->addressee + number) % 2 == 0;
        publish(client, TASK_COMMAND, is_second ? second : "command", number);
    }
}

void fleet_client_start(struct fleet_client *client, uint32_t tasks)
{
    if (client->state == CLIENT_ONLINE)
        send_tasks(client, tasks & ~client->tasks);
    client->tasks |= tasks;
}

static void on_connack(struct fleet_client *client, const struct packet *packet)
{
    struct fleet_part *part = client->part;
    struct fleet_device *device = &part->devices[client->device];
    if (packet->reason != 0) {
        if (mqtt_packets_fail_login(&client->socket, packet->reason))
            part->is_denied = true;
        return;
    }
    if (device->has_session && !packet->has_session) {
        part->counts[FLEET_sessions_lost]++;
        device->has_session = false;
        client->tasks |= TASK_SUBSCRIBE_FIRST | TASK_SUBSCRIBE_SECOND;
    }
    part->counts[FLEET_connects]++;
    client->state = CLIENT_ONLINE;
    send_tasks(client, client->tasks);
}

static void on_acknowledgement(struct fleet_client *client, const struct packet *packet)
{
    struct fleet_part *part = client->part;
    uint32_t task = packet->identifier;
    if (packet->reason >= REASON_FAILURE) {
        part->is_denied = part->is_denied || packet->reason == REASON_NOT_AUTHORIZED;
        mqtt_packets_fail(&client->socket, "the broker refused a subscription or message with",
                          packet->reason);
        return;
    }
    if ((client->tasks & task) == 0 || (task & (task - 1)) != 0) {
        mqtt_packets_fail(&client->socket, "the broker acknowledged the unknown packet", task);
        return;
    }
    client->tasks &= ~task;
    if (packet->type == SUBACK) {
        part->devices[client->device].has_session = true;
    } else if (task == TASK_TELEMETRY) {
        part->devices[client->device].telemetry.acknowledged++;
        part->counts[FLEET_telemetry]++;
    } else if (task == TASK_COMMAND) {
        part->devices[client->addressee].commands.acknowledged++;
        part->counts[FLEET_commands]++;
    } else if (task == TASK_BROADCAST) {
        part->counts[FLEET_broadcasts]++;
    }
}

/* Returns false if the message is damaged, was never sent, or is not for this client. */
static bool record_message(struct fleet_client *client, const struct packet *packet)
{
    struct fleet_part *part = client->part;
    struct fleet_device *device = &part->devices[client->device];
    bool is_backend = client->device == part->count;
    struct payload payload;
    if (packet->bytes == 0) { /* a will, or the removal of the device's own status */
        part->counts[FLEET_wills] += is_backend;
        return true;
    }
    if (!payload_read(packet->payload, packet->bytes, &payload) ||
        payload.run != part->settings->seed)
        return false;
    uint32_t task = (uint32_t)(payload.sequence >> TASK_SHIFT), number = (uint32_t)payload.sequence;
    struct fleet_ledger *ledger = NULL;
    if (task == TASK_STATUS && payload.sender == client->device) {
        device->has_status = device->has_status || packet->is_retained;
        return true;
    }
    if (task == TASK_TELEMETRY && is_backend && payload.sender < part->count)
        ledger = &part->devices[payload.sender].telemetry;
    else if (task == TASK_COMMAND && payload.sender == client->device)
        ledger = &device->commands;
    else if (task == TASK_BROADCAST && !is_backend)
        ledger = &device->broadcasts; /* acknowledged in another process */
    if (ledger == NULL || (task != TASK_BROADCAST && number > ledger->acknowledged + 1))
        return false;
    if (!fleet_ledger_admit(ledger, number))
        part->counts[FLEET_redelivered]++;
    else if (is_backend)
        part->counts[FLEET_telemetry_received]++;
    return true;
}

size_t fleet_client_receive(struct fleet_client *client, const uint8_t *input, size_t bytes)
{
    struct packet packet;
    size_t used = mqtt_packets_decode(&client->socket, is_v5(client), input, bytes, &packet);
    if (used == 0 || client->state == CLIENT_CLOSING)
        return used; /* the broker must repeat a message that crosses the DISCONNECT */
    if (packet.type == CONNACK) {
        on_connack(client, &packet);
    } else if (packet.type == PUBLISH) {
        if (!record_message(client, &packet))
            client->part->counts[FLEET_corrupt]++;
        if (packet.level > 0)
            mqtt_packets_acknowledge(&client->socket, PUBACK, packet.identifier);
    } else {
        on_acknowledgement(client, &packet);
    }
    return used;
}
