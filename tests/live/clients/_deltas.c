/* _deltas.c - writes large values through one client and verifies them through another.
 *
 *     _deltas edit WRITER READER      changes one value in every way until SIGTERM, and compares
 *                                     each version; prints `ok N` after every 20 changes
 *     _deltas many WRITER READER N    edits N values of 1 MB; prints the peak memory in KiB
 *
 * Exits with 1 after a wrong value, a version that went back, or an error. */
#define _GNU_SOURCE
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <weft_emit.h>

enum { BYTES_MAX = 1000000, DOCUMENT_BYTES = 60000, TIMEOUT_MS = 60000 };

static struct weft_client *writer, *reader;
static volatile sig_atomic_t is_stopping;
static char value[BYTES_MAX];
static size_t bytes;
static struct {
    struct weft_version version;
    unsigned count; /* of deliveries that were equal to `value` */
    unsigned removals;
    char previous[2 * DOCUMENT_BYTES];
    size_t previous_bytes;
} seen;

static void require(bool holds, const char *claim)
{
    if (holds)
        return;
    fprintf(stderr, "failed: %s\n", claim);
    exit(1);
}

static void on_signal(int number)
{
    (void)number;
    is_stopping = 1;
}

static void on_value(struct weft_client *client, const struct weft_topic_value *topic, void *user)
{
    const struct weft_value *got = &topic->value;
    (void)client;
    if (got->bytes == bytes && memcmp(got->data, value, bytes) == 0)
        seen.count++;
    else /* a new node begins with its snapshot */
        require(topic->is_snapshot && got->bytes == seen.previous_bytes &&
                    memcmp(got->data, seen.previous, got->bytes) == 0,
                "the value is exact");
    require(user == NULL || weft_version_order(topic->version, seen.version) >= 0,
            "versions never go back");
    seen.version = topic->version;
}

static void on_removed(struct weft_client *client, const struct weft_topic_removed *topic,
                       void *user)
{
    (void)client;
    (void)topic;
    (void)user;
    seen.removals++;
}

static void await_change(const unsigned *counter, unsigned before,
                         const struct weft_topic_result *result)
{
    require(result->error == WEFT_OK, weft_error_name(result->error));
    while (*counter == before)
        weft_run(reader, 100);
}

static void set(const char *path, bool emits)
{
    const struct weft_value whole = weft_binary(value, bytes);
    const struct weft_emit_options retained = {.retain = true, .delivery = WEFT_AT_LEAST_ONCE};
    unsigned before = seen.count;
    await_change(&seen.count, before,
                 emits ? weft_emit_wait(writer, path, &whole, &retained)
                       : weft_set_topic_wait(writer, path, &whole, NULL));
}

static void change(unsigned step)
{
    memcpy(seen.previous, value, seen.previous_bytes = bytes);
    unsigned kind = step % 20, before = seen.count, removals = seen.removals;
    if (kind == 3 || kind == 4 || kind == 6) {
        const struct weft_value piece = weft_binary(memset(value + bytes, (int)step, 5), 5);
        bytes += 5;
        await_change(&seen.count, before, weft_append_wait(writer, "doc", &piece, NULL, 0));
        return;
    }
    if (kind == 17)
        await_change(&seen.removals, removals, weft_remove_topics_wait(writer, "doc", 0));
    if (kind == 0 || kind == 14 || kind == 15)
        bytes = kind == 14 ? 100 : DOCUMENT_BYTES;
    for (size_t i = 1; i <= 3; i++)
        value[i * (step + 1) * 7919 % bytes]++;
    set("doc", kind == 9 || kind == 11);
}

static void edit_many(unsigned count)
{
    char path[32];
    struct rusage usage;
    bytes = BYTES_MAX;
    for (unsigned i = 0; i < 2 * count; i++) {
        snprintf(path, sizeof path, "many/%u", i % count);
        value[i]++;
        set(path, false);
    }
    getrusage(RUSAGE_SELF, &usage);
    printf("%ld\n", usage.ru_maxrss);
}

int main(int count, char **words)
{
    require(count >= 4, "usage: _deltas edit|many WRITER READER [N]");
    struct weft_context *context = weft_context_new(2);
    struct weft_options options = {
        .context = context, .servers = words[2], .request_timeout_ms = TIMEOUT_MS};
    const struct weft_watcher watcher = {on_value, on_removed, NULL, count == 4 ? &seen : NULL};
    writer = weft_new(&options);
    options.servers = words[3];
    reader = weft_new(&options);
    signal(SIGTERM, on_signal);
    setvbuf(stdout, NULL, _IOLBF, 0);
    weft_watch(reader, &watcher);
    require(weft_set_retry(writer, true) == WEFT_OK &&
                weft_subscribe_wait(reader, count == 4 ? "doc" : "many/+") == WEFT_OK,
            "it subscribes");
    for (size_t i = 0; i < BYTES_MAX; i++)
        value[i] = (char)(i * i * 2654435761U >> 24);
    if (count > 4)
        edit_many((unsigned)strtoul(words[4], NULL, 10));
    for (unsigned step = 0; count == 4 && !is_stopping; step++) {
        change(step);
        if (step % 20 == 19)
            printf("ok %u\n", step + 1);
    }
    weft_context_destroy(&context);
    return 0;
}
