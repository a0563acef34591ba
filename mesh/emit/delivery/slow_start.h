/* slow_start.h - sends an MQTT client no more messages than it can process within its keepalive.
 *
 * A PINGRESP follows everything that was sent before it. Most clients read their socket only
 * between callbacks, so a slow one with a full window would time out although it makes progress,
 * and few set a Receive Maximum. The limit therefore starts low. Once per round trip, a message is
 * timed until its acknowledgement, which shows how long the client needs for those in flight. */
#ifndef WEFT_MESH_EMIT_SLOW_START_H
#define WEFT_MESH_EMIT_SLOW_START_H

#include <stdint.h>

enum {
    SLOW_START_MESSAGES = 20, /* mosquitto's default window, with which clients are tested */
    SLOW_START_STALL_MS = 2000,
};

/* All zeros at the start of a connection. */
struct slow_start {
    uint64_t position; /* of the message that is being timed; 0: none */
    uint32_t sent_ms;
    uint16_t in_flight; /* when it was sent, including itself */
    uint16_t measured;  /* what the client can process in a third of its keepalive */
    uint8_t stalls;
    bool is_slow;     /* `measured` follows from its pace, and not from the limit on growth */
    bool is_reported; /* in the log and in emit_slow_clients */
};

/* Returns how many messages may be unacknowledged. */
uint32_t slow_start_limit(const struct slow_start *start);

/* Begins to time a message, unless one is being timed. */
void slow_start_note_sent(struct slow_start *start, uint64_t position, uint32_t in_flight,
                          uint64_t now_ns);

/* Updates the limit if the timed message is at or below that position. */
void slow_start_note_acknowledged(struct slow_start *start, uint64_t position, uint16_t keepalive_s,
                                  uint64_t now_ns);

/* Raises the lowest limit for the rest of the connection, and returns true, if a client at its
 * limit has acknowledged nothing for so long that it must be collecting a larger batch.
 *   may_be_working  it has acknowledged or published before. Paho then reads as many messages as it
 *                   has publishes in flight before it writes, so a slow client is silent for long.
 *                   It gets half of its keepalive instead of SLOW_START_STALL_MS. */
bool slow_start_note_silence(struct slow_start *start, uint64_t silent_ms, uint16_t keepalive_s,
                             bool may_be_working);

#endif
