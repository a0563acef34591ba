#include "daemon/auth/password_hasher.h"

#include <sodium.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>

#include "daemon/auth/password_verify.h"
#include "daemon/base/thread_load.h"
#include "proto/client.h"

enum { HASHER_ROLES_BYTES = 4096 };

struct password_job {
    uint64_t number; /* the core's */
    char hash[USERS_HASH_BYTES_MAX];
    char roles[HASHER_ROLES_BYTES];
    struct password_digest digest;
    bool has_user; /* if not, the hash is the decoy, and the result does not count */
    bool is_correct;
    bool is_unchecked; /* there was no memory */
    size_t credentials_bytes;
    uint8_t credentials[CREDENTIALS_BYTES_MAX];
};

/* Returns whether there is as much memory as a check of that hash needs. libsodium 1.0.18 reports a
 * lack of it as a mismatch, with errno EINVAL too. */
static bool has_memory_for(const char *hash)
{
    const char *cost = strstr(hash, "$m=");
    size_t bytes = cost == NULL ? 0 : (size_t)strtoul(cost + 3, NULL, 10) * 1024;
    if (bytes == 0)
        return true;
    void *memory = mmap(NULL, bytes, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    if (memory == MAP_FAILED)
        return false;
    (void)munmap(memory, bytes);
    return true;
}

/* Runs in the thread. */
static void verify_password(void *job_in)
{
    struct password_job *job = job_in;
    bool matches =
        password_verify_matches(job->hash, span_of(job->credentials, job->credentials_bytes));
    job->is_unchecked = !matches && !has_memory_for(job->hash);
    job->is_correct = matches && job->has_user;
    sodium_memzero(job->credentials, sizeof(job->credentials));
}

bool password_hasher_open(struct password_hasher *hasher, struct poller *poller, uint32_t threads)
{
    *hasher = (struct password_hasher){.workers = calloc(threads, sizeof(struct worker)),
                                       .cache = password_cache_new()};
    if (hasher->workers == NULL || hasher->cache == NULL)
        return false;
    while (hasher->threads < threads) {
        struct worker *worker = &hasher->workers[hasher->threads++];
        *worker = (struct worker){
            .work = verify_password,
            .bytes = sizeof(struct password_job),
            .count = MESH_PASSWORDS_AT_ONCE,
            .is_nice = true,
            .name = THREAD_LOAD_PASSWORDS,
        };
        if (!worker_open(worker, poller, POLLER_HASHER))
            return false;
    }
    return true;
}

void password_hasher_clear(struct password_hasher *hasher)
{
    for (uint32_t i = 0; i < hasher->threads; i++) {
        worker_clear(&hasher->workers[i]);
        sodium_free(hasher->workers[i].jobs);
    }
    free(hasher->workers);
    password_cache_destroy(&hasher->cache);
    *hasher = (struct password_hasher){0};
}

static unsigned count_jobs(const struct worker *worker)
{
    unsigned jobs = 0;
    for (uint32_t i = 0; i < worker->count; i++)
        jobs += worker->is_in_progress[i];
    return jobs;
}

static struct worker *choose_worker(struct password_hasher *hasher)
{
    struct worker *best = &hasher->workers[0];
    for (uint32_t i = 1; i < hasher->threads; i++) {
        if (count_jobs(&hasher->workers[i]) < count_jobs(best))
            best = &hasher->workers[i];
    }
    return best;
}

/* Returns false if the job could not be submitted. */
static bool submit_job(struct worker *worker, const struct users_login *login, bool has_user,
                       const struct password_digest *digest, const struct mesh_output *output)
{
    struct password_job *job = worker_idle_job(worker);
    if (job == NULL)
        return false;
    job->number = output->number;
    job->has_user = has_user;
    job->is_correct = false;
    job->digest = *digest;
    snprintf(job->hash, sizeof(job->hash), "%s", login->hash);
    snprintf(job->roles, sizeof(job->roles), "%s", login->roles);
    job->credentials_bytes = output->credentials.bytes;
    if (output->credentials.bytes > 0)
        memcpy(job->credentials, output->credentials.data, output->credentials.bytes);
    return worker_submit(worker, job);
}

void password_hasher_submit(struct password_hasher *hasher, struct core_input *core,
                            struct input_batch *batch, const struct users *users,
                            const struct shared_acl *shared, const struct mesh_output *output)
{
    struct users_login login;
    bool has_user = users_login(users, shared, output->principal, &login);
    const struct password_digest digest =
        password_cache_digest(hasher->cache, output->principal, login.hash, output->credentials);
    enum mesh_password result = MESH_PASSWORD_UNCHECKED;
    if (output->is_lookup) {
        bool is_cached = has_user && password_cache_lookup(hasher->cache, &digest);
        result = is_cached  ? MESH_PASSWORD_CACHED
                 : has_user ? MESH_PASSWORD_UNCACHED
                            : MESH_PASSWORD_UNLISTED;
    } else if (has_user && password_cache_verify(hasher->cache, &digest)) {
        result = MESH_PASSWORD_VALID;
    } else if (submit_job(choose_worker(hasher), &login, has_user, &digest, output)) {
        core_input_count(core, COUNTER_passwords_hashed, 1);
        password_hasher_on_complete(hasher, core, batch);
        return;
    }
    /* The core copies the roles during this call. */
    core_input_password(core, output->number, result, span_text(login.roles), digest.user);
}

static void report_result(const struct password_job *job, struct core_input *core,
                          struct input_batch *batch)
{
    enum mesh_password password = !job->has_user    ? MESH_PASSWORD_UNKNOWN
                                  : job->is_correct ? MESH_PASSWORD_VALID
                                                    : MESH_PASSWORD_WRONG;
    struct span roles = core_input_batch_copy(batch, span_text(job->roles));
    if (job->is_unchecked ||
        roles.bytes != strlen(job->roles)) /* out of space: never log in with fewer roles */
        password = MESH_PASSWORD_UNCHECKED;
    core_input_password(core, job->number, password, roles, job->digest.user);
}

void password_hasher_on_complete(struct password_hasher *hasher, struct core_input *core,
                                 struct input_batch *batch)
{
    const struct password_job *job;
    for (uint32_t i = 0; i < hasher->threads; i++) {
        while ((job = worker_next_done(&hasher->workers[i])) != NULL) {
            if (job->is_correct)
                password_cache_add(hasher->cache, &job->digest);
            report_result(job, core, batch);
        }
    }
}
