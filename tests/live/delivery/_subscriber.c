/* _subscriber.c SERVER MS - the slow subscriber of _subscribers.py, in C. */
#include <stdio.h>
#include <stdlib.h>
#include <time.h>
#include <unistd.h>
#include <weft_topics.h>

static void on_value(struct weft_client *client, const struct weft_topic_value *topic, void *user)
{
    enum { DIGITS = 8 };
    struct timespec now;
    (void)client;
    clock_gettime(CLOCK_REALTIME, &now);
    printf("%.*s %zu %ld\n", DIGITS, (const char *)topic->value.data + topic->value.bytes - DIGITS,
           topic->value.bytes, now.tv_sec * 1000 + now.tv_nsec / 1000000);
    usleep(1000 * (unsigned)strtoul(user, NULL, 10));
}

int main(int count, char **words)
{
    if (count != 3)
        return 2;
    const struct weft_options options = {.servers = words[1]};
    const struct weft_watcher watcher = {.value = on_value, .user = words[2]};
    struct weft_client *client = weft_new(&options);
    setvbuf(stdout, NULL, _IOLBF, 0);
    weft_watch(client, &watcher);
    if (weft_subscribe(client, "price", NULL, NULL) != WEFT_OK)
        return 1;
    for (;;)
        weft_run(client, 1000);
}
