/* _last.c HOW SERVER [KEY SERVER_KEYS] - sets 300 topics, and ends at once: with `destroy`, or with
 * `close`, then exit. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <weft.h>
#include <weft_topics.h>

enum { TOPICS = 300, VALUE_BYTES = 8000 };

static void on_set(struct weft_client *client, const struct weft_topic_result *result, void *user)
{
    (void)client;
    (void)result;
    (void)user;
}

int main(int count, char **words)
{
    static char text[VALUE_BYTES + 1];
    struct weft_options options = {0};
    options.servers = words[2];
    options.key_file = count > 3 ? words[3] : NULL;
    options.server_keys = count > 4 ? words[4] : NULL;
    struct weft_client *client = weft_new(&options);
    if (client == NULL || weft_connect(client, 10000) != WEFT_OK)
        return 1;
    memset(text, 'x', VALUE_BYTES);
    const struct weft_value value = weft_string(text);
    for (int i = 0; i < TOPICS; i++) {
        char path[64];
        snprintf(path, sizeof path, "%s/%d", words[1], i);
        if (weft_set_topic(client, path, &value, NULL, on_set, NULL) != WEFT_OK)
            return 2;
    }
    if (strcmp(words[1], "destroy") == 0) {
        weft_destroy(&client);
        return 0;
    }
    weft_close(client);
    while (!weft_is_closed(client))
        weft_run(client, 1000);
    exit(0);
}
