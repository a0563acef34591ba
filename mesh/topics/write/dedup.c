/* dedup.c - identities are cryptographic hashes, because keys are often guessable: a principal that
 * could produce another's identity could suppress its writes. */
#include "mesh/topics/write/dedup.h"

#include "mesh/base/blake2b.h"
#include "mesh/topics/index/eras.h"
#include "mesh/topics/index/receipts.h"
#include "mesh/topics/index/views.h"
#include "mesh/topics/write/larger_side.h"
#include "mesh/write_timeouts.h"

enum {
    /* A retry is older than its `age_ms` by the time it took to reach a node, and by clock
     * drift. */
    TRANSIT_MS = 250,
    DRIFT_DIVISOR = 16,
    FINGERPRINT_FIELDS_BYTES = PATH_BYTES_MAX + PRINCIPAL_BYTES_MAX + 128,
};

static struct session_id derive_producer(const struct topic_set *set, struct span principal)
{
    uint8_t head[1 + 2 + 16];
    uint64_t digest[2];
    struct writer writer;
    struct blake2b hash;
    writer_init(&writer, head, sizeof head);
    writer_u8(&writer, set->key.bytes > 0);
    writer_u16(&writer, (uint16_t)principal.bytes);
    writer_u64(&writer, set->producer.instance);
    writer_u64(&writer, set->producer.serial);
    blake2b_init(&hash);
    blake2b_update(&hash, span_of(head, sizeof head));
    blake2b_update(&hash, principal);
    blake2b_update(&hash, set->key);
    blake2b_final(&hash, digest);
    return (struct session_id){.instance = digest[0] | 1, .serial = digest[1]};
}

static uint64_t fingerprint_of(const struct topic_set *set, struct span body)
{
    const struct topic_set content = {.path = set->path,
                                      .type = set->type,
                                      .policy = set->policy,
                                      .mode = set->mode,
                                      .constraint = set->constraint,
                                      .term = set->term,
                                      .instance = set->instance,
                                      .n = set->n,
                                      .expected_bytes = set->expected_bytes,
                                      .remove_with_session = set->remove_with_session,
                                      .ttl_ms = set->ttl_ms,
                                      .author = set->author,
                                      .amends = set->amends,
                                      .is_erased = set->is_erased};
    uint8_t fields[FINGERPRINT_FIELDS_BYTES];
    uint64_t digest[2];
    struct writer writer;
    struct blake2b hash;
    writer_init(&writer, fields, sizeof fields);
    schema_group_encode(&topic_set_schema, &content, &writer);
    require(!writer.is_bad);
    blake2b_init(&hash);
    blake2b_update(&hash, span_of(fields, sizeof fields - writer.left));
    blake2b_update(&hash, body);
    blake2b_final(&hash, digest);
    return digest[0] | 1;
}

const char *dedup_bind(struct topic_set *set, struct span principal, struct span body,
                       enum error *code)
{
    bool has_key = set->key.bytes > 0;
    *code = ERROR_INVALID_ARGUMENT;
    if (has_key == dedup_is_identified(set))
        return "a write that is retried needs either a producer or a key";
    if (!has_key && (set->after >= set->seq || set->settled > set->seq))
        return "seq must be above `after`, and not below `settled`";
    *code = ERROR_VERSION_MISMATCH;
    if (has_key && principal.bytes == 0 && set->key.bytes < TOPIC_ANONYMOUS_KEY_BYTES_MIN)
        return "without a principal, an idempotency key needs at least 40 characters";
    *code = ERROR_OK;
    set->producer = derive_producer(set, principal);
    if (has_key) {
        set->seq = fingerprint_of(set, body);
        set->after = set->settled = 0;
    }
    return NULL;
}

static bool refuse(struct topic_result *result, enum error code, const char *text)
{
    /* A missing receipt does not come back, so every retry would get the same answer. */
    *result = (struct topic_result){
        .code = (uint16_t)code, .text = span_text(text), .is_final = code == ERROR_OUTCOME_UNKNOWN};
    return false;
}

static void replay_result(const struct receipt *receipt, struct topic_result *result)
{
    *result = (struct topic_result){.code = receipt->code,
                                    .term = receipt->version.term,
                                    .instance = receipt->version.instance,
                                    .n = receipt->version.n,
                                    .number = receipt->number};
    if (receipt->code != ERROR_OK)
        result->text = span_text(error_description((enum error)receipt->code));
}

/* Returns whether the first attempt's receipt would be here. The retry reached the client's node
 * SET_BEGIN_MS before its deadline. */
static bool is_within_horizon(const struct topics *topics, const struct topic_set *set)
{
    uint64_t latest_ms = topics->context->now_ns / MS_NS + SET_BEGIN_MS;
    uint64_t waited_ms = set->until_ms < latest_ms ? latest_ms - set->until_ms : 0;
    return set->age_ms < RECEIPT_TTL_MS &&
           set->age_ms + set->age_ms / DRIFT_DIVISOR + waited_ms + TRANSIT_MS <
               receipts_complete_ms(topics);
}

/* Returns the receipt of a write to the same path, or NULL. A restored one does not count while the
 * path's version is lower: the write has not arrived here, and a retry supersedes it. */
static const struct receipt *find_receipt(const struct topics *topics, const struct topic_set *set,
                                          uint64_t seq)
{
    const struct receipt *receipt = receipts_find(topics, set->producer, seq);
    if (receipt == NULL || !receipts_is_restored(receipt))
        return receipt;
    const struct topic *topic = topic_tree_find(&topics->tree, TOPIC_ENTRY_SET, set->path);
    bool has_arrived =
        topic != NULL && topic_version_compare(&topic->version, &receipt->version) >= 0;
    return has_arrived ? receipt : NULL;
}

static bool is_predecessor_done(const struct topics *topics, const struct topic_set *set)
{
    return set->after == 0 || set->after < set->settled ||
           find_receipt(topics, set, set->after) != NULL ||
           receipts_is_settled(topics, set->producer, set->after);
}

/* Without views, a write is in doubt only if its node wrote it around the time it was declared
 * dead, or if it comes from a file. A plain value has then simply been overwritten. Histories
 * merge, but a file can have the receipt of a message without the message. */
static bool is_in_doubt(const struct topics *topics, const struct topic_set *set,
                        const struct receipt *receipt)
{
    const struct log_writer *writer = receipt->log_writer;
    if (receipts_is_restored(receipt) && set->mode == TOPIC_SET_MESSAGE)
        return topic_tree_find_message(&topics->tree, set->path, &receipt->version) == NULL;
    if (set->mode != TOPIC_SET_APPEND && set->constraint == TOPIC_CONSTRAINT_NONE)
        return false;
    return receipts_is_restored(receipt) ||
           (receipt->position > writer->doubted_after &&
            receipt->position <= writer->doubted_until) ||
           (writer == &topics->own && larger_side_is_doubted(topics, receipt->position));
}

/* Returns whether another sequencer may have continued the path without this write. */
static bool may_be_lost(const struct topics *topics, const struct topic_set *set,
                        const struct receipt *receipt)
{
    const struct log_writer *writer = receipt->log_writer;
    if (writer == NULL)
        return false;
    if (topics->views.is_enabled)
        return receipts_is_restored(receipt) ||
               !views_has_kept(topics, eras_of_term(receipt->version.term), writer->instance,
                               receipt->position);
    if (!is_in_doubt(topics, set, receipt))
        return false;
    const struct topic *topic = topic_tree_find(&topics->tree, TOPIC_ENTRY_SET, set->path);
    return topic == NULL || topic->version.term != receipt->version.term ||
           topic->version.instance != receipt->version.instance;
}

bool dedup_admit(struct topics *topics, const struct topic_set *set, struct topic_result *result)
{
    const struct receipt *receipt = find_receipt(topics, set, set->seq);
    if (receipt != NULL && may_be_lost(topics, set, receipt))
        return refuse(
            result, ERROR_OUTCOME_UNKNOWN,
            "the write was executed by a sequencer that has been replaced, and may be lost");
    if (receipt != NULL) {
        count(topics->context, COUNTER_writes_deduplicated);
        replay_result(receipt, result);
        return false;
    }
    if (set->key.bytes > 0 && receipts_have_producer(topics, set->producer) &&
        receipts_find(topics, set->producer, set->seq) == NULL)
        return refuse(result, ERROR_INVALID_ARGUMENT,
                      "this Idempotency-Key belongs to a call with other fields");
    if (receipts_is_settled(topics, set->producer, set->seq))
        return refuse(result, ERROR_OUTCOME_UNKNOWN,
                      "the producer has settled this write, so its result is no longer stored");
    if (set->age_ms != 0 && !is_within_horizon(topics, set))
        return refuse(result, ERROR_OUTCOME_UNKNOWN,
                      "the first attempt is older than the cluster's deduplication records");
    /* An earlier attempt logged nothing, and its receipt was lost with its sequencer. */
    if (set->age_ms != 0 &&
        receipts_have_later(topics, set->producer, set->seq, topic_path_hash(set->path)))
        return refuse(result, ERROR_OUTCOME_UNKNOWN,
                      "a later write of this producer has been executed, and the result of this "
                      "one is lost");
    return is_predecessor_done(topics, set) ||
           refuse(result, ERROR_CLUSTER_REPARTITION,
                  "the previous write to this path has not been executed; nothing was done; "
                  "resend both in order");
}

void dedup_record(struct topics *topics, const struct topic_set *set,
                  const struct topic_result *result, uint64_t head)
{
    bool is_keyed = set->key.bytes > 0, is_logged = log_head(&topics->log) > head;
    if (!dedup_is_identified(set) || (is_keyed && result->code != ERROR_OK))
        return;
    const struct topic_receipt fields = {.producer = set->producer,
                                         .seq = set->seq,
                                         .settled = set->settled,
                                         .is_keyed = is_keyed,
                                         .path_hash = topic_path_hash(set->path),
                                         .position = log_head(&topics->log),
                                         .term = result->term,
                                         .instance = result->instance,
                                         .n = result->n,
                                         .number = result->number};
    is_logged = is_logged && result->code == ERROR_OK;
    topics->has_logged_parts = topics->has_logged_parts || is_logged;
    receipts_add(topics, is_logged ? &topics->own : NULL, &fields, (enum error)result->code);
}

void dedup_entry_received(struct topics *topics, struct log_writer *log_writer,
                          const struct topic_entry *entry)
{
    struct topic_receipt fields;
    bool is_adopted = entry->instance != log_writer->instance && entry->type != TOPIC_ENTRY_RECEIPT;
    if (!is_adopted && topic_entry_receipt(entry, &fields))
        receipts_add(topics, log_writer, &fields, ERROR_OK);
}
