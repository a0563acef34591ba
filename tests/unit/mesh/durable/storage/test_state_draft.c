/* test_state_draft.c - tests that a large inbox is saved in slices, while it changes. The tests
 * fill and read the inbox directly, because the checks after each step of a node take time in
 * proportion. */
#include "mesh/durable/named.h"
#include "mesh/emit/delivery/recipient.h"
#include "mesh/loop/core.h"
#include "tests/unit/mesh/cluster_disks.h"
#include "tests/unit/mesh/durable/devices.h"

enum { MESSAGES = 30000 }; /* their rows exceed DURABLE_OP_BYTES_MAX */

static struct durable *durable(void)
{
    return cluster_nodes[0].mesh->services->durable;
}

static struct named *session(void)
{
    struct named *named = slots_next(&durable()->table.named, &(uint32_t){0});
    cr_assert_not_null(named);
    return named;
}

static struct inbox *inbox(void)
{
    return named_inbox(durable(), session());
}

/* Appends messages whose seq is their position. */
static void append(uint32_t messages)
{
    struct emitter *emitter = durable()->emitter;
    struct recipient *recipient = named_recipient(durable(), session());
    while (messages-- > 0) {
        const struct emit_delivery fields = {
            .path = span_text("jobs/a"), .origin = 7, .seq = recipient->inbox.next};
        struct emit_message *message =
            emit_message_new(&emitter->store.pool, &fields, span_text("x"), 2, 0);
        recipient_append(emitter, recipient, &(struct inbox_entry){.message = message, .level = 2});
        emit_message_release(&emitter->store.pool, message);
    }
}

static void begin(void)
{
    devices_begin();
    cluster_disks_begin();
    cluster_nodes[0].config.inbox_messages = 10000000;
    devices_start(1);
    cluster_disconnect(devices_subscriber(0, 2));
    append(1);
    (void)cluster_disks_save(0);
}

static void end(void)
{
    cluster_disks_clear();
    cluster_end();
}

TestSuite(state_draft, .init = begin, .fini = end);

static void restart(void)
{
    cluster_crash(0);
    cluster_disks_restore(0, 0);
}

static void save_first_blocks(void)
{
    for (int i = 0; i < 3; i++) {
        cr_assert(cluster_disks_save_block(0));
        cr_assert_lt(durable()->file.writers[DURABLE_CHANGES].bytes, 2 * MESH_PERSIST_PART_BYTES,
                     "little is encoded ahead");
    }
}

Test(state_draft, an_inbox_may_span_millions_of_positions)
{
    inbox_skip_to(&durable()->emitter->store, inbox(), 2200000);
    append(1);
    (void)cluster_disks_save(0);
    restart();
    cr_assert_eq(inbox()->count, 2);
}

Test(state_draft, a_file_that_ends_among_the_slices_has_the_previous_state)
{
    append(MESSAGES);
    named_rewrite(durable(), session());
    save_first_blocks();
    restart();
    cr_assert_eq(inbox()->count, 1);
}

Test(state_draft, the_state_includes_what_has_changed_since_its_first_slice)
{
    append(MESSAGES);
    save_first_blocks();
    recipient_settle(durable()->emitter, named_recipient(durable(), session()), 3);
    inbox_make_stub(&durable()->emitter->store, inbox(), 4);
    append(100);
    (void)cluster_disks_save(0);
    restart();
    const struct inbox *restored = inbox();
    cr_assert(inbox_at(restored, 3) == NULL && restored->stubs == 1);
    cr_assert_eq(restored->count, MESSAGES + 100);
    uint64_t at = 5;
    for (const struct inbox_entry *entry;
         (entry = inbox_at(restored, at)) != NULL && entry->message->seq == at;)
        at++;
    cr_assert_eq(at, restored->next);
}

Test(state_draft, a_compaction_makes_the_slices_start_over)
{
    static uint8_t block[MESH_PERSIST_BYTES_MAX];
    append(MESSAGES);
    save_first_blocks();
    (void)mesh_persist_all_sessions(cluster_nodes[0].mesh, block, &(uint32_t){0});
    (void)cluster_disks_save(0);
    restart();
    cr_assert_eq(inbox()->count, MESSAGES + 1);
    cluster_disks_compact(0);
    restart();
    cr_assert_eq(inbox()->count, MESSAGES + 1);
}

Test(state_draft, the_inbox_of_a_session_that_ends_is_freed_in_slices)
{
    append(2 * MESSAGES);
    (void)devices_hello(0, DURABLE(.is_fresh = true));
    const struct inbox_store *store = &durable()->emitter->store;
    for (int ms = 0; ms < 5000 && store->entries > UINT64_C(2) * MESSAGES; ms++)
        cluster_wait_ms(1);
    cr_assert_gt(store->entries, 0);
    cluster_wait_ms(20);
    cr_assert_eq(store->entries, 0);
}
