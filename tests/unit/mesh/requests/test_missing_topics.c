/* test_missing_topics.c - checks which handler is told of a subscription without a topic. */
#include <criterion/criterion.h>
#include <stdio.h>

#include "mesh/loop/core.h"
#include "mesh/requests/missing_topics.h"
#include "mesh/topics/read/subscribers.h"
#include "mesh/topics/store/topic_merge.h"
#include "proto/missing.h"
#include "proto/topic.h"
#include "proto/value.h"
#include "tests/unit/mesh/returners.h"

TestSuite(missing_topics, .init = cluster_begin, .fini = cluster_end);

static uint32_t handler_at(uint32_t node, const char *path)
{
    uint32_t client = cluster_open(node, NULL, NULL);
    struct registration registration = {.kind = HANDLER_MISSING_TOPIC, .path = span_text(path)};
    cluster_say(client, KIND_REGISTER, 9, &registration_schema, &registration, (struct span){0});
    cluster_wait_ms(500);
    cr_assert_not_null(cluster_find(client, KIND_DONE, 9));
    return client;
}

static void subscribe(uint32_t client, const char *selector)
{
    struct mesh *mesh = cluster_nodes[cluster_clients[client].node].mesh;
    struct session *session = sessions_find(mesh->sessions, cluster_clients[client].session);
    cluster_tell(client, MESH_TICK); /* the core learns the time */
    missing_topics_subscribed(&mesh->services->requests, session, span_text(selector));
    cluster_tell(client, MESH_TICK); /* outputs are pulled */
}

static struct missing_topic notice(uint32_t handler)
{
    const struct message *message = cluster_find(handler, KIND_MISSING_TOPIC, 0);
    struct missing_topic said;
    cr_assert_not_null(message);
    cr_assert_eq(schema_decode(&missing_topic_schema, message->fields, &said), ERROR_OK);
    return said;
}

static bool was_shown(uint32_t handler, const char *key, const char *value)
{
    struct span rest = cluster_find(handler, KIND_MISSING_TOPIC, 0)->body;
    struct property property;
    enum error error;
    while (schema_group_next(&property_schema, &rest, &property, &error)) {
        if (span_equal(property.key, span_text(key)))
            return span_equal(property.value, span_text(value));
    }
    return false;
}

Test(missing_topics, the_longest_path_at_or_above_the_literal_prefix_is_told)
{
    cluster_start(0);
    cluster_wait_ms(5000);
    uint32_t above = handler_at(0, "prices"), nearer = handler_at(0, "prices/eu");
    uint32_t subscriber = cluster_open(0, "tier", "gold");
    subscribe(subscriber, "prices/eu/+/x");
    struct missing_topic said = notice(nearer);
    cr_assert(span_equal(said.selector, span_text("prices/eu/+/x")));
    cr_assert(session_id_equal(said.session, cluster_clients[subscriber].session));
    cr_assert(span_equal(said.nodes, span_text("a")));
    cr_assert_eq(said.coalesced, 0);
    cr_assert(session_id_is_none(said.handler));
    cr_assert(was_shown(nearer, "tier", "gold"));
    cr_assert(was_shown(nearer, "$ClientType", "c"));
    cr_assert_null(cluster_find(above, KIND_MISSING_TOPIC, 0));
    subscribe(subscriber, "prices/+/x");
    cr_assert(span_equal(notice(above).selector, span_text("prices/+/x")));
}

Test(missing_topics, a_prefix_that_nobody_serves_is_told_to_nobody)
{
    cluster_start(0);
    cluster_wait_ms(5000);
    uint32_t handler = handler_at(0, "prices/eu");
    uint32_t subscriber = cluster_open(0, NULL, NULL);
    subscribe(subscriber, "prices");
    subscribe(subscriber, "**");
    subscribe(subscriber, "+/eu");
    cr_assert_null(cluster_find(handler, KIND_MISSING_TOPIC, 0));
    cr_assert_eq(cluster_count(0, COUNTER_missing_topics_unheard), 3);
}

Test(missing_topics, only_what_the_subscriber_may_read_is_told)
{
    static const struct mesh_permission entries[] = {
        {"*", "read_topic:desk/+/open"}, {"*", "read_topic:desk/eu/**"}, {"*", "register_handler"}};
    const char *const unread[] = {"desk/us/closed", "desk/us/+/x", "desk/us", "desk/+"};
    const char *const read[] = {"desk/us/open", "desk/us/+", "desk/**", "desk/eu/x/y", "desk/+/**"};
    cluster_nodes[0].config.permissions = entries;
    cluster_nodes[0].config.permissions_count = 3;
    cluster_start(0);
    cluster_wait_ms(5000);
    uint32_t handler = handler_at(0, "desk"), subscriber = cluster_open(0, NULL, NULL);
    for (size_t i = 0; i < sizeof unread / sizeof unread[0]; i++) {
        bool is_eu = strcmp(unread[i], "desk/+") == 0; /* desk/eu is one of them */
        subscribe(subscriber, unread[i]);
        cr_assert_eq(cluster_letters(handler, KIND_MISSING_TOPIC), is_eu, "%s", unread[i]);
    }
    cluster_forget(handler);
    for (size_t i = 0; i < sizeof read / sizeof read[0]; i++) {
        subscribe(subscriber, read[i]);
        cr_assert_eq(cluster_letters(handler, KIND_MISSING_TOPIC), i + 1, "%s", read[i]);
    }
}

Test(missing_topics, a_handler_elsewhere_is_told_where_it_came_from)
{
    cluster_pair();
    uint32_t handler = handler_at(1, "prices");
    uint32_t subscriber = cluster_open(0, NULL, NULL);
    subscribe(subscriber, "prices/**");
    struct missing_topic said = notice(handler);
    cr_assert(span_equal(said.nodes, span_text("a,b")));
    cr_assert(was_shown(handler, "$ServerName", "a"));
    uint32_t here = handler_at(0, "prices");
    subscribe(subscriber, "prices/x");
    cr_assert(span_equal(notice(here).selector, span_text("prices/x")), "one here comes first");
    cr_assert_eq(cluster_letters(handler, KIND_MISSING_TOPIC), 1);
}

Test(missing_topics, the_same_selector_within_a_second_is_told_once_and_counted)
{
    cluster_pair();
    uint32_t handler = handler_at(1, "prices");
    uint32_t a = cluster_open(0, NULL, NULL), b = cluster_open(1, NULL, NULL);
    subscribe(a, "prices/x");
    subscribe(b, "prices/x");
    subscribe(a, "prices/x");
    subscribe(a, "prices/y");
    cr_assert_eq(cluster_letters(handler, KIND_MISSING_TOPIC), 2, "x once, y once");
    cluster_wait_ms(1100);
    cluster_forget(handler);
    subscribe(b, "prices/x");
    cr_assert_eq(cluster_count(1, COUNTER_missing_topics_coalesced), 2);
    cr_assert_eq(cluster_count(1, COUNTER_missing_topics_told), 3);
    cr_assert_eq(notice(handler).coalesced, 1, "the last one was returned to its node");
    cr_assert_eq(cluster_count(1, COUNTER_missing_topics_coalesced), 2);
}

Test(missing_topics, more_selectors_than_are_remembered_are_told_all_the_same)
{
    cluster_start(0);
    cluster_wait_ms(5000);
    uint32_t handler = handler_at(0, "prices");
    uint32_t subscriber = cluster_open(0, NULL, NULL);
    char selector[32];
    for (int i = 0; i < MISSING_MAX + 10; i++) {
        snprintf(selector, sizeof selector, "prices/%d", i);
        subscribe(subscriber, selector);
        cluster_forget(handler);
    }
    cr_assert_eq(cluster_count(0, COUNTER_missing_topics_told), MISSING_MAX + 10);
    subscribe(subscriber, "prices/0");
    cr_assert_eq(cluster_count(0, COUNTER_missing_topics_told), MISSING_MAX + 11,
                 "it was forgotten");
    subscribe(subscriber, "prices/100");
    cr_assert_eq(cluster_count(0, COUNTER_missing_topics_coalesced), 1, "and this one was not");
}

Test(missing_topics, disconnected_handlers_are_passed_over_when_another_is_there)
{
    cluster_pair();
    uint32_t gone = cluster_connect(0);
    struct client_hello hello = {.version_min = 1, .version_max = 1, .reconnect_ms = 60000};
    cluster_say(gone, KIND_HELLO, 1, &client_hello_schema, &hello, (struct span){0});
    struct registration registration = {.kind = HANDLER_MISSING_TOPIC, .path = span_text("prices")};
    cluster_say(gone, KIND_REGISTER, 9, &registration_schema, &registration, (struct span){0});
    uint32_t there = handler_at(1, "prices");
    cluster_disconnect(gone);
    cluster_wait_ms(500);
    uint32_t subscriber = cluster_open(0, NULL, NULL);
    subscribe(subscriber, "prices/x");
    (void)notice(there);
}

Test(missing_topics, what_handlers_were_told_is_counted_for_each)
{
    cluster_pair();
    uint32_t subscriber = cluster_open(0, NULL, NULL);
    (void)handler_at(1, "prices");
    subscribe(subscriber, "prices/x/y");
    subscribe(subscriber, "prices/x/y");
    subscribe(subscriber, "prices/z");
    struct handler_row row = cluster_handler_stats(subscriber, 50, "prices");
    cr_assert_eq(row.kind, HANDLER_MISSING_TOPIC);
    cr_assert_eq(row.requests, 2, "the same one at once is not told");
    cr_assert_eq(row.errors, 0);
    cr_assert_eq(row.in_flight, 0);
}

/* Unlike `subscribe`, this creates a subscription, which can be reported later. */
static void subscribe_lastingly(uint32_t client, const char *selector)
{
    const struct subscription subscription = {.selector = span_text(selector)};
    cluster_say(client, KIND_SUBSCRIBE, 5, &subscription_schema, &subscription, (struct span){0});
    cluster_wait_ms(10);
}

Test(missing_topics, a_subscription_without_a_handler_is_reported_once_one_registers)
{
    cluster_pair();
    uint32_t subscriber = cluster_open(0, NULL, NULL), gone = cluster_open(0, NULL, NULL);
    subscribe_lastingly(subscriber, "menu/tea");
    subscribe_lastingly(subscriber, "other/tea");
    subscribe_lastingly(gone, "menu/coffee");
    cluster_wait_ms(2000);
    cluster_disconnect(gone);
    uint32_t handler = handler_at(1, "menu");
    cluster_wait_ms(600);
    cr_assert(span_equal(notice(handler).selector, span_text("menu/tea")));
    uint32_t other = handler_at(0, "other");
    cluster_wait_ms(3000);
    cr_assert(span_equal(notice(other).selector, span_text("other/tea")));
    cr_assert_eq(cluster_letters(handler, KIND_MISSING_TOPIC), 1);
    cr_assert_eq(cluster_count(0, COUNTER_missing_topics_unheard), 3);
}

Test(missing_topics, a_subscription_is_reported_once_its_session_may_read)
{
    static const struct mesh_permission entries[] = {{"vip", "read_topic:menu/**"},
                                                     {"*", "read_topic:news"},
                                                     {"*", "register_handler"},
                                                     {"*", "modify_session"},
                                                     {"*", "view_session"}};
    cluster_nodes[0].config.permissions = entries;
    cluster_nodes[0].config.permissions_count = 5;
    cluster_start(0);
    cluster_wait_ms(5000);
    uint32_t handler = handler_at(0, "menu"), subscriber = cluster_open(0, NULL, NULL);
    subscribe_lastingly(subscriber, "menu/+");
    cluster_wait_ms(2000);
    cr_assert_eq(cluster_letters(handler, KIND_MISSING_TOPIC), 0);
    returners_change_roles(
        handler, &(struct returner){.session = cluster_clients[subscriber].session}, "vip", "");
    cluster_wait_ms(600);
    cr_assert_eq(cluster_letters(handler, KIND_MISSING_TOPIC), 1);
}

/* Lets time pass in which the client answers heartbeats. */
static void stay_alive(uint32_t client, uint32_t ms)
{
    for (; ms > 0; ms -= 100) {
        cluster_wait_ms(100);
        cluster_say(client, KIND_PONG, 0, NULL, NULL, (struct span){0});
    }
}

Test(missing_topics, a_coalesced_notice_follows_if_its_topic_is_still_missing)
{
    static const char *const selectors[] = {"menu/local", "menu/remote"};
    cluster_pair();
    uint32_t handler = handler_at(0, "menu");
    for (uint32_t node = 0; node < 2; node++) {
        cluster_forget(handler);
        for (int i = 0; i < 3; i++) {
            subscribe_lastingly(cluster_open(node, NULL, NULL), selectors[node]);
            subscribe_lastingly(cluster_open(node, NULL, NULL), node == 0 ? "menu/a" : "menu/b");
        }
        const struct topic_set set = {.path = span_text(node == 0 ? "menu/a" : "menu/b"),
                                      .type = VALUE_STRING};
        cluster_say(handler, KIND_SET, 6, &topic_set_schema, &set, span_text("made"));
        cr_assert_eq(cluster_letters(handler, KIND_MISSING_TOPIC), 2);
        cluster_forget(handler);
        stay_alive(handler, 5000);
        cr_assert_eq(cluster_letters(handler, KIND_MISSING_TOPIC), 1);
        cr_assert(span_equal(notice(handler).selector, span_text(selectors[node])));
        cr_assert_eq(notice(handler).coalesced, 1);
    }
}

Test(missing_topics, a_topic_that_ends_with_its_handler_is_reported_to_the_next_one)
{
    const struct topic_set set = {
        .path = span_text("menu/tea"), .type = VALUE_STRING, .remove_with_session = true};
    cluster_pair();
    uint32_t old = handler_at(0, "menu");
    subscribe_lastingly(cluster_open(1, NULL, NULL), "menu/tea");
    cluster_say(old, KIND_SET, 6, &topic_set_schema, &set, span_text("v1"));
    uint32_t next = handler_at(1, "menu");
    const struct registration fields = {.kind = HANDLER_MISSING_TOPIC, .path = span_text("menu")};
    cluster_say(old, KIND_UNREGISTER, 7, &registration_schema, &fields, (struct span){0});
    stay_alive(next, 3000);
    cr_assert_eq(cluster_letters(next, KIND_MISSING_TOPIC), 0);
    cluster_disconnect(old);
    stay_alive(next, 5000);
    cr_assert_eq(cluster_letters(next, KIND_MISSING_TOPIC), 1);
}

Test(missing_topics, a_topic_that_another_handler_has_created_is_reported_again_when_it_ends)
{
    const struct topic_set set = {
        .path = span_text("menu/tea"), .type = VALUE_STRING, .remove_with_session = true};
    cluster_pair();
    uint32_t other = handler_at(0, "menu"), notified = handler_at(1, "menu");
    subscribe_lastingly(cluster_open(1, NULL, NULL), "menu/tea");
    cluster_say(other, KIND_SET, 6, &topic_set_schema, &set, span_text("v1"));
    stay_alive(notified, 3000);
    cr_assert_eq(cluster_letters(notified, KIND_MISSING_TOPIC), 1);
    cluster_disconnect(other);
    stay_alive(notified, 5000);
    cr_assert_eq(cluster_letters(notified, KIND_MISSING_TOPIC), 2);
}

Test(missing_topics, a_frozen_handler_is_replaced_until_it_answers_again)
{
    cluster_pair();
    uint32_t frozen = handler_at(0, "menu"), healthy = handler_at(1, "menu");
    uint32_t subscriber = cluster_open(0, NULL, NULL);
    subscribe_lastingly(subscriber, "menu/tea");
    cr_assert_eq(cluster_letters(frozen, KIND_MISSING_TOPIC), 1);
    stay_alive(healthy, 5000);
    cr_assert_eq(cluster_letters(healthy, KIND_MISSING_TOPIC), 1);
    subscribe_lastingly(subscriber, "menu/coffee");
    cr_assert_eq(cluster_letters(healthy, KIND_MISSING_TOPIC), 2);
    cr_assert(cluster_heard(0, NOTICE_HANDLER_UNRESPONSIVE));
    stay_alive(healthy, 100);
    stay_alive(frozen, 1500);
    subscribe_lastingly(subscriber, "menu/milk");
    stay_alive(frozen, 6000);
    cr_assert_eq(cluster_letters(frozen, KIND_MISSING_TOPIC), 2);
    cr_assert_eq(cluster_letters(healthy, KIND_MISSING_TOPIC), 2);
}

Test(missing_topics, a_frozen_handler_without_a_substitute_keeps_its_path)
{
    cluster_pair();
    uint32_t frozen = handler_at(0, "menu/hot"), above = handler_at(1, "menu");
    uint32_t subscriber = cluster_open(0, NULL, NULL);
    subscribe_lastingly(subscriber, "menu/hot/tea");
    stay_alive(above, 6000);
    subscribe_lastingly(subscriber, "menu/hot/coffee");
    cr_assert_eq(cluster_letters(frozen, KIND_MISSING_TOPIC), 2);
    cr_assert_eq(cluster_letters(above, KIND_MISSING_TOPIC), 0);
}

/* The subscriber for which the topic was created may be gone by then. A node that has restarted
 * sees a former handler's session as it sees any other. */
Test(missing_topics, a_subscription_that_found_the_topic_is_reported_when_it_ends_with_its_session)
{
    static const char *const selectors[] = {"menu/tea", "menu/+"};
    const struct topic_set set = {
        .path = span_text("menu/tea"), .type = VALUE_STRING, .remove_with_session = true};
    const struct registration fields = {.kind = HANDLER_MISSING_TOPIC, .path = span_text("menu")};
    for (uint32_t i = 0; i < 12; i++) {
        bool is_of_handler = i < 8, has_unregistered = i < 4;
        cluster_end();
        cluster_begin();
        cluster_pair();
        uint32_t owner = is_of_handler ? handler_at(0, "menu") : cluster_open(0, NULL, NULL);
        uint32_t next = handler_at(1, "menu");
        cluster_say(owner, KIND_SET, 6, &topic_set_schema, &set, span_text("v1"));
        cluster_wait_ms(has_unregistered ? 500 : 100);
        if (has_unregistered) {
            cluster_say(owner, KIND_UNREGISTER, 7, &registration_schema, &fields, (struct span){0});
            cluster_wait_ms(100);
        }
        subscribe_lastingly(cluster_open(i % 2, NULL, NULL), selectors[i / 2 % 2]);
        stay_alive(next, 3000);
        cr_assert_eq(cluster_letters(next, KIND_MISSING_TOPIC), 0, "story %u", i);
        cluster_disconnect(owner);
        stay_alive(next, 5000);
        cr_assert_eq(cluster_letters(next, KIND_MISSING_TOPIC), 1, "story %u", i);
    }
}

Test(missing_topics, a_notice_that_a_partition_has_swallowed_is_repeated_once)
{
    cluster_pair();
    uint32_t handler = handler_at(0, "menu"), subscriber = cluster_open(1, NULL, NULL);
    cluster_hold(1, 0, CHANNEL_FORWARD);
    subscribe_lastingly(subscriber, "menu/tea");
    cluster_cut_off(1);
    cluster_drop_held();
    stay_alive(handler, 15000);
    cluster_heal(1);
    stay_alive(handler, 20000);
    cr_assert_eq(cluster_letters(handler, KIND_MISSING_TOPIC), 1);
}

/* The subscriber's node learns of the new registration while it still has the old one. */
Test(missing_topics, a_notice_is_repeated_if_its_handler_resumes_on_another_node)
{
    const struct registration menu = {.kind = HANDLER_MISSING_TOPIC, .path = span_text("menu")};
    returners_cluster(3, 1);
    struct returner handler = returners_open(1, "a");
    uint32_t subscriber = cluster_open(0, NULL, NULL);
    cluster_say(handler.connection, KIND_REGISTER, 9, &registration_schema, &menu,
                (struct span){0});
    cluster_wait_ms(500);
    cluster_disconnect(handler.connection);
    cluster_wait_ms(100);
    subscribe_lastingly(subscriber, "menu/tea");
    cluster_hold(1, 0, CHANNEL_FORWARD);
    returners_move(&handler, 2);
    cluster_say(handler.connection, KIND_REGISTER, 9, &registration_schema, &menu,
                (struct span){0});
    stay_alive(handler.connection, 600);
    cluster_release_all();
    stay_alive(handler.connection, 5000);
    cr_assert_eq(cluster_letters(handler.connection, KIND_MISSING_TOPIC), 1);
}

static void set_value(uint32_t client, const char *path, bool is_ephemeral, uint64_t ttl_ms)
{
    const struct topic_set set = {.path = span_text(path),
                                  .type = VALUE_STRING,
                                  .ttl_ms = ttl_ms,
                                  .remove_with_session = is_ephemeral};
    cluster_say(client, KIND_SET, 6, &topic_set_schema, &set, span_text("v1"));
    cluster_wait_ms(20);
    cluster_forget(client);
}

/* The handler would create the topic again. Neither the owner's other topics nor its later end
 * may change that. */
Test(missing_topics, a_removal_or_a_ttl_causes_no_notice)
{
    const struct topic_remove removal = {.selector = span_text("menu/tea")};
    for (uint32_t i = 0; i < 16; i++) {
        bool has_ttl = (i & 2) != 0, has_other_topic = (i & 4) != 0, ends = (i & 8) != 0;
        cluster_end();
        cluster_begin();
        cluster_pair();
        uint32_t handler = handler_at(1, "menu"), owner = cluster_open(0, NULL, NULL);
        uint32_t subscriber = cluster_open(i % 2, NULL, NULL);
        if (has_other_topic)
            set_value(owner, "menu/milk", true, 0);
        set_value(owner, "menu/tea", true, has_ttl ? 1000 : 0);
        subscribe_lastingly(subscriber, "menu/tea");
        stay_alive(handler, 2500);
        if (!has_ttl)
            cluster_say(owner, KIND_REMOVE, 7, &topic_remove_schema, &removal, (struct span){0});
        cluster_wait_ms(20);
        cr_assert_eq(cluster_letters(subscriber, KIND_UNSUBSCRIBED), 1, "story %u", i);
        if (ends)
            cluster_disconnect(owner);
        stay_alive(handler, 5000);
        cr_assert_eq(cluster_letters(handler, KIND_MISSING_TOPIC), 0, "story %u", i);
    }
}

Test(missing_topics, a_wildcard_among_many_other_topics_is_reported_when_its_last_one_ends)
{
    cluster_pair();
    uint32_t handler = handler_at(1, "menu"), subscriber = cluster_open(1, NULL, NULL);
    uint32_t first = cluster_open(0, NULL, NULL), second = cluster_open(0, NULL, NULL);
    for (uint32_t i = 0; i < 100; i++) {
        char path[32];
        (void)snprintf(path, sizeof path, "menu/%u/name", i);
        set_value(first, path, false, 0);
    }
    set_value(first, "menu/0/price", true, 0);
    set_value(second, "menu/tea/price", true, 0);
    subscribe_lastingly(subscriber, "menu/+/price");
    cluster_disconnect(first);
    stay_alive(handler, 3000);
    cr_assert_eq(cluster_letters(handler, KIND_MISSING_TOPIC), 0);
    cluster_disconnect(second);
    stay_alive(handler, 3000);
    cr_assert_eq(cluster_letters(handler, KIND_MISSING_TOPIC), 1);
}

/* The node reads the session's end and the removal at once. The topics have either sequencer. */
Test(missing_topics, a_subscription_is_reported_if_its_topic_ends_while_its_node_is_stalled)
{
    static const char *const paths[] = {"menu/a", "menu/b", "menu/c", "menu/d", "menu/e", "menu/f"};
    cluster_pair();
    uint32_t handler = handler_at(0, "menu"), owner = cluster_open(0, NULL, NULL);
    uint32_t subscriber = cluster_open(1, NULL, NULL);
    for (uint32_t i = 0; i < 6; i++) {
        set_value(owner, paths[i], true, 0);
        subscribe_lastingly(subscriber, paths[i]);
    }
    stay_alive(handler, 1000);
    cluster_stop(1);
    cluster_disconnect(owner);
    stay_alive(handler, 1500);
    cluster_go_on(1, true);
    stay_alive(handler, 4000);
    cr_assert_eq(cluster_letters(handler, KIND_MISSING_TOPIC), 6);
}

Test(missing_topics, the_next_handler_does_not_undo_the_removal_of_a_topic_that_was_requested)
{
    const struct topic_remove removal = {.selector = span_text("menu/tea")};
    for (uint32_t i = 0; i < 8; i++) {
        cluster_end();
        cluster_begin();
        cluster_pair();
        uint32_t first = handler_at(0, "menu"), subscriber = cluster_open(i % 2, NULL, NULL);
        subscribe_lastingly(subscriber, (i & 2) != 0 ? "menu/+" : "menu/tea");
        cr_assert_eq(cluster_letters(first, KIND_MISSING_TOPIC), 1);
        set_value(first, "menu/tea", (i & 4) != 0, 0);
        cluster_say(first, KIND_REMOVE, 7, &topic_remove_schema, &removal, (struct span){0});
        uint32_t next = handler_at(1, "menu");
        cluster_disconnect(first);
        stay_alive(next, 5000);
        cr_assert_eq(cluster_letters(next, KIND_MISSING_TOPIC), 0, "story %u", i);
    }
}

/* The new node sequences some of the topics, and has never seen their owner in the directory. */
Test(missing_topics, a_node_that_joins_just_after_a_close_does_not_delay_the_notices)
{
    enum { PATHS = 12 };
    cluster_pair();
    uint32_t handler = handler_at(0, "menu"), owner = cluster_open(0, NULL, NULL);
    uint32_t subscriber = cluster_open(1, NULL, NULL);
    for (uint32_t i = 0; i < PATHS; i++) {
        char path[32];
        (void)snprintf(path, sizeof path, "menu/%u", i);
        set_value(owner, path, true, 0);
        subscribe_lastingly(subscriber, path);
    }
    stay_alive(handler, 1000);
    cluster_disconnect(owner);
    cluster_wait_ms(50);
    cluster_start(2);
    stay_alive(handler, 4000);
    cr_assert_eq(cluster_letters(handler, KIND_MISSING_TOPIC), PATHS);
}

/* Writes past the test cluster, which would check all topics after each one. */
static void add_dishes(struct topics *topics, uint32_t first, uint32_t end)
{
    for (uint32_t i = first; i < end; i++) {
        char path[32];
        (void)snprintf(path, sizeof path, "menu/%u/name", i);
        struct topic_entry entry = {
            .type = TOPIC_ENTRY_SET, .path = span_text(path), .value_type = VALUE_STRING};
        topic_merge_next_version(topics, NULL, &entry);
        cr_assert_eq(topic_merge_write(topics, &entry), ERROR_OK);
    }
}

Test(missing_topics, a_search_that_ends_at_its_limit_is_reported_with_the_selector)
{
    cluster_start(0);
    cluster_wait_ms(5000);
    struct mesh *mesh = cluster_nodes[0].mesh;
    uint32_t client = cluster_open(0, NULL, NULL);
    subscribe_lastingly(client, "menu/+");
    const struct subscription_entry *subscription = subscribers_find(
        mesh->topics, sessions_find(mesh->sessions, cluster_clients[client].session),
        span_text("menu/+"));
    add_dishes(mesh->topics, 0, TOPIC_SEARCH_STEPS_MAX);
    cr_assert_not(subscribers_has_topic(mesh->topics, subscription, &(struct topic_search){0}));
    cr_assert_eq(cluster_count(0, COUNTER_topic_searches_abandoned), 0, "it has seen all topics");
    add_dishes(mesh->topics, TOPIC_SEARCH_STEPS_MAX, TOPIC_SEARCH_STEPS_MAX + 1);
    cr_assert_not(subscribers_has_topic(mesh->topics, subscription, &(struct topic_search){0}));
    cluster_tell(client, MESH_TICK);
    cr_assert_eq(cluster_count(0, COUNTER_topic_searches_abandoned), 1);
    cr_assert_not_null(strstr(cluster_said(0, NOTICE_FIXED_LIMIT), "|menu/+|"));
}
