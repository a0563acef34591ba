/* fetch.c - matches are added to the page until it is full, and only counted after that. A topic
 * takes 0.25 us; scanning a million at once would make peers suspect this node.
 *
 * (F1) An accepted FETCH is answered exactly once, unless its session ends.
 * (F2) While a FETCH waits for a slice, the timer is set.
 * (F3) Rows are copied when scanned: later changes do not alter a page. */
#include "mesh/topics/read/fetch.h"

#include "mesh/sessions/quotas.h"
#include "mesh/topics/delivery/subscriber_state.h"
#include "mesh/topics/delivery/topic_append.h"
#include "mesh/topics/index/expiry_index.h"
#include "mesh/topics/index/history.h"
#include "mesh/topics/index/scan_budget.h"
#include "mesh/topics/read/history_fetch.h"
#include "mesh/write_timeouts.h"
#include "proto/kind.h"
#include "proto/path.h"
#include "proto/selector.h"

enum {
    ROWS_BY_DEFAULT = 100,
    ROWS_BYTES_MAX = 900 * 1024, /* the same as for a listing of sessions */
    GROUP_HEAD_BYTES = 4,
    /* Topics scanned in a slice. Each message of a frame may cost a first slice. The later ones
     * take half a millisecond, which pings do not notice. */
    SLICE_AT_ONCE = 256,
    SLICE_LATER = 2048,
};

static_assert(FETCHES_OF_ONE_MAX == 16 && FETCHES_MAX == 64, "a refusal says these numbers");

enum progress { PROGRESS_DONE, PROGRESS_PENDING, PROGRESS_NO_MEMORY };

struct fetch {
    bool is_used;
    uint32_t session; /* slot */
    uint64_t correlation;
    uint32_t limit;
    uint32_t depth; /* as in struct topic_fetch */
    bool without_values;
    bool is_full; /* the page is full, the rest is counted */
    uint32_t rows, total;
    uint8_t *page;
    size_t page_bytes, page_capacity;
    uint16_t selector_bytes, cursor_bytes;
    uint8_t selector[PATH_BYTES_MAX];
    uint8_t cursor[PATH_BYTES_MAX]; /* the scan continues after this path */
};

struct fetches {
    uint32_t used; /* slots from here on were never touched */
    uint32_t count;
    uint32_t next_slot; /* for round robin */
    struct deadline deadline;
    struct fetch slots[FETCHES_MAX];
};

static deadline_fn continue_fetches;

bool fetch_init(struct topics *topics)
{
    struct memory *memory = &topics->context->memory;
    topics->fetches = memory_new(memory, MEMORY_TABLES, sizeof *topics->fetches);
    if (topics->fetches == NULL)
        return false;
    topics->fetches->deadline = deadline_make(continue_fetches, topics);
    return true;
}

static void page_free(struct topics *topics, struct fetch *fetch)
{
    memory_free(&topics->context->memory, MEMORY_QUEUES, fetch->page, fetch->page_capacity);
    fetch->page = NULL;
}

static void release_fetch(struct topics *topics, struct fetch *fetch)
{
    page_free(topics, fetch);
    fetch->is_used = false;
    topics->fetches->count--;
}

void fetch_clear(struct topics *topics)
{
    struct fetches *all = topics->fetches;
    if (all == NULL)
        return;
    for (uint32_t slot = 0; slot < all->used; slot++) {
        if (all->slots[slot].is_used)
            release_fetch(topics, &all->slots[slot]);
    }
    timer_wheel_cancel(topics->context->deadlines, &all->deadline);
    memory_free(&topics->context->memory, MEMORY_TABLES, all, sizeof *all);
    topics->fetches = NULL;
}

static void reply(struct topics *topics, uint32_t session, uint64_t correlation,
                  const struct topic_rows *rows, struct span body)
{
    struct outgoing message = {.kind = KIND_TOPICS,
                               .correlation = correlation,
                               .schema = &topic_rows_schema,
                               .fields = rows,
                               .body = body};
    sessions_send(topics->sessions, sessions_at(topics->sessions, session), &message);
}

static void refuse(struct topics *topics, uint32_t session, uint64_t correlation, enum error code,
                   const char *text)
{
    struct topic_rows rows = {.code = (uint16_t)code, .text = span_text(text)};
    sessions_note_failure(topics->sessions, sessions_at(topics->sessions, session), code,
                          rows.text);
    reply(topics, session, correlation, &rows, (struct span){0});
}

static void refuse_for_memory(struct topics *topics, const struct fetch *fetch)
{
    refuse(topics, fetch->session, fetch->correlation, ERROR_LIMIT_REACHED,
           "no memory for the response (memory.queues)");
}

static struct topic_row row_of(const struct topics *topics, const struct topic *topic,
                               bool without_value)
{
    struct history *history = history_at(topic);
    if (history != NULL)
        return (struct topic_row){.path = topic_tree_path(topic),
                                  .term = topic->version.term,
                                  .instance = topic->version.instance,
                                  .n = topic->version.n,
                                  .number = history_number(history)};
    struct span value = topic_append_value(topic);
    const struct span nothing = {0};
    const struct session_id no_session = {0};
    return (struct topic_row){
        .path = topic_tree_path(topic),
        .type = topic->value_type,
        .policy = topic->policy,
        .term = topic->version.term,
        .instance = topic->version.instance,
        .n = topic->version.n,
        .value = without_value ? nothing : value,
        .value_bytes = (uint32_t)value.bytes,
        .creator = topic->owner == NULL ? no_session : topic->owner->session,
        .ttl_ms = expiry_index_left_ms(topics, topic),
    };
}

/* Reserves more bytes. The first row gets exactly its size; later ones double the page. */
static bool page_grow(struct topics *topics, struct fetch *fetch, size_t bytes)
{
    size_t needed = fetch->page_bytes + bytes;
    if (needed <= fetch->page_capacity)
        return true;
    size_t capacity = fetch->page_capacity == 0 ? needed : 2 * needed;
    void *page = memory_resize(&topics->context->memory, MEMORY_QUEUES, fetch->page,
                               fetch->page_capacity, capacity);
    if (page == NULL)
        return false;
    fetch->page = page;
    fetch->page_capacity = capacity;
    return true;
}

/* Counts a topic and adds it to the page unless that is full. Returns false without memory. */
static bool row_add(struct topics *topics, struct fetch *fetch, const struct topic *topic)
{
    fetch->total++;
    fetch->is_full = fetch->is_full || fetch->rows == fetch->limit;
    if (fetch->is_full)
        return true;
    struct topic_row row = row_of(topics, topic, fetch->without_values);
    size_t bytes = GROUP_HEAD_BYTES + schema_measure(&topic_row_schema, &row);
    fetch->is_full = fetch->rows > 0 && fetch->page_bytes + bytes > ROWS_BYTES_MAX;
    if (fetch->is_full)
        return true;
    if (!page_grow(topics, fetch, bytes))
        return false;
    struct writer writer;
    writer_init(&writer, fetch->page + fetch->page_bytes, bytes);
    schema_group_encode(&topic_row_schema, &row, &writer);
    require(!writer.is_bad && writer.left == 0);
    fetch->page_bytes += bytes;
    fetch->rows++;
    return true;
}

static void cursor_set(struct fetch *fetch, struct span path)
{
    if (path.bytes > 0)
        memcpy(fetch->cursor, path.data, path.bytes);
    fetch->cursor_bytes = (uint16_t)path.bytes;
}

/* With `depth`, moves the cursor past the whole subtree that it is in at that depth. */
static void cursor_pass_name(struct fetch *fetch)
{
    uint32_t segments = 0;
    for (uint16_t i = 0; fetch->depth > 0 && i + 1 < fetch->cursor_bytes; i++) {
        if (fetch->cursor[i] == '/' && ++segments == fetch->depth) {
            fetch->cursor[i + 1] = UINT8_MAX; /* no path has this byte */
            fetch->cursor_bytes = (uint16_t)(i + 2);
        }
    }
}

static bool is_listed(const struct fetch *fetch, const struct topic *topic)
{
    const struct history *history = fetch->depth > 0 ? history_at(topic) : NULL;
    return topic_tree_has_value(topic) || (history != NULL && history_exists(history));
}

/* Scans up to *most topics and subtracts their number from *most. Topics that the selector does not
 * match count too. */
static enum progress scan_slice(struct topics *topics, struct fetch *fetch, uint32_t *limit)
{
    const struct topic_tree *tree = &topics->tree;
    const struct session *session = sessions_at(topics->sessions, fetch->session);
    struct span selector = span_of(fetch->selector, fetch->selector_bytes);
    struct topic *next, *topic = topic_tree_next_after(tree, TOPIC_ENTRY_SET,
                                                       span_of(fetch->cursor, fetch->cursor_bytes));
    for (; topic != NULL; topic = next) {
        bool is_wanted = topic_tree_is_selected(tree, selector, topic, &next) &&
                         is_listed(fetch, topic) &&
                         subscriber_state_may_read(topics, session, topic_tree_path(topic));
        if (is_wanted && !row_add(topics, fetch, topic))
            return PROGRESS_NO_MEMORY;
        bool is_over = --*limit == 0, passes = is_wanted && fetch->depth > 0;
        if (is_over || passes)
            cursor_set(fetch, topic_tree_path(topic));
        if (passes) {
            cursor_pass_name(fetch);
            next = topic_tree_next_after(tree, TOPIC_ENTRY_SET,
                                         span_of(fetch->cursor, fetch->cursor_bytes));
        }
        if (is_over && next != NULL)
            return PROGRESS_PENDING;
    }
    return PROGRESS_DONE;
}

static void send_page(struct topics *topics, struct fetch *fetch)
{
    const struct session *session = sessions_at(topics->sessions, fetch->session);
    /* sessions_send replaces an oversized page by an error that names the cause. */
    if (!send_queue_is_oversized(&session->outbound, fetch->page_bytes) &&
        !sessions_admit_reply(topics->sessions, session, fetch->page_bytes, 0)) {
        refuse(topics, fetch->session, fetch->correlation, ERROR_LIMIT_REACHED,
               SESSIONS_REPLY_DROPPED);
        return;
    }
    struct topic_rows rows = {.total = fetch->total};
    struct span page = arena_copy(&topics->context->scratch, /* it lives until the pull */
                                  span_of(fetch->page, fetch->page_bytes));
    if (page.data == NULL)
        refuse_for_memory(topics, fetch);
    else
        reply(topics, fetch->session, fetch->correlation, &rows, page);
}

/* Returns how many FETCHes of the session are in the table. */
static uint32_t count_session_fetches(const void *owner, const struct session *session)
{
    const struct fetches *all = owner;
    uint32_t share = 0;
    for (uint32_t slot = 0; slot < all->used; slot++)
        share += all->slots[slot].is_used && all->slots[slot].session == session->slot;
    return share;
}

/* Takes a free slot; there must be one. */
static struct fetch *take_slot(struct fetches *all)
{
    uint32_t slot = 0;
    while (slot < all->used && all->slots[slot].is_used)
        slot++;
    require(slot < FETCHES_MAX);
    if (slot == all->used)
        all->used++;
    all->count++;
    return &all->slots[slot];
}

static void schedule_slice(struct topics *topics)
{
    struct context *context = topics->context;
    timer_wheel_set(context->deadlines, &topics->fetches->deadline, context->now_ns);
}

/* Runs the first slice, as far as the scan budget allows. */
static enum progress scan_first_slice(struct topics *topics, struct fetch *fetch)
{
    uint32_t limit = scan_budget_take(topics, SLICE_AT_ONCE);
    enum progress progress = limit == 0 ? PROGRESS_PENDING : scan_slice(topics, fetch, &limit);
    scan_budget_return(topics, limit);
    return progress;
}

/* Answers at once, or puts the FETCH into the table if it needs more slices. */
static void start_fetch(struct topics *topics, struct fetch *fetch)
{
    switch (scan_first_slice(topics, fetch)) {
    case PROGRESS_DONE:
        send_page(topics, fetch);
        page_free(topics, fetch);
        break;
    case PROGRESS_PENDING:
        fetch->is_used = true;
        *take_slot(topics->fetches) = *fetch;
        if (!timer_wheel_is_set(&topics->fetches->deadline))
            schedule_slice(topics);
        break;
    case PROGRESS_NO_MEMORY:
        refuse_for_memory(topics, fetch);
        page_free(topics, fetch);
        break;
    }
}

enum error fetch_from_session(struct topics *topics, struct session *session,
                              const struct message *message)
{
    const struct fetches *all = topics->fetches;
    struct topic_fetch request;
    struct span selector, after = {0};
    enum error error = schema_decode(&topic_fetch_schema, message->fields, &request);
    if (error != ERROR_OK)
        return error;
    if (request.history || request.rules) {
        history_fetch(topics, session, message->correlation, &request);
        return ERROR_OK;
    }
    if (selector_parse(request.selector, &selector) != ERROR_OK ||
        (request.after.bytes > 0 && path_parse(request.after, &after) != ERROR_OK)) {
        refuse(topics, session->slot, message->correlation, ERROR_INVALID_PATH,
               "selector or path: segments of 1 to 255 bytes joined by '/'; `+` matches one "
               "segment, a final `**` the path and everything below it");
        return ERROR_OK;
    }
    if (sessions_awaits_grants(topics->sessions, session, PERMISSION_READ_TOPIC, selector)) {
        refuse(topics, session->slot, message->correlation, ERROR_NOT_READY,
               sessions_grants_suspended);
        return ERROR_OK;
    }
    if (!permissions_allow_somewhere(&session->permissions, PERMISSION_READ_TOPIC)) {
        refuse(topics, session->slot, message->correlation, ERROR_OK, ""); /* no rows, no search */
        return ERROR_OK;
    }
    const struct quota_share share = {QUOTA_TABLE_FETCHES, all->count, FETCHES_MAX,
                                      count_session_fetches, all};
    if (all->count == FETCHES_MAX || count_session_fetches(all, session) == FETCHES_OF_ONE_MAX ||
        !quotas_take_share(topics->context, session, &share, 1)) {
        count(topics->context, COUNTER_fetches_refused);
        refuse(topics, session->slot, message->correlation, ERROR_LIMIT_REACHED,
               "too many fetches are in progress: 16 per session, 64 per node; try again when one "
               "completes");
        return ERROR_OK;
    }
    struct fetch fetch = {
        .session = session->slot,
        .correlation = message->correlation,
        .limit = request.limit == 0 ? ROWS_BY_DEFAULT : request.limit,
        .depth = request.depth,
        .without_values = request.without_values,
        .selector_bytes = (uint16_t)selector.bytes,
    };
    memcpy(fetch.selector, selector.data, selector.bytes);
    cursor_set(&fetch, after);
    cursor_pass_name(&fetch);
    start_fetch(topics, &fetch);
    return ERROR_OK;
}

/* Returns the next active FETCH; there must be one. */
static struct fetch *next_round_robin(struct fetches *all)
{
    for (;;) {
        struct fetch *fetch = &all->slots[all->next_slot++ % all->used];
        if (fetch->is_used)
            return fetch;
    }
}

/* Runs one slice of the next FETCH, round robin. */
static void continue_fetches(struct deadline *due)
{
    struct topics *topics = due->owner;
    struct fetches *all = topics->fetches;
    if (all->count == 0)
        return;
    struct fetch *fetch = next_round_robin(all);
    uint32_t limit = SLICE_LATER;
    enum progress progress = scan_slice(topics, fetch, &limit);
    if (progress == PROGRESS_DONE)
        send_page(topics, fetch);
    else if (progress == PROGRESS_NO_MEMORY)
        refuse_for_memory(topics, fetch);
    if (progress != PROGRESS_PENDING)
        release_fetch(topics, fetch);
    if (all->count > 0)
        schedule_slice(topics);
}

void fetch_session_ended(struct topics *topics, const struct session *session)
{
    struct fetches *all = topics->fetches;
    for (uint32_t slot = 0; all->count > 0 && slot < all->used; slot++) {
        if (all->slots[slot].is_used && all->slots[slot].session == session->slot)
            release_fetch(topics, &all->slots[slot]);
    }
}

void fetch_check(const struct topics *topics)
{
    const struct fetches *all = topics->fetches;
    uint32_t used = 0;
    for (uint32_t slot = 0; slot < all->used; slot++)
        used += all->slots[slot].is_used ? 1 : 0;
    require(used == all->count);
    require(used == 0 || timer_wheel_is_set(&all->deadline));
}
