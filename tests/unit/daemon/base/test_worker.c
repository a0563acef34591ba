#include "daemon/base/worker.h"

#include "tests/unit/daemon/world.h"

#include <criterion/criterion.h>
#include <pthread.h>
#include <unistd.h>

TestSuite(worker, .init = world_open, .fini = world_close);

static pthread_key_t key;
static atomic_bool is_destroyed;

static void destroy_slowly(void *value)
{
    (void)value;
    (void)usleep(100000);
    atomic_store(&is_destroyed, true);
}

static void set_thread_local(void *job)
{
    (void)pthread_setspecific(key, job);
}

/* OpenSSL frees a thread's state both in such a destructor and at exit. */
Test(worker, clearing_waits_for_the_destructors_of_thread_local_data)
{
    static uint8_t job;
    static struct worker worker = {.work = set_thread_local, .jobs = &job, .bytes = 1, .count = 1};
    cr_assert_eq(pthread_key_create(&key, destroy_slowly), 0);
    cr_assert(worker_open(&worker, &world.poller, POLLER_JWT));
    cr_assert(worker_submit(&worker, worker_idle_job(&worker)));
    worker_clear(&worker);
    cr_assert(atomic_load(&is_destroyed));
}
