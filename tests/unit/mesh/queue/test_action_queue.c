/* test_action_queue.c - orders and notices leave early or late, in order, with their own texts.
 * test_outbox.c tests their place among frames. */
#include "mesh/queue/action_queue.h"

#include <criterion/criterion.h>

static struct memory memory;
static struct action_queue orders;

static void set_up(void)
{
    memory = (struct memory){.limit = {[MEMORY_TABLES] = 16 << 20}};
    action_queue_init(&orders, &memory);
}

static void tear_down(void)
{
    action_queue_clear(&orders);
    cr_assert_eq(memory.used[MEMORY_TABLES], 0);
}

TestSuite(action_queue, .init = set_up, .fini = tear_down);

static void add(enum mesh_output_type order, uint32_t link)
{
    action_queue_add(&orders, &(struct mesh_output){.type = order, .link = link});
}

Test(action_queue, gives_cuts_late_and_the_end_only_when_it_may)
{
    struct mesh_output output;
    add(MESH_DISCONNECT, 1);
    add(MESH_STOPPED, 0);
    add(MESH_OPEN_LINK, 2);
    add(MESH_CLOSE_LINK, 3);
    for (uint32_t link = 2; link <= 3; link++) {
        cr_assert(action_queue_next_early(&orders, &output));
        cr_assert_eq(output.link, link);
    }
    cr_assert(!action_queue_next_early(&orders, &output));
    cr_assert(action_queue_next_late(&orders, false, &output));
    cr_assert_eq(output.type, MESH_DISCONNECT);
    cr_assert(!action_queue_next_early(&orders, &output));
    cr_assert(!action_queue_next_late(&orders, false, &output));
    cr_assert(!action_queue_is_empty(&orders));
    cr_assert(action_queue_next_late(&orders, true, &output));
    cr_assert_eq(output.type, MESH_STOPPED);
    cr_assert(!action_queue_next_early(&orders, &output));
    cr_assert(action_queue_is_empty(&orders));
}

Test(action_queue, cuts_the_texts_of_a_notice_at_255_bytes)
{
    static const uint8_t bulk[1000];
    const struct span texts[3] = {span_of(bulk, 1000), span_of(bulk, 255), span_text("x")};
    struct mesh_output output;
    const struct mesh_notice notice = {.code = NOTICE_REFUSED_BY,
                                       .texts = {texts[0], texts[1], texts[2]}};
    cr_assert(action_queue_add_notice(&orders, &notice));
    cr_assert(action_queue_next_early(&orders, &output));
    cr_assert_eq(output.notice.texts[0].bytes, 255);
    cr_assert_eq(output.notice.texts[1].bytes, 255);
    cr_assert(span_equal(output.notice.texts[2], span_text("x")));
}
