/* _guests.c - holds many sessions, each with a property, a handler and a subscription. At TERM it
 * prints what they noticed meanwhile. Words: the number of sessions, then the nodes' addresses. */
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <weft.h>
#include <weft_topics.h>

struct guest {
    struct weft_client *client;
    char number[16], path[32];
    struct weft_session_id session;
    int64_t news; /* the last value of the topic */
};

static volatile sig_atomic_t is_over;
static int handlers, moved, changed, unrecovered, lost, closed, back;

static void on_signal(int number)
{
    (void)number;
    is_over = 1;
}

static void on_opened(struct weft_client *client, const struct weft_opened *opened, void *user)
{
    struct guest *guest = user;
    (void)client;
    if (guest->session.serial != 0) {
        moved++;
        changed += memcmp(&guest->session, &opened->session, sizeof guest->session) != 0;
        unrecovered += !opened->is_recovered;
    }
    guest->session = opened->session;
}

static void on_lost(struct weft_client *client, struct weft_text reason, void *user)
{
    (void)client;
    (void)user;
    if (lost++ == 0)
        fprintf(stderr, "lost: %.*s\n", (int)reason.bytes, reason.data);
}

static void on_closed(struct weft_client *client, const struct weft_closed *why, void *user)
{
    (void)client;
    (void)why;
    (void)user;
    closed++;
}

static void on_request(struct weft_client *client, const struct weft_incoming *incoming, void *user)
{
    struct weft_value value = weft_string(((struct guest *)user)->number);
    (void)weft_respond(client, incoming->responder, &value);
}

static void on_registered(struct weft_client *client, enum weft_error error, struct weft_text text,
                          void *user)
{
    (void)client;
    (void)text;
    (void)user;
    handlers += error == WEFT_OK;
}

static void on_value(struct weft_client *client, const struct weft_topic_value *topic, void *user)
{
    struct guest *guest = user;
    (void)client;
    back += topic->value.int64 < guest->news;
    guest->news = topic->value.int64;
}

static bool open_one(struct guest *guest, struct weft_context *context, int number,
                     const char *server)
{
    const struct weft_property property = {"guest", guest->number};
    const struct weft_watcher watcher = {.value = on_value, .user = guest};
    const struct weft_options options = {
        .context = context,
        .servers = server,
        .connect_timeout_ms = 20000,
        .properties = &property,
        .properties_count = 1,
        .opened = on_opened,
        .lost = on_lost,
        .closed = on_closed,
        .user = guest,
    };
    snprintf(guest->number, sizeof guest->number, "%d", number);
    snprintf(guest->path, sizeof guest->path, "guest/%d", number);
    guest->client = weft_new(&options);
    if (guest->client == NULL)
        return false;
    weft_watch(guest->client, &watcher);
    return weft_handle(guest->client, guest->path, on_request, on_registered, guest) == WEFT_OK &&
           weft_subscribe(guest->client, "news", NULL, NULL) == WEFT_OK;
}

int main(int count, char **words)
{
    int guests = count > 2 ? (int)strtol(words[1], NULL, 10) : 0;
    struct guest *all = calloc((size_t)guests + 1, sizeof *all);
    struct weft_context *context = weft_context_new((uint32_t)guests + 1);
    signal(SIGTERM, on_signal);
    for (int i = 0; i < guests; i++) {
        if (!open_one(&all[i], context, i, words[2 + i % (count - 2)]))
            return 2;
    }
    while (handlers < guests && !is_over)
        weft_context_run(context, 100);
    fprintf(stderr, "ready\n");
    while (!is_over)
        weft_context_run(context, 100);
    int64_t news = guests == 0 ? 0 : all[0].news;
    for (int i = 0; i < guests; i++)
        news = all[i].news < news ? all[i].news : news;
    printf("{\"moved\":%d,\"changed\":%d,\"unrecovered\":%d,\"lost\":%d,\"closed\":%d,\"back\":%d,"
           "\"news\":%lld}\n",
           moved, changed, unrecovered, lost, closed, back, (long long)news);
    weft_context_destroy(&context);
    free(all);
    return 0;
}
