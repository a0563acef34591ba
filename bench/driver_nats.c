#include "bench/driver_nats.h"

#include <stdio.h>

enum { LINE_BYTES_MAX = 256 };

static void open_endpoint(struct endpoint *endpoint)
{
    static const char connect[] = "CONNECT {\"verbose\":false,\"echo\":false}\r\n";
    for (char *at = endpoint->topic; *at != '\0'; at++)
        if (*at == '/' || *at == '+')
            *at = *at == '/' ? '.' : '*';
    sockets_open(endpoint);
    sockets_write(endpoint, connect, sizeof connect - 1);
    if (!endpoint->is_publisher) {
        char line[LINE_BYTES_MAX];
        int bytes = snprintf(line, sizeof line, "SUB %s %s1\r\n", endpoint->topic,
                             endpoint->load->settings->shape == SHAPE_SHARED ? "weftbench " : "");
        sockets_write(endpoint, line, (size_t)bytes);
    }
    sockets_write(endpoint, "PING\r\n", 6); /* its PONG confirms the lines above */
}

static enum weft_error publish(struct endpoint *endpoint, const void *payload, size_t bytes)
{
    char line[LINE_BYTES_MAX];
    int line_bytes = snprintf(line, sizeof line, "PUB %s %zu\r\n", endpoint->topic, bytes);
    sockets_write(endpoint, line, (size_t)line_bytes);
    sockets_write(endpoint, payload, bytes);
    sockets_write(endpoint, "\r\n", 2);
    return WEFT_OK;
}

static void close_endpoint(struct endpoint *endpoint)
{
    sockets_close(endpoint, false);
}

const struct load_driver driver_nats = {open_endpoint, publish, close_endpoint};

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

size_t driver_nats_receive(struct endpoint *endpoint, const uint8_t *input, size_t bytes)
{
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
        load_on_message(endpoint, end + 1, size);
        return line_bytes + size + 2;
    }
    if (has_verb && memcmp(input, "PING", 4) == 0) {
        sockets_write(endpoint, "PONG\r\n", 6);
    } else if (has_verb && memcmp(input, "PONG", 4) == 0) {
        load_on_ready(endpoint);
    } else if (!has_verb || memcmp(input, "INFO", 4) != 0) {
        char why[LINE_BYTES_MAX] = "the server sent ";
        for (size_t i = 0, at = strlen(why); at + 1 < sizeof why && i < line_bytes; i++)
            if (input[i] >= ' ' && input[i] <= '~')
                why[at++] = (char)input[i];
        load_on_closed(endpoint, why);
    }
    return line_bytes;
}
