/* test_copy_window.c - tests that a joiner behind a slow link gets the replicas of many sessions in
 * slices. */
#include <criterion/criterion.h>

#include "mesh/loop/core.h"
#include "tests/unit/mesh/returners.h"

enum { SESSIONS = 100, VALUE_BYTES = 1000, SLICE_BYTES = 64 * 1024 };

static struct returner clients[SESSIONS];
static uint32_t controller, records;
static size_t sent_bytes;

/* Holds the joiner's answers from the first record on. */
static void count_records(uint32_t from, uint32_t to, const struct message *message)
{
    if (from != 0 || message->kind != KIND_COPY || message->body.bytes == 0)
        return;
    if (records++ == 0)
        cluster_hold(to, from, CHANNEL_FORWARD);
    sent_bytes += message->body.bytes;
}

static void open_sessions(void)
{
    static char value[VALUE_BYTES + 1];
    memset(value, 'v', VALUE_BYTES);
    cluster_begin();
    for (uint32_t node = 0; node < CLUSTER_NODES; node++) {
        cluster_nodes[node].config.sessions_max = 2 * SESSIONS;
        cluster_nodes[node].config.copies_number = 1;
        cluster_nodes[node].config.session_reconnect_ms = RETURNER_RECONNECT_MS;
    }
    cluster_start(0);
    cluster_wait_ms(8000);
    controller = cluster_open(0, NULL, NULL);
    for (uint32_t i = 0; i < SESSIONS; i++) {
        clients[i] = returners_open(0, "fx");
        returners_set_property(controller, &clients[i], "a", value);
        cluster_forget(controller);
    }
    cluster_wait_ms(100);
    cluster_tap = count_records;
}

static void join(void)
{
    cluster_start(1);
    cluster_wait_ms(1500);
}

TestSuite(copy_window, .init = open_sessions, .fini = cluster_end);

Test(copy_window, one_slice_is_under_way_and_none_is_repeated)
{
    join();
    cr_assert(sent_bytes > 0 && sent_bytes < SLICE_BYTES + 2 * VALUE_BYTES, "%zu", sent_bytes);
    cluster_release_all();
    cluster_wait_ms(10);
    cr_assert_eq(cluster_count(1, COUNTER_copies_held), SESSIONS);
    cr_assert_eq(records, SESSIONS);
}

Test(copy_window, a_suspicion_does_not_open_the_window)
{
    join();
    size_t before = sent_bytes;
    peers_find(&cluster_nodes[0].mesh->services->peers, mesh_instance(cluster_nodes[1].mesh))
        ->is_suspected = true;
    cluster_wait_ms(500);
    cr_assert_eq(sent_bytes, before);
}

Test(copy_window, changes_do_not_wait_for_the_window)
{
    const struct property property = {.key = span_text("desk"), .value = span_text("bonds")};
    uint8_t body[64];
    struct writer writer;
    writer_init(&writer, body, sizeof body);
    schema_group_encode(&property_schema, &property, &writer);
    join();
    for (uint32_t i = 0; i < SESSIONS; i += 3) {
        const struct command set = {.verb = COMMAND_SET_PROPERTIES, .session = clients[i].session};
        uint32_t before = records;
        cluster_say(controller, KIND_COMMAND, i + 1, &command_schema, &set,
                    span_of(body, sizeof body - writer.left));
        cluster_wait_ms(25);
        cr_assert_eq(records, before + 1);
    }
}

Test(copy_window, a_lost_acknowledgment_is_requested_again)
{
    join();
    cluster_drop_held();
    cluster_wait_ms(1500);
    cr_assert_eq(cluster_count(1, COUNTER_copies_held), SESSIONS);
}
