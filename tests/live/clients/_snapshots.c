/* _snapshots.c - subscribes to many topics, and checks that all have come when the library says
 * so. Takes the node's address. */
#include <stdio.h>
#include <time.h>
#include <weft_topics.h>

enum { TOPICS = 1000, LIMIT_S = 60 };

static int values, values_at_end = -1;

static void on_value(struct weft_client *client, const struct weft_topic_value *topic, void *user)
{
    (void)client;
    (void)topic;
    (void)user;
    values++;
}

static void on_snapshots(struct weft_client *client, void *user)
{
    (void)client;
    (void)user;
    values_at_end = values;
}

int main(int count, char **words)
{
    const struct weft_options options = {.servers = count == 2 ? words[1] : ""};
    const struct weft_watcher watcher = {.value = on_value};
    struct weft_client *client = weft_new(&options);
    if (client == NULL || weft_connect(client, LIMIT_S * 1000) != WEFT_OK)
        return 2;
    for (int i = 0; i < TOPICS; i++) {
        struct weft_value value = weft_int64(i);
        char path[32];
        (void)snprintf(path, sizeof path, "feed/%d", i);
        if (weft_set_topic_wait(client, path, &value, NULL)->error != WEFT_OK)
            return 3;
    }
    weft_watch(client, &watcher);
    weft_watch_snapshots(client, on_snapshots, NULL);
    weft_subscribe(client, "feed/**", NULL, NULL);
    for (time_t end = time(NULL) + LIMIT_S; values_at_end < 0 && time(NULL) < end;)
        weft_run(client, 100);
    fprintf(stderr, "%d of %d values had come at the end\n", values_at_end, TOPICS);
    weft_destroy(&client);
    return values_at_end == TOPICS ? 0 : 1;
}
