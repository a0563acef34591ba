/* test_delivery.c - a loss on more paths than a subscriber's queue has places. */
#include <criterion/criterion.h>

#include "mesh/loop/core.h"
#include "mesh/topics/delivery/delivery.h"
#include "mesh/topics/delivery/subscriber_state.h"
#include "tests/unit/mesh/cluster.h"

TestSuite(delivery, .init = cluster_begin, .fini = cluster_end);

Test(delivery, extends_the_queue_for_many_losses)
{
    enum { QUEUE_MESSAGES = 16, LOSSES = 40 };
    cluster_nodes[0].config.session_queue_messages = QUEUE_MESSAGES;
    cluster_start(0);
    cluster_wait_ms(5000);
    struct mesh *mesh = cluster_nodes[0].mesh;
    uint32_t reader = cluster_open(0, NULL, NULL);
    struct session *session = sessions_of_connection(mesh->sessions, reader);
    subscriber_state_of(mesh->topics, session->slot)->supports_missed = true;
    for (int i = 0; i < LOSSES; i++) {
        struct topic_message message;
        delivery_message_of_missed(&message, span_text("chat"), (struct history_loss){.count = 1},
                                   &(struct history_cursor){.number = 1});
        delivery_send(mesh->topics, session, &message);
    }
    cluster_wait_ms(100);
    cr_assert_eq(cluster_letters(reader, KIND_MISSED), LOSSES);
    cr_assert_eq(cluster_count(0, COUNTER_clients_too_slow), 0);
}
