/* concurrency.c - enforces a handler's `concurrency` in the client. A waiting job never starts
 * inside the call that frees a place, because callbacks run only during progress: its limiter joins
 * the client's ready list. */
#include "client/lib/api/concurrency.h"

#include <stdlib.h>
#include <string.h>

#include "client/lib/client.h"
#include "client/lib/core/reactor.h"
#include "client/lib/core/send_buffer.h"
#include "proto/authentication.h"

/* Shorter callbacks share a frame of responses, which would cost more than they do. */
enum { BLOCKED_NS = 100000 };

struct limiter {
    struct weft_client *client;
    enum handler_kind kind;
    const char *path; /* the handler's; NULL once that is removed */
    uint32_t limit, running;
    uint32_t uncounted;  /* jobs, running or waiting */
    uint64_t stopped_ns; /* when its handler was unregistered; 0: it was not */
    struct list waiting;
    struct list_node ready_link;
};

enum job_state { JOB_WAITING, JOB_RUNNING, JOB_CANCELLED };

struct job {
    struct limiter *limiter;
    struct slot *slot;
    enum job_state state;
    uint64_t deadline_ns; /* UINT64_MAX: none */
    uint64_t read_ns, started_ns;
    bool may_hand_back;
    bool is_resumed;   /* it is older than the present connection */
    bool is_uncounted; /* by the present node */
    /* While it waits: */
    struct list_node link;
    uint8_t *message; /* its fields, then its body */
    size_t fields_bytes, body_bytes;
};

static const char EXPIRED[] = "the request was cancelled or has expired";

static const struct response HANDED_BACK = {.outcome = ERROR_MOVED};

static uint32_t microseconds(uint64_t from_ns, uint64_t to_ns)
{
    uint64_t us = to_ns > from_ns ? (to_ns - from_ns) / 1000 : 0;
    return us < UINT32_MAX ? (uint32_t)us : UINT32_MAX;
}

/* Returns when the message being handled was read. */
static uint64_t read_time_ns(struct weft_client *client)
{
    uint64_t read_ns = client_connection(client, client->reading_from)->transport.frame_ns;
    return read_ns != 0 ? read_ns : reactor_callback_ns(client->context);
}

void concurrency_set_times(const struct slot *slot, struct response *response)
{
    const struct job *job = slot->user;
    if (job == nullptr || job->limiter->kind != HANDLER_REQUEST)
        return;
    uint64_t now_ns = reactor_now_ns();
    bool has_started = job->state != JOB_WAITING;
    response->wait_us = microseconds(job->read_ns, has_started ? job->started_ns : now_ns);
    if (has_started)
        response->run_us = microseconds(job->started_ns, now_ns);
    if (has_started && response->run_us == 0)
        response->run_us = 1;
}

void concurrency_drop_deadline(const struct slot *slot)
{
    struct job *job = slot->user;
    if (job != nullptr)
        job->deadline_ns = UINT64_MAX;
}

/* Answers in place of the handler: a request with the response, a login with a temporary denial. */
static void send_answer(struct weft_client *client, enum slot_kind kind, enum slot_route route,
                        uint64_t correlation, const struct response *response)
{
    static const struct decision later = {.code = DECISION_DENY, .retry = DECISION_RETRY_LATER};
    if (route == SLOT_LOST || client->is_destroyed || !client_accepts_calls(client))
        return;
    struct send_buffer *buffer = &client_connection(client, route)->buffer;
    if (kind == SLOT_LOGIN)
        (void)send_buffer_put(buffer, &decision_schema, &later, KIND_DECISION, correlation,
                              (struct span){0});
    else
        (void)send_buffer_put(buffer, &response_schema, response, KIND_RESPONSE, correlation,
                              (struct span){0});
    reactor_make_ready(client->context, client);
}

/* Adds the limiter to the ready list or removes it, and frees it if nothing needs it anymore. */
static void update_limiter(struct limiter *limiter)
{
    struct weft_client *client = limiter->client;
    struct list *ready = &client->concurrency.ready;
    if (limiter->waiting.first == NULL || limiter->running >= limiter->limit) {
        list_remove(ready, &limiter->ready_link);
    } else if (!list_has(ready, &limiter->ready_link)) {
        list_append(ready, &limiter->ready_link);
        client->is_woken = true; /* the socket may hold the next job's CANCEL */
    }
    if (limiter->path == NULL && limiter->running == 0)
        free(limiter);
}

static void free_message(uint8_t *message, size_t bytes, enum handler_kind kind)
{
    if (message != NULL && kind == HANDLER_AUTHENTICATION) /* it has credentials */
        explicit_bzero(message, bytes);
    free(message);
}

static void leave_fifo(struct job *job)
{
    list_remove(&job->limiter->waiting, &job->link);
    job->limiter->client->concurrency.waiting_bytes -= job->fields_bytes + job->body_bytes;
}

static void set_uncounted(struct job *job, bool is_uncounted)
{
    struct weft_client *client = job->limiter->client;
    if (job->is_uncounted == is_uncounted)
        return;
    job->is_uncounted = is_uncounted;
    job->limiter->uncounted += is_uncounted ? 1 : UINT32_MAX;
    client->concurrency.is_report_due = true;
    if (!client->is_destroyed)
        reactor_make_ready(client->context, client);
}

/* Releases the slot of a request or login, and frees its job if it has one. */
static void release_slot(struct slot *slot)
{
    struct weft_client *client = slot->client;
    struct job *job = slot->user;
    slot_table_release(&client->slots, slot);
    if (job == NULL)
        return;
    set_uncounted(job, false);
    if (job->state == JOB_WAITING)
        leave_fifo(job);
    else
        job->limiter->running--;
    free_message(job->message, job->fields_bytes + job->body_bytes, job->limiter->kind);
    update_limiter(job->limiter);
    free(job);
    if (!client->is_destroyed)
        reactor_make_ready(client->context, client);
}

static void answer_and_release(struct slot *slot, enum error outcome, const char *text)
{
    struct response response = {.outcome = (uint16_t)outcome, .message = span_text(text)};
    concurrency_set_times(slot, &response);
    send_answer(slot->client, slot->kind, slot->route, slot->of.correlation, &response);
    release_slot(slot);
}

static void hand_back(struct slot *slot)
{
    send_answer(slot->client, slot->kind, slot->route, slot->of.correlation, &HANDED_BACK);
    release_slot(slot);
}

void concurrency_recall(struct slot *slot)
{
    const struct job *job = slot->user;
    if (job != nullptr && job->state == JOB_WAITING)
        hand_back(slot);
}

void concurrency_hand_back_unread(struct weft_client *client, uint64_t correlation)
{
    send_answer(client, SLOT_INCOMING, client->reading_from, correlation, &HANDED_BACK);
}

void concurrency_stop(struct limiter *limiter)
{
    if (limiter == nullptr)
        return;
    limiter->stopped_ns = reactor_now_ns();
    for (struct list_node *node = limiter->waiting.first, *next; node != nullptr; node = next) {
        const struct job *job = CONTAINER_OF(node, struct job, link);
        next = node->next;
        if (job->may_hand_back)
            hand_back(job->slot);
    }
}

/* Returns the next job of a request from the slot *at on, or NULL. */
static struct job *next_job(const struct weft_client *client, uint32_t *at)
{
    for (struct slot *slot; (slot = slot_table_next(&client->slots, at)) != nullptr;) {
        if (slot->kind == SLOT_INCOMING && slot->user != nullptr)
            return slot->user;
    }
    return nullptr;
}

/* Returns whether a job is about to be dropped, because its node is lost. */
static bool is_void(const struct job *job)
{
    return job->state == JOB_WAITING && job->slot->route == SLOT_LOST;
}

void concurrency_on_open(struct weft_client *client, bool is_same_node)
{
    uint32_t at = 0;
    if (!client->concurrency.is_used)
        return;
    for (struct job *job; (job = next_job(client, &at)) != nullptr;) {
        job->is_resumed = true;
        if (!is_same_node || job->state == JOB_CANCELLED)
            set_uncounted(job, !is_void(job));
    }
}

void concurrency_on_register(struct limiter *limiter)
{
    uint32_t at = 0;
    if (limiter == nullptr || limiter->running + limiter->waiting.count == limiter->uncounted)
        return;
    for (struct job *job; (job = next_job(limiter->client, &at)) != nullptr;) {
        if (job->limiter == limiter)
            set_uncounted(job, !is_void(job));
    }
}

uint16_t concurrency_occupied(const struct limiter *limiter)
{
    if (limiter == nullptr || limiter->kind != HANDLER_REQUEST)
        return 0;
    return limiter->uncounted < UINT16_MAX ? (uint16_t)limiter->uncounted : UINT16_MAX;
}

void concurrency_after_callback(struct weft_client *client, uint64_t started_ns)
{
    if (reactor_now_ns() - started_ns >= BLOCKED_NS)
        client->concurrency.has_blocked = true;
}

struct limiter *concurrency_attach(struct weft_client *client, enum handler_kind kind,
                                   const char *path, uint16_t limit)
{
    struct limiter *limiter = malloc(sizeof *limiter);
    if (limiter == NULL)
        return NULL;
    *limiter = (struct limiter){.client = client, .kind = kind, .path = path, .limit = limit};
    client->concurrency.is_used = true;
    return limiter;
}

void concurrency_detach(struct limiter *limiter)
{
    if (limiter == NULL)
        return;
    concurrency_stop(limiter);
    for (struct list_node *node = limiter->waiting.first, *next; node != NULL; node = next) {
        next = node->next;
        answer_and_release(CONTAINER_OF(node, struct job, link)->slot, ERROR_REJECTED,
                           "the handler was just removed from the path; not executed");
    }
    limiter->path = NULL;
    update_limiter(limiter);
}

bool concurrency_has_waiting(const struct limiter *limiter)
{
    return limiter != NULL && limiter->waiting.first != NULL;
}

/* Appends a job to its FIFO. Returns false if that is full, or without memory. */
static bool enter_fifo(struct job *job, const struct message *message)
{
    struct concurrency *concurrency = &job->limiter->client->concurrency;
    uint8_t unpacked[REQUEST_UNPACKED_FIELDS_BYTES_MAX];
    struct span fields = message->fields;
    struct writer writer;
    if (message->path.bytes > 0) {
        writer_init(&writer, unpacked, sizeof unpacked);
        request_write_fields(message, &writer);
        fields = span_of(unpacked, sizeof unpacked - writer.left);
    }
    size_t bytes = fields.bytes + message->body.bytes;
    if (concurrency->waiting_bytes >= CONCURRENCY_WAITING_BYTES_MAX ||
        (job->message = malloc(bytes + 1)) == NULL)
        return false;
    writer_init(&writer, job->message, bytes);
    writer_span(&writer, fields);
    writer_span(&writer, message->body);
    job->fields_bytes = fields.bytes;
    job->body_bytes = message->body.bytes;
    concurrency->waiting_bytes += bytes;
    list_append(&job->limiter->waiting, &job->link);
    return true;
}

bool concurrency_admit(struct limiter *limiter, struct slot *slot, const struct message *message,
                       uint32_t timeout_ms, bool may_hand_back)
{
    bool has_place = limiter->running < limiter->limit && limiter->waiting.first == NULL;
    uint64_t read_ns = read_time_ns(limiter->client);
    if (may_hand_back && limiter->stopped_ns != 0 &&
        (!has_place || read_ns < limiter->stopped_ns)) {
        hand_back(slot);
        return false;
    }
    struct job *job = malloc(sizeof *job);
    if (job != NULL)
        *job = (struct job){
            .limiter = limiter,
            .slot = slot,
            .state = has_place ? JOB_RUNNING : JOB_WAITING,
            .deadline_ns = timeout_ms == 0 ? UINT64_MAX
                                           : reactor_callback_ns(limiter->client->context) +
                                                 client_ms_to_ns(timeout_ms),
            .read_ns = read_ns,
            .started_ns = reactor_now_ns(),
            .may_hand_back = may_hand_back,
        };
    if (job == NULL || (!has_place && !enter_fifo(job, message))) {
        free(job);
        answer_and_release(slot, ERROR_REJECTED,
                           "the handler has too many requests waiting; not executed");
        return false;
    }
    slot->user = job;
    limiter->running += has_place;
    set_uncounted(job, slot->route == SLOT_FORMER);
    return has_place;
}

static void begin_turn(struct job *job, uint64_t now_ns, struct turn *turn)
{
    struct limiter *limiter = job->limiter;
    bool has_deadline = job->deadline_ns != UINT64_MAX;
    *turn = (struct turn){
        .slot = job->slot,
        .kind = limiter->kind,
        .path = span_text(limiter->path),
        .timeout_ms = has_deadline ? (uint32_t)((job->deadline_ns - now_ns - 1) / 1000000U + 1) : 0,
        .fields = span_of(job->message, job->fields_bytes),
        .body = span_of(job->message + job->fields_bytes, job->body_bytes),
        .memory = job->message,
    };
    leave_fifo(job);
    job->message = NULL; /* the callback may end the job, and then still read its message */
    job->state = JOB_RUNNING;
    job->started_ns = now_ns;
    limiter->running++;
    list_remove(&limiter->client->concurrency.ready, &limiter->ready_link); /* others go first */
    update_limiter(limiter);
}

bool concurrency_next(struct weft_client *client, uint64_t now_ns, struct turn *turn)
{
    while (client->concurrency.ready.first != NULL) {
        const struct limiter *limiter =
            CONTAINER_OF(client->concurrency.ready.first, struct limiter, ready_link);
        struct job *job = CONTAINER_OF(limiter->waiting.first, struct job, link);
        /* NOLINTNEXTLINE(clang-analyzer-unix.Malloc): a job leaves its FIFO before it is freed */
        if (now_ns < job->deadline_ns && job->slot->route != SLOT_LOST) {
            begin_turn(job, now_ns, turn);
            return true;
        }
        answer_and_release(job->slot, ERROR_HANDLER_ERROR, EXPIRED);
    }
    return false;
}

void concurrency_end_turn(struct turn *turn)
{
    free_message(turn->memory, turn->fields.bytes + turn->body.bytes, turn->kind);
    turn->memory = NULL;
}

enum weft_error concurrency_finish(struct slot *slot)
{
    bool was_cancelled = concurrency_is_cancelled(slot);
    release_slot(slot);
    return was_cancelled ? WEFT_CANCELLED : WEFT_OK;
}

static void on_grace_end(struct timer *timer, uint64_t now_ns)
{
    (void)now_ns;
    answer_and_release((struct slot *)timer, ERROR_HANDLER_ERROR, EXPIRED);
}

bool concurrency_cancel(struct slot *slot)
{
    struct weft_client *client = slot->client;
    struct job *job = slot->user;
    bool is_held = job == NULL || job->state == JOB_RUNNING;
    if (!client->concurrency.is_used || client->is_destroyed || !client_accepts_calls(client)) {
        release_slot(slot);
    } else if (job == NULL || job->state == JOB_WAITING) {
        answer_and_release(slot, ERROR_HANDLER_ERROR, EXPIRED);
    } else if (job->state == JOB_RUNNING) {
        uint64_t now_ns = reactor_now_ns();
        uint64_t ended_ns = now_ns < job->deadline_ns ? now_ns : job->deadline_ns;
        job->state = JOB_CANCELLED;
        if (job->is_resumed) /* the node may have cancelled it before the session resumed */
            set_uncounted(job, true);
        slot->timer.fire = on_grace_end;
        reactor_set_timer(client->context, &slot->timer,
                          ended_ns + client_ms_to_ns(REGISTRATION_SLOT_GRACE_MS));
    }
    return is_held;
}

bool concurrency_is_cancelled(const struct slot *slot)
{
    const struct job *job = slot->user;
    return job != NULL && job->state == JOB_CANCELLED;
}

void concurrency_drop(struct weft_client *client, enum slot_kind kind, uint64_t correlation)
{
    if (!client->concurrency.is_used)
        return;
    const struct response response = {
        .outcome = ERROR_HANDLER_ERROR,
        .message = span_text(EXPIRED),
        .wait_us = microseconds(read_time_ns(client), reactor_now_ns()),
    };
    send_answer(client, kind, client->reading_from, correlation, &response);
}

void concurrency_clear(struct weft_client *client)
{
    uint32_t at = 0;
    if (!client->concurrency.is_used)
        return;
    for (struct slot *slot; (slot = slot_table_next(&client->slots, &at)) != NULL;) {
        if (slot->kind == SLOT_INCOMING || slot->kind == SLOT_LOGIN)
            release_slot(slot);
    }
}
