#include "daemon/zmq/connection_table.h"

#include <criterion/criterion.h>
#include <stdio.h>

static struct connection_table all;

static void init(void)
{
    cr_assert(connection_table_init(&all, 5000));
}

static void clear(void)
{
    connection_table_clear(&all);
}

TestSuite(connection_table, .init = init, .fini = clear);

Test(connection_table, one_is_found_by_descriptor_then_by_number)
{
    struct connection *one = connection_table_accept(&all, CHANNEL_CLIENT, 9, 1);
    cr_assert_eq(connection_table_at(&all, 9), one);
    cr_assert_null(connection_table_find(&all, CHANNEL_CLIENT, 77));
    cr_assert(connection_table_set_number(&all, one, 77));
    cr_assert_eq(connection_table_find(&all, CHANNEL_CLIENT, 77), one);
    cr_assert_null(connection_table_find(&all, CHANNEL_GOSSIP, 77));
    cr_assert_eq(all.open, 1);
}

Test(connection_table, descriptors_out_of_range_are_refused_and_unknown_ones_are_none)
{
    cr_assert_null(connection_table_accept(&all, CHANNEL_CLIENT, 5000, 1));
    cr_assert_null(connection_table_at(&all, -1));
    cr_assert_null(connection_table_at(&all, 5000));
    struct connection *gone = connection_table_accept(&all, CHANNEL_CLIENT, -1, 1);
    cr_assert_not_null(gone);
    cr_assert_eq(all.open, 0);
    connection_table_forget(&all, gone);
}

Test(connection_table, the_silent_are_listed_in_order_until_named)
{
    struct connection *one = connection_table_accept(&all, CHANNEL_CLIENT, 1, 1);
    struct connection *two = connection_table_accept(&all, CHANNEL_CLIENT, 2, 2);
    struct connection *three = connection_table_accept(&all, CHANNEL_CLIENT, 3, 3);
    fair_queue_append(&all.silent, &one->in_silent, &one->peer);
    fair_queue_append(&all.silent, &two->in_silent, &two->peer);
    fair_queue_append(&all.silent, &three->in_silent, &three->peer);
    cr_assert_eq(all.silent.all.first, &one->in_silent.in_all);
    connection_table_set_number(&all, two, 2);
    cr_assert_eq(one->in_silent.in_all.next, &three->in_silent.in_all);
    connection_table_forget(&all, one);
    cr_assert_eq(all.silent.all.first, &three->in_silent.in_all);
    connection_table_forget(&all, three);
    cr_assert_null(all.silent.all.first);
    cr_assert_null(all.silent.all.last);
}

Test(connection_table, a_descriptor_given_anew_parts_with_its_old_holder)
{
    struct connection *old = connection_table_accept(&all, CHANNEL_CLIENT, 4, 1);
    connection_table_set_number(&all, old, 10);
    struct connection *fresh = connection_table_accept(&all, CHANNEL_CLIENT, 4, 2);
    cr_assert_eq(connection_table_at(&all, 4), fresh);
    cr_assert_eq(old->fd, -1);
    cr_assert(list_has(&all.busy, &old->in_busy), "the old one is asked after");
    cr_assert_neq(old->check_ns, 0);
    connection_table_accept(&all, CHANNEL_CLIENT, 4, 3);
    cr_assert_eq(all.open, 1);
}

Test(connection_table, many_come_and_go_and_all_others_stay_found)
{
    enum { MANY = 4000 };
    for (int i = 0; i < MANY; i++) {
        enum channel channel = i % 2 == 0 ? CHANNEL_CLIENT : CHANNEL_FORWARD;
        struct connection *one = connection_table_accept(&all, channel, i, 1);
        cr_assert(connection_table_set_number(&all, one, (uint32_t)(0xfffff000u + (uint32_t)i)));
    }
    for (int i = 0; i < MANY; i += 3)
        connection_table_forget(&all, connection_table_at(&all, i));
    connection_table_free_forgotten(&all);
    for (int i = 0; i < MANY; i++) {
        enum channel channel = i % 2 == 0 ? CHANNEL_CLIENT : CHANNEL_FORWARD;
        struct connection *one = connection_table_find(&all, channel, 0xfffff000u + (uint32_t)i);
        cr_assert_eq(one == NULL, i % 3 == 0, "%d", i);
        cr_assert_eq(one, connection_table_at(&all, i));
    }
}

Test(connection_table, the_busy_are_a_list_one_can_leave_anywhere)
{
    struct connection *c[3];
    for (int i = 0; i < 3; i++) {
        c[i] = connection_table_accept(&all, CHANNEL_CLIENT, i, 1);
        connection_table_mark_busy(&all, c[i]);
        connection_table_mark_busy(&all, c[i]);
    }
    connection_table_mark_idle(&all, c[1]);
    cr_assert_eq(all.busy.first, &c[2]->in_busy);
    cr_assert_eq(c[2]->in_busy.next, &c[0]->in_busy);
    connection_table_forget(&all, c[2]);
    cr_assert_eq(all.busy.first, &c[0]->in_busy);
    connection_table_mark_idle(&all, c[0]);
    cr_assert_null(all.busy.first);
}

Test(connection_table, a_forgotten_one_can_be_read_until_the_bury)
{
    struct connection *one = connection_table_accept(&all, CHANNEL_CLIENT, 1, 1);
    snprintf(one->address, sizeof(one->address), "127.0.0.1:5");
    connection_table_forget(&all, one);
    cr_assert_str_eq(one->address, "127.0.0.1:5");
    connection_table_free_forgotten(&all);
    cr_assert_null(all.forgotten);
}
