/* test_deltas.c - delta updates: exact values, bases per node, recovery, and the memory limit. */
#include <criterion/criterion.h>

#include "tests/unit/client/scene.h"

enum { LARGE = 5000 };

static uint8_t versions[8][LARGE + 16]; /* version n differs from the others in one byte */
static bool scribbles, unsubscribes;

/* Logs which of the versions it is, and how long. */
static void on_value(struct weft_client *client, const struct weft_topic_value *topic, void *user)
{
    size_t bytes = topic->value.bytes;
    (void)user;
    if (unsubscribes)
        cr_assert_eq(weft_unsubscribe(client, "**"), WEFT_OK);
    bool is_exact = bytes >= LARGE && bytes <= sizeof versions[0] &&
                    memcmp(topic->value.data, versions[topic->version.n], bytes) == 0;
    if (is_exact)
        scene_log("v%u+%zu;", (unsigned)topic->version.n, bytes - LARGE);
    else if (bytes < 100)
        scene_log("%.*s%s;", (int)bytes, (const char *)topic->value.data,
                  topic->is_resync ? " resync" : "");
    if (scribbles)
        memset((void *)(uintptr_t)topic->value.data, 0, bytes);
}

static void start(void)
{
    const struct weft_watcher watcher = {.value = on_value};
    memset(versions, 'a', sizeof versions);
    for (size_t n = 0; n < 8; n++)
        versions[n][100 * n] = 0xc3;
    scene_start();
    weft_watch(scene.client, &watcher);
    cr_assert_eq(weft_subscribe(scene.client, "**", NULL, NULL), WEFT_OK);
    scene_settle();
}

TestSuite(deltas, .init = start, .fini = scene_stop);

static void send_update(struct node *node, struct topic_update fields, struct span body)
{
    fields.path = fields.path.bytes == 0 ? span_text("doc") : fields.path;
    fields.type = VALUE_STRING;
    fields.term = 1;
    fields.instance = NODE_TOPIC_INSTANCE;
    fields.base_term = fields.base_n != 0;
    fields.base_instance = fields.base_n != 0 ? NODE_TOPIC_INSTANCE : 0;
    node_say(node, node->sessions_count - 1, &topic_update_schema, &fields, KIND_UPDATE, 0, body);
}

static void send_whole(struct node *node, uint64_t n)
{
    send_update(node, (struct topic_update){.n = n}, span_of(versions[n], LARGE));
}

static void send_delta(struct node *node, struct topic_update fields, size_t base_bytes)
{
    uint8_t delta[1024];
    struct writer writer;
    const struct delta_diff diff = delta_trim(span_of(versions[fields.base_n], base_bytes),
                                              span_of(versions[fields.n], base_bytes));
    writer_init(&writer, delta, sizeof delta);
    cr_assert(delta_encode(&diff, NULL, &writer));
    send_update(node, fields, span_of(delta, sizeof delta - writer.left));
}

static void send_edit(struct node *node, uint64_t base_n, uint64_t n)
{
    send_delta(node, (struct topic_update){.n = n, .base_n = base_n}, LARGE);
}

Test(deltas, a_program_that_modifies_a_value_does_not_affect_later_ones)
{
    scribbles = true;
    send_whole(&scene.first, 1);
    send_edit(&scene.first, 1, 2);
    send_edit(&scene.first, 2, 4);
    scene_expect(scene.log, "v1+0;v2+0;v4+0;");
}

Test(deltas, pieces_and_deltas_alternate_on_one_base)
{
    memcpy(versions[3], versions[2], LARGE);
    send_whole(&scene.first, 1);
    send_delta(&scene.first, (struct topic_update){.n = 2, .base_n = 1, .grows = true}, LARGE);
    send_update(&scene.first, (struct topic_update){.n = 3, .from = LARGE}, span_text("aaa"));
    send_delta(&scene.first, (struct topic_update){.n = 4, .base_n = 3}, LARGE + 3);
    scene_expect(scene.log, "v1+0;v2+0;v3+3;v4+3;");
    cr_assert_eq(scene.client->deltas.current.delta_bytes, LARGE + 3);
}

Test(deltas, a_small_value_a_removal_and_an_unsubscription_free_the_base)
{
    const struct bases *bases = &scene.client->deltas.current;
    send_whole(&scene.first, 1);
    send_update(&scene.first, (struct topic_update){.n = 2}, span_text("small"));
    scene_expect(scene.log, "v1+0;small;");
    cr_assert_eq(bases->count, 0);
    send_whole(&scene.first, 3);
    node_topics_end(&scene.first, 0, "doc", NULL, UNSUBSCRIBED_REMOVED);
    scene_expect(scene.log, "v3+0;");
    cr_assert_eq(bases->count, 0);
    send_whole(&scene.first, 4);
    scene_expect(scene.log, "v4+0;");
    unsubscribes = true;
    send_edit(&scene.first, 4, 5);
    scene_expect(scene.log, "v5+0;");
    cr_assert(bases->count == 0 && bases->delta_bytes == 0);
}

/* Stores a value that only a FETCH returns. */
static void store_silently(const char *value)
{
    scene.first.topics.selections_count = 0;
    node_topics_put(&scene.first, "doc", value, false);
}

Test(deltas, an_unusable_delta_is_replaced_by_a_fetched_value)
{
    static const uint8_t beyond[] = {0x88, 0x27, 0x0a, 0x15, 0x88, 0x27}; /* copy(10, 5000) */
    static const uint8_t huge[] = {0x88, 0x27, 0x80, 0x80, 0x80, 0x01, 0x03, 0x00}; /* 2 MiB */
    const struct span bodies[] = {span_of(beyond, sizeof beyond), span_of(huge, sizeof huge), {0}};
    store_silently("fetched");
    for (size_t i = 0; i < 3; i++) {
        send_whole(&scene.first, 1);
        send_update(&scene.first, (struct topic_update){.n = 2, .base_n = 1}, bodies[i]);
        scene_expect(scene.log, "v1+0;fetched resync;");
    }
    send_whole(&scene.first, 1);
    send_edit(&scene.first, 2, 3);
    scene_expect(scene.log, "v1+0;fetched resync;");
    cr_assert_eq(scene.client->deltas.missing.count, 0);
}

Test(deltas, a_whole_value_overrides_the_fetch)
{
    store_silently("fetched");
    send_edit(&scene.first, 1, 2);
    send_whole(&scene.first, 3);
    scene_expect(scene.log, "v3+0;");
}

Test(deltas, a_lost_fetch_is_repeated_at_the_next_node)
{
    node_topics_put(&scene.second, "doc", "fetched", false);
    cr_assert_eq(weft_unsubscribe(scene.client, "**"), WEFT_OK); /* as if a controller subscribed */
    scene_settle();
    scene.first.is_deaf = true;
    send_edit(&scene.first, 1, 2);
    scene_until(scene.client->deltas.fetching != NULL &&
                send_buffer_is_empty(&scene.client->connection.buffer));
    scene_fail_over();
    scene_expect(scene.log, "fetched resync;");
}

Test(deltas, each_node_of_a_drain_has_its_own_bases)
{
    send_whole(&scene.first, 1);
    scene_expect(scene.log, "v1+0;");
    scene.second.topics.is_slow = true;
    scene_move();
    send_whole(&scene.second, 2);
    send_edit(&scene.second, 2, 4);
    send_edit(&scene.first, 1, 3);
    scene_expect(scene.log, "v3+0;");
    scene_end_move();
    send_edit(&scene.second, 4, 5);
    scene_expect(scene.log, "v4+0;v5+0;");
    cr_assert_eq(scene.client->deltas.former.count, 0);
}

Test(deltas, bases_survive_a_resumption)
{
    send_whole(&scene.first, 1);
    scene_expect(scene.log, "v1+0;");
    node_send_raw(&scene.first, 0, "not a frame", 11);
    scene_until(scene.opened == 2);
    send_edit(&scene.first, 1, 2);
    scene_expect(scene.log, "v2+0;");
}

Test(deltas, are_turned_off_at_the_memory_limit)
{
    static uint8_t large[1000000];
    const struct bases *bases = &scene.client->deltas.current;
    scene.first.emit.is_slow = true;
    send_whole(&scene.first, 1);
    for (char i = 0; i < 40; i++) {
        const char path[] = {'t', (char)('A' + i), '\0'};
        send_update(&scene.first, (struct topic_update){.path = span_text(path), .n = 1},
                    span_of(large, sizeof large));
    }
    send_edit(&scene.first, 1, 2);
    scene_expect(scene.log, "v1+0;v2+0;");
    scene_expect(scene.first.emit.log, "DELTAS_OFF;");
    cr_assert_leq(bases->delta_bytes, BASES_BYTES_MAX + sizeof large);
    node_say(&scene.first, 0, NULL, NULL, KIND_DONE, scene.first.emit.correlation,
             (struct span){0});
    send_whole(&scene.first, 3);
    scene_expect(scene.log, "v3+0;");
    cr_assert_eq(bases->count, 0);
}

Test(deltas, a_program_can_turn_them_off_for_all_later_sessions)
{
    weft_set_deltas(scene.client, false);
    scene_expect(scene.first.emit.log, "DELTAS_OFF;");
    scene_fail_over();
    send_whole(&scene.second, 1);
    scene_expect(scene.log, "v1+0;");
    cr_assert_eq(scene.client->deltas.current.count, 0);
}
