/* test_migration.c - a client whose node drains: it has two connections, and the program does not
 * notice. */
#include <criterion/criterion.h>

#include "tests/unit/client/node.h"

#include "client/lib/client.h"
#include "client/weft_control.h"
#include "client/weft_requests.h"
#include "proto/error.h"

#include <stdio.h>
#include <string.h>

enum { OTHER_EPOCH = 9 }; /* so that a node takes sessions over that began at another one */

/* What the callbacks received. */
struct told {
    int opened, lost, closed, responses, sets, cancelled, requests, values;
    struct weft_opened last;
    enum weft_error outcomes[8], set_outcomes[8];
    uint64_t responders[4];
    char texts[8][16]; /* values of topics */
};

struct pair {
    struct node first, second;
    struct told told;
    struct weft_client *client;
    struct weft_context *context;
};

static void on_opened(struct weft_client *client, const struct weft_opened *opened, void *user)
{
    struct told *told = user;
    (void)client;
    told->opened++;
    told->last = *opened;
}

static void on_lost(struct weft_client *client, struct weft_text reason, void *user)
{
    (void)client;
    (void)reason;
    ((struct told *)user)->lost++;
}

static void on_closed(struct weft_client *client, const struct weft_closed *closed, void *user)
{
    (void)client;
    (void)closed;
    ((struct told *)user)->closed++;
}

static void on_response(struct weft_client *client, const struct weft_response *response,
                        void *user)
{
    struct told *told = user;
    (void)client;
    told->outcomes[told->responses++] = response->outcome;
}

static void on_set(struct weft_client *client, const struct weft_topic_result *result, void *user)
{
    struct told *told = user;
    (void)client;
    told->set_outcomes[told->sets++] = result->error;
}

static void on_request(struct weft_client *client, const struct weft_incoming *incoming, void *user)
{
    struct told *told = user;
    (void)client;
    told->responders[told->requests++] = incoming->responder;
}

static void on_cancelled(struct weft_client *client, uint64_t responder, void *user)
{
    struct told *told = user;
    (void)client;
    cr_assert_eq(responder, told->responders[1]);
    told->cancelled++;
}

static void on_value(struct weft_client *client, const struct weft_topic_value *topic, void *user)
{
    struct told *told = user;
    (void)client;
    (void)snprintf(told->texts[told->values++], sizeof told->texts[0], "%.*s",
                   (int)topic->value.bytes, (const char *)topic->value.data);
}

static void pair_start(struct pair *pair)
{
    const struct weft_watcher watcher = {.value = on_value, .user = &pair->told};
    *pair = (struct pair){.first.can_resume = true,
                          .second = {.can_resume = true, .epoch = OTHER_EPOCH}};
    node_start(&pair->first);
    node_start(&pair->second);
    (void)snprintf(pair->first.others, sizeof pair->first.others, "%s", pair->second.address);
    const struct weft_options options = {
        .servers = pair->first.address,
        .opened = on_opened,
        .lost = on_lost,
        .closed = on_closed,
        .user = &pair->told,
    };
    pair->client = weft_new(&options);
    pair->context = weft_context_of(pair->client);
    weft_watch(pair->client, &watcher);
    weft_watch_cancelled(pair->client, on_cancelled, &pair->told);
    node_until(&pair->first, pair->context, pair->told.opened == 1);
}

static void pair_stop(struct pair *pair)
{
    weft_destroy(&pair->client);
    node_stop(&pair->first);
    node_stop(&pair->second);
}

/* Gives both nodes and the client turns until the condition holds. */
#define both_until(pair, condition)                                                                \
    do {                                                                                           \
        for (int turn_ = 0; turn_ < 5000 && !(condition); turn_++) {                               \
            node_step(&(pair)->first);                                                             \
            node_turn(&(pair)->second, (pair)->context);                                           \
        }                                                                                          \
        cr_assert(condition);                                                                      \
    } while (0)

static void say_move(struct node *node)
{
    node_say(node, 0, NULL, NULL, KIND_MOVE, 0, (struct span){0});
}

static void move(struct pair *pair)
{
    say_move(&pair->first);
    both_until(pair, pair->told.opened == 2);
}

static void ask(struct pair *pair, const char *path)
{
    cr_assert_eq(weft_request(pair->client, path, NULL, NULL, on_response, &pair->told, NULL),
                 WEFT_OK);
}

Test(migration, takes_the_session_along_and_loses_nothing)
{
    struct pair pair;
    pair_start(&pair);
    struct weft_session_id session = weft_session(pair.client);
    cr_assert_eq(weft_handle(pair.client, "mine", on_request, NULL, &pair.told), WEFT_OK);
    ask(&pair, "mine");
    node_until(&pair.first, pair.context, pair.told.requests == 1);
    move(&pair);
    cr_assert(pair.told.last.is_resumed);
    cr_assert(pair.told.last.is_recovered);
    cr_assert_eq(weft_session(pair.client).serial, session.serial);
    cr_assert_eq(pair.told.lost, 0);
    both_until(&pair, pair.second.registrations == 1);
    cr_assert_eq(weft_respond(pair.client, pair.told.responders[0], NULL), WEFT_OK);
    both_until(&pair, pair.told.responses == 1);
    cr_assert_eq(pair.told.outcomes[0], WEFT_OK, "over the first connection, both ways");
    cr_assert_eq(pair.first.responses, 1);
    ask(&pair, "new");
    both_until(&pair, pair.told.responses == 2);
    cr_assert_eq(pair.second.requests, 1, "what is new goes to the second node");
    node_goodbye(&pair.first, 0, CLOSE_REASON_MOVED, NULL);
    both_until(&pair, pair.client->migration == NULL);
    cr_assert_eq(pair.told.closed + pair.told.lost, 0);
    pair_stop(&pair);
}

Test(migration, ends_only_the_requests_of_a_first_connection_that_breaks)
{
    struct pair pair;
    pair_start(&pair);
    ask(&pair, "silent");
    node_until(&pair.first, pair.context, pair.first.requests == 1);
    move(&pair);
    ask(&pair, "silent");
    both_until(&pair, pair.second.requests == 1);
    node_stop(&pair.first);
    node_until(&pair.second, pair.context, pair.told.responses == 1);
    cr_assert_eq(pair.told.outcomes[0], WEFT_SESSION_CLOSED);
    cr_assert_eq(pair.told.lost, 0);
    ask(&pair, "new");
    node_until(&pair.second, pair.context, pair.told.responses == 2);
    cr_assert_eq(pair.told.outcomes[1], WEFT_NO_HANDLER);
    pair_stop(&pair);
}

/* Both nodes number the requests that they give out from 0. */
Test(migration, answers_each_node_what_it_has_asked)
{
    struct pair pair;
    pair_start(&pair);
    cr_assert_eq(weft_handle(pair.client, "mine", on_request, NULL, &pair.told), WEFT_OK);
    ask(&pair, "mine");
    node_until(&pair.first, pair.context, pair.told.requests == 1);
    move(&pair);
    both_until(&pair, pair.second.registrations == 1);
    ask(&pair, "mine");
    both_until(&pair, pair.told.requests == 2);
    node_say(&pair.second, 0, NULL, NULL, KIND_CANCEL, 0, (struct span){0});
    both_until(&pair, pair.told.cancelled == 1);
    cr_assert_eq(weft_respond(pair.client, pair.told.responders[1], NULL), WEFT_CANCELLED);
    cr_assert_eq(weft_respond(pair.client, pair.told.responders[0], NULL), WEFT_OK);
    both_until(&pair, pair.first.responses == 1);
    cr_assert_eq(pair.second.responses, 0);
    pair_stop(&pair);
}

Test(migration, tries_on_whatever_a_node_refuses_with)
{
    static const enum error codes[] = {ERROR_NO_SUCH_SESSION, ERROR_ACCESS_DENIED, ERROR_LEAVING};
    for (size_t i = 0; i < sizeof codes / sizeof *codes; i++) {
        struct pair pair;
        pair_start(&pair);
        pair.second.refuse_with = codes[i];
        say_move(&pair.first);
        both_until(&pair, pair.second.sessions_count == 1);
        ask(&pair, "old");
        both_until(&pair, pair.told.responses == 1);
        cr_assert_eq(pair.first.requests, 1, "the first connection is in use");
        pair.second.refuse_with = 0;
        both_until(&pair, pair.told.opened == 2);
        cr_assert(pair.told.last.is_recovered);
        cr_assert_eq(pair.told.lost + pair.told.closed, 0);
        pair_stop(&pair);
    }
}

Test(migration, waits_with_a_second_move_until_the_first_is_over)
{
    struct pair pair;
    pair_start(&pair);
    move(&pair);
    (void)snprintf(pair.second.others, sizeof pair.second.others, "%s", pair.first.address);
    say_move(&pair.second);
    both_until(&pair, pair.client->migration->must_move_again);
    node_goodbye(&pair.first, 0, CLOSE_REASON_MOVED, NULL);
    pair.first.epoch = OTHER_EPOCH;
    both_until(&pair, pair.told.opened == 3);
    cr_assert(pair.told.last.is_recovered);
    cr_assert_eq(pair.client->epoch, 2);
    pair_stop(&pair);
}

Test(migration, goes_the_usual_way_if_the_node_is_lost_meanwhile)
{
    struct pair pair;
    pair_start(&pair);
    pair.second.refuse_with = ERROR_NOT_READY;
    say_move(&pair.first);
    both_until(&pair, pair.second.sessions_count == 1);
    node_stop(&pair.first);
    node_until(&pair.second, pair.context, pair.told.lost >= 1);
    cr_assert_null(pair.client->migration);
    pair.second.refuse_with = 0;
    node_until(&pair.second, pair.context, pair.told.opened == 2);
    cr_assert(pair.told.last.is_resumed);
    cr_assert_not(pair.told.last.is_recovered);
    pair_stop(&pair);
}

Test(migration, tries_again_if_the_second_connection_breaks)
{
    struct pair pair;
    char address[64];
    pair_start(&pair);
    pair.second.is_mute = true;
    say_move(&pair.first);
    both_until(&pair, pair.second.sessions_count == 1);
    (void)snprintf(address, sizeof address, "%s", pair.second.address);
    node_stop(&pair.second);
    ask(&pair, "old");
    node_until(&pair.first, pair.context, pair.told.responses == 1);
    pair.second.is_mute = false;
    node_start_at(&pair.second, address);
    both_until(&pair, pair.told.opened == 2);
    cr_assert(pair.told.last.is_recovered);
    cr_assert_eq(pair.told.lost, 0);
    pair_stop(&pair);
}

Test(migration, can_end_at_any_point)
{
    struct pair pair;
    pair_start(&pair);
    pair.second.is_mute = true;
    say_move(&pair.first);
    both_until(&pair, pair.second.sessions_count == 1);
    pair_stop(&pair); /* while the scout waits for WELCOME */
    pair_start(&pair);
    ask(&pair, "silent");
    move(&pair);
    weft_close(pair.client);
    both_until(&pair, pair.told.closed == 1);
    cr_assert_eq(pair.told.outcomes[0], WEFT_CANCELLED);
    pair_stop(&pair);
}

static void set(struct pair *pair, const char *path)
{
    const struct weft_value value = weft_string("v");
    cr_assert_eq(weft_set_topic(pair->client, path, &value, NULL, on_set, &pair->told), WEFT_OK);
}

/* Else the later SET could overtake the earlier one. */
Test(migration, sets_topics_in_order)
{
    struct pair pair;
    pair_start(&pair);
    set(&pair, "silent");
    move(&pair);
    set(&pair, "later");
    ask(&pair, "new");
    both_until(&pair, pair.told.responses == 1);
    cr_assert_eq(pair.second.topics.count, 0, "it waits for the first one");
    cr_assert_eq(pair.client->migration->pending_writes, 1);
    node_goodbye(&pair.first, 0, CLOSE_REASON_MOVED, NULL);
    both_until(&pair, pair.told.sets == 2);
    cr_assert_eq(pair.told.set_outcomes[0], WEFT_SESSION_CLOSED);
    cr_assert_eq(pair.told.set_outcomes[1], WEFT_OK);
    cr_assert_eq(pair.second.topics.count, 1);
    pair_stop(&pair);
}

/* Fires the keepalive timer as if the former node had been silent for another idle timeout. */
static void age_former(struct pair *pair)
{
    struct migration *migration = pair->client->migration;
    migration->last_seen_ns -= client_ms_to_ns(KEEPALIVE_IDLE_MS);
    if (migration->pinged_ns != 0)
        migration->pinged_ns -= client_ms_to_ns(KEEPALIVE_IDLE_MS);
    reactor_set_client_timer(pair->client, reactor_now_ns());
    cr_assert_not(keepalive_on_timer(pair->client));
}

Test(migration, a_write_waits_for_the_former_node_only_while_that_answers_pings)
{
    struct pair pair;
    pair_start(&pair);
    set(&pair, "silent");
    move(&pair);
    set(&pair, "later");
    const struct migration *migration = pair.client->migration;
    for (int i = 0; i < 3; i++) {
        age_former(&pair);
        cr_assert_not(migration->is_over);
        both_until(&pair, pair.first.pings > i && migration->last_seen_ns > migration->pinged_ns);
    }
    cr_assert_eq(pair.told.sets, 0);
    age_former(&pair);
    age_former(&pair);
    node_until(&pair.second, pair.context, pair.told.sets == 2);
    cr_assert_eq(pair.told.set_outcomes[0], WEFT_SESSION_CLOSED);
    cr_assert_eq(pair.told.set_outcomes[1], WEFT_OK);
    pair_stop(&pair);
}

static void on_result(struct weft_client *client, const struct weft_result *result, void *user)
{
    struct told *told = user;
    (void)client;
    told->set_outcomes[told->sets++] = result->error;
}

Test(migration, changes_a_session_in_order)
{
    const struct weft_session_id id = {1, 2};
    struct pair pair;
    pair_start(&pair);
    cr_assert_eq(weft_set_conflated(pair.client, id, true, 0, on_result, &pair.told), WEFT_OK);
    say_move(&pair.first);
    node_until(&pair.second, pair.context, pair.told.opened == 2); /* the first one reads nothing */
    cr_assert_eq(weft_set_conflated(pair.client, id, false, 0, on_result, &pair.told), WEFT_OK);
    ask(&pair, "new");
    node_until(&pair.second, pair.context, pair.told.responses == 1);
    cr_assert_eq(pair.told.sets, 0, "it waits for the first one");
    both_until(&pair, pair.told.sets == 2);
    cr_assert_eq(pair.told.set_outcomes[1], WEFT_OK);
    pair_stop(&pair);
}

/* Sets a topic on both nodes, as the mesh does. The second node may be ahead. */
static void put_both(struct pair *pair, const char *value)
{
    node_topics_put(&pair->first, "a", value, false);
    node_topics_put(&pair->second, "a", value, false);
}

Test(migration, a_value_follows_a_removal_of_the_same_version)
{
    struct pair pair;
    pair_start(&pair);
    cr_assert_eq(weft_subscribe(pair.client, "a", NULL, NULL), WEFT_OK);
    put_both(&pair, "1");
    node_until(&pair.first, pair.context, pair.told.values == 1);
    say_move(&pair.first);
    both_until(&pair, pair.client->migration != NULL);
    put_both(&pair, "2");
    node_until(&pair.first, pair.context, pair.told.values == 2);
    both_until(&pair, pair.client->migration->merge.is_done);
    struct merge_version *topic = &pair.client->migration->merge.versions[0];
    topic->delivered.n++; /* as after an expiry */
    topic->is_removed = true;
    put_both(&pair, "3");
    put_both(&pair, "4");
    both_until(&pair, pair.told.values == 4);
    cr_assert(pair.told.texts[2][0] == '3' && pair.told.texts[3][0] == '4');
    pair_stop(&pair);
}

Test(migration, tells_each_update_once_and_in_order)
{
    struct pair pair;
    pair_start(&pair);
    cr_assert_eq(weft_subscribe(pair.client, "a", NULL, NULL), WEFT_OK);
    put_both(&pair, "1");
    node_until(&pair.first, pair.context, pair.told.values == 1);
    say_move(&pair.first);
    both_until(&pair, pair.client->migration != NULL);
    put_both(&pair, "2");
    node_until(&pair.first, pair.context, pair.told.values == 2);
    node_topics_put(&pair.second, "a", "3", false);
    both_until(&pair, pair.told.opened == 2);
    both_until(&pair, pair.client->migration->merge.has_snapshots);
    node_topics_put(&pair.second, "a", "4", false);
    both_until(&pair, pair.client->migration->merge.held_bytes > 0);
    cr_assert_eq(pair.told.values, 2, "the first node is behind");
    node_topics_put(&pair.first, "a", "3", false);
    both_until(&pair, pair.told.values == 4);
    node_topics_put(&pair.first, "a", "4", false);
    put_both(&pair, "5");
    both_until(&pair, pair.told.values == 5);
    for (int i = 0; i < 5; i++)
        cr_assert_eq(pair.told.texts[i][0], '1' + i);
    pair_stop(&pair);
}

/* A slow program can finish the former connection while the new one has unread updates. */
Test(migration, drops_duplicates_that_arrive_after_the_former_connection_has_ended)
{
    struct pair pair;
    pair_start(&pair);
    cr_assert_eq(weft_subscribe(pair.client, "a", NULL, NULL), WEFT_OK);
    put_both(&pair, "1");
    node_until(&pair.first, pair.context, pair.told.values == 1);
    say_move(&pair.first);
    both_until(&pair, pair.client->migration != NULL);
    node_topics_put(&pair.first, "a", "2", false);
    node_topics_put(&pair.first, "a", "3", false);
    node_until(&pair.first, pair.context, pair.told.values == 3);
    both_until(&pair, pair.client->migration->merge.is_done);
    node_goodbye(&pair.first, 0, CLOSE_REASON_MOVED, NULL);
    both_until(&pair, pair.client->migration == NULL);
    node_topics_put(&pair.second, "a", "2", false);
    node_topics_put(&pair.second, "a", "3", false);
    node_topics_put(&pair.second, "a", "4", false);
    both_until(&pair, pair.told.values >= 4);
    cr_assert_str_eq(pair.told.texts[3], "4");
    pair_stop(&pair);
}
