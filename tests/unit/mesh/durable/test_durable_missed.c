/* test_durable_missed.c - whatever keeps an acknowledged message from a connected subscriber of
 * level 1 or 2, that subscriber receives either the message or MISSED. */
#include "tests/unit/mesh/cluster_disks.h"
#include "tests/unit/mesh/durable/devices.h"

TestSuite(missed, .fini = cluster_end);

enum obstacle { NONE, FREEZE, PARTITION, REVOCATION, FULL_INBOX, EVICTION, OBSTACLES };
enum subscriber { UNNAMED, NAMED, DURABLE_SESSION, SUBSCRIBERS };

struct story {
    enum obstacle obstacle;
    enum subscriber subscriber;
    uint8_t level;
};

static void permit(uint32_t client, const char *permission)
{
    static struct mesh_permission entries[2];
    struct mesh_config *config = &cluster_nodes[cluster_clients[client].node].config;
    struct mesh_permission *entry = &entries[config->permissions == entries];
    *entry = (struct mesh_permission){"*", permission};
    config->permissions = entry;
    config->permissions_count = 1;
    cluster_tell(client, MESH_RECONFIGURED);
}

static void run_story(const struct story *story)
{
    bool is_full = story->obstacle >= FULL_INBOX, is_durable = story->subscriber == DURABLE_SESSION;
    devices_begin();
    if (is_full)
        cluster_nodes[2].config.inbox_messages = 2;
    cluster_nodes[2].config.inbox_drops_oldest = story->obstacle == EVICTION;
    devices_start(3);
    const struct device terms = {.expiry_s = is_durable ? DEVICES_HOUR_S : 0,
                                 .window = is_full ? 1 : 0};
    uint32_t publisher = emitters_open(0);
    uint32_t subscriber = story->subscriber == UNNAMED
                              ? emitters_open_as(2, (struct client_hello){.window = terms.window})
                              : devices_open(2, terms);
    SUBSCRIBE(subscriber, "jobs/+", .delivery = story->level);
    if (story->obstacle == FREEZE)
        cluster_stop(2);
    else if (story->obstacle == PARTITION)
        cluster_cut_off(2);
    else if (story->obstacle == REVOCATION)
        permit(subscriber, "read_topic:other");
    cluster_wait_ms(15000);
    for (uint64_t key = 1; key <= 3; key++)
        EMIT(publisher, "jobs/a", "1", .delivery = 2, .key = key);
    cluster_wait_ms(1000);
    cr_assert_eq(cluster_letters(publisher, KIND_EMITTED), 3);
    if (story->obstacle == FREEZE)
        cluster_go_on(2, true);
    else if (story->obstacle == PARTITION)
        cluster_heal(2);
    else if (!is_full) /* a change that takes nothing away causes no report */
        permit(subscriber, "read_topic:jobs/**");
    cluster_wait_ms(15000);
    if (is_full) {
        EXPECT(subscriber, story->level == 1 ? "jobs/a=1/1@1 jobs/a-1" : "jobs/a=1/2@1 jobs/a-1");
    } else if (story->obstacle == NONE || (is_durable && story->obstacle != REVOCATION)) {
        cr_assert_eq(cluster_letters(subscriber, KIND_MISSED), 0);
        EXPECT_VALUES(subscriber, "1 1 1");
    } else {
        EXPECT(subscriber, "jobs/+-1");
    }
    cluster_end();
}

Test(missed, a_subscription_is_restored_while_its_permission_is_suspended)
{
    const struct subscription value = {.selector = span_text("jobs/b"), .restores = true};
    devices_begin();
    devices_start(3);
    uint32_t publisher = emitters_open(0), device = devices_open(2, DURABLE());
    SUBSCRIBE(device, "jobs/a", .delivery = 1);
    cr_assert_eq(pubsub_subscribe(device, "jobs/b"), ERROR_OK);
    permit(device, "read_topic:other");
    permit(emitters_open(1), "read_topic:other");
    device = devices_resume(1, DURABLE());
    cluster_wait_ms(100);
    cluster_forget(device);
    SUBSCRIBE(device, "jobs/a", .delivery = 1, .restores = true);
    cluster_say(device, KIND_SUBSCRIBE, 1, &subscription_schema, &value, (struct span){0});
    emitters_request(device, KIND_SUBSCRIBE,
                     (struct subscription){.selector = span_text("new"), .restores = true});
    (void)pubsub_set(publisher, "jobs/b", "1");
    cluster_wait_ms(100);
    EXPECT(device, "done gone ACCESS_DENIED");
    permit(device, "read_topic:jobs/**");
    cluster_wait_ms(500);
    EMIT(publisher, "jobs/a", "2", .delivery = 0);
    cluster_wait_ms(100);
    EXPECT(device, "jobs/b:=1 jobs/a-1 jobs/a=2");
}

static const char *restore(uint32_t client, const char *selector)
{
    const struct subscription fields = {.selector = span_text(selector), .restores = true};
    cluster_wait_ms(100);
    cluster_forget(client);
    cluster_say(client, KIND_SUBSCRIBE, 1, &subscription_schema, &fields, (struct span){0});
    cluster_wait_ms(100);
    return emitters_received(client);
}

Test(missed, only_a_subscription_that_the_session_has_is_restored_without_its_permission)
{
    devices_begin();
    devices_start(3);
    uint32_t device = devices_open(2, DURABLE());
    cr_assert_eq(pubsub_subscribe(device, "kept"), ERROR_OK);
    cr_assert_eq(pubsub_subscribe(device, "ended"), ERROR_OK);
    for (uint32_t node = 0; node < 3; node++)
        permit(emitters_open(node), "read_topic:other");
    cr_assert_eq(pubsub_unsubscribe(device, "ended"), ERROR_OK);
    for (uint32_t move = 0; move < 3; move++) { /* the same node, another one, and a crash */
        cr_assert_str_eq(restore(device, "kept"), "done gone", "move %u", move);
        if (move == 2) {
            devices_await_replicas();
            cluster_crash(1);
            devices_await_adoption(1);
        }
        device = devices_resume(2 - move, DURABLE());
        cr_assert_str_eq(restore(device, "new"), "ACCESS_DENIED", "move %u", move);
        cr_assert_str_eq(restore(device, "ended"), "ACCESS_DENIED", "move %u", move);
    }
    cr_assert_str_eq(restore(device, "kept"), "done gone");
}

Test(missed, is_reported_for_each_loss)
{
    for (unsigned i = 0; i < OBSTACLES * SUBSCRIBERS * 2; i++)
        run_story(&(struct story){.obstacle = (enum obstacle)(i / 2 % OBSTACLES),
                                  .subscriber = (enum subscriber)(i / 2 / OBSTACLES),
                                  .level = (uint8_t)(1 + i % 2)});
}

static void run_mqtt_story(enum obstacle obstacle)
{
    devices_begin();
    for (uint32_t node = 0; node < CLUSTER_NODES; node++)
        cluster_nodes[node].config.will_grace_ms = 30000; /* it outlasts the absence */
    devices_start(3);
    uint32_t witness = devices_witness(0);
    cluster_transport = MESH_TRANSPORT_MQTT;
    const struct device valve = {.name = "valve", .has_will = true};
    uint32_t absent = devices_open(2, valve);
    uint32_t casual = devices_open(2, (struct device){.name = "casual"});
    uint32_t durable = devices_open(2, DURABLE(.name = "durable"));
    uint32_t nearby = devices_open(1, (struct device){.name = "nearby"});
    SUBSCRIBE(absent, "jobs/+", .delivery = 1);
    SUBSCRIBE(casual, "jobs/+", .delivery = 0);
    SUBSCRIBE(durable, "jobs/+", .delivery = 1);
    SUBSCRIBE(nearby, "jobs/+", .delivery = 1);
    if (obstacle == FREEZE)
        cluster_stop(2);
    else
        cluster_cut_off(2);
    cluster_wait_ms(15000);
    if (obstacle == FREEZE)
        cluster_go_on(2, true);
    else
        cluster_heal(2);
    devices_await(absent, KIND_GOODBYE);
    cr_assert_eq(devices_closed(absent), CLOSE_REASON_CONNECTION_LOST);
    absent = devices_open(2, valve);
    SUBSCRIBE(absent, "jobs/+", .delivery = 1);
    cluster_wait_ms(15000);
    cr_assert_eq(devices_closed(absent), 0);
    cr_assert_eq(devices_closed(casual), 0);
    cr_assert_eq(devices_closed(durable), 0);
    cr_assert_eq(devices_closed(nearby), 0);
    EXPECT_VALUES(witness, "");

    /* Another node's absence must not end a connection that has outlasted this node's own. */
    SUBSCRIBE(casual, "other", .delivery = 1);
    cluster_cut_off(1);
    cluster_wait_ms(15000);
    cluster_heal(1);
    cluster_wait_ms(15000);
    cr_assert_eq(devices_closed(casual), 0);
    cluster_end();
}

Test(missed, makes_an_mqtt_client_of_the_absent_node_reconnect)
{
    run_mqtt_story(FREEZE);
    run_mqtt_story(PARTITION);
}

/* The nodes learn of each other's return one after the other, in either order. */
Test(missed, is_reported_if_the_first_report_comes_from_a_node_that_still_counts_as_dead)
{
    for (uint32_t order = 0; order < 2; order++) {
        devices_begin();
        devices_start(2);
        const uint32_t subscribers[2] = {emitters_open(0), emitters_open(1)};
        SUBSCRIBE(subscribers[0], "jobs/+", .delivery = 1);
        SUBSCRIBE(subscribers[1], "jobs/+", .delivery = 1);
        cluster_cut_off(1);
        cluster_wait_ms(70000);
        cluster_hold(0, 1, CHANNEL_GOSSIP);
        cluster_hold(1, 0, CHANNEL_GOSSIP);
        cluster_heal(1);
        for (uint32_t turn = order; turn < order + 200; turn++) { /* gossip takes 100 ms */
            cluster_hold(turn % 2, 1 - turn % 2, CHANNEL_GOSSIP);
            pubsub_release(1 - turn % 2, turn % 2);
            cluster_wait_ms(100);
        }
        pubsub_release(0, 1);
        pubsub_release(1, 0);
        cluster_wait_ms(5000);
        cr_assert_gt(cluster_letters(subscribers[0], KIND_MISSED), 0, "order %u", order);
        cr_assert_gt(cluster_letters(subscribers[1], KIND_MISSED), 0, "order %u", order);
        cluster_end();
    }
}

Test(missed, is_reported_if_the_link_breaks_again_with_the_report)
{
    devices_begin();
    devices_start(2);
    uint32_t subscriber = emitters_open(1);
    SUBSCRIBE(subscriber, "jobs/+", .delivery = 1);
    cluster_cut_off(1);
    cluster_wait_ms(15000);
    cluster_hold(0, 1, CHANNEL_FORWARD);
    cluster_heal(1);
    cluster_wait_ms(2000);
    cluster_drop_held();
    cluster_break_forward(0, 1);
    cluster_mend_forward(0, 1);
    cluster_wait_ms(5000);
    EXPECT(subscriber, "jobs/+-1");
}

/* Node 2 is lost while a subscriber stays on node 0, and is then restarted. */
static size_t count_reports_after_restart(bool was_cut_off)
{
    devices_start(3);
    uint32_t subscriber = emitters_open(0), publisher = emitters_open(2);
    SUBSCRIBE(subscriber, "jobs/+", .delivery = 1);
    if (was_cut_off) {
        cluster_cut_off(2);
        cluster_wait_ms(15000);
        EMIT(publisher, "jobs/a", "1", .delivery = 1);
        cluster_wait_ms(100);
    }
    cluster_crash(2);
    if (was_cut_off)
        cluster_heal(2);
    else
        cluster_refuse(2);
    cluster_wait_ms(10000);
    devices_restart(2, 0);
    cluster_wait_ms(10000);
    size_t reports = cluster_letters(subscriber, KIND_MISSED);
    cluster_end();
    return reports;
}

Test(missed, is_reported_if_a_node_that_was_cut_off_never_returns)
{
    devices_begin();
    cr_assert_eq(count_reports_after_restart(true), 1);
    devices_begin();
    cr_assert_eq(count_reports_after_restart(false), 0, "a refused connection shows a crash");
    devices_begin();
    for (uint32_t node = 0; node < CLUSTER_NODES; node++)
        cluster_nodes[node].config.min_members = 2;
    cr_assert_eq(count_reports_after_restart(true), 0, "the minority has accepted nothing");
}

/* ---- offline subscribers ---- */

enum absence { SAME_NODE, OTHER_NODE, FAILOVER, RESTART, ABSENCES };

/* Leaves the subscriber of node 0 offline with two messages of five. */
static void overflow_offline_inbox(uint32_t nodes, const char *other_selector)
{
    devices_begin();
    cluster_disks_begin();
    for (uint32_t node = 0; node < CLUSTER_NODES; node++)
        cluster_nodes[node].config.inbox_messages = 2;
    devices_start(nodes);
    uint32_t subscriber = devices_subscriber(0, 1), publisher = emitters_open(nodes - 1);
    SUBSCRIBE(subscriber, other_selector, .delivery = 1);
    cluster_disconnect(subscriber);
    for (int i = 0; i < 5; i++)
        EMIT(publisher, "jobs/a", "x", .delivery = 1);
    cluster_wait_ms(100);
    EXPECT(publisher, "ok ok ok-1 ok-1 ok-1");
}

static void end_with_disks(void)
{
    cluster_end();
    cluster_disks_clear();
}

Test(missed, a_subscriber_learns_at_its_return_what_its_inbox_has_dropped)
{
    for (enum absence absence = 0; absence < ABSENCES; absence++) {
        overflow_offline_inbox(absence == RESTART ? 1 : 3, "news/+");
        if (absence == RESTART) {
            (void)cluster_disks_save(0);
            cluster_crash(0);
            cluster_disks_restore(0, 0);
            cluster_wait_ms(1000);
        } else if (absence == FAILOVER) {
            cluster_crash(0);
            devices_await_adoption(1);
        }
        uint32_t subscriber =
            devices_resume(absence == OTHER_NODE || absence == FAILOVER, DURABLE());
        EXPECT(subscriber, "jobs/+-3 jobs/a=x/1@1 jobs/a=x/1@2");
        end_with_disks();
    }
}

Test(missed, is_repeated_until_the_client_has_shown_that_it_has_read_it)
{
    overflow_offline_inbox(3, "news/+");
    cluster_disconnect(devices_resume(0, DURABLE()));
    uint32_t subscriber = devices_resume(0, DURABLE());
    cr_assert_eq(cluster_letters(subscriber, KIND_MISSED), 1);
    emitters_ack(subscriber, (struct emit_ack){.position = 1});
    cluster_disconnect(subscriber);
    cr_assert_eq(cluster_letters(devices_resume(1, DURABLE()), KIND_MISSED), 0);
    end_with_disks();
}

Test(missed, has_no_count_if_several_subscriptions_are_affected)
{
    overflow_offline_inbox(3, "jobs/a");
    EXPECT(devices_resume(0, DURABLE()), "jobs/+-1 jobs/a-1 jobs/a=x/1@1 jobs/a=x/1@2");
    end_with_disks();
}

/* ---- partitions ---- */

Test(missed, a_subscription_from_behind_a_partition_learns_that_the_other_side_did_not_know_it)
{
    for (int is_offline = 0; is_offline < 2; is_offline++) {
        devices_begin();
        devices_start(3);
        uint32_t publisher = emitters_open(0),
                 earlier = devices_open(2, DURABLE(.name = "earlier"));
        SUBSCRIBE(earlier, "jobs/+", .delivery = 1);
        cluster_disconnect(devices_subscriber(0, 1));
        cluster_cut_off(2);
        cluster_wait_ms(15000);
        uint32_t subscriber = devices_open(2, DURABLE(.is_fresh = true));
        SUBSCRIBE(subscriber, "jobs/a", .delivery = 1);
        if (is_offline)
            cluster_disconnect(subscriber);
        devices_emit(publisher, 1, "x"); /* for the session that the fresh one replaces */
        cluster_heal(2);
        cluster_wait_ms(15000);
        if (is_offline)
            subscriber = devices_resume(0, DURABLE());
        cr_assert_gt(cluster_letters(subscriber, KIND_MISSED), 0);
        cr_assert_eq(cluster_letters(earlier, KIND_MISSED), 0);
        cluster_end();
    }
}

Test(missed, is_reported_to_durable_sessions_after_a_partition_beyond_the_hint_window)
{
    devices_begin();
    for (uint32_t node = 0; node < CLUSTER_NODES; node++)
        cluster_nodes[node].config.hint_window_ms = 30000;
    devices_start(3);
    uint32_t publisher = emitters_open(0),
             subscriber = devices_open(2, (struct device){.expiry_s = 5});
    SUBSCRIBE(subscriber, "jobs/+", .delivery = 1);
    cluster_cut_off(2);
    cluster_wait_ms(20000);
    devices_emit(publisher, 1, "x"); /* for the overdue copy on this side */
    cluster_wait_ms(40000);
    cluster_heal(2);
    cluster_wait_ms(15000);
    cr_assert_eq(cluster_letters(subscriber, KIND_DELIVER), 0);
    cr_assert_gt(cluster_letters(subscriber, KIND_MISSED), 0);
}

static uint32_t log_in_with_mqtt_5(void)
{
    const struct client_hello hello = {.version_min = 1,
                                       .version_max = 1,
                                       .name = span_text("pump"),
                                       .mqtt_version = 5,
                                       .expiry_s = DEVICES_HOUR_S};
    uint32_t client = cluster_connect(0);
    cluster_transport = MESH_TRANSPORT_MQTT;
    cluster_say(client, KIND_HELLO, 1, &client_hello_schema, &hello, (struct span){0});
    cluster_transport = MESH_TRANSPORT_ZMQ;
    (void)devices_answer(client);
    cluster_wait_ms(100);
    return client;
}

/* Acknowledges a position, and returns how many MISSED the next login gets. */
static size_t acknowledge_and_return(uint32_t *client, uint64_t position)
{
    emitters_ack(*client, (struct emit_ack){.position = position});
    cluster_wait_ms(100);
    cluster_disconnect(*client);
    *client = log_in_with_mqtt_5();
    return cluster_letters(*client, KIND_MISSED);
}

Test(missed, an_mqtt_5_client_is_owed_the_report_until_a_message_has_carried_it)
{
    devices_begin();
    cluster_nodes[0].config.inbox_messages = 1;
    devices_start(1);
    uint32_t client = log_in_with_mqtt_5(), publisher = emitters_open(0);
    cluster_forget(client);
    SUBSCRIBE(client, "jobs/+", .delivery = 1);
    devices_emit(publisher, 1, "kept");
    EMIT(publisher, "jobs/a", "dropped", .delivery = 1);
    cluster_wait_ms(100);
    cr_assert(cluster_heard(0, NOTICE_MQTT_MISSED));
    cr_assert_eq(acknowledge_and_return(&client, 1), 1);
    cluster_forget(publisher);
    devices_emit(publisher, 1, "carrier");
    cr_assert_eq(acknowledge_and_return(&client, 2), 0);
}
