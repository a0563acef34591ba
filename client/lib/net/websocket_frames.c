/* websocket_frames.c - WebSocket framing, reassembly and opening handshake. */
#include "client/lib/net/websocket_frames.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <sys/random.h>

enum {
    MASKS = 64, /* fetched at once: a system call for each would cost as much as a small frame */
    OPCODE = 0x0f,
    STATUS_BYTES = 12, /* HTTP/1.1 101 */
    TLS_ALERT = 21,    /* the first byte of a TLS alert record */
    KEY_LETTERS = 21,  /* of the 22 that 16 bytes have in base64, as the last one is not free */
};

/* ---- frames ---- */

bool websocket_frames_decode_header(const uint8_t *at, size_t bytes, struct frame_header *header)
{
    struct ws_frame frame;
    bool is_continuation = bytes > 0 && (at[0] & OPCODE) == WS_CONTINUATION;
    if (ws_frame_decode(span_of(at, bytes), false, is_continuation, &frame) != WS_FRAME_OK)
        return false;
    *header = (struct frame_header){at[0], frame.header_bytes, frame.payload_bytes};
    return true;
}

/* Returns four random bytes. With predictable masks, an attacker could craft a payload that a proxy
 * reads as an HTTP request. */
static uint32_t next_mask(void)
{
    static thread_local uint32_t masks[MASKS], left;
    if (left == 0) {
        (void)!getrandom(masks, sizeof masks, 0); /* so few bytes always come */
        left = MASKS;
    }
    return masks[--left];
}

size_t websocket_frames_encode(uint8_t *to, enum frame_kind kind, const void *value, size_t bytes)
{
    uint8_t mask[WS_MASK_BYTES];
    uint32_t random = next_mask();
    memcpy(mask, &random, sizeof mask);
    size_t header_bytes = ws_frame_encode(to, (enum ws_opcode)(kind & OPCODE), bytes, mask);
    ws_frame_mask(to + header_bytes, value, bytes, mask, 0);
    return header_bytes + bytes;
}

/* ---- messages ---- */

static bool is_control(const struct ws_frame *frame)
{
    return frame->opcode >= WS_CLOSE;
}

/* Returns the close code for a well-formed frame that libweft does not accept, or 0. */
static uint16_t check_frame(const struct frames *frames, const struct ws_frame *frame,
                            size_t bytes_max)
{
    if (frame->opcode == WS_TEXT)
        return WS_CLOSE_UNSUPPORTED_DATA;
    /* Headers and pings between the frames of a message count, too: they stay until it is whole. */
    if (frames->next > 2 * bytes_max ||
        (!is_control(frame) && frame->payload_bytes > bytes_max - frames->joined))
        return WS_CLOSE_TOO_LARGE;
    return 0;
}

static enum frames_event control_event(struct frames *frames, uint8_t opcode, size_t end,
                                       struct frames_found *found)
{
    if (frames->is_begun)
        frames->next = end;
    else
        found->end = end;
    if (opcode == WS_PONG)
        return FRAMES_OTHER;
    return opcode == WS_PING ? FRAMES_PING : FRAMES_CLOSE;
}

enum frames_event websocket_frames_next(struct frames *frames, uint8_t *data, size_t bytes,
                                        size_t bytes_max, struct frames_found *found)
{
    struct ws_frame frame;
    *found = (struct frames_found){0};
    if (bytes <= frames->next)
        return FRAMES_MORE;
    enum ws_frame_status status = ws_frame_decode(
        span_of(data + frames->next, bytes - frames->next), false, frames->is_begun, &frame);
    if (status == WS_FRAME_INCOMPLETE)
        return FRAMES_MORE;
    found->code =
        status == WS_FRAME_OK ? check_frame(frames, &frame, bytes_max) : WS_CLOSE_PROTOCOL_ERROR;
    if (found->code != 0)
        return FRAMES_BROKEN;
    size_t end = frames->next + frame.header_bytes + frame.payload_bytes;
    if (bytes < end) {
        found->missing = end - bytes;
        return FRAMES_MORE;
    }
    found->at = end - frame.payload_bytes;
    found->bytes = frame.payload_bytes;
    if (is_control(&frame))
        return control_event(frames, frame.opcode, end, found);
    if (frames->is_begun || !frame.is_final) {
        memmove(data + frames->joined, data + found->at, found->bytes);
        *frames = (struct frames){true, frames->joined + found->bytes, end};
        if (!frame.is_final)
            return FRAMES_OTHER;
        found->at = 0;
        found->bytes = frames->joined;
        *frames = (struct frames){0};
    }
    found->end = end;
    return FRAMES_MESSAGE;
}

/* ---- opening handshake ---- */

size_t websocket_frames_request(char to[FRAMES_REQUEST_BYTES], const char *host, const char *path,
                                const char *protocol)
{
    static const char letters[] =
        "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";
    char key[KEY_LETTERS + 1];
    for (size_t i = 0; i < KEY_LETTERS; i++)
        key[i] = letters[next_mask() % 64];
    key[KEY_LETTERS] = '\0';
    int bytes = snprintf(to, FRAMES_REQUEST_BYTES,
                         "GET %s HTTP/1.1\r\nHost: %s\r\nUpgrade: websocket\r\n"
                         "Connection: Upgrade\r\nSec-WebSocket-Version: 13\r\n"
                         "Sec-WebSocket-Key: %sA==\r\n%s%s%s\r\n",
                         path, host, key, protocol == NULL ? "" : "Sec-WebSocket-Protocol: ",
                         protocol == NULL ? "" : protocol, protocol == NULL ? "" : "\r\n");
    return bytes < FRAMES_REQUEST_BYTES ? (size_t)bytes : FRAMES_REQUEST_BYTES - 1;
}

/* Finds the next header field of this name, and advances `head` to the end of its line. Returns
 * the value without surrounding whitespace; its data is NULL if there is no such field. */
static struct span next_field(struct span *head, const char *name)
{
    size_t bytes = strlen(name);
    const uint8_t *end = head->data + head->bytes;
    const uint8_t *line = memmem(head->data, head->bytes, "\r\n", 2), *line_end;
    for (; line != NULL; line = line_end) {
        line += 2;
        line_end = memmem(line, (size_t)(end - line), "\r\n", 2);
        if (line_end == NULL || (size_t)(line_end - line) <= bytes || line[bytes] != ':' ||
            strncasecmp((const char *)line, name, bytes) != 0)
            continue;
        *head = span_of(line_end, (size_t)(end - line_end));
        return span_trimmed(span_of(line + bytes + 1, (size_t)(line_end - line) - bytes - 1));
    }
    return (struct span){0};
}

/* Returns the value of a field that may occur only once; empty if it is absent or repeated. */
static struct span single_field(struct span head, const char *name)
{
    struct span value = next_field(&head, name);
    return next_field(&head, name).data == NULL ? value : (struct span){0};
}

static bool is_token(struct span text, const char *token)
{
    return text.bytes == strlen(token) && text.data != NULL &&
           strncasecmp((const char *)text.data, token, text.bytes) == 0;
}

/* Returns whether the comma-separated lists in the fields of this name contain the token.
 *   token  NULL: any */
static bool has_token(struct span head, const char *name, const char *token)
{
    for (struct span list; (list = next_field(&head, name)).data != NULL;) {
        for (size_t begin = 0, end = 0; end <= list.bytes; end++) {
            if (end < list.bytes && list.data[end] != ',')
                continue;
            struct span item = span_trimmed(span_of(list.data + begin, end - begin));
            if (token == NULL ? item.bytes > 0 : is_token(item, token))
                return true;
            begin = end + 1;
        }
    }
    return false;
}

void websocket_frames_expected_accept(struct span request, char accept[WS_ACCEPT_BYTES])
{
    ws_frame_accept_key(single_field(request, "Sec-WebSocket-Key"), accept);
}

/* Formats a refusal: the status, and the body if it is plain text. Returns false if incomplete. */
static bool explain_refusal(const char *head, const char *body, const char *end, bool is_over,
                            char errmsg[FRAMES_ERRMSG_BYTES])
{
    struct span fields = span_of(head, (size_t)(body - head));
    struct span type = single_field(fields, "Content-Type");
    struct span length = single_field(fields, "Content-Length");
    bool is_plain = type.bytes >= 10 && is_token(span_of(type.data, 10), "text/plain");
    size_t wanted = is_plain && length.bytes > 0 ? strtoul((const char *)length.data, NULL, 10) : 0;
    if (wanted > FRAMES_ERRMSG_BYTES)
        wanted = FRAMES_ERRMSG_BYTES;
    if ((size_t)(end - body) < wanted && !is_over)
        return false;
    int bytes = 0;
    while (is_plain && body + bytes < end && body[bytes] >= ' ' && body[bytes] <= '~')
        bytes++;
    (void)snprintf(errmsg, FRAMES_ERRMSG_BYTES, "answered with HTTP %.3s%s%.*s", head + 9,
                   bytes > 0 ? ": " : "", bytes, body);
    return true;
}

/* Returns what is wrong with the response so far, or NULL. body is NULL until the header ends. */
static const char *check_response(const char *head, size_t bytes, const char *body, bool is_over)
{
    static const char http[] = "HTTP/1.";
    size_t seen = bytes < sizeof http - 1 ? bytes : sizeof http - 1;
    if (seen > 0 && head[0] == TLS_ALERT)
        return "speaks TLS: use wss://";
    if (seen > 0 && memcmp(head, http, seen) != 0)
        return "does not speak HTTP: is it a node's web port?";
    if (body != NULL)
        return body - head < STATUS_BYTES ? "sent a malformed response" : NULL;
    if (bytes > FRAMES_RESPONSE_BYTES_MAX)
        return "sent an oversized response";
    return is_over ? "closed the connection before responding" : NULL;
}

long websocket_frames_accepted(const uint8_t *at, size_t bytes, const char *protocol, bool is_over,
                               char errmsg[FRAMES_ERRMSG_BYTES])
{
    static const char blank[] = "\r\n\r\n";
    const char *head = (const char *)at, *end = head + bytes;
    const char *body = bytes == 0 ? NULL : memmem(at, bytes, blank, sizeof blank - 1);
    const char *reason = check_response(head, bytes, body, is_over);
    if (reason == NULL && body == NULL)
        return 0;
    if (reason == NULL) {
        body += sizeof blank - 1;
        if (memcmp(head + 8, " 101", 4) != 0 || !byte_is_blank(at[STATUS_BYTES]))
            return explain_refusal(head, body, end, is_over, errmsg) ? -1 : 0;
        struct span chosen =
            single_field(span_of(at, (size_t)(body - head)), "Sec-WebSocket-Protocol");
        if (protocol == NULL || span_equal(chosen, span_text(protocol)))
            return body - head;
        reason = chosen.bytes == 0 ? "is not a weft node: it selected no subprotocol"
                                   : "is not a weft node: it selected another subprotocol";
    }
    (void)snprintf(errmsg, FRAMES_ERRMSG_BYTES, "%s", reason);
    return -1;
}

const char *websocket_frames_validate_upgrade(struct span head, const char accept[WS_ACCEPT_BYTES])
{
    if (!is_token(single_field(head, "Upgrade"), "websocket"))
        return "sent a WebSocket handshake without Upgrade: websocket";
    if (!has_token(head, "Connection", "upgrade"))
        return "sent a WebSocket handshake without Connection: Upgrade";
    if (!span_equal(single_field(head, "Sec-WebSocket-Accept"), span_text(accept)))
        return "sent a WebSocket handshake with a wrong Sec-WebSocket-Accept";
    if (has_token(head, "Sec-WebSocket-Extensions", NULL))
        return "chose a WebSocket extension that was not offered";
    return NULL;
}
