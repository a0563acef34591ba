#include "daemon/zmq/socket_threads.h"

#include <criterion/criterion.h>
#include <zmq.h>

Test(socket_threads, the_default_never_exceeds_the_cores)
{
    static const unsigned cores[] = {1, 2, 3, 4, 7, 8, 1024}, threads[] = {1, 2, 2, 4, 6, 8, 8};
    for (size_t i = 0; i < sizeof cores / sizeof cores[0]; i++)
        cr_assert_eq(socket_threads_choose(cores[i], 1024), threads[i], "%u cores", cores[i]);
    cr_assert_eq(socket_threads_choose(8, 1023), 1, "descriptors are scarce");
}

Test(socket_threads, each_thread_has_one_job_unless_there_is_only_one)
{
    for (int count = 1; count <= 2 * SOCKET_THREADS_CLIENTS_MAX; count++) {
        void *context = zmq_ctx_new();
        socket_threads_configure(context, (unsigned)count);
        uint64_t clients = socket_threads_of(context, CHANNEL_CLIENT);
        uint64_t peers = socket_threads_of(context, CHANNEL_FORWARD);
        uint64_t gossip = socket_threads_of(context, CHANNEL_GOSSIP);
        zmq_ctx_term(context);
        cr_assert_eq(clients | peers | gossip, (UINT64_C(2) << count) - 1);
        cr_assert_eq(gossip & (clients | peers), 0);
        cr_assert_eq(clients & peers, count == 1 ? clients : 0);
        cr_assert_eq(__builtin_popcountll(clients), (count + 1) / 2);
        cr_assert_eq(__builtin_popcountll(gossip), 1);
    }
}
