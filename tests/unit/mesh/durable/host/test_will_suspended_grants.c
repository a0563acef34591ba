/* test_will_suspended_grants.c - a will that becomes due while its node has suspended grants. */
#include "mesh/loop/core.h"
#include "mesh/sessions/session_grants.h"
#include "tests/unit/mesh/durable/devices.h"
#include "tests/unit/mesh/grants/grantees.h"

static uint32_t log_in(uint32_t node)
{
    uint8_t will[64];
    struct writer writer;
    writer_init(&writer, will, sizeof will);
    schema_group_encode(&emit_schema,
                        &(struct emit){.path = span_text("notes/ada"), .type = VALUE_STRING},
                        &writer);
    const struct client_hello hello = {.version_min = 1,
                                       .version_max = 1,
                                       .principal = span_text("ada"),
                                       .name = span_text("pump"),
                                       .expiry_s = DEVICES_HOUR_S,
                                       .will = span_of(will, sizeof will - writer.left),
                                       .will_value = span_text("offline")};
    uint32_t client = cluster_connect(node);
    cluster_say(client, KIND_HELLO, 1, &client_hello_schema, &hello, (struct span){0});
    return client;
}

/* A node suspends grants for a moment when a returning member had declared it dead. A will
 * waits meanwhile, so a login that resumed the session at once would discard it. */
Test(suspended_will, is_emitted_before_the_session_is_resumed, .fini = cluster_end)
{
    grantees_begin(2);
    grantees_start();
    grantees_set(0, "ada 1 channel=7");
    uint32_t device = log_in(0);
    cr_assert_str_eq(devices_answer(device), "new");
    session_grants_suspend(cluster_nodes[0].mesh->sessions, true);
    cluster_disconnect(device);
    device = log_in(0);
    cluster_wait_ms(50);
    cr_assert_eq(cluster_letters(device, KIND_WELCOME), 0, "the login waits for the will");
    session_grants_suspend(cluster_nodes[0].mesh->sessions, false);
    cr_assert_str_eq(devices_answer(device), "resumed");
    cr_assert_eq(cluster_count(0, COUNTER_wills_emitted), 1);
}
