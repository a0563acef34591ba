/* test_tombstones.c - a client that was away learns of its close, whatever has become of the node
 * that has closed its session, and at whichever node it returns. */
#include <criterion/criterion.h>

#include "mesh/loop/core.h"
#include "mesh/service_base/tombstones.h"
#include "tests/unit/mesh/cluster.h"

enum { HOST = 1, SETTLE_MS = 6000 };
enum fate { STAYS, DRAINS, STOPS, CRASHES, FATES };

TestSuite(tombstones, .init = cluster_begin, .fini = cluster_end);

static uint32_t say_hello(uint32_t node, const struct client_hello *hello)
{
    uint32_t client = cluster_connect(node);
    cluster_say(client, KIND_HELLO, 1, &client_hello_schema, hello, (struct span){0});
    cluster_wait_ms(SETTLE_MS);
    return client;
}

static void restart_host(enum fate fate)
{
    if (fate != CRASHES) {
        cluster_tell(cluster_connect(HOST), fate == DRAINS ? MESH_DRAIN : MESH_STOP);
        cluster_wait_ms(SETTLE_MS);
    }
    cluster_crash(HOST);
    cluster_nodes[HOST].config.random_seed[1]++;
    cluster_nodes[HOST].is_stopped = false;
    cluster_start(HOST);
    cluster_wait_ms(SETTLE_MS);
}

static void play(bool is_durable, enum fate fate, uint32_t returns_to)
{
    struct client_hello hello = {.version_min = 1, .version_max = 1};
    struct client_welcome welcome;
    struct client_refused refused;
    if (is_durable) {
        hello.name = span_text("worker");
        hello.expiry_s = 3600;
    } else {
        hello.reconnect_ms = 60000;
    }
    for (uint32_t node = 0; node < CLUSTER_NODES; node++) {
        cluster_nodes[node].config.drain_limit_ms = 3000;
        cluster_start(node);
    }
    cluster_wait_ms(1000);
    uint32_t worker = say_hello(HOST, &hello);
    const struct span fields = cluster_find(worker, KIND_WELCOME, 0)->fields;
    cr_assert_eq(schema_decode(&client_welcome_schema, fields, &welcome), ERROR_OK);
    cluster_disconnect(worker);
    const struct command close = {
        .verb = COMMAND_CLOSE, .session = welcome.session, .text = span_text("retired")};
    cluster_say(cluster_open(0, NULL, NULL), KIND_COMMAND, 1, &command_schema, &close,
                (struct span){0});
    cluster_wait_ms(100);
    if (fate != STAYS)
        restart_host(fate);
    if (is_durable) {
        hello.previous = welcome.session;
    } else {
        hello.session = welcome.session;
        hello.token = welcome.token;
        hello.can_move = true;
    }
    const struct message *answer = cluster_find(say_hello(returns_to, &hello), KIND_REFUSED, 0);
    cr_assert_not_null(answer, "durable %d, fate %d, node %u", is_durable, fate, returns_to);
    cr_assert_eq(schema_decode(&client_refused_schema, answer->fields, &refused), ERROR_OK);
    cr_assert(refused.reason == CLOSE_REASON_CLOSED_BY_CONTROLLER &&
                  span_equal(refused.text, span_text("retired")),
              "durable %d, fate %d, node %u", is_durable, fate, returns_to);
    cluster_end();
    cluster_begin();
}

Test(tombstones, outlast_their_writer)
{
    for (enum fate fate = 0; fate < FATES; fate++) {
        for (uint32_t node = 0; node <= HOST; node++) {
            play(false, fate, node);
            play(true, fate, node);
        }
    }
}

Test(tombstones, an_end_beyond_the_limit_of_records_is_reported)
{
    enum { ENDS_MAX = 65536 };
    cluster_start(0);
    cluster_wait_ms(SETTLE_MS);
    const struct service_env *env = &cluster_nodes[0].mesh->services->env;
    for (uint64_t serial = 1; serial <= ENDS_MAX + 1; serial++)
        tombstones_note_end(env, (struct session_id){7, serial});
    cluster_tell(cluster_connect(0), MESH_TICK);
    cr_assert(tombstones_has_ended(env, (struct session_id){7, ENDS_MAX}));
    cr_assert_eq(cluster_count(0, COUNTER_session_ends_unrecorded), 1);
    cr_assert_not_null(strstr(cluster_said(0, NOTICE_FIXED_LIMIT), "session_ends_unrecorded"));
}
