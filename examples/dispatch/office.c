/* office.c - decides the couriers' logins, and creates a zone's topic when a courier first wants
 * it. One such program, on any node, serves the whole cluster.
 *
 *     PASSWORD=.. ./office SERVERS */

#include <string.h>

#include <weft_auth.h>
#include <weft_topics.h>

#include "common.h"

/* Stands in for a database. examples/accounts has a real one, with hashed passwords. */
static const struct courier {
    const char *name, *pin, *zone;
} couriers[] = {
    {"ada", "1111", "north"}, {"bob", "2222", "north"}, {"cy", "3333", "south"},
    {"dee", "4444", "east"},  {"eve", "5555", "west"},
};

static const struct courier *find_courier(const struct weft_login *login)
{
    const struct weft_text pin = {login->credentials, login->credentials_bytes};
    for (size_t i = 0; i < sizeof couriers / sizeof *couriers; i++)
        if (weft_text_equals(login->principal, couriers[i].name) &&
            weft_text_equals(pin, couriers[i].pin))
            return &couriers[i];
    return NULL;
}

static void on_login(struct weft_client *client, const struct weft_login *login, void *user)
{
    const struct courier *courier = find_courier(login);
    (void)user;
    printf("%s %.*s\n", courier == NULL ? "denies" : "admits", TEXT(login->principal));
    if (courier == NULL) {
        weft_deny(client, login->responder);
        return;
    }
    /* Controllers can trust this property in filters, because the courier cannot choose it. */
    const struct weft_property zone = {"zone", courier->zone};
    const struct weft_allowance allowance = {
        .roles = "courier", .properties = &zone, .properties_count = 1};
    weft_allow(client, login->responder, &allowance);
}

static void on_missing(struct weft_client *client, const struct weft_missing *missing, void *user)
{
    char path[64];
    (void)user;
    if (!weft_text_copy(missing->selector, path, sizeof path) || strpbrk(path, "+*") != NULL)
        return; /* a selector with wildcards names no single topic */
    /* A notice can be repeated, so leave an existing topic as it is. */
    const struct weft_set_options create = {.mode = WEFT_SET_CREATE};
    const struct weft_value traffic = weft_string("roads are clear");
    if (weft_set_topic(client, path, &traffic, &create, NULL, NULL) == WEFT_OK)
        printf("creates %s\n", path);
}

/* The library registers both handlers again by itself. */
static void on_opened(struct weft_client *client, const struct weft_opened *opened, void *user)
{
    (void)client;
    (void)user;
    if (opened->is_resumed)
        printf("resumed its session on node %.*s\n", TEXT(opened->node));
}

int main(int argc, char **argv)
{
    if (argc != 2) {
        fprintf(stderr, "usage: office SERVERS\n");
        return 2;
    }
    struct weft_client *client = log_in(
        (struct weft_options){.servers = argv[1], .principal = "office", .opened = on_opened});
    check(client, weft_set_retry(client, true), "enable retries"); /* while nodes come and go */
    check(client, weft_authenticate_handler_wait(client, "couriers", on_login, NULL),
          "handle logins");
    check(client, weft_missing_handler_wait(client, "zones", on_missing, NULL),
          "handle missing topics");
    return serve_until_stopped(client);
}
