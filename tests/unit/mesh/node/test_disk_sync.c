/* test_disk_sync.c - with `topics.fsync: always`, a reply waits for a batch that has its write. */
#include <criterion/criterion.h>
#include <string.h>

#include "mesh/write_timeouts.h"
#include "proto/topic.h"
#include "proto/value.h"
#include "tests/unit/mesh/cluster.h"

static uint8_t block[MESH_PERSIST_BYTES_MAX];
static struct mesh *mesh;
static uint32_t client;

static void start_node(void)
{
    cluster_begin();
    cluster_nodes[0].config.persists_topics = cluster_nodes[0].config.syncs_always = true;
    cluster_start(0);
    mesh = cluster_nodes[0].mesh;
    client = cluster_open(0, NULL, NULL);
}

TestSuite(disk_sync, .init = start_node, .fini = cluster_end);

static void set(uint64_t correlation, const char *path, struct span value)
{
    const struct topic_set fields = {.path = span_text(path), .type = VALUE_BINARY};
    cluster_say(client, KIND_SET, correlation, &topic_set_schema, &fields, value);
}

static uint64_t write_batch(void)
{
    cr_assert(mesh_persist_is_awaited(mesh, MESH_FILE_TOPICS));
    cr_assert_lt(mesh_persist_changes(mesh, block), MESH_PERSIST_PART_BYTES);
    return mesh_persist_seal(mesh, MESH_FILE_TOPICS);
}

static void report_synced(uint64_t batch)
{
    mesh_receive(mesh, &(struct mesh_input){.type = MESH_FILE_SYNCED,
                                            .now_ns = cluster_now_ns,
                                            .amount = MESH_FILE_TOPICS,
                                            .number = batch});
    cluster_tell(client, MESH_CONNECTION_WRITABLE); /* any input makes the cluster pull */
}

static enum error outcome(uint64_t correlation)
{
    struct topic_result result;
    const struct message *reply = cluster_find(client, KIND_TOPIC, correlation);
    cr_assert_not_null(reply);
    cr_assert_eq(schema_decode(&topic_result_schema, reply->fields, &result), ERROR_OK);
    return (enum error)result.code;
}

Test(disk_sync, writes_during_an_fsync_share_the_next_one)
{
    set(1, "a", span_text("1"));
    uint64_t first = write_batch();
    for (uint64_t correlation = 2; correlation <= 51; correlation++)
        set(correlation, "a", span_text("2"));
    cr_assert_eq(cluster_letters(client, KIND_TOPIC), 0);
    report_synced(first);
    cr_assert_eq(cluster_letters(client, KIND_TOPIC), 1);
    report_synced(write_batch());
    for (uint64_t correlation = 1; correlation <= 51; correlation++)
        cr_assert_eq(outcome(correlation), ERROR_OK);
    cr_assert_not(mesh_persist_is_awaited(mesh, MESH_FILE_TOPICS));
}

Test(disk_sync, a_batch_has_a_topic_that_was_replaced_between_its_blocks)
{
    static const uint8_t large[MESH_PERSIST_PART_BYTES];
    set(1, "large", span_of(large, sizeof large));
    set(2, "a", span_text("first"));
    cr_assert_geq(mesh_persist_changes(mesh, block), MESH_PERSIST_PART_BYTES);
    set(3, "a", span_text("second"));
    size_t bytes = mesh_persist_changes(mesh, block);
    cr_assert_not_null(memmem(block, bytes, "second", 6));
}

Test(disk_sync, a_disk_that_hangs_yields_an_unknown_outcome)
{
    set(1, "a", span_text("1"));
    uint64_t batch = write_batch();
    cluster_wait_ms(SET_REPLY_MS + 1);
    cr_assert_eq(outcome(1), ERROR_OUTCOME_UNKNOWN);
    report_synced(batch);
    cr_assert_eq(cluster_letters(client, KIND_TOPIC), 1);
}
