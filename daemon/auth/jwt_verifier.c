#include "daemon/auth/jwt_verifier.h"

#include <sodium.h>
#include <stdio.h>
#include <stdlib.h>

#define POLL_NS (60 * CLOCK_S_NS) /* a provider's new key is published long before its first use */

#define WARNING_NS (60 * CLOCK_S_NS)

struct jwt_request {
    uint64_t number;      /* the core's */
    uint64_t fetches;     /* those that had started when it arrived */
    uint64_t deadline_ns; /* of its wait for a key */
    size_t principal_bytes, token_bytes;
    uint8_t principal[PRINCIPAL_BYTES_MAX];
    uint8_t token[CREDENTIALS_BYTES_MAX];
};

struct jwt_job {
    struct jwt_request request;
    struct jwt_policy *policy;
    struct jwks_set *fetched; /* NULL: none was valid */
    uint64_t wall_ms;
    struct jwt_verdict verdict;
};

/* Runs in the thread. */
static void job_work(void *job_in)
{
    struct jwt_job *job = job_in;
    const struct jwt_request *request = &job->request;
    jwt_verify(job->policy, job->fetched == NULL ? NULL : &job->fetched->keys,
               span_of(request->token, request->token_bytes),
               span_of(request->principal, request->principal_bytes), job->wall_ms, &job->verdict);
}

static void job_release(struct jwt_job *job)
{
    jwt_policy_release(job->policy);
    jwks_release(job->fetched);
}

static void request_free(struct jwt_request *request)
{
    sodium_memzero(request->token, request->token_bytes);
    free(request);
}

static void configure_jwks(struct jwt_verifier *verifier)
{
    static const struct jwks_source none = {.url = ""};
    const struct jwt_policy *policy = verifier->policy;
    if (policy == NULL)
        jwks_configure(&verifier->jwks, &none, 0);
    else
        jwks_configure(&verifier->jwks, &policy->source, policy->keys.algorithms);
}

bool jwt_verifier_open(struct jwt_verifier *verifier, struct poller *poller, struct logger *logger)
{
    verifier->logger = logger;
    verifier->worker = (struct worker){
        .work = job_work,
        .bytes = sizeof(struct jwt_job),
        .count = MESH_TOKENS_AT_ONCE,
    };
    configure_jwks(verifier);
    return worker_open(&verifier->worker, poller, POLLER_JWT) &&
           jwks_open(&verifier->jwks, poller, logger);
}

bool jwt_verifier_clear(struct jwt_verifier *verifier)
{
    worker_clear(&verifier->worker);
    for (uint32_t i = 0; i < verifier->worker.count; i++) {
        struct jwt_job *jobs = (void *)verifier->worker.jobs;
        if (verifier->worker.is_in_progress[i])
            job_release(&jobs[i]);
    }
    sodium_free(verifier->worker.jobs);
    verifier->worker.jobs = NULL;
    while (verifier->waiting_count > 0)
        request_free(verifier->waiting[--verifier->waiting_count]);
    jwt_policy_release(verifier->policy);
    verifier->policy = NULL;
    return jwks_clear(&verifier->jwks);
}

/* -- keys -- */

bool jwt_verifier_read(const struct config *config, struct span documents,
                       struct jwt_policy **policy, struct config_error *error)
{
    struct text_file file;
    *policy = NULL;
    if (!mesh_config_has_step(&config->mesh, "jwt"))
        return true;
    if (jwks_fetch_prepare(config, error) && jwt_policy_load(config, &file, error))
        *policy = jwt_policy_new(config, &file, documents, error);
    return *policy != NULL;
}

void jwt_verifier_set(struct jwt_verifier *verifier, struct jwt_policy *policy)
{
    jwt_policy_release(verifier->policy);
    verifier->policy = policy;
    configure_jwks(verifier);
    verifier->refused.text[0] = '\0';
}

void jwt_verifier_log_keys(const struct jwt_verifier *verifier)
{
    const struct jwt_policy *policy = verifier->policy;
    struct logger_line line;
    if (policy == NULL || (policy->keys.count == 0 && policy->source.url[0] != '\0'))
        return;
    logger_begin(verifier->logger, &line, policy->keys.count > 0 ? LOGGER_INFO : LOGGER_WARN,
                 "token-keys", clock_wall_ms());
    logger_number(&line, "keys", policy->keys.count);
    logger_number(&line, "shared", policy->shared_keys);
    logger_number(&line, "left_out", policy->keys.left_out);
    logger_end(&line);
}

/* Logs why new keys are refused, unless the same error was logged last. */
static void log_refusal(struct jwt_verifier *verifier, const struct config_error *error)
{
    if (strcmp(verifier->refused.text, error->text) == 0)
        return;
    verifier->refused = *error;
    LOGGER_LOG(verifier->logger, LOGGER_ERROR, "reload-failed", "why", error->text);
}

/* Replaces the keys by those of the file and the documents. Returns false if they are bad. */
static bool replace_policy(struct jwt_verifier *verifier, const struct config *config,
                           struct text_file *file, struct span documents)
{
    struct config_error error;
    struct jwt_policy *policy = jwt_policy_new(config, file, documents, &error);
    if (policy == NULL) {
        log_refusal(verifier, &error);
        return false;
    }
    jwt_verifier_set(verifier, policy);
    jwt_verifier_log_keys(verifier);
    return true;
}

bool jwt_verifier_poll_file(struct jwt_verifier *verifier, const struct config *config,
                            struct span documents, uint64_t now_ns)
{
    struct text_file file;
    struct config_error error;
    if (verifier->policy == NULL || now_ns < verifier->poll_ns)
        return false;
    verifier->poll_ns = now_ns + POLL_NS;
    if (!jwt_policy_load(config, &file, &error)) {
        log_refusal(verifier, &error);
        return false;
    }
    const struct text_file *last = &verifier->policy->file;
    if (file.bytes != last->bytes ||
        (file.bytes > 0 && memcmp(file.text, last->text, file.bytes) != 0))
        return replace_policy(verifier, config, &file, documents);
    text_file_clear(&file);
    verifier->refused.text[0] = '\0';
    return false;
}

void jwt_verifier_set_shared(struct jwt_verifier *verifier, const struct config *config,
                             struct span documents)
{
    if (verifier->policy == NULL)
        return;
    struct text_file file;
    struct config_error error;
    if (jwt_policy_copy_file(verifier->policy, &file, &error))
        (void)replace_policy(verifier, config, &file, documents);
    else
        log_refusal(verifier, &error);
}

/* -- tokens -- */

/* Returns whether the node or the shared configuration knows the principal by a password or key. */
static bool is_local_principal(const struct jwt_local_principals *locals, struct span principal)
{
    struct users_login login;
    return users_login(locals->users, locals->shared, principal, &login) ||
           (locals->keyring != NULL &&
            (keystore_next_of(&locals->keyring->clients, principal, NULL) != NULL ||
             keystore_next_of(&locals->keyring->named, principal, NULL) != NULL));
}

void jwt_verifier_deny_local(const struct jwt_local_principals *locals, struct jwt_verdict *verdict)
{
    if (verdict->result != MESH_PASSWORD_VALID ||
        !is_local_principal(locals, span_text(verdict->principal)))
        return;
    verdict->result = MESH_PASSWORD_WRONG;
    snprintf(verdict->errmsg, sizeof(verdict->errmsg),
             "the principal has a password or key on this node, so a token cannot claim it");
}

static void report_unchecked(struct core_input *core, uint64_t number)
{
    core_input_token(core, number, MESH_PASSWORD_UNCHECKED, (struct span){0}, 0, 0);
}

/* Submits a job, whose request is set, with the current policy and keys. */
static void job_start(struct jwt_verifier *verifier, struct jwt_job *job, struct core_input *core)
{
    job->wall_ms = core->wall_ms;
    job->policy = verifier->policy;
    job->fetched = jwks_valid_set(&verifier->jwks, core->now_ns);
    if (job->policy == NULL || !worker_submit(&verifier->worker, job)) {
        sodium_memzero(job->request.token, job->request.token_bytes);
        report_unchecked(core, job->request.number);
        return;
    }
    job->policy->references++;
    if (job->fetched != NULL)
        job->fetched->references++;
}

void jwt_verifier_submit(struct jwt_verifier *verifier, struct core_input *core,
                         struct input_batch *batch, const struct jwt_local_principals *locals,
                         const struct mesh_output *output)
{
    struct jwt_job *job = verifier->policy == NULL ? NULL : worker_idle_job(&verifier->worker);
    if (job == NULL) {
        report_unchecked(core, output->number);
        return;
    }
    struct jwt_request *request = &job->request;
    request->number = output->number;
    request->fetches = verifier->jwks.fetches;
    request->deadline_ns = core->now_ns + verifier->policy->step_timeout_ms * CLOCK_MS_NS;
    request->token_bytes = output->credentials.bytes;
    request->principal_bytes = output->principal.bytes;
    memcpy(request->token, output->credentials.data, output->credentials.bytes);
    if (output->principal.bytes > 0)
        memcpy(request->principal, output->principal.data, output->principal.bytes);
    job_start(verifier, job, core);
    jwt_verifier_on_complete(verifier, core, batch, locals);
}

static void log_warnings(struct jwt_verifier *verifier, const struct jwt_verdict *verdict,
                         uint64_t now_ns)
{
    if (verdict->warning[0] != '\0' && now_ns >= verifier->warning_ns) {
        verifier->warning_ns = now_ns + WARNING_NS;
        LOGGER_LOG(verifier->logger, LOGGER_WARN, "token-claim", "principal", verdict->principal,
                   "why", verdict->warning);
    }
}

static void report_verdict(struct jwt_verifier *verifier, struct jwt_job *job,
                           struct core_input *core, struct input_batch *batch)
{
    const struct jwt_verdict *verdict = &job->verdict;
    struct span payload = span_text(verdict->errmsg);
    if (verdict->result == MESH_PASSWORD_VALID) {
        payload = span_of(verdict->groups, verdict->bytes);
        log_warnings(verifier, verdict, core->now_ns);
    }
    struct span copy = core_input_batch_copy(batch, payload);
    core_input_token(core, job->request.number,
                     copy.bytes == payload.bytes ? verdict->result : MESH_PASSWORD_UNCHECKED, copy,
                     verdict->left_ms, verdict->fingerprint);
}

/* Keeps a copy of the request until a fetch ends. If it cannot wait, an unknown key is NOT_READY,
 * and a bad signature is final, so that forged tokens count as failed logins. */
static void await_fetch(struct jwt_verifier *verifier, struct jwt_job *job, struct core_input *core,
                        struct input_batch *batch)
{
    const struct jwt_request *request = &job->request;
    bool can_wait = core->now_ns < request->deadline_ns && jwks_demand(&verifier->jwks, core) &&
                    verifier->waiting_count < JWT_VERIFIER_WAITING_MAX;
    struct jwt_request *copy = can_wait ? malloc(sizeof(*copy)) : NULL;
    if (copy != NULL) {
        *copy = *request;
        verifier->waiting[verifier->waiting_count++] = copy;
        return;
    }
    if (job->verdict.is_key_known) {
        report_verdict(verifier, job, core, batch);
        return;
    }
    core_input_count(core, COUNTER_tokens_deferred, 1);
    core_input_token(core, request->number, MESH_PASSWORD_NOT_READY,
                     span_text("this node does not have the token's signing key from jwt.jwks_url "
                               "yet; try again in a moment"),
                     0, 0);
}

static void job_finish(struct jwt_verifier *verifier, struct jwt_job *job, struct core_input *core,
                       struct input_batch *batch)
{
    const struct jwks_set *set = jwks_valid_set(&verifier->jwks, core->now_ns);
    bool needs_key = job->verdict.needs_key;
    bool is_outdated = job->fetched != set;
    job_release(job);
    if (needs_key && is_outdated) {
        job_start(verifier, job, core);
        return;
    }
    if (needs_key && (set == NULL || set->fetch <= job->request.fetches))
        await_fetch(verifier, job, core, batch);
    else
        report_verdict(verifier, job, core, batch);
    sodium_memzero(job->request.token, job->request.token_bytes);
}

/* Verifies the waiting tokens again: all after a fetch, otherwise those whose time is up. Returns
 * whether there were any. */
static bool resume_waiting(struct jwt_verifier *verifier, struct core_input *core, bool has_fetched)
{
    uint32_t count = verifier->waiting_count;
    verifier->waiting_count = 0;
    for (uint32_t i = 0; i < count; i++) {
        struct jwt_request *request = verifier->waiting[i];
        if (!has_fetched && core->now_ns < request->deadline_ns) {
            verifier->waiting[verifier->waiting_count++] = request;
            continue;
        }
        struct jwt_job *job = worker_idle_job(&verifier->worker);
        if (job == NULL) {
            report_unchecked(core, request->number);
        } else {
            job->request = *request;
            job_start(verifier, job, core);
        }
        request_free(request);
    }
    return verifier->waiting_count < count;
}

void jwt_verifier_on_complete(struct jwt_verifier *verifier, struct core_input *core,
                              struct input_batch *batch, const struct jwt_local_principals *locals)
{
    struct jwt_job *job;
    do {
        while ((job = worker_next_done(&verifier->worker)) != NULL) {
            jwt_verifier_deny_local(locals, &job->verdict);
            job_finish(verifier, job, core, batch);
        }
    } while (resume_waiting(verifier, core, jwks_poll(&verifier->jwks, core)));
}
