/* _values.c SERVER [TYPE TEXT].. - the C party of values.py. TYPE is a weft_value_type, and TEXT a
 * decimal number or hexadecimal bytes. Prints what it receives in the same form. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <weft_emit.h>
#include <weft_requests.h>

enum { ROWS_MAX = 64, PATH_BYTES = 64 };

static struct weft_value rows[ROWS_MAX];
static bool may_send;

/* Decodes the bytes in place. */
static struct weft_value parse_value(enum weft_value_type type, char *text)
{
    if (type == WEFT_INT64)
        return weft_int64(strtoll(text, nullptr, 10));
    if (type == WEFT_DOUBLE)
        return weft_double(strtod(text, nullptr));
    size_t bytes = strlen(text) / 2;
    for (size_t i = 0; i < bytes; i++)
        text[i] = (char)strtol((char[]){text[2 * i], text[2 * i + 1], '\0'}, nullptr, 16);
    if (type == WEFT_BINARY)
        return weft_binary(text, bytes);
    return type == WEFT_JSON ? weft_json_of(text, bytes) : weft_string_of(text, bytes);
}

static void print_value(struct weft_text path, const struct weft_value *value)
{
    printf("%.*s %d ", (int)path.bytes, path.data, (int)value->type);
    if (value->type == WEFT_INT64)
        printf("%" PRId64, value->int64);
    else if (value->type == WEFT_DOUBLE)
        printf("%.17g", value->number);
    else
        for (size_t i = 0; i < value->bytes; i++)
            printf("%02x", ((const unsigned char *)value->data)[i]);
    putchar('\n');
}

static void on_request(struct weft_client *client, const struct weft_incoming *incoming, void *)
{
    char path[PATH_BYTES];
    print_value(incoming->path, &incoming->value);
    if (!weft_text_copy(incoming->path, path, sizeof path))
        return;
    long row = strtol(strrchr(path, '/') + 1, nullptr, 10);
    (void)weft_respond(client, incoming->responder, &rows[row]);
}

static void on_topic(struct weft_client *, const struct weft_topic_value *topic, void *)
{
    print_value(topic->path, &topic->value);
}

static void on_emitted(struct weft_client *, const struct weft_emitted *message, void *)
{
    print_value(message->path, &message->value);
}

static void on_start(struct weft_client *, const struct weft_emitted *, void *)
{
    may_send = true;
}

static void send_row(struct weft_client *client, int row)
{
    static const char *const handlers[] = {"c", "javascript", "python"};
    char path[PATH_BYTES];
    for (size_t i = 0; i < sizeof handlers / sizeof *handlers; i++) {
        (void)snprintf(path, sizeof path, "request/%s/c/%d", handlers[i], row);
        const struct weft_response *response = weft_request_wait(client, path, &rows[row], nullptr);
        int bytes = snprintf(path, sizeof path, "response/%s/%d", handlers[i], row);
        print_value((struct weft_text){path, (size_t)bytes}, &response->value);
    }
    (void)snprintf(path, sizeof path, "topic/c/%d", row);
    (void)weft_set_topic_wait(client, path, &rows[row], nullptr);
    (void)snprintf(path, sizeof path, "emitted/c/%d", row);
    (void)weft_emit_wait(client, path, &rows[row], nullptr);
}

int main(int count, char **words)
{
    const int rows_count = count / 2 - 1;
    if (rows_count < 0 || rows_count > ROWS_MAX)
        return 2;
    for (int i = 0; i < rows_count; i++)
        rows[i] = parse_value((enum weft_value_type)(words[2 + 2 * i][0] - '0'), words[3 + 2 * i]);
    setvbuf(stdout, nullptr, _IOLBF, 0);
    struct weft_client *client = weft_new(&(struct weft_options){.servers = words[1]});
    weft_watch(client, &(struct weft_watcher){.value = on_topic});
    if (weft_serve_wait(client, "request/c", nullptr, on_request, nullptr) != WEFT_OK ||
        weft_subscribe_wait(client, "topic/**") != WEFT_OK ||
        weft_subscribe_emitted_wait(client, "emitted/**", nullptr, on_emitted, nullptr) !=
            WEFT_OK ||
        weft_subscribe_emitted_wait(client, "start", nullptr, on_start, nullptr) != WEFT_OK)
        return 1;
    fputs("ready\n", stderr);
    while (!may_send)
        (void)weft_run(client, 100);
    for (int i = 0; i < rows_count; i++)
        send_row(client, i);
    for (;;)
        (void)weft_run(client, 1000);
}
