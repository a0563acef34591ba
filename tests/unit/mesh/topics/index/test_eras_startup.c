/* test_eras_startup.c - a failure while the cluster starts fences no later write. */
#include <criterion/criterion.h>

#include "mesh/loop/core.h"
#include "mesh/topics/internal.h"
#include "tests/unit/mesh/topics/writers.h"

enum { A = 0, PAUSED = 1, C = 2 };

TestSuite(eras_startup, .init = cluster_begin, .fini = cluster_end);

/* Three nodes have met, but their forward frames are delayed, so none has begun its log. One is
 * paused until the others declare it dead, and returns. No era begins among nodes that do not
 * serve, so a fence against that node would stay, and refuse a write much later in the healthy
 * cluster. */
Test(eras_startup, a_member_that_was_lost_while_all_were_starting_can_write)
{
    for (uint32_t i = 0; i < CLUSTER_NODES; i++) {
        writers_silence(i, true);
        cluster_launch(i);
    }
    cluster_wait_ms(2 * SECOND);
    cluster_stop(PAUSED);
    cluster_wait_ms(8 * SECOND);
    cr_assert_eq(cluster_count(A, COUNTER_deaths), 1);
    cluster_go_on(PAUSED, true);
    cluster_wait_ms(3 * SECOND);
    for (uint32_t i = 0; i < CLUSTER_NODES; i++) {
        cr_assert_eq(log_head(&cluster_nodes[i].mesh->topics->log), 0, "node %u serves", i);
        writers_silence(i, false);
    }
    cluster_release();
    for (uint32_t i = 0; i < CLUSTER_NODES; i++) {
        (void)pubsub_await_ready(i);
        clients[i] = cluster_open(i, NULL, NULL);
    }

    const char *path = pubsub_path_of(A, ALL, 0);
    cr_assert_eq(pubsub_set(clients[C], path, "1").code, ERROR_OK);
    cluster_wait_ms(10 * SECOND);
    unsigned code = pubsub_set(clients[PAUSED], path, "2").code;
    cr_assert_eq(code, ERROR_OK, "the write got code %u", code);
    writers_expect_value(span_text(path), "2");
}
