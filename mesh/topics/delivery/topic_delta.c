/* topic_delta.c - decides whether a delta is worthwhile, and bounds the cost of finding out. A
 * single edit costs a memcmp. Anything else needs a search, which takes about 3 ms per MiB. */
#include "mesh/topics/delivery/topic_delta.h"

#include "proto/delta.h"

enum {
    BACKOFF_DOUBLINGS_MAX = 6, /* values that never resemble each other cost 1 search in 65 */
    SEARCH_BYTES_PER_S = 32 * 1024 * 1024,
};

#define SEARCH_BURST_NS (250 * MS_NS)

bool topic_delta_is_accepted(const struct topics *topics, const struct session *session)
{
    /* During a permission recheck, the session may have skipped changes. */
    return session->supports_deltas && subscriber_state_of(topics, session->slot)->past == NULL;
}

/* Returns whether the topic's backoff and the node's rate limit (GCRA) allow a search. */
static bool admit_search(struct topics *topics, struct delta_backoff *backoff, size_t bytes)
{
    uint64_t now_ns = topics->context->now_ns, *tat_ns = &topics->subscribers->search_tat_ns;
    if (backoff->skips > 0) {
        backoff->skips--;
        return false;
    }
    if (*tat_ns > now_ns + SEARCH_BURST_NS) {
        count(topics->context, COUNTER_topic_deltas_throttled);
        return false;
    }
    *tat_ns = (*tat_ns > now_ns ? *tat_ns : now_ns) + bytes * 1000 * MS_NS / SEARCH_BYTES_PER_S;
    return true;
}

static bool encode_delta(struct topics *topics, struct topic_delta *delta, struct span value,
                         struct writer *writer)
{
    struct memory *memory = &topics->context->memory;
    struct delta_backoff *backoff = delta->backoff;
    const struct delta_diff diff = delta_trim(delta->base, value);
    size_t index_bytes = delta_index_slots(&diff) * sizeof(uint32_t);
    uint32_t *index = index_bytes > 0 && admit_search(topics, backoff, value.bytes)
                          ? memory_new(memory, MEMORY_TABLES, index_bytes)
                          : NULL;
    bool fits = delta_encode(&diff, index, writer);
    if (index == NULL)
        return fits;
    memory_free(memory, MEMORY_TABLES, index, index_bytes);
    if (fits) {
        backoff->doublings = 0;
        return true;
    }
    backoff->skips = (uint8_t)(1U << backoff->doublings);
    if (backoff->doublings < BACKOFF_DOUBLINGS_MAX)
        backoff->doublings++;
    return false;
}

static struct shared_message *share_delta(struct topics *topics, const struct topic_delta *delta,
                                          struct outgoing message, unsigned marks, struct span body)
{
    struct topic_update fields = *(const struct topic_update *)message.fields;
    fields.base_term = delta->base_version.term;
    fields.base_instance = delta->base_version.instance;
    fields.base_n = delta->base_version.n;
    /* Marks cannot be appended, because the base has higher tags. */
    fields.is_resync = fields.is_resync || (marks & TOPIC_MARK_RESYNC) != 0;
    message.fields = &fields;
    message.body = body;
    count(topics->context, COUNTER_topic_deltas_computed);
    return conflation_share(topics->context->outbox, &message);
}

const struct update *topic_delta_get(struct topics *topics, struct topic_delta *delta,
                                     const struct outgoing *whole, const struct update *update)
{
    if (!delta->is_tried && whole->body.bytes >= DELTA_VALUE_BYTES_MIN &&
        delta->base.bytes >= DELTA_VALUE_BYTES_MIN && whole->body.bytes <= TOPIC_VALUE_BYTES_MAX &&
        delta->base.bytes <= TOPIC_VALUE_BYTES_MAX) {
        size_t bytes_max = whole->body.bytes / 2;
        uint8_t *body = memory_new(&topics->context->memory, MEMORY_TABLES, bytes_max);
        struct writer writer;
        writer_init(&writer, body, bytes_max);
        /* With is_start, it is not merged into the update that it builds on. */
        delta->update =
            (struct update){.key = update->key, .policy = update->policy, .is_start = true};
        if (body != NULL && encode_delta(topics, delta, whole->body, &writer))
            delta->update.message = share_delta(topics, delta, *whole, update->marks,
                                                span_of(body, bytes_max - writer.left));
        memory_free(&topics->context->memory, MEMORY_TABLES, body, bytes_max);
    }
    delta->is_tried = true;
    return delta->update.message == NULL ? NULL : &delta->update;
}

void topic_delta_clear(struct topics *topics, struct topic_delta *delta)
{
    conflation_unshare(topics->context->outbox, &delta->update.message);
}
