/* backlog.c - per-source input queues. A source is a connection, a peer's held updates, or the
 * calls of one of a peer's clients.
 *
 * (B1) a source with entries is in `waiting`, `held`, `limited` or `scanning`; others are freed
 * (B2) a list's `bytes` is the size of its sources' entries
 * (B3) while a source waits only for budget, the core's deadline is now
 * (B4) while a message is held, so are all later ones of its source
 * (B5) credit in a queued client frame is applied on arrival, and not again later; so are an MQTT
 *      client's acknowledgements behind a rate limit, which can hold its frames for minutes */
#include "mesh/loop/backlog.h"

#include "mesh/base/slots.h"
#include "mesh/commands/command_hints.h"
#include "mesh/loop/core.h"
#include "mesh/loop/event_pump.h"
#include "mesh/loop/lifecycle.h"
#include "mesh/loop/receive.h"
#include "mesh/queue/fanout.h"
#include "mesh/queue/outbox.h"
#include "mesh/session_timeouts.h"
#include "mesh/sessions/rate_limits.h"
#include "mesh/write_timeouts.h"
#include "proto/pack.h"

enum {
    /* Peers' frames may use a third of the budget, clients' frames the rest of two thirds, and
     * queued input the remainder. All three therefore progress in every iteration. */
    SHARES = 3,
    /* Ports are not read while this much is queued, so TCP blocks the senders. It is the largest
     * client frame, and what the daemon reads from a port in one iteration. */
    BACKLOG_BYTES = 2 * 1024 * 1024,
    /* Held messages are flushed when they exceed 1/HELD_SHARE of the queue memory. */
    HELD_SHARE = 16,
    /* A source uses 1/SLICES of the budget before the next one is served, so a request waits for
     * only a part of a long frame. */
    SLICES = 8,
    /* Retry interval of rate-limited sessions. Polling thousands of them every millisecond would
     * delay the others; twice the interval makes a client wait longer than necessary. */
    LIMITED_MS = 50,
    /* Cost of polling a held message, in units of outbox_charge: thousands of clients may wait. */
    POLL_WORK = 10,
    /* Minimum size of a cursor in SUBSCRIBE: its version is two large numbers. */
    CURSOR_BYTES = 32,
    /* How many queued messages are searched for the CANCEL of a request that is about to scan. */
    LOOKAHEAD_MESSAGES = 4096,
};

struct backlog_entry {
    struct backlog_entry *next;
    struct mesh_input input; /* its spans point into `content` */
    size_t read;             /* bytes of the frame already processed; 0: not yet inspected */
    size_t content_bytes;
    bool has_applied_acks; /* see (B5) */
    uint32_t pack_left;    /* as in struct scan_queue, of the message at `read` */
    uint32_t requests;     /* BACKLOG_CALLS: so many, numbered from `correlation` by `sender` */
    uint64_t sender, correlation;
    uint8_t content[];
};

struct backlog_source {
    struct list_node link;
    struct backlog_list *list; /* NULL while it is being processed */
    struct hashmap_key key;
    uint32_t number;
    enum backlog_stream stream;
    bool has_progressed;                /* in its last turn */
    struct backlog_entry *first, *last; /* oldest first */
    size_t bytes;
    /* For a client without space for replies: its queue's send count, and when it last changed. */
    uint64_t sent_total, stalled_since_ns;
    struct scan_waiter waiter;
};

void backlog_init(struct backlog *backlog, struct context *context)
{
    slots_init(&backlog->sources, &context->memory);
    hashmap_init_trusted(&backlog->by_key, &context->memory, MEMORY_TABLES, context->instance);
}

/* Returns whether input may be processed under that limit. A flush, with UINT64_MAX, always may. */
static bool may_work(const struct mesh *mesh, uint64_t work_max)
{
    return outbox_work(mesh->context.outbox) < work_max &&
           (!mesh->context.holds_input || work_max == UINT64_MAX);
}

bool backlog_has_time(const struct mesh *mesh, enum channel channel)
{
    uint32_t share = mesh->context.config->work_budget / SHARES;
    uint64_t work_max = mesh->backlog.timer_work + (channel == CHANNEL_CLIENT ? 2 * share : share);
    if (mesh->backlog.work_max != 0)
        work_max = mesh->backlog.work_max;
    return channel == CHANNEL_GOSSIP || may_work(mesh, work_max);
}

static bool is_empty(const struct backlog *backlog)
{
    return backlog->sources.count == 0;
}

/* -- held messages -- */

/* Returns whether held messages are processed regardless of what they wait for. */
static bool must_flush_held(const struct mesh *mesh)
{
    const struct backlog *backlog = &mesh->backlog;
    return backlog->work_max == UINT64_MAX ||
           backlog->held.bytes > mesh->context.memory.limit[MEMORY_QUEUES] / HELD_SHARE;
}

/* Returns how many replies the message may cause at once. */
static uint32_t max_replies(const struct message *message)
{
    switch (message->kind) {
    case KIND_RESPONSE:
    case KIND_RESPONSES:
    case KIND_STREAM_DATA:
    case KIND_STREAM_ACK:
    case KIND_CANCEL:
    case KIND_DECISION:
        return 0;
    case KIND_ACK:
        return (message->flags & MESSAGE_WANTS_ANSWER) != 0;
    case KIND_REQUESTS:
        return PACK_MESSAGES_MAX;
    case KIND_SUBSCRIBE: /* each cursor may name a path that this node does not know */
        return 1 + (uint32_t)message->body.bytes / CURSOR_BYTES;
    default:
        return kind_is_numbered(message->kind);
    }
}

/* Returns whether the replies fit into the client's queue, including those of forwarded SETs. Topic
 * updates do not count, because they free space by conflation. */
static bool has_reply_capacity(const struct session *session, const struct message *message)
{
    uint32_t operations = session->operations, more = max_replies(message);
    return more == 0 || (session->outbound.others == 0 && operations == 0) ||
           operations + more <= send_queue_share_left(&session->outbound, QUEUE_FOR_REPLIES);
}

/* Returns whether the client has accepted a frame recently. */
static bool is_reading(struct mesh *mesh, const struct send_queue *queue)
{
    struct backlog_source *source = mesh->backlog.current;
    uint64_t now_ns = mesh->context.now_ns;
    if (source == NULL)
        return true;
    if (source->stalled_since_ns == 0 || source->sent_total != queue->sent_total) {
        source->sent_total = queue->sent_total;
        source->stalled_since_ns = now_ns;
    }
    return now_ns - source->stalled_since_ns < SET_BACKPRESSURE_MS * MS_NS;
}

bool backlog_may_wait(const struct mesh *mesh, const struct mesh_input *input, uint32_t max_ms)
{
    return !must_flush_held(mesh) && mesh->context.now_ns - input->now_ns < max_ms * MS_NS;
}

/* Returns until when a message may wait for its rate limit; 0: not at all. Such input has its own
 * memory share, so it never forces held messages to be flushed. */
static uint64_t rate_deadline_ns(const struct mesh *mesh, const struct mesh_input *input,
                                 const struct session *session, const struct message *message)
{
    const struct backlog *backlog = &mesh->backlog;
    const struct backlog_source *source = backlog->current;
    if (backlog->work_max == UINT64_MAX ||
        backlog->limited.bytes > mesh->context.memory.limit[MEMORY_QUEUES] / HELD_SHARE)
        return 0;
    /* The front end bounds a paced client's input. Once the connection is lost, waiting would only
     * delay the will. */
    if (rate_limits_is_paced(session, message) &&
        (source == NULL || source->last->input.type != MESH_CONNECTION_LOST))
        return UINT64_MAX;
    return source == NULL || source->bytes <= BACKLOG_BYTES ? input->now_ns + RATE_WAIT_MS * MS_NS
                                                            : 0;
}

static enum backlog_verdict check_rate_limits(struct mesh *mesh, const struct mesh_input *input,
                                              struct session *session,
                                              const struct message *message)
{
    uint64_t until_ns = rate_deadline_ns(mesh, input, session, message);
    switch (rate_limits_check(mesh->sessions, session, message, until_ns)) {
    case RATE_ACCEPT:
        break;
    case RATE_WAIT:
        mesh->backlog.is_limited = true;
        return BACKLOG_HOLD;
    case RATE_SPLIT:
        return BACKLOG_SPLIT;
    case RATE_REJECT:
        return BACKLOG_REFUSE;
    }
    return BACKLOG_ACCEPT;
}

static bool is_paused_call(const struct mesh *mesh, const struct mesh_input *input,
                           const struct session *session, const struct message *message)
{
    return session->leaving.state == SESSION_UNLISTED && session->resends_calls &&
           max_replies(message) > 0 && backlog_may_wait(mesh, input, BUSY_PAUSE_MS);
}

enum backlog_verdict backlog_check(struct mesh *mesh, const struct mesh_input *input,
                                   struct session *session, const struct message *message)
{
    uint64_t since_ns = mesh->context.now_ns - input->now_ns;
    if (session->leaving.is_paused && is_paused_call(mesh, input, session, message))
        return BACKLOG_HOLD;
    if (!must_flush_held(mesh) &&
        ((!has_reply_capacity(session, message) && is_reading(mesh, &session->outbound)) ||
         topics_must_wait(mesh->topics, session, message, since_ns) ||
         (message->kind == KIND_COMMAND &&
          commands_must_wait(&mesh->services->commands, session)) ||
         (session->terms != NULL && durable_holds_input(mesh->services->durable)) ||
         emitter_must_wait(mesh->services->emitter, session, message, since_ns)))
        return BACKLOG_HOLD;
    return session->admission_threshold > 0 ? BACKLOG_ACCEPT
                                            : check_rate_limits(mesh, input, session, message);
}

static enum backlog_stream stream_of(const struct message *message, bool is_paused)
{
    if (message->kind == KIND_SET || message->kind == KIND_REMOVE)
        return BACKLOG_OPERATIONS;
    if (message->kind == KIND_LOG_ENTRIES || (is_paused && message->kind == KIND_LOG_SNAPSHOT))
        return topics_is_log_message(message) ? BACKLOG_LOGS : BACKLOG_FRAMES;
    return command_hints_pauses_kind(message->kind) ? BACKLOG_PAUSED : BACKLOG_FRAMES;
}

static bool is_too_early(const struct mesh *mesh, const struct mesh_input *input)
{
    return mesh->stage < MESH_READY && input->channel == CHANNEL_CLIENT &&
           lifecycle_holds_clients(mesh) && !must_flush_held(mesh);
}

/* Returns whether an early client's frame, or the next of a peer's updates, must stay held. */
static bool is_held(struct mesh *mesh, const struct backlog_source *source)
{
    const struct backlog_entry *entry = source->first;
    struct reader frame;
    struct message message;
    enum error error;
    if (source->stream == BACKLOG_FRAMES)
        return is_too_early(mesh, &entry->input);
    if (source->stream == BACKLOG_CALLS || must_flush_held(mesh))
        return false;
    if (command_hints_is_paused(&mesh->services->commands))
        return true;
    reader_init(&frame, receive_rest(&entry->input, entry->read));
    return message_next(&frame, &message, &error) &&
           topics_must_wait(mesh->topics, NULL, &message,
                            mesh->context.now_ns - entry->input.now_ns);
}

/* -- entries and sources -- */

static size_t copy_span(uint8_t *content, struct span *span)
{
    if (span->bytes > 0)
        memcpy(content, span->data, span->bytes);
    span->data = content;
    return span->bytes;
}

/* Copies the frame's envelope and its bytes from .. to; from is 0 for an uninspected frame. */
static struct backlog_entry *entry_new(struct mesh *mesh, const struct mesh_input *input,
                                       size_t from, size_t to)
{
    size_t read = from == 0 ? 0 : envelope_bytes(input->channel);
    struct span envelope = span_of(input->bytes.data, read);
    struct span rest = span_of(input->bytes.data + from, to - from);
    size_t bytes = read + rest.bytes + input->address.bytes + input->owner.bytes +
                   input->owner_roles.bytes + input->credentials.bytes;
    struct backlog_entry *entry =
        memory_new(&mesh->context.memory, MEMORY_QUEUES, sizeof *entry + bytes);
    if (entry == NULL)
        return NULL;
    entry->input = *input;
    entry->input.late_ns = mesh->context.late_ns;
    entry->read = read;
    entry->content_bytes = bytes;
    uint8_t *content = entry->content;
    entry->input.bytes = span_of(content, read + rest.bytes);
    content += copy_span(content, &envelope);
    content += copy_span(content, &rest);
    content += copy_span(content, &entry->input.address);
    content += copy_span(content, &entry->input.owner);
    content += copy_span(content, &entry->input.owner_roles);
    (void)copy_span(content, &entry->input.credentials);
    return entry;
}

/* Wipes the content, which may contain credentials. */
static void entry_free(struct mesh *mesh, struct backlog_entry *entry)
{
    size_t bytes = entry->content_bytes;
    outbox_wipe_bytes(entry->content, bytes);
    memory_free(&mesh->context.memory, MEMORY_QUEUES, entry, sizeof *entry + bytes);
}

static size_t entry_bytes(const struct backlog_entry *entry)
{
    return sizeof *entry + entry->content_bytes;
}

static void queue_append(struct backlog_list *list, struct backlog_source *source)
{
    list_append(&list->sources, &source->link);
    list->bytes += source->bytes;
    source->list = list;
}

static void queue_remove(struct backlog_list *list, struct backlog_source *source)
{
    list_remove(&list->sources, &source->link);
    list->bytes -= source->bytes;
    source->list = NULL;
}

static struct backlog_source *queue_pop(struct backlog_list *list)
{
    struct backlog_source *source = CONTAINER_OF(list->sources.first, struct backlog_source, link);
    queue_remove(list, source);
    return source;
}

static struct backlog_source *source_find(const struct backlog *backlog, struct hashmap_key key)
{
    uint32_t number = hashmap_get(&backlog->by_key, key);
    return number == HASHMAP_NONE ? NULL : slots_get(&backlog->sources, number);
}

static struct backlog_source *source_new(struct mesh *mesh, struct hashmap_key key)
{
    struct backlog *backlog = &mesh->backlog;
    struct memory *memory = &mesh->context.memory;
    struct backlog_source *source = memory_new(memory, MEMORY_QUEUES, sizeof *source);
    if (source == NULL)
        return NULL;
    source->key = key;
    source->stream = (enum backlog_stream)(key.high >> 8);
    if (slots_add(&backlog->sources, source, &source->number)) {
        if (hashmap_put(&backlog->by_key, key, source->number)) {
            backlog->scans.peer_callers += source->stream == BACKLOG_CALLS;
            return source;
        }
        slots_remove(&backlog->sources, source->number);
    }
    memory_free(memory, MEMORY_QUEUES, source, sizeof *source);
    return NULL;
}

static void source_free(struct mesh *mesh, struct backlog_source *source)
{
    mesh->backlog.scans.peer_callers -= source->stream == BACKLOG_CALLS;
    struct backlog *backlog = &mesh->backlog;
    hashmap_remove(&backlog->by_key, source->key);
    slots_remove(&backlog->sources, source->number);
    memory_free(&mesh->context.memory, MEMORY_QUEUES, source, sizeof *source);
}

/* Appends the bytes from .. to of a frame to a source; a new one joins `list`. False: no memory. */
static bool source_add(struct mesh *mesh, struct hashmap_key key, struct backlog_list *list,
                       const struct mesh_input *input, size_t from, size_t to)
{
    struct backlog_source *source = source_find(&mesh->backlog, key);
    struct backlog_entry *entry = entry_new(mesh, input, from, to);
    if (entry == NULL)
        return false;
    if (source == NULL) {
        source = source_new(mesh, key);
        if (source == NULL) {
            entry_free(mesh, entry);
            return false;
        }
        queue_append(list, source);
    }
    entry->next = NULL;
    if (source->last == NULL)
        source->first = entry;
    else
        source->last->next = entry;
    source->last = entry;
    source->bytes += entry_bytes(entry);
    if (source->list != NULL)
        source->list->bytes += entry_bytes(entry);
    return true;
}

/* -- processing -- */

/* Unlinks the oldest entry of the current source. It stays valid until the pull ends. */
static void retire_entry(struct backlog *backlog, struct backlog_source *source)
{
    struct backlog_entry *entry = source->first;
    source->first = entry->next;
    if (source->first == NULL)
        source->last = NULL;
    source->bytes -= entry_bytes(entry);
    entry->next = backlog->processed;
    backlog->processed = entry;
}

/* Processes the oldest entry of a source within the budget. Returns false if a part remains. */
static bool process_entry(struct mesh *mesh, struct backlog_source *source)
{
    struct context *context = &mesh->context;
    struct backlog_entry *entry = source->first;
    struct mesh_input input = entry->input;
    uint64_t late_ns = context->late_ns;
    if (is_held(mesh, source))
        return false;
    context->late_ns = input.late_ns + context->now_ns - input.now_ns;
    context->held_ns = context->now_ns - input.now_ns;
    mesh->backlog.current = source;
    mesh->backlog.scans.pack_left = entry->pack_left;
    bool is_done = receive_input(mesh, &input, &entry->read);
    entry->pack_left = mesh->backlog.scans.pack_left;
    mesh->backlog.scans.pack_left = 0;
    mesh->backlog.current = NULL;
    context->held_ns = 0;
    if (is_done)
        retire_entry(&mesh->backlog, source);
    context->late_ns = 0;
    event_pump_run(mesh);
    context->late_ns = late_ns;
    return is_done;
}

/* Processes all of an unlisted source unconditionally, because new input would overtake it. */
static void flush_source(struct mesh *mesh, struct backlog_source *source)
{
    struct backlog *backlog = &mesh->backlog;
    struct backlog_source *current = backlog->current;
    uint64_t work_max = backlog->work_max;
    backlog->work_max = UINT64_MAX;
    while (source->first != NULL)
        (void)process_entry(mesh, source);
    source_free(mesh, source);
    backlog->work_max = work_max;
    backlog->current = current;
}

static void flush_list(struct mesh *mesh, struct backlog_list *list)
{
    while (list->sources.first != NULL)
        flush_source(mesh, queue_pop(list));
}

static void flush_all(struct mesh *mesh)
{
    flush_list(mesh, &mesh->backlog.held);
    flush_list(mesh, &mesh->backlog.limited);
    flush_list(mesh, &mesh->backlog.scanning);
    flush_list(mesh, &mesh->backlog.waiting);
}

/* Returns the list for a source with remaining input. */
static struct backlog_list *list_for(struct mesh *mesh, bool had_time)
{
    struct backlog *backlog = &mesh->backlog;
    bool is_limited = backlog->is_limited, is_blocked = backlog->scans.is_blocked;
    backlog->is_limited = backlog->scans.is_blocked = false;
    if (is_blocked)
        return &backlog->scanning;
    if (!is_limited)
        return had_time ? &backlog->held : &backlog->waiting;
    if (backlog->limited.sources.first == NULL)
        backlog->limited_to_ns = mesh->context.now_ns + LIMITED_MS * MS_NS;
    return &backlog->limited;
}

/* Processes one slice of a source and requeues it at the end. Returns whether it progressed. */
static bool process_source(struct mesh *mesh, struct backlog_source *source)
{
    struct backlog *backlog = &mesh->backlog;
    struct outbox *outbox = mesh->context.outbox;
    const struct backlog_entry *first = source->first;
    size_t read = first->read;
    bool has_more = true;
    while (has_more && source->first != NULL)
        has_more = process_entry(mesh, source) && may_work(mesh, backlog->work_max);
    if (source->first == NULL) {
        source_free(mesh, source);
        return true;
    }
    source->has_progressed = source->first != first || first->read != read;
    queue_append(list_for(mesh, may_work(mesh, backlog->work_max)), source);
    outbox_charge(outbox, POLL_WORK);
    return source->has_progressed;
}

/* Serves a list round-robin up to work_max; with is_once, each source only once. Returns whether
 * any source progressed. */
static bool process_list(struct mesh *mesh, struct backlog_list *list, uint64_t work_max,
                         bool is_once)
{
    struct backlog *backlog = &mesh->backlog;
    const struct outbox *outbox = mesh->context.outbox;
    const struct list_node *last = list->sources.last;
    uint32_t slice = mesh->context.config->work_budget / SLICES;
    bool progressed = false, has_more = !mesh->context.holds_input;
    while (has_more && list->sources.first != NULL && mesh->stage != MESH_TERMINATED) {
        struct backlog_source *source = queue_pop(list);
        uint64_t slice_end = outbox_work(outbox) + slice;
        backlog->work_max = slice_end < work_max ? slice_end : work_max;
        has_more = !is_once || &source->link != last;
        progressed = process_source(mesh, source) || progressed;
        has_more = has_more && may_work(mesh, work_max);
    }
    backlog->work_max = 0;
    return progressed;
}

/* Processes one slice of the source that has waited longest for a scan. */
static void process_next_scanner(struct mesh *mesh, uint64_t work_max)
{
    struct backlog *backlog = &mesh->backlog;
    uint64_t slice_end =
        outbox_work(mesh->context.outbox) + mesh->context.config->work_budget / SLICES;
    backlog->work_max = slice_end < work_max ? slice_end : work_max;
    backlog->scans.is_serving = true;
    (void)process_source(mesh, queue_pop(&backlog->scanning));
    backlog->scans.is_serving = backlog->scans.has_turn = false;
    backlog->work_max = 0;
}

static bool has_scanners(const struct mesh *mesh)
{
    return mesh->backlog.scanning.sources.first != NULL && !mesh->context.holds_input &&
           mesh->stage != MESH_TERMINATED;
}

static size_t scanning_bytes_max(const struct mesh *mesh)
{
    return mesh->context.memory.limit[MEMORY_QUEUES] / HELD_SHARE;
}

/* Gives the sources their turns to scan, round-robin. When one may have to give up, it also visits
 * all of them, which keeps their order. */
static void process_scanners(struct mesh *mesh, uint64_t work_max)
{
    struct backlog *backlog = &mesh->backlog;
    uint64_t now_ns = mesh->context.now_ns;
    bool has_time = true;
    while (has_time && has_scanners(mesh) && scan_queue_grant_turn(&backlog->scans, now_ns)) {
        process_next_scanner(mesh, work_max);
        has_time = may_work(mesh, work_max);
    }
    if (backlog->scanning.bytes > scanning_bytes_max(mesh))
        backlog->scans.poll_ns = now_ns;
    if (!has_scanners(mesh) || !scan_queue_begin_poll(&backlog->scans, now_ns))
        return;
    for (size_t left = backlog->scanning.sources.count; left > 0 && has_scanners(mesh); left--)
        process_next_scanner(mesh, work_max);
}

void backlog_process(struct mesh *mesh)
{
    struct backlog *backlog = &mesh->backlog;
    uint64_t work_max = backlog->timer_work + mesh->context.config->work_budget;
    process_scanners(mesh, work_max);
    uint64_t work = outbox_work(mesh->context.outbox);
    /* Sessions that share a quota must take turns, because the first one may use all of it. */
    while (backlog->limited.sources.first != NULL &&
           mesh->context.now_ns >= backlog->limited_to_ns) {
        struct backlog_source *source = queue_pop(&backlog->limited);
        queue_append(source->has_progressed ? &backlog->limited : &backlog->waiting, source);
        source->has_progressed = false;
    }
    bool shares = backlog->held.sources.first != NULL && work < work_max;
    (void)process_list(mesh, &backlog->waiting, shares ? (work + work_max) / 2 : work_max, false);
    backlog->is_ready = process_list(mesh, &backlog->held, work_max, true);
    if (backlog->has_stop && (is_empty(backlog) || mesh->context.now_ns >= backlog->stop_by_ns)) {
        backlog->has_stop = false;
        shutdown_begin(mesh);
        event_pump_run(mesh);
    }
}

/* -- new input -- */

bool backlog_is_full(const struct mesh *mesh, enum channel channel)
{
    const struct backlog *backlog = &mesh->backlog;
    return channel != CHANNEL_GOSSIP &&
           (backlog->waiting.bytes >= BACKLOG_BYTES ||
            backlog->held.bytes > mesh->context.memory.limit[MEMORY_QUEUES] / HELD_SHARE ||
            !backlog_has_time(mesh, channel));
}

static uint64_t input_deadline_ns(const struct mesh *mesh)
{
    const struct backlog *backlog = &mesh->backlog;
    uint64_t now_ns = mesh->context.now_ns;
    if (mesh->context.holds_input)
        return UINT64_MAX; /* a timer ends that */
    if (backlog->waiting.sources.first != NULL)
        return now_ns;
    if (backlog->held.sources.first != NULL)
        return backlog->is_ready ? now_ns : (now_ns / MS_NS + 1) * MS_NS;
    return backlog->limited.sources.first != NULL ? backlog->limited_to_ns : UINT64_MAX;
}

uint64_t backlog_deadline_ns(const struct mesh *mesh)
{
    const struct backlog *backlog = &mesh->backlog;
    uint64_t input_ns = input_deadline_ns(mesh);
    uint64_t scans_ns = scan_queue_deadline_ns(&backlog->scans, has_scanners(mesh));
    if (has_scanners(mesh) && backlog->scanning.bytes > scanning_bytes_max(mesh))
        return mesh->context.now_ns;
    return input_ns < scans_ns ? input_ns : scans_ns;
}

/* Applies what must not wait in a client's frame that has just been queued (B5). */
static void apply_urgent(struct mesh *mesh, struct hashmap_key key, const struct mesh_input *input,
                         size_t read)
{
    const struct backlog_source *source = source_find(&mesh->backlog, key);
    if (input->channel != CHANNEL_CLIENT || source == NULL)
        return;
    source->last->has_applied_acks = source->list == &mesh->backlog.limited;
    receive_client_held(mesh, input, read, source->last->has_applied_acks);
}

bool backlog_has_applied_acks(const struct backlog *backlog)
{
    return backlog->current != NULL && backlog->current->first->has_applied_acks;
}

bool backlog_defer_stop(struct mesh *mesh)
{
    struct backlog *backlog = &mesh->backlog;
    if (is_empty(backlog))
        return false;
    backlog->has_stop = true;
    backlog->scans.poll_ns = mesh->context.now_ns;
    backlog->stop_by_ns = mesh->context.now_ns + SET_STOPPING_MS * MS_NS;
    shutdown_prepare(mesh);
    return true;
}

bool backlog_hold(struct mesh *mesh, const struct mesh_input *input)
{
    struct backlog *backlog = &mesh->backlog;
    if (input->type == MESH_STOP)
        return backlog_defer_stop(mesh);
    if ((input->type != MESH_FRAME && input->type != MESH_CONNECTION_LOST) ||
        input->channel == CHANNEL_GOSSIP)
        return false;
    struct hashmap_key key = backlog_key(BACKLOG_FRAMES, input->channel, input->connection);
    bool is_queued = !is_empty(backlog) && source_find(backlog, key) != NULL;
    bool is_early = is_too_early(mesh, input);
    if (!is_queued && !is_early && backlog_has_time(mesh, input->channel))
        return false;
    if (is_early)
        outbox_wipe_input(mesh->context.outbox); /* a HELLO may have credentials */
    if (source_add(mesh, key, is_early ? &backlog->held : &backlog->waiting, input, 0,
                   input->bytes.bytes)) {
        apply_urgent(mesh, key, input, 0);
        return true;
    }
    if (is_queued)
        flush_all(mesh);
    return false;
}

void backlog_defer_rest(struct mesh *mesh, const struct mesh_input *input, size_t read)
{
    struct backlog *backlog = &mesh->backlog;
    struct hashmap_key key = backlog_key(BACKLOG_FRAMES, input->channel, input->connection);
    bool is_held = backlog_has_time(mesh, input->channel);
    if (source_add(mesh, key, list_for(mesh, is_held), input, read, input->bytes.bytes)) {
        struct backlog_source *source = source_find(backlog, key);
        source->last->pack_left = backlog->scans.pack_left;
        if (source->list == &backlog->scanning)
            source->waiter = backlog->scans.newcomer;
        backlog->scans.pack_left = 0;
        apply_urgent(mesh, key, input, read);
        return;
    }
    backlog->work_max = UINT64_MAX;
    (void)receive_input(mesh, input, &read);
    backlog->work_max = 0;
}

bool backlog_is_processing_deferred(const struct backlog *backlog)
{
    return backlog->current != NULL && backlog->current->stream != BACKLOG_FRAMES;
}

bool backlog_defer_message(struct mesh *mesh, const struct mesh_input *input, uint64_t sender,
                           const struct message *message, size_t from, size_t to)
{
    struct backlog *backlog = &mesh->backlog;
    bool is_paused = command_hints_is_paused(&mesh->services->commands);
    enum backlog_stream stream = stream_of(message, is_paused);
    struct hashmap_key key = backlog_key(stream, input->channel, sender);
    if (stream == BACKLOG_FRAMES || backlog_is_processing_deferred(backlog) ||
        backlog->work_max == UINT64_MAX ||
        (stream == BACKLOG_PAUSED && !is_paused && is_empty(backlog)))
        return false;
    /* Only logs are accepted from a dead member. The rest must not wait until it is back. */
    is_paused = is_paused &&
                (stream == BACKLOG_LOGS || peers_sender(&mesh->services->peers, sender) != NULL);
    if (source_find(backlog, key) == NULL &&
        (must_flush_held(mesh) ||
         (!is_paused &&
          !topics_must_wait(mesh->topics, NULL, message, mesh->context.now_ns - input->now_ns))))
        return false;
    bool is_queued = source_add(mesh, key, &backlog->held, input, from, to);
    while (!is_queued && source_find(backlog, key) != NULL && outbox_reclaim(mesh->context.outbox))
        is_queued = source_add(mesh, key, &backlog->held, input, from, to);
    if (is_queued)
        return true;
    struct backlog_source *source = source_find(backlog, key);
    if (source != NULL) {
        queue_remove(source->list, source);
        flush_source(mesh, source);
    }
    return false;
}

/* -- scans -- */

/* Returns whether a CANCEL with that number is queued in the source. */
static bool has_cancel(const void *self, uint64_t correlation)
{
    const struct backlog_source *source = self;
    uint32_t left = LOOKAHEAD_MESSAGES;
    for (const struct backlog_entry *at = source->first; at != NULL && left > 0; at = at->next) {
        size_t read = at->read > 0 ? at->read : envelope_bytes(at->input.channel);
        struct reader frame;
        struct message message;
        enum error error;
        if (at->input.bytes.bytes < read)
            continue; /* a lost connection, or a malformed frame */
        reader_init(&frame, receive_rest(&at->input, read));
        for (; left > 0 && message_next(&frame, &message, &error); left--) {
            if (message.kind == KIND_CANCEL && message.correlation == correlation)
                return true;
        }
    }
    return false;
}

/* Returns whether `scanning` has no space for the source, which is NULL if it is new. Beyond the
 * memory share, the sources that hold more than the average must go. */
static bool is_crowded_out(const struct mesh *mesh, const struct backlog_source *source)
{
    const struct backlog_list *list = &mesh->backlog.scanning;
    size_t own = source != NULL ? source->bytes : 0, total = list->bytes + own;
    return mesh->backlog.work_max == UINT64_MAX || list->sources.count >= SCAN_QUEUE_CALLERS_MAX ||
           (total > scanning_bytes_max(mesh) &&
            (source == NULL || own * (list->sources.count + 1) >= total));
}

/* Checks a message of the source, which is NULL if its caller has no queued input. */
static enum scan_verdict check_scan(struct mesh *mesh, struct backlog_source *source,
                                    struct scan_call *call)
{
    struct scan_queue *scans = &mesh->backlog.scans;
    scans->newcomer = (struct scan_waiter){0};
    call->waiter = source != NULL ? &source->waiter : &scans->newcomer;
    call->is_first = mesh->backlog.scanning.sources.first == NULL && !scans->is_serving;
    call->is_crowded_out = is_crowded_out(mesh, source);
    call->has_cancel = has_cancel;
    call->source = source;
    enum scan_verdict verdict = scan_queue_check(mesh, call);
    scans->is_blocked = verdict == SCAN_WAIT;
    return verdict;
}

enum scan_verdict backlog_check_scan(struct mesh *mesh, struct session *session,
                                     const struct message *message)
{
    if (message->kind != KIND_COMMAND && message->kind != KIND_REQUEST)
        return SCAN_RUN;
    return check_scan(mesh, mesh->backlog.current,
                      &(struct scan_call){.session = session, .message = message});
}

bool backlog_awaits_scan(const struct backlog *backlog, uint32_t connection)
{
    const struct backlog_source *source =
        source_find(backlog, backlog_key(BACKLOG_FRAMES, CHANNEL_CLIENT, connection));
    return source != NULL && source->list == &backlog->scanning;
}

/* Returns the source that holds a peer's request, or NULL. O(queued calls of peers). */
static struct backlog_source *find_request(const struct backlog *backlog, uint64_t sender,
                                           uint64_t correlation)
{
    struct backlog_source *source;
    for (uint32_t number = 0; backlog->scans.peer_callers > 0 &&
                              (source = slots_next(&backlog->sources, &number)) != NULL;) {
        const struct backlog_entry *at = source->stream == BACKLOG_CALLS ? source->first : NULL;
        for (; at != NULL && at->sender == sender; at = at->next) {
            if (correlation - at->correlation < at->requests)
                return source;
        }
    }
    return NULL;
}

static bool queue_call(struct mesh *mesh, struct hashmap_key key, const struct mesh_input *input,
                       const struct scan_call *call, size_t from, size_t to)
{
    const struct message *message = call->message;
    if (!source_add(mesh, key, &mesh->backlog.scanning, input, from, to))
        return false;
    struct backlog_source *source = source_find(&mesh->backlog, key);
    if (source->first == source->last)
        source->waiter = mesh->backlog.scans.newcomer;
    source->last->sender = call->sender;
    source->last->correlation = message->correlation;
    source->last->requests =
        message->kind == KIND_REQUESTS ? pack_count(message) : message->kind == KIND_REQUEST;
    return true;
}

enum scan_verdict backlog_check_call(struct mesh *mesh, const struct mesh_input *input,
                                     uint64_t sender, const struct message *message, size_t from,
                                     size_t to)
{
    struct backlog *backlog = &mesh->backlog;
    struct scan_call call = {.sender = sender, .message = message};
    struct backlog_source *source = NULL;
    uint64_t caller;
    if (backlog_is_processing_deferred(backlog))
        return check_scan(mesh, backlog->current, &call);
    if (message->kind == KIND_CANCEL)
        source = find_request(backlog, sender, message->correlation);
    if (source == NULL && !scan_queue_find_caller(sender, message, &caller))
        return SCAN_RUN;
    struct hashmap_key key =
        source != NULL ? source->key : backlog_key(BACKLOG_CALLS, input->channel, caller);
    if ((source = source_find(backlog, key)) != NULL) {
        if (queue_call(mesh, key, input, &call, from, to))
            return SCAN_TAKEN;
        queue_remove(source->list, source);
        flush_source(mesh, source);
    }
    enum scan_verdict verdict = check_scan(mesh, NULL, &call);
    backlog->scans.is_blocked = false; /* the peer's frame goes on */
    if (verdict != SCAN_WAIT || queue_call(mesh, key, input, &call, from, to))
        return verdict == SCAN_RUN ? SCAN_RUN : SCAN_TAKEN;
    call.is_crowded_out = true;
    return scan_queue_check(mesh, &call);
}

/* -- cleanup -- */

void backlog_pull_ended(struct mesh *mesh)
{
    struct backlog *backlog = &mesh->backlog;
    bool is_lagging = outbox_batches(mesh->context.outbox)->is_behind;
    struct backlog_entry *entry;
    while ((entry = backlog->processed) != NULL) {
        backlog->processed = entry->next;
        entry_free(mesh, entry);
    }
    backlog->is_ready = backlog->is_ready || (backlog->was_lagging && !is_lagging);
    backlog->was_lagging = is_lagging;
    backlog->timer_work = 0;
}

static void queue_clear(struct mesh *mesh, struct backlog_list *list)
{
    while (list->sources.first != NULL) {
        struct backlog_source *source = queue_pop(list);
        while (source->first != NULL)
            retire_entry(&mesh->backlog, source);
        source_free(mesh, source);
    }
}

void backlog_clear(struct mesh *mesh)
{
    struct backlog *backlog = &mesh->backlog;
    if (backlog->sources.memory == NULL)
        return;
    queue_clear(mesh, &backlog->waiting);
    queue_clear(mesh, &backlog->held);
    queue_clear(mesh, &backlog->limited);
    queue_clear(mesh, &backlog->scanning);
    backlog_pull_ended(mesh);
    slots_clear(&backlog->sources);
    hashmap_clear(&backlog->by_key);
}
