/* pushed_subscriptions.c - the list is sorted by selector, so a merge takes linear time. A single
 * change is a merge with a list of one row. */
#include "mesh/topics/read/pushed_subscriptions.h"

#include "mesh/sessions/session_table.h"
#include "mesh/sessions/subscription_limits.h"
#include "mesh/topics/internal.h"
#include "mesh/topics/read/snapshot_delivery.h"
#include "mesh/topics/read/subscribers.h"
#include "proto/kind.h"
#include "proto/selector.h"

enum {
    HEAD_BYTES = 11,
    /* An ended subscription is listed so that a merge with an older copy does not revive it. Beyond
     * this many, the oldest is forgotten. */
    REMOVALS_MAX = 256,
    /* A client that is away would restore what is forgotten, so more are kept until it is back. */
    AWAY_BYTES_MAX = 64 * 1024,
};

struct row {
    struct span selector;
    uint64_t stamp; /* Unix time in ms, and above that of the row that it replaced */
    uint8_t state;  /* enum pushed_state */
};

static bool read_row(struct span *rest, struct row *row)
{
    struct reader reader;
    if (rest->bytes == 0)
        return false;
    reader_init(&reader, *rest);
    row->stamp = reader_u64(&reader);
    row->state = reader_u8(&reader);
    row->selector = reader_span(&reader, reader_u16(&reader));
    if (!reader.is_bad)
        *rest = reader_span(&reader, reader.left);
    return !reader.is_bad;
}

/* Reads the row that follows *row in a list from another node or a file, and skips invalid ones. */
static bool read_foreign_row(struct span *rest, struct row *row)
{
    struct span previous = row->selector, normal;
    while (read_row(rest, row)) {
        if (span_compare(row->selector, previous) > 0 && span_is_text(row->selector) &&
            selector_parse(row->selector, &normal) == ERROR_OK && span_equal(normal, row->selector))
            return true;
    }
    return false;
}

static void write_row(struct writer *writer, const struct row *row)
{
    writer_u64(writer, row->stamp);
    writer_u8(writer, row->state);
    writer_u16(writer, (uint16_t)row->selector.bytes);
    writer_span(writer, row->selector);
}

static bool find_row(const struct session *session, struct span selector, struct row *row)
{
    for (struct span rest = sessions_extras(session)->pushed; read_row(&rest, row);) {
        if (span_equal(row->selector, selector))
            return true;
    }
    return false;
}

bool pushed_subscriptions_is(const struct session *session, struct span selector,
                             enum pushed_state state)
{
    struct row row;
    return find_row(session, selector, &row) && row.state == state;
}

bool pushed_subscriptions_has_ended(const struct session *session, struct span selector)
{
    struct row row;
    return find_row(session, selector, &row) &&
           (row.state == PUSHED_ENDED || row.state == PUSHED_ENDING);
}

bool pushed_subscriptions_next(struct span *rest, struct span *selector)
{
    struct row row;
    while (read_row(rest, &row)) {
        *selector = row.selector;
        if (row.state == PUSHED_ACTIVE)
            return true;
    }
    return false;
}

bool pushed_subscriptions_admit(const struct session *session, struct span selector)
{
    struct span rest = sessions_extras(session)->pushed, known;
    size_t count = 1, bytes = selector.bytes;
    for (; pushed_subscriptions_next(&rest, &known); count++, bytes += known.bytes) {
        if (span_equal(known, selector))
            return true;
    }
    return count <= SELECTORS_OF_SESSION_MAX && bytes <= SELECTOR_BYTES_OF_SESSION_MAX;
}

bool pushed_subscriptions_keeps_all(const struct session *session, struct span selector)
{
    return sessions_extras(session)->pushed.bytes + HEAD_BYTES + selector.bytes <= AWAY_BYTES_MAX;
}

/* Deletes the oldest removals beyond both REMOVALS_MAX and bytes_max. Returns the new size. */
static size_t trim_removals(uint8_t *list, size_t bytes, size_t bytes_max)
{
    for (;;) {
        struct row row, oldest = {.stamp = UINT64_MAX};
        size_t removals = 0, removals_bytes = 0, end = 0;
        for (struct span rest = span_of(list, bytes); read_row(&rest, &row);) {
            if (row.state == PUSHED_ACTIVE)
                continue;
            removals++;
            removals_bytes += HEAD_BYTES + row.selector.bytes;
            if (row.stamp <= oldest.stamp) {
                oldest = row;
                end = bytes - rest.bytes;
            }
        }
        if (removals <= REMOVALS_MAX || removals_bytes <= bytes_max)
            return bytes;
        size_t row_bytes = HEAD_BYTES + oldest.selector.bytes;
        memmove(list + end - row_bytes, list + end, bytes - end);
        bytes -= row_bytes;
    }
}

/* Makes the session's subscriptions agree with a row. If the node has no memory for one, the client
 * receives UNSUBSCRIBED, and the next login tries again. */
static void apply_row(struct topics *topics, struct session *session, const struct row *row)
{
    if (row->state == PUSHED_ENDED || row->state == PUSHED_ENDING) {
        /* A named session's queue ends with its connection, so its next login sends this. */
        bool asks = row->state == PUSHED_ENDING &&
                    (session->terms == NULL || sessions_is_attached(session));
        if (subscribers_remove(topics, session, row->selector) || asks)
            subscribers_send_ended(topics, session, row->selector);
        if (asks)
            sessions_send(topics->sessions, session, &(struct outgoing){.kind = KIND_PING});
        return;
    }
    if (row->state != PUSHED_ACTIVE || !sessions_is_attached(session) ||
        subscribers_find(topics, session, row->selector) != NULL)
        return;
    if (subscribers_add(topics, session, row->selector, 0) == ERROR_OK)
        snapshot_delivery_begin(topics, session);
    else
        subscribers_send_ended(topics, session, row->selector);
}

static void merge_rows(struct topics *topics, struct session *session, struct span others,
                       bool applies, bool is_away)
{
    struct memory *memory = &topics->context->memory;
    struct span owns = sessions_extras(session)->pushed;
    size_t capacity = owns.bytes + others.bytes;
    uint8_t *list = memory_new(memory, MEMORY_SUBSCRIPTIONS, capacity);
    struct row own, other = {.selector = span_text("")};
    struct writer writer;
    require_memory(list);
    writer_init(&writer, list, capacity);
    bool has_own = read_row(&owns, &own), has_other = read_foreign_row(&others, &other);
    while (has_own || has_other) {
        int order = !has_other ? -1 : !has_own ? 1 : span_compare(own.selector, other.selector);
        bool is_taken = order > 0 || (order == 0 && other.stamp > own.stamp);
        write_row(&writer, is_taken ? &other : &own);
        if (is_taken && applies)
            apply_row(topics, session, &other);
        if (order <= 0)
            has_own = read_row(&owns, &own);
        if (order >= 0)
            has_other = read_foreign_row(&others, &other);
    }
    size_t bytes = capacity - writer.left;
    struct span merged = span_of(list, trim_removals(list, bytes, is_away ? AWAY_BYTES_MAX : 0));
    if (merged.bytes < bytes && !sessions_is_attached(session))
        quotas_report_refusal(&topics->sessions->quotas, session,
                              span_text("controllers have ended more than 64 KiB of selectors "
                                        "while the client is away; it may restore the earliest"));
    if (!span_equal(merged, sessions_extras(session)->pushed)) {
        void *block = memory_new(memory, MEMORY_SUBSCRIPTIONS, merged.bytes);
        require_memory(block);
        session_table_free_pushed(topics->sessions, session);
        session_extras_edit(topics->sessions, session)->pushed =
            span_of(memcpy(block, list, merged.bytes), merged.bytes);
        sessions_changed(topics->sessions, session, SESSION_CHANGED_RECORD);
    }
    memory_free(memory, MEMORY_SUBSCRIPTIONS, list, capacity);
}

void pushed_subscriptions_merge(struct topics *topics, struct session *session, struct span packed)
{
    if (packed.bytes > 0)
        merge_rows(topics, session, packed, true, true);
}

/* Replaces the selector's row. A stamp of 0 is for what is no decision of a client or controller,
 * and therefore must not prevail over one in another copy. */
static void put_row(struct topics *topics, struct session *session, struct row row, bool applies)
{
    uint8_t bytes[HEAD_BYTES + PATH_BYTES_MAX];
    struct row known;
    struct writer writer;
    if (find_row(session, row.selector, &known) && known.stamp >= row.stamp)
        row.stamp = known.stamp + 1;
    writer_init(&writer, bytes, sizeof bytes);
    write_row(&writer, &row);
    merge_rows(topics, session, span_of(bytes, sizeof bytes - writer.left), applies,
               !sessions_is_attached(session));
}

void pushed_subscriptions_note(struct topics *topics, struct session *session, struct span selector,
                               enum pushed_state state)
{
    const struct row row = {selector, shared_clock_ms(topics->context), (uint8_t)state};
    put_row(topics, session, row, false);
}

void pushed_subscriptions_end(struct topics *topics, struct session *session, struct span selector)
{
    struct row known, row = {selector, shared_clock_ms(topics->context), PUSHED_ENDED};
    if (find_row(session, selector, &known) &&
        (known.state == PUSHED_ACTIVE || known.state == PUSHED_ENDING))
        row.state = PUSHED_ENDING;
    else if (session->terms == NULL && subscribers_find(topics, session, selector) == NULL)
        return;
    put_row(topics, session, row, true);
}

void pushed_subscriptions_confirm(struct topics *topics, struct session *session)
{
    struct row row;
    for (struct span rest = sessions_extras(session)->pushed; read_row(&rest, &row);) {
        if (row.state != PUSHED_ENDING && row.state != PUSHED_SUSPENDING)
            continue;
        uint8_t state = row.state == PUSHED_ENDING ? PUSHED_ENDED : PUSHED_SUSPENDED;
        put_row(topics, session, (struct row){row.selector, 0, state}, false);
        rest = sessions_extras(session)->pushed; /* the list has been replaced */
    }
}

void pushed_subscriptions_suspend(struct topics *topics, struct session *session)
{
    const struct subscription_entry *at = subscriber_state_of(topics, session->slot)->first;
    bool asks = false;
    for (uint32_t left = REMOVALS_MAX; at != NULL && left > 0; at = at->next_of_session) {
        struct row known;
        const struct span selector = subscription_index_text(at);
        bool is_path = selector_is_path(selector);
        if (is_path && !session->is_durable) /* its record has the subscription */
            continue;
        if (!find_row(session, selector, &known))
            known.state = PUSHED_SUPERSEDED;
        if (permissions_allow_subscription(sessions_permissions_of(topics->sessions, session),
                                           &session->permissions, selector)) {
            if (known.state == PUSHED_SUSPENDED || known.state == PUSHED_SUSPENDING)
                put_row(topics, session, (struct row){selector, 0, PUSHED_SUPERSEDED}, false);
            continue;
        }
        left--;
        /* Suspended grants revoke nothing, so the client receives no notices. */
        if (known.state != PUSHED_SUPERSEDED ||
            (!is_path && (session->permissions.awaits_grants || !sessions_is_attached(session))))
            continue;
        put_row(topics, session,
                (struct row){selector, 0, is_path ? PUSHED_SUSPENDED : PUSHED_SUSPENDING}, false);
        asks = asks || !is_path;
    }
    if (asks)
        sessions_send(topics->sessions, session, &(struct outgoing){.kind = KIND_PING});
}

bool pushed_subscriptions_may_restore(const struct topics *topics, const struct session *session,
                                      struct span selector)
{
    return pushed_subscriptions_is(session, selector, PUSHED_SUSPENDED) ||
           (selector_is_path(selector) && subscribers_find(topics, session, selector) != NULL);
}

void pushed_subscriptions_restore(struct topics *topics, struct session *session)
{
    struct row row;
    for (struct span rest = sessions_extras(session)->pushed; read_row(&rest, &row);) {
        if (row.state != PUSHED_ENDED)
            apply_row(topics, session, &row);
    }
}

bool pushed_subscriptions_merge_one(struct topics *topics, struct session *session,
                                    struct span selector, enum pushed_state state, uint64_t stamp)
{
    struct row known, row = {selector, stamp, (uint8_t)state};
    bool is_known = find_row(session, selector, &known);
    if (is_known && known.stamp >= stamp)
        return false;
    if (state == PUSHED_ENDED && is_known &&
        (known.state == PUSHED_ACTIVE || known.state == PUSHED_ENDING))
        row.state = PUSHED_ENDING;
    put_row(topics, session, row, true);
    return true;
}

void pushed_subscriptions_shift(struct context *context, struct session *session, uint64_t jump_ms)
{
    struct row row;
    for (struct span rest = sessions_extras(session)->pushed; read_row(&rest, &row);)
        shared_clock_correct(context, (uint8_t *)(uintptr_t)row.selector.data - HEAD_BYTES,
                             jump_ms);
}
