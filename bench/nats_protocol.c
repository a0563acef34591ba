/* nats_protocol.c - implements the part of the NATS client protocol that the workloads need. */
#include "bench/nats_protocol.h"

#include <cjson/cJSON.h>

enum { REASON_BYTES_MAX = 256 };

static void send_connect(struct connection *socket, const struct bench_settings *settings)
{
    cJSON *options = cJSON_Parse("{\"verbose\":false,\"echo\":false}");
    if (settings->user != NULL)
        cJSON_AddStringToObject(options, "user", settings->user);
    if (settings->password != NULL)
        cJSON_AddStringToObject(options, settings->user != NULL ? "pass" : "auth_token",
                                settings->password);
    char *text = cJSON_PrintUnformatted(options);
    cJSON_Delete(options);
    if (text == NULL) {
        sockets_fail(socket, "out of memory");
        return;
    }
    sockets_write(socket, "CONNECT ", 8);
    sockets_write(socket, text, strlen(text));
    sockets_write(socket, "\r\n", 2);
    cJSON_free(text);
}

void nats_protocol_open(struct sockets *sockets, struct connection *socket, uint32_t server,
                        void *owner, const struct bench_settings *settings)
{
    sockets_open(sockets, socket, server, owner);
    socket->awaits_greeting = socket->tls != NULL;
    send_connect(socket, settings);
}

/* Returns the number at the end of "MSG subject sid bytes\r\n", or SIZE_MAX. */
static size_t payload_bytes(const uint8_t *line, size_t line_bytes)
{
    size_t value = 0, scale = 1, at = line_bytes - 3;
    for (; line[at] >= '0' && line[at] <= '9' && scale <= SOCKETS_PACKET_BYTES_MAX; at--) {
        value += (size_t)(line[at] - '0') * scale;
        scale *= 10;
    }
    return scale > 1 && line[at] == ' ' ? value : SIZE_MAX;
}

size_t nats_protocol_receive(struct connection *socket, const uint8_t *input, size_t bytes,
                             struct nats_protocol_event *event)
{
    *event = (struct nats_protocol_event){.kind = NATS_OTHER};
    const uint8_t *end = memchr(input, '\n', bytes);
    if (end == NULL)
        return 0;
    size_t line_bytes = (size_t)(end - input) + 1;
    bool has_verb = line_bytes >= 6;
    size_t size =
        has_verb && memcmp(input, "MSG ", 4) == 0 ? payload_bytes(input, line_bytes) : SIZE_MAX;
    if (size != SIZE_MAX) {
        if (bytes - line_bytes < size + 2)
            return 0;
        *event = (struct nats_protocol_event){NATS_MESSAGE, input, end + 1, line_bytes, size};
        return line_bytes + size + 2;
    }
    if (has_verb && memcmp(input, "PING", 4) == 0) {
        sockets_write(socket, "PONG\r\n", 6);
    } else if (has_verb && memcmp(input, "PONG", 4) == 0) {
        event->kind = NATS_PONG;
    } else if (!has_verb || memcmp(input, "INFO", 4) != 0) {
        char why[REASON_BYTES_MAX] = "the server sent ";
        for (size_t i = 0, at = strlen(why); at + 1 < sizeof why && i < line_bytes; i++)
            if (input[i] >= ' ' && input[i] <= '~')
                why[at++] = (char)input[i];
        sockets_fail(socket, why);
    }
    return line_bytes;
}

bool nats_protocol_reply_subject(const struct nats_protocol_event *message, char *subject,
                                 size_t capacity)
{
    /* The line is "MSG subject sid reply bytes". */
    const uint8_t *word = message->line, *end = word + message->line_bytes;
    for (int i = 0; i < 3; i++) {
        word = memchr(word, ' ', (size_t)(end - word));
        if (word == NULL)
            return false;
        word++;
    }
    const uint8_t *space = memchr(word, ' ', (size_t)(end - word));
    if (space == NULL || (size_t)(space - word) >= capacity)
        return false;
    memcpy(subject, word, (size_t)(space - word));
    subject[space - word] = '\0';
    return true;
}
