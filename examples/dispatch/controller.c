/* controller.c - sends orders to the workers, and controls couriers by session ID or by filter. It
 * connects to any node, and never needs to know where they are.
 *
 *     PASSWORD=.. ./controller SERVERS order NUMBER..
 *     PASSWORD=.. ./controller SERVERS ask|show|promote|assign|unconflate|close id ID
 *     PASSWORD=.. ./controller SERVERS ask|show|promote|assign|unconflate|close filter FILTER */

#include <weft_control.h>
#include <weft_requests.h>

#include "common.h"

/* All sessions that match `all.filter`, or without a filter, the session `id`. */
struct target {
    struct weft_matching all;
    struct weft_session_id id;
};

/* ---- requests to a path ---- */

static void on_route(struct weft_client *client, const struct weft_response *response, void *user)
{
    int *pending = user;
    --*pending;
    (void)client;
    if (response->outcome == WEFT_OK)
        printf("%.*s\n", TEXT(response->value));
    else
        printf("order failed: %s\n", weft_error_name(response->outcome));
}

/* Sends all orders at once, so that several workers are busy. */
static void send_orders(struct weft_client *client, char **numbers, int count)
{
    int pending = count;
    for (int i = 0; i < count; i++) {
        const struct weft_value order = weft_int64(strtoll(numbers[i], NULL, 10));
        check(client, weft_request(client, "routes", &order, NULL, on_route, &pending, NULL),
              "order");
    }
    while (pending > 0)
        weft_run(client, 1000);
}

/* ---- requests to sessions ---- */

static void on_part(struct weft_client *client, const struct weft_part *part, void *user)
{
    (void)user;
    if (part->outcome == WEFT_OK)
        printf("%.*s\n", TEXT(part->value));
    else
        printf("%.*s: %s\n", TEXT(weft_part_principal(client)), weft_error_name(part->outcome));
}

static void ask(struct weft_client *client, const struct target *to)
{
    if (to->all.filter != NULL) {
        const struct weft_end *end =
            weft_request_matching_wait(client, to->all.filter, "where", NULL, NULL, on_part, NULL);
        check(client, end->outcome, "ask");
        printf("%u of %u answered\n", end->answered, end->sent);
    } else {
        const struct weft_response *response =
            weft_request_to_wait(client, to->id, "where", NULL, NULL);
        check(client, response->outcome, "ask");
        printf("%.*s\n", TEXT(response->value));
    }
}

/* ---- reading sessions ---- */

static void print_sessions(struct weft_rows rows)
{
    for (struct weft_session_row session; weft_next_session(&rows, &session);) {
        struct weft_text name, roles, van; /* each is empty if the session lacks it */
        weft_find_property(session.properties, "$Principal", &name);
        weft_find_property(session.properties, "$Roles", &roles);
        weft_find_property(session.properties, "van", &van);
        printf("%.*s on node %.*s: roles=%.*s van=%.*s conflation=%s\n", TEXT(name),
               TEXT(session.node), TEXT(roles), TEXT(van), session.is_conflated ? "on" : "off");
    }
}

static void show(struct weft_client *client, const struct target *to)
{
    const struct weft_result *result =
        to->all.filter != NULL
            ? weft_list_sessions_wait(client, to->all.filter, "*F,*U", NULL, 0, 0)
            : weft_get_properties_wait(client, to->id, "*F,*U", 0);
    check(client, result->error, "read sessions");
    print_sessions(result->rows); /* by ID */
    struct weft_rows nodes = result->nodes;
    for (struct weft_node_answer node; weft_next_node(&nodes, &node);) /* by filter */
        print_sessions(node.rows);
}

/* ---- changing sessions ---- */

static void report(struct weft_client *client, const struct weft_result *result)
{
    check(client, result->error, "change sessions");
    printf("applied to %u\n", result->applied);
}

static void promote(struct weft_client *client, const struct target *to)
{
    report(client, to->all.filter != NULL
                       ? weft_change_roles_matching_wait(client, &to->all, "express", NULL, 0)
                       : weft_change_roles_wait(client, to->id, "express", NULL, 0));
}

static void assign(struct weft_client *client, const struct target *to)
{
    const struct weft_property van = {"van", "electric"};
    report(client, to->all.filter != NULL
                       ? weft_set_properties_matching_wait(client, &to->all, &van, 1, 0)
                       : weft_set_properties_wait(client, to->id, &van, 1, 0));
}

static void unconflate(struct weft_client *client, const struct target *to)
{
    report(client, to->all.filter != NULL
                       ? weft_set_conflated_matching_wait(client, &to->all, false, 0)
                       : weft_set_conflated_wait(client, to->id, false, 0));
}

static void close_sessions(struct weft_client *client, const struct target *to)
{
    report(client, to->all.filter != NULL
                       ? weft_close_matching_wait(client, &to->all, "the shift is over", 0)
                       : weft_close_session_wait(client, to->id, "the shift is over", 0));
}

/* ---- the command line ---- */

static const struct command {
    const char *name;
    void (*run)(struct weft_client *client, const struct target *to);
} commands[] = {
    {"ask", ask},
    {"show", show},
    {"promote", promote},
    {"assign", assign},
    {"unconflate", unconflate},
    {"close", close_sessions},
};

/* Parses COMMAND id ID, or COMMAND filter FILTER. Returns NULL if the words are neither. */
static const struct command *parse_command(char **words, struct target *to)
{
    if (strcmp(words[1], "filter") == 0)
        to->all.filter = words[2];
    else if (strcmp(words[1], "id") != 0 || !weft_session_id_parse(words[2], &to->id))
        return NULL;
    for (size_t i = 0; i < sizeof commands / sizeof *commands; i++)
        if (strcmp(words[0], commands[i].name) == 0)
            return &commands[i];
    return NULL;
}

int main(int argc, char **argv)
{
    struct target to = {0};
    const struct command *command = argc == 5 ? parse_command(argv + 2, &to) : NULL;
    if (command == NULL && (argc < 4 || strcmp(argv[2], "order") != 0)) {
        fprintf(stderr, "usage: controller SERVERS order NUMBER..\n"
                        "       controller SERVERS ask|show|promote|assign|unconflate|close "
                        "(id ID | filter FILTER)\n");
        return 2;
    }
    struct weft_client *client =
        log_in((struct weft_options){.servers = argv[1], .principal = "controller"});
    /* Repeat a change by filter until it has reached every match, even while nodes fail. */
    weft_set_until_complete(client, true);
    if (command != NULL)
        command->run(client, &to);
    else
        send_orders(client, argv + 3, argc - 3);
    weft_destroy(&client);
    return 0;
}
