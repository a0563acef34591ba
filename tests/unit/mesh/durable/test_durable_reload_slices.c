/* test_durable_reload_slices.c - a reload reaches every kind of receiver on every transport in
 * slices. What it still permits is never lost, and what it revokes ends before it is reported. */
#include "mesh/loop/core.h"
#include "mesh/sessions/session_table.h"
#include "tests/unit/mesh/durable/devices.h"

enum {
    SLICE = 8,
    OTHERS = 5 * SLICE, /* idle sessions in the slots before the receivers' */
    FOLLOWERS = 10,     /* enough to share batches */
};

enum receiver { HANDLER, TOPIC, TOPIC_BATCH, LEVEL_0, LEVEL_0_BATCH, LEVEL_1, GROUP, RECEIVERS };

#define MAY_SEND                                                                                   \
    {"*", "update_topic"}, {"*", "modify_topic"},                                                  \
    {                                                                                              \
        "*", "send_to_handler"                                                                     \
    }
#define MAY_RECEIVE(role)                                                                          \
    {role, "read_topic:jobs/**"},                                                                  \
    {                                                                                              \
        role, "register_handler:jobs/**"                                                           \
    }

/* The second list has the permissions of the first, but numbers its roles and rules differently. */
static const struct mesh_permission first[] = {MAY_SEND, MAY_RECEIVE("device")},
                                    same[] = {{"other", "read_topic:other"},
                                              {"other", "register_handler:other"},
                                              MAY_RECEIVE("device"),
                                              MAY_SEND},
                                    revoked[] = {MAY_SEND, MAY_RECEIVE("other")};

static uint32_t sender, receivers[FOLLOWERS], receivers_count;
static uint64_t correlation;

#define PERMIT(list)                                                                               \
    (cluster_nodes[0].config.permissions = (list),                                                 \
     cluster_nodes[0].config.permissions_count = sizeof(list) / sizeof(list)[0])

static void start(enum receiver kind, enum mesh_transport transport)
{
    cluster_end();
    devices_begin();
    PERMIT(first);
    cluster_nodes[0].config.anonymous_roles = "device";
    cluster_nodes[0].config.sessions_max = 2 * OTHERS;
    cluster_nodes[0].config.work_budget = 128 * (SLICE - 1);
    devices_start(1);
    sender = emitters_open(0);
    for (uint32_t i = 0; i < OTHERS; i++)
        (void)emitters_open(0);
    cluster_transport = transport;
    receivers_count = kind == TOPIC_BATCH || kind == LEVEL_0_BATCH ? FOLLOWERS : 1;
    for (uint32_t i = 0; i < receivers_count; i++) {
        uint32_t client = receivers[i] = emitters_open(0);
        if (kind == HANDLER)
            cluster_register(client, "jobs/a");
        else if (kind <= TOPIC_BATCH)
            cr_assert_eq(pubsub_subscribe(client, "jobs/+"), ERROR_OK);
        else
            SUBSCRIBE(client, "jobs/+", .delivery = kind >= LEVEL_1,
                      .group = span_text(kind == GROUP ? "g" : ""));
    }
    cluster_transport = MESH_TRANSPORT_ZMQ;
    cluster_wait_ms(100);
}

/* Sends one message, and lets no time pass. */
static void send_one(enum receiver kind)
{
    char value[2] = {(char)('a' + ++correlation % 26)};
    const struct topic_set set = {.path = span_text("jobs/a"), .type = VALUE_STRING};
    if (kind == HANDLER)
        cluster_request(sender, correlation, "jobs/a", value);
    else if (kind <= TOPIC_BATCH)
        cluster_say(sender, KIND_SET, correlation, &topic_set_schema, &set, span_text(value));
    else
        EMIT(sender, "jobs/a", value, .delivery = kind >= LEVEL_1);
    cluster_forget(sender);
}

static void expect_received(enum receiver kind, size_t count)
{
    enum kind wanted = kind == HANDLER       ? KIND_REQUEST
                       : kind <= TOPIC_BATCH ? KIND_UPDATE
                                             : KIND_DELIVER;
    cluster_wait_ms(100);
    for (uint32_t i = 0; i < receivers_count; i++) {
        cr_assert_eq(cluster_letters(receivers[i], wanted), count, "kind %d has %zu of %zu", kind,
                     cluster_letters(receivers[i], wanted), count);
        cluster_forget(receivers[i]);
    }
}

static uint32_t count_outdated(void)
{
    struct sessions *sessions = cluster_nodes[0].mesh->sessions;
    uint32_t outdated = 0;
    for (struct session *at = NULL; (at = sessions_next(sessions, at)) != NULL;)
        outdated += at->reloads != sessions->reloads;
    return outdated;
}

/* Runs a reload that has begun to its end. With `sends`, a message precedes each slice. */
static size_t complete_reload(enum receiver kind, bool sends)
{
    size_t slices = 0;
    uint32_t before = count_outdated();
    cr_assert_eq(before, 1 + OTHERS + receivers_count - SLICE);
    for (; mesh_is_reloading(cluster_nodes[0].mesh); slices++) {
        if (sends)
            send_one(kind);
        cluster_now_ns += 2 * MS_NS;
        cluster_tell(sender, MESH_TICK);
        cr_assert(count_outdated() < before && before - count_outdated() <= SLICE);
        before = count_outdated();
    }
    cr_assert_eq(before, 0);
    return slices;
}

TestSuite(reload_slices, .init = devices_begin, .fini = cluster_end);

Test(reload_slices, nothing_that_stays_permitted_is_lost_and_the_rest_ends_in_time)
{
    for (uint32_t i = 0; i < 4 * RECEIVERS; i++) {
        enum receiver kind = i / 4;
        start(kind, i % 2 == 0 ? MESH_TRANSPORT_ZMQ : MESH_TRANSPORT_MQTT);
        PERMIT(same);
        cluster_tell(sender, MESH_RECONFIGURED);
        if (i / 2 % 2 == 1) { /* another reload overtakes it */
            PERMIT(first);
            cluster_tell(sender, MESH_RECONFIGURED);
        }
        expect_received(kind, complete_reload(kind, true));
        PERMIT(revoked);
        cluster_tell(sender, MESH_RECONFIGURED);
        (void)complete_reload(kind, false);
        send_one(kind);
        expect_received(kind, 0);
    }
}

Test(reload_slices, the_calls_of_a_session_follow_the_new_rules_before_its_turn)
{
    start(LEVEL_1, MESH_TRANSPORT_ZMQ);
    PERMIT(revoked);
    cluster_tell(sender, MESH_RECONFIGURED);
    emitters_request(receivers[0], KIND_SUBSCRIBE,
                     (struct subscription){.selector = span_text("jobs/b")});
    cr_assert(mesh_is_reloading(cluster_nodes[0].mesh));
    EXPECT(receivers[0], "ACCESS_DENIED");
}
