/* mqtt_read_ahead.c - only fixed headers are parsed. The session validates each packet when its
 * turn comes. */
#include "daemon/mqtt/mqtt_read_ahead.h"

#include "daemon/mqtt/mqtt_output.h"

#include <stdlib.h>

enum { PUBLISH_QOS_FLAGS = 6 };

struct piece {
    struct piece *next;
    size_t bytes;
    uint8_t data[] __attribute__((counted_by(bytes)));
};

struct mqtt_read_ahead {
    struct piece *first, *last;
    size_t bytes;         /* of the pieces' blocks */
    size_t body_bytes;    /* that are still missing from the current packet */
    uint32_t replies_end; /* session->replies.end once all its packets have taken effect */
    uint32_t pings;       /* that were answered, and have yet to take effect */
    /* It has met DISCONNECT or an invalid length. Reading on would find the end of the connection,
     * and the packets before it would never take effect. */
    bool has_ended;
    uint8_t header_bytes;
    uint8_t header[MQTT_HEADER_BYTES_MAX];
};

/* Answers the PINGREQ packets in the next bytes. */
static void scan_input(struct mqtt_session *session, struct span input)
{
    struct mqtt_read_ahead *ahead = session->read_ahead;
    for (size_t at = 0; !ahead->has_ended;) {
        size_t skipped =
            input.bytes - at < ahead->body_bytes ? input.bytes - at : ahead->body_bytes;
        struct mqtt_packet packet;
        ahead->body_bytes -= skipped;
        at += skipped;
        if (at == input.bytes)
            break;
        ahead->header[ahead->header_bytes++] = input.data[at++];
        enum mqtt_framing framing =
            mqtt_packet_next(span_of(ahead->header, ahead->header_bytes), &packet);
        ahead->has_ended = framing == MQTT_FRAMING_INVALID || packet.type == MQTT_DISCONNECT;
        if (packet.bytes == 0)
            continue;
        ahead->body_bytes = packet.bytes - ahead->header_bytes;
        ahead->header_bytes = 0;
        ahead->replies_end +=
            packet.type == MQTT_PUBREL ||
            (packet.type == MQTT_PUBLISH && (packet.flags & PUBLISH_QOS_FLAGS) != 0);
        if (packet.type == MQTT_PINGREQ) {
            ahead->pings++;
            mqtt_output_pingresp(session);
        }
    }
}

void mqtt_read_ahead_begin(struct mqtt_session *session)
{
    if (session->read_ahead != nullptr)
        return;
    session->read_ahead = calloc(1, sizeof(*session->read_ahead));
    if (session->read_ahead == nullptr)
        return;
    session->read_ahead->replies_end = session->replies.end;
    scan_input(session, span_of(session->input.data, session->input.bytes));
}

void mqtt_read_ahead_clear(struct mqtt_session *session)
{
    while (session->read_ahead != nullptr && session->read_ahead->first != nullptr)
        mqtt_read_ahead_pop(session);
    free(session->read_ahead);
    session->read_ahead = nullptr;
}

enum mqtt_read_ahead_state mqtt_read_ahead_state(const struct mqtt_session *session)
{
    const struct mqtt_read_ahead *ahead = session->read_ahead;
    if (ahead == nullptr || ahead->has_ended)
        return MQTT_READ_AHEAD_OFF;
    uint32_t unacknowledged = ahead->replies_end - session->replies.first;
    return ahead->bytes < MQTT_READ_AHEAD_BYTES_MAX &&
                   unacknowledged <= session->settings.receive_max
               ? MQTT_READ_AHEAD_OPEN
               : MQTT_READ_AHEAD_FULL;
}

void mqtt_read_ahead_push(struct mqtt_session *session, struct span bytes)
{
    struct mqtt_read_ahead *ahead = session->read_ahead;
    if (bytes.bytes == 0)
        return;
    struct piece *piece = malloc(sizeof(*piece) + bytes.bytes);
    if (piece == nullptr) {
        mqtt_output_end(session, MQTT_SERVER_BUSY, span_text("out of memory"));
        return;
    }
    *piece = (struct piece){.bytes = bytes.bytes};
    memcpy(piece->data, bytes.data, bytes.bytes);
    if (ahead->first == nullptr)
        ahead->first = piece;
    else
        ahead->last->next = piece;
    ahead->last = piece;
    scan_input(session, bytes);
    ahead->bytes += sizeof(*piece) + piece->bytes;
    session->context->read_ahead_bytes += sizeof(*piece) + piece->bytes;
}

struct span mqtt_read_ahead_front(const struct mqtt_session *session)
{
    const struct piece *piece = session->read_ahead->first;
    return piece == nullptr ? (struct span){} : span_of(piece->data, piece->bytes);
}

void mqtt_read_ahead_pop(struct mqtt_session *session)
{
    struct mqtt_read_ahead *ahead = session->read_ahead;
    struct piece *piece = ahead->first;
    ahead->first = piece->next;
    ahead->bytes -= sizeof(*piece) + piece->bytes;
    session->context->read_ahead_bytes -= sizeof(*piece) + piece->bytes;
    free(piece);
}

bool mqtt_read_ahead_take_ping(struct mqtt_session *session)
{
    if (session->read_ahead == nullptr || session->read_ahead->pings == 0)
        return false;
    session->read_ahead->pings--;
    return true;
}
