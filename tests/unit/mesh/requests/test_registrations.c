/* test_registrations.c - checks which paths sessions may serve. */
#include <criterion/criterion.h>

#include "mesh/loop/core.h"
#include "mesh/loop/services.h"
#include "mesh/requests/handler_listing.h"
#include "mesh/requests/handler_value.h"
#include "mesh/requests/local_handlers.h"
#include "tests/unit/mesh/cluster.h"

TestSuite(registrations, .init = cluster_begin, .fini = cluster_end);

static enum error answer_to(uint32_t client, enum kind kind, uint8_t handler, const char *path,
                            uint64_t correlation)
{
    struct registration registration = {.kind = handler, .path = span_text(path)};
    cluster_say(client, kind, correlation, &registration_schema, &registration, (struct span){0});
    cluster_wait_ms(10); /* until the other nodes know */
    if (cluster_find(client, KIND_DONE, correlation) != NULL)
        return ERROR_OK;
    const struct message *message = cluster_find(client, KIND_ERROR, correlation);
    struct client_error error;
    cr_assert_not_null(message);
    cr_assert_eq(schema_decode(&client_error_schema, message->fields, &error), ERROR_OK);
    cr_assert_gt(error.text.bytes, 0);
    return (enum error)error.code;
}

Test(registrations, are_one_for_each_session_and_path)
{
    cluster_pair();
    uint32_t one = cluster_open(0, NULL, NULL), other = cluster_open(0, NULL, NULL);
    cr_assert_eq(answer_to(one, KIND_REGISTER, HANDLER_REQUEST, "a/b", 1), ERROR_OK);
    cr_assert_eq(answer_to(one, KIND_REGISTER, HANDLER_REQUEST, "/a/b/", 2),
                 ERROR_HANDLER_CONFLICT);
    cr_assert_eq(answer_to(other, KIND_REGISTER, HANDLER_REQUEST, "a/b", 3), ERROR_OK);
}

Test(registrations, end_when_taken_back)
{
    cluster_pair();
    uint32_t handler = cluster_open(1, NULL, NULL), caller = cluster_open(0, NULL, NULL);
    cluster_register(handler, "a");
    cr_assert_eq(answer_to(handler, KIND_UNREGISTER, HANDLER_REQUEST, "a", 2), ERROR_OK);
    cr_assert_neq(answer_to(handler, KIND_UNREGISTER, HANDLER_REQUEST, "a", 3), ERROR_OK);
    cluster_request(caller, 4, "a", "x"); /* the directory entry may still be on its way */
    cr_assert_eq(cluster_outcome(caller, 4), ERROR_NO_HANDLER);
    cr_assert_eq(cluster_letters(handler, KIND_REQUEST), 0);
}

Test(registrations, of_another_session_are_not_said_to_be_none)
{
    cluster_pair();
    uint32_t handler = cluster_open(0, NULL, NULL), other = cluster_open(0, NULL, NULL);
    cluster_register(handler, "a");
    cr_assert_eq(answer_to(other, KIND_UNREGISTER, HANDLER_REQUEST, "a", 2), ERROR_NO_HANDLER);
    struct client_error error;
    const struct message *message = cluster_find(other, KIND_ERROR, 2);
    cr_assert_eq(schema_decode(&client_error_schema, message->fields, &error), ERROR_OK);
    cr_assert(span_equal(error.text, span_text("this session has no handler on that path: a")));
}

static uint32_t registering(uint32_t node, const char *path)
{
    uint32_t client = cluster_open(node, NULL, NULL);
    struct registration registration = {.kind = HANDLER_REQUEST, .path = span_text(path)};
    cluster_wait_ms(100);
    cluster_say(client, KIND_REGISTER, 5, &registration_schema, &registration, (struct span){0});
    return client;
}

/* What the handler's node says to node 0 is still under way. */
Test(registrations, are_confirmed_when_every_node_finds_them)
{
    cluster_pair();
    uint32_t caller = cluster_open(0, NULL, NULL);
    cluster_hold(1, 0, CHANNEL_FORWARD);
    uint32_t handler = registering(1, "a");
    cluster_wait_ms(100);
    cr_assert_null(cluster_find(handler, KIND_DONE, 5));
    cluster_request(caller, 1, "a", "x");
    cr_assert_eq(cluster_outcome(caller, 1), ERROR_NO_HANDLER);
    cluster_nodes[1].waits_to[0] = 0;
    cluster_release();
    cr_assert_not_null(cluster_find(handler, KIND_DONE, 5));
    cluster_request(caller, 2, "a", "x");
    cr_assert_eq(cluster_letters(handler, KIND_REQUEST), 1);
}

Test(registrations, wait_a_second_for_a_node_that_stands_still_and_only_once)
{
    cluster_pair();
    cluster_stop(0);
    uint32_t first = registering(1, "a"), second = registering(1, "b");
    cr_assert_null(cluster_find(first, KIND_DONE, 5));
    cluster_wait_ms(1000);
    cr_assert_not_null(cluster_find(first, KIND_DONE, 5));
    cr_assert_not_null(cluster_find(second, KIND_DONE, 5));
    cr_assert_not_null(cluster_find(registering(1, "c"), KIND_DONE, 5));
}

Test(registrations, are_confirmed_in_turn)
{
    cluster_pair();
    cluster_hold(1, 0, CHANNEL_FORWARD);
    uint32_t handler = registering(1, "a");
    struct registration registration = {.kind = HANDLER_REQUEST, .path = span_text("a")};
    cluster_say(handler, KIND_UNREGISTER, 6, &registration_schema, &registration, (struct span){0});
    cr_assert_null(cluster_find(handler, KIND_DONE, 6));
    cluster_nodes[1].waits_to[0] = 0;
    cluster_release();
    cr_assert_not_null(cluster_find(handler, KIND_DONE, 6));
}

Test(registrations, with_a_bad_path_or_kind_are_refused)
{
    cluster_pair();
    uint32_t client = cluster_open(0, NULL, NULL);
    static const char *const bad[] = {"a//b", "a/**", "a/+/b", "**", "*"};
    for (size_t i = 0; i < sizeof bad / sizeof bad[0]; i++)
        cr_assert_eq(answer_to(client, KIND_REGISTER, HANDLER_REQUEST, bad[i], 10 + i),
                     ERROR_INVALID_PATH);
    cr_assert_eq(answer_to(client, KIND_REGISTER, HANDLER_MISSING_TOPIC, "a/**", 3),
                 ERROR_INVALID_PATH);
    cr_assert_eq(answer_to(client, KIND_REGISTER, HANDLER_REQUEST, "c++/a+b", 4), ERROR_OK);
    cr_assert_eq(answer_to(client, KIND_REGISTER, HANDLER_AUTHENTICATION, "x", 2),
                 ERROR_INVALID_ARGUMENT);
}

static struct requests *requests_of(uint32_t node)
{
    return &cluster_nodes[node].mesh->services->requests;
}

static struct local_handler *only_record(uint32_t node)
{
    struct local_handlers *table = requests_of(node)->local_handlers;
    return local_handlers_of_number(table,
                                    local_handlers_number(local_handlers_next(table, nullptr)));
}

static size_t find_listed(uint32_t node, struct handler_entry *entry)
{
    return directory_find_handlers(requests_of(node)->env.directory, HANDLER_REQUEST,
                                   span_text("a"), entry, 1);
}

Test(registrations, are_republished_unless_unlisted)
{
    cluster_pair();
    uint32_t handler = cluster_open(1, NULL, NULL);
    cluster_register(handler, "a");
    struct handler_entry entry;
    cr_assert_eq(find_listed(1, &entry), 1);
    uint64_t identity = handler_value_decode(entry.value).identity;
    only_record(1)->concurrency = 7;
    handler_listing_update(requests_of(1), only_record(1));
    cluster_wait_ms(1000);
    cr_assert_eq(find_listed(0, &entry), 1);
    cr_assert_eq(handler_value_decode(entry.value).concurrency, 7);
    cr_assert_eq(handler_value_decode(entry.value).identity, identity);

    cr_assert_eq(directory_handler_unregistered(requests_of(1)->env.directory, HANDLER_REQUEST,
                                                span_text("a"), entry.session),
                 ERROR_OK);
    only_record(1)->concurrency = 8;
    handler_listing_update(requests_of(1), only_record(1));
    cr_assert_eq(find_listed(1, &entry), 0);
}

Test(registrations, updates_set_the_occupied_slots_and_have_no_answer)
{
    cluster_pair();
    uint32_t handler = cluster_open(0, NULL, NULL);
    struct registration registration = {
        .kind = HANDLER_REQUEST, .path = span_text("a"), .concurrency = 4, .occupied = 3};
    cluster_say(handler, KIND_REGISTER, 1, &registration_schema, &registration, (struct span){});
    cluster_wait_ms(300);
    cr_assert_eq(only_record(0)->occupied, 3);
    cluster_forget(handler);
    static const char *const paths[] = {"/a/", "b", "a//"};
    for (uint16_t i = 0; i < 3; i++) {
        registration = (struct registration){
            .kind = HANDLER_REQUEST, .path = span_text(paths[i]), .occupied = i, .is_update = true};
        cluster_say(handler, KIND_REGISTER, 2, &registration_schema, &registration,
                    (struct span){});
    }
    cluster_wait_ms(300);
    cr_assert_eq(only_record(0)->occupied, 0);
    cr_assert_eq(only_record(0)->concurrency, 4);
    cr_assert_eq(local_handlers_count(requests_of(0)->local_handlers), 1);
    cr_assert_eq(cluster_letters(handler, KIND_DONE) + cluster_letters(handler, KIND_ERROR), 0);
}
