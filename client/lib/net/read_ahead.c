/* read_ahead.c - buffers the frames that were read before their turn. It keeps a FIFO of frames,
 * and one of their CANCELs. Requests mostly expire in order, so a linear search finds a CANCEL near
 * the front. */
#include "client/lib/net/read_ahead.h"

#include <stdlib.h>
#include <string.h>

#include "common/array.h"
#include "proto/envelope.h"
#include "proto/kind.h"
#include "proto/request.h"

void read_ahead_push(struct read_ahead *ahead, struct read_ahead_frame *frame)
{
    struct reader reader;
    struct envelope envelope;
    frame->next = NULL;
    if (ahead->first == NULL)
        ahead->first = frame;
    else
        ahead->last->next = frame;
    ahead->last = frame;
    ahead->bytes += sizeof *frame + zmq_msg_size(&frame->bytes);
    reader_init(&reader, span_of(zmq_msg_data(&frame->bytes), zmq_msg_size(&frame->bytes)));
    enum error error = envelope_decode(&reader, CHANNEL_CLIENT, &envelope);
    if (error == ERROR_OK || error == ERROR_VERSION_MISMATCH)
        read_ahead_note_cancels(ahead, reader_rest(&reader));
}

uint64_t read_ahead_pop(struct read_ahead *ahead, zmq_msg_t *bytes)
{
    struct read_ahead_frame *frame = ahead->first;
    uint64_t read_ns = frame->read_ns;
    ahead->first = frame->next;
    ahead->bytes -= sizeof *frame + zmq_msg_size(&frame->bytes);
    (void)zmq_msg_move(bytes, &frame->bytes);
    (void)zmq_msg_close(&frame->bytes);
    free(frame);
    return read_ns;
}

bool read_ahead_is_recall(struct span fields)
{
    struct cancel cancel;
    return fields.bytes > 0 && schema_decode(&cancel_schema, fields, &cancel) == ERROR_OK &&
           cancel.is_recall;
}

void read_ahead_note_cancels(struct read_ahead *ahead, struct span messages)
{
    struct reader reader;
    struct message message;
    enum error error = ERROR_OK;
    reader_init(&reader, messages);
    while (message_next(&reader, &message, &error)) {
        if (message.kind == KIND_CANCEL &&
            ARRAY_RESERVE(ahead->cancels, &ahead->cancels_capacity, ahead->cancels_end + 1))
            ahead->cancels[ahead->cancels_end++] = (struct read_ahead_cancel){
                message.correlation, read_ahead_is_recall(message.fields)};
    }
}

void read_ahead_on_cancel(struct read_ahead *ahead, uint64_t correlation)
{
    if (ahead->cancels_begin == ahead->cancels_end ||
        ahead->cancels[ahead->cancels_begin].correlation != correlation)
        return;
    size_t left = ahead->cancels_end - ++ahead->cancels_begin;
    if (left > ahead->cancels_begin)
        return;
    memmove(ahead->cancels, ahead->cancels + ahead->cancels_begin, left * sizeof *ahead->cancels);
    ahead->cancels_begin = 0;
    ahead->cancels_end = left;
}

void read_ahead_clear(struct read_ahead *ahead)
{
    for (struct read_ahead_frame *frame = ahead->first, *next; frame != NULL; frame = next) {
        next = frame->next;
        explicit_bzero(zmq_msg_data(&frame->bytes), zmq_msg_size(&frame->bytes));
        (void)zmq_msg_close(&frame->bytes);
        free(frame);
    }
    free(ahead->cancels);
    *ahead = (struct read_ahead){0};
}
