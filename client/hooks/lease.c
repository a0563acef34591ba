#include "client/hooks/lease.h"

#include <sodium.h>
#include <stdio.h>
#include <string.h>
#include <time.h>

#include "client/hooks/timing.h"

enum {
    RENEW_MS = 5000,
    POLL_MS = 1000,
    LEASE_MS = 15000,        /* without a write; then another process takes over */
    STEP_DOWN_MS = 10000,    /* without a successful write; ends before the lease does */
    FAILURES_BEFORE_LOG = 3, /* in a row. One or two come from a lost node, or a lost race */
    NUMBERS_AHEAD = 20000,   /* more than the last leader can have used since its write */
};

#define NUMBER_MAX (INT64_C(1) << 52) /* larger ones are inexact in JSON */

void lease_begin(struct lease *lease, struct weft_client *client, const char *name,
                 struct failure_log *failures)
{
    uint8_t hash[crypto_generichash_BYTES_MIN];
    char text[2 * sizeof hash + 1];
    crypto_generichash(hash, sizeof hash, (const uint8_t *)name, strlen(name), NULL, 0);
    lease->client = client;
    lease->failures = failures;
    (void)snprintf(lease->path, sizeof lease->path, "hooks/%s",
                   sodium_bin2hex(text, sizeof text, hash, sizeof hash));
}

static void record_failure(struct lease *lease, enum weft_error error, struct weft_text why)
{
    static const char role[] = "the role needs read:hooks/**, update:hooks/** and modify:hooks/**";
    char errmsg[512];
    if (++lease->failure_count < FAILURES_BEFORE_LOG)
        return;
    if (error == WEFT_ACCESS_DENIED || error == WEFT_UNSATISFIED_CONSTRAINT)
        why = (struct weft_text){role, sizeof role - 1}; /* without read, the topic seems absent */
    (void)snprintf(errmsg, sizeof errmsg,
                   "no notifications are sent, because the topic %s can't be used: %s%s%.*s",
                   lease->path, weft_error_name(error), why.bytes > 0 ? "; " : "", (int)why.bytes,
                   why.bytes > 0 ? why.data : "");
    failure_log_record(lease->failures, errmsg);
}

static void write_topic(struct lease *lease, int64_t number, const struct weft_set_options *options,
                        weft_topic_result_fn *callback)
{
    struct weft_value value = weft_int64(number);
    lease->before = lease->written;
    lease->written = number;
    lease->begun_ms = timing_now_ms();
    lease->is_call_pending =
        weft_set_topic(lease->client, lease->path, &value, options, callback, lease) == WEFT_OK;
}

static void on_written(struct weft_client *client, const struct weft_topic_result *result,
                       void *user)
{
    struct lease *lease = user;
    (void)client;
    lease->is_call_pending = false;
    lease->next_ms = timing_now_ms() + POLL_MS;
    if (result->error != WEFT_OK) {
        record_failure(lease, result->error, result->text);
        return; /* the next poll shows whether it was written */
    }
    lease->failure_count = 0;
    lease->next_ms = lease->begun_ms + RENEW_MS;
    lease->confirmed_ms = lease->begun_ms;
    lease->is_held = lease->written >= 0;
}

static void on_stopped(struct weft_client *client, const struct weft_topic_result *result,
                       void *user)
{
    struct lease *lease = user;
    (void)client, (void)result;
    lease->is_call_pending = false;
}

/* Steps down after another process wrote during our lease; now neither holds it. */
static void step_down(struct lease *lease)
{
    lease->is_held = false;
    lease->changed_ms = timing_now_ms();
    lease->number |= 1; /* odd, so that the other holder can't mistake it for its own write */
    write_topic(lease, lease->number, NULL, on_stopped);
}

/* Acquires or renews the lease by compare-and-set. */
static void acquire_lease(struct lease *lease, bool exists)
{
    const struct weft_set_options options = {.if_absent = !exists,
                                             .if_version = exists ? &lease->seen : NULL};
    int64_t number = lease_next_number(lease);
    lease->number = number + number % 2; /* even: see step_down */
    write_topic(lease, lease->number, &options, on_written);
}

static void on_fetched(struct weft_client *client, const struct weft_topics *topics, void *user)
{
    struct lease *lease = user;
    struct weft_rows rows = topics->rows;
    struct weft_topic_row row = {.value = {.int64 = -1}};
    uint64_t now = timing_now_ms();
    (void)client;
    lease->is_call_pending = false;
    lease->next_ms = now + POLL_MS;
    if (topics->error != WEFT_OK) {
        record_failure(lease, topics->error, topics->text);
        return;
    }
    bool exists = weft_next_topic(&rows, &row);
    int64_t number = row.value.int64;
    if (number > NUMBER_MAX || number < -NUMBER_MAX) /* not written by weft-hooks */
        number = 0;
    int64_t last = number < 0 ? -number : number;
    /* If the topic is gone, the mesh has restarted without a topics file: nobody else holds it. */
    if (lease->is_held && exists && number != lease->written && number != lease->before) {
        step_down(lease);
        return;
    }
    if (!lease->is_held && last + NUMBERS_AHEAD > lease->number && exists)
        lease->number = last + NUMBERS_AHEAD;
    if (weft_version_order(row.version, lease->seen) != 0) {
        lease->seen = row.version;
        lease->changed_ms = now;
        lease->failure_count = 0;
    }
    if (!lease->is_held)
        lease->has_taken_over = number >= 0;
    if (lease->is_held || number < 0 || now - lease->changed_ms >= LEASE_MS)
        acquire_lease(lease, exists);
}

bool lease_poll(struct lease *lease)
{
    uint64_t now = timing_now_ms();
    if (lease->is_held && now - lease->confirmed_ms > STEP_DOWN_MS)
        lease->is_held = false;
    if (!lease->is_call_pending && now >= lease->next_ms && weft_is_open(lease->client))
        lease->is_call_pending =
            weft_fetch_topics(lease->client, lease->path, NULL, on_fetched, lease) == WEFT_OK;
    return lease->is_held;
}

int64_t lease_next_number(struct lease *lease)
{
    struct timespec now;
    (void)clock_gettime(CLOCK_REALTIME, &now);
    int64_t ms = (int64_t)now.tv_sec * 1000 + now.tv_nsec / 1000000;
    lease->number = ms > lease->number ? ms : lease->number + 1;
    return lease->number;
}

void lease_release(struct lease *lease)
{
    if (lease->is_held)
        write_topic(lease, -lease->number, NULL, on_stopped);
    lease->is_held = false;
    lease->next_ms = UINT64_MAX;
}
