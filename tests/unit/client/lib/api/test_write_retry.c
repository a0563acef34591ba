/* test_write_retry.c - weft_set_retry: identities, resending in order, and truthful results. The
 * fake node answers writes to `silent` and below only through node_topics_result. */
#include <criterion/criterion.h>

#include <stdio.h>
#include <string.h>

#include "client/lib/client.h"
#include "client/weft_topics.h"
#include "proto/error.h"
#include "tests/unit/client/node.h"

enum { OTHER_EPOCH = 9, RESULTS_MAX = 16, SHORT_MS = 300 };

static struct node first, second;
static struct weft_client *client;
static struct weft_context *context;
static int opened, results_count;
static bool destroys_client;
static struct {
    enum weft_error error;
    char name[16], text[64];
} results[RESULTS_MAX];

#define until(condition)                                                                           \
    do {                                                                                           \
        for (int turn_ = 0; turn_ < 10000 && !(condition); turn_++) {                              \
            node_step(&first);                                                                     \
            node_turn(&second, context);                                                           \
        }                                                                                          \
        cr_assert(condition);                                                                      \
    } while (0)

static void on_opened(struct weft_client *unused, const struct weft_opened *session, void *user)
{
    (void)unused;
    (void)session;
    (void)user;
    opened++;
}

static void on_result(struct weft_client *unused, const struct weft_topic_result *result,
                      void *user)
{
    (void)unused;
    results[results_count].error = result->error;
    (void)snprintf(results[results_count].name, sizeof results[0].name, "%s", (char *)user);
    (void)snprintf(results[results_count++].text, sizeof results[0].text, "%.*s",
                   (int)result->text.bytes, result->text.bytes > 0 ? result->text.data : "");
    if (destroys_client)
        weft_destroy(&client);
}

static void start_with(struct weft_options options)
{
    first = (struct node){.can_resume = true};
    second = (struct node){.can_resume = true, .epoch = OTHER_EPOCH};
    node_start(&first);
    node_start(&second);
    (void)snprintf(first.others, sizeof first.others, "%s", second.address);
    options.context = context = weft_context_new(0);
    options.servers = first.address;
    options.opened = on_opened;
    client = weft_new(&options);
    cr_assert_eq(weft_set_retry(client, true), WEFT_OK);
}

static void start(void)
{
    start_with((struct weft_options){0});
    until(opened == 1);
}

static void stop(void)
{
    node_stop(&first);
    node_stop(&second);
    weft_context_destroy(&context);
}

TestSuite(write_retry, .fini = stop);

static enum weft_error try_publish(const char *path, const char *name, uint32_t timeout_ms)
{
    const struct weft_value value = weft_string(name);
    return weft_publish(client, path, &value, timeout_ms, on_result, (void *)(uintptr_t)name);
}

static void publish(const char *path, const char *name)
{
    cr_assert_eq(try_publish(path, name, 0), WEFT_OK);
}

/* Waits for a SET and compares "value seq after settled", followed by " again" in a retry. */
static void expect_set(const struct node *node, int index, const char *expected)
{
    char found[96];
    until(node->topics.writes_count > index);
    const struct node_write *write = &node->topics.writes[index];
    (void)snprintf(found, sizeof found, "%s %d %d %d%s", write->value, (int)write->set.seq,
                   (int)write->set.after, (int)write->set.settled,
                   write->set.age_ms > 0 ? " again" : "");
    cr_assert_str_eq(found, expected);
}

static void answer(struct node *node, int index, enum error code)
{
    until(node->topics.writes_count > index);
    node_topics_result(node, index, code);
}

static void expect_result(int index, const char *name, enum weft_error error)
{
    until(results_count > index);
    cr_assert_str_eq(results[index].name, name);
    cr_assert_eq(results[index].error, error, "%s", weft_error_name(results[index].error));
}

/* Returns once the client has read the node's messages, and the node the client's. */
static void round_trip(struct node *node)
{
    int pongs = node->pongs;
    node_say(node, 0, NULL, NULL, KIND_PING, 1, (struct span){0});
    until(node->pongs > pongs);
}

Test(write_retry, is_off_by_default)
{
    start_with((struct weft_options){0});
    weft_destroy(&client);
    client = weft_new(&(struct weft_options){.context = context, .servers = first.address});
    publish("silent", "a");
    expect_set(&first, 0, "a 0 0 0");
    cr_assert(session_id_is_none(first.topics.writes[0].set.producer));
    cr_assert_null(client->write_retry);
    answer(&first, 0, ERROR_CLUSTER_REPARTITION);
    expect_result(0, "a", WEFT_CLUSTER_REPARTITION);
}

Test(write_retry, numbers_all_kinds_of_writes_and_chains_those_of_a_path)
{
    const struct weft_value b = weft_string("b"), c = weft_string("c"), old = weft_string("old");
    const struct weft_set_options options = {.if_value = &old};
    start();
    publish("silent/1", "a");
    cr_assert_eq(weft_set_topic(client, "silent/2", &b, &options, on_result, NULL), WEFT_OK);
    cr_assert_eq(weft_append(client, "/silent/1/", &c, NULL, 0, on_result, NULL), WEFT_OK);
    expect_set(&first, 0, "a 1 0 1");
    expect_set(&first, 1, "oldb 2 0 1");
    expect_set(&first, 2, "c 3 1 1");
    cr_assert_not(session_id_is_none(first.topics.writes[0].set.producer));
    answer(&first, 0, ERROR_OK);
    expect_result(0, "a", WEFT_OK);
    publish("silent/1", "d");
    expect_set(&first, 3, "d 4 3 2");
    cr_assert_eq(weft_set_retry(client, false), WEFT_OK);
    publish("silent/3", "e");
    expect_set(&first, 4, "e 0 0 0");
}

Test(write_retry, resends_refused_writes_in_order_and_holds_later_ones_of_the_path)
{
    start();
    publish("silent", "a");
    publish("silent", "b");
    until(first.topics.writes_count == 2);
    client->retry_ns = reactor_now_ns() + client_ms_to_ns(SHORT_MS); /* prolongs the pause */
    answer(&first, 1, ERROR_CLUSTER_REPARTITION);
    answer(&first, 0, ERROR_OUTCOME_UNKNOWN);
    until(client->slots.used == 0);
    publish("silent", "c");
    publish("silent/other", "d");
    expect_set(&first, 2, "d 4 0 1");
    expect_set(&first, 3, "a 1 0 1 again");
    expect_set(&first, 4, "b 2 1 1 again");
    expect_set(&first, 5, "c 3 2 1");
    cr_assert_geq(first.topics.writes[3].set.age_ms, SHORT_MS);
    answer(&first, 0, ERROR_ACCESS_DENIED); /* late, to the first attempt */
    answer(&first, 3, ERROR_OK);
    expect_result(0, "a", WEFT_OK);
}

Test(write_retry, resends_in_order_after_a_failover)
{
    start();
    publish("silent", "a");
    publish("silent", "b");
    answer(&first, 0, ERROR_OK);
    expect_result(0, "a", WEFT_OK);
    publish("silent", "c"); /* in the slot of a, before that of b */
    until(first.topics.writes_count == 3);
    node_stop(&first);
    until(!weft_is_open(client));
    publish("silent", "d");
    expect_set(&second, 0, "b 2 0 2 again");
    expect_set(&second, 1, "c 3 2 2 again");
    expect_set(&second, 2, "d 4 3 2");
    cr_assert(session_id_equal(second.topics.writes[0].set.producer,
                               first.topics.writes[0].set.producer));
    cr_assert_eq(results_count, 1);
    answer(&second, 0, ERROR_OK);
    expect_result(1, "b", WEFT_OK);
}

Test(write_retry, a_write_that_a_stopping_node_did_not_read_stays_a_first_attempt)
{
    start();
    publish("silent", "a");
    expect_set(&first, 0, "a 1 0 1");
    first.is_deaf = true;
    publish("silent", "b");
    round_trip(&first);
    first.refuse_with = ERROR_LEAVING;
    node_goodbye(&first, 0, CLOSE_REASON_NODE_STOPPING, NULL);
    expect_set(&second, 0, "a 1 0 1 again");
    expect_set(&second, 1, "b 2 1 1");
    round_trip(&second);
    cr_assert_eq(second.topics.writes_count, 2);
}

Test(write_retry, the_timeout_covers_all_attempts)
{
    start();
    cr_assert_eq(try_publish("silent", "uncertain", SHORT_MS), WEFT_OK);
    cr_assert_eq(try_publish("silent/other", "refused", SHORT_MS), WEFT_OK);
    answer(&first, 0, ERROR_OUTCOME_UNKNOWN);
    for (int next = 1; results_count < 2;) {
        until(first.topics.writes_count > next || results_count == 2);
        if (first.topics.writes_count > next)
            answer(&first, next++, ERROR_CLUSTER_REPARTITION);
    }
    int refused = strcmp(results[0].name, "refused") == 0 ? 0 : 1;
    expect_result(1 - refused, "uncertain", WEFT_TIMEOUT);
    expect_result(refused, "refused", WEFT_CLUSTER_REPARTITION);
    cr_assert_str_eq(results[refused].text, "CLUSTER_REPARTITION here");
}

Test(write_retry, a_write_without_a_session_waits_until_its_timeout)
{
    start_with((struct weft_options){0});
    first.refuse_with = second.refuse_with = ERROR_NOT_READY;
    cr_assert_eq(try_publish("silent", "a", 20), WEFT_OK);
    publish("silent", "b");
    expect_result(0, "a", WEFT_TIMEOUT);
    first.refuse_with = 0;
    expect_set(&first, 0, "b 2 0 2");
}

Test(write_retry, reports_not_executed_only_if_it_holds_for_every_attempt)
{
    static const enum error cases[][3] = {
        /* first attempt, retry, result */
        {ERROR_OUTCOME_UNKNOWN, ERROR_ACCESS_DENIED, ERROR_OUTCOME_UNKNOWN},
        {ERROR_CLUSTER_REPARTITION, ERROR_ACCESS_DENIED, ERROR_ACCESS_DENIED},
        {ERROR_CLUSTER_REPARTITION, ERROR_LIMIT_REACHED, ERROR_LIMIT_REACHED},
        {ERROR_OUTCOME_UNKNOWN, ERROR_UNSATISFIED_CONSTRAINT, ERROR_OUTCOME_UNKNOWN},
        {ERROR_CLUSTER_REPARTITION, ERROR_UNSATISFIED_CONSTRAINT, ERROR_UNSATISFIED_CONSTRAINT},
    };
    int count = (int)(sizeof cases / sizeof cases[0]);
    start();
    for (int i = 0; i < count; i++) {
        publish("silent", "a");
        answer(&first, 2 * i, cases[i][0]);
        answer(&first, 2 * i + 1, cases[i][1]);
        expect_result(i, "a", (enum weft_error)cases[i][2]);
    }
    publish("silent", "b");
    answer(&first, 2 * count, ERROR_OUTCOME_UNKNOWN);
    answer(&first, 2 * count + 1, ERROR_LIMIT_REACHED);
    answer(&first, 2 * count + 2, ERROR_OK);
    expect_result(count, "b", WEFT_OK);
}

Test(write_retry, resends_what_the_rate_limit_refuses_after_its_delay, .init = start)
{
    const struct client_error limit = {.code = ERROR_LIMIT_REACHED, .retry_after_ms = SHORT_MS};
    publish("silent", "a");
    expect_set(&first, 0, "a 1 0 1");
    node_say(&first, 0, &client_error_schema, &limit, KIND_ERROR,
             first.topics.writes[0].correlation, (struct span){0});
    expect_set(&first, 1, "a 1 0 1 again");
    cr_assert_geq(first.topics.writes[1].set.age_ms, SHORT_MS);
    answer(&first, 1, ERROR_OK);
    expect_result(0, "a", WEFT_OK);
}

Test(write_retry, a_removal_waits_for_earlier_writes_and_later_ones_wait_for_it)
{
    static char name[] = "removal";
    start();
    publish("silent", "a");
    cr_assert_eq(weft_remove_topics(client, "silent", 0, on_result, name), WEFT_OK);
    publish("silent/other", "b");
    answer(&first, 0, ERROR_CLUSTER_REPARTITION);
    expect_set(&first, 1, "a 1 0 1 again");
    round_trip(&first);
    cr_assert_eq(results_count, 0);
    cr_assert_eq(first.topics.writes_count, 2);
    answer(&first, 1, ERROR_OK);
    expect_result(0, "a", WEFT_OK);
    expect_result(1, "removal", WEFT_OK);
    expect_set(&first, 2, "b 2 0 2");
    cr_assert_eq(weft_remove_topics(client, "silent", 20, on_result, name), WEFT_OK);
    publish("silent", "c");
    expect_result(2, "removal", WEFT_TIMEOUT);
    expect_set(&first, 3, "c 3 0 2");
}

static void set_owned_and_lose_node(bool keeps_session)
{
    static char name[] = "owned";
    const struct weft_value value = weft_string(name);
    const struct weft_set_options options = {.remove_with_session = true};
    start();
    second.can_resume = keeps_session;
    cr_assert_eq(weft_set_topic(client, "silent/1", &value, &options, on_result, name), WEFT_OK);
    publish("silent/2", "b");
    until(first.topics.writes_count == 2);
    node_stop(&first);
}

Test(write_retry, remove_with_session_is_resent_in_its_session)
{
    set_owned_and_lose_node(true);
    expect_set(&second, 0, "owned 1 0 1 again");
}

Test(write_retry, remove_with_session_is_not_resent_in_a_new_session)
{
    set_owned_and_lose_node(false);
    expect_result(0, "owned", WEFT_SESSION_CLOSED);
    expect_set(&second, 0, "b 2 0 1 again");
}

Test(write_retry, keeps_the_order_through_a_migration)
{
    start();
    publish("silent", "a");
    publish("silent", "b");
    until(first.topics.writes_count == 2);
    node_say(&first, 0, NULL, NULL, KIND_MOVE, 0, (struct span){0});
    until(opened == 2);
    publish("silent", "c");
    answer(&first, 0, ERROR_CLUSTER_REPARTITION);
    round_trip(&first);
    round_trip(&second);
    cr_assert_eq(second.topics.writes_count, 0, "the former node has not answered b");
    node_stop(&first);
    expect_set(&second, 0, "a 1 0 1 again");
    expect_set(&second, 1, "b 2 1 1 again");
    expect_set(&second, 2, "c 3 2 1");
    cr_assert_eq(results_count, 0);
}

static void refuse_as_minority(struct node *node, int index)
{
    const struct topic_result result = {
        .code = ERROR_CLUSTER_REPARTITION,
        .text = span_text("this node sees fewer members than writes.min_members")};
    until(node->topics.writes_count > index);
    const struct node_write *write = &node->topics.writes[index];
    node_say(node, write->session, &topic_result_schema, &result, KIND_TOPIC, write->correlation,
             (struct span){0});
}

Test(write_retry, leaves_a_node_that_lacks_members_but_not_the_next_one_at_once)
{
    start();
    publish("silent", "a");
    publish("silent", "b");
    refuse_as_minority(&first, 0);
    expect_set(&second, 0, "a 1 0 1 again");
    expect_set(&second, 1, "b 2 1 1 again");
    cr_assert_eq(client->epoch, 1, "the session has failed over");
    refuse_as_minority(&second, 0);
    round_trip(&second);
    cr_assert_null(client->migration);
    cr_assert_eq(results_count, 0);
}

static void search_in_vain(void)
{
    start();
    second.refuse_with = ERROR_NO_SUCH_SESSION;
    publish("silent", "a");
    answer(&first, 0, ERROR_CLUSTER_REPARTITION);
    round_trip(&first);
    cr_assert_null(client->migration, "other refusals start no search");
    refuse_as_minority(&first, 1);
    until(first.refusals > 0 && second.refusals > 0);
}

Test(write_retry, stays_while_no_other_node_accepts_it)
{
    search_in_vain();
    answer(&first, 2, ERROR_OK);
    expect_result(0, "a", WEFT_OK);
    round_trip(&first);
    cr_assert_null(client->migration, "a successful write ends the search");
    cr_assert_eq(opened, 1);
}

Test(write_retry, a_drain_replaces_the_search)
{
    search_in_vain();
    first.refuse_with = ERROR_LEAVING;
    node_say(&first, 0, NULL, NULL, KIND_MOVE, 0, (struct span){0});
    round_trip(&first);
    second.refuse_with = 0;
    until(opened == 2);
    answer(&first, 2, ERROR_OK);
    expect_result(0, "a", WEFT_OK);
}

Test(write_retry, closing_sends_the_waiting_writes_and_cancels_their_calls)
{
    static char name[] = "removal";
    start();
    publish("silent", "a");
    cr_assert_eq(weft_remove_topics(client, "other", 0, on_result, name), WEFT_OK);
    publish("silent", "b");
    weft_close(client);
    cr_assert_eq(try_publish("silent", "c", 0), WEFT_SESSION_CLOSED);
    expect_set(&first, 1, "b 2 1 1");
    expect_result(0, "a", WEFT_CANCELLED);
    expect_result(1, "removal", WEFT_CANCELLED);
    expect_result(2, "b", WEFT_CANCELLED);
}

Test(write_retry, a_callback_may_destroy_the_client_while_writes_wait)
{
    start_with((struct weft_options){0});
    first.refuse_with = ERROR_ACCESS_DENIED;
    destroys_client = true;
    publish("silent", "a");
    publish("silent", "b");
    expect_result(0, "a", WEFT_SESSION_CLOSED);
    cr_assert_null(client);
    (void)weft_context_progress(context);
    cr_assert_eq(results_count, 1);
}

Test(write_retry, the_copies_count_against_the_limits)
{
    char large[900] = "";
    memset(large, 'x', sizeof large - 1);
    start_with((struct weft_options){.in_flight_max = 3, .queue_bytes_max = 1500});
    publish("silent", large);
    cr_assert_eq(try_publish("silent", large, 0), WEFT_OVERLOADED);
    publish("silent", "b");
    publish("silent", "c");
    cr_assert_eq(try_publish("silent", "d", 0), WEFT_OVERLOADED);
    cr_assert_eq(try_publish("silent", "e", UINT32_MAX), WEFT_INVALID_ARGUMENT);
    expect_set(&first, 2, "c 3 2 1");
}

Test(write_retry, a_final_outcome_ends_only_writes_that_are_in_doubt, .init = start)
{
    const struct topic_result final = {.code = ERROR_OUTCOME_UNKNOWN, .is_final = true};
    publish("silent", "a");
    for (int i = 0; i < 4; i += 2) {
        expect_set(&first, i, "a 1 0 1");
        answer(&first, i, i == 0 ? ERROR_CLUSTER_REPARTITION : ERROR_OUTCOME_UNKNOWN);
        expect_set(&first, i + 1, "a 1 0 1 again");
        node_say(&first, 0, &topic_result_schema, &final, KIND_TOPIC,
                 first.topics.writes[i + 1].correlation, (struct span){0});
    }
    expect_result(0, "a", WEFT_OUTCOME_UNKNOWN);
}
